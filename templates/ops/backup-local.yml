---
# Apply after backup.yml. Stores each backup on the disk of the member that takes it, where it is lost with that disk.
- type: replace
  path: /instance_groups/name=mysql/jobs/name=backup/properties/directory?
  value: /var/vcap/store/backups
