# frozen_string_literal: true

require_relative 'sysbench'

module Bench
  # Measures what the single writer costs: throughput in each read mode, and a switchover that ends many sessions.
  class SingleWriter
    WORKLOADS = %w[oltp_point_select oltp_read_write].freeze
    SESSIONS = 2000

    def initialize(lab, runs: 3, seconds: 10, **) = (@lab, @runs, @seconds = lab, runs, seconds)

    def run
      Process.setrlimit(:NOFILE, Process.getrlimit(:NOFILE).last)
      Cluster.deploy(@lab, 'lan', properties: { 'mariadb.max_connections' => SESSIONS * 5 / 4 }) do |cluster|
        compare_read_modes(cluster)
        cluster.with_client { |client| compare_switchovers(client) }
      end
    end

    private

    def compare_read_modes(cluster)
      puts "Transactions/s through the proxy with #{Sysbench::THREADS} threads: " \
           "median (maximum) of #{@runs} runs of #{@seconds} s"
      sysbench = Sysbench.new(cluster).prepare
      rows = WORKLOADS.map do |workload|
        measure = -> { sysbench.measure_throughput(Cluster::PROXY, @seconds, workload: workload) }
        rates = Array.new(@runs) { [measure.call, with_strict_reads(cluster, &measure)] }
        default, strict = rates.transpose.map { |samples| Samples.new(samples) }
        [workload, default, strict, format('%.2f', strict.median / default.median)]
      end
      Bench.print_table(%w[Workload Default strict_reads Ratio], rows)
    end

    def with_strict_reads(cluster)
      set = ->(to) { cluster.members.each { |member| cluster.sql("SET GLOBAL wsrep_sync_wait = #{to}", on: member) } }
      configured = Integer(cluster.sql('SELECT @@global.wsrep_sync_wait'))
      set.call(7)
      yield.tap { set.call(configured) }
    end

    def compare_switchovers(client)
      puts "Longest write pause in a switchover, in seconds: median (maximum) of #{@runs} runs"
      few, many = Array
        .new(@runs) { [0, SESSIONS].map { |count| measure_switchover(client, count) } }.transpose
        .map { |gaps| Samples.new(gaps) }
      Bench.print_table(['One session', "#{SESSIONS} more", 'Ratio'],
                        [[few, many, format('%.2f', many.median / few.median)]])
    end

    def measure_switchover(client, count)
      proxies = @lab.instances_with_job('proxy').map { |proxy| @lab.address(proxy) }
      sessions = Array.new(count) do |n|
        Lab::Connection.new(@lab, proxies[n % proxies.size], **Cluster::CREDENTIALS, timeout: 30)
      end
      client.measure("switchover with #{count} idle sessions") do
        result = @lab.exec(client.served_by, 'galera-ctl', 'switchover')
        raise Lab::Error, result.to_s unless result.ok?

        client.wait_for_writes
      end.longest_gap
    ensure
      sessions&.each(&:close)
    end
  end
end
