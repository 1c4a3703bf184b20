# The known differences between a cluster and one server, by class. Any other difference fails `ci/test replay`.
# src/guide/reference/differences.md describes each class that a shipped server has.
#
#   builds    The servers that have the class: debian-10.11, debian-11.8, shipped-10.11, shipped-11.8. Default: all.
#   patterns  The findings that the class explains. `kind` names one or more of Finding::KINDS. The other fields are
#             regular expressions, which ignore case and must all match: `statement` any statement of the transaction,
#             `last_statement`, `detail`, `schema` and `settings` the like-named parts of the finding. If the members
#             differ after an error inside a transaction, only a pattern with `after_error: true` can match.
#   cases     Reduced cases, one statement per line. `NAME> ` selects another session, and `admin> ` an administrator's.
#             Each must show the class on its builds, and no difference from it on the others.
#   instead   What the guide recommends. Each must show no difference at all.

# ---- Locks and transactions ----

child-locks-parent:
  patterns:
  - {kind: error, last_statement: '\A(update|delete)', detail: '\Aplain: OK\nwriter: error 1205', schema: FOREIGN KEY}
  cases:
  - |
    CREATE TABLE orders (id INT PRIMARY KEY, total INT)
    CREATE TABLE items (id INT PRIMARY KEY, order_id INT REFERENCES orders (id))
    INSERT INTO orders VALUES (1, 10)
    INSERT INTO items VALUES (1, 1)
    BEGIN
    DELETE FROM items WHERE id = 1
    other> UPDATE orders SET total = 0 WHERE id = 1

savepoint-crash:
  builds: [debian-10.11, debian-11.8]
  patterns:
  - {kind: crash, last_statement: '\Arollback\s+(work\s+)?to\s', detail: '\Awriter: got signal 11', schema: 'SEQUENCE=1|temporary'}
  cases:
  - |
    CREATE SEQUENCE tickets NOCACHE
    CREATE TABLE orders (id INT PRIMARY KEY DEFAULT NEXTVAL(tickets))
    BEGIN
    SAVEPOINT nested
    INSERT INTO orders VALUES ()
    ROLLBACK TO nested
    INSERT INTO orders VALUES ()
    COMMIT
  - |
    CREATE TABLE orders (id INT PRIMARY KEY)
    BEGIN
    CREATE TEMPORARY TABLE draft (id INT PRIMARY KEY)
    SAVEPOINT nested
    INSERT INTO orders VALUES (1)
    ROLLBACK TO nested
    INSERT INTO orders VALUES (2)
    COMMIT
  instead:
  - |
    CREATE TABLE orders (id INT PRIMARY KEY)
    BEGIN
    CREATE TEMPORARY TABLE draft (id INT PRIMARY KEY)
    INSERT INTO orders VALUES (3)
    SAVEPOINT nested
    INSERT INTO orders VALUES (1)
    ROLLBACK TO nested
    COMMIT

unchecked-bulk-insert:
  builds: [debian-10.11, debian-11.8]
  patterns:
  - kind: [member_rows, removed]
    after_error: true
    statement: '\A(insert|load|replace)'
    settings: '\A(?=.*unique_checks\s*=\s*(0|off)(?!.*unique_checks))(?=.*foreign_key_checks\s*=\s*(0|off)(?!.*foreign_key_checks))'
  cases:
  - |
    CREATE TABLE imported (id INT PRIMARY KEY)
    SET unique_checks = 0, foreign_key_checks = 0
    INSERT IGNORE INTO imported VALUES (1), (2), (2), (3)
  - |
    CREATE TABLE imported (id INT PRIMARY KEY)
    SET unique_checks = 0, foreign_key_checks = 0
    BEGIN
    INSERT INTO imported VALUES (1), (2)
    INSERT INTO imported VALUES (3), (1)
    COMMIT
  instead:
  - |
    CREATE TABLE imported (id INT PRIMARY KEY)
    SET unique_checks = 1, foreign_key_checks = 0
    INSERT IGNORE INTO imported VALUES (1), (2), (2), (3)

sequence-falls-behind:
  builds: [debian-10.11, debian-11.8]
  patterns:
  - {kind: member_rows, after_error: true, detail: '\A[^\n]*\nstandby: (-?\d+\|){7}-?\d+\nwriter: (-?\d+\|){7}-?\d+\z', schema: SEQUENCE=1}
  cases:
  - |
    CREATE SEQUENCE tickets INCREMENT BY 0
    BEGIN
    SELECT NEXTVAL(tickets)
    ROLLBACK
  - |
    CREATE SEQUENCE tickets NOCACHE
    CREATE TABLE orders (id INT PRIMARY KEY, total INT)
    CREATE TABLE audit (id INT PRIMARY KEY DEFAULT NEXTVAL(tickets), order_id INT)
    CREATE TRIGGER audited AFTER UPDATE ON orders FOR EACH ROW INSERT INTO audit (order_id) VALUES (OLD.id)
    INSERT INTO orders VALUES (1, 10)
    UPDATE orders SET total = 20
  instead:
  - |
    CREATE SEQUENCE tickets NOCACHE
    CREATE TABLE orders (id INT PRIMARY KEY DEFAULT NEXTVAL(tickets))
    INSERT INTO orders VALUES (), ()

uncached-sequence:
  builds: [shipped-10.11, shipped-11.8]
  patterns:
  - {kind: rows, detail: '\nplain: (-?\d+\|){5}[1-9]\d*\|\d\|\d+\nwriter: (-?\d+\|){7}\d+\z', schema: SEQUENCE=1}
  cases:
  - |
    CREATE SEQUENCE tickets INCREMENT BY 0
    SELECT NEXTVAL(tickets)

call-with-writing-argument:
  builds: [debian-10.11, debian-11.8]
  patterns:
  - {kind: member_rows, last_statement: '\Acall\s+\w+\s*\(.*\w\s*\(', schema: 'FUNCTION test\.'}
  cases:
  - |
    CREATE TABLE notes (id INT AUTO_INCREMENT PRIMARY KEY, n INT)
    CREATE FUNCTION noted(n INT) RETURNS INT BEGIN INSERT INTO notes (n) VALUES (n); RETURN n; END
    CREATE PROCEDURE work(n INT) BEGIN DECLARE a INT DEFAULT noted(2); SET a = noted(3); END
    CALL work(noted(1))
  instead:
  - |
    CREATE TABLE notes (id INT AUTO_INCREMENT PRIMARY KEY, n INT)
    CREATE FUNCTION noted(n INT) RETURNS INT BEGIN INSERT INTO notes (n) VALUES (n); RETURN n; END
    CREATE PROCEDURE work(n INT) BEGIN DECLARE a INT DEFAULT noted(2); SET a = noted(3); END
    SET @n = noted(1)
    CALL work(@n)

