# shellcheck shell=bash
cat >changes.sql <<'SQL'
--liquibase formatted sql
--changeset shop:1
CREATE TABLE orders (id INT PRIMARY KEY);
--changeset shop:2
ALTER TABLE orders ADD note TEXT;
SQL
bash /var/tmp/mariadb-galera-applications/node_modules/liquibase/dist/liquibase/liquibase \
  --defaults-file=settings.properties update --changelog-file=changes.sql
