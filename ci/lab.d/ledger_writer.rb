# frozen_string_literal: true

require 'securerandom'
require_relative 'connection'

class Lab
  # Inserts rows continuously through a proxy or member, reconnects after errors, and records when and by which member
  # each write was acknowledged.
  #
  #   writer = Lab::LedgerWriter.new(lab, 'proxy/0', user: 'client', password: 'secret', ledger: ledger).start
  #   stats = writer.measure('a deploy') { lab.deploy(...) }    # stats.longest_gap, .errors, .acknowledged
  #   writer.stop
  #
  # Acknowledged writes are appended to `ledger`, which specs compare with every member. An unacknowledged write may or
  # may not have been committed.
  class LedgerWriter
    Acknowledged = Struct.new(:at, :by)
    Stats = Struct.new(:what, :acknowledged, :longest_gap, :errors, :members) do
      def to_s
        format('%<what>s: %<acks>d writes acknowledged, longest interruption %<longest>.2f s, ' \
               '%<errors>d errors%<kinds>s, served by %<members>s',
               what: what, acks: acknowledged, longest: longest_gap, errors: errors.size,
               members: members.join(', then '),
               kinds: errors.empty? ? '' : " (#{errors.tally.map { |message, n| "#{n} x #{message}" }.join('; ')})")
      end
    end

    # Seconds after which a write and its connection are abandoned.
    WRITE_TIMEOUT = 20
    # Seconds between writes: short enough to measure an interruption, long enough to leave CPU for the cluster.
    WRITE_INTERVAL = 0.01
    CREATE_TABLE = 'CREATE TABLE IF NOT EXISTS ledger.entries (note VARCHAR(80) PRIMARY KEY)'

    # `persistent: false` opens a new connection for each write. With several `instances`, each new connection goes to
    # the next one, as with a DNS name that has several addresses.
    def initialize(lab, instances, user:, password:, ledger:, port: 3306, persistent: true)
      @lab, @instances, @ledger, @persistent = lab, Array(instances), ledger, persistent
      @options = { port: port, user: user, password: password, timeout: WRITE_TIMEOUT }
      # A client that reconnects for every write runs into every stall of the host, so it gets the full timeout.
      @options[:connect_timeout] = WRITE_TIMEOUT unless persistent
      @id, @number, @acknowledged, @errors = SecureRandom.hex(4), 0, [], []
    end

    def start
      @addresses = @instances.map { |instance| @lab.address(instance) }
      @thread = Thread.new { write_one until @stopping }
      wait_for_writes
      self
    end

    def stop
      @stopping = true
      @thread&.join
      disconnect
      self
    end

    # The member that acknowledged the last write.
    def served_by = @acknowledged.last&.by

    # Returns Stats from the last write before the block until writes are acknowledged again after it.
    def measure(what)
      errors, from = @errors.size, @acknowledged.size - 1
      yield
      wait_for_writes
      writes = @acknowledged[from..]
      gaps = writes.each_cons(2).map { |a, b| b.at - a.at }
      writers = writes.map(&:by).chunk(&:itself).map(&:first)
      Stats.new(what, writes.size - 1, gaps.max, @errors[errors..], writers)
    end

    # Waits for four more acknowledged writes.
    def wait_for_writes(limit = 60)
      from = @acknowledged.size
      Lab.wait("writes through #{@instances.join(' or ')} to be acknowledged", limit) { @acknowledged.size > from + 3 }
    rescue Error => e
      raise e.exception("#{e.message}; the last error was: #{@errors.last}")
    end

    private

    def write_one
      @connection ||= Connection.new(@lab, @addresses.rotate!.last, **@options)
      note = "#{@id} #{@number += 1}"
      by, = @connection.query("INSERT INTO ledger.entries VALUES ('#{note}')", "SELECT #{Lab::MEMBER_NAME}").first
      @ledger << note
      @acknowledged << Acknowledged.new(now, by)
      disconnect unless @persistent
      sleep WRITE_INTERVAL
    rescue Connection::Lost => e
      @errors << e.message
      disconnect
      sleep 0.05
    end

    def disconnect
      @connection&.close
      @connection = nil
    end

    def now = Process.clock_gettime(Process::CLOCK_MONOTONIC)
  end
end
