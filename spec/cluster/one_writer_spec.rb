# frozen_string_literal: true

require 'English'
require_relative '../../ci/lab.d/resource_faults'
require_relative '../../ci/lab.d/stalls'
require_relative 'support/client_load'
require_relative 'support/guide_page'
require_relative 'support/writer_helpers'

RSpec.describe 'the single writer', type: :cluster do
  include WriterHelpers
  # One example holds the cluster in flow control.
  properties = { 'proxy.reader_port' => 3308, 'mariadb.event_scheduler' => true,
                 'mariadb.stalled_member_timeout' => '1h' }
  ClusterSpec.with_lab(self, 'writer', ops: ClusterSpec::DEFAULT,
                       properties: ClusterSpec::CLIENT_PROPERTIES.merge(properties))

  before do
    rows(0,
         "#{Lab::LedgerWriter::CREATE_TABLE}; CREATE TABLE IF NOT EXISTS ledger.accounts (id INT PRIMARY KEY); " \
         'REPLACE INTO ledger.accounts VALUES (1)')
    # An applier can abort a session that is taking a lock.
    lab.members.each { |member| rows(member, 'SET wsrep_sync_wait = 1; SELECT * FROM ledger.accounts') }
    @writer = current_writer
  end
  after do
    lab.heal
    lab.members.each { |member| resume_agent(member) }
    wait_healthy
  end

  attr_reader :writer

  def standbys = lab.members - [writer]
  def insert = "INSERT INTO ledger.entries VALUES ('#{SecureRandom.hex(6)}')"

  def health(proxy)
    lab.exec(proxy, 'curl', '--silent', '--max-time', '5', '-w', ' %{http_code}', 'http://127.0.0.1:1936/').out
  end

  it 'replicates nothing of a statement that failed in a committed transaction', :gate do
    session = connect('proxy/0')
    session.query('CREATE TABLE ledger.users (id INT PRIMARY KEY, name TEXT)',
                  "INSERT INTO ledger.users VALUES (500, '')")
    # The server passes a statement's row changes on in events of 8 KiB.
    batch = [*1..300, 500].map { |id| "(#{id}, REPEAT('n', 60))" }.join(', ')
    expect { session.query('BEGIN', "INSERT INTO ledger.users VALUES #{batch}") }
      .to raise_error(Lab::Connection::Lost, 'ERROR 1062')
    session.query("INSERT INTO ledger.users VALUES (900, '')", 'COMMIT')
    expect(read_after_switchover('SELECT COUNT(*), SUM(id) FROM ledger.users')).to eq([%w[2 1400]])
  end

  it 'generates consecutive IDs, from which an ORM derives those of a batch', :gate do
    first_id, = connect('proxy/0').query(
      'CREATE TABLE ledger.people (id INT AUTO_INCREMENT PRIMARY KEY, name TEXT)',
      "INSERT INTO ledger.people (name) VALUES ('ann'), ('bob'), ('cy')", 'SELECT LAST_INSERT_ID()'
    ).first
    expect(read_after_switchover("SELECT name FROM ledger.people WHERE id = #{first_id} + 1")).to eq([['bob']])
    expect(connect('proxy/0').query("INSERT INTO ledger.people (name) VALUES ('dee')", 'SELECT id FROM ledger.people'))
      .to eq([['1'], ['2'], ['3'], ['4']])
  end

  it 'acknowledges no transaction for whose write set the disk has no room', :gate do
    connect('proxy/0').query('CREATE TABLE ledger.blobs (id INT PRIMARY KEY, content LONGBLOB)',
                             "INSERT INTO ledger.blobs SELECT seq, REPEAT('x', 1000000) FROM ledger.seq_1_to_6")
    # Galera spills a write set of more than 4 MiB to a file of 64 MiB.
    is_acknowledged = Lab::Stalls.new(lab).full_disk(*lab.members, free_kib: 58 << 10) do
      wait('the writer to measure its disk, and to refuse writes if that counts as full') do
        host = monitoring(writer)['host']
        host && host['free_bytes'] < 128 << 20 && (!host['needs_reserve'] || open_members.empty?)
      end
      connect('proxy/0').query('DELETE FROM ledger.blobs')
      true
    rescue Lab::Connection::Lost
      false
    end
    expect(connect('proxy/0').query('SELECT COUNT(*) FROM ledger.blobs')).to eq([[is_acknowledged ? '0' : '6']])
    wait('the agents to notice the space') { lab.members.none? { |member| observation(member)['write_stall'] } }
    # A writer refuses writes until its next poll of the peers, which can take ten seconds.
    sleep 11
    wait('writes to resume') { open_members.one? }
    expect(read_after_switchover('SELECT COUNT(*) FROM ledger.blobs')).to eq([[is_acknowledged ? '0' : '6']])
  end

  it 'refuses writes and locks on a standby, directly and through the reader port', :gate do
    [connect(standbys.first), connect('proxy/0', port: 3308)].each do |session|
      expect(session.query('SELECT COUNT(*) FROM ledger.accounts')).to eq([['1']])
      [insert, 'SELECT id FROM ledger.accounts FOR UPDATE'].each do |statement|
        expect { session.query(statement) }.to raise_error(Lab::Connection::Lost, 'ERROR 1290')
      end
    end
    rows(standbys.first, 'SET GLOBAL read_only = OFF')
    wait('the agent to close the standby again') { open_members == [writer] }
  end

  it 'ends the sessions that hold locks before another member grants the same locks', :gate do
    holder = connect('proxy/0')
    holder.query("SELECT GET_LOCK('migration', 0)", 'BEGIN', 'SELECT id FROM ledger.accounts FOR UPDATE')
    switchover = Thread.new { ctl(writer, 'switchover', '--wait', '1h', limit: 200) }
    wait('the switchover to wait for the transaction') { writer_status(writer)['successor'] }
    second = connect('proxy/0')
    expect(second.query("SELECT #{Lab::MEMBER_NAME}, GET_LOCK('migration', 0)")).to eq([[writer, '0']])
    expect { second.query('SELECT id FROM ledger.accounts FOR UPDATE NOWAIT') }
      .to raise_error(Lab::Connection::Lost, 'ERROR 1205')
    holder.query(insert, 'COMMIT')
    expect(switchover.value).to be_ok
    expect(connect('proxy/0').query("SELECT #{Lab::MEMBER_NAME}, GET_LOCK('migration', 0)"))
      .to match([[satisfy { |name| standbys.include?(name) }, '1']])
    expect { holder.query('SELECT 1') }.to raise_error(Lab::Connection::Lost)
  end

  it 'does not open the next writer while flow control holds back a commit of the old one', :gate do
    session, blocker = connect('proxy/0'), Lab::PersistentClient.new(lab.vm(standbys.last), Lab::SOCKET_CLIENT)
    expect(blocker.query_once('LOCK TABLES ledger.entries WRITE')).to be_truthy
    commits = Thread.new { loop { session.query(insert) } rescue $ERROR_INFO }
    wait('flow control') do
      raise "the commits ended before flow control began: #{commits.value}" unless commits.alive?

      # Every commit passes through the queue, so it must also stay there.
      seqno = wsrep(writer, 'last_committed')
      sleep 0.5
      wsrep(writer, 'local_send_queue').to_i.positive? && wsrep(writer, 'last_committed') == seqno
    end
    switchover = Thread.new { ctl(writer, 'switchover', standbys.first, '--wait', '1s', limit: 200) }
    wait('the writer to wait for the commit') do
      log(writer, 'galera-agent/galera-agent.log').include?('is still committing')
    end
    expect(open_members).to eq([writer])
    blocker.close
    expect(switchover.value).to be_ok
  ensure
    blocker&.close
    [commits, switchover].each { |thread| thread&.join }
  end

  it 'ends a slow CREATE TABLE ... SELECT for a switchover, like any other transaction', :gate do
    session = connect('proxy/0')
    copy = Thread.new do
      session.query(
        'CREATE TABLE ledger.copy (id INT PRIMARY KEY) SELECT seq + SLEEP(1) AS id FROM ledger.seq_1_to_900'
      ) rescue Lab::Connection::Lost
    end
    wait('the copy to run') { rows(writer, 'SHOW PROCESSLIST').flatten.include?('User sleep') }
    expect(ctl(writer, 'switchover', '--wait', '1s', limit: 200)).to be_ok
    expect(lab.members.flat_map { |member| rows(member, "SHOW TABLES FROM ledger LIKE 'copy'") }).to eq([])
  ensure
    lab.sql(writer, "KILL USER 'client'")
    copy&.join
  end

  # The agent looks for a mark of Galera in grastate.dat, which a FIFO cannot deliver.
  it 'ends such a statement although a read from the disk of the writer hangs', :gate do
    session, file = connect('proxy/0'), data_path(writer, 'grastate.dat')
    statement = 'CREATE TABLE ledger.copy (id INT PRIMARY KEY) SELECT seq + SLEEP(1) AS id FROM ledger.seq_1_to_900'
    copy = Thread.new { session.query(statement) rescue Lab::Connection::Lost }
    wait('the copy to run') { rows(writer, 'SHOW PROCESSLIST').any? { |row| row[6] == 'User sleep' && row[5] != '0' } }
    Lab::ResourceFaults.new(lab).hung_file(writer, file) do
      request = { draining: true, operation_id: SecureRandom.uuid, grace_ms: 0 }
      wait('the next writer', 30) do
        http(writer, '/v1/drain-clients', method: 'POST', body: request)
        standbys.include?(served_by('proxy/0'))
      end
    end
    expect(connect('proxy/0').query("SHOW TABLES FROM ledger LIKE 'copy'")).to eq([])
  ensure
    lab.sql(writer, "KILL USER 'client'")
    copy&.join
  end

  it 'disconnects no client while a switchover waits for an import, and keeps serving when it gives up', :gate do
    session, import = connect('proxy/0'), Lab::PersistentClient.new(lab.vm(writer), Lab::SOCKET_CLIENT)
    import.query_once('LOCK TABLES ledger.accounts WRITE')
    expect(ctl(writer, 'switchover', '--wait', '1s', limit: 200))
      .to have_attributes(status: 1, err: include('no member took over'))
    expect([session.query(insert, "SELECT #{Lab::MEMBER_NAME}"), served_by('proxy/1')]).to eq([[[writer]], writer])
  ensure
    import&.close
  end

  it 'switches over while the temporary directory of the writer is full', :gate do
    Lab::ResourceFaults.new(lab).full_tmp_dir([writer]) do
      expect(ctl(standbys.first, 'switchover', standbys.first, limit: 200)).to be_ok
      expect([served_by('proxy/0'), open_members]).to eq([standbys.first, [standbys.first]])
    end
  end

  it 'commits no application write in read-only mode, also when the writer changes', :gate do
    switch_on, switch_off = GuidePage.new('how-to/operate/read-only.md').blocks.map { |block| block.code.split.drop(1) }
    count = -> { connect('proxy/0').query('SELECT COUNT(*) FROM ledger.entries') }
    # These clients bypass the proxies, and so would find a member that opens for a moment.
    client = Lab::LedgerWriter.new(lab, lab.members, user: 'client', password: 'secret', ledger: ledger).start
    expect(ctl(standbys.first, *switch_on, limit: 200)).to have_attributes(ok?: true, out: include('is read-only'))
    final_count = count.call
    expect { connect('proxy/1').query(insert) }.to raise_error(Lab::Connection::Lost, 'ERROR 1290')
    wait('status to show the mode') { ctl(writer, 'status').text.match?(/HEALTHY.*Writer: READ-ONLY/) }

    expect(ctl(writer, 'switchover', limit: 200)).to be_ok
    lab.kill(current_writer)
    wait_healthy
    expect([current_writer, open_members, count.call]).to match([be_truthy, [], final_count])

    session = connect('proxy/0')
    expect(ctl(writer, *switch_off, limit: 200)).to be_ok
    session.query(insert)
    client.wait_for_writes
    expect_nothing_lost
  ensure
    client&.stop
    ctl(writer, 'read-only', 'off')
  end

  it 'begins read-only mode while a reader locks the writer record', :gate do
    rows(writer, "GRANT SELECT ON mariadb_galera.* TO 'client'")
    connect(writer).query('BEGIN', 'SELECT * FROM mariadb_galera.writer LOCK IN SHARE MODE')
    expect(ctl(writer, 'read-only', 'on', limit: 200)).to be_ok
    expect { connect('proxy/1').query(insert) }.to raise_error(Lab::Connection::Lost, 'ERROR 1290')
  ensure
    lab.sql(writer, "KILL USER 'client'")
    ctl(writer, 'read-only', 'off')
  end

  # Covers: H17
  it 'sends no client to a standby while galera-proxy hangs', :gate do
    Lab::ResourceFaults.new(lab).hung_process('proxy/0', 'galera-proxy') do
      expect(ctl(writer, 'switchover', standbys.first, limit: 200)).to be_ok
      # The watchdog may have had galera-proxy restarted by now.
      expect([served_by('proxy/0'), served_by('proxy/1')]).to match([be_nil.or(eq(standbys.first)), standbys.first])
    end
    current_writer
    Lab::ResourceFaults.new(lab).hung_process('proxy/0', 'galera-proxy') do
      wait('the health check to fail') { health('proxy/0').end_with?('503') }
    end
  end

  it 'closes the connections of busy clients in a switchover, instead of rejecting their statements' do
    errors = Array.new(40) do |n|
      session = connect(proxies[n % 2])
      # The lock keeps the session from being ended as idle.
      session.query("DO GET_LOCK('busy #{n}', 0)")
      Thread.new do
        loop { session.query('SELECT id, SLEEP(0.01) FROM ledger.accounts') }
      rescue Lab::Connection::Lost => e
        e.message
      end
    end
    expect(ctl(writer, 'switchover', limit: 200)).to be_ok
    expect(errors.map(&:value).tally).not_to include('ERROR 1047')
  end

  it 'begins read-only mode despite a query that looks like DDL' do
    session = connect('proxy/0')
    disguised = 'SET STATEMENT /* FOR ALTER */ sql_big_selects = 1 FOR SELECT SLEEP(180)'
    query = Thread.new { session.query(disguised) rescue Lab::Connection::Lost }
    wait('the query to run') { rows(writer, 'SHOW PROCESSLIST').flatten.include?('User sleep') }
    expect(ctl(writer, 'read-only', 'on', limit: 200)).to be_ok
    expect { connect('proxy/1').query(insert) }.to raise_error(Lab::Connection::Lost, 'ERROR 1290')
  ensure
    ctl(writer, 'read-only', 'off')
    query&.join
  end

  it 'fails over while readers lock the writer record' do
    rows(writer, "GRANT SELECT ON mariadb_galera.* TO 'client'")
    wait_healthy
    lock = 'BEGIN; SELECT * FROM mariadb_galera.writer LOCK IN SHARE MODE; DO SLEEP(5)'
    # Each reader reconnects as soon as its session is ended.
    readers = (standbys * 4).map do |member|
      Thread.new do
        loop do
          connect(member).query(*lock.split('; '))
        rescue Lab::Connection::Lost
          next
        end
      end
    end
    wait('the locks') { standbys.all? { |member| rows(member, 'SHOW PROCESSLIST').flatten.include?('User sleep') } }
    lab.isolate(writer)
    wait('a standby to serve', 20) { standbys.include?(served_by('proxy/0')) }
  ensure
    readers&.each(&:kill)
  end

  it 'undoes a manual read_only, and logs the command that stops writes' do
    rows(writer, 'SET GLOBAL read_only = ON')
    wait('the reason') do
      log(writer, 'galera-agent/galera-agent.log').match?(/writer.closed .*galera-ctl read-only on/)
    end
    wait('a writer') { open_members.one? }
  end

  it 'lets each schema change finish on all members when the writer changes during a migration' do
    is_done = false
    migration = Thread.new do
      until is_done
        begin
          session = connect('proxy/0')
          until is_done
            session.query("/* migration */ CREATE TABLE ledger.t#{name = SecureRandom.hex(4)} (id INT PRIMARY KEY)",
                          "ALTER TABLE ledger.t#{name} ADD c INT")
          end
        rescue Lab::Connection::Lost
          retry
        end
      end
    end
    restarts = start_modes_during { 6.times { expect(ctl(current_writer, 'switchover', limit: 200)).to be_ok } }
    expect(restarts).to eq([])
    is_done = true
    migration.join
    columns = lab.members.map do |member|
      rows(member,
           'SET wsrep_sync_wait = 1; SELECT COUNT(*) FROM ledger.accounts; ' \
           "SELECT table_name, column_name FROM information_schema.columns WHERE table_schema = 'ledger' ORDER BY 1, 2")
    end
    expect(columns.flatten(1).tally.reject { |_, count| count == 3 }).to eq({})
  ensure
    is_done = true
  end

  it 'keeps serving while it rolls back a large transaction for a switchover' do
    batch = connect('proxy/0')
    batch.query('CREATE TABLE ledger.batch (id INT PRIMARY KEY, v BIGINT, KEY (v))',
                'INSERT INTO ledger.batch VALUES (0, 0)')
    statement = Thread.new do
      batch.query(
        'INSERT INTO ledger.batch SELECT seq, CRC32(seq) FROM ledger.seq_1_to_100000000'
      ) rescue Lab::Connection::Lost
    end
    wait('the transaction to be large') do
      value(writer, 'SELECT MAX(trx_rows_modified) FROM information_schema.INNODB_TRX').to_i > 200_000
    end
    switchover = Thread.new { ctl(writer, 'switchover', '--wait', '1s', limit: 400) }
    wait('the rollback') do
      value(writer, "SELECT COUNT(*) FROM information_schema.INNODB_TRX WHERE trx_state = 'ROLLING BACK'") == '1'
    end
    expect(writer_status(writer)).to include('phase' => 'open', 'awaited_rows' => be_positive)
    expect(switchover.value).to be_ok
  ensure
    statement&.join
  end

  it 'ends a session that is inside a routine of the local administrator' do
    rows(writer, 'CREATE PROCEDURE ledger.pause() DO SLEEP(600)')
    session = connect(writer)
    call = Thread.new { session.query('CALL ledger.pause()') rescue Lab::Connection::Lost }
    running = -> { value(writer, "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE STATE = 'User sleep'") }
    wait('the routine to run') { running.call == '1' }
    expect(ctl(writer, 'switchover')).to be_ok
    expect(running.call).to eq('0')
  ensure
    call&.join
  end

  it 'keeps one writer when each proxy loses a different member', :gate do
    term = writer_status(writer)['term']
    lab.cut_link('proxy/0', standbys.first)
    lab.cut_link('proxy/1', writer)
    wait('proxy/1 to fail its health check') { health('proxy/1') == 'no writer 503' }
    expect([served_by('proxy/0'), served_by('proxy/1'), open_members, writer_status(writer)['term']])
      .to eq([writer, nil, [writer], term])
  end

  it 'serves no client through a proxy that loses the writer and the other proxy', :gate do
    [writer, 'proxy/0'].each { |other| lab.cut_link('proxy/1', other) }
    wait('proxy/1 to fail its health check') { health('proxy/1') == 'no writer 503' }
    expect([served_by('proxy/0'), served_by('proxy/1'), open_members]).to eq([writer, nil, [writer]])
    lab.heal
    wait('proxy/1 to serve again') { served_by('proxy/1') == writer }
  end

  # Covers: H17
  it 'keeps the sessions of the writer while its agent and supervisor are restarted', :gate do
    session = connect('proxy/0').tap { |it| it.query('BEGIN', insert) }
    lab.monit(writer, 'stop', 'galera-agent')
    wait('the proxy to notice') do
      log('proxy/0', 'proxy/haproxy.log').lines.grep(%r{members/#{writer.tr('/', '-')} is (UP|DOWN)}).last
        &.include?('DOWN')
    end
    expect(served_by('proxy/0')).to eq(writer)
    lab.exec(writer, 'pkill', '-KILL', '-x', 'galera-start')
    lab.monit(writer, 'start', 'galera-agent')
    wait('the agent and the supervisor to be back') { writer_status(writer)['candidacy'] && supervisor(writer) }
    expect(session.query('COMMIT', "SELECT #{Lab::MEMBER_NAME}")).to eq([[writer]])
  end

  it 'kills a writer that loses quorum while its agent hangs, before it can rejoin', :gate do
    server, session = lab.mariadbd(writer), connect(writer)
    suspend_agent(writer)
    standbys.each { |standby| lab.cut_link(writer, standby) }
    wait('another writer') { standbys.include?(served_by('proxy/0')) }
    expect { session.query('SELECT COUNT(*) FROM ledger.entries') }.to raise_error(Lab::Connection::Lost)
    wait('the old writer to notice') do
      lab.mariadbd(writer) != server || wsrep(writer, 'cluster_status') == 'non-Primary'
    end
    lab.heal
    wait('the old writer to exit') { lab.mariadbd(writer) != server }
    events = log(writer, 'mariadb/mariadb.err.log').lines.grep(/ERROR|Server status change/).last(12)
    expect(log(writer, 'mariadb/mariadb.err.log')).to include('writer.killed'), events.join
  end

  # Covers: H1, H8
  it 'moves the role to a member that a proxy reaches, but not in maintenance mode and not back' do
    expect(ctl(writer, 'maintenance', 'on', '--reason', 'test')).to be_ok
    proxies.each { |proxy| lab.cut_link(proxy, writer) }
    lab.cut_link('proxy/0', standbys.first)
    lab.cut_link('proxy/1', standbys.first)
    wait('status to report the writer as unreached') do
      ctl(writer, 'status').text.include?("no proxy reaches #{writer}")
    end
    expect(open_members).to eq([writer])
    expect(ctl(writer, 'maintenance', 'off', '--force')).to be_ok
    wait('the role to move') { served_by('proxy/0') == standbys.last }
    lab.heal
    wait('the old writer to have lasting contact') { writer_status(writer)['proxy_contact'] == 'lasting' }
    expect(open_members).to eq([standbys.last])
  end

  it 'keeps a draining proxy serving until BOSH DNS has had time to drop it' do
    drain = Thread.new { lab.drain('proxy/0') }
    wait('the DNS health check to fail') { !lab.exec('proxy/0', '/var/vcap/jobs/proxy/bin/dns/healthy').ok? }
    expect(served_by('proxy/0')).to eq(writer)
    expect(drain.value).to eq("0\n")
    expect(log('proxy/0', 'proxy/drain.log')[/HAProxy exited after (\d+)/, 1].to_i).to be >= 25
  ensure
    drain&.join
    lab.start('proxy/0')
  end

  it 'reports a cluster without a writer as down' do
    standbys.each { |standby| suspend_agent(standby) }
    # The agent's claim waits for this lock.
    lock = Lab::PersistentClient.new(lab.vm(writer), Lab::SOCKET_CLIENT)
    lock.query('BEGIN; SELECT term FROM mariadb_galera.writer FOR UPDATE; DO 1')
    lab.exec(writer, 'rm', '/var/vcap/sys/run/mariadb/writer')
    wait('status to report the outage') { ctl(writer, 'status').text.match?(/DOWN.*no writer/) }
    wait('the metric to report it') { metrics(writer).include?("mariadb_galera_has_writer 0\n") }
    lock.close
    current_writer([writer])
  ensure
    lock&.close
  end

  it 'runs scheduled events on the writer only, and on the new one after a switchover' do
    rows(writer, "GRANT EVENT ON ledger.* TO 'client'")
    connect('proxy/0').query('CREATE EVENT ledger.tick ON SCHEDULE EVERY 1 SECOND DO INSERT INTO ledger.entries ' \
                             "VALUES (CONCAT('tick ', #{Lab::MEMBER_NAME}, ' ', UUID()))")
    ran_on = lambda do
      rows(writer, "SELECT DISTINCT SUBSTRING(note, 6, 7) FROM ledger.entries WHERE note LIKE 'tick %'").flatten
    end
    wait('the event to run') { ran_on.call == [writer] }
    expect(ctl(writer, 'switchover', standbys.last)).to be_ok
    wait('the event to run on the new writer') { ran_on.call.sort == [writer, standbys.last].sort }
    expect(lab.members.select { |member| value(member, 'SELECT @@event_scheduler') == 'ON' }).to eq([standbys.last])
  ensure
    lab.sql(writer, 'DROP EVENT IF EXISTS ledger.tick')
  end

  it 'elects a writer again after the record was dropped' do
    rows(writer, 'DROP TABLE mariadb_galera.writer')
    wait('a new record') { lab.sql(writer, 'SELECT term FROM mariadb_galera.writer').out == "1\n" }
    connect('proxy/0').query(insert) if current_writer
  end

  it 'moves the role away from a writer that rejects queries' do
    rows(writer, 'SET GLOBAL wsrep_reject_queries = ALL')
    wait('another writer') { standbys.include?(served_by('proxy/0')) }
  ensure
    rows(writer, 'SET GLOBAL wsrep_reject_queries = NONE')
  end
end
