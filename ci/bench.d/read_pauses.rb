# frozen_string_literal: true

require_relative 'cluster'

module Bench
  # Measures how long reads of one table wait while replication is blocked, with the default and with strict reads.
  class ReadPauses
    ALTER_SECONDS = 10
    # For each client, its session's wsrep_sync_wait and its statement.
    CLIENTS = { 'Reads' => [0, 'SELECT COUNT(*) FROM ledger.entries'],
                'Strict reads' => [7, 'SELECT COUNT(*) FROM ledger.entries'],
                'Writes' => [0, 'INSERT INTO ledger.entries VALUES (UUID())'] }.freeze

    def initialize(lab, runs: 3, **) = (@lab, @runs = lab, runs)

    def run
      Cluster.deploy(@lab, 'lan') do |cluster|
        writer = cluster.with_client(&:served_by)
        size_table(cluster, writer)
        rows = [row('ALTER TABLE of another table') { alter(cluster, writer) },
                row('Power loss of a standby') { lose_standby(cluster, (cluster.members - [writer]).first) }]
        puts "Longest time without an answer, in seconds: median (maximum) of #{@runs} runs"
        Bench.print_table(['Event', *CLIENTS.keys, 'Reads / writes'], rows)
      end
    end

    private

    def row(event, &block)
      reads, strict, writes = Array.new(@runs) { measure(&block) }.transpose.map { |gaps| Samples.new(gaps) }
      [event, reads, strict, writes, format('%.2f', reads.median / writes.median)]
    end

    def measure
      is_done = false
      clients = CLIENTS.values.map do |sync_wait, statement|
        Thread.new { longest_gap(sync_wait, statement) { is_done } }
      end
      sleep 1
      yield
      is_done = true
      clients.map(&:value)
    end

    def longest_gap(sync_wait, statement)
      session = Lab::Connection.new(@lab, @lab.address(Cluster::PROXY), **Cluster::CREDENTIALS, timeout: 60)
      session.query("SET wsrep_sync_wait = #{sync_wait}")
      answers = [Bench.now]
      until yield
        session.query(statement)
        answers << Bench.now
        sleep 0.02
      end
      answers.each_cons(2).map { |earlier, later| later - earlier }.max
    ensure
      session&.close
    end

    # Fills a table with as many rows as a copy computes in ALTER_SECONDS.
    def size_table(cluster, writer)
      fill = lambda do |rows|
        cluster.sql("REPLACE INTO ledger.slow (id, n) SELECT seq, 4000000 FROM ledger.seq_1_to_#{rows}", on: writer)
      end
      cluster.sql('CREATE TABLE ledger.slow (id INT PRIMARY KEY, n INT)', on: writer)
      fill.call(100)
      fill.call((100 * ALTER_SECONDS / alter(cluster, writer)).ceil)
    end

    # Returns the statement's duration.
    def alter(cluster, writer)
      started_at = Bench.now
      cluster.sql("ALTER TABLE ledger.slow ADD digest CHAR(64) AS (SHA2(REPEAT('x', n), 256)) STORED", on: writer)
      (Bench.now - started_at).tap { cluster.sql('ALTER TABLE ledger.slow DROP digest', on: writer) }
    end

    def lose_standby(cluster, standby)
      @lab.power_off(standby)
      cluster.wait_until_settled(cluster.members - [standby])
      @lab.power_on(standby)
      cluster.wait_until_settled
    end
  end
end
