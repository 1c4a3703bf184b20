---
# Apply after templates/ops/tls.yml. The server certificate expires in ten days, and the proxy statistics pages use TLS.
- type: replace
  path: /variables/name=mariadb_server/options/duration?
  value: 10
- type: replace
  path: /instance_groups/name=mysql/jobs/name=proxy/properties/stats/tls?
  value:
    certificate: ((galera_agent_server.certificate))
    private_key: ((galera_agent_server.private_key))
