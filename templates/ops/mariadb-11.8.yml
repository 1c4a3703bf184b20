---
# Uses MariaDB 11.8 instead of 10.11. For an existing cluster, first read src/guide/how-to/operate/upgrade-to-11.8.md.
- type: replace
  path: /instance_groups/name=mysql/jobs/-
  value:
    name: mariadb-11-8
    release: mariadb-galera
- type: replace
  path: /instance_groups/name=mysql/jobs/name=mariadb/properties?/series?
  value: '11.8'
