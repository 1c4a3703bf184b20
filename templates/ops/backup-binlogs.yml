---
# Apply after backup.yml. Archives binary logs, which allows a restore to any point in time after a backup.
# Requires a repository that all members share: also apply templates/backup-s3.yml, or set `directory` and `mounted_at`
# to a network share. See src/guide/how-to/back-up/configure.md.
- type: replace
  path: /instance_groups/name=mysql/jobs/name=backup/properties/archive_binlogs?
  value: true
