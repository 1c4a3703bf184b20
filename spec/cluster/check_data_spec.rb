# frozen_string_literal: true

require_relative 'support/cluster_helpers'

RSpec.describe 'galera-ctl check-data', type: :cluster do
  ClusterSpec.with_lab(self, 'rowcheck', ops: ClusterSpec::MINIMAL, rebuild_on_failure: false)

  def check(*args)
    ctl(0, 'check-data', '--json', *args, limit: 120).then do |result|
      [result.status, result.out.empty? ? result.err : JSON.parse(result.out)]
    end
  end

  def create(database, statements)
    rows(0, "SET NAMES utf8mb4; CREATE DATABASE #{database}; USE #{database}; #{statements}")
  end

  def change_only(member, statement)
    rows(member,
         'SET wsrep_sync_wait = 1; SELECT 1 FROM mariadb_galera.heartbeat; SET wsrep_on = OFF, sql_log_bin = OFF; ' \
         "#{statement}")
  end

  def stored(member) = read_state(member, 'differences')['differences'].map { |it| it['object'] }

  def while_repeating(statement)
    stopping = false
    writer = Thread.new { rows(1, statement * 50) until stopping }
    yield
  ensure
    stopping = true
    writer&.join
  end

  it 'ignores concurrent writes, finds one changed row among them, and clears the difference once it is gone' do
    create('busy',
           'CREATE TABLE t (id INT PRIMARY KEY, n INT, flag INT); INSERT INTO t SELECT seq, 0, 0 FROM seq_1_to_20000')
    without_guards { rows(0, 'CREATE TABLE busy.log (n INT)') }
    while_repeating('UPDATE busy.t SET flag = 1 - flag WHERE id IN (1, 5000, 12344); ' \
                    'UPDATE busy.t SET n = n + 1 WHERE id = 7; INSERT INTO busy.log VALUES (RAND() * 1e6);') do
      2.times { expect(check('--database', 'busy')).to match([0, include('result' => 'identical')]) }
      change_only(2, 'UPDATE busy.t SET n = NULL WHERE id = 12345')
      status, report = check('--table', 'busy.t')
      expect([status, report['tables']])
        .to match([4, [include('detail' => '1 row differs: id 12345', 'groups' => [%w[mysql/0 mysql/1], %w[mysql/2]])]])
    end
    expect(lab.members.map { |member| stored(member) }).to all(include('table busy.t'))
    change_only(2, 'UPDATE busy.t SET n = 0 WHERE id = 12345')
    expect(check('--table', 'busy.t').first).to eq(0)
    expect(lab.members.flat_map { |member| stored(member) }).not_to include('table busy.t')
  end

  it 'reads every row exactly once with any type of key, or without one' do
    keys = {
      text: ['a VARCHAR(20) CHARSET latin1', "CONCAT(ELT(1 + seq % 3, 'a', 'B', 'é'), seq)"],
      bytes: ['a VARBINARY(16)', 'UNHEX(MD5(seq))'],
      big: ['a BIGINT UNSIGNED', '18446744073709551615 - seq'],
      time: ['a TIMESTAMP(3)', 'FROM_UNIXTIME(1e9 + seq / 8)'],
      ids: ['a UUID', 'UUID()'], choice: ["a ENUM('z', 'b')", '1 + seq % 2'],
      pair: ['a DECIMAL(4, 1)', 'CAST(seq % 3 AS SIGNED) - 1.5']
    }
    tables = keys.map do |name, (column, value)|
      "CREATE TABLE #{name} (#{column}, b INT, f FLOAT, PRIMARY KEY (a, b)); " \
      "INSERT INTO #{name} SELECT #{value}, seq, 1 FROM seq_1_to_900;"
    end
    without_guards do
      create('odd',
             "#{tables.join} CREATE TABLE keyless AS SELECT seq AS b, CAST(1 AS FLOAT) AS f FROM seq_1_to_900; " \
             'CREATE VIEW v AS SELECT 1')
    end
    expect(check('--database', 'odd'))
      .to match([0, include('tables' => [include('result' => 'identical', 'rows' => 900)] * 8)])
    change_only(1, [*keys.keys, :keyless].map { |name| "UPDATE odd.#{name} SET f = 1.0000001 WHERE b = 450" }.join(';'))
    differing = include('result' => 'rows_differ', 'groups' => [%w[mysql/0 mysql/2], %w[mysql/1]])
    expect(check('--database', 'odd')).to match([4, include('tables' => [differing] * 8)])
    expect(ctl(0, 'check-data', '--table', 'odd.text').out)
      .to include('DIFFERENT  odd.text: 1 row differs', "(a, b) = ('a450', 450)")
    rows(0, 'DROP DATABASE odd')
    wait('the differences to end with their tables') { stored(1).grep(/odd/).empty? }
  end

  it "never runs a database user's function by opening a view" do
    function = 'FUNCTION trap.f() RETURNS INT DETERMINISTIC SQL SECURITY INVOKER'
    create('trap',
           "CREATE TABLE t (id INT PRIMARY KEY); CREATE #{function} RETURN 1; " \
           'CREATE SQL SECURITY INVOKER VIEW v AS SELECT ROUND(1.234, f()) AS x')
    rows(0, "DELIMITER //\nCREATE OR REPLACE #{function} BEGIN SET GLOBAL max_error_count = 77; RETURN 1; END")
    expect(check('--database', 'trap').first).to eq(0)
    check('--table', 'trap.v')
    expect(lab.members.map { |member| value(member, 'SELECT @@global.max_error_count') }).to all(eq('64'))
  ensure
    lab.sql(0, 'DROP DATABASE trap')
  end

  it 'aborts the scan of a table without a key when a schema change waits for it' do
    without_guards { create('slow', 'CREATE TABLE t (n INT); INSERT INTO t SELECT seq FROM seq_1_to_200000') }
    # The example takes the place of the coordinator, so that the scan pauses after its first row.
    read = lambda do |member, request, release = observation(0).dig('member', 'version')|
      http(member, '/v1/data-check/read', method: 'POST',
           body: { instance_id: lab.vm(member).instance['id'], release: release, read: request })
    end
    expect(read.call(0, 'probe', '7.0.0').last).to include('instead of 7.0.0')
    table = { database: 'slow', table: 't' }
    digest = JSON.parse(read.call(0, describe_table: { table: table }).last).dig('description', 'layout_digest')
    scan = { table: table, layout_digest: digest, scan_id: SecureRandom.uuid }
    lab.members.each do |member|
      expect(read.call(member, scan: scan.merge(is_first: true, up_to_rows: 1))).to match([200, anything])
    end
    wait('the scans to pause') do
      lab.members.all? do |member|
        rows(member, "SELECT ID FROM information_schema.PROCESSLIST WHERE STATE = 'Writing to net'").any?
      end
    end
    rows(0, 'ALTER TABLE slow.t ADD x INT')
    lab.members.each do |member|
      rows(member, 'SET wsrep_sync_wait = 1; SELECT x FROM slow.t LIMIT 1')
      expect(read.call(member, scan: scan.merge(is_first: false, up_to_rows: 2)))
        .to match([409, /because a statement is waiting for a table lock/])
    end
  ensure
    lab.sql(0, 'DROP DATABASE slow')
  end

  it 'finds the few of many small tables that differ' do
    create('many', (1..150).map { |n| "CREATE TABLE t#{n} (id INT PRIMARY KEY, a INT); " }.join +
                   (1..150).map { |n| "INSERT INTO t#{n} SELECT seq, #{n} FROM seq_1_to_#{n == 77 ? 1500 : 9};" }.join)
    expect(check('--database', 'many')).to match([0, include('result' => 'identical')])
    change_only(1, 'UPDATE many.t120 SET a = 0 WHERE id = 9; UPDATE many.t77 SET a = 0 WHERE id = 1400')
    status, report = check('--database', 'many')
    expect([status, report['tables'].filter_map { |it| it['detail'] }])
      .to eq([4, ['1 row differs: id 9', '1 row differs: id 1400']])
    expect(report.to_json).to include("\"checked_rows\":#{(149 * 9) + 1500}")
  ensure
    rows(0, 'DROP DATABASE many')
  end

  it 'rejects a scope that matches nothing' do
    expect(check('--database', 'typo')).to match([2, include('no member has a table in database typo')])
    expect(check('--table', 'orders')).to match([2, include('expected DB.TABLE')])
  end

  it 'prints names as users know them, on one line, and accepts them as printed' do
    without_guards do
      create('`Billing-Prod`', "CREATE TABLE `Größe` (n INT); CREATE TABLE `a/b.c\nd` (id INT PRIMARY KEY) ENGINE=Aria")
    end
    printed = ['Billing-Prod.Größe', 'Billing-Prod.`a/b.c\nd`']
    printed.each do |name|
      wait_warning('UnsafeTables', /#{Regexp.escape(name)}/)
      expect(ctl(0, 'check-data', '--table', name.downcase).out.b).to start_with("identical  #{name}: 0 rows\n".b)
    end
    ["mysql/#{lab.vm(1).instance['id']}", 'MySQL-1', lab.address(1)].each do |member|
      wait("#{member} to be accepted") { ctl(0, 'restart', '--dry-run', member).text == 'Restart order: mysql/1.' }
    end
  ensure
    lab.sql(0, 'DROP DATABASE `Billing-Prod`')
  end

  it 'is incomplete while a member cannot be read' do
    lab.monit(2, 'stop', 'galera-agent')
    wait('the agent to stop') { observation(2).empty? }
    expect(check('--database', 'mariadb_galera'))
      .to match([5, include('result' => 'incomplete', 'absent_members' => [include('member' => 'mysql/2')])])
  ensure
    lab.monit(2, 'start', 'galera-agent')
    wait('the agent to start') { observation(2).any? }
  end
end
