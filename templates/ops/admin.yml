---
# Adds the user `admin`, who has all privileges and can log in from any host. Without it, administer the database with
# `galera-ctl sql` on a member.
- type: replace
  path: /instance_groups/name=mysql/jobs/name=mariadb/properties/seeded_users?/admin
  value:
    role: admin
    password: ((admin_password))
- type: replace
  path: /variables/-
  value: {name: admin_password, type: password}
