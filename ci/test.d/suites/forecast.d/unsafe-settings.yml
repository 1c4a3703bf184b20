---
# Puts two of the three members in one AZ, and disables the fsync at commit.
- type: replace
  path: /instance_groups/name=mysql/azs
  value: [z1, z2]
- type: replace
  path: /instance_groups/name=mysql/jobs/name=mariadb/properties/innodb_flush_log_at_trx_commit?
  value: 2
