# frozen_string_literal: true

require_relative 'sysbench'

module Bench
  # Compares sysbench throughput through the proxy with a direct connection to the writer, in alternating runs.
  class Throughput
    WARM_UP_SECONDS = 2

    def initialize(lab, runs: 3, seconds: 10, **) = (@lab, @runs, @seconds = lab, runs, seconds)

    def run
      puts "oltp_read_write with #{Sysbench::THREADS} threads, transactions/s: " \
           "median (maximum) of #{@runs} runs of #{@seconds} s"
      Cluster.deploy(@lab, 'lan') do |cluster|
        writer = cluster.with_client(&:served_by)
        sysbench = Sysbench.new(cluster).prepare
        sysbench.measure_throughput(writer, WARM_UP_SECONDS)
        direct, proxied = Array
          .new(@runs) { measure_pair(sysbench, writer) }.transpose
          .map { |rates| Samples.new(rates) }
        Bench.print_table(%w[Direct Proxy Ratio], [[direct, proxied, format('%.2f', proxied.median / direct.median)]])
      end
    end

    private

    def measure_pair(sysbench, writer)
      rates = [writer, Cluster::PROXY].map { |instance| sysbench.measure_throughput(instance, @seconds) }
      puts format('  direct %.0f, proxy %.0f', *rates)
      rates
    end
  end
end
