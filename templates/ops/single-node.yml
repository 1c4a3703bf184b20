---
# A single member, without redundancy. The cluster can be scaled up later.
- type: replace
  path: /instance_groups/name=mysql/instances
  value: 1
- type: replace
  path: /instance_groups/name=mysql/azs
  value: [z1]
