---
# The configuration file of each component, as a format string. Apart from the database, all addresses are local to the VM.
cloud-controller:
  database: {adapter: mysql2, host: '%{host}', username: cloud_controller, password: '%{password}', database: cloud_controller}
  ca_cert_path: '%{ca_file}'
  ssl_verify_hostname: true

locket: &diego
  database_driver: mysql
  database_connection_string: 'locket:%{password}@tcp(%{host})/locket'
  sql_ca_cert_file: '%{ca_file}'
  sql_enable_identity_verification: true
  enable_db_health_check: true
  db_connection_timeout: 30s
  listen_address: 127.0.0.1:8891
  ca_file: ca.pem
  cert_file: tls.pem
  key_file: tls.key
  log_level: info
  report_interval: 1m
  loggregator: {loggregator_ca_path: ca.pem, loggregator_cert_path: tls.pem, loggregator_key_path: tls.key}

routing-api:
  sqldb: {type: mysql, host: '%{host}', port: 3306, username: routing-api, password: '%{password}', schema: routing-api, ca_cert: %{ca}}
  locket: &locket_client
    {locket_address: '127.0.0.1:8891', locket_ca_cert_file: ca.pem, locket_client_cert_file: tls.pem, locket_client_key_file: tls.key}
  api: {listen_port: 3000, mtls_listen_port: 3001, mtls_client_ca_file: ca.pem, mtls_server_cert_file: tls.pem, mtls_server_key_file: tls.key}
  admin_port: 3002
  router_groups: [{name: tcp, type: tcp, reservable_ports: 2000-2010}]
  uuid: routing-api
  log_guid: routing-api
  system_domain: localhost
  metron_config: {address: 127.0.0.1, port: '3457'}
  metrics_reporting_interval: 1m
  statsd_endpoint: 127.0.0.1:8125
  statsd_client_flush_interval: 1m

bbs:
  <<: [*diego, *locket_client]
  database_connection_string: 'diego:%{password}@tcp(%{host})/diego'
  listen_address: 127.0.0.1:8889
  health_address: 127.0.0.1:8890
  auctioneer_address: http://127.0.0.1:9016
  rep_ca_cert: ca.pem
  rep_client_cert: tls.pem
  rep_client_key: tls.key
  uuid: bbs
  active_key_label: lab
  encryption_keys: {lab: '%{password}'}
  lock_ttl: 1m
  lock_retry_interval: 5s
  converge_repeat_interval: 30s
  convergence_workers: 1
  task_callback_workers: 1

policy-server:
  database: &database
    {type: mysql, host: '%{host}', port: 3306, user: network_policy, password: '%{password}', database_name: network_policy,
     timeout: 60, require_ssl: true, ca_cert: '%{ca_file}'}
  database_migration_timeout: 120
  tag_length: 2
  # Required, although migrate-db does not use them.
  <<: {listen_host: unused, listen_port: 1, debug_server_host: unused, debug_server_port: 1, log_prefix: unused, metron_address: unused,
       uaa_client: unused, uaa_client_secret: unused, uaa_url: unused, uaa_port: 1, cc_url: unused, cleanup_interval: 1, max_policies: 1}

silk-controller:
  database: {<<: *database, user: network_connectivity, database_name: network_connectivity}
  listen_host: 127.0.0.1
  listen_port: 4103
  debug_server_port: 4104
  health_check_port: 4105
  ca_cert_file: ca.pem
  server_cert_file: tls.pem
  server_key_file: tls.key
  network: 10.255.0.0/16
  subnet_prefix_length: 24
  lease_expiration_seconds: 60
  staleness_threshold_seconds: 60
  log_prefix: silk
  metron_port: 3457
  metrics_emit_seconds: 60
