# frozen_string_literal: true

require_relative '../../ci/lab.d/resource_faults'
require_relative 'support/backup_helpers'
require_relative 'support/client_load'
require_relative 'support/writer_helpers'

# Each example loses data or gets a wrong answer on Debian's servers.
RSpec.describe 'what an application reads on the patched servers', :gate, :patched, type: :cluster do
  include BackupHelpers
  include WriterHelpers
  properties = { 'mariadb.seeded_users.client.may_create' => %w[triggers], 'backup.schedule' => '',
                 'backup.verify_schedule' => '' }
  ClusterSpec.with_lab(self, 'defects', ops: Lab::OpsFiles.default('backup', 'backup-binlogs'),
                       properties: ClusterSpec::CLIENT_PROPERTIES.merge(BackupHelpers::SHARE, properties))

  before { @writer = current_writer }
  after { lab.members.each { |member| lab.sql(member, "KILL USER 'client'") } }

  attr_reader :writer

  def standbys = lab.members - [writer]
  def application(*statements) = connect('proxy/0').tap { |session| session.query('USE ledger', *statements) }
  def servers = lab.members.map { |member| lab.mariadbd(member) }

  it 'has all or nothing of a transaction in one query that DDL has aborted' do
    migration = application('CREATE TABLE steps (id INT PRIMARY KEY)')
    text = 'BEGIN; INSERT INTO ledger.steps VALUES (1); DO SLEEP(60); INSERT INTO ledger.steps VALUES (2); COMMIT'
    client = Thread.new do
      Lab::Connection.send_together(lab, lab.address('proxy/0'), text, user: 'client', password: 'secret',
                                    timeout: 90)
    end
    wait('the sleep') { rows(writer, 'SHOW PROCESSLIST').flatten.include?('User sleep') }
    migration.query("ALTER TABLE steps COMMENT 'changed'")
    expect([client.value, read_after_switchover('SELECT id FROM ledger.steps')]).to eq([false, []])
  end

  it 'has the rows that follow ROLLBACK TO SAVEPOINT, and keeps those before a duplicate that IGNORE drops' do
    session = application('CREATE SEQUENCE saved NOCACHE', 'CREATE TABLE kept (id INT PRIMARY KEY, n INT)')
    expect do
      ['DO NEXTVAL(saved)', 'CREATE TEMPORARY TABLE draft (id INT PRIMARY KEY)'].each_with_index do |statement, id|
        session.query('BEGIN', statement, 'SAVEPOINT a', 'INSERT INTO kept VALUES (9, NEXTVAL(saved))', 'ROLLBACK TO a',
                      "INSERT INTO kept VALUES (#{id}, 0)", 'COMMIT')
      end
    end.not_to(change { servers })
    session.query('CREATE TABLE twice (PRIMARY KEY (id), n INT NOT NULL) SELECT seq id, seq DIV 2 n FROM seq_0_to_999',
                  'CREATE TABLE once (n INT PRIMARY KEY) IGNORE SELECT n FROM twice',
                  'ALTER IGNORE TABLE twice DROP PRIMARY KEY, ADD PRIMARY KEY (n)')
    counts = %w[once twice].map { |table| "SELECT COUNT(*) FROM ledger.#{table}" }
    expect(session.query(*counts)).to eq([%w[500], %w[500]])
    expect(read_after_switchover('SELECT id FROM ledger.kept', *counts)).to eq([%w[0], %w[1], %w[500], %w[500]])
  end

  it 'gets no value of a sequence twice' do
    uses = { 'undone' => ['BEGIN', 'DO NEXTVAL(undone)', 'ROLLBACK'],
             'cached' => ['BEGIN', 'DO NEXTVAL(cached)', 'ROLLBACK', 'DO NEXTVAL(cached)'],
             'triggered' => ['UPDATE watched SET n = n + 1'], 'unfinished' => ['BEGIN', 'DO NEXTVAL(unfinished)'] }
    session = application(*(uses.keys - ['cached']).map { |name| "CREATE SEQUENCE #{name} NOCACHE" })
    session.query('CREATE SEQUENCE cached INCREMENT BY 0', 'CREATE TABLE watched (n INT PRIMARY KEY) SELECT 1 n',
                  'CREATE TABLE audit (id INT PRIMARY KEY DEFAULT NEXTVAL(triggered))',
                  'CREATE TRIGGER audited AFTER UPDATE ON watched FOR EACH ROW INSERT INTO audit VALUES ()')
    last = uses.map { |name, statements| session.query(*statements, "SELECT LASTVAL(#{name})").dig(0, 0).to_i }
    following = read_after_switchover(*uses.keys.map { |name| "SELECT NEXTVAL(ledger.#{name})" }).flatten.map(&:to_i)
    expect(following).to match(last.map { |value| be > value })
  end

  it 'finds a restored sequence above the restored rows' do
    *, archiver = lab.members
    @writer = lab.members.first.tap { |member| expect_success(ctl(member, 'switchover', member, limit: 200)) }
    application('CREATE SEQUENCE restored NOCACHE',
                *%w[ahead tickets later].map { |table| "CREATE TABLE #{table} (id INT PRIMARY KEY)" })
    wait('the first backup') { backup_status(writer)['backups']&.any? }
    wait('only a standby to archive') do
      lab.members.select { |member| backup_status(member).dig('archive_state', 'type') == 'archiving' } == [archiver]
    end
    draw = ->(table) { Thread.new(application) { |it| it.query("INSERT INTO #{table} VALUES (NEXTVAL(restored))") } }
    # Two commits queue up on the writer behind the row in `ahead`, so that the archiver applies them in parallel. There
    # the second overtakes the first, which then finds the sequence already advanced.
    clients = with_tables_locked(writer => 'ahead', archiver => 'tickets') do
      rows(archiver, 'INSERT INTO ledger.ahead VALUES (1)')
      first = draw.call('tickets')
      wait('the first applier') { rows(archiver, 'SHOW PROCESSLIST').join.include?('Waiting for table metadata lock') }
      second = draw.call('later')
      wait('the second applier') { value(archiver, 'SELECT next_not_cached_value FROM ledger.restored') == '3' }
      [first, second]
    end
    clients.each(&:join)
    target = wait('the first commit to be archived') { backup(writer, 'transactions').out[/^(\d+) .*\.tickets /, 1] }
    dump = backup(writer, 'dump', '--database', 'ledger', '--to-transaction', target).out
    expect(dump).to match(/`tickets` VALUES\s*\(1\);/)
    expect(dump[/SETVAL\(`restored`, (\d+)/, 1].to_i).to be > 1
  end

  # Keeps each member from applying writes to its table while the block runs.
  def with_tables_locked(tables)
    admins = tables.map do |member, table|
      admin = Lab::PersistentClient.new(lab.vm(member), Lab::SOCKET_CLIENT)
      admin.tap { admin.query_once("SET wsrep_sync_wait = 1; SELECT 1; LOCK TABLE ledger.#{table} READ") }
    end
    yield
  ensure
    admins&.each(&:close)
  end

  it 'finds no child of a parent that was deleted while ALTER TABLE copied the children' do
    migration = application(
      'CREATE TABLE parent (id INT PRIMARY KEY) SELECT seq id FROM seq_1_to_3000',
      'CREATE TABLE child (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES parent (id) ON DELETE CASCADE)',
      'INSERT INTO child SELECT id FROM parent'
    )
    is_done = false
    # Without a wait for locks, a client arrives at every moment of the ALTER TABLE.
    clients = Array.new(3) do
      Thread.new(application('SET lock_wait_timeout = 0')) do |session|
        until is_done
          delete = ['BEGIN', "DELETE FROM parent WHERE id = #{rand(1..3000)}", 'DO SLEEP(0.02)', 'COMMIT']
          session.query(*delete) rescue session.query('ROLLBACK')
        end
      end
    end
    40.times { migration.query('ALTER TABLE child FORCE, ALGORITHM = COPY', 'DO SLEEP(RAND() / 20)') }
    is_done = true
    clients.each(&:join)
    counts = %w[parent child].map { |table| "SELECT COUNT(*) FROM ledger.#{table}" }
    parents, children = migration.query(*counts)
    expect(parents.first.to_i).to be < 3000
    expect([children, *read_after_switchover(*counts)]).to all(eq(parents))
  ensure
    is_done = true
  end

  it 'finds its procedure after a crash that followed OPTIMIZE of the system tables' do
    crashed = standbys.first
    rows(writer, 'CREATE PROCEDURE ledger.kept() SELECT 7; GRANT EXECUTE ON ledger.* TO client; ' \
                 'CREATE PROCEDURE ledger.brief() DO 1; DROP PROCEDURE ledger.brief')
    # This takes a checkpoint. The reads then use up transaction IDs that Aria does not log.
    rows(crashed, "SET GLOBAL aria_checkpoint_interval = 30; #{'SELECT COUNT(name) FROM mysql.proc;' * 1000}")
    expect(rows(writer, 'OPTIMIZE TABLE mysql.proc').join).to include("doesn't support optimize")
    write(writer, 'after OPTIMIZE')
    expect_nothing_lost
    lab.kill(crashed)
    wait('the role to move to the restarted member') { ctl(writer, 'switchover', crashed, limit: 200).ok? }
    expect(rows(crashed, 'CHECK TABLE mysql.proc EXTENDED').map(&:last)).to eq(['OK'])
    expect(application.query("SHOW PROCEDURE STATUS LIKE 'kept'").map { |row| row[1] }).to eq(['kept'])
  end

  it "sees no other account's lock names" do
    rows(writer, "CREATE OR REPLACE USER neighbor IDENTIFIED BY 'secret'")
    neighbor = Lab::Connection.new(lab, lab.address('proxy/0'), user: 'neighbor', password: 'secret', timeout: 30)
    neighbor.query("DO GET_LOCK('theirs', 0)")
    names = "SELECT table_schema FROM information_schema.METADATA_LOCK_INFO WHERE lock_type = 'User lock' ORDER BY 1"
    expect(application("DO GET_LOCK('own', 0)").query(names)).to eq([%w[own]])
    expect(rows(writer, names)).to include(%w[own], %w[theirs])
  ensure
    neighbor&.close
  end

  it 'reads the status of Galera while another session reads it too' do
    query = "SHOW GLOBAL STATUS WHERE variable_name IN ('wsrep_incoming_addresses', 'wsrep_gcomm_uuid')"
    own, other = Array.new(2) { connect(writer) }
    expected = own.query(query)
    # The server pauses at each value, as it may on a busy machine.
    reader = Thread.new { Array.new(300) { own.query("#{query} AND NOT SLEEP(LENGTH(variable_name) / 10000)") } }
    other.query(query) while reader.alive?
    expect([expected.size, reader.value.uniq]).to eq([2, [expected]])
  end

  it 'gets one checksum for a table with a generated column, whatever was read before' do
    # These columns move the generated column's NULL bit into the second byte of the row.
    padding = Array.new(8) { |n| "p#{n} INT" }.join(', ')
    session = application("CREATE TABLE summed (id INT PRIMARY KEY, n INT, #{padding}, g VARCHAR(99) AS (n) STORED)",
                          'INSERT INTO summed (id, n) SELECT seq, seq FROM seq_1_to_30')
    sums = ['DO 1', 'SELECT * FROM summed', 'UPDATE summed SET n = n'].flat_map do |statement|
      session.query(statement)
      session.query('CHECKSUM TABLE summed')
    end
    on_standby = rows(standbys.first, 'SET wsrep_sync_wait = 15; DO 1; CHECKSUM TABLE ledger.summed')
    expect(sums.uniq).to eq(on_standby)
  end

  it 'gets no answer from a writer that was replaced while it was frozen' do
    application('CREATE TABLE frozen (id INT PRIMARY KEY)')
    stale = { connect(writer) => 'SELECT * FROM ledger.frozen', connect(writer) => 'DELETE FROM ledger.frozen',
              connect(writer) => "SELECT GET_LOCK('frozen', 0)" }
    lab.exec(writer, 'pkill', '-STOP', '-x', 'mariadbd|galera-agent|galera-watchdog')
    standbys.each { |standby| lab.cut_link(writer, standby) }
    wait('the next writer') { standbys.include?(served_by('proxy/0')) }
    application('INSERT INTO frozen VALUES (1)')
    answers = stale.map { |session, query| Thread.new { session.query(query) rescue :none } }
    lab.exec(writer, 'pkill', '-CONT', '-x', 'mariadbd')
    expect(answers.map(&:value)).to all(eq(:none))
  ensure
    lab.exec(writer, 'pkill', '-CONT', '-x', 'mariadbd|galera-agent|galera-watchdog')
    lab.heal
    wait_healthy
  end
end
