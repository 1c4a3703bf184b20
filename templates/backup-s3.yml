---
# Apply after ops/backup.yml. Stores the backups in an S3 bucket. Supply the variables yourself.
- type: replace
  path: /instance_groups/name=mysql/jobs/name=backup/properties/s3?
  value:
    endpoint: ((backup_s3_endpoint))
    region: ((backup_s3_region))
    bucket: ((backup_s3_bucket))
    access_key_id: ((backup_s3_access_key_id))
    secret_access_key: ((backup_s3_secret_access_key))
