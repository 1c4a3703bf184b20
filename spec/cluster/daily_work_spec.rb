# frozen_string_literal: true

require_relative 'support/client_load'
require_relative 'support/writer_helpers'

# Each command runs on a standby's VM.
RSpec.describe "an operator's daily work", type: :cluster do
  include WriterHelpers
  properties = ClusterSpec::CLIENT_PROPERTIES.merge('mariadb.audit_log.enabled' => true)
  ClusterSpec.with_lab(self, 'daily', ops: ClusterSpec::DEFAULT, properties: properties)

  before do
    @writer = current_writer
    rows(@writer, 'CREATE TABLE IF NOT EXISTS ledger.accounts (id INT PRIMARY KEY, balance INT, note TEXT); ' \
                  "REPLACE INTO ledger.accounts VALUES (1, 100, ''), (2, 100, '')")
  end

  attr_reader :writer

  def standby = (lab.members - [writer]).first
  def other_standby = (lab.members - [writer]).last
  def dana(*arguments, on: standby, **options) = ctl(on, *arguments, env: { 'SUDO_USER' => 'dana' }, **options)
  def done(...) = dana(...).tap { |result| expect(result).to be_ok, result.to_s }.out
  def workload(*arguments) = JSON.parse(done('workload', '--json', *arguments))
  def everywhere(variable, members = lab.members) = members.map { |it| value(it, "SELECT @@global.#{variable}") }
  def client_address = Lab::Network.address(Lab::CLIENT_HOST)

  def refusal(*arguments)
    result = dana(*arguments)
    expect(result.status).to eq(3), result.to_s
    result.text
  end

  def switch_over
    done('switchover', other_standby, limit: 120)
    @writer = current_writer
  end

  def with_member_down(member = other_standby)
    lab.power_off(member)
    wait_healthy(lab.members - [member])
    yield member
  ensure
    lab.power_on(member)
    wait_healthy
    wait_post_sync_done
  end

  # Returns the ID of an idle session that holds a row, and the threads of the sessions that wait for it.
  def block_row(waiters, statement = "UPDATE ledger.accounts SET note = 'private' WHERE id = 1")
    holder = connect('proxy/0')
    id = holder.query('BEGIN', 'UPDATE ledger.accounts SET balance = 0 WHERE id = 1', 'SELECT CONNECTION_ID()')
    threads = Array.new(waiters) do |n|
      Thread.new(connect(proxies[n % 2], timeout: 200)) do |session|
        session.query('SET innodb_lock_wait_timeout = 180', statement)
      end
    end
    wait('the waiters') { workload.dig('blockers', 0, 'waiter_count') == waiters }
    [id.dig(0, 0), threads]
  end

  def expect_blocker_found_and_ended
    id, threads = block_row(8)
    screen = done('workload')
    expect(screen).to match(/session #{id} from #{client_address}:\d+ blocks 8 sessions/)
    expect(screen).to include('waits for a row of ledger.accounts', 'SET note = ? WHERE id = ?', "of #{writer}, the")
    expect(screen).not_to include('private')
    yield id if block_given?
    expect(done(*screen[/galera-ctl (kill .*)/, 1].split)).to include("Session #{id} of client on #{writer} has ended")
    threads.each(&:join)
    expect(rows(standby, 'SET wsrep_sync_wait = 1; SELECT balance, note FROM ledger.accounts WHERE id = 1'))
      .to eq([%w[100 private]])
  end

  it "names a blocker's client, and ends its session", :gate do
    expect_blocker_found_and_ended do |id|
      expect(done('workload', '--values')).to include("SET note = 'private'")
      expect(workload.dig('connections', 'accounts')).to include(include('user' => 'client', 'count' => 9))
      wait_warning('BlockingSession', /session #{id} of user client on #{writer}/)
      expect(dana('diagnose').text).to match(/First .* galera-ctl kill #{id} --member #{writer}/)
      # The agent samples the waits every few seconds, and the sizes every minute.
      [/^mariadb_galera_lock_waits 8$/, /^mariadb_galera_oldest_transaction_seconds \d{2,}$/,
       /^mariadb_galera_database_size_bytes\{database="ledger"\} /].each do |series|
        wait(series.source) { metrics(writer).match?(series) }
      end
    end
    expect(workload.dig('statement_kinds', 'kinds').first)
      .to include('statement' => start_with('UPDATE `ledger` . `accounts` SET `note` = ?'), 'count' => be >= 8)
  end

  it 'finds a blocker after a switchover, and with a member down' do
    switch_over
    with_member_down { expect_blocker_found_and_ended }
  end

  it 'shows who holds a table lock, and ends the sessions of a user on all members' do
    holder = connect('proxy/0')
    id = holder.query('LOCK TABLES ledger.accounts WRITE', 'SELECT CONNECTION_ID()').dig(0, 0)
    waiter = Thread.new(connect('proxy/1')) { |it| it.query('SELECT * FROM ledger.accounts') rescue nil }
    blocker = wait('the waiter') { workload['blockers'].first }
    expect([blocker.dig('session', 'id').to_s, blocker.dig('waiters', 0, 'lock')]).to eq([id, 'table ledger.accounts'])
    reader = connect(other_standby)
    expect(done('kill', '--user', 'client').scan(/on (\S+) has ended/).flatten).to include(writer, other_standby)
    expect { reader.query('DO 1') }.to raise_error(Lab::Connection::Lost)
    expect(refusal('kill', '999999')).to include('session 999999')
    waiter.join
  end

  it 'shows markup as text on the page, and only to the administrator' do
    markup = '<img src=x onerror=document.title=1>'
    rows(writer, "CREATE TABLE ledger.`#{markup}` (id INT PRIMARY KEY)")
    id, threads = block_row(1, "UPDATE ledger.accounts SET note = '<script>alert(1)</script>' WHERE id = 1")
    url = "https://#{credentials(standby).join(':')}@#{lab.address(standby)}:9200/workload"
    masked, with_values = ['', '?values'].map do |query|
      Dir.mktmpdir do |profile|
        browser = %W[chromium-headless-shell --no-sandbox --disable-gpu --user-data-dir=#{profile}
                     --no-proxy-server --ignore-certificate-errors --dump-dom #{url}#{query}]
        Lab.run!('ip', 'netns', 'exec', lab.client_namespace, 'timeout', '60', *browser)
      end
    end
    expect(masked).to include("Workload of #{writer}", "ledger.`#{markup.gsub('<', '&lt;').gsub('>', '&gt;')}`")
    expect([masked, with_values].map { |page| page.include?('&lt;script&gt;alert(1)') }).to eq([false, true])
    expect(with_values).not_to include('<img', '<script>alert')

    monitoring = ['curl', '-s', '-o', '/dev/null', '-w', '%{http_code}',
                  '-u', "monitoring:#{lab.variable('galera_monitoring_password')}"]
    paths = %w[/page /workload /workload?values /v1/workload /v1/sessions /v1/settings /v1/access /v1/sql]
    codes = paths.map { |path| lab.exec(standby, *monitoring, *agent_url(writer, path, standby)).out }
    expect(codes).to eq(['200'] + (['401'] * (paths.size - 1)))
    done('kill', id, '--member', writer)
    threads.each(&:join)
  ensure
    rows(writer, "DROP TABLE IF EXISTS ledger.`#{markup}`")
  end

  it 'keeps an override through a switchover and a restart, also of a member that was down', :gate do
    with_member_down do |down|
      expect(done('settings', 'set', 'Max-Connections=150')).to include("#{down} will follow")
      expect(everywhere('max_connections', lab.members - [down])).to all(eq('150'))
    end
    switch_over
    expect(everywhere('max_connections')).to all(eq('150'))
    expect(Array.new(70) { connect('proxy/0').query('SELECT 1') }).to all(eq([['1']]))
    listed = done('settings')
    expect(YAML.safe_load(listed)).to eq('additional_my_cnf' => { 'mysqld' => { 'max_connections' => '150' } })
    expect(listed).to match(/# set by dana at 20\d\d-/)

    rows(writer, 'SET GLOBAL max_connections = 99')
    wait_warning('SettingsDiffer', /max_connections is .*99 on #{writer}/)
    @sessions.each(&:close)
    done('settings', 'unset', 'max_connections')
    expect(everywhere('max_connections')).to all(eq('50'))
    wait('the warning to end') { warnings.grep(/SettingsDiffer/).empty? }
    expect(ctl(standby, 'events').text).to match(/dana ran `galera-ctl settings set max_connections 150` on mysql/)
  end

  it 'refuses an override that the manifest would refuse, or that one member cannot take' do
    variables = -> { lab.members.flat_map { |it| rows(it, 'SHOW GLOBAL VARIABLES') }.reject { _1[0].match?(/gtid/) } }
    before = variables.call
    { %w[wait_timeout 10m] => 'without a unit', %w[time_zone Mars/Olympus] => 'Unknown or incorrect time zone',
      %w[max_conections 5] => 'no global variable', %w[back_log 99] => 'only with a restart',
      %w[foreign_key_checks OFF] => 'not an option', %w[sql_select_limit 0] => 'not an option',
      %w[max_statement_time 0.001] => 'could not write', %w[init_connect hunter2] => 'lock out',
      %w[thread_pool_size 2] => 'no effect', %w[innodb_io_capacity_max 150] => 'also change innodb_io_capacity',
      %w[innodb_max_dirty_pages_pct_lwm 99] => 'MariaDB uses' }.each do |arguments, cause|
      expect(refusal('settings', 'set', *arguments)).to include(cause)
    end
    validation = File.read("#{RELEASE_DIR}/src/job-templates/validation.erb")[/reserved_options = .*?safe_wsrep_modes/m]
    dynamic = rows(writer, 'SELECT LOWER(variable_name) FROM information_schema.system_variables ' \
                           "WHERE read_only = 'NO'")
    owned = validation.scan(/%w\[(.*?)\]/m).join(' ').split & dynamic.flatten
    expect(owned.map { |name| refusal('settings', 'set', name, '1') }).to all(include('the release manages'))
    # The server derives these at its start.
    %w[innodb_io_capacity_max host_cache_size max_relay_log_size].each do |name|
      done('settings', 'set', name, '40960')
      done('settings', 'unset', name)
    end
    done('settings', 'set', 'transaction_isolation', 'Repeatable Read')
    done('settings', 'unset', 'tx_isolation')
    expect(variables.call).to eq(before)
    expect(ctl(writer, 'events').text).to include('set init_connect ...')

    rows(other_standby, 'SET GLOBAL innodb_max_dirty_pages_pct = 10')
    expect(refusal('settings', 'set', 'innodb_max_dirty_pages_pct_lwm', '50')).to include("#{other_standby} cannot set")
    expect(everywhere('innodb_max_dirty_pages_pct_lwm')).to all(eq('0.000000'))
    done('settings', 'unset', 'innodb_max_dirty_pages_pct')
    expect(done('settings')).to eq("# No overrides.\n")
  end

  it 'gives an override to a new member, and ends it when the manifest changes that option' do
    { 'wait_timeout' => '600', 'time_zone' => "'+02:00'", 'slow_query_log' => 'yes', 'long_query_time' => '0.5',
      'optimizer_switch' => 'mrr=on' }.each { |name, typed| done('settings', 'set', name, typed) }
    lab.recreate(other_standby, lose_disk: true, drain: true)
    shown = ['wait_timeout', 'time_zone', 'slow_query_log', "optimizer_switch LIKE '%,mrr=on%'"]
    expect(shown.map { |it| everywhere(it).uniq }).to eq([['600'], ['+02:00'], ['1'], ['1']])
    connect('proxy/0').query('SELECT SLEEP(1), note FROM ledger.accounts WHERE id = 1')
    bundle = JSON.parse(done('report', '--statement-logs', '--json', limit: 120))['bundle']
    logs = lab.exec(standby, 'tar', '-xzOf', bundle, '--wildcards', '*slow-query.log', '*server_audit.log').out
    expect(logs).to include('SELECT SLEEP(1), note', '# explain:', ',QUERY,')
    plain = JSON.parse(done('report', '--json', limit: 120))['bundle']
    expect(lab.exec(standby, 'tar', '-tzf', plain).out).not_to match(/slow-query|audit/)

    moved = YAML.safe_load(done('settings')).dig('additional_my_cnf', 'mysqld').except('long_query_time')
    changed = { 'mariadb.additional_my_cnf.mysqld' => moved.merge('wait_timeout' => 900) }
    lab.deploy(properties: lab.properties.merge(changed))
    expect(%w[wait_timeout time_zone long_query_time].map { |it| everywhere(it).uniq })
      .to eq([['900'], ['+02:00'], ['0.500000']])
    expect(YAML.safe_load(done('settings')).dig('additional_my_cnf', 'mysqld').keys).to eq(%w[long_query_time])
    done('settings', 'unset', 'long_query_time')
    wait('the settings to be equal') { warnings.grep(/SettingsDiffer/).empty? }
  end

  it "runs SQL on the writer, and audits it with the operator's name", :gate do
    where = ['sql', '-N', '-e', "SELECT #{Lab::MEMBER_NAME}"]
    expect([done(*where), done(*where, '--local')]).to eq(["#{writer}\n", "#{standby}\n"])
    expect(dana('sql', '--local', '-e', 'UPDATE ledger.accounts SET balance = 1').err).to include('ERROR 1792')
    done('sql', 'ledger', stdin: "CREATE USER erin IDENTIFIED BY 'hunter2'; DROP USER erin;")
    audit = log(writer, 'mariadb/server_audit.log')
    expect(audit).to match(/,dana,#{standby},\d+,0,QUERY,ledger,'DROP USER erin',0$/)
    expect(audit + ctl(writer, 'events').out).not_to include('hunter2')
    expect(log(standby, 'mariadb/server_audit.log')).to match(/,dana,.*SET balance = \?',1792$/)

    shells = { standby => [], writer => ['--local'] }.to_h do |member, options|
      lab.exec(member, 'mkfifo', '-m', '666', '/tmp/switched')
      late = "DO GET_LOCK('#{member}', 0);\nsystem cat /tmp/switched\nUPDATE ledger.accounts SET balance = 7;\n"
      shell = Thread.new { dana('sql', *options, on: member, stdin: late, limit: 180) }
      wait('the session') { value(writer, "SELECT IS_FREE_LOCK('#{member}')") == '0' }
      [member, shell]
    end
    switch_over
    shells.each_key { |member| lab.exec(member, 'sh', '-c', ': > /tmp/switched') }
    expect(shells.values.map { |shell| shell.value.err }).to all match(/ERROR (2006|2013)/)
    expect(done('sql', '-N', '-e', 'SELECT SUM(balance) FROM ledger.accounts')).to eq("200\n")
  end

  it 'drops a temporary account at its end, after a switchover and with a member down' do
    expect(refusal('access', 'grant', 'client', '--for', '1h')).to include('belongs to an account')
    expect(refusal('access', 'grant', 'erin', '--for', '1h', '--database', 'Ledger')).to include('there is "ledger"')
    log_in = lambda do |instance, name, output|
      options = { user: name, password: output[/^Password: +(\S+)/, 1], timeout: 30 }
      Lab::Connection.new(lab, lab.address(instance), **options).tap { |it| (@sessions ||= []) << it }
    end
    writing = log_in.call('proxy/0', "o'neil",
                          done('access', 'grant', "o'neil", '--role', 'DML', '--database', '`ledger`', '--for', '1d'))
    writing.query('UPDATE ledger.accounts SET balance = 100')
    expect(done('access', 'list')).to match(/^o'neil +dml of ledger +20.* UTC +dana$/)
    done('access', 'revoke', "o'neil")
    expect { writing.query('DO 1') }.to raise_error(Lab::Connection::Lost)

    defining = log_in.call('proxy/0', 'kim', done(*%w[access grant kim --role admin --for 1h]))
    defining.query('CREATE VIEW ledger.first AS SELECT id FROM ledger.accounts WHERE id = 1')
    done('access', 'revoke', 'kim')
    expect(connect('proxy/0').query('SELECT * FROM ledger.first', 'DROP VIEW ledger.first')).to eq([['1']])
    expect(rows(writer, "SHOW CREATE USER 'kim'").join).to include('ACCOUNT LOCK')

    granted = done('access', 'grant', 'erin', '--database', 'ledger', '--for', '45s')
    old_writer = writer.tap { switch_over }
    with_member_down(old_writer) do
      sessions = ['proxy/0', *(lab.members - [writer, old_writer])].map { |it| log_in.call(it, 'erin', granted) }
      expect(sessions.first.query('SELECT COUNT(*) FROM ledger.accounts')).to eq([['2']])
      expect { sessions.first.query('DELETE FROM ledger.accounts') }.to raise_error(Lab::Connection::Lost, /1142/)
      expect(sessions.map { |it| it.wait_for_disconnect(90) }).to all(be_truthy)
    end
    expect(lab.members.map { |it| value(it, "SELECT COUNT(*) FROM mysql.user WHERE user = 'erin'") }).to all(eq('0'))
    expect(done('access', 'list')).to include('no temporary accounts')
  end

  it 'names the events that it dumps as disabled, because the event scheduler is off', :gate do
    done('sql', '-e', 'CREATE DATABASE jobs; CREATE EVENT jobs.nightly ON SCHEDULE EVERY 1 DAY DO DO 1')
    expect(dana('dump', '--database', 'jobs'))
      .to have_attributes(ok?: true, err: /dumped\s+as\s+disabled:.*nightly/m, out: /`nightly` .* DISABLE ON SLAVE/)
  ensure
    rows(writer, 'DROP DATABASE IF EXISTS jobs')
  end

  context 'with a large table' do
    before do
      rows(writer, 'CREATE TABLE IF NOT EXISTS ledger.archive (id INT PRIMARY KEY, ratio FLOAT, text TEXT); ' \
                   "INSERT IGNORE INTO ledger.archive SELECT seq, seq / 7, REPEAT('x', 2000) FROM ledger.seq_1_to_9000")
    end

    it 'dumps a consistent database from a standby, during transfers, a switchover and with a member down' do
      rows(writer, 'CREATE TABLE IF NOT EXISTS ledger.savings (id INT PRIMARY KEY, balance INT); ' \
                   'REPLACE INTO ledger.savings VALUES (1, 0); CREATE OR REPLACE VIEW ledger.total AS SELECT ' \
                   '(SELECT SUM(balance) FROM ledger.accounts) + (SELECT SUM(balance) FROM ledger.savings)')
      transfer = ['BEGIN', 'UPDATE ledger.accounts SET balance = balance - 1 WHERE id = 1',
                  'UPDATE ledger.savings SET balance = balance + 1', 'COMMIT']
      # The reader pauses within the table between the two of a transfer.
      script = 'set -o pipefail; galera-ctl dump --database ledger | ' \
               '{ head -c 100000; touch /tmp/paused; until [ -e /tmp/resume ]; do sleep 0.2; done; cat; } ' \
               '> /tmp/ledger.sql'
      source = writer
      dump = Thread.new { lab.exec(source, 'bash', '-c', script, limit: 300) }
      wait('the dump to start') { lab.exec(source, 'test', '-e', '/tmp/paused').ok? }
      connect('proxy/0').query(*transfer)
      switch_over
      connect('proxy/0').query(*transfer)
      sleep 11 # Longer than the agent lets an HTTP client pause.
      lab.exec(source, 'touch', '/tmp/resume')
      expect(dump.value).to be_ok, dump.value.to_s
      expect(dump.value.err).to match(/Dumping from (?!#{source})/)

      with_member_down((lab.members - [source, writer]).first) do
        rows(writer, 'CREATE DATABASE copy')
        expect(lab.exec(source, 'bash', '-c', 'galera-ctl sql copy < /tmp/ledger.sql', limit: 200)).to be_ok
        expect(done('dump', '--database', 'copy', '--table', 'savings', on: source)).to include("VALUES\n(1,0);")
      end
      checksums = rows(writer, 'CHECKSUM TABLE ledger.archive, copy.archive').map(&:last)
      expect([value(writer, 'SELECT * FROM copy.total'), checksums.uniq.size]).to eq(['200', 1])
    ensure
      rows(current_writer, 'DROP DATABASE IF EXISTS copy')
    end

    it 'copies a database with its own sequences, the comments of its routines, and a large row' do
      done('sql', stdin: <<~SQL)
        CREATE DATABASE shop; CREATE DATABASE shop2; USE shop; CREATE SEQUENCE ids NOCACHE;
        CREATE TABLE files (id INT DEFAULT (NEXTVAL(ids) + 1) PRIMARY KEY, content LONGBLOB);
        INSERT INTO files (content) VALUES (REPEAT('x', 17000000));
        CREATE FUNCTION answer() RETURNS INT DETERMINISTIC RETURN 6 /* a remark */ * 7;
      SQL
      copy = 'set -o pipefail; galera-ctl dump --database shop | galera-ctl sql shop2'
      expect(lab.exec(standby, 'bash', '-c', copy, limit: 200)).to be_ok
      done('sql', '-e', "DROP DATABASE shop; INSERT INTO shop2.files (content) VALUES ('y')")
      expect(done('sql', '-N', '-e', 'SELECT content FROM shop2.files ORDER BY id').lines.map(&:size))
        .to eq([17_000_001, 2])
      expect(done('sql', '-e', 'SHOW CREATE FUNCTION shop2.answer; DROP DATABASE shop2')).to include('a remark')
      expect(dana('dump', '--database', 'shop').err).to include("error 1049: Unknown database 'shop'")
    end

    it 'ends a dump with a slow reader instead of letting a schema change wait for it' do
      script = 'set -o pipefail; galera-ctl dump --database ledger | { head -c 100000 >/dev/null; touch /tmp/stuck; ' \
               'until [ -e /tmp/altered ]; do sleep 0.2; done; tail -n 1; }'
      dump = Thread.new { lab.exec(standby, 'bash', '-c', script, limit: 300) }
      wait('the dump to start') { lab.exec(standby, 'test', '-e', '/tmp/stuck').ok? }
      removals = log(standby, 'galera-agent/galera-agent.log').scan('stall.').size
      connect('proxy/0').query('ALTER TABLE ledger.archive ADD added INT', 'ALTER TABLE ledger.archive DROP added')
      rows(standby, 'SET wsrep_sync_wait = 1; SELECT COUNT(*) FROM ledger.archive')
      lab.exec(standby, 'touch', '/tmp/altered')
      expect([dump.value.status, dump.value.to_s]).to match([1, include('a schema change', 'this dump is incomplete')])
      expect(log(standby, 'galera-agent/galera-agent.log').scan('stall.').size).to eq(removals)
    end
  end
end
