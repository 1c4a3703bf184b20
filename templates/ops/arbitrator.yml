---
# Two data members and one arbitrator. The cluster survives the loss of any one of the three.
- type: replace
  path: /instance_groups/name=mysql/instances
  value: 2
- type: replace
  path: /instance_groups/name=mysql/azs
  value: [z1, z2]
- type: replace
  path: /instance_groups/name=mysql:after
  value:
    name: arbitrator
    instances: 1
    azs: [z3]
    stemcell: default
    vm_type: default
    networks:
    - name: default
    jobs:
    - name: arbitrator
      release: mariadb-galera
      properties: {}
