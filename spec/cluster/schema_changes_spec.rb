# frozen_string_literal: true

require_relative 'support/cluster_helpers'
require_relative 'support/guide_page'

RSpec.describe 'schema changes and imports', type: :cluster do
  ClusterSpec.with_lab(self, 'ddlguide', ops: ClusterSpec::MINIMAL, properties: ClusterSpec::UNGUARDED)

  before { create_shop }
  after { lab.sql(0, 'DROP DATABASE IF EXISTS shop; DROP DATABASE IF EXISTS scratch; DROP USER IF EXISTS clerk') }

  def guide(heading, page: 'how-to/use/schema-changes.md', language: 'sql')
    GuidePage.new(page).blocks(heading).select { |block| block.language == language }.map(&:code)
  end

  # The data check refuses a database without tables.
  def create_shop = rows(0, 'CREATE DATABASE shop; CREATE TABLE shop.settings (id INT PRIMARY KEY)')
  def check_data = ctl(0, 'check-data', '--database', 'shop', '--rows-per-second', '0', limit: 180)
  def status_text = ctl(1, 'status').text.gsub(/\s+/, ' ')

  def expect_identical_members
    wait('all members to have the same definitions') { !status_text.include?('MembersDiffer') }
    result = check_data
    expect(result).to be_ok, result.to_s
  end

  # The transaction that inserts first commits last, so mysql/0 stores the rows in a different order than its peers.
  def create_keyless_table(name)
    rows(0, "CREATE TABLE #{name} (logged_at INT, source CHAR(5))")
    session = Lab::PersistentClient.new(lab.vm(0), Lab::SOCKET_CLIENT)
    expect(session.query_once("BEGIN; INSERT INTO #{name} VALUES (1, 'alice')")).to eq([])
    rows(0, "INSERT INTO #{name} VALUES (1, 'bruno')")
    expect(session.query_once('COMMIT')).to eq([])
  ensure
    session&.close
  end

  it "keeps the members identical with the user guide's procedures", :patched do
    existing_columns, numbered, copy = guide('Add a primary key')
    create_keyless_table('shop.log')
    rows(0, "#{existing_columns} RENAME TABLE shop.log TO shop.keyed_log")
    create_keyless_table('shop.log')
    rows(0, "#{numbered} RENAME TABLE shop.log TO shop.numbered_log")
    create_keyless_table('shop.log')
    expect(rows(0, guide('UnsafeTables', page: 'troubleshooting/warnings.md').join)).to eq([%w[shop log InnoDB]])
    rows(0, copy)

    rows(0, 'CREATE TABLE shop.customers (id INT PRIMARY KEY); INSERT INTO shop.customers VALUES (1), (2)')
    rows(0, guide('Add a column with generated values').join)

    { 'MyISAM' => 'a', 'Aria' => 'b', 'MEMORY' => 'c' }.each do |engine, suffix|
      rows(0, "CREATE TABLE shop.visits (id INT PRIMARY KEY, page INT INVISIBLE) ENGINE=#{engine}; " \
              'INSERT INTO shop.visits (id, page) VALUES (1, 5), (2, 5)')
      rows(0, "#{guide('Convert a table to InnoDB').join} RENAME TABLE shop.visits TO shop.visits_#{suffix}")
    end

    rows(0, 'CREATE DATABASE scratch')
    { 'orders' => 'item', 'order_items' => 'order_id' }.each do |table, column|
      rows(0, "CREATE TABLE shop.#{table} (id INT PRIMARY KEY, #{column} INT INVISIBLE, twice INT AS (2 * id)); " \
              "CREATE TABLE scratch.#{table} LIKE shop.#{table}; " \
              "INSERT INTO scratch.#{table} (id, #{column}) VALUES (1, 5)")
    end
    rows(0, guide('Undo a mistaken DELETE', page: 'how-to/back-up/one-table.md').join)

    rows(0,
         "ALTER TABLE shop.orders ADD status TEXT DEFAULT 'cancelled'; " \
         "ALTER TABLE scratch.orders ADD status TEXT DEFAULT 'paid'")
    rows(0, guide('Undo a mistaken UPDATE', page: 'how-to/back-up/one-table.md').join)
    expect(value(0, 'SELECT status FROM shop.orders')).to eq('paid')
    rows(0, 'ALTER TABLE shop.orders DROP status')

    rows(2,
         'SET wsrep_sync_wait = 1; SELECT 1 FROM shop.orders; SET wsrep_on = OFF; UPDATE shop.orders SET id = 7; ' \
         'ALTER TABLE shop.orders ADD shifted INT FIRST')
    rows(0, 'CREATE TABLE shop.orders_new (id INT PRIMARY KEY, item INT INVISIBLE, twice INT AS (2 * id))')
    rows(0, guide('Rebuild one table', page: 'how-to/operate/repair-a-member.md').join)

    expect_identical_members
    counts = %w[keyed_log log visits_a visits_b visits_c orders].map { |table| "(SELECT COUNT(*) FROM shop.#{table})" }
    expect(rows(2, "SELECT #{counts.join(', ')}, (SELECT COUNT(DISTINCT token) FROM shop.customers)"))
      .to eq([%w[2 2 2 2 2 1 2]])
    expect(rows(2, 'SELECT item, order_id, page FROM shop.orders, shop.order_items, shop.visits_a'))
      .to all(eq(%w[5 5 5]))
  end

  it "keeps the members identical with the user guide's import" do
    rows(0,
         'USE shop; CREATE TABLE items (id INT AUTO_INCREMENT PRIMARY KEY, n INT); ' \
         'INSERT INTO items (n) SELECT seq FROM seq_1_to_500; ' \
            'CREATE VIEW large AS SELECT * FROM items WHERE n > 9; ' \
            'CREATE FUNCTION one() RETURNS INT DETERMINISTIC RETURN 1; ' \
            'CREATE TRIGGER twice BEFORE INSERT ON items FOR EACH ROW SET NEW.n = 2 * NEW.n; ' \
            'CREATE EVENT clean ON SCHEDULE EVERY 1 DAY DO DELETE FROM items WHERE n < 0')
    dump, extract, engines, strip_definers, load, compare = guide('Import a dump', language: 'sh')
    shell = lambda do |command|
      path = '/var/vcap/packages/mariadb-galera/bin:/var/vcap/packages/mariadb/bin'
      lab.exec(0, 'bash', '-c',
               "cd /var/vcap/data; PATH=#{path}:$PATH; export MYSQL_UNIX_PORT=/var/vcap/sys/run/mariadb/mysqld.sock; " \
               "#{command}",
               limit: 180)
    end
    expect(shell.(dump.sub('mariadb-dump', 'mariadb-dump --no-defaults'))).to be_ok
    expect(shell.(
             "mariadb-dump --no-defaults --single-transaction --routines --events --all-databases >all.sql; #{extract}"
           )).to be_ok
    expect(shell.('grep -e ^USE -e mariadb_galera shop.sql | sort -u').out).to eq("USE `shop`;\n")
    rows(0, 'DROP DATABASE shop')
    expect(shell.(engines).text).to be_empty
    expect(shell.("#{strip_definers}! grep DEFINER= shop.sql")).to be_ok
    expect(shell.(load)).to be_ok
    expect_identical_members
    expect(shell.(compare)).to be_ok
    expect(value(2, 'SELECT COUNT(*) FROM shop.large')).to eq('491')
  end

  it 'prevents the differences from public bug reports, even without the guard settings', :patched do
    create_keyless_table('shop.numbered')
    rows(0, 'ALTER TABLE shop.numbered ADD id INT AUTO_INCREMENT PRIMARY KEY FIRST')
    rows(0, 'CREATE TABLE shop.cache (id INT PRIMARY KEY) ENGINE=MEMORY; INSERT INTO shop.cache VALUES (1)')
    # https://github.com/mariadb-corporation/mysql-wsrep/issues/366 and https://github.com/Cacti/cacti/issues/725
    refused = ['ALTER TABLE shop.numbered ADD token CHAR(36) DEFAULT (UUID())', 'ALTER TABLE shop.cache ENGINE=InnoDB']
    expect(refused.map { |statement| lab.sql(0, statement).err }).to all(include('ERROR 4165'))
    rows(0, 'DROP TABLE shop.cache')
    expect_identical_members
  end

  it 'detects rows that differ after statements from public bug reports' do
    statements = {
      # https://github.com/mariadb-corporation/mysql-wsrep/issues/70
      'myisam_rows' => 'DO 0',
      # https://github.com/mariadb-corporation/mysql-wsrep/issues/15
      'procedure_rows' =>
        'TRUNCATE procedure_rows; CREATE PROCEDURE fill(i INT) INSERT INTO procedure_rows VALUES (i); CALL fill(1)'
    }
    statements.each do |table, statement|
      rows(0,
           "USE shop; CREATE TABLE #{table} (id INT PRIMARY KEY) ENGINE=MyISAM; " \
           "INSERT INTO #{table} VALUES (1), (2); #{statement}")
    end

    expect(check_data).not_to be_ok
    known = read_state(1, 'differences').fetch('differences')
    expect(known.map { |difference| difference['object'] })
      .to match_array(statements.keys.map { |table| "table shop.#{table}" })
    wait('status to report the difference') { status_text.include?('MembersDiffer') }

    rows(0, 'DROP DATABASE shop')
    wait_no_differences
    create_shop
    check_data
    expect_identical_members
  end

  it 'detects an account and a table that were changed on one member' do
    rows(0, 'CREATE USER clerk; CREATE TABLE shop.prices (id INT PRIMARY KEY)')
    # https://github.com/phpmyadmin/phpmyadmin/pull/13737 and https://github.com/dbeaver/dbeaver/issues/3549
    rows(0,
         "UPDATE mysql.global_priv SET Priv = JSON_SET(Priv, '$.authentication_string', PASSWORD('new')) " \
         "WHERE User = 'clerk'; FLUSH PRIVILEGES")
    rows(0, 'SET wsrep_on = OFF, sql_log_bin = OFF; ALTER TABLE shop.prices ADD since DATE')

    wait('status to name the account and the table') do
      status_text.then { |text| %w[MembersDiffer clerk shop.prices].all? { |word| text.include?(word) } }
    end
    rows(0, 'DROP USER clerk; DROP TABLE shop.prices')
    expect_identical_members
  end
end
