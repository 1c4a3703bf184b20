# frozen_string_literal: true

require_relative '../../ci/lab.d/resource_faults'
require_relative 'support/one_sided_ddl'

RSpec.describe 'a fault of one machine', :patched, type: :cluster do
  include OneSidedDdl
  ClusterSpec.with_lab(self, 'local', ops: ClusterSpec::DEFAULT,
                       properties: ClusterSpec::CLIENT_PROPERTIES.merge('mariadb.gcache_size' => '64M'))

  def faults = Lab::ResourceFaults.new(lab)
  def all_quarantines = lab.members.flat_map { |member| quarantines(member) }

  # Returns whether the row was acknowledged.
  def insert_note(session)
    note = SecureRandom.hex(8)
    session.query("INSERT INTO ledger.entries VALUES ('#{note}')")
    ledger << note
  rescue Lab::Connection::Lost
    false
  end

  # Leaves the writer without file descriptors at the moment when its binary log is full. Returns a session on it.
  def fail_binlog_switch
    session = connect(writer).tap { |it| insert_note(it) }
    rows(writer, 'SET GLOBAL max_binlog_size = 4096')
    faults.no_file_descriptors(writer, 'mariadbd') { 30.times.all? { insert_note(session) } }
    session
  end

  def expect_ledger_after_switchover
    expect(ledger - read_after_switchover('SELECT note FROM ledger.entries').flatten).to eq([])
  end

  it 'restarts a writer that cannot switch its binary log, and loses no commit', :gate do
    session = fail_binlog_switch
    20.times { insert_note(session) }
    expect_ledger_after_switchover
    expect(log(writer, Lab::LogTail::SERVER)).to include('Stopping after a local fault')
    expect([all_quarantines, ctl(writer, 'status').ok?]).to eq([[], true])
  end

  it 'takes the role from a writer that commits without replicating, and keeps its rows', :gate do
    seqno = wsrep(writer, 'last_committed')
    expect { sleep 8 }.not_to(change { wsrep(writer, 'last_committed') }.from(seqno))
    # Debian's server goes on without its binary log.
    lab.with_program_wrapper(writer, 'mariadbd', %(exec -a "$0" #{lab.series.usr}/sbin/mariadbd "$@")) do
      lab.restart(writer)
      wait('the role to return') { ctl(writer, 'switchover', writer, limit: 200).ok? }
      suspend_agent(writer)
      fail_binlog_switch.query('INSERT INTO ledger.orders VALUES (0, 1, 1)')
    ensure
      resume_agent(writer)
    end
    wait('the next writer') { standbys.include?(served_by('proxy/0')) }
    wait_healthy
    expect(status_text).to match(/Differs: .*unreplicated commits/)
    expect(ctl(writer, 'switchover', writer).text).to include('--accept-differences')
    expect(value(writer, 'SELECT COUNT(*) FROM ledger.orders WHERE id = 0')).to eq('1')
    repair(writer, from: standbys.first)
    wait_no_differences
  end

  it 'keeps standbys whose temporary directories are full', :gate do
    rows(writer, 'CREATE OR REPLACE TABLE ledger.documents (id INT PRIMARY KEY, v LONGBLOB)')
    faults.full_tmp_dir(standbys) do
      expect(error_of("INSERT INTO ledger.documents VALUES (1, REPEAT('x', 100000))")).to be_nil
      standbys.each { |member| wait("#{member} to apply the row") { has_applied?(member, 'documents') } }
    end
    expect(read_after_switchover('SELECT LENGTH(v) FROM ledger.documents')).to eq([%w[100000]])
  end

  def has_applied?(member, table) = lab.sql(member, "SELECT COUNT(*) FROM ledger.#{table}").out.to_i == 1

  it 'lets no standbys outvote the writer over a table that they cannot open', :gate do
    rows(writer, 'CREATE OR REPLACE TABLE ledger.unopened (id INT PRIMARY KEY)')
    session, servers = connect('proxy/0'), standbys.map { |member| lab.mariadbd(member) }
    # These sessions close the table once nothing can open it again, as the agents' scans do.
    admins = standbys.map { |member| Lab::PersistentClient.new(lab.vm(member), Lab::SOCKET_CLIENT) }
    admins.each { |admin| admin.query_once('SET wsrep_sync_wait = 1; SELECT * FROM ledger.unopened') }
    faults.no_file_descriptors(standbys.first, 'mariadbd') do
      faults.no_file_descriptors(standbys.last, 'mariadbd') do
        admins.each { |admin| admin.query_once('FLUSH LOCAL TABLES ledger.unopened') }.each(&:close)
        session.query('INSERT INTO ledger.unopened VALUES (1)')
        wait('the standbys to stop') { (standbys.map { |member| lab.mariadbd(member) } & servers).empty? }
      end
    end
    wait_healthy(limit: 200)
    expect([read_after_switchover('SELECT id FROM ledger.unopened'), all_quarantines]).to eq([[%w[1]], []])
  end

  # The handler's error number for this name equals EDQUOT.
  it 'takes no ordinary error of DDL for a shortage', :gate do
    servers = lab.members.map { |member| lab.mariadbd(member) }
    table = "ledger.#{'x' * 60} (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES ledger.orders (id))"
    expect([error_of("CREATE TABLE #{table}"), insert_note(connect('proxy/0'))]).to match([/ERROR/, be_truthy])
    expect_nothing_lost
    expect(lab.members.map { |member| lab.mariadbd(member) }).to eq(servers)
  end

  { 'both standbys' => :standbys, 'the writer' => :writer, 'all members' => :members }.each do |who, method|
    it "recovers without an operator if DDL finds no inodes on #{who}", gate: method == :standbys do
      short = Array(send(method))
      session = connect('proxy/0').tap { |it| insert_note(it) }
      # The agents would take these members out before the statement.
      lab.members.each { |member| suspend_agent(member) }
      is_acknowledged = without_inodes(short) do
        created = session.query('CREATE OR REPLACE TABLE ledger.created (id INT PRIMARY KEY)') rescue nil
        short.each { |member| wait("#{member} to leave") { !synced?(member) } }
        created
      ensure
        lab.members.each { |member| resume_agent(member) }
      end
      wait_healthy(limit: 240)
      query = "SET wsrep_sync_wait = 15; SHOW TABLES FROM ledger LIKE 'created'"
      tables = lab.members.map { |member| rows(member, query) }
      expect(tables).to all(eq(is_acknowledged ? [%w[created]] : tables.first))
      expect_ledger_after_switchover
    ensure
      lab.sql(current_writer, 'DROP TABLE IF EXISTS ledger.created')
    end
  end

  def members = lab.members

  def without_inodes(short, &block)
    short.empty? ? yield : faults.no_inodes(short.first) { without_inodes(short.drop(1), &block) }
  end
end
