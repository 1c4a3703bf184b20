---
name: mariadb-galera
blobstore:
  provider: local
  options:
    blobstore_path: .blobstore
