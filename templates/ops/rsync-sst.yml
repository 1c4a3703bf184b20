---
# Uses rsync for SST. It is simple, but the donor blocks writes during the
# transfer. Without no-tls.yml, the VMs need stunnel.
- type: replace
  path: /instance_groups/name=mysql/jobs/name=mariadb/properties/sst_method?
  value: rsync
