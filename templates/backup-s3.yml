---
# After ops/backup.yml: backups are encrypted, and kept in a bucket. You give the variables; `age-keygen` makes the last two.
- type: replace
  path: /instance_groups/name=mysql/jobs/name=backup/properties/s3?
  value:
    endpoint: ((backup_s3_endpoint))
    region: ((backup_s3_region))
    bucket: ((backup_s3_bucket))
    access_key_id: ((backup_s3_access_key_id))
    secret_access_key: ((backup_s3_secret_access_key))
- type: replace
  path: /instance_groups/name=mysql/jobs/name=backup/properties/encryption?
  value:
    recipients: [((backup_public_key))]
    identity: ((backup_private_key))
