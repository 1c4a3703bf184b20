---
# Two proxies on dedicated VMs, which route all clients to a single writer.
# Clients can use both addresses, a load balancer (see health_port), or BOSH DNS.
- type: replace
  path: /instance_groups/-
  value:
    name: proxy
    instances: 2
    azs: [z1, z2]
    stemcell: default
    vm_type: default
    networks:
    - name: default
    jobs:
    - name: proxy
      release: mariadb-galera
      properties:
        stats:
          password: ((proxy_stats_password))
- type: replace
  path: /variables/-
  value: {name: proxy_stats_password, type: password}
