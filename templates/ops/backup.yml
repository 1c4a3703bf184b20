---
# Encrypted nightly backups, their verification, and the backup and verify errands. Also choose the storage: apply
# templates/backup-s3.yml or backup-local.yml, or set `directory` to a share. Shared storage also gets the binary logs.
# Keep a copy of backup_authentication_key, which you need to restore. See src/guide/how-to/back-up/configure.md.
- type: replace
  path: /instance_groups/name=mysql/jobs/-
  value:
    name: backup
    release: mariadb-galera
    properties:
      schedule: 0 2 * * *
      verify_schedule: 0 5 * * *
      authentication:
        key: ((backup_authentication_key))
- type: replace
  path: /instance_groups/name=mysql/jobs/-
  value: {name: verify, release: mariadb-galera, properties: {}}
- type: replace
  path: /variables/-
  value: {name: backup_authentication_key, type: password}
