---
# Apply after ops/backup.yml. Encrypts backups with your own key pair instead of the generated key. Supply the variables
# yourself; `age-keygen` generates the key pair.
- type: replace
  path: /instance_groups/name=mysql/jobs/name=backup/properties/encryption?
  value:
    recipients: [((backup_public_key))]
    identity: ((backup_private_key))
