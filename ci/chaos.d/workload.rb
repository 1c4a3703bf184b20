# frozen_string_literal: true

require_relative '../lab.d/connection'
require_relative 'failing_statements'

module Chaos
  # Records acknowledged writes, read anomalies and connection errors.
  class Ledger
    # An acknowledged write. `member` is the server that committed it, and `max_seqno` that server's position just
    # afterwards, or nil if the connection was lost first.
    Write = Struct.new(:writer, :number, :at, :member, :max_seqno, keyword_init: true) do
      def id = "#{writer}-#{number}"
    end
    # A wrong answer to a read. `write` is the acknowledged write that the answer lacked, if that was the fault.
    Violation = Struct.new(:description, :write) do
      def to_s = description
    end

    attr_reader :entries, :transfers, :violations, :connection_errors, :newest
    attr_accessor :reads, :reconnect_reads

    def initialize
      @entries, @transfers, @violations, @connection_errors, @newest, @reads = [], [], [], Hash.new(0), {}, 0
      @reconnect_reads = 0
    end

    def record_entry(write)
      @entries << write
      @newest[write.writer] = write
    end

    # The longest time without any acknowledged write, in seconds.
    def longest_gap = @entries.map(&:at).sort.each_cons(2).map { |a, b| b - a }.max || 0.0
  end

  # One writer per member and proxy, and two readers per member, one of them causal. The clients follow deploys that
  # add instances or change their addresses.
  class Workload
    QUERY_TIMEOUT = 8
    # Seconds before a client reconnects. A proxy client must be quick to catch a new writer that is still applying.
    RECONNECT_DELAY = 0.2
    PROXY_RECONNECT_DELAY = 0.02
    ACCOUNTS = 40
    INITIAL_BALANCE = 1000

    attr_reader :ledger

    def initialize(lab, name)
      @lab, @name, @ledger, @clients = lab, name, Ledger.new, {}
      # For each writer's instance, its last acknowledged write, and the table and WHERE clause that find it.
      @last_write = {}
    end

    def self.prepare(lab)
      statements = ['DROP DATABASE IF EXISTS chaos', 'CREATE DATABASE IF NOT EXISTS chaos',
                    'CREATE TABLE chaos.entries (writer VARCHAR(24), n INT, PRIMARY KEY (writer, n))',
                    'CREATE TABLE chaos.accounts (id INT PRIMARY KEY, balance INT)',
                    'CREATE TABLE chaos.transfers (id VARCHAR(32) PRIMARY KEY, payer INT, payee INT, amount INT)',
                    'CREATE TABLE chaos.bulk (id INT AUTO_INCREMENT PRIMARY KEY, v VARCHAR(64))',
                    *FailingStatements::SCHEMA,
                    'INSERT INTO chaos.accounts ' \
                    "VALUES #{(0...ACCOUNTS).map { |i| "(#{i}, #{INITIAL_BALANCE})" }.join(', ')}"]
      result = lab.sql(lab.members.first, statements.join('; '))
      raise Lab::Error, "cannot create the tables: #{result}" unless result.ok?

      # Wait until every member has applied the statements.
      lab.members.each { |m| lab.sql(m, 'SET SESSION wsrep_sync_wait = 1; SELECT COUNT(*) FROM chaos.accounts') }
    end

    def start
      @lab.client_namespace
      @follower = Thread.new do
        until @stopping
          start_missing_clients
          sleep 1
        end
      end
    end

    def stop
      @stopping = true
      @follower&.join
      @clients.values.flatten.each(&:join)
    end

    # True if every proxy, or without proxies every member, has acknowledged a write after `since`.
    def served?(since)
      recent = @ledger.entries.reverse_each.take_while { |e| e.at > since }.map(&:writer)
      proxies = @lab.instances_with_job('proxy')
      (proxies.any? ? proxies : @lab.members).all? { |instance| recent.include?(writer_name(instance)) }
    end

    private

    def writer_name(instance) = "#{@name}-#{instance}"

    def start_missing_clients
      @lab.members.each do |member|
        @clients[member] ||= [client { writer(member) }, client { reader(member, false) },
                              client { reader(member, true) }]
      end
      on_connect = method(:check_read_your_writes)
      @lab.instances_with_job('proxy').each do |proxy|
        @clients[proxy] ||= [client(PROXY_RECONNECT_DELAY) { writer(proxy, on_connect: on_connect) }]
      end
    end

    # Waits while the instance does not exist. A later deploy may reuse its name.
    def address(instance)
      @lab.address(instance)
    rescue Lab::Error
      sleep 1
      raise Lab::Connection::Lost, 'instance deleted'
    end

    # Runs the block in a thread, reconnecting after errors until `stop`.
    def client(reconnect_delay = RECONNECT_DELAY)
      Thread.new do
        until @stopping
          begin
            yield
          rescue Lab::Connection::Lost => e
            @ledger.connection_errors[e.message] += 1
            sleep reconnect_delay
          end
        end
      end
    end

    def with_session(instance, on_connect: nil)
      session = Lab::Connection.new(@lab, address(instance), user: 'chaos', password: PASSWORD, timeout: QUERY_TIMEOUT)
      on_connect&.call(session, instance)
      member = session.query("SELECT #{Lab::MEMBER_NAME}").dig(0, 0)
      yield session, member until @stopping
    ensure
      session&.close
    end

    def writer(instance, on_connect: nil)
      @numbers ||= Hash.new(0)
      with_session(instance, on_connect: on_connect) do |session, member|
        # A standby would refuse the write, and reconnecting costs a TLS handshake.
        next sleep(RECONNECT_DELAY) if @lab.members.include?(instance) && session.query('SELECT @@read_only') == [['1']]

        write = Ledger::Write.new(writer: writer_name(instance), number: @numbers[instance] += 1, member: member)
        location = write.number % 4 == 0 ? transfer(session, write) : insert(session, write)
        @last_write[instance] = [write, location]
        write.max_seqno = Integer(session.query("SHOW GLOBAL STATUS LIKE 'wsrep_last_committed'").dig(0, 1))
        sleep 0.05
      end
    end

    def insert(session, write)
      session.query("INSERT INTO chaos.entries VALUES ('#{write.writer}', #{write.number})")
      write.at = Time.now
      @ledger.record_entry(write)
      "chaos.entries WHERE writer = '#{write.writer}' AND n = #{write.number}"
    end

    def transfer(session, write)
      amount = 1 + rand(9)
      payer, payee = (0...ACCOUNTS).to_a.sample(2)
      session.query('START TRANSACTION', "UPDATE chaos.accounts SET balance = balance - #{amount} WHERE id = #{payer}",
                    "UPDATE chaos.accounts SET balance = balance + #{amount} WHERE id = #{payee}",
                    "INSERT INTO chaos.transfers VALUES ('#{write.id}', #{payer}, #{payee}, #{amount})")
      FailingStatements.send_one(session)
      session.query('COMMIT')
      write.at = Time.now
      @ledger.transfers << write
      "chaos.transfers WHERE id = '#{write.id}'"
    end

    # Checks that a new connection through a proxy sees the client's last acknowledged write without a causal read.
    def check_read_your_writes(session, proxy)
      write, location = @last_write[proxy]
      return unless write

      count, member = session
        .query('SET SESSION wsrep_sync_wait = 0', "SELECT COUNT(*), #{Lab::MEMBER_NAME} FROM #{location}").first
      violation('stale', proxy, "after a reconnect, #{member} has no row in #{location}", write) if count.to_i.zero?
      @ledger.reconnect_reads += 1
    end

    # Checks that reads are monotonic within a connection, and that a causal read sees every write acknowledged before
    # it. Monotonicity is not checked across connections: a commit is visible just before it is durable, so a power loss
    # can undo it.
    def reader(instance, causal)
      seen = Hash.new(0)
      with_session(instance) do |session|
        known = causal ? @ledger.newest.dup : {}
        rows = session.query("SET SESSION wsrep_sync_wait = #{causal ? 1 : 0}",
                             'SELECT writer, MAX(n) FROM chaos.entries GROUP BY writer',
                             "SELECT 'sum', SUM(balance) FROM chaos.accounts").to_h
        sum = rows.delete('sum').to_i
        if sum != ACCOUNTS * INITIAL_BALANCE
          violation('sum', instance, "#{sum} instead of #{ACCOUNTS * INITIAL_BALANCE}")
        end
        found = rows.transform_values(&:to_i)
        found.default = 0
        seen.each do |writer, number|
          violation('monotonic', instance, "#{writer} #{found[writer]} after #{number}") if found[writer] < number
        end
        known.each do |writer, write|
          if found[writer] < write.number
            violation('causal', instance, "#{writer} #{found[writer]} after #{write.number}", write)
          end
        end
        seen.merge!(found)
        @ledger.reads += 1
        sleep 0.2
      end
    end

    def violation(kind, instance, what, write = nil)
      description = "#{Time.now.utc.strftime('%T.%L')} #{kind} read on #{instance}: #{what}"
      @ledger.violations << Ledger::Violation.new(description, write)
    end
  end
end