no-primary-key:
  patterns:
  - {kind: hang, statement: '\A(update|delete)', schema: '\A(?!.*PRIMARY KEY)'}
  cases:
  - |
    CREATE TABLE readings (n INT, value INT)
    INSERT INTO readings SELECT seq, 0 FROM seq_1_to_60000
    UPDATE readings SET value = 1

spatial-index-without-primary-key:
  builds: [debian-10.11, debian-11.8]
  patterns:
  - {kind: removed, statement: '\A(update|delete)', detail: 'standby: error 1032', schema: '\A(?!.*PRIMARY KEY).*SPATIAL KEY'}
  cases:
  - |
    CREATE TABLE places (position POINT NOT NULL, SPATIAL KEY (position))
    INSERT INTO places VALUES (POINT(1, 1))
    DELETE FROM places

# ---- DDL that depends on the session ----

ddl-in-session-time-zone:
  builds: [debian-10.11, debian-11.8]
  patterns:
  - {kind: [member_rows, member_definitions], last_statement: '\A(create|alter)\s', settings: time_zone, detail: '\nstandby: [^\n]*(\d{4}-\d\d-\d\d|\d{8})[^\n]*\nwriter: [^\n]*(\d{4}-\d\d-\d\d|\d{8})'}
  cases:
  - |
    CREATE TABLE orders (id INT PRIMARY KEY)
    INSERT INTO orders VALUES (1)
    SET time_zone = '+02:00'
    ALTER TABLE orders ADD created DATETIME DEFAULT CURRENT_TIMESTAMP
  - |
    SET time_zone = '+02:00'
    CREATE TABLE offers (id INT PRIMARY KEY, ends TIMESTAMP DEFAULT '2030-01-01 12:00:00')
  instead:
  - |
    CREATE TABLE orders (id INT PRIMARY KEY)
    INSERT INTO orders VALUES (1)
    SET time_zone = '+02:00'
    SET time_zone = DEFAULT
    ALTER TABLE orders ADD created DATETIME DEFAULT CURRENT_TIMESTAMP

ddl-timeout:
  builds: [debian-10.11, debian-11.8]
  patterns:
  - {kind: removed, last_statement: '\A(?!insert|replace|update|delete|select|load|commit)', detail: '\A(writer: error 1969|.*standby: error 1969)'}
  cases:
  - |
    CREATE TABLE orders (id INT PRIMARY KEY)
    INSERT INTO orders SELECT seq FROM seq_1_to_50000
    SET max_statement_time = 0.02
    ALTER TABLE orders ADD note CHAR(200) DEFAULT 'none', ALGORITHM = COPY

ddl-refused-by-session-setting:
  builds: [debian-10.11, debian-11.8]
  patterns:
  - {kind: removed, detail: '\Awriter: error (1005|1118|1478)', settings: innodb_strict_mode}
  - {kind: removed, detail: '\Awriter: error 4119', settings: system_versioning_alter_history}
  - {kind: removed, detail: '\Awriter: error 1290', settings: max_session_mem_used}
  cases:
  - |
    SET innodb_strict_mode = ON
    CREATE TABLE orders (id INT PRIMARY KEY) ROW_FORMAT = DYNAMIC KEY_BLOCK_SIZE = 4

ddl-denied-after-replication:
  builds: [debian-10.11, debian-11.8]
  patterns:
  - {kind: removed, last_statement: '\A(?!insert|replace|update|delete|select|load|commit)', detail: '\Awriter: error (1044|1142|1227|1370|1698)'}
  cases:
  - |
    CREATE DEFINER = someone@localhost VIEW recent AS SELECT 1
  - |
    admin> CREATE ROLE auditor
    GRANT auditor TO admin

ddl-under-lock-tables:
  builds: [debian-10.11, debian-11.8]
  patterns:
  - {kind: removed, after_error: true, detail: '\Awriter: error (1099|1100|1192)'}
  - {kind: error, last_statement: '\Adrop', detail: '\Aplain: error 1099.*writer: error 1100'}
  cases:
  - |
    CREATE TABLE orders (id INT PRIMARY KEY)
    LOCK TABLES orders WRITE
    CREATE TABLE items (id INT PRIMARY KEY)
  instead:
  - |
    CREATE TABLE orders (id INT PRIMARY KEY)
    LOCK TABLES orders WRITE
    UNLOCK TABLES
    CREATE TABLE items (id INT PRIMARY KEY)

ddl-on-read-only-server:
  builds: [debian-10.11, debian-11.8]
  patterns:
  - {kind: removed, detail: '\Awriter: error (1290 [^\n]*read-only|1792)'}
  cases:
  - |
    CREATE PROCEDURE nightly() DO 1
    admin> SET GLOBAL read_only = ON
    DROP PROCEDURE nightly
    admin> SET GLOBAL read_only = OFF
  - |
    admin> SET GLOBAL read_only = ON
    CREATE EVENT nightly ON SCHEDULE EVERY 1 DAY DO DO 1
    admin> SET GLOBAL read_only = OFF
  - |
    CREATE TABLE orders (id INT PRIMARY KEY)
    admin> SET GLOBAL read_only = ON
    ANALYZE TABLE orders
    admin> SET GLOBAL read_only = OFF
  - |
    SET SESSION TRANSACTION READ ONLY
    SET PASSWORD = PASSWORD('secret')

