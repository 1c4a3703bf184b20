---
- type: replace
  path: /features/use_dns_addresses
  value: true
