---
# The stemcell before noble.
- type: replace
  path: /stemcells/alias=default/os
  value: ubuntu-jammy
