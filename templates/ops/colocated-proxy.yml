---
# Runs a proxy on every member's VM instead of on dedicated VMs. Port 3306 connects to the local member, and port 3316 to
# the writer.
# Apply before no-tls.yml and ip-addresses.yml.
- type: remove
  path: /instance_groups/name=proxy
- type: replace
  path: /instance_groups/name=mysql/jobs/-
  value:
    name: proxy
    release: mariadb-galera
    provides:
      database:
        aliases:
        - domain: sql.((deployment_name)).internal
    properties:
      port: 3316
      stats:
        password: ((proxy_stats_password))
        tls:
          certificate: ((proxy_server.certificate))
          private_key: ((proxy_server.private_key))
