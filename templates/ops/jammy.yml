---
# Uses the Ubuntu Jammy stemcell instead of Noble.
- type: replace
  path: /stemcells/alias=default/os
  value: ubuntu-jammy
