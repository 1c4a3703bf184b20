# frozen_string_literal: true

require_relative '../lab.d/connection'
require_relative 'failing_statements'
require_relative 'history_check'

module Chaos
  # `--transactions`: clients that check whether the cluster behaves like one server. They connect through every proxy,
  # or to every member if the deployment has no proxies.
  #
  # - List clients read and append to a few lists at SERIALIZABLE. HistoryCheck judges their history.
  # - Mutex clients take a lock, and insert the next number of a series. A duplicate shows that two held the lock.
  # - Order clients insert into the table that one-sided DDL changes. MissedVote judges their rows.
  class Transactions
    ACTIVE_KEYS = 5
    # The active keys advance after this many transactions, so that the lists stay short.
    TRANSACTIONS_PER_KEY = 40
    KEYS = 2000
    QUERY_TIMEOUT = 15
    MUTEXES = { 'row' => [['START TRANSACTION', 'SELECT id FROM chaos.mutex FOR UPDATE'], ['COMMIT']],
                'named' => [["SELECT GET_LOCK('chaos', 1000)"], ["DO RELEASE_LOCK('chaos')"]] }.freeze
    # False for a row that was stored in the wrong columns.
    IS_CORRECT_ORDER = 'price = 999 AND quantity = 2'

    # The member that acknowledged each number.
    attr_reader :numbered_on

    # Each client waits for `pause` seconds between its transactions.
    def initialize(lab, pause: 0.02)
      @lab, @pause = lab, pause
      @history, @numbered_on, @orders, @errors, @threads = [], [], [], Hash.new(0), []
    end

    def start
      statements = ['CREATE TABLE chaos.lists (k INT PRIMARY KEY, v TEXT)',
                    "INSERT INTO chaos.lists SELECT seq, '' FROM chaos.seq_0_to_#{KEYS + ACTIVE_KEYS}",
                    'CREATE TABLE chaos.mutex (id INT PRIMARY KEY)', 'INSERT INTO chaos.mutex VALUES (1)',
                    'CREATE TABLE chaos.numbers (id SERIAL PRIMARY KEY, series CHAR(5), n INT, KEY (series, n))',
                    "INSERT INTO chaos.numbers (series, n) SELECT 'fill', seq FROM chaos.seq_1_to_20000",
                    'CREATE TABLE chaos.orders (id CHAR(10) PRIMARY KEY, price INT, quantity INT)']
      result = @lab.sql(@lab.members.first, statements.join('; '))
      raise Lab::Error, "cannot create the tables: #{result}" unless result.ok?

      (proxies.any? ? proxies : @lab.members).each do |instance|
        2.times { client(instance, 'SERIALIZABLE') { |session, member| append_and_read(session, member) } }
        client(instance, 'REPEATABLE READ') { |session| place_order(session) }
        MUTEXES.each_key do |series|
          client(instance, 'REPEATABLE READ') { |session, member| take_number(session, member, series) }
        end
      end
    end

    def stop
      @stopping = true
      @threads.each(&:join)
    end

    # Returns the IDs of the acknowledged orders. The other clients continue.
    def stop_orders
      @are_orders_stopped = true
      @orders.dup
    end

    # Pauses the orders while the block runs.
    def without_orders
      @are_orders_stopped = true
      # For the standbys to apply the last one.
      sleep 0.5
      yield
    ensure
      @are_orders_stopped = false
    end

    def committed = @history.select { |t| t.outcome == :committed }
    def count = committed.size + @numbered_on.size
    def last_writer = @numbered_on.last

    def writer_changes
      writers = committed.select { |transaction| transaction.appends.any? }.sort_by(&:ended).map(&:member)
      writers.each_cons(2).count { |before, after| before != after }
    end

    # Returns one line for each kind of anomaly. The clients must have stopped.
    def failures(may_be_read_only:)
      lists = rows("SELECT k, v FROM chaos.lists WHERE v <> ''").to_h { |key, list| [Integer(key), list.split] }
      found = HistoryCheck.new(@history, lists).anomalies
      duplicates = rows('SELECT series, n FROM chaos.numbers GROUP BY 1, 2 HAVING COUNT(*) > 1')
      duplicates.each { |series, n| found["two holders of the #{series} lock"] << "number #{n}" }
      was_refused = @errors.key?('ERROR 1290') && !may_be_read_only
      found['a write was refused as read-only'] << "#{@errors['ERROR 1290']} times" if was_refused
      found.map { |name, examples| "#{name} (#{examples.size}): #{examples.first(3).join('; ')}" }
    end

    private

    def proxies = @lab.instances_with_job('proxy')
    def now = Process.clock_gettime(Process::CLOCK_MONOTONIC)

    def rows(statement)
      result = @lab.sql(@lab.members.first, "SET wsrep_sync_wait = 1; #{statement}", limit: 60)
      raise Lab::Error, "#{statement}: #{result}" unless result.ok?

      result.out.lines(chomp: true).map { |line| line.split("\t") }
    end

    def client(instance, isolation)
      address = @lab.address(instance)
      @threads << Thread.new do
        until @stopping
          begin
            session = Lab::Connection.new(@lab, address, user: 'chaos', password: PASSWORD, timeout: QUERY_TIMEOUT)
            member, = session
              .query("SET SESSION TRANSACTION ISOLATION LEVEL #{isolation}", "SELECT #{Lab::MEMBER_NAME}").first
            yield session, member until @stopping
          rescue Lab::Connection::Lost => e
            @errors[e.message] += 1
            sleep 0.02
          ensure
            session&.close
          end
        end
      end
    end

    def append_and_read(session, member)
      first_key = [@history.size / TRANSACTIONS_PER_KEY, KEYS].min
      transaction = Transaction.new(id: SecureRandom.hex(5), began: now, outcome: :aborted, member: member, reads: {},
                                    appends: {})
      @history << transaction
      session.query('START TRANSACTION')
      [*first_key...first_key + ACTIVE_KEYS].sample(rand(1..3)).each do |key|
        if rand < 0.5
          next transaction.reads[key] = session.query("SELECT v FROM chaos.lists WHERE k = #{key}").dig(0, 0).split
        end

        transaction.appends[key] = transaction.id
        session.query("UPDATE chaos.lists SET v = CONCAT(v, ' #{transaction.id}') WHERE k = #{key}")
      end
      FailingStatements.send_one(session) if rand < 0.2
      transaction.outcome = :unknown
      session.query('COMMIT')
      transaction.ended, transaction.outcome = now, :committed
      sleep @pause
    rescue Lab::Connection::Lost => e
      # A deadlock has rolled the transaction back, and the session is still usable.
      raise unless e.message == 'ERROR 1213'

      transaction.outcome = :aborted
    end

    def place_order(session)
      sleep 0.1
      return if @are_orders_stopped

      id = SecureRandom.hex(5)
      session.query("INSERT INTO chaos.orders (id, price, quantity) VALUES ('#{id}', 999, 2)")
      @orders << id
    end

    def take_number(session, member, series)
      lock, unlock = MUTEXES.fetch(series)
      return unless session.query(*lock).dig(0, 0) == '1'

      last = session.query("SELECT COALESCE(MAX(n), 0) FROM chaos.numbers WHERE series = '#{series}'").dig(0, 0)
      session.query("INSERT INTO chaos.numbers (series, n) VALUES ('#{series}', #{Integer(last) + 1})", *unlock)
      @numbered_on << member
      sleep @pause
    end
  end
end
