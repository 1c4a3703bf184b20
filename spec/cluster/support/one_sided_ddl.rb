# frozen_string_literal: true

require_relative 'client_load'
require_relative 'writer_helpers'

# For specs in which a DDL statement fails on some members only. The lab needs proxies and
# ClusterSpec::CLIENT_PROPERTIES.
module OneSidedDdl
  # The key is too long for the row format COMPACT. InnoDB notices that only after it has waited for a table lock.
  ADD_DISCOUNT = 'ALTER TABLE ledger.orders ADD discount INT AFTER id, ADD note VARCHAR(255), ADD KEY (note), FORCE'

  def self.included(group)
    group.include WriterHelpers
    group.before do
      rows(0,
           "#{Lab::LedgerWriter::CREATE_TABLE}; " \
           'CREATE OR REPLACE TABLE ledger.orders (id INT PRIMARY KEY, price INT, quantity INT)')
      rows(0, 'INSERT INTO ledger.orders SELECT seq, 10, 1 FROM ledger.seq_1_to_60000')
      lab.members.each { |member| rows(member, 'SET wsrep_sync_wait = 1; SELECT COUNT(*) FROM ledger.orders') }
      @writer = current_writer
    end
    group.after { lab.members.each { |member| delete_quarantine(member) } }
  end

  attr_reader :writer

  def standbys = lab.members - [writer]
  def status_text(member = writer) = ctl(member, 'status').text.gsub(/\s+/, ' ')
  def quarantines(member) = Dir[lab.vm(member).path('/var/vcap/store/mariadb/data.quarantined-*')]

  def delete_quarantine(member)
    lab.exec(member, 'sh', '-c',
             'rm -rf /var/vcap/store/mariadb/data.quarantined-* /var/vcap/store/mariadb/data.abandoned-*')
  end

  # Runs the statements in a new application session, and returns the error of the one that failed.
  def error_of(*statements, instance: 'proxy/0')
    session = Lab::Connection.new(lab, lab.address(instance), user: 'client', password: 'secret', timeout: 300,
                                  connect_timeout: 30)
    session.query(*statements)
    nil
  rescue Lab::Connection::Lost => e
    e.message
  ensure
    session&.close
  end

  # Makes ADD_DISCOUNT fail on this member alone, with error 1709. A member that has left loses the setting anyway.
  def with_compact_rows(member)
    rows(member, 'SET GLOBAL innodb_default_row_format = COMPACT')
    yield
  ensure
    lab.sql(member, 'SET GLOBAL innodb_default_row_format = DEFAULT')
  end

  # The writer closes its sessions as it leaves, so the client may get a lost connection instead of the statement's
  # error.
  def fail_on_writer = with_compact_rows(writer) { expect(error_of(ADD_DISCOUNT)).to be_truthy }

  # Writes through the proxies while the block runs, so that transactions queue behind each DDL statement.
  def with_writes
    client = Lab::LedgerWriter.new(lab, proxies, user: 'client', password: 'secret', ledger: ledger).start
    RSpec.configuration.reporter.message("    #{client.measure('clients') { yield client }}")
  ensure
    client&.stop
  end

  # Starts the stopped member, and keeps it a joiner while the block runs. The donor keeps applying writes.
  def during_transfer_to(joiner)
    with_program_held(lab.members - [joiner], 'wsrep_sst_mariabackup') do |held|
      lab.start(joiner, await: false)
      wait('the transfer to begin') { held.call.any? }
      yield
    end
  end

  # Empties the member, and runs the block before its donor has begun to copy.
  def during_sst_to(joiner, &block)
    lab.stop(joiner)
    lab.exec(joiner, 'rm', '-rf', data_path(joiner))
    during_transfer_to(joiner, &block)
  end

  def repair(member, from:)
    expect(ctl(member, 'repair', '--from', from, '--confirm-data-loss', member, limit: 300)).to be_ok
    wait_healthy(limit: 200)
  end

  def wait_rejoined(member)
    with_supervisor_status_on_timeout([member]) do
      wait("#{member} to quarantine its data", 120) { quarantines(member).any? }
    end
    wait_healthy(limit: 200)
  end

  def expect_identical_orders(query = 'SHOW CREATE TABLE ledger.orders; CHECKSUM TABLE ledger.orders')
    expect(lab.members.map { |member| rows(member, "SET wsrep_sync_wait = 15; #{query}") }.uniq.size).to eq(1)
    expect_nothing_lost
  end
end
