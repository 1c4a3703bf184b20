# frozen_string_literal: true

require_relative 'support/client_load'
require_relative 'support/writer_helpers'

RSpec.describe 'the GTIDs that a replica sees', :patched, type: :cluster, order: :defined do
  include WriterHelpers
  without_gtids = ClusterSpec::CLIENT_PROPERTIES.merge('mariadb.binlog.gtid_mode' => false)
  ClusterSpec.with_lab(self, 'gtids', ops: ClusterSpec::DEFAULT, properties: without_gtids, rebuild_on_failure: false)

  # Commits a row, and returns the sequence number that all of `members` have logged for it.
  def next_sequence(members = lab.members)
    write(current_writer(members), SecureRandom.hex(8))
    position = 'SET wsrep_sync_wait = 1; SELECT @@gtid_binlog_pos'
    logged = members.map { |member| value(member, position)[/\b0-1-(\d+)/, 1] }
    expect(logged).to all(eq(logged.first))
    Integer(logged.first)
  end

  it 'become equal by a rolling deploy, on a cluster that has run without them' do
    write(current_writer, 'before')
    # A bootstrap continues from the member's binlog, which also counts its local statements.
    lab.members.each { |member| rows(member, "SET wsrep_on = OFF; #{'FLUSH STATUS;' * 100}") }
    crash_and_bootstrap
    counters = lab.members.map { |member| value(member, 'SET wsrep_sync_wait = 1; SELECT WSREP_LAST_SEEN_GTID()') }
    expect(counters.uniq.size).to be > 1

    lab.deploy(properties: ClusterSpec::CLIENT_PROPERTIES)
    before = next_sequence
    expect(ctl(0, 'switchover')).to be_ok
    expect(next_sequence).to be > before
  end

  it 'stay equal if the last statement before a bootstrap was not logged' do
    before = next_sequence
    rows(current_writer, 'CREATE TABLE IF NOT EXISTS ledger.entries (id INT PRIMARY KEY)')
    expect_nothing_lost
    crash_and_bootstrap
    expect(next_sequence).to be > before
    expect(lab.members.map { |member| value(member, 'SELECT COUNT(*) FROM mysql.gtid_slave_pos') }).to all(eq('0'))
  end

  it 'stay equal, and are not repeated, if statements fail while a member is down' do
    writer = current_writer
    absent = (lab.members - [writer]).last
    rows(writer, 'CREATE TABLE ledger.twins (id INT PRIMARY KEY, n INT); ' \
                 'INSERT INTO ledger.twins VALUES (1, 7), (2, 7)')
    lab.stop(absent)
    rows(writer, 'FLUSH BINARY LOGS')
    ['CREATE UNIQUE INDEX n ON ledger.twins (n)', 'ALTER TABLE ledger.twins DROP missing', 'DROP TABLE ledger.missing',
     'CREATE DATABASE ledger', 'RENAME TABLE ledger.twins TO ledger.entries', 'DROP PROCEDURE ledger.missing',
     'DROP USER nobody', 'TRUNCATE ledger.missing', 'DROP VIEW ledger.missing',
     'DROP TABLE ledger.twins, ledger.missing'].each do |statement|
      expect(lab.sql(writer, statement)).not_to be_ok
      next_sequence(lab.members - [absent])
    end
    lab.start(absent)
    wait_healthy
    next_sequence
    events = rows(writer, "SHOW BINLOG EVENTS IN '#{rows(writer, 'SHOW MASTER STATUS').dig(0, 0)}'")
    logged = events.flatten.join(' ').scan(/GTID 0-1-(\d+)/).flatten
    expect([logged, logged.size]).to match([logged.uniq, be > 10])
  end

  # Returns the sequence numbers in the member's binary logs, from `first` on.
  def logged_since(member, first)
    events = rows(member, 'SHOW BINARY LOGS').flat_map { |file, _| rows(member, "SHOW BINLOG EVENTS IN '#{file}'") }
    events.flatten.join(' ').scan(/GTID 0-1-(\d+)/).map { |number,| Integer(number) }.select { |it| it >= first }
  end

  # Only some crashes fall between the binary log's flush and the storing of the position.
  it 'stay equal, and are not repeated, if the writer crashes while it commits sequences' do
    rows(current_writer, 'CREATE SEQUENCE ledger.numbers; CREATE TABLE ledger.numbered (id BIGINT PRIMARY KEY)')
    loads = [['SELECT NEXTVAL(ledger.numbers)'],
             ['BEGIN', 'INSERT INTO ledger.numbered VALUES (NEXTVAL(ledger.numbers))', 'COMMIT']]
    8.times do
      writer, first = current_writer, next_sequence
      clients = loads.map do |statements|
        Thread.new(connect(writer)) do |session|
          loop { session.query(*statements) }
        rescue Lab::Connection::Lost
          nil
        end
      end
      wait('commits') { Integer(value(writer, 'SELECT @@gtid_binlog_pos')[/\b0-1-(\d+)/, 1]) > first + 100 }
      lab.kill(writer)
      clients.each(&:join)
      wait_healthy
      last = next_sequence
      expect(lab.members.map { |member| logged_since(member, first) }).to all(eq([*first..last]))
    end
  end

  it 'jump, so that a writer opens, although readers lock the heartbeat after a bootstrap' do
    before = next_sequence
    rows(current_writer, "GRANT SELECT ON mariadb_galera.* TO 'client'")
    lock = ['BEGIN', 'SELECT * FROM mariadb_galera.heartbeat LOCK IN SHARE MODE', 'DO SLEEP(600)']
    readers = []
    crash_and_bootstrap do
      readers = lab.members.map do |member|
        Thread.new do
          loop do
            connect(member).query(*lock)
          rescue Lab::Connection::Lost
            sleep 0.01
          end
        end
      end
    end
    wait('a writer', 30) { served_by('proxy/0') }
    readers.each(&:kill)
    lab.members.each { |member| lab.sql(member, "KILL USER 'client'") }
    expect(next_sequence).to be > before + 1000
  ensure
    readers&.each(&:kill)
  end

  it 'are not used again after a forced bootstrap has discarded their transactions' do
    lab.monit(0, 'stop', 'mariadb')
    wait('mysql/0 to stop') { !lab.mariadbd(0) && !supervisor(0) }
    others = lab.members.drop(1)
    20.times { |n| rows(current_writer(others), "INSERT INTO ledger.entries VALUES ('lost #{n}')") }
    discarded = next_sequence(others)
    lab.power_off(*others)
    start_all([0])
    wait_phase(0, 'waiting')
    missing = others.flat_map { |member| ['--accept-missing', member] }
    wait('the forced bootstrap', 180) { ctl(0, 'bootstrap', 'mysql/0', *missing, limit: 120).ok? }
    expect(next_sequence(%w[mysql/0])).to be > discarded
  end
end
