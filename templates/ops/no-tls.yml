---
# Disables TLS on all connections. Anyone who can reach port 4567 can then join the cluster and receive all data. For a
# running cluster, follow src/guide/how-to/secure/enable-tls.md.
- type: replace
  path: /instance_groups/name=mysql/jobs/name=mariadb/properties/allow_plaintext?
  value: true
- type: remove
  path: /instance_groups/name=mysql/jobs/name=mariadb/properties/tls
- type: remove
  path: /instance_groups/name=mysql/jobs/name=galera-agent/properties/tls
- type: remove
  path: /instance_groups/name=proxy?/jobs/name=proxy/properties/stats/tls
- type: remove
  path: /instance_groups/name=mysql/jobs/name=proxy?/properties/stats/tls
- type: remove
  path: /variables/name=galera_ca
- type: remove
  path: /variables/name=galera_replication_ca
- type: remove
  path: /variables/name=galera_replication
- type: remove
  path: /variables/name=mariadb_server
- type: remove
  path: /variables/name=galera_agent_server
- type: remove
  path: /variables/name=galera_agent_client
- type: remove
  path: /variables/name=proxy_server?
