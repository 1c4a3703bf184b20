# frozen_string_literal: true

require_relative 'support/client_load'
require_relative 'support/writer_helpers'

RSpec.describe 'reads while replication is blocked', type: :cluster do
  include WriterHelpers
  properties = ClusterSpec::CLIENT_PROPERTIES.merge('proxy.reader_port' => 3308)

  before do
    rows(0, Lab::LedgerWriter::CREATE_TABLE)
    @writer = current_writer
  end

  attr_reader :writer

  def standbys = lab.members - [writer]
  def is_altering = value(writer, "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE INFO LIKE 'ALTER%'") == '1'

  # Each row takes about 20 ms to copy. The statement cannot be killed, so the block must end sooner.
  def during_slow_alter(row_count)
    rows(writer, 'CREATE OR REPLACE TABLE ledger.slow (id INT PRIMARY KEY, n INT)')
    rows(writer, "INSERT INTO ledger.slow SELECT seq, 8000000 FROM ledger.seq_1_to_#{row_count}")
    session = Lab::Connection.new(lab, lab.address('proxy/0'), user: 'client', password: 'secret', timeout: 600)
    statement = Thread.new do
      session.query(
        "ALTER TABLE ledger.slow ADD digest CHAR(64) AS (SHA2(REPEAT('x', n), 256)) STORED"
      ) rescue Lab::Connection::Lost
    end
    wait('the statement to run') { is_altering }
    yield
  ensure
    statement&.join
    session&.close
  end

  shared_examples 'a long dump through the reader port' do
    it 'ends a dump with default options instead of removing the standby' do
      rows(writer, 'CREATE OR REPLACE TABLE ledger.bulk (id INT PRIMARY KEY, v TEXT)')
      rows(writer, "INSERT INTO ledger.bulk SELECT seq, REPEAT('x', 2000) FROM ledger.seq_1_to_20000")
      dump = "mariadb-dump --no-defaults --ssl -h #{lab.address('proxy/0')} -P 3308 -u client -psecret"
      # A reader that takes 40 seconds for the 40 MB.
      slowly = "perl -e 'select(undef, undef, undef, 0.1) while read(STDIN, $block, 100000)'"
      logs = lab.members.map { |member| Lab::LogTail.new(lab.vm(member), 'galera-agent/galera-agent.log') }
      client = Lab::LedgerWriter.new(lab, proxies, user: 'client', password: 'secret', ledger: ledger).start
      { '' => false, '--single-transaction' => true }.each do |option, is_complete|
        stats = client.measure("mariadb-dump #{option}") do
          result = lab.exec('proxy/1', 'bash', '-o', 'pipefail', '-c', "#{dump} #{option} ledger | #{slowly}",
                            limit: 120)
          expect(result.ok?).to eq(is_complete), result.to_s
        end
        RSpec.configuration.reporter.message("    #{stats}")
      end
      expect(logs.map(&:read).join).not_to include('stall.removed')
    ensure
      client&.stop
    end
  end

  context 'by default' do
    ClusterSpec.with_lab(self, 'blocked', ops: ClusterSpec::DEFAULT, properties: properties)

    it 'answers during a schema change, which the status names', :gate do
      reader, blocked = connect('proxy/0'),
                        Lab::Connection.new(lab, lab.address('proxy/0'), user: 'client', password: 'secret',
                                            timeout: 600)
      write = nil
      during_slow_alter(400) do
        write = Thread.new { blocked.query("INSERT INTO ledger.entries VALUES ('#{SecureRandom.hex(6)}')") }
        expect(reader.query('SELECT COUNT(*) >= 0 FROM ledger.entries')).to eq([['1']])
        expect(is_altering).to be(true)
        started_at = Time.now
        text = wait('status to report the statement') do
          ctl(writer, 'status').text.gsub(/\s+/, ' ')[/DOWN.*user client.*/]
        end
        RSpec.configuration.reporter.message("    reported after #{(Time.now - started_at).round(1)} s")
        expect(text).to match(/ALTER TABLE, table ledger\.slow, user client\) is still running: \d+ % of stage/)
        expect(text).not_to include('SHA2')
      end
    ensure
      write&.join
      blocked&.close
    end

    it 'stops answering on a partitioned writer that has not applied its loss of quorum' do
      reader = connect(writer)
      during_slow_alter(1200) do
        standbys.each { |standby| lab.cut_link(writer, standby) }
        wait('the writer to end the session') { (reader.query('SELECT 1') && false) rescue Lab::Connection::Lost }
        expect([is_altering, wsrep(writer, 'ready')]).to eq([true, 'ON'])
      end
    ensure
      lab.heal
      # Until the statement has ended, the old writer still reports Synced.
      wait('the old writer to be back', 240) do
        lab.sql(writer, 'SET wsrep_sync_wait = 1; SELECT COUNT(*) FROM ledger.slow').ok?
      end
      wait_healthy
    end

    # Locks a table on the members, and commits too few writes for flow control. Returns the last note.
    def write_behind_readers_locks(members)
      rows(writer, 'CREATE OR REPLACE TABLE ledger.locked (id INT PRIMARY KEY)')
      lock = ['SET wsrep_sync_wait = 1', 'SELECT * FROM ledger.locked', 'LOCK TABLES ledger.locked READ']
      members.each { |member| connect(member).query(*lock) }
      note = SecureRandom.hex(6)
      connect('proxy/0').query('INSERT INTO ledger.locked VALUES (1)', "INSERT INTO ledger.entries VALUES ('#{note}')")
      note
    end

    it "ends a reader's table lock that freezes a standby, although writes continue" do
      standby = standbys.first
      agent_log = Lab::LogTail.new(lab.vm(standby), Lab::LogTail::AGENT)
      note = write_behind_readers_locks([standby])
      wait('the standby to apply the write') do
        value(standby, "SELECT COUNT(*) FROM ledger.entries WHERE note = '#{note}'") == '1'
      end
      expect(agent_log.read.scan(/stall\.\w+/)).to eq(['stall.sessions_ended'])
    end

    it 'fails over although a reader locks a table on each standby', :gate do
      note = write_behind_readers_locks(standbys)
      lab.kill(writer, 'KILL')
      wait('a writer', 30) { served_by('proxy/0') }
      expect(connect('proxy/0').query("SELECT COUNT(*) FROM ledger.entries WHERE note = '#{note}'")).to eq([['1']])
    ensure
      @sessions.each(&:close)
      wait_healthy
    end

    include_examples 'a long dump through the reader port'
  end

  context 'with strict_reads' do
    ClusterSpec.with_lab(self, 'strict', ops: ClusterSpec::DEFAULT,
                         properties: properties.merge('mariadb.strict_reads' => true))

    include_examples 'a long dump through the reader port'
  end
end
