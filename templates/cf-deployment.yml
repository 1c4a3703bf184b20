---
# Ops file for cf-deployment.yml that uses this release as the database of a new foundation. It does not migrate data; for an
# existing foundation, see src/guide/how-to/migrate/from-pxc-release.md. Apply it after all of cf-deployment's own ops files.
- type: replace
  path: /releases/name=pxc
  value: {name: mariadb-galera, version: latest}
- type: replace
  path: /instance_groups/name=database/jobs
  value:
  - name: mariadb
    release: mariadb-galera
    properties:
      port: 13306
      # The same limit as in cf-deployment, because each cell keeps its own connections.
      max_connections: 5000
      # Without REQUIRED_PRIMARY_KEY, because UAA's and Cloud Controller's migrations create tables without one.
      additional_my_cnf: {mysqld: {wsrep_mode: 'STRICT_REPLICATION,DISALLOW_LOCAL_GTID'}}
      seeded_databases:
      - cloud_controller
      - credhub
      - diego
      - locket
      - network_connectivity
      - network_policy
      - routing-api
      # UAA's migration 4.103 gives the columns of a foreign key this collation, which MariaDB allows only if they already have it.
      - {name: uaa, character_set: utf8mb4, collation: utf8mb4_unicode_520_ci}
      seeded_users:
        cloud_controller: {role: schema, databases: [cloud_controller], may_create: [views], password: ((cc_database_password))}
        credhub: {role: schema, databases: [credhub], password: ((credhub_database_password))}
        diego: {role: schema, databases: [diego], password: ((diego_database_password))}
        locket: {role: schema, databases: [locket], password: ((locket_database_password))}
        network_connectivity: {role: schema, databases: [network_connectivity], password: ((network_connectivity_database_password))}
        network_policy: {role: schema, databases: [network_policy], may_create: [routines], password: ((network_policy_database_password))}
        routing-api: {role: schema, databases: [routing-api], password: ((routing_api_database_password))}
        uaa: {role: schema, databases: [uaa], password: ((uaa_database_password))}
      tls:
        # cf-deployment gives each component the server's CA.
        required: true
        replication: ((galera_server_certificate))
        server: ((mysql_server_certificate))
  - name: galera-agent
    release: mariadb-galera
    properties:
      password: ((cf_mysql_mysql_galera_healthcheck_endpoint_password))
      monitoring_password: ((galera_monitoring_password))
      tls:
        ca: ((galera_agent_certificate.ca))
        server:
          certificate: ((galera_agent_certificate.certificate))
          private_key: ((galera_agent_certificate.private_key))
      # Duplicated for mysql-diag.
      endpoint_password: ((cf_mysql_mysql_galera_healthcheck_endpoint_password))
      endpoint_tls: {enabled: true, ca: ((galera_agent_certificate.ca))}
  # Clients reach the proxies at sql-db.service.cf.internal.
  - name: proxy
    release: mariadb-galera
    properties:
      port: 3306
  - {name: bootstrap, release: mariadb-galera}
  - {name: check-data, release: mariadb-galera}
  - {name: diagnose, release: mariadb-galera}
  - {name: report, release: mariadb-galera}
# By default, Cloud Controller tests a connection only after an idle hour, so each switchover fails one request per connection.
- type: replace
  path: /instance_groups/name=api/jobs/name=cloud_controller_ng/properties/ccdb/connection_validation_timeout?
  value: -1
- type: replace
  path: /instance_groups/name=cc-worker/jobs/name=cloud_controller_worker/properties/ccdb/connection_validation_timeout?
  value: -1
- type: replace
  path: /instance_groups/name=scheduler/jobs/name=cloud_controller_clock/properties/ccdb/connection_validation_timeout?
  value: -1
- type: replace
  path: /instance_groups/name=scheduler/jobs/name=cc_deployment_updater/properties/ccdb/connection_validation_timeout?
  value: -1
- type: replace
  path: /variables/-
  value:
    name: galera_agent_certificate
    type: certificate
    update_mode: converge
    # The only CA that cf-deployment's prom_scraper trusts.
    options: {ca: metric_scraper_ca, common_name: galera-agent, alternative_names: [galera-agent]}
- type: replace
  path: /variables/-
  value: {name: galera_monitoring_password, type: password}
- type: remove
  path: /variables/name=cf_mysql_mysql_admin_password
- type: remove
  path: /variables/name=cf_mysql_mysql_cluster_health_password
- type: remove
  path: /variables/name=cf_mysql_mysql_galera_healthcheck_password
- type: remove
  path: /variables/name=cf_mysql_proxy_api_password
