---
# Step 3 of 3 in enabling TLS on a running cluster without downtime, and the state from which disabling it starts. Do not
# apply it to a running cluster that has the default TLS settings. Agents serve HTTPS only. Members still accept plaintext
# replication, and SST is not encrypted. SQL clients must use TLS: add tls-optional.yml until all of them do.
- type: replace
  path: /instance_groups/name=mysql/jobs/name=mariadb/properties/provider_options?/socket.dynamic
  value: true
