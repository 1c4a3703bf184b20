---
# Apply after ops/backup.yml. Encrypts backups and stores them in an S3 bucket. Supply the variables yourself; `age-keygen`
# generates the key pair.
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
