---
# Runs a proxy on every member's VM instead of on dedicated VMs. Port 3306
# connects to the local member, and port 3316 to the writer.
- type: replace
  path: /instance_groups/name=mysql/jobs/-
  value:
    name: proxy
    release: mariadb-galera
    properties:
      port: 3316
      stats:
        password: ((colocated_proxy_stats_password))
- type: replace
  path: /variables/-
  value: {name: colocated_proxy_stats_password, type: password}
