---
# Removes the proxies. All members then accept writes: see src/guide/explanation/transactions.md.
- type: remove
  path: /instance_groups/name=proxy
- type: remove
  path: /variables/name=proxy_stats_password
- type: remove
  path: /variables/name=proxy_server?
