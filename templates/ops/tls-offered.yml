---
# Step 1 of 3 in enabling TLS on a running cluster, where it replaces no-tls.yml, or the last step before no-tls.yml in
# disabling it. Members and agents accept both TLS and plaintext, and use plaintext with instances that have not been
# updated yet.
- type: replace
  path: /instance_groups/name=mysql/jobs/name=mariadb/properties/provider_options?/socket.dynamic
  value: true
- type: replace
  path: /instance_groups/name=mysql/jobs/name=mariadb/properties/tls/required
  value: false
- type: replace
  path: /instance_groups/name=mysql/jobs/name=galera-agent/properties/tls/mode?
  value: offered