generated-values-in-ddl:
  builds: [debian-10.11, debian-11.8]
  patterns:
  - kind: member_rows
    last_statement: '\Aalter\s+table.*\badd\b.*(default[^,]*(@|\b(uuid\w*|rand|\w*user|now|current_timestamp)\s*\(|current_user)|auto_increment)'
  cases:
  - |
    CREATE TABLE customers (id INT PRIMARY KEY)
    INSERT INTO customers VALUES (1)
    ALTER TABLE customers ADD token CHAR(36) DEFAULT (UUID())
  - |
    CREATE TABLE customers (id INT PRIMARY KEY)
    INSERT INTO customers VALUES (1)
    ALTER TABLE customers ADD created DATETIME(6) DEFAULT CURRENT_TIMESTAMP(6)
  - |
    CREATE TABLE visits (page INT)
    BEGIN
    INSERT INTO visits VALUES (1)
    other> INSERT INTO visits VALUES (2)
    COMMIT
    ALTER TABLE visits ADD id INT AUTO_INCREMENT PRIMARY KEY
  instead:
  - |
    CREATE TABLE customers (id INT PRIMARY KEY)
    INSERT INTO customers VALUES (1)
    ALTER TABLE customers ADD token CHAR(36) NULL
    ALTER TABLE customers ALTER token SET DEFAULT (UUID())
    UPDATE customers SET token = UUID() WHERE token IS NULL

ddl-with-temporary-table:
  builds: [debian-10.11, debian-11.8]
  patterns:
  - {kind: [removed, member_definitions], last_statement: '\Arename\s+table', detail: 'standby: error 1146|(standby|writer): missing', schema: temporary}
  - {kind: removed, detail: '\Awriter: error (1352|1361|1733)'}
  - {kind: member_definitions, last_statement: '\Adrop\s+sequence', detail: 'writer: missing'}
  cases:
  - |
    CREATE TEMPORARY TABLE draft (id INT PRIMARY KEY)
    RENAME TABLE draft TO final
  - |
    CREATE TABLE draft (id INT PRIMARY KEY)
    CREATE TEMPORARY TABLE draft (id INT PRIMARY KEY)
    RENAME TABLE draft TO final
  instead:
  - |
    CREATE TEMPORARY TABLE draft (id INT PRIMARY KEY)
    ALTER TABLE draft RENAME final

other-session-settings:
  builds: [debian-10.11, debian-11.8]
  patterns:
  - {kind: member_definitions, detail: PAGE_COMPRESSED, settings: innodb_compression_default}
  - {kind: member_definitions, detail: 'standby: [^\n]*utf8mb3.*writer: [^\n]*utf8mb4', settings: old_mode}
  - {kind: member_definitions, last_statement: '\Acreate\s.*\bselect\b', settings: 'sql_mode\s*=\s*\W?ansi'}
  - {kind: member_definitions, detail: '\A(EVENT|PROCEDURE|FUNCTION).*writer: [^\n]*REAL_AS_FLOAT', settings: sql_mode}
  - {kind: member_definitions, last_statement: '\Acreate\s+(procedure|function|view)[^\n]*[^\x00-\x7f]', settings: 'names|character'}
  cases:
  - |
    SET innodb_compression_default = ON
    CREATE TABLE orders (id INT PRIMARY KEY)
  - |
    SET old_mode = ''
    CREATE TABLE orders (id INT PRIMARY KEY) CHARSET utf8
  - |
    SET sql_mode = ANSI
    CREATE TABLE codes (PRIMARY KEY (id)) COLLATE latin1_bin SELECT 1 AS id
  - |
    SET NAMES latin1
    CREATE PROCEDURE `café`() DO 1

# ---- DDL that the other members get in another form, or not at all ----

create-view-if-not-exists:
  builds: [debian-10.11, debian-11.8]
  patterns:
  - {kind: removed, last_statement: '\Acreate\s.*view\s+if\s+not\s+exists', detail: '\Awriter: OK\nstandby: error 1050'}
  cases:
  - |
    CREATE VIEW recent AS SELECT 1
    CREATE VIEW IF NOT EXISTS recent AS SELECT 1
  instead:
  - |
    CREATE VIEW recent AS SELECT 1
    CREATE OR REPLACE VIEW recent AS SELECT 1

drop-if-exists-with-temporary-table:
  builds: [debian-10.11, debian-11.8]
  patterns:
  - {kind: removed, last_statement: '\Adrop\s+table\s+if\s+exists.*,', detail: '\Awriter: OK\nstandby: error 1051'}
  cases:
  - |
    CREATE TEMPORARY TABLE draft (id INT PRIMARY KEY)
    DROP TABLE IF EXISTS draft, missing
  instead:
  - |
    CREATE TEMPORARY TABLE draft (id INT PRIMARY KEY)
    DROP TEMPORARY TABLE IF EXISTS draft
    DROP TABLE IF EXISTS missing

other-engine-copy-stays-on-writer:
  builds: [debian-10.11, debian-11.8]
  patterns:
  - {kind: member_definitions, last_statement: '\Acreate\s.*engine\s*=?\s*(?!innodb)\w.*\bselect\b', detail: 'standby: missing'}
  - {kind: member_definitions, last_statement: '\Acreate\s+or\s+replace\s+table.*\bengine\b', detail: 'writer: missing'}
  cases:
  - |
    CREATE TABLE cache (PRIMARY KEY (id)) ENGINE = MEMORY SELECT 1 AS id
  - |
    CREATE TABLE buyers (id INT PRIMARY KEY)
    CREATE OR REPLACE TABLE buyers (id INT PRIMARY KEY) ENGINE = MyISAM

partitioned-copy-stays-on-writer:
  builds: [debian-10.11]
  patterns:
  - {kind: member_definitions, last_statement: '\Acreate\s.*partition\s+by.*\bselect\b', detail: 'standby: missing'}
  cases:
  - |
    CREATE TABLE archive (PRIMARY KEY (id)) PARTITION BY HASH (id) PARTITIONS 2 SELECT 1 AS id
  instead:
  - |
    CREATE TABLE archive (id INT PRIMARY KEY) PARTITION BY HASH (id) PARTITIONS 2
    INSERT INTO archive SELECT 1

