# Prometheus configuration for templates/deployment.yml. See src/guide/how-to/monitor/prometheus.md.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
- alerts.yml

scrape_configs:
- job_name: galera-agent
  scheme: https
  basic_auth:
    username: monitoring
    password_file: monitoring-password
  tls_config:
    ca_file: ca.pem
    server_name: galera-agent
  static_configs:
  # Every member and arbitrator.
  - targets: [10.0.0.11:9200, 10.0.0.12:9200, 10.0.0.13:9200]

- job_name: galera-proxy
  scheme: https
  basic_auth:
    username: proxy
    password_file: proxy-password
  tls_config:
    ca_file: ca.pem
    server_name: sql.mariadb-galera.internal
  static_configs:
  # Every proxy.
  - targets: [10.0.0.21:8080, 10.0.0.22:8080]
