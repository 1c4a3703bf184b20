---
# Backups every night, their proof, and the errands backup, verify and restore (docs/backups.md). They are kept on a member's own
# disk until `directory` names a share, or templates/backup-s3.yml a bucket.
- type: replace
  path: /instance_groups/name=mysql/jobs/-
  value:
    name: backup
    release: mariadb-galera
    properties:
      schedule: 0 2 * * *
      verify_schedule: 0 5 * * *
- type: replace
  path: /instance_groups/name=mysql/jobs/-
  value: {name: verify, release: mariadb-galera, properties: {}}
- type: replace
  path: /instance_groups/name=mysql/jobs/-
  value: {name: restore, release: mariadb-galera, properties: {}}
