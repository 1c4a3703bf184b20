---
# Apply after ops/backup.yml. Encrypts backups and stores them in Google Cloud Storage. Supply the variables yourself;
# `age-keygen` generates the key pair.
- type: replace
  path: /instance_groups/name=mysql/jobs/name=backup/properties/gcs?
  value:
    bucket: ((backup_gcs_bucket))
    service_account_key: ((backup_gcs_service_account_key))
- type: replace
  path: /instance_groups/name=mysql/jobs/name=backup/properties/encryption?
  value:
    recipients: [((backup_public_key))]
    identity: ((backup_private_key))
