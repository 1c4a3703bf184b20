---
# After backup.yml: binary logs are shipped, so that any moment after a backup can be restored.
- type: replace
  path: /instance_groups/name=mysql/jobs/name=mariadb/properties/binlog?/enabled
  value: true
- type: replace
  path: /instance_groups/name=mysql/jobs/name=mariadb/properties/binlog/gtid_mode?
  value: true
- type: replace
  path: /instance_groups/name=mysql/jobs/name=backup/properties/ship_logs?
  value: true
