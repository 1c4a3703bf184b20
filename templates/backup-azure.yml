---
# Apply after ops/backup.yml. Stores the backups in Azure Blob Storage. Supply the variables yourself.
- type: replace
  path: /instance_groups/name=mysql/jobs/name=backup/properties/azure?
  value:
    account: ((backup_azure_account))
    container: ((backup_azure_container))
    account_key: ((backup_azure_account_key))
