# frozen_string_literal: true

require_relative 'support/cloud_foundry'
require_relative 'support/cluster_helpers'
require_relative 'support/guide_page'

# What an application, or anyone on its network, cannot do to a cluster with the default manifest.
RSpec.describe 'the guards of the cluster', :aggregate_failures, type: :cluster do
  app = { 'role' => 'schema', 'databases' => ['shop'], 'may_create' => ['events'], 'password' => 'secret' }
  properties = { 'mariadb.seeded_databases' => ['shop', *CloudFoundry::DATABASES], 'mariadb.seeded_users.app' => app,
                 **CloudFoundry::USER_PROPERTIES,
                 'mariadb.event_scheduler' => true }
  ClusterSpec.with_lab(self, 'guards', rebuild_on_failure: false, ops: ClusterSpec::DEFAULT, properties: properties)

  def writer = wait('a writer') { lab.members.find { |i| lab.sql(i, 'SELECT @@read_only').out == "0\n" } }
  def standby = (lab.members - [writer]).last

  def client(user = 'app')
    %W[mariadb --no-defaults --socket=#{Lab::SOCKET} --user=#{user} --password=secret --batch --skip-column-names
       --force]
  end

  def as_app(statements, on: writer) = lab.exec(on, *client, 'shop', stdin: statements)
  def error_of(statements) = as_app(statements).err[/ERROR (\d+)/, 1]&.to_i
  def on_each_member(query) = lab.members.map { |i| rows(i, "SET wsrep_sync_wait = 15; #{query}") }

  # The server logs the name of a table that is full.
  def forge_log_text(member, names)
    overflows = names.map do |name|
      "CREATE TEMPORARY TABLE `#{name}` (a INT PRIMARY KEY) ENGINE = MEMORY; " \
        "INSERT INTO `#{name}` SELECT seq FROM seq_1_to_20000;\n"
    end
    as_app("SET max_heap_table_size = 16384;\n#{overflows.join}", on: member)
  end

  it 'refuse tables and changes that would not replicate', :gate do
    refused = [*%w[MyISAM Aria MEMORY].map { |engine| "CREATE TABLE t (id INT PRIMARY KEY) ENGINE = #{engine}" },
               'CREATE TABLE t (id INT)', 'SET wsrep_OSU_method = RSU; CREATE TABLE t (id INT PRIMARY KEY)']
    expect(refused.map { |statement| error_of(statement) }).to all(eq(4165))
    expect(error_of('CREATE TABLE prices (id INT PRIMARY KEY) WITH SYSTEM VERSIONING; ALTER TABLE prices ADD v INT; ' \
                    'INSERT INTO prices VALUES (1, 2)')).to be_nil
    expect(on_each_member('SELECT * FROM shop.prices')).to all(eq([%w[1 2]]))
    expect(error_of('SET innodb_strict_mode = OFF; CREATE TABLE wide (id INT PRIMARY ' \
                    "KEY#{(1..230).map { |n| ", c#{n} VARCHAR(10)" }.join})")).to be_nil
    expect(on_each_member("SHOW TABLES FROM shop LIKE 'wide'")).to all(eq([['wide']]))
  end

  it 'let the schema role create tables, but no views, routines or triggers', :gate do
    statements = ['CREATE TABLE items (id INT PRIMARY KEY)', 'CREATE VIEW v AS SELECT 1', 'CREATE PROCEDURE p() DO 1',
                  'CREATE TRIGGER g BEFORE INSERT ON items FOR EACH ROW DO 1']
    expect(statements.map { |statement| error_of(statement) }).to eq([nil, 1142, 1044, 1142])
    expect(on_each_member('SHOW TRIGGERS FROM shop')).to all(be_empty)
  end

  it 'refuse with errors whose number leads to a runbook that quotes them', :patched do
    errors = ['CREATE TABLE t (id INT)', 'CREATE VIEW v AS SELECT 1', 'DROP PROCEDURE IF EXISTS p', "XA START 'x'",
              'CREATE DEFINER = someone EVENT e ON SCHEDULE EVERY 1 DAY DO DO 1'].map { |sql| as_app(sql).err }
    errors << lab.exec(
      0, *%w[mariadb --no-defaults --skip-ssl --host=sql.mariadb-galera.internal --user=app --password=secret]
    ).err
    numbers = errors.map { |error| error[/ERROR (\d+)/, 1] }
    expect(numbers).to eq(%w[4165 1142 1370 1235 1227 1045])
    numbers.zip(errors) { |number, error| expect(error).to include(ctl(0, 'runbook', number).out[/"(.+?)"/, 1]) }
  end

  it "allow what Cloud Foundry's migrations do, with the settings of its ops file", :gate do
    migrations = {
      'uaa' => 'CREATE TABLE parent (id CHAR(36) PRIMARY KEY); ' \
               'CREATE TABLE child (id CHAR(36) PRIMARY KEY, FOREIGN KEY (id) REFERENCES parent (id)); ' \
               'SET foreign_key_checks = 0; ALTER TABLE parent MODIFY id CHAR(36) COLLATE utf8mb4_unicode_520_ci',
      'cloud_controller' =>
        'CREATE TABLE t (id INT); ALTER TABLE t ADD PRIMARY KEY (id); CREATE VIEW v AS SELECT id FROM t; DROP VIEW v',
      'network_policy' => 'CREATE TABLE t (id INT PRIMARY KEY, a INT, b INT, UNIQUE u (a, b)); ' \
                          'CREATE PROCEDURE p() ALTER TABLE t DROP INDEX u; CALL p(); DROP PROCEDURE p'
    }
    without_guards(keep: CloudFoundry::MY_CNF.dig('mysqld', 'wsrep_mode')) do
      migrations.each do |name, statements|
        expect(lab.exec(writer, *client(name), name, stdin: statements)).to have_attributes(ok?: true, err: '')
      end
    end
    expect(on_each_member("SHOW INDEX FROM network_policy.t WHERE key_name = 'u'")).to all(be_empty)
    # No setting helps older policy servers, which expect an inline REFERENCES clause to be ignored.
    expect(error_of('CREATE TABLE tree (id INT PRIMARY KEY, a INT REFERENCES tree (id), b INT, UNIQUE u (a, b)); ' \
                    'ALTER TABLE tree DROP INDEX u')).to eq(1553)
  end

  it 'revoke the privileges of a role that is lowered' do
    member, file = standby, '/var/vcap/jobs/mariadb/config/seed.yml'
    seed = JSON.parse(lab.exec(member, 'cat', file).out)
    grants = [{ role: 'admin' }, { role: 'schema', databases: ['shop'], may_create: %w[views routines triggers] },
              { role: 'schema', databases: ['shop'] }, { role: 'dml', databases: ['shop'] },
              { role: 'minimal' }].map do |role|
      users = [*seed['users'], { name: 'lowered', host: '%', password: 'secret', **role }]
      lab.exec(member, 'tee', file, stdin: JSON.dump(seed.merge('users' => users)))
      lab.restart(member)
      rows(member, 'SHOW GRANTS FOR lowered').flatten.map do |line|
        line.scan(/ALL|USAGE|INSERT|DROP|EVENT|ROUTINE|TRIGGER|GRANT OPTION/)
      end
    end
    expect(grants)
      .to match([[['ALL', 'GRANT OPTION']], [['USAGE'], include(/ALL|TRIGGER/)], [['USAGE'], %w[INSERT DROP]],
                 [['USAGE'], ['INSERT']], [['USAGE']]])
  end

  it 'keep other hosts off the administrative port, and idle connections from blocking the others' do
    expect(lab.exec(1, 'timeout', '2', 'bash', '-c', "</dev/tcp/#{lab.address(0)}/3362")).not_to be_ok
    expect(lab.exec(0, 'bash', '-c', '</dev/tcp/127.0.0.1/3362')).to be_ok
    { "#{lab.address('proxy/0')}:8080" => 'https', "#{lab.address('proxy/0')}:1936" => 'http',
      "#{lab.address(0)}:9200" => 'https' }.each do |address, scheme|
      hold = "for i in $(seq 300); do exec {fd}</dev/tcp/#{address.tr(':', '/')} || :; [ $i = 70 ] && echo; " \
             'done 2>/dev/null; read -r'
      IO.popen(['ip', 'netns', 'exec', lab.client_namespace, 'timeout', '20', 'bash', '-c', hold], 'r+') do |holder|
        holder.gets
        expect(lab.exec(1, 'curl', '--silent', '--insecure', '--max-time', '4', "#{scheme}://#{address}/"))
          .to be_ok, address
      end
    end
  end

  it 'give monitoring only the metrics and the dashboard', :gate do
    status = lambda do |*arguments|
      lab.exec(0, 'curl', '--silent', '-o', '/dev/null', '-w', '%{http_code}', '-u',
               "monitoring:#{lab.variable('galera_monitoring_password')}", *arguments).out
    end
    expect(%w[/metrics /page].map { |path| status.call('--insecure', "https://127.0.0.1:9200#{path}") })
      .to eq(%w[200 200])
    expect(status.call(*agent_url(0, '/v1/observation', 0))).to eq('401')
  end

  it 'pass deploys and data checks while a client holds all prepared statements' do
    holder = Lab::PersistentClient.new(lab.vm(0), client - ['--force'])
    rows(0, 'SET GLOBAL max_prepared_stmt_count = 1')
    expect(holder.query_once("PREPARE s FROM 'DO 1'")).to eq([])
    expect(lab.exec(0, '/var/vcap/jobs/mariadb/bin/post-deploy')).to be_ok
    expect(ctl(0, 'check-data', '--database', 'mariadb_galera')).to be_ok
  ensure
    holder&.close
    rows(0, 'SET GLOBAL max_prepared_stmt_count = DEFAULT')
  end

  it 'run events after a switchover despite an event with an invalid name, and do not load large definitions' do
    peak_kib = -> { Integer(lab.exec(1, 'sh', '-c', 'grep VmHWM /proc/$(pgrep -x galera-agent)/status').out[/\d+/]) }
    before = peak_kib.call
    large = (1..8).map do |n|
      "EXECUTE IMMEDIATE CONCAT('CREATE EVENT large#{n} ON SCHEDULE EVERY 1 DAY DISABLE DO DO \"', REPEAT('x', " \
      "5e6), '\"');"
    end
    expect(error_of(<<~SQL)).to be_nil
      SET NAMES utf8mb4; CREATE TABLE ticks (member CHAR(20) PRIMARY KEY); #{large.join}
      EXECUTE IMMEDIATE CONCAT('CREATE EVENT `a', _utf8mb4 X'EDA080', '` ON SCHEDULE EVERY 1 DAY DO DO 1');
      CREATE EVENT tick ON SCHEDULE EVERY 1 SECOND DO INSERT IGNORE INTO ticks VALUES (#{Lab::MEMBER_NAME})
    SQL
    wait('the events to be recorded', 30) do
      value(writer, "SELECT 1 FROM mariadb_galera.scheduled_events WHERE name = 'tick'")
    end
    expect(ctl(writer, 'switchover', standby)).to be_ok
    wait('the event to run on the new writer', 30) { rows(writer, 'SELECT * FROM shop.ticks').include?([writer]) }
    expect(peak_kib.call - before).to be < 20_000
  ensure
    rows(0, 'DROP DATABASE shop; CREATE DATABASE shop')
  end

  it 'load time zones as the user guide says', :patched do
    script = GuidePage.new('how-to/use/schema-changes.md').blocks('Load time zones').map(&:code).join
    result = lab.exec(writer, 'bash', '-eo', 'pipefail', '-c', script, limit: 300)
    expect(result).to be_ok, result.to_s
    expect(on_each_member("SELECT CONVERT_TZ('2026-06-01 12:00', 'UTC', 'Europe/Berlin')"))
      .to all(eq([['2026-06-01 14:00:00']]))
    # The shipped servers send the zone with the statement, so each applier must find it.
    rows(writer, "SET time_zone = 'Asia/Tokyo'; " \
                 "CREATE TABLE shop.zoned (id INT PRIMARY KEY, at TIMESTAMP DEFAULT '2026-06-01 09:00')")
    defaults = on_each_member('SHOW COLUMNS FROM shop.zoned')
    expect(defaults.uniq.size).to eq(1)
    rows(writer, 'DROP TABLE shop.zoned')
  end

  it 'give a joiner the right tables while tables are renamed during its SST' do
    joiner, source = standby, writer
    rows(source, (1..20).map { |n| "CREATE TABLE shop.r#{n}_0 (id INT PRIMARY KEY);" }.join)
    join = Thread.new { lab.recreate(joiner, drain: true, lose_disk: true) }
    is_copying = -> { (lab.members - [joiner]).any? { |i| lab.vm(i).processes('mariadb-backup').any? } }
    round = 0
    while join.alive?
      next sleep(0.1) unless is_copying.call

      rows(source, (1..20).map { |n| "RENAME TABLE shop.r#{n}_#{round} TO shop.r#{n}_#{round + 1};" }.join)
      round += 1
    end
    join.join
    rows(source, (1..20).map { |n| "INSERT INTO shop.r#{n}_#{round} VALUES (1);" }.join)
    expect([round, on_each_member('SHOW TABLES FROM shop').uniq.size]).to match([be_positive, 1])
    expect(log(joiner)).not_to include('mariadbd.crashed')
  end

  it 'compare a table soon after DDL, and advise creating a differing routine again' do
    locally = 'SET wsrep_on = OFF, sql_log_bin = OFF'
    rows(writer, "CREATE PROCEDURE shop.p() DO 1; #{locally}; ALTER PROCEDURE shop.p SQL SECURITY INVOKER")
    wait('the advice', 30) { ctl(0, 'status').text.match?(/no SST is needed.*galera-ctl repair/m) }
    rows(writer, 'DROP PROCEDURE IF EXISTS shop.p')
    rows(writer, "CREATE TABLE shop.tickets (id INT PRIMARY KEY) SELECT 1 AS id, 1 AS n; #{locally}; " \
                 'UPDATE shop.tickets SET n = 2')
    rows(writer, 'ALTER TABLE shop.tickets MODIFY n BIGINT')
    wait('the difference', 200) do
      sleep(2) && observation(0).dig('consistency', 'differences').to_s.include?('shop.tickets')
    end
  ensure
    rows(0, 'DROP TABLE IF EXISTS shop.tickets; DROP PROCEDURE IF EXISTS shop.p')
    ctl(0, 'check-data')
  end

  # Covers: C4
  it 'ignore a bootstrap that a client forges in the error log', :gate do
    member = standby
    lines = ['Starting MariaDB as process 8 ', 'start_prim is enabled ',
             'New COMPONENT: primary = yes, bootstrap = yes',
             "Quorum results:\nact_id=2\n", "\ngroup UUID=#{wsrep(0, 'cluster_state_uuid')}\n"]
    forge_log_text(member, lines.map { |line| "#{line}." })
    expect(log(member, 'mariadb/mariadb.err.log')).to include('as process 8 ')
    expect { lab.restart(member) }.not_to(change { epoch_history(member) })
  end

  it 'ignore a vote that a client forges in the error log' do
    member = writer
    expect(error_of('DROP TABLE missing')).to eq(1051)
    forge_log_text(member, ["() initiates vote on #{wsrep(0, 'cluster_state_uuid')}:99999,", "\n    1/1\n."])
    expect(log(member, 'mariadb/mariadb.err.log')).to include('() initiates vote on ', '    1/1')
    # The supervisor reads the log again in each new view.
    expect { lab.restart(standby) }.not_to(change { lab.mariadbd(member) })
    wait_healthy
  end

  it 'stop a dump of the mysql database before it deletes accounts', :gate do
    login, accounts = "--no-defaults --socket=#{Lab::SOCKET}", 'SELECT User, Host FROM mysql.global_priv'
    before = on_each_member(accounts)
    expect(lab.exec(
      writer, 'sh', '-c',
      "mariadb-dump #{login} --single-transaction --databases mysql >/tmp/mysql.sql; mariadb #{login} </tmp/mysql.sql"
    ).err).to include('ERROR 4165')
    expect(on_each_member(accounts)).to eq(before)
  end
end
