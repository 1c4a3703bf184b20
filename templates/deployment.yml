---
name: mariadb-galera

releases:
- name: mariadb-galera
  version: latest

stemcells:
- alias: default
  os: ubuntu-noble
  version: latest

update:
  canaries: 1
  max_in_flight: 1
  serial: true
  canary_watch_time: 30000-600000
  update_watch_time: 30000-600000

instance_groups:
- name: mysql
  instances: 3
  azs: [z1, z2, z3]
  stemcell: default
  vm_type: default
  persistent_disk_type: default
  networks:
  - name: default
  jobs:
  - name: mariadb
    release: mariadb-galera
    properties: {}
  - name: galera-agent
    release: mariadb-galera
    properties:
      password: ((galera_agent_password))
  - name: bootstrap
    release: mariadb-galera
    properties: {}
  - name: diagnose
    release: mariadb-galera
    properties: {}
  - name: forecast
    release: mariadb-galera
    properties: {}
  - name: maintenance
    release: mariadb-galera
    properties: {}
  - name: rejoin
    release: mariadb-galera
    properties: {}
  - name: report
    release: mariadb-galera
    properties: {}

variables:
- name: galera_agent_password
  type: password