failed-copy-or-replacement:
  builds: [debian-10.11, debian-11.8]
  patterns:
  - {kind: member_definitions, last_statement: '\Acreate\s+or\s+replace\s+table.*\bselect\b', detail: 'writer: missing'}
  - {kind: member_rows, last_statement: '\Acreate\s+table.*\bselect\b.*\w\(', schema: 'FUNCTION test\.'}
  # In about one run of a hundred on 11.8, the writer rolls those rows back, unlike one server.
  - {kind: rows, last_statement: '\Acreate\s+table.*\bselect\b.*\w\(', schema: 'FUNCTION test\.', detail: 'writer: 0 rows'}
  cases:
  - |
    CREATE TABLE buyers (id INT PRIMARY KEY)
    CREATE OR REPLACE TABLE buyers (PRIMARY KEY (id)) SELECT 1 AS id UNION ALL SELECT 1
  - |
    CREATE TABLE seen (id INT PRIMARY KEY)
    CREATE FUNCTION see(n INT) RETURNS INT BEGIN INSERT INTO seen VALUES (n); RETURN n; END
    CREATE TABLE buyers (PRIMARY KEY (id)) SELECT see(seq DIV 2) AS id FROM seq_1_to_3
  instead:
  - |
    CREATE TABLE buyers (id INT PRIMARY KEY)
    CREATE OR REPLACE TABLE buyers (id INT PRIMARY KEY)
    INSERT INTO buyers SELECT 1 UNION ALL SELECT 1

copy-without-default-null:
  builds: [debian-10.11, debian-11.8]
  patterns:
  - {kind: member_definitions, last_statement: '\Acreate\s.*\bselect\b', detail: '\nstandby: (  `[^\n]*?) DEFAULT NULL[^\n]*\nwriter: \1(?![^\n]*DEFAULT NULL)(,| /|$)'}
  cases:
  - |
    CREATE TABLE orders (id INT PRIMARY KEY, customer INT NOT NULL)
    CREATE TABLE latest (PRIMARY KEY (customer)) SELECT customer, MAX(id) AS last FROM orders GROUP BY customer

alter-routine:
  builds: [debian-10.11, debian-11.8]
  patterns:
  - {kind: member_definitions, last_statement: '\A(alter\s+(procedure|function)|execute)', detail: '\A(PROCEDURE|FUNCTION)'}
  cases:
  - |
    CREATE PROCEDURE nightly() DO 1
    ALTER PROCEDURE nightly SQL SECURITY INVOKER
  instead:
  - |
    CREATE PROCEDURE nightly() DO 1
    CREATE OR REPLACE PROCEDURE nightly() SQL SECURITY INVOKER DO 1

alter-view:
  builds: [debian-10.11, debian-11.8]
  patterns:
  - {kind: member_definitions, last_statement: '\Aalter\s.*view', detail: '\AVIEW[^\n]*\nstandby: (suid|definer_user)='}
  cases:
  - |
    CREATE SQL SECURITY INVOKER VIEW recent AS SELECT 1
    ALTER VIEW recent AS SELECT 2
  - |
    CREATE VIEW recent AS SELECT 1
    admin> ALTER VIEW recent AS SELECT 2
  instead:
  - |
    CREATE SQL SECURITY INVOKER VIEW recent AS SELECT 1
    CREATE OR REPLACE SQL SECURITY INVOKER VIEW recent AS SELECT 2

prepared-ddl:
  builds: [debian-10.11, debian-11.8]
  patterns:
  - {kind: removed, last_statement: '\Aexecute\s', detail: '\Awriter: error (1047|1205|1537|4032)'}
  cases:
  - |
    CREATE TABLE orders (id INT PRIMARY KEY)
    PREPARE copy FROM 'CREATE OR REPLACE TABLE archive LIKE orders'
    EXECUTE copy
    ALTER TABLE orders ADD total INT
    EXECUTE copy
  instead:
  - |
    CREATE TABLE orders (id INT PRIMARY KEY)
    EXECUTE IMMEDIATE 'CREATE OR REPLACE TABLE archive LIKE orders'
    ALTER TABLE orders ADD total INT
    EXECUTE IMMEDIATE 'CREATE OR REPLACE TABLE archive LIKE orders'

event-ddl:
  builds: [debian-10.11, debian-11.8]
  patterns:
  - {kind: removed, last_statement: '\Acall', detail: "standby: error 1064.*Query: 'ALTER DEFINER"}
  - {kind: removed, last_statement: '\Acreate\s+event.*@', detail: 'standby: error 1525'}
  cases:
  - |
    CREATE EVENT nightly ON SCHEDULE EVERY 1 DAY DO DO 1
    CREATE PROCEDURE pause() ALTER EVENT nightly DISABLE
    CALL pause()
    CALL pause()
  - |
    SET @tomorrow = NOW() + INTERVAL 1 DAY
    CREATE EVENT nightly ON SCHEDULE EVERY 1 DAY STARTS @tomorrow DO DO 1

own-account:
  builds: [debian-10.11, debian-11.8]
  patterns:
  - {kind: removed, detail: "\\Awriter: OK\\nstandby: error (1396.*current_user|1133.*SET password)"}
  cases:
  - |
    admin> ALTER USER CURRENT_USER() IDENTIFIED BY 'secret'
  instead:
  - |
    admin> CREATE USER bob
    admin> ALTER USER bob IDENTIFIED BY 'secret'

system-table-rows:
  builds: [debian-10.11, debian-11.8]
  patterns:
  - {kind: member_definitions, last_statement: '\A(insert|update|delete)\s.*mysql\.'}
  cases:
  - |
    admin> UPDATE mysql.db SET Select_priv = 'N' WHERE Db = 'd_'

discard-tablespace:
  builds: [debian-10.11, debian-11.8]
  patterns:
  - {kind: member_rows, statement: 'discard\s+tablespace', detail: 'writer: error (1030|1814)'}
  cases:
  - |
    CREATE TABLE orders (id INT PRIMARY KEY)
    ALTER TABLE orders DISCARD TABLESPACE

rewritten-routine-text:
  builds: [debian-10.11, debian-11.8]
  patterns:
  - {kind: removed, last_statement: '\Acreate\s+(procedure.*\bend\s+\w+\.\w+|trigger.*/\*!)', detail: '\Awriter: OK\nstandby: error 1064'}
  cases:
  - |
    SET sql_mode = ORACLE
    CREATE PROCEDURE test.nightly AS BEGIN NULL; END test.nightly;

# ---- System-versioned tables ----

