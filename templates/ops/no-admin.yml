---
# Creates no admin user. root on a member's VM can still administer the database over the socket. To drop the user from an
# existing cluster, also add it to `removed_users`.
- type: remove
  path: /instance_groups/name=mysql/jobs/name=mariadb/properties/seeded_users/admin
- type: remove
  path: /variables/name=admin_password
