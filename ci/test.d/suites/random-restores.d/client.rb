# frozen_string_literal: true

require_relative '../../../lab.d/connection'
require_relative 'workload'

module RandomRestores
  # A transaction in the ledger. Its seqno is above `seqno_before` and at most `seqno_after`; the two differ by more
  # than 1 if a backup or a membership change took a seqno at the same time. `id` is [seqno, index], or nil if that is
  # not certain.
  Entry = Struct.new(:change, :seqno_before, :seqno_after, :started_at, :finished_at, :id, keyword_init: true) do
    def state = change.state
    def id_text = id.last.zero? ? id.first.to_s : id.join('.')
  end

  # The only client of the cluster. Runs one transaction at a time on the writer or the proxy, and records it in the
  # ledger.
  class Client
    USER = 'shop'
    PASSWORD = 'shop'

    # `unacknowledged` has the error of each transaction that was not acknowledged.
    attr_reader :ledger, :unacknowledged

    def initialize(cluster, random)
      @cluster, @random, @workload = cluster, Random.new(random.rand(2**32)), Workload.new(random)
      @ledger, @unacknowledged = [], []
      @cluster.sql!(0,
                    [*Workload::SCHEMA, "CREATE USER #{USER} IDENTIFIED BY '#{PASSWORD}'",
                     "GRANT ALL ON #{DATABASE}.* TO #{USER}"].join('; '))
    end

    def state = @ledger.last&.state || Workload.initial_state

    # Runs one transaction. If it is not acknowledged, yields so that the caller can wait for the cluster to settle, and
    # then reads the database to find out whether it was committed. `member` is the preferred server.
    def run_transaction(generator = nil, member: nil)
      change = @workload.next_change(state, generator)
      connection, seqno_before = Lab.wait('a member to accept the client', 60, pause: 0.1) do
        (member && connect(@cluster.addresses[member])) || connect
      end
      entry = Entry.new(change: change, seqno_before: seqno_before, started_at: Time.now)
      execute(connection, change)
      entry.finished_at, entry.seqno_after = Time.now, last_committed(connection)
      entry.id = transaction_id(entry)
      @ledger << entry
    rescue Lab::Connection::Lost => e
      connection.close
      yield if block_given?
      resolve_unacknowledged(entry, e)
    ensure
      connection&.close
    end

    private

    # Returns a connection that has seen all earlier transactions, and the last seqno. Returns nil if the server is not
    # ready, or is a standby. After a standby's refusal, the client would write nothing until the event is over.
    def connect(address = @cluster.addresses.sample(random: @random))
      connection = Lab::Connection.new(@cluster.lab, address, user: USER, password: PASSWORD,
                                       timeout: 30 * Lab::TIMEOUT_FACTOR, connect_timeout: 1)
      connection.query('SET SESSION wsrep_sync_wait = 15', "USE #{DATABASE}")
      is_writer = connection.query('SELECT @@read_only + 0').dig(0, 0).to_i.zero?
      return [connection, last_committed(connection)] if is_writer

      connection.close
      nil
    rescue Lab::Connection::Lost
      connection&.close
      nil
    end

    # The SELECT fails on a member that is not ready, which would report an old seqno.
    def last_committed(connection)
      Integer(connection
                .query('SELECT 1 FROM journal LIMIT 0', "SHOW GLOBAL STATUS LIKE 'wsrep_last_committed'").dig(0, 1))
    end

    def execute(connection, change)
      connection.query(*change.statements)
      raise Lab::Error, "#{change.statements.first} did not fail" if change.error
    rescue Lab::Connection::Lost => e
      raise unless e.message == "ERROR #{change.error}"
    end

    # Derives the ID from its documented meaning, without `galera-ctl backup transactions`: a commit has its seqno, and
    # DDL is counted from the commit before it.
    def transaction_id(entry)
      return unless entry.seqno_after == entry.seqno_before + 1
      return [entry.seqno_after, 0] if entry.change.kind == :commit

      previous = @ledger.last
      if entry.change.kind == :ddl && previous&.id && previous.seqno_after == entry.seqno_before
        [previous.id.first, previous.id.last + 1]
      end
    end

    def resolve_unacknowledged(entry, error)
      @unacknowledged << error.message
      @cluster.wait_healthy
      found = @cluster.live_state(0)
      return if found == state

      differences = entry.state.differences(found)
      if differences.any?
        raise Lab::Error,
              "after #{error.message} for #{entry.change.statements}, the cluster matches neither outcome: " \
              "#{differences.first(5)}"
      end
      entry.finished_at, entry.seqno_after = Time.now, @cluster.last_committed(0)
      @ledger << entry
    end
  end
end
