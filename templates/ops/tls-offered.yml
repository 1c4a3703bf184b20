---
# Apply after tls.yml. Step 1 of 3 in enabling TLS on a running cluster, or the last step in disabling it. Members and agents
# accept both TLS and plaintext, and use plaintext with instances that have not been updated yet.
- type: replace
  path: /instance_groups/name=mysql/jobs/name=mariadb/properties/provider_options?/socket.dynamic
  value: true
- type: replace
  path: /instance_groups/name=mysql/jobs/name=galera-agent/properties/tls/mode?
  value: offered