versioned-history:
  builds: [debian-10.11, debian-11.8]
  patterns:
  - {kind: member_rows, last_statement: '\Aalter\s+table.*add\s+system\s+versioning'}
  - {kind: member_rows, statement: '\A(update|delete)', schema: 'ON (DELETE|UPDATE) (CASCADE|SET NULL).*WITH SYSTEM VERSIONING'}
  - {kind: removed, statement: '\A(update|delete)', detail: 'standby: error 1032', schema: 'ON (DELETE|UPDATE) (CASCADE|SET NULL).*WITH SYSTEM VERSIONING'}
  - {kind: member_rows, detail: '\|18446744073709551615|\d\|\d+\z', schema: 'bigint\(20\) unsigned GENERATED ALWAYS AS ROW START'}
  cases:
  - |
    CREATE TABLE orders (id INT PRIMARY KEY)
    CREATE TABLE items (id INT PRIMARY KEY, order_id INT REFERENCES orders (id) ON DELETE CASCADE) WITH SYSTEM VERSIONING
    INSERT INTO orders VALUES (1)
    INSERT INTO items VALUES (1, 1)
    DELETE FROM orders
  - |
    CREATE TABLE prices (id INT PRIMARY KEY)
    INSERT INTO prices VALUES (1)
    ALTER TABLE prices ADD SYSTEM VERSIONING
  - |
    CREATE TABLE prices (id INT PRIMARY KEY, s BIGINT UNSIGNED AS ROW START, e BIGINT UNSIGNED AS ROW END, PERIOD FOR SYSTEM_TIME (s, e)) WITH SYSTEM VERSIONING
    INSERT INTO prices (id) VALUES (1)
  instead:
  - |
    CREATE TABLE prices (id INT PRIMARY KEY, amount INT) WITH SYSTEM VERSIONING
    INSERT INTO prices VALUES (1, 10), (2, 20)
    UPDATE prices SET amount = 11 WHERE id = 1
    DELETE FROM prices WHERE id = 2
    DELETE HISTORY FROM prices

automatic-history-partitions:
  builds: [debian-10.11, debian-11.8]
  patterns:
  - {kind: member_definitions, detail: 'writer: [^\n]*PARTITION', schema: 'PARTITION BY SYSTEM_TIME[^\n]* AUTO'}
  - {kind: removed, last_statement: 'drop\s+partition', detail: 'standby: error 4128', schema: 'PARTITION BY SYSTEM_TIME[^\n]* AUTO'}
  cases:
  - |
    CREATE TABLE prices (id INT PRIMARY KEY) WITH SYSTEM VERSIONING PARTITION BY SYSTEM_TIME INTERVAL 1 HOUR AUTO
    SET timestamp = UNIX_TIMESTAMP() + 4000
    LOCK TABLES prices WRITE
    UNLOCK TABLES

# ---- Results that are equal on all members, but not as on one server ----

rows-numbered-by-content:
  builds: [shipped-10.11, shipped-11.8]
  patterns:
  - {kind: rows, last_statement: '\balter\s+(online\s+)?(ignore\s|table\s.*\b(auto_increment|serial)\b)'}
  # The table is copied, whatever the statement asks for, so it counts the rows.
  - {kind: error, last_statement: '\balter\s.*\b(auto_increment|serial|ignore|default)\b', detail: '\Aplain: error 184[56].*\nwriter: OK'}
  - {kind: result, last_statement: '\balter\s.*\b(auto_increment|serial|ignore|default)\b', detail: '\Aplain: affected 0,.*\nwriter: affected [1-9]'}
  - {kind: result, last_statement: '\A(execute|call)\s', schema: '\balter\s.*\b(auto_increment|serial|ignore|default)\b|\bprepare\s+\w+\s+from\s+@', detail: '\Aplain: affected 0,.*\nwriter: affected [1-9]'}
  - {kind: result, last_statement: '\b(index|key|unique|execute|call)\b', schema: 'VIRTUAL|STORED', detail: '\Aplain: affected 0,.*\nwriter: affected [1-9]'}
  - {kind: error, last_statement: '\b(index|key|unique|execute|call)\b', schema: 'VIRTUAL|STORED', detail: '\Aplain: error (1797|182[12]|184[56]).*\nwriter: (OK|error 1005)'}
  # A unique key on a long column is a hidden virtual column.
  - {kind: error, last_statement: '\bdrop\s+key\b.*\badd\s+index\b', detail: '\Aplain: error 1846.*\nwriter: OK'}
  cases:
  - |
    CREATE TABLE visits (page INT)
    INSERT INTO visits VALUES (2), (1)
    ALTER TABLE visits ADD id INT AUTO_INCREMENT PRIMARY KEY
  - |
    CREATE TABLE visits (page INT, visitor INT)
    INSERT INTO visits VALUES (1, 2), (1, 1)
    ALTER IGNORE TABLE visits ADD PRIMARY KEY (page)

copy-with-default-null:
  builds: [shipped-10.11, shipped-11.8]
  patterns:
  - {kind: definitions, last_statement: '\bcreate\s.*\b(select|values)\b', detail: '\nplain: (  `[^\n]*?)(,| /|$)[^\n]*\nwriter: \1 DEFAULT NULL'}
  cases:
  - |
    CREATE TABLE orders (id INT PRIMARY KEY, customer INT NOT NULL)
    CREATE TABLE latest (PRIMARY KEY (customer)) SELECT customer, MAX(id) AS last FROM orders GROUP BY customer

current-database-collation:
  builds: [shipped-10.11, shipped-11.8]
  patterns:
  - {kind: definitions, schema: '\b(alter|replace)\s+(database|schema)\s', detail: '\nplain: [^\n]*\b[a-z0-9]+_\w*(ci|cs|bin)\b[^\n]*\nwriter: [^\n]*\b[a-z0-9]+_\w*(ci|cs|bin)\b'}
  cases:
  - |
    CREATE TABLE orders (id INT PRIMARY KEY)
    admin> ALTER DATABASE test CHARSET latin1
    CREATE TABLE items (id INT PRIMARY KEY)

