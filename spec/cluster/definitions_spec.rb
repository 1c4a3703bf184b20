# frozen_string_literal: true

require_relative 'support/cluster_helpers'

RSpec.describe 'Comparison of definitions', type: :cluster do
  ClusterSpec.with_lab(self, 'defs', ops: ClusterSpec::MINIMAL, properties: ClusterSpec::UNGUARDED)

  def record(instance) = read_state(instance, 'differences')

  def differences(instance)
    record(instance)['differences'].to_h { |it| it.values_at('object', 'groups') }
  rescue Errno::ENOENT
    {}
  end

  def digests(instance)
    request = ['-H', 'Content-Type: application/json', '-d', '{"unless_total":""}']
    lab.exec(instance, 'curl', '-s', '-u', credentials(instance).join(':'), *request,
             *agent_url(instance, '/v1/definitions', instance)).out
  end

  def run_locally(instance, statements)
    rows(instance, "SET wsrep_on = OFF, sql_log_bin = OFF; USE `a-b`; #{statements.join('; ')}")
  end

  # Preparing this view runs a function with the caller's privileges, so the release must never open it.
  def create_trap_view(database)
    function = "CREATE OR REPLACE FUNCTION #{database}.f() RETURNS INT DETERMINISTIC SQL SECURITY INVOKER"
    rows(0,
         "#{function} RETURN 1; " \
         "CREATE SQL SECURITY INVOKER VIEW #{database}.trap AS SELECT ROUND(1.234, #{database}.f()) AS x")
    rows(0, "DELIMITER //\n#{function} BEGIN SET GLOBAL max_error_count = 77; RETURN 1; END")
  end

  def members_that_opened_trap_view = lab.members.select { |i| value(i, 'SELECT @@GLOBAL.max_error_count') == '77' }

  # Covers: T13
  it 'names exactly the objects that differ, until they are repaired' do
    rows(0, <<~SQL)
      CREATE DATABASE `a-b`; USE `a-b`;
      CREATE TABLE t (id INT PRIMARY KEY AUTO_INCREMENT, a INT, words TEXT, FULLTEXT (words));
      INSERT INTO t (a) VALUES (1);
      CREATE TABLE child (id INT PRIMARY KEY, t INT REFERENCES t (id)); CREATE TABLE copy AS SELECT id, a FROM t;
      CREATE TABLE last AS SELECT a, MAX(id) FROM t GROUP BY a;
      CREATE PROCEDURE noted() DO 1;
      CREATE TABLE parts (id INT PRIMARY KEY) PARTITION BY HASH (id) PARTITIONS 2; CREATE SEQUENCE s NOCACHE;
      CREATE VIEW v AS SELECT id FROM t; CREATE VIEW same AS SELECT a FROM t;
      CREATE TRIGGER same BEFORE INSERT ON t FOR EACH ROW SET NEW.a = 1; CREATE PROCEDURE p() SELECT 1;
      CREATE EVENT same ON SCHEDULE EVERY 1 DAY DO SELECT 1;
      CREATE USER u IDENTIFIED BY 'one'; CREATE USER same IDENTIFIED BY 'one'; CREATE ROLE r; GRANT r TO same;
      GRANT SELECT (id), INSERT ON t TO same; GRANT EXECUTE ON PROCEDURE p TO same; GRANT SELECT ON `a-b`.* TO r;
    SQL
    create_trap_view('`a-b`')
    run_locally(0, ["ALTER PROCEDURE noted COMMENT 'only on this member'"])
    changes = {
      'database a-b' => ["ALTER DATABASE `a-b` COMMENT 'x'", "ALTER DATABASE `a-b` COMMENT ''"],
      'table a-b.parts' => ['ALTER TABLE parts ADD INDEX extra (id)', 'ALTER TABLE parts DROP INDEX extra'],
      'view a-b.v' => ['ALTER VIEW v AS SELECT a FROM t', 'ALTER VIEW v AS SELECT id FROM t'],
      'triggers on a-b.child' => ['CREATE TRIGGER extra BEFORE INSERT ON child FOR EACH ROW SET NEW.t = 1',
                                  'DROP TRIGGER extra'],
      'procedure a-b.p' => ['ALTER PROCEDURE p SQL SECURITY INVOKER', 'ALTER PROCEDURE p SQL SECURITY DEFINER'],
      'event a-b.extra' => ['CREATE EVENT extra ON SCHEDULE EVERY 1 DAY DO SELECT 1', 'DROP EVENT extra'],
      "account 'u'@'%'" => ["ALTER USER u IDENTIFIED BY 'two'", "ALTER USER u IDENTIFIED BY 'one'"],
      "grants of 'r'" => ['GRANT INSERT ON t TO r', 'REVOKE INSERT ON t FROM r']
    }
    expected = changes.transform_values { [%w[mysql/0 mysql/1], %w[mysql/2]] }
    lab.members.each { |i| wait("#{i} to apply the DDL") { lab.sql(i, 'SET wsrep_sync_wait = 1; SELECT 1').ok? } }
    run_locally(2, changes.values.map(&:first))
    wait('all agents to find the differences during a stream of DDL', 30) do
      rows(0,
           'CREATE TABLE `a-b`.brief (id INT PRIMARY KEY); ALTER TABLE `a-b`.brief ADD a INT; DROP TABLE `a-b`.brief')
      found = lab.members.map { |i| differences(i) }
      expect(found.flat_map(&:keys) - expected.keys).to eq([])
      found.all?(expected)
    end

    lab.restart('mysql/2')
    wait_healthy
    expect(lab.members.map { |i| differences(i) }).to all(eq(expected))

    run_locally(2, changes.values.map(&:last))
    wait('the differences to clear', 30) { lab.members.all? { |i| differences(i).empty? } }
    expect(members_that_opened_trap_view).to eq([])
  end

  it 'finds a difference among more objects than an ordinary response holds' do
    rows(0, 'CREATE DATABASE large; CREATE TABLE large.t (id INT PRIMARY KEY)')
    locally = 'SET wsrep_sync_wait = 1; SELECT 1; SET wsrep_on = OFF, sql_log_bin = OFF'
    grants = "INSERT INTO mysql.db (Host, Db, User) SELECT '%', 'large', LPAD(seq, 128, 'u') FROM large.seq_1_to_25000"
    lab.members.each { |member| rows(member, "#{locally}; #{grants}") }
    # This makes the agents read the grants again.
    rows(0, 'CREATE USER rescan; DROP USER rescan')
    wait('all agents to scan the grants') { lab.members.all? { |member| digests(member).bytesize > 5_000_000 } }
    rows(2, "#{locally}; ALTER TABLE large.t ADD extra INT")
    wait('the agent to find the difference') { differences(0).keys == ['table large.t'] }
    lab.members.each { |member| rows(member, "#{locally}; DELETE FROM mysql.db WHERE Db = 'large'") }
    rows(0, 'DROP DATABASE large; CREATE USER rescan; DROP USER rescan')
    wait_no_differences
  end

  # On Debian's server, a power loss soon after CREATE DATABASE leaves the files in these states.
  it 'reports an empty or missing db.opt only if that changes the options of the database' do
    rows(2, 'CREATE DATABASE emptied; CREATE DATABASE removed; CREATE DATABASE latin CHARACTER SET latin1')
    lab.stop('mysql/2')
    expect(lab.exec(2, 'sh', '-ec', 'truncate -s 0 emptied/db.opt latin/db.opt; rm removed/db.opt',
                    chdir: data_path(2))).to be_ok
    lab.start('mysql/2')
    wait('the agent to find a difference') { differences(0).key?('database latin') }
    expect(differences(0).keys).to eq(['database latin'])

    rows(0, 'ALTER DATABASE latin CHARACTER SET latin1')
    wait_no_differences
  end

  # On 11.8 the donor may run the older series, so mariadb-upgrade must check the views. See the known limitations.
  it 'opens no view when mariadb-upgrade runs after an SST on 10.11', if: Lab::Series.chosen.name == '10.11' do
    rows(0, 'CREATE DATABASE tenant')
    create_trap_view('tenant')
    # As on a donor that has not finished its own upgrade.
    lab.members.each { |i| lab.exec(i, 'sh', '-c', "rm #{data_path(i, 'mysql')}/*_upgrade_info.opt") }
    lab.recreate('mysql/2', lose_disk: true, drain: true)
    wait_post_sync_done
    expect(members_that_opened_trap_view).to eq([])
    expect(lab.exec(2, 'cat', upgrade_info_file).out).to start_with(lab.series.name)
  end
end
