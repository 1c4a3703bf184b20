# The scripts of statement_outcomes_spec.rb, by topic. known_differences.yml has the simplest case of each defect.
#
# Each line is a statement, which must succeed on the cluster and on one server, and leave all three with the same
# contents. `NAME> ` selects another session. It belongs to the account of that name if there is one.
#   --> NUMBER          Both return this error instead.
#   --> refused TEXT    Only the cluster returns an error: 4165, with this text and a remedy. Nothing changes.
#   --> differs CLASS   The members agree, but one server has another result. This ends the script. A NUMBER before
#                       it is the cluster's error.

optional primary keys:
  a procedure that changes itself: |
    admin> CREATE PROCEDURE granting() EXECUTE IMMEDIATE 'GRANT EXECUTE ON PROCEDURE granting TO app'
    admin> CALL granting()
    CREATE PROCEDURE replacing() EXECUTE IMMEDIATE 'CREATE OR REPLACE PROCEDURE replacing() DO 2'
    CALL replacing()
    CALL replacing()
    CREATE PROCEDURE once() BEGIN EXECUTE IMMEDIATE 'DROP PROCEDURE once'; DO 1; END
    CALL once()
    CALL once() --> 1305
  a block that starts with an OPTIMIZE that is not replicated: |
    CREATE TABLE t (id INT PRIMARY KEY)
    CREATE TEMPORARY TABLE scratch (id INT PRIMARY KEY)
    BEGIN NOT ATOMIC OPTIMIZE LOCAL TABLE t; INSERT INTO t VALUES (1); END
    BEGIN NOT ATOMIC OPTIMIZE TABLE scratch; INSERT INTO t VALUES (2); END
    CREATE FUNCTION added(n INT) RETURNS INT DETERMINISTIC BEGIN INSERT INTO t VALUES (n); RETURN n; END
    IF added(3) THEN DO 1; END IF
    BEGIN NOT ATOMIC DECLARE n INT DEFAULT added(4); END
  dropping a table that is locked under an alias: |
    CREATE TABLE parent (id INT PRIMARY KEY)
    CREATE TABLE child (id INT PRIMARY KEY REFERENCES parent (id))
    LOCK TABLES child AS c WRITE, parent AS p READ
    DROP TABLE parent --> 1099
    DROP TABLE child
    UNLOCK TABLES
    CREATE TABLE child (id INT PRIMARY KEY)
  DDL after a setting that gave a warning: |
    CREATE TABLE t (id INT PRIMARY KEY)
    SET old_mode = 'NO_PROGRESS_INFO,UTF8_IS_UTF8MB3', innodb_default_encryption_key_id = 5
    OPTIMIZE TABLE t
    ALTER TABLE t ADD id INT --> 1060
    INSERT INTO t VALUES (1)
  a failed account statement after a setting that gave a warning: |
    CREATE TABLE t (id INT PRIMARY KEY)
    admin> SET old_mode = 'NO_PROGRESS_INFO,UTF8_IS_UTF8MB3', innodb_default_encryption_key_id = 5
    admin> SET PASSWORD FOR missing = PASSWORD('secret') --> 1133
    admin> SET DEFAULT ROLE NONE FOR missing --> 1960
    INSERT INTO t VALUES (1)
  DDL after the session's stopword table was dropped: |
    CREATE TABLE words (value VARCHAR(30) PRIMARY KEY)
    SET innodb_ft_user_stopword_table = 'test/words'
    admin> SET innodb_ft_user_stopword_table = 'test/words'
    other> DROP TABLE words
    CREATE TABLE copied (PRIMARY KEY (id)) SELECT 1 AS id
    admin> CREATE USER present
    admin> SET PASSWORD FOR present = PASSWORD('secret')
    CREATE TABLE t (id INT PRIMARY KEY, body TEXT, FULLTEXT (body))
    INSERT INTO t VALUES (1, 'the words')
    SELECT id FROM t WHERE MATCH (body) AGAINST ('words')
    other> SET STATEMENT innodb_ft_user_stopword_table = 'test/words' FOR DROP TABLE t --> 1231
  a failed DROP TABLE that names a temporary table: |
    CREATE TEMPORARY TABLE scratch (id INT)
    DROP TABLE missing, scratch --> 1051
    CREATE TABLE t (id INT PRIMARY KEY)
  a view on a function whose definer has lost its privileges during the session: |
    CREATE FUNCTION f() RETURNS INT DETERMINISTIC RETURN 1
    admin> REVOKE ALL PRIVILEGES, GRANT OPTION FROM app
    CREATE SQL SECURITY INVOKER VIEW v AS SELECT f() AS n
  a view with the name of its table: |
    CREATE TABLE t (id INT PRIMARY KEY)
    CREATE VIEW IF NOT EXISTS t AS SELECT id FROM t
    INSERT INTO t VALUES (1)
  an enforced engine: |
    CREATE TABLE t (id INT PRIMARY KEY)
    admin> SET enforce_storage_engine = Aria
    admin> CREATE OR REPLACE TABLE t (id INT PRIMARY KEY, n INT) --> refused enforce_storage_engine = Aria
    admin> CREATE SEQUENCE s NOCACHE --> refused enforce_storage_engine = Aria
    admin> SET enforce_storage_engine = InnoDB
    admin> CREATE SEQUENCE s NOCACHE
  a temporary table that hides a sequence, or that cannot be printed: |
    CREATE SEQUENCE s NOCACHE
    CREATE TABLE t (id INT PRIMARY KEY, a DATE, b DATE, PERIOD FOR valid (a, b))
    CREATE TEMPORARY TABLE s (PRIMARY KEY (id)) SELECT x.id, y.id AS n FROM t x LEFT JOIN t y ON x.id = y.id + 1
    ALTER SEQUENCE s CYCLE --> refused 'test.s' is a temporary table
    CREATE TABLE u LIKE s --> refused a table like the temporary table 'test.s'
    CREATE TEMPORARY TABLE draft LIKE t
    CREATE TABLE u LIKE draft --> refused a table like the temporary table 'test.draft'
  a temporary sequence that hides another: |
    CREATE TEMPORARY SEQUENCE s
    CREATE SEQUENCE s NOCACHE
    ALTER SEQUENCE s MINVALUE 0 --> refused 'test.s' is a temporary table
  a GTID that is set before DDL: |
    CREATE TABLE t (id INT PRIMARY KEY)
    admin> SET wsrep_gtid_seq_no = 16000000
    admin> ALTER TABLE t ADD n INT
    admin> INSERT INTO t VALUES (1, 1)
  a truncated partition of a table that is locked twice: |
    CREATE TABLE t (id INT PRIMARY KEY) PARTITION BY KEY (id) PARTITIONS 2
    CREATE TRIGGER g BEFORE DELETE ON t FOR EACH ROW DELETE FROM t WHERE id = 2
    LOCK TABLES t WRITE
    ALTER TABLE t TRUNCATE PARTITION p0 --> 1205
    UNLOCK TABLES
  a table with a foreign key that is copied and renamed: |
    CREATE TABLE parent (id INT PRIMARY KEY)
    CREATE TABLE t (id INT PRIMARY KEY, p INT REFERENCES parent (id))
    ALTER TABLE t RENAME TO u, ADD token CHAR(36) DEFAULT (UUID()) --> refused would lose its foreign keys
    ALTER TABLE t RENAME TO u, ADD n INT
  a default with the current time: |
    CREATE TABLE t (id INT PRIMARY KEY)
    INSERT INTO t VALUES (1), (2)
    SET time_zone = '+02:00'
    ALTER TABLE t ADD created DATETIME(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6)
    ALTER TABLE t ADD a DATETIME DEFAULT (FROM_UNIXTIME(id)), ADD b TEXT DEFAULT (DATE_FORMAT(NOW(), '%Y %M')), ADD c JSON DEFAULT (JSON_ARRAY())
  a generated default for existing rows: |
    CREATE SEQUENCE tickets
    CREATE TABLE t (id INT PRIMARY KEY)
    INSERT INTO t VALUES (1)
    SET @n = 7
    ALTER TABLE t ADD token CHAR(36) DEFAULT (UUID()) --> refused column 'token' of 'test.t'
    ALTER TABLE t ADD who VARCHAR(99) DEFAULT (USER()), ALGORITHM = INSTANT --> refused column 'who' of 'test.t'
    ALTER TABLE t ADD n INT DEFAULT (@n) --> refused column 'n' of 'test.t'
    ALTER TABLE t ADD ticket INT DEFAULT NEXTVAL(tickets) --> refused column 'ticket' of 'test.t'
  a generated default for no rows, or for an existing column: |
    CREATE TABLE t (id INT PRIMARY KEY)
    ALTER TABLE t ADD a CHAR(36) DEFAULT (UUID())
    INSERT INTO t (id) VALUES (1)
    ALTER TABLE t ADD IF NOT EXISTS a CHAR(36) DEFAULT (UUID())
    ALTER TABLE t MODIFY a VARCHAR(40) NOT NULL DEFAULT (UUID()), ALGORITHM = COPY
    DELETE FROM t
    ALTER TABLE t ADD b UUID DEFAULT UUID(), ADD c VARCHAR(99) DEFAULT USER()
  AUTO_INCREMENT in place of a primary key: |
    CREATE TABLE t (page INT PRIMARY KEY)
    BEGIN
    INSERT INTO t VALUES (9)
    other> INSERT INTO t VALUES (2)
    COMMIT
    SET auto_increment_increment = 3
    ALTER TABLE t DROP PRIMARY KEY, ADD id INT AUTO_INCREMENT PRIMARY KEY FIRST
  AUTO_INCREMENT after the primary key was dropped: |
    CREATE TABLE t (page INT PRIMARY KEY)
    ALTER TABLE t DROP PRIMARY KEY
    BEGIN
    INSERT INTO t VALUES (1)
    other> INSERT INTO t VALUES (2)
    COMMIT
    ALTER TABLE t ADD id INT AUTO_INCREMENT PRIMARY KEY --> differs rows-numbered-by-content
  AUTO_INCREMENT for rows that compare as equal: |
    CREATE TABLE t (a VARCHAR(9), b LONGTEXT, g POINT, f FLOAT, e ENUM('x', 'y'), v INT AS (LENGTH(a)))
    BEGIN
    INSERT INTO t (a, b) VALUES ('a', CONCAT(REPEAT('x', 70000), '1')), ('b', 'q'), ('c ', NULL)
    other> INSERT INTO t (a, b) VALUES ('a', CONCAT(REPEAT('x', 70000), '2')), ('B', 'q'), ('c', NULL)
    COMMIT
    ALTER TABLE t ADD id INT AUTO_INCREMENT PRIMARY KEY --> differs rows-numbered-by-content
  AUTO_INCREMENT for a column with zeros: |
    CREATE TABLE t (a INT, b INT)
    INSERT INTO t VALUES (1, 1), (2, 2), (0, 3)
    ALTER TABLE t MODIFY a BIGINT NOT NULL AUTO_INCREMENT PRIMARY KEY
  ALTER IGNORE without a primary key: |
    CREATE TABLE t (a INT, b INT)
    BEGIN
    INSERT INTO t VALUES (1, 1), (2, 7)
    other> INSERT INTO t VALUES (1, 2), (2, 3)
    COMMIT
    ALTER IGNORE TABLE t ADD PRIMARY KEY (a) --> differs rows-numbered-by-content
  an index on a virtual column without a primary key: |
    CREATE TABLE t (a INT, b VARCHAR(9), v TINYINT AS (a + b))
    SET sql_mode = ''
    BEGIN
    INSERT INTO t (a, b) VALUES (2, 'x')
    other> SET sql_mode = ''
    other> INSERT INTO t (a, b) VALUES (900, '1')
    COMMIT
    SET sql_mode = 'STRICT_ALL_TABLES'
    CREATE INDEX i ON t (v) --> 1292
  a virtual column that differs between sessions, without a primary key: |
    CREATE TABLE t (at TIMESTAMP NOT NULL, day DATE AS (NULLIF(DATE(at), '2027-01-10')), hour INT AS (HOUR(at)))
    SET time_zone = '+09:00'
    INSERT INTO t (at) VALUES ('2027-01-10 03:00'), ('2027-01-12 03:00'), ('2027-01-14 03:00')
    UPDATE t SET at = '2027-01-11 03:00' WHERE day IS NULL
    DELETE FROM t WHERE day = '2027-01-12'
  a spatial index without a primary key: |
    CREATE TABLE t (p POINT NOT NULL, SPATIAL KEY (p))
    INSERT INTO t VALUES (POINT(1, 1)), (POINT(2, 2))
    UPDATE t SET p = POINT(3, 3) LIMIT 1
    DELETE FROM t
  CREATE TABLE ... SELECT: |
    CREATE TABLE seen (id INT PRIMARY KEY)
    CREATE FUNCTION total() RETURNS INT RETURN (SELECT COUNT(*) FROM seen)
    CREATE FUNCTION see(n INT) RETURNS INT BEGIN INSERT INTO seen VALUES (n); RETURN n; END
    CREATE OR REPLACE TABLE t (PRIMARY KEY (id)) SELECT total() AS id
    CREATE OR REPLACE TABLE t (PRIMARY KEY (id)) SELECT 2 AS id --> refused existing table 'test.t'
    CREATE TABLE u (PRIMARY KEY (id)) SELECT see(1) AS id --> refused writes to 'test.seen'
    CREATE TABLE u (PRIMARY KEY (id)) WITH SYSTEM VERSIONING SELECT 1 AS id --> refused table 'test.u'
    CREATE TEMPORARY TABLE d (PRIMARY KEY (id)) SELECT 1 AS id
    CREATE OR REPLACE TEMPORARY TABLE d (PRIMARY KEY (id)) SELECT 2 AS id
    CREATE TEMPORARY TABLE e (PRIMARY KEY (id)) SELECT see(seq DIV 2) AS id FROM seq_1_to_3 --> 1062
  ALTER of routines and views: |
    CREATE FUNCTION f() RETURNS INT RETURN 1
    ALTER FUNCTION f SQL SECURITY INVOKER COMMENT 'changed'
    CREATE ALGORITHM = TEMPTABLE SQL SECURITY INVOKER VIEW v AS SELECT 1
    ALTER VIEW v AS SELECT 2
  CALL with an argument that writes, in a procedure and in a transaction: |
    CREATE TABLE notes (id INT AUTO_INCREMENT PRIMARY KEY, n INT)
    CREATE FUNCTION noted(n INT) RETURNS INT BEGIN INSERT INTO notes (n) VALUES (n); RETURN n; END
    CREATE PROCEDURE work(n INT) BEGIN DECLARE a INT DEFAULT noted(2); SET a = noted(3); END
    CREATE PROCEDURE outside() BEGIN CALL work(noted(4)); INSERT INTO notes (n) VALUES (5); END
    CALL outside()
    BEGIN
    CALL work(noted(6))
    ROLLBACK
  system versioning: |
    CREATE TABLE a (id INT PRIMARY KEY)
    CREATE TABLE t (id INT PRIMARY KEY, a INT REFERENCES a (id) ON DELETE CASCADE)
    INSERT INTO a VALUES (1), (2)
    INSERT INTO t VALUES (1, 1)
    ALTER TABLE t ADD SYSTEM VERSIONING
    DELETE FROM a WHERE id = 2
    DELETE FROM a --> refused cascade into the system-versioned table 'test.t'
    DELETE FROM t
    DELETE FROM a
    DELETE HISTORY FROM t
    CREATE TABLE u (id INT PRIMARY KEY, s BIGINT UNSIGNED AS ROW START, e BIGINT UNSIGNED AS ROW END, PERIOD FOR SYSTEM_TIME (s, e)) WITH SYSTEM VERSIONING --> refused transaction ID in 'test.u'
    CREATE TABLE u (id INT PRIMARY KEY) WITH SYSTEM VERSIONING PARTITION BY SYSTEM_TIME INTERVAL 1 HOUR AUTO --> refused AUTO or LIMIT in 'test.u'
  changes that only one member would have: |
    CREATE TABLE t (id INT PRIMARY KEY)
    ALTER TABLE t DISCARD TABLESPACE --> refused TABLESPACE for 'test.t'
    admin> UPDATE mysql.db SET Select_priv = 'N' WHERE Db = 'd_' --> refused table 'mysql.db'
    admin> ALTER TABLE mysql.help_topic ENGINE = InnoDB --> refused conversion of 'mysql.help_topic'
    admin> SET GLOBAL wsrep_mode = 'REPLICATE_ARIA' --> refused MyISAM or Aria tables
  session settings: |
    CREATE TABLE t (id INT PRIMARY KEY, d DATE)
    INSERT INTO t VALUES (1, '2021-01-01')
    SET default_week_format = 3, div_precision_increment = 12, innodb_compression_default = ON, old_mode = ''
    ALTER TABLE t ADD w INT DEFAULT (WEEK(d)), ADD q VARCHAR(30) DEFAULT (id / 3)
    CREATE TABLE compressed (id INT PRIMARY KEY) CHARSET utf8mb4
    CREATE TABLE u (id INT PRIMARY KEY) CHARSET utf8 --> refused the name utf8
    other> CREATE TABLE uncompressed (id INT PRIMARY KEY)
    other> SET sql_mode = 'NO_DIR_IN_CREATE'
    other> CREATE PROCEDURE p() DO 1
  session settings that refuse DDL: |
    CREATE TABLE t (id INT PRIMARY KEY) WITH SYSTEM VERSIONING
    SET system_versioning_alter_history = ERROR, innodb_strict_mode = ON
    ALTER TABLE t ADD n INT --> 4119
    CREATE TABLE u (id INT PRIMARY KEY) ROW_FORMAT = DYNAMIC KEY_BLOCK_SIZE = 4 --> 1005
  SET STATEMENT: |
    SET @mode = 'ANSI'
    SET STATEMENT sql_mode = @mode FOR CREATE TABLE t (id INT PRIMARY KEY)
    SET STATEMENT sql_mode = 'ANSI_QUOTES' FOR CREATE TABLE u (id INT PRIMARY KEY, c CHAR(1) DEFAULT "x")
  the definer of views and triggers: |
    CREATE TABLE t (id INT PRIMARY KEY)
    CREATE DEFINER = someone@localhost VIEW v AS SELECT 1 --> 1227
    CREATE DEFINER = admin TRIGGER g BEFORE INSERT ON t FOR EACH ROW DO 1 --> 1227
    /*!50003 CREATE*/ /*!50017 DEFINER=`app`@`%`*/ /*!50003 TRIGGER g BEFORE INSERT ON t FOR EACH ROW DO 1 */
    CREATE DEFINER = CURRENT_USER VIEW v AS SELECT 1
    CREATE VIEW IF NOT EXISTS v AS SELECT 2
    admin> CREATE DEFINER = someone@localhost TRIGGER h AFTER INSERT ON t FOR EACH ROW DO 1
    admin> CREATE PROCEDURE make() CREATE OR REPLACE VIEW x AS SELECT 1
    CALL make()
    CALL make()
    CREATE FUNCTION f() RETURNS INT RETURN (SELECT COUNT(*) FROM t); CREATE PROCEDURE q() DO 1; CREATE VIEW y AS SELECT f()
  a role as the definer: |
    CREATE TABLE t (id INT PRIMARY KEY)
    admin> CREATE ROLE r
    admin> GRANT ALL ON test.* TO r
    admin> SET ROLE r
    admin> CREATE DEFINER = CURRENT_ROLE PROCEDURE p() DO 1
    admin> CREATE DEFINER = CURRENT_ROLE VIEW w AS SELECT 1
    admin> CREATE DEFINER = CURRENT_ROLE TRIGGER i AFTER DELETE ON t FOR EACH ROW DO 1
  privileges on each object that DDL names: |
    admin> CREATE DATABASE billing
    admin> CREATE TABLE billing.s (id INT PRIMARY KEY)
    CREATE TABLE t (id INT PRIMARY KEY) PARTITION BY RANGE (id) (PARTITION a VALUES LESS THAN (1), PARTITION b VALUES LESS THAN (9))
    ALTER TABLE t CONVERT TABLE billing.s TO PARTITION c VALUES LESS THAN (99) --> 1142
    ALTER TABLE t CONVERT PARTITION b TO TABLE billing.u --> 1142
    CREATE TABLE u (id INT PRIMARY KEY)
    ALTER TABLE u RENAME TO billing.u --> 1142
    ALTER TABLE u ADD FOREIGN KEY (id) REFERENCES billing.s (id) --> 1142
    CREATE EVENT e ON SCHEDULE EVERY 1 DAY STARTS '2037-01-01' DO DO 1
    ALTER EVENT e RENAME TO billing.e --> 1044
  privileges on columns: |
    admin> CREATE DATABASE billing
    admin> CREATE TABLE billing.s (id INT PRIMARY KEY, n INT)
    admin> INSERT INTO billing.s VALUES (1, 42)
    admin> GRANT SELECT (id) ON billing.s TO app WITH GRANT OPTION
    CREATE VIEW v AS SELECT n FROM billing.s --> 1143
    GRANT SELECT ON billing.s TO app --> 1142
    CREATE TABLE t (id INT PRIMARY KEY)
    INSERT INTO t SELECT /*!99997 */ n FROM billing.s --> 1143
    INSERT INTO t SELECT /*!99997 */ id FROM billing.s
  privileges on the sequence in a default: |
    admin> CREATE DATABASE billing
    admin> CREATE SEQUENCE billing.q NOCACHE
    admin> CREATE TABLE t (id INT PRIMARY KEY, n INT DEFAULT NEXTVAL(billing.q))
    CREATE TABLE u (id INT PRIMARY KEY, n INT DEFAULT NEXTVAL(billing.q)) --> 1142
    CREATE INDEX i ON t (n) --> 1142
    CREATE TABLE u LIKE t --> 1142
    admin> GRANT SELECT, INSERT ON billing.q TO app
    CREATE TEMPORARY TABLE d (id INT PRIMARY KEY, n INT DEFAULT NEXTVAL(billing.q))
    admin> REVOKE INSERT ON billing.q FROM app
    CREATE TABLE u LIKE d --> 1142
  DDL across the databases of one account: |
    CREATE DATABASE db2
    CREATE SEQUENCE db2.q NOCACHE
    CREATE TABLE db2.s (id INT PRIMARY KEY)
    CREATE TABLE t (id INT PRIMARY KEY) PARTITION BY RANGE (id) (PARTITION a VALUES LESS THAN (1))
    ALTER TABLE t CONVERT TABLE db2.s TO PARTITION b VALUES LESS THAN (99)
    ALTER TABLE t CONVERT PARTITION b TO TABLE db2.s
    ALTER TABLE t EXCHANGE PARTITION a WITH TABLE db2.s
    CREATE TABLE u (id INT PRIMARY KEY, n INT DEFAULT NEXTVAL(db2.q))
    ALTER TABLE u ADD FOREIGN KEY (id) REFERENCES db2.s (id) ON DELETE CASCADE
    CREATE INDEX i ON u (n)
    ALTER TABLE u RENAME TO db2.u
  privileges for account statements: |
    admin> CREATE ROLE auditor
    admin> CREATE USER bob IDENTIFIED BY 'a'
    admin> CREATE USER clerk
    admin> GRANT SELECT ON test.* TO app WITH GRANT OPTION
    GRANT auditor TO bob --> 1698
    GRANT SELECT ON test.* TO bob IDENTIFIED BY 'b' --> 1044
    GRANT PROXY ON app TO bob IDENTIFIED BY 'b' --> 1044
    GRANT SELECT ON test.* TO carol IDENTIFIED BY 'b' --> 1410
    admin> GRANT CREATE USER ON *.* TO clerk
    clerk> CREATE ROLE reviewer WITH ADMIN admin --> 1227
  privileges of an account with a host: |
    admin> CREATE USER bob IDENTIFIED BY 'a'
    admin> CREATE USER app@localhost
    admin> GRANT SELECT ON test.* TO app@localhost
    GRANT PROXY ON app@localhost TO bob IDENTIFIED BY 'b' --> 1044
  permitted grants: |
    CREATE TABLE t (id INT PRIMARY KEY, n INT)
    admin> CREATE ROLE auditor
    admin> GRANT SELECT ON test.* TO bob IDENTIFIED BY 'a'
    admin> GRANT auditor TO app WITH ADMIN OPTION
    admin> GRANT SELECT (n), INSERT ON test.t TO app, auditor, PUBLIC WITH GRANT OPTION
    admin> GRANT SELECT ON test.* TO CURRENT_USER
    GRANT auditor TO bob
    GRANT SELECT (n) ON test.t TO bob
    REVOKE SELECT (n) ON test.t FROM bob
    REVOKE auditor FROM bob
    SET DEFAULT ROLE auditor
  automatic privileges on a routine: |
    admin> CREATE DATABASE billing
    admin> GRANT CREATE ROUTINE ON billing.* TO app
    CREATE PROCEDURE billing.p() DO 1
    CALL billing.p()
    DROP PROCEDURE billing.p
  the account of the session: |
    admin> ALTER USER CURRENT_USER() WITH MAX_QUERIES_PER_HOUR 99999
    PREPARE s FROM 'SET PASSWORD = PASSWORD(''secret'')'
    EXECUTE s
    SET @mode = 'ANSI'
    SET sql_mode = @mode, PASSWORD = ''
  DDL that LOCK TABLES does not cover: |
    CREATE TABLE t (id INT PRIMARY KEY)
    LOCK TABLES t READ
    ALTER TABLE t ADD n INT --> 1099
    CREATE TABLE u (id INT PRIMARY KEY) --> 1100
    UNLOCK TABLES
    admin> LOCK TABLES t WRITE
    admin> CREATE USER bob --> 1100
    admin> FLUSH PRIVILEGES --> 1100
    admin> UNLOCK TABLES
  DDL under LOCK TABLES, as in a dump or a migration: |
    CREATE TABLE t (id INT PRIMARY KEY)
    LOCK TABLES t WRITE
    /*!40000 ALTER TABLE `t` DISABLE KEYS */
    INSERT INTO t VALUES (1)
    /*!40000 ALTER TABLE `t` ENABLE KEYS */
    CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW DO 1
    DROP TRIGGER g
    CREATE INDEX i ON t (id)
    ALTER TABLE t ADD n INT
    CREATE TEMPORARY TABLE d (id INT PRIMARY KEY)
    TRUNCATE t
    ANALYZE TABLE t
    DROP TABLE d, t
    UNLOCK TABLES
  prepared DDL: |
    PREPARE s FROM 'CREATE EVENT IF NOT EXISTS e ON SCHEDULE EVERY ? DAY STARTS ''2037-01-01'' DO DO 1'
    EXECUTE s USING 2
    EXECUTE s USING 3
    SET sql_mode = 'ANSI_QUOTES'
    PREPARE s FROM 'CREATE TABLE "t" (id INT PRIMARY KEY)'
    SET sql_mode = DEFAULT
    EXECUTE s
    EXECUTE IMMEDIATE 'CREATE TABLE u (id INT PRIMARY KEY, n INT DEFAULT ?)' USING DEFAULT --> 1064 differs exotic-results
  temporary tables: |
    CREATE TEMPORARY TABLE d (id INT PRIMARY KEY)
    CREATE INDEX i ON d (id)
    ALTER TABLE d RENAME e
    CREATE TABLE t LIKE e
    CREATE TABLE e (id INT PRIMARY KEY)
    CREATE TRIGGER g BEFORE INSERT ON e FOR EACH ROW DO 1 --> 1361
    CREATE VIEW v AS SELECT * FROM e --> 1352
    RENAME TABLE e TO f, t TO u --> refused 'test.e' is a temporary table
    TRUNCATE e
    DROP TABLE e, t
    CREATE SEQUENCE q NOCACHE
    CREATE TEMPORARY TABLE q (id INT PRIMARY KEY)
    DROP SEQUENCE q --> refused 'test.q' is a temporary table
  DROP TABLE with a temporary table and a name in latin1: |
    SET NAMES latin1
    CREATE TABLE `café` (id INT PRIMARY KEY)
    CREATE TEMPORARY TABLE d (id INT PRIMARY KEY)
    DROP TABLE d, `café`
  events: |
    CREATE EVENT e ON SCHEDULE EVERY 1 DAY STARTS CURRENT_DATE + INTERVAL 3 DAY DO SET @n = RAND(), @u = USER()
    SET @later = '2037-01-01'
    ALTER EVENT e ON SCHEDULE EVERY 1 DAY STARTS @later --> refused in the schedule of an event
    CREATE PROCEDURE pause(n INT) ALTER EVENT e ON SCHEDULE EVERY n DAY STARTS '2037-01-01' DISABLE
    CALL pause(2)
    CALL pause(3)
    admin> ALTER EVENT e COMMENT 'with a new definer'
  versioned comments: |
    CREATE TABLE t (id INT PRIMARY KEY)
    /*!50003 CREATE TABLE u (id INT PRIMARY KEY); */ --> 1064
    CREATE TRIGGER g AFTER INSERT ON t FOR EACH ROW INSERT/*!INTO*/u VALUES (1)
    CREATE PROCEDURE p(a INT /*!999999 , b INT */) BEGIN DO 1 /*!80000 , 2 */ /*M!110800 , 3 */; END
  the vote on DDL that fails after a note or a warning: |
    CREATE TABLE t (id INT PRIMARY KEY)
    SET sql_notes = 0
    ALTER TABLE t DROP IF EXISTS a, ADD id INT --> 1060
    SET sql_notes = 1, max_error_count = 1
    ALTER TABLE t DROP IF EXISTS a, ADD id INT --> 1060
    CREATE PROCEDURE warned() BEGIN DO 1 / 0; DROP DATABASE db_missing; END
    other> CALL warned() --> 1008
    CREATE PROCEDURE handled() BEGIN DECLARE CONTINUE HANDLER FOR 1060 BEGIN END; ALTER TABLE t ADD id INT; END
    other> CALL handled()

