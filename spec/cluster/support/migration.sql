-- The data of the old cluster in migration_spec.rb.
CREATE DATABASE app;
CREATE DATABASE reports;
CREATE DATABASE left_behind;
CREATE TABLE left_behind.notes (id INT PRIMARY KEY);
USE app;

CREATE TABLE orders (
  id INT AUTO_INCREMENT PRIMARY KEY, note VARCHAR(80) CHARACTER SET utf8mb4, price DECIMAL(10, 2), ratio DOUBLE, weight FLOAT,
  placed DATETIME(6), changed TIMESTAMP NULL, state ENUM('new', 'paid'), flags BIT(3), receipt BLOB, `order` TEXT
);
INSERT INTO orders VALUES
  (1, 'é😀 utf8mb4_0900_ai_ci utf8mb4_nopad_bin', 1.5, 1e0 / 3, 1.2345678, NOW(6), NOW(), 'paid', 5, 0xff000a27, 'a\nb'),
  (2, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
CREATE TABLE items (id INT PRIMARY KEY, order_id INT, FOREIGN KEY (order_id) REFERENCES orders (id) ON DELETE CASCADE);
INSERT INTO items VALUES (1, 1), (2, 2);
CREATE TABLE names (name VARCHAR(20) PRIMARY KEY);
INSERT INTO names VALUES ('dev');
CREATE TABLE reports.totals (id INT AUTO_INCREMENT PRIMARY KEY, source VARCHAR(20));
CREATE TABLE reports.no_key (id INT);

-- cf-mysql-release removes the anonymous account, which would take precedence over app@%.
DROP USER IF EXISTS ''@localhost;
CREATE USER app;
GRANT ALL ON app.* TO app;
CREATE USER 'app-binding' IDENTIFIED BY 'bound';
GRANT ALL ON app.* TO 'app-binding';
REVOKE LOCK TABLES ON app.* FROM 'app-binding';
GRANT SELECT ON reports.totals TO 'app-binding';
ALTER USER 'app-binding' WITH MAX_USER_CONNECTIONS 7;

CREATE DEFINER = 'app-binding' VIEW paid AS SELECT id, note FROM orders WHERE state = 'paid';
CREATE DEFINER = 'app-binding' VIEW paid_count AS SELECT COUNT(*) AS total FROM paid;
CREATE FUNCTION twice (n INT) RETURNS INT DETERMINISTIC RETURN 2 * n;
CREATE TRIGGER count_order AFTER INSERT ON orders FOR EACH ROW INSERT INTO reports.totals (source) VALUES ('trigger');
-- The checksums differ if this event runs on the new cluster, or keeps running on the old one.
CREATE EVENT tick ON SCHEDULE EVERY 1 SECOND DO INSERT INTO reports.totals (source) VALUES ('event');

-- MySQL only: keys that differ in a trailing space or in case, and JSON.
/*!80000 INSERT INTO names VALUES ('dev ') */;
/*!80000 CREATE TABLE codes (a CHAR(2) COLLATE utf8mb4_0900_as_cs PRIMARY KEY, b CHAR(2) COLLATE utf8mb4_0900_bin UNIQUE) */;
/*!80000 INSERT INTO codes VALUES ('a', 'b'), ('A', 'B') */;
/*!80000 CREATE TABLE documents (id INT PRIMARY KEY, body JSON) */;
/*!80000 INSERT INTO documents VALUES (1, '{"a": [1, "é"]}') */;
