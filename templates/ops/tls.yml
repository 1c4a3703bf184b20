---
# TLS between members, to clients, and to the agents. To a running cluster it comes in steps:
# tls-offered.yml, tls-used.yml, tls-dynamic.yml.
# Agents want a client's certificate then, and refuse the errands of Cloud Foundry's releases, which have none; where those
# are to drive them, leave `client` of the agents' properties away.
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
# For clients that check the server's name: add the name by which they come.
- type: replace
  path: /variables/-
  value: {name: mariadb_server, type: certificate, options: {ca: galera_ca, common_name: mariadb, alternative_names: [mariadb]}}
- type: replace
  path: /variables/-
  value: {name: galera_agent_server, type: certificate, options: {ca: galera_ca, common_name: galera-agent, alternative_names: [galera-agent]}}
- type: replace
  path: /variables/-
  value: {name: galera_agent_client, type: certificate, options: {ca: galera_ca, common_name: galera-agent-client, extended_key_usage: [client_auth]}}
