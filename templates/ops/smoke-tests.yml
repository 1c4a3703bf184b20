---
# Adds the smoke-tests errand to the members' VMs, with its own user and database.
- type: replace
  path: /instance_groups/name=mysql/jobs/name=mariadb/properties/seeded_users?/smoke-tests
  value:
    role: schema
    # Its own limit overrides a low max_user_connections, because BOSH runs the errand on all members at once.
    max_connections: 50
    databases: [smoke_tests]
    password: ((smoke_tests_password))
- type: replace
  path: /instance_groups/name=mysql/jobs/-
  value:
    name: smoke-tests
    release: mariadb-galera
    properties:
      password: ((smoke_tests_password))
- type: replace
  path: /variables/-
  value: {name: smoke_tests_password, type: password}
