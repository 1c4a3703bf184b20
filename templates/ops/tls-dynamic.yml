---
# After tls.yml: the last of three deploys that switch a running cluster to TLS without stopping it, and where the way back
# begins. Not for a running cluster that has tls.yml alone. Agents speak HTTPS only; members still take connections
# without TLS, and full copies go without.
- type: replace
  path: /instance_groups/name=mysql/jobs/name=mariadb/properties/provider_options?/socket.dynamic
  value: true
