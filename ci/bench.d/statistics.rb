# frozen_string_literal: true

require_relative 'sysbench'

module Bench
  # Measures what the server's statement statistics cost in commits per second. Switches them often during one load,
  # because the machine's speed drifts by more than they cost.
  class Statistics
    SLICE_SECONDS = 0.1

    def initialize(lab, seconds: 100, **) = (@lab, @seconds = lab, seconds)

    def run
      Cluster.deploy(@lab, 'lan', disk: nil) do |cluster|
        sysbench = Sysbench.new(cluster, workload: 'oltp_update_non_index').prepare
        @clients = cluster.members.map { |member| @lab.persistent_client(member) }
        @clients.each { |client| client.query('SET sql_log_bin = OFF') }
        load = Thread.new { sysbench.measure_throughput(Cluster::PROXY, @seconds, threads: 16, prepared: false) }
        sleep 3
        rates, deadline = [], Bench.now + @seconds - 5
        rates << %w[YES NO].shuffle.to_h { |it| [it, rate(it)] }.values_at('YES', 'NO') while Bench.now < deadline
        load.join
        print_ratio(rates)
      end
    end

    private

    def committed = [@clients.first.query("SHOW STATUS LIKE 'wsrep_last_committed'").join.split.last.to_i, Bench.now]

    def rate(enabled)
      statement = "UPDATE performance_schema.setup_consumers SET enabled = '#{enabled}' " \
                  "WHERE name = 'global_instrumentation'"
      @clients.each { |client| client.query_once(statement) or abort 'could not switch the statistics' }
      before = committed.tap { sleep SLICE_SECONDS }
      committed.zip(before).map { |after, start| after - start }.inject(:/)
    end

    def print_ratio(rates)
      with, without = rates.transpose.map { |values| values.sum / values.size }
      variance = rates.sum { |on, off| (on - off - (with - without))**2 } / (rates.size - 1)
      puts format('commits per second: %.0f with the statistics, %.0f without; ratio %.3f, standard error %.3f',
                  with, without, with / without, Math.sqrt(variance / rates.size) / without)
    end
  end
end
