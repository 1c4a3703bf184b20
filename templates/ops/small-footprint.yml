---
# Reduces memory and disk use, for small VMs and the test lab.
- type: replace
  path: /instance_groups/name=mysql/jobs/name=mariadb/properties/innodb_buffer_pool_size?
  value: 16M
- type: replace
  path: /instance_groups/name=mysql/jobs/name=mariadb/properties/innodb_log_file_size?
  value: 16M
- type: replace
  path: /instance_groups/name=mysql/jobs/name=mariadb/properties/gcache_size?
  value: 16M
- type: replace
  path: /instance_groups/name=mysql/jobs/name=mariadb/properties/max_connections?
  value: 50
