---
# For a director without BOSH DNS. Instances reach each other by IP address, and the DNS aliases are removed. Clients that
# verify the server's name need their own name or address in the `alternative_names` of the variable mariadb_server.
- type: replace
  path: /features/use_dns_addresses
  value: false
- type: remove
  path: /instance_groups/name=mysql/jobs/name=mariadb/provides
- type: remove
  path: /instance_groups/name=proxy?/jobs/name=proxy/provides
- type: remove
  path: /instance_groups/name=mysql/jobs/name=proxy?/provides
