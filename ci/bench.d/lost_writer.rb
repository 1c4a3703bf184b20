# frozen_string_literal: true

require_relative 'cluster'

module Bench
  # Measures how long before its successor's first commit a partitioned writer gives its last answer. A negative margin
  # is a stale read. The clients connect to the members, like those of a proxy that is cut off together with the writer.
  class LostWriter
    FAULTS = { both: 'Both directions', outgoing: 'Cannot send', incoming: 'Cannot receive', blocked: 'Blocked applier',
               minority: 'With a standby' }.freeze
    POLL_INTERVAL = 0.01

    def initialize(lab, runs: 3, columns: Cluster::PROFILES.keys, **) = (@lab, @runs, @columns = lab, runs, columns)

    def run
      rows = @columns.product([3, 5]).map do |column, members|
        Cluster.deploy(@lab, column, members: members) do |cluster|
          [Cluster::PROFILES.fetch(column), members, *measure_faults(cluster)]
        end
      end
      puts "Smallest margin of #{@runs} runs, in seconds. In parentheses, the median time until the first commit"
      Bench.print_table(['Profile', 'Members', *FAULTS.values], rows)
    end

    private

    def measure_faults(cluster)
      cluster.sql('CREATE TABLE ledger.locked (id SERIAL PRIMARY KEY)')
      FAULTS.keys.map do |fault|
        next '' if fault == :minority && cluster.members.size < 5

        margins, pauses = Array.new(@runs) { measure(cluster, fault) }.transpose
        format('%.2f (%.1f)', margins.min, Samples.new(pauses).median).tap { |cell| puts "  #{fault}: #{cell}" }
      end
    end

    # Returns the margin, and the time from the partition to the successor's first commit.
    def measure(cluster, fault)
      writer = find_writer(cluster)
      minority = [writer, *((cluster.members - [writer]).last if fault == :minority)]
      majority = cluster.members - minority
      sessions = cluster.members.to_h do |member|
        [member, Lab::Connection.new(@lab, @lab.address(member), **Cluster::CREDENTIALS, timeout: 30)]
      end
      lock = block_applier(cluster, writer, majority.first) if fault == :blocked
      reader = Thread.new { time_of_last_answer(sessions.fetch(writer)) }
      partition(minority, majority, fault)
      partitioned_at = Bench.now
      committed_at = time_of_first_commit(sessions.values_at(*majority))
      [committed_at - reader.value, committed_at - partitioned_at]
    ensure
      [lock, *sessions&.values].compact.each(&:close)
      @lab.heal
    end

    def find_writer(cluster)
      cluster.wait_until_settled
      # A standby that has just rejoined is not a candidate yet.
      sleep 3
      Lab.wait('a writer', 60) do
        cluster.members.find { |member| cluster.sql('SELECT @@read_only', on: member) == "0\n" }
      end
    end

    def block_applier(cluster, writer, standby)
      Lab::PersistentClient.new(@lab.vm(writer), Lab::SOCKET_CLIENT).tap do |lock|
        lock.query('LOCK TABLES ledger.locked READ')
        cluster.sql('INSERT INTO ledger.locked VALUES ()', on: standby)
      end
    end

    def partition(minority, majority, fault)
      links = minority.product(majority)
      links.map!(&:reverse) if fault == :incoming
      links.map do |link|
        Thread.new { @lab.cut_link(*link, one_way: %i[outgoing incoming].include?(fault)) }
      end.each(&:join)
    end

    def time_of_last_answer(session)
      answered_at = deadline = Bench.now + 60
      while Bench.now < deadline
        session.query('SELECT COUNT(*) FROM ledger.entries')
        answered_at = Bench.now
        sleep POLL_INTERVAL
      end
      answered_at
    rescue Lab::Connection::Lost
      answered_at
    end

    def time_of_first_commit(sessions)
      Lab.wait('the next writer to commit', 60, pause: POLL_INTERVAL) do
        sessions.any? { |session| try_insert(session) }
      end
      Bench.now
    end

    def try_insert(session)
      session.query('INSERT INTO ledger.entries VALUES (UUID())')
    rescue Lab::Connection::Lost
      nil
    end
  end
end
