---
# Allows tables without a primary key, in all databases. One large UPDATE or DELETE on such a table can stall all writes.
- type: replace
  path: /instance_groups/name=mysql/jobs/name=mariadb/properties/additional_my_cnf?/mysqld/wsrep_mode
  value: STRICT_REPLICATION,DISALLOW_LOCAL_GTID
