CREATE OR REPLACE TABLE mariadb_galera.writer (id int(11), term bigint(20) unsigned, member varchar(255), node_uuid char(36), version int(10) unsigned, written_by varchar(255), is_read_only tinyint(1), PRIMARY KEY (id)) ENGINE=InnoDB;
REPLACE INTO mariadb_galera.writer VALUES (1, 41, 'mysql/1', '746e46f3-8f76-11e7-9c1c-a220eabab4ba', 1, '0.9.0', 0);
