# frozen_string_literal: true

# Tables with every column type at its extremes, and with the values and definitions that a dump tends to change.
module ExtremeValues
  ALL_BYTES = (0..255).map { |byte| format('%02X', byte) }.join
  AWKWARD_TEXT = ["''", "' a '", "'NULL'", "_utf8mb4 X'005C271A0D0A225C4E'", "_utf8mb4 X'F09F9880C3A9'"].freeze
  FLOATS = %w[1234567 52.520008 16777215 0.1 3.402823466e38 -3.402823466e38 1.17549435e-38 1.4e-45 -1e-50 0].freeze
  DOUBLES = %w[1.7976931348623157e308 -1.7976931348623157e308 2.2250738585072014e-308 -1.2345678901234567e-300 5e-324
               0.1e0+0.2e0 9007199254740993 1e15 1e23 -0e0 1.2345678901234567e-15].freeze
  INTEGERS = %w[-9223372036854775808 0 18446744073709551615].freeze
  SHAPES = { 'POINT' => '(0.30000000000000004 1e-300)', 'LINESTRING' => '(0 0,1 1)', 'POLYGON' => '((0 0,1 0,1 1,0 0))',
             'MULTIPOINT' => '(0 0,1 1)', 'MULTILINESTRING' => '((0 0,1 1))', 'MULTIPOLYGON' => '(((0 0,1 0,1 1,0 0)))',
             'GEOMETRYCOLLECTION' => ' EMPTY' }
    .to_h { |type, text| [type, ["ST_GeomFromText('#{type}#{text}', 4326)"]] }

  # Values that are out of range become the type's minimum or maximum.
  BY_TYPE = {
    **%w[TINYINT SMALLINT MEDIUMINT INT BIGINT].product(['', ' UNSIGNED', ' ZEROFILL'])
      .to_h { |it| [it.join, INTEGERS] },
    **['FLOAT', 'FLOAT UNSIGNED', 'FLOAT ZEROFILL', 'FLOAT(7,4)', 'FLOAT(20,10)'].to_h { |type| [type, FLOATS] },
    **['DOUBLE', 'DOUBLE(30,10)', 'DOUBLE(255,30)'].to_h { |type| [type, DOUBLES] },
    'DECIMAL(65,30)' => ['1e99', '-1e99', "0.#{'0' * 29}1"], 'DECIMAL(65,0)' => %w[1e99 -1e99],
    'BIT(1)' => %w[0 1], 'BIT(9)' => %w[0 39 511], 'BIT(64)' => %w[0 9223372036854775808 18446744073709551615],
    'DATE' => ["'0000-00-00'", "'2026-00-00'", "'2026-02-31'", "'0001-01-01'", "'9999-12-31'"],
    'DATETIME(6)' => ["'0000-00-00'", "'2026-02-31 00:00:00.000001'", "'9999-12-31 23:59:59.999999'"],
    'TIME(6)' => ["'-838:59:59.999999'", "'838:59:59.999999'", "'-00:00:00.000001'"],
    'TIMESTAMP(6) NULL' => %w[0 FROM_UNIXTIME(1) FROM_UNIXTIME(1792888200) FROM_UNIXTIME(2147483647.999999)],
    'YEAR' => %w[0 1901 2000 2155], 'YEAR(2)' => %w[1901 2000 2069 2155],
    **['CHAR(20)', 'VARCHAR(20)', 'TEXT', 'TEXT COMPRESSED', 'VARCHAR(20) COMPRESSED'].to_h { |it| [it, AWKWARD_TEXT] },
    **%w[ucs2 utf16 utf16le utf32 utf8mb3 sjis gbk big5].to_h { |name| ["VARCHAR(20) CHARSET #{name}", AWKWARD_TEXT] },
    **%w[ascii latin1 latin2 cp1250 cp1251 swe7 hebrew tis620].to_h do |name|
      ["TEXT CHARSET #{name}", ["X'#{ALL_BYTES}'", "X'#{ALL_BYTES[0, 256]}'"]]
    end,
    'CHAR(2) CHARSET cp932' => %w[X'ED40' X'FA5C' X'5C'], 'CHAR(2) CHARSET utf8mb4' => %w[X'EDA080'],
    **%w[BINARY(255) VARBINARY(256) TINYBLOB BLOB MEDIUMBLOB]
      .to_h { |type| [type, ["X''", "X'#{ALL_BYTES}'", "X'#{ALL_BYTES[0, 256]}'"]] },
    'LONGBLOB' => ['REPEAT(RANDOM_BYTES(1000), 1500)'], 'LONGTEXT' => ["REPEAT(_utf8mb4 X'F09F988027', 500000)"],
    "ENUM('2', '1', '', 'a', 'A')" => %w[0 1 2 3 4 5], "SET('', '2', 'a')" => %w[0 1 2 7],
    "SET(#{(1..64).map { |n| "'m#{n}'" }.join(',')})" => %w[9223372036854775808 18446744073709551615],
    "ENUM('😀', '😁', 'it''s?') DEFAULT '😁'" => %w[1 2 3], "SET('😀', 'é') CHARSET utf16" => %w[1 2 3],
    "ENUM(X'FF', X'FE') CHARSET binary" => %w[1 2], "ENUM('é', 'è') CHARSET latin1 DEFAULT 'è'" => %w[1 2],
    'JSON' => [%q('{"a": 1.0, "a":"\\\\u00e9"}'), "'not JSON'"],
    'UUID' => ["'00000000-0000-0000-0000-000000000000'", "'ffffffff-ffff-ffff-ffff-ffffffffffff'", 'UUID()'],
    'INET4' => ["'0.0.0.0'", "'255.255.255.255'"], 'INET6' => ["'::'", "'::1.2.3.4'", "'::ffff:1.2.3.4'"],
    'GEOMETRY' => ['POINT(1, 2)'], **SHAPES
  }.freeze
  SINCE_11_8 = { 'VECTOR(2)' => ["VEC_FromText('[1234567, 1.4e-45]')", "X'FFFF7F7F00000080'"] }.freeze

  SETTINGS = "SET NAMES utf8mb4, sql_mode = 'NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES', time_zone = '+05:45', " \
             'check_constraint_checks = 0;'
  OTHER_TABLES = <<~SQL
    CREATE TABLE random (id INT PRIMARY KEY, f FLOAT, d DOUBLE, fixed_f FLOAT(12,4), fixed_d DOUBLE(25,8));
    INSERT INTO random SELECT seq, POW(10, RAND(1) * 76 - 38), -POW(10, RAND(2) * 600 - 300), POW(10, RAND(3) * 8),
      -POW(10, RAND(4) * 17) FROM seq_1_to_20000;
    CREATE TABLE `odd. ``näme` (id INT AUTO_INCREMENT PRIMARY KEY, `hid'den` FLOAT INVISIBLE, n INT CHECK (n > 0),
      twice DOUBLE AS (`hid'den` * 2) STORED, next INT AS (n + 1) VIRTUAL) AUTO_INCREMENT = 100;
    INSERT INTO `odd. ``näme` (id, `hid'den`, n) VALUES (0, 1234567, -1), (1, NULL, 1);
    CREATE TABLE defaults (id INT PRIMARY KEY, f FLOAT NOT NULL DEFAULT 1234567,
      t VARCHAR(9) NOT NULL DEFAULT '😀''\\\\', b VARBINARY(3) DEFAULT X'FF00FE',
      k CHAR(1) CHARSET cp932 DEFAULT X'ED40',
      e ENUM('😀', '😁') COLLATE utf8mb4_bin NOT NULL DEFAULT '😁');
    CREATE TABLE implicit (id INT PRIMARY KEY, f FLOAT) WITH SYSTEM VERSIONING;
    CREATE TABLE explicit (id INT PRIMARY KEY, f FLOAT, since TIMESTAMP(6) AS ROW START INVISIBLE,
      till TIMESTAMP(6) AS ROW END INVISIBLE, PERIOD FOR SYSTEM_TIME (since, till)) WITH SYSTEM VERSIONING;
    INSERT INTO implicit VALUES (1, 1234567), (2, 2); UPDATE implicit SET f = f + 1; DELETE FROM implicit WHERE id = 2;
    INSERT INTO explicit VALUES (1, 1234567); UPDATE explicit SET f = f + 1;
    CREATE SEQUENCE cycled MAXVALUE 3 NOCACHE CYCLE;
    DO NEXTVAL(cycled), NEXTVAL(cycled), NEXTVAL(cycled), NEXTVAL(cycled);
    CREATE SEQUENCE exhausted MAXVALUE 2 NOCACHE; DO NEXTVAL(exhausted), NEXTVAL(exhausted);
    CREATE SEQUENCE restarted START WITH 100 NOCACHE; ALTER SEQUENCE restarted RESTART WITH 7;
    CREATE SEQUENCE falling INCREMENT BY -1 NOCACHE; DO NEXTVAL(falling);
  SQL

  module_function

  def types(version) = version.start_with?('10.') ? BY_TYPE : BY_TYPE.merge(SINCE_11_8)

  # Returns the statements that create all tables in the session's database, on a server of `version`.
  def create_sql(version)
    tables = types(version).each_with_index.map do |(type, values), index|
      rows = ['NULL', *values].each_with_index.map { |value, id| "INSERT INTO t#{index} VALUES (#{id}, #{value});" }
      ["CREATE TABLE t#{index} (id INT PRIMARY KEY, v #{type});", *rows]
    end
    [SETTINGS, *tables, OTHER_TABLES].join("\n")
  end

  # Returns statements that print a line for each table. CHECKSUM TABLE reads the stored bytes, and so does not depend
  # on how the server prints a value. It does not see the labels of an ENUM, which the digest does.
  def fingerprint_sql(version)
    by_type = types(version).keys.each_with_index.map do |type, index|
      label = type.delete("'")[0, 40]
      "CHECKSUM TABLE t#{index}; SELECT '#{label}', GROUP_CONCAT(MD5(v) ORDER BY id), MD5(DEFAULT(v)) FROM t#{index};"
    end
    [SETTINGS, *by_type, <<~SQL].join("\n")
      CHECKSUM TABLE random; SELECT *, CAST(`hid'den` AS DOUBLE) FROM `odd. ``näme`; SHOW CREATE TABLE `odd. ``näme`;
      START TRANSACTION; INSERT INTO defaults (id) VALUES (1);
      SELECT CAST(f AS DOUBLE), HEX(t), HEX(b), HEX(k), HEX(e) FROM defaults; ROLLBACK;
      SELECT id, CAST(f AS DOUBLE), row_start, row_end FROM implicit FOR SYSTEM_TIME ALL ORDER BY id, row_end;
      SELECT id, CAST(f AS DOUBLE), since, till FROM explicit FOR SYSTEM_TIME ALL ORDER BY id, till;
      SELECT * FROM cycled; SELECT * FROM exhausted; SELECT * FROM restarted; SELECT * FROM falling;
    SQL
  end
end