ddl-without-session-limits:
  builds: [shipped-10.11, shipped-11.8]
  patterns:
  - {kind: error, last_statement: '\b(create|alter|drop)\s', detail: '\Aplain: error (1038|1290 [^\n]*max-session-mem-used)'}
  - {kind: definitions, last_statement: '\bcreate\s', detail: '\AGRANT[^\n]*\nplain: missing', settings: max_session_mem_used}
  cases:
  - |
    CREATE TABLE notes (id INT PRIMARY KEY, title TEXT, body TEXT)
    INSERT INTO notes VALUES (1, 'a', 'b')
    SET sort_buffer_size = 1024, max_sort_length = 60000
    ALTER TABLE notes DROP PRIMARY KEY, ORDER BY title, body
  - |
    CREATE TABLE orders (id INT PRIMARY KEY)
    SET STATEMENT max_session_mem_used = 100000 FOR ALTER TABLE orders ADD total INT, ALGORITHM = COPY

# ---- Refusals and errors, which change nothing ----

refused-default:
  builds: [shipped-10.11, shipped-11.8]
  patterns:
  - {kind: error, detail: 'writer: error 4165 \(Galera cannot replicate the new column '}
  cases:
  - |
    CREATE TABLE customers (id INT PRIMARY KEY)
    INSERT INTO customers VALUES (1)
    ALTER TABLE customers ADD rank DOUBLE DEFAULT (RAND())

refused-copy:
  builds: [shipped-10.11, shipped-11.8]
  patterns:
  - {kind: error, detail: 'writer: error 4165 [^\n]*SELECT (for the existing table|with a function that writes)'}
  cases:
  - |
    CREATE TABLE buyers (id INT PRIMARY KEY)
    CREATE OR REPLACE TABLE buyers (PRIMARY KEY (id)) SELECT 1 AS id

refused-unprintable-copy:
  builds: [shipped-10.11, shipped-11.8]
  patterns:
  - {kind: error, detail: 'writer: error 4165 [^\n]*SHOW CREATE TABLE cannot print'}
  cases:
  - |
    CREATE TABLE flags (id INT PRIMARY KEY, mask VARBINARY(2) DEFAULT X'FF00') SELECT 1 AS id
  instead:
  - |
    CREATE TABLE flags (id INT PRIMARY KEY, mask VARBINARY(2) DEFAULT X'FF00')
    INSERT INTO flags (id) SELECT 1

refused-parameters:
  builds: [shipped-10.11, shipped-11.8]
  patterns:
  - {kind: error, detail: 'writer: error 4165 [^\n]*parameters in DDL after a change'}
  cases:
  - |
    PREPARE creation FROM 'CREATE TABLE notes (id INT PRIMARY KEY, body TEXT DEFAULT ?)'
    SET sql_mode = NO_BACKSLASH_ESCAPES
    EXECUTE creation USING 'none'

refused-history:
  builds: [shipped-10.11, shipped-11.8]
  patterns:
  - {kind: error, detail: 'writer: error 4165 [^\n]*(a cascade into the system-versioned|versioning by transaction ID|history partitions with| in (INTERVAL|STARTS): )'}
  cases:
  - |
    CREATE TABLE prices (id INT PRIMARY KEY) WITH SYSTEM VERSIONING PARTITION BY SYSTEM_TIME LIMIT 100 PARTITIONS 3

refused-system-table-write:
  builds: [shipped-10.11, shipped-11.8]
  patterns:
  - {kind: error, detail: "writer: error 4165 [^\n]*a write to the \\w+ table 'mysql\\."}
  cases:
  - |
    admin> DELETE FROM mysql.db WHERE Db = 'd_'

refused-tablespace:
  builds: [shipped-10.11, shipped-11.8]
  patterns:
  - {kind: error, detail: 'writer: error 4165 [^\n]*DISCARD or IMPORT TABLESPACE'}
  cases:
  - |
    CREATE TABLE orders (id INT PRIMARY KEY)
    ALTER TABLE orders IMPORT TABLESPACE

refused-schedule:
  builds: [shipped-10.11, shipped-11.8]
  patterns:
  - {kind: error, detail: 'writer: error 4165 [^\n]* in the schedule of an event'}
  cases:
  - |
    SET @days = 2
    CREATE EVENT nightly ON SCHEDULE EVERY @days DAY DO DO 1

refused-temporary-table:
  builds: [shipped-10.11, shipped-11.8]
  patterns:
  - {kind: error, detail: 'writer: error 4165 [^\n]* is a temporary table, which the other members lack'}
  - {kind: error, detail: 'writer: error 4165 [^\n]*a table like the temporary table'}
  cases:
  - |
    CREATE TABLE orders (id INT PRIMARY KEY)
    CREATE TEMPORARY TABLE draft (id INT PRIMARY KEY)
    RENAME TABLE draft TO final, orders TO sales

refused-enforced-engine:
  builds: [shipped-10.11, shipped-11.8]
  patterns:
  - {kind: error, detail: 'writer: error 4165 [^\n]*enforce_storage_engine'}
  cases:
  - |
    admin> SET sql_mode = '', enforce_storage_engine = Aria
    admin> CREATE TABLE orders (id INT PRIMARY KEY)

refused-rename:
  builds: [shipped-10.11, shipped-11.8]
  patterns:
  - {kind: error, detail: 'writer: error 4165 [^\n]*would lose its foreign keys'}
  cases:
  - |
    CREATE TABLE orders (id INT PRIMARY KEY)
    CREATE TABLE items (id INT PRIMARY KEY, order_id INT REFERENCES orders (id))
    ALTER TABLE items RENAME TO positions, ADD token CHAR(36) DEFAULT (UUID())

refused-time-zone:
  builds: [shipped-10.11, shipped-11.8]
  patterns:
  - {kind: error, detail: 'writer: error 4165 [^\n]*an indexed virtual column depends on the zone'}
  cases:
  - |
    CREATE TABLE visits (id INT PRIMARY KEY, at TIMESTAMP NULL, day DATE AS (DATE(at)), KEY (day))
    SET time_zone = '+09:00'
    INSERT INTO visits (id, at) VALUES (1, '2027-01-10 03:00')
  instead:
  - |
    CREATE TABLE visits (id INT PRIMARY KEY, at TIMESTAMP NULL, day DATE AS (DATE(at)) STORED, KEY (day))
    SET time_zone = '+09:00'
    INSERT INTO visits (id, at) VALUES (1, '2027-01-10 03:00')

refused-utf8:
  builds: [shipped-10.11, shipped-11.8]
  patterns:
  - {kind: error, detail: 'writer: error 4165 [^\n]*the name utf8', settings: old_mode}
  cases:
  - |
    SET old_mode = ''
    CREATE DATABASE db2 CHARSET utf8