the default guard settings:
  keys that serve as the primary key: |
    CREATE TABLE a (x INT NOT NULL, UNIQUE (x))
    CREATE TABLE b (x VARCHAR(36) NOT NULL, y INT NOT NULL, n INT, UNIQUE (x, y))
    CREATE TABLE c LIKE b
    INSERT INTO c VALUES ('a', 1, 1), ('a', 2, 2)
    UPDATE c SET n = 3 WHERE y = 2
  a stored column that depends on the time zone: |
    CREATE TABLE t (id INT PRIMARY KEY, at TIMESTAMP NULL, day DATE AS (DATE(at)) STORED UNIQUE)
    SET time_zone = '+09:00'
    INSERT INTO t (id, at) VALUES (1, '2027-01-09 12:00'), (2, '2027-01-10 03:00')
    UPDATE t SET at = '2027-01-12 03:00' WHERE id = 1
    DELETE FROM t WHERE id = 2
  a stored column that depends on the time zone, beside a hash index: |
    CREATE TABLE t (id INT PRIMARY KEY, url TEXT, at TIMESTAMP NULL, day DATE AS (DATE(at)) STORED UNIQUE, UNIQUE (url, at))
    SET time_zone = '+09:00'
    INSERT INTO t (id, url, at) VALUES (1, 'a', '2027-01-09 12:00'), (2, 'b', '2027-01-10 03:00')
    UPDATE t SET at = '2027-01-12 03:00', url = 'c' WHERE id = 1
    REPLACE INTO t (id, url, at) VALUES (2, 'd', '2027-01-14 03:00')
    INSERT INTO t (id, url, at) VALUES (3, 'd', '2027-01-14 03:00') --> 1062
    DELETE FROM t WHERE id = 1
  an indexed virtual column that depends on the time zone: |
    CREATE TABLE parent (id INT PRIMARY KEY)
    CREATE TABLE t (id INT PRIMARY KEY, p INT, at TIMESTAMP NULL, local DATETIME AS (at), day DATE AS (DATE(local)) UNIQUE, FOREIGN KEY (p) REFERENCES parent (id) ON DELETE CASCADE)
    INSERT INTO parent VALUES (1)
    INSERT INTO t (id, p, at) VALUES (1, 1, '2027-01-09 18:00')
    SET time_zone = '+09:00'
    INSERT INTO t (id) VALUES (2) --> refused 'test.t' in this session's time zone
    DELETE FROM t --> refused 'test.t' in this session's time zone
    UPDATE t SET at = '2027-01-12 03:00' --> refused 'test.t' in this session's time zone
    DELETE FROM parent --> refused 'test.t' in this session's time zone
    CREATE TABLE seen (id INT PRIMARY KEY, n INT)
    INSERT INTO seen VALUES (1, 0)
    UPDATE seen JOIN t USING (id) SET n = 1
    DELETE seen FROM seen JOIN t USING (id)
    CREATE TRIGGER copy AFTER INSERT ON seen FOR EACH ROW UPDATE t SET at = NULL
    INSERT INTO seen VALUES (2, 0) --> refused 'test.t' in this session's time zone
    SET time_zone = '+00:00'
    DELETE FROM parent
    INSERT INTO t (id, at) VALUES (3, '2027-01-09 18:00')
    ALTER TABLE t DROP day, ADD day DATE AS (DATE(at)) STORED UNIQUE
    SET time_zone = '+09:00'
    DELETE FROM t
  an indexed virtual column that reads a TIMESTAMP in any zone: |
    CREATE TABLE t (id INT PRIMARY KEY, gone TIMESTAMP NULL, live INT AS (IF(gone IS NULL AND id > 0, 1, NULL)) UNIQUE, second INT AS (UNIX_TIMESTAMP(gone)) UNIQUE, day DATE AS (DATE(gone)))
    SET time_zone = '+09:00'
    INSERT INTO t (id) VALUES (1)
    UPDATE t SET gone = '2027-01-10 03:00'
    INSERT INTO t (id) VALUES (2)
    DELETE FROM t WHERE id = 1
    INSERT INTO t (id, gone) VALUES (3, '2027-01-10 03:00')
  the GTID counter: |
    SET wsrep_gtid_seq_no = 18446744073709551615 --> 1227
  keys that do not serve as the primary key: |
    CREATE TABLE t (x INT) --> refused table 'test.t': it has no primary key
    CREATE TABLE t (x INT, UNIQUE (x)) --> refused table 'test.t': it has no primary key
    CREATE TABLE t (x TEXT NOT NULL, UNIQUE (x)) --> refused table 'test.t': it has no primary key
    CREATE TABLE t (x VARCHAR(99) NOT NULL, UNIQUE (x(9))) --> refused table 'test.t': it has no primary key
    CREATE TABLE t SELECT 1 AS x --> refused table 'test.t': it has no primary key
  temporary tables without a key, or of another engine: |
    CREATE TEMPORARY TABLE d (x INT) ENGINE = MEMORY
    ALTER TABLE d ADD y INT
    INSERT INTO d VALUES (1, 2)
    CREATE TEMPORARY TABLE e SELECT * FROM d
    CREATE TABLE t LIKE e --> refused table 'test.t': it has no primary key
  other engines: |
    CREATE TABLE t (id INT PRIMARY KEY) ENGINE = MyISAM --> refused engine MyISAM of 'test.t'
    CREATE TABLE t (PRIMARY KEY (id)) ENGINE = MEMORY SELECT 1 AS id --> refused engine MEMORY of 'test.t'
    CREATE TABLE t (id INT PRIMARY KEY)
    ALTER TABLE t ENGINE = Aria --> refused engine Aria of 'test.t'
  views: |
    CREATE SEQUENCE tickets NOCACHE
    CREATE VIEW sizes AS SELECT table_name FROM information_schema.tables
    CREATE VIEW state AS SELECT increment FROM tickets
    CREATE VIEW days AS SELECT seq FROM seq_1_to_31
    admin> CREATE VIEW topics AS SELECT name FROM mysql.help_topic
    CREATE TABLE orders (id INT PRIMARY KEY, total INT)
    INSERT INTO orders VALUES (1, 10), (40, 10)
    CREATE VIEW recent AS SELECT * FROM orders
    UPDATE orders JOIN days ON id = seq SET total = 5
    UPDATE recent JOIN orders o USING (id) SET recent.total = o.total + 1
  a sequence in a default: |
    CREATE SEQUENCE tickets NOCACHE
    CREATE TABLE orders (id INT PRIMARY KEY DEFAULT NEXTVAL(tickets), n INT)
    INSERT INTO orders (n) VALUES (1), (2)
    UPDATE orders SET id = DEFAULT WHERE n = 1
    INSERT INTO tickets SELECT * FROM tickets --> refused the sequence 'test.tickets'
  a sequence with a cache: |
    CREATE SEQUENCE tickets
    ALTER SEQUENCE tickets RESTART 100 CACHE 20
    SELECT NEXTVAL(tickets) --> differs uncached-sequence
