---
# Creates neither the user nor the database `application`, for a deployment that declares its own. Apply it before
# ops files that set `seeded_databases`. On an existing cluster, the user is locked and the database stays.
- type: remove
  path: /instance_groups/name=mysql/jobs/name=mariadb/properties/seeded_users/application
- type: remove
  path: /instance_groups/name=mysql/jobs/name=mariadb/properties/seeded_databases/name=application
- type: remove
  path: /variables/name=application_password
