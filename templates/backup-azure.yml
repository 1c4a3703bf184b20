---
# Apply after ops/backup.yml. Encrypts backups and stores them in Azure Blob Storage. Supply the variables yourself;
# `age-keygen` generates the key pair.
- type: replace
  path: /instance_groups/name=mysql/jobs/name=backup/properties/azure?
  value:
    account: ((backup_azure_account))
    container: ((backup_azure_container))
    account_key: ((backup_azure_account_key))
- type: replace
  path: /instance_groups/name=mysql/jobs/name=backup/properties/encryption?
  value:
    recipients: [((backup_public_key))]
    identity: ((backup_private_key))
