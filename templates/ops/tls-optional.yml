---
# Also accepts SQL clients that do not use TLS. All other connections stay encrypted.
- type: replace
  path: /instance_groups/name=mysql/jobs/name=mariadb/properties/tls/required
  value: false
