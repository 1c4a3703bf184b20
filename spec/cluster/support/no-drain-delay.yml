---
# Without DNS or a load balancer, nothing needs time to notice that a proxy is draining.
- type: replace
  path: /instance_groups/name=proxy/jobs/name=proxy/properties?/drain/delay
  value: 0s
