---
# After templates/ops/tls.yml: one certificate ends in ten days.
- type: replace
  path: /variables/name=mariadb_server/options/duration?
  value: 10