ddl-outlasts-timeout:
  builds: [shipped-10.11, shipped-11.8]
  patterns:
  - {kind: error, last_statement: '\A(set\s+statement\s.*\bfor\s+)?alter\s', detail: '\Aplain: error 1969.*writer: OK'}
  cases:
  - |
    CREATE TABLE orders (id INT PRIMARY KEY)
    INSERT INTO orders SELECT seq FROM seq_1_to_50000
    SET max_statement_time = 0.02
    ALTER TABLE orders ADD note CHAR(200) DEFAULT 'none', ALGORITHM = COPY

checked-bulk-insert:
  builds: [shipped-10.11, shipped-11.8]
  patterns:
  - kind: [result, rows]
    statement: '\A(insert|load|replace)'
    settings: '\A(?=.*unique_checks\s*=\s*(0|off)(?!.*unique_checks))(?=.*foreign_key_checks\s*=\s*(0|off)(?!.*foreign_key_checks))'
  - kind: error
    detail: '\Aplain: (OK|error 1180 [^\n]*)\nwriter: error 1062|\Aplain: error 1181 [^\n]*\nwriter: OK'
    settings: '\A(?=.*unique_checks\s*=\s*(0|off)(?!.*unique_checks))(?=.*foreign_key_checks\s*=\s*(0|off)(?!.*foreign_key_checks))'
  cases:
  - |
    CREATE TABLE imported (id INT PRIMARY KEY)
    SET unique_checks = 0, foreign_key_checks = 0
    INSERT IGNORE INTO imported VALUES (1), (2), (2), (3)

other-engines:
  patterns:
  - {kind: error, detail: 'writer: error 4165', statement: 'engine\s*=?\s*\W?(myisam|aria|memory|merge|mrg_myisam|sequence)'}
  - {kind: error, detail: 'writer: error 4165', schema: '\) ENGINE=(?!InnoDB)'}
  - {kind: error, detail: 'writer: error 4165', settings: 'storage_engine\s*=\s*\W?(merge|mrg)'}
  - {kind: error, detail: 'writer: error 1235 [^\n]*non-InnoDB'}
  - {kind: error, detail: 'writer: error 4165 [^\n]*(a table like|the conversion of) '}
  cases:
  - |
    CREATE TABLE cache (id INT PRIMARY KEY) ENGINE = MyISAM

altering-temporary-table-of-other-engine:
  builds: [debian-10.11, debian-11.8]
  patterns:
  - {kind: error, last_statement: '\Aalter\s+table', detail: '\Aplain: OK\nwriter: error 4165', schema: 'create\s+(or\s+replace\s+)?temporary'}
  cases:
  - |
    CREATE TEMPORARY TABLE draft (id INT PRIMARY KEY) ENGINE = MEMORY
    ALTER TABLE draft ADD total INT

fixed-server-id:
  patterns:
  - {kind: error, detail: 'writer: error 1231 [^\n]*\b(server_id|wsrep_gtid_seq_no)\b'}
  cases:
  - |
    admin> SET server_id = 7

xa-transactions:
  patterns:
  - {kind: error, detail: 'writer: error 1235 [^\n]*XA'}
  cases:
  - |
    XA START 'transfer'

cached-sequence:
  builds: [debian-10.11, debian-11.8]
  patterns:
  - {kind: error, detail: 'writer: error 1235 [^\n]*CACHE without INCREMENT BY 0'}
  cases:
  - |
    CREATE SEQUENCE tickets
  - |
    CREATE SEQUENCE tickets NOCACHE
    ALTER SEQUENCE tickets RESTART 100
  instead:
  - |
    CREATE SEQUENCE tickets NOCACHE
    ALTER SEQUENCE tickets RESTART 100 NOCACHE

sequence-as-table:
  patterns:
  - {kind: error, detail: 'writer: error 4165', last_statement: '\A(alter|insert|update|delete)\s', schema: SEQUENCE=1}
  - {kind: error, detail: 'writer: error 1235 [^\n]*LOCK TABLE on SEQUENCE'}
  cases:
  - |
    CREATE SEQUENCE tickets NOCACHE
    LOCK TABLES tickets WRITE
  - |
    CREATE SEQUENCE tickets NOCACHE
    ALTER TABLE tickets RENAME numbers

temporary-sequence:
  builds: [debian-10.11, debian-11.8]
  patterns:
  - {kind: error, detail: 'writer: error 1030 \(Got error 122', last_statement: 'next\s*val|setval|\Ainsert'}
  cases:
  - |
    CREATE TEMPORARY SEQUENCE tickets NOCACHE
    SELECT NEXTVAL(tickets)

refused-views:
  builds: [debian-10.11, debian-11.8]
  patterns:
  - {kind: error, detail: 'writer: error 4165', last_statement: '\A(create|alter)\s.*\bview\b'}
  - {kind: error, detail: 'writer: error 4165', last_statement: '\Aexecute\s+immediate\s.*\bview\b'}
  - {kind: error, detail: 'writer: error 4165', last_statement: '\Aexecute\s', schema: 'VIEW `|prepare\s[^\n]*\bview\b'}
  - {kind: error, detail: 'writer: error 4165', last_statement: '\Aupdate\s', schema: 'VIEW `'}
  cases:
  - |
    CREATE VIEW sizes AS SELECT table_name FROM information_schema.tables
  - |
    CREATE TABLE orders (id INT PRIMARY KEY, total INT)
    CREATE TABLE refunds (id INT PRIMARY KEY)
    CREATE VIEW recent AS SELECT * FROM orders
    UPDATE recent JOIN refunds USING (id) SET total = 0
  instead:
  - |
    CREATE TABLE orders (id INT PRIMARY KEY, total INT)
    CREATE TABLE refunds (id INT PRIMARY KEY)
    UPDATE orders JOIN refunds USING (id) SET total = 0

versioned-copy:
  patterns:
  - {kind: error, detail: 'writer: error (1235 [^\n]*SYSTEM VERSIONING|4165 [^\n]*SELECT for the system-versioned table)'}
  cases:
  - |
    CREATE TABLE prices (PRIMARY KEY (id)) WITH SYSTEM VERSIONING SELECT 1 AS id

