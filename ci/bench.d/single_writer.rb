# frozen_string_literal: true

require_relative 'sysbench'

module Bench
  # Measures the throughput in each read mode.
  class SingleWriter
    WORKLOADS = %w[oltp_point_select oltp_read_write].freeze

    def initialize(lab, runs: 3, seconds: 10, **) = (@lab, @runs, @seconds = lab, runs, seconds)

    def run = Cluster.deploy(@lab, 'lan') { |cluster| compare_read_modes(cluster) }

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
  end
end
