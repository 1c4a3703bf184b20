---
# Removes the proxies. Clients connect to the members, and must choose one writer and fail over themselves.
- type: remove
  path: /instance_groups/name=proxy
- type: remove
  path: /variables/name=proxy_stats_password
- type: remove
  path: /variables/name=proxy_server?
