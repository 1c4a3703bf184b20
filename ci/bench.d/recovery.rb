# frozen_string_literal: true

require_relative 'sysbench'

module Bench
  # Times the automatic recovery from a loss of quorum on the default manifest, as a client of the proxies sees it.
  # The baseline is PC recovery, which needs no bootstrap.
  class Recovery
    BASELINE = 'All three crash (PC recovery)'
    # 15 rows fill a page of 16 KiB, so these fill the buffer pool.
    ROWS = 15 * 60_000
    Result = Struct.new(:pause, :all_synced, :sst_count)

    def initialize(lab, runs: 3, **)
      @lab, @runs = lab, runs
      @results = Hash.new { |results, event| results[event] = [] }
    end

    def run
      Cluster.deploy(@lab, 'lan') { |cluster| measure_with_small_data(cluster) }
      # The buffer pool is half of the memory.
      Cluster.deploy(@lab, 'lan', members: 1, ops: [], memory: 2048, disk: nil, declared_disk: 10_240) do |cluster|
        measure_with_busy_buffer_pool(cluster)
      end
    ensure
      print_results
    end

    private

    def measure_with_small_data(cluster)
      cluster.with_client do |client|
        @runs.times do
          measure(BASELINE, cluster, client) { @lab.kill_together(*cluster.members) }
          measure('Two crash, one survives', cluster, client) { crash_standbys(cluster, client) }
          measure_crash_beside_partition(cluster, client)
        end
      end
    end

    def measure_crash_beside_partition(cluster, client)
      partitioned, crashing = cluster.members - [client.served_by]
      @lab.isolate(partitioned)
      cluster.wait_until_settled(cluster.members - [partitioned])
      measure('One is partitioned, another crashes', cluster, client) do
        @lab.kill_together(crashing)
        Lab.wait('the loss of quorum', 60) { !@lab.sql(client.served_by, 'SELECT 1 FROM ledger.entries LIMIT 1').ok? }
        client.wait_for_writes
        @lab.heal
      end
    end

    def measure_with_busy_buffer_pool(cluster)
      load_data(cluster)
      @lab.deploy(nodes: 3)
      Sysbench.new(cluster, rows: ROWS, workload: 'oltp_update_non_index').with_load(200) do
        cluster.with_client do |client|
          @runs.times do
            dirty_every_page(cluster, client.served_by)
            measure('Two crash, the survivor has a busy 1 GiB buffer pool', cluster, client) do
              crash_standbys(cluster, client)
            end
          end
        end
      end
    end

    # The other members get the rows by SST, which is faster than replicating them.
    def load_data(cluster)
      cluster.sql('CREATE TABLE ledger.sbtest1 (id INT PRIMARY KEY, k INT, c VARCHAR(120), pad VARBINARY(900))')
      (1..ROWS).step(50_000) do |first|
        source =
          "SELECT seq, 0, HEX(RANDOM_BYTES(60)), HEX(RANDOM_BYTES(425)) FROM ledger.seq_#{first}_to_#{first + 49_999}"
        cluster.sql("SET SESSION wsrep_on = OFF, sql_log_bin = OFF; INSERT INTO ledger.sbtest1 #{source}")
      end
    end

    def dirty_every_page(cluster, writer)
      (1..ROWS).step(75_000) do |first|
        cluster.sql(
          "UPDATE ledger.sbtest1 SET k = k + 1 WHERE id BETWEEN #{first} AND #{first + 74_999} AND id % 15 = 0",
          on: writer
        )
      end
      dirty = cluster.sql("SHOW GLOBAL STATUS LIKE 'Innodb_buffer_pool_bytes_dirty'", on: writer).split.last.to_i
      puts "  #{dirty >> 20} MiB of the writer's buffer pool are dirty"
    end

    def crash_standbys(cluster, client) = @lab.kill_together(*cluster.members - [client.served_by])

    def measure(event, cluster, client)
      # A member cannot recover from a crash until its SST is on disk and its view is recorded.
      sleep 5
      logs = cluster.members.map { |member| Lab::LogTail.new(@lab.vm(member), Lab::LogTail::SERVER) }
      started = Bench.now
      stats = client.measure(event) do
        yield
        cluster.wait_until_settled
      end
      sst_count = logs.count { |log| log.read.include?('SST completed on joiner') }
      @results[event] << Result.new(stats.longest_gap, Bench.now - started, sst_count)
    end

    def print_results
      puts "Seconds: median (maximum) of #{@runs} runs"
      pauses = @results.transform_values { |results| Samples.new(results.map(&:pause)) }
      rows = @results.map do |event, results|
        ratio = format('%.2f', pauses[event].median / pauses[BASELINE].median)
        [event, pauses[event], ratio, Samples.new(results.map(&:all_synced)), results.sum(&:sst_count)]
      end
      Bench.print_table(['Event', 'Write pause', 'Ratio', 'Until all are Synced', 'SSTs'], rows)
    end
  end
end
