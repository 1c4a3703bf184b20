---
# Three members and two proxies, with TLS. Start with src/guide/tutorials/first-cluster.md.
#
# Deploy with `-v deployment_name=NAME`. The DNS aliases contain that name, because BOSH DNS would merge equal aliases of
# two deployments, and send clients to both.
name: ((deployment_name))

releases:
- name: mariadb-galera
  version: latest

stemcells:
- alias: default
  os: ubuntu-noble
  version: latest

features:
  use_dns_addresses: true

update:
  canaries: 1
  max_in_flight: 1
  serial: true
  canary_watch_time: 30000-600000
  update_watch_time: 30000-600000

instance_groups:
- name: mysql
  instances: 3
  azs: [z1, z2, z3]
  stemcell: default
  vm_type: default
  persistent_disk_type: default
  networks:
  - name: default
  jobs:
  - name: mariadb
    release: mariadb-galera
    provides:
      mysql:
        aliases:
        - domain: &members_name members.((deployment_name)).internal
    properties:
      seeded_databases:
      - name: application
      seeded_users:
        application:
          role: schema
          databases: [application]
          password: ((application_password))
      tls:
        required: true
        replication:
          ca: ((galera_replication.ca))
          certificate: ((galera_replication.certificate))
          private_key: ((galera_replication.private_key))
        server:
          ca: ((mariadb_server.ca))
          certificate: ((mariadb_server.certificate))
          private_key: ((mariadb_server.private_key))
  - name: galera-agent
    release: mariadb-galera
    properties:
      password: ((galera_agent_password))
      monitoring_password: ((galera_monitoring_password))
      tls:
        ca: ((galera_agent_server.ca))
        server_name: galera-agent
        server:
          certificate: ((galera_agent_server.certificate))
          private_key: ((galera_agent_server.private_key))
        # To allow API clients that have no certificate, remove `client` before the first deploy.
        # On a running cluster, deploy `tls.mode: used` first.
        client:
          certificate: ((galera_agent_client.certificate))
          private_key: ((galera_agent_client.private_key))
  - name: bootstrap
    release: mariadb-galera
    properties: {}
  - name: check-data
    release: mariadb-galera
    properties: {}
  - name: diagnose
    release: mariadb-galera
    properties: {}
  - name: report
    release: mariadb-galera
    properties: {}

- name: proxy
  instances: 2
  azs: [z1, z2]
  stemcell: default
  vm_type: default
  networks:
  - name: default
  jobs:
  - name: proxy
    release: mariadb-galera
    provides:
      database:
        aliases:
        - domain: &sql_name sql.((deployment_name)).internal
    properties:
      stats:
        password: ((proxy_stats_password))
        tls:
          certificate: ((proxy_server.certificate))
          private_key: ((proxy_server.private_key))

variables:
- name: application_password
  type: password
- name: galera_agent_password
  type: password
- name: galera_monitoring_password
  type: password
- name: proxy_stats_password
  type: password
- name: galera_ca
  type: certificate
  options:
    is_ca: true
    common_name: galera-ca
# Galera accepts any certificate of its CA as a member, so that CA signs nothing else.
- name: galera_replication_ca
  type: certificate
  options:
    is_ca: true
    common_name: galera-replication-ca
- name: galera_replication
  type: certificate
  options:
    ca: galera_replication_ca
    common_name: galera
    extended_key_usage: [server_auth, client_auth]
# The proxies pass TLS through, so this certificate covers their name too. Add any other name that clients connect to.
- name: mariadb_server
  type: certificate
  update_mode: converge
  options:
    ca: galera_ca
    common_name: mariadb
    alternative_names: [*sql_name, *members_name]
- name: galera_agent_server
  type: certificate
  update_mode: converge
  options:
    ca: galera_ca
    common_name: galera-agent
    alternative_names: [galera-agent, *members_name]
- name: galera_agent_client
  type: certificate
  options:
    ca: galera_ca
    common_name: galera-agent-client
    extended_key_usage: [client_auth]
- name: proxy_server
  type: certificate
  update_mode: converge
  options:
    ca: galera_ca
    common_name: proxy
    alternative_names: [*sql_name]
    extended_key_usage: [server_auth, client_auth]