prepared-again-under-lock-tables:
  builds: [debian-10.11, debian-11.8]
  patterns:
  - {kind: result, last_statement: '\Aexecute\s', detail: '\Aplain: \n', schema: 'VIEW `'}
  - {kind: error, last_statement: '\Aexecute\s', detail: '\Aplain: OK.*writer: error 1213', schema: 'VIEW `'}
  cases:
  - |
    CREATE TABLE orders (id INT PRIMARY KEY)
    INSERT INTO orders VALUES (1)
    CREATE VIEW recent AS SELECT id FROM orders
    PREPARE list FROM 'SELECT * FROM recent'
    EXECUTE list
    DROP VIEW recent
    CREATE VIEW recent AS SELECT id + 1 AS id FROM orders
    LOCK TABLES recent READ, orders READ
    EXECUTE list

exotic-results:
  patterns:
  - {kind: error, last_statement: '\Acreate\s+temporary\s.*\bjoin\b', detail: '\Aplain: error 1292.*writer: OK'}
  - {kind: error, last_statement: '\Adrop\s+table', detail: 'writer: error 1267', settings: ucs2}
  - {kind: error, last_statement: '\Aexecute\s.*\busing\s', detail: '\Aplain: error 4032.*writer: error 1064'}
  # A statement with two faults gets the error of the check that precedes replication.
  - {kind: error, detail: '\Aplain: error \d+[^\n]*\nwriter: error (1044|1099|1100|1133|1142|1192|1227|1290|1352|1361|1410|1446|1698|1959) '}
  # One server grants to the other accounts before it fails.
  - {kind: definitions, last_statement: '\b(grant|revoke)\s.*\b(to|from)\s.*,', detail: '\A(GRANT|ACCOUNT)'}
  # The stored mode is the one with which the text was parsed.
  - {kind: definitions, last_statement: '\bset\s+statement\s.*\bsql_mode\b', detail: '\A(TRIGGERS|EVENT|PROCEDURE|FUNCTION|PACKAGE)'}
  - {kind: definitions, last_statement: '\Aexecute\s', settings: sql_mode, detail: '\A(TRIGGERS|EVENT|PROCEDURE|FUNCTION|PACKAGE)[^\n]*\nplain: [A-Z_0-9,]*\nwriter: [A-Z_0-9,]*\z'}
  - {kind: definitions, last_statement: '\Aexecute\s', settings: sql_mode, detail: '\ATRIGGERS[^\n]*\nplain: sql_modes=[\d ]+\nwriter: sql_modes=[\d ]+\z'}
  # Stored text always quotes names.
  - {kind: definitions, detail: '\A(VIEW|TRIGGERS)', settings: sql_quote_show_create}
  - {kind: definitions, detail: '\A(VIEW|TRIGGERS)', last_statement: sql_quote_show_create}
  # DDL starts with an empty list of warnings, and raises those of its replicated settings again.
  - {kind: result, last_statement: '\Ashow\s+warnings', detail: '\nwriter: \z'}
  - {kind: result, last_statement: '\Acall\s', schema: 'get\s+diagnostics', detail: '\nwriter: 0(\|0)*\z'}
  - {kind: result, last_statement: '\bset\s+statement\s.*\b(analyze|optimize|repair)\s', detail: '\Aplain: [^\n]*\|Warning\|'}
  - {kind: result, detail: '\nwriter: [^\n]*Warning\|innodb_default_encryption_key'}
  # DDL uses up the session's insert_id.
  - {kind: result, last_statement: '\Ainsert\s', settings: insert_id, detail: '\Aplain: affected (\d+), generated ID \d+\nwriter: affected \1, generated'}
  # These count the server's own commits, or get another message for the same fault.
  - {kind: result, last_statement: '\Acall\s', schema: Handler_commit}
  - {kind: result, last_statement: '\Arepair\s.*\buse_frm\b', detail: '\nwriter: [^\n]*support repair'}
  - {kind: error, last_statement: '\bexchange\s+partition\b', detail: '\Aplain: error 1177.*\nwriter: error 1347'}
  # The text with DEFAULT for a parameter is parsed before the statement's other fault shows.
  - {kind: error, last_statement: '\bexecute\s.*\busing\s.*\b(default|null)\b', detail: '\Aplain: error \d+[^\n]*\nwriter: error (1064|1067) '}
  # One server ignores the password.
  - {kind: definitions, last_statement: '\balter\s+user\s.*\bcurrent_user\b.*\bidentified\b', detail: '\AACCOUNT'}
  - {kind: definitions, last_statement: '\A(execute|call)\s', schema: '\balter\s+user\s[^\n]*\bcurrent_user\b[^\n]*\bidentified\b', detail: '\AACCOUNT'}
  - {kind: error, statement: 'truncate\s+partition', detail: '\Aplain: error 1100.*writer: OK'}
  # One server reports the missing lock in a row, and needs only a read lock for ANALYZE.
  - {kind: error, last_statement: '\b(analyze|optimize|repair)\s+partition\b', detail: '\Aplain: OK\nwriter: error (1099|1100) '}
  # ANALYZE TABLE is replicated, so it counts as a write.
  - {kind: error, last_statement: '\banalyze\s+table\b', detail: '\Aplain: OK\nwriter: error 1792 '}
  cases:
  - |
    CREATE TABLE visits (id INT PRIMARY KEY)
    SET SESSION TRANSACTION READ ONLY
    ANALYZE TABLE visits
  - |
    CREATE TABLE visits (id INT PRIMARY KEY) PARTITION BY HASH (id) PARTITIONS 2
    LOCK TABLES visits READ
    ALTER TABLE visits ANALYZE PARTITION p0
  - |
    CREATE TABLE stock (item INT, shelf INT, KEY (item, shelf))
    CREATE TABLE wanted (item INT)
    INSERT INTO stock VALUES (7, 1), (8, 1), (9, 2)
    CREATE TEMPORARY TABLE found SELECT item FROM (SELECT item FROM stock WHERE item > 'x' GROUP BY item) s JOIN wanted USING (item)
  - |
    CREATE TABLE stays (id INT PRIMARY KEY, arrival DATE, label TEXT AS (CONCAT(arrival, IF(id > 0, DATE_FORMAT(arrival, '%d'), ''))))
    SET character_set_connection = ucs2
    DROP TABLE stays
