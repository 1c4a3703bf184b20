---
# Step 2 of 3 in enabling or disabling TLS on a running cluster. All clients of the agents use HTTPS. Members and agents
# still accept plaintext from SQL clients, and from instances that have not been updated yet.
- type: replace
  path: /instance_groups/name=mysql/jobs/name=mariadb/properties/provider_options?/socket.dynamic
  value: true
- type: replace
  path: /instance_groups/name=mysql/jobs/name=mariadb/properties/tls/required
  value: false
- type: replace
  path: /instance_groups/name=mysql/jobs/name=galera-agent/properties/tls/mode?
  value: used
