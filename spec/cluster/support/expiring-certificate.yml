---
# The server certificate expires in ten days.
- type: replace
  path: /variables/name=mariadb_server/options/duration?
  value: 10
