---
# Apply after backup.yml. Archives binary logs, which allows a restore to any point in time after a backup.
- type: replace
  path: /instance_groups/name=mysql/jobs/name=mariadb/properties/binlog?/enabled
  value: true
- type: replace
  path: /instance_groups/name=mysql/jobs/name=mariadb/properties/binlog/gtid_mode?
  value: true
- type: replace
  path: /instance_groups/name=mysql/jobs/name=backup/properties/archive_binlogs?
  value: true
