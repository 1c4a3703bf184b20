---
# Enables TLS for replication, SQL clients and the agents. On a running cluster, enable it in three deploys:
# tls-offered.yml, tls-used.yml, tls-dynamic.yml.
# Agents then require a client certificate, and reject the errands of Cloud Foundry's releases, which have none. To use
# those errands, omit `tls.client` from the galera-agent properties.
- type: replace
  path: /instance_groups/name=mysql/jobs/name=mariadb/properties/tls?
  value:
    replication:
      ca: ((galera_replication.ca))
      certificate: ((galera_replication.certificate))
      private_key: ((galera_replication.private_key))
    server:
      ca: ((mariadb_server.ca))
      certificate: ((mariadb_server.certificate))
      private_key: ((mariadb_server.private_key))
- type: replace
  path: /instance_groups/name=mysql/jobs/name=galera-agent/properties/tls?
  value:
    ca: ((galera_agent_server.ca))
    server_name: galera-agent
    server:
      certificate: ((galera_agent_server.certificate))
      private_key: ((galera_agent_server.private_key))
    client:
      certificate: ((galera_agent_client.certificate))
      private_key: ((galera_agent_client.private_key))
- type: replace
  path: /variables/-
  value: {name: galera_ca, type: certificate, options: {is_ca: true, common_name: galera-ca}}
- type: replace
  path: /variables/-
  value: {name: galera_replication, type: certificate, options: {ca: galera_ca, common_name: galera, extended_key_usage: [server_auth, client_auth]}}
# If clients verify the server name, add the name that they connect to.
- type: replace
  path: /variables/-
  value: {name: mariadb_server, type: certificate, options: {ca: galera_ca, common_name: mariadb, alternative_names: [mariadb]}}
- type: replace
  path: /variables/-
  value: {name: galera_agent_server, type: certificate, options: {ca: galera_ca, common_name: galera-agent, alternative_names: [galera-agent]}}
- type: replace
  path: /variables/-
  value: {name: galera_agent_client, type: certificate, options: {ca: galera_ca, common_name: galera-agent-client, extended_key_usage: [client_auth]}}
