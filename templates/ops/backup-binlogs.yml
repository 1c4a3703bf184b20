---
# Apply after backup.yml. Requires the binlog archive, which is on by default with shared storage. The deploy then fails
# if the backups are on the members' own disks. See src/guide/how-to/back-up/configure.md.
- type: replace
  path: /instance_groups/name=mysql/jobs/name=backup/properties/archive_binlogs?
  value: true
