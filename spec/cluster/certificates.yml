---
# After templates/ops/tls.yml: one certificate ends in ten days, and the proxies' pages have one.
- type: replace
  path: /variables/name=mariadb_server/options/duration?
  value: 10
- type: replace
  path: /instance_groups/name=mysql/jobs/name=proxy/properties/stats/tls?
  value:
    certificate: ((galera_agent_server.certificate))
    private_key: ((galera_agent_server.private_key))
