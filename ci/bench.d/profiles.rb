# frozen_string_literal: true

require 'etc'
require 'socket'
require_relative '../lab.d/degraded_link'
require_relative 'cluster'

module Bench
  # Measures each network profile's idle cost, and its false evictions with degraded links and busy CPUs. One cluster
  # changes from profile to profile in rolling deploys.
  class Profiles
    # One way, between two members.
    LINK = { delay_ms: 1.5, jitter_ms: 1, loss_percent: 1 }.freeze
    BUSY_LOOPS = 2 * Etc.nprocessors
    IDLE_SECONDS = 20
    # The work that follows a deploy must not count as idle cost.
    SETTLE_SECONDS = 10
    DAEMONS = %w[mariadbd galera-agent].freeze

    def initialize(lab, columns: Cluster::PROFILES.keys, seconds: 120, **)
      @lab, @columns, @seconds = lab, columns, seconds
    end

    def run
      puts format('Network profiles. Degraded: %<seconds>d s with %<delay_ms>s +/- %<jitter_ms>s ms delay, ' \
                  '%<loss_percent>s %% loss and %<loops>d busy loops',
                  seconds: @seconds, loops: BUSY_LOOPS, **LINK)
      results = Cluster.deploy(@lab, @columns.first) do |cluster|
        @columns.map { |column| measure_column(cluster, column) }
      end
      Bench.print_table(['Measurement', *@columns], results.first.keys.zip(*results.map(&:values)))
    end

    private

    def measure_column(cluster, column)
      unless column == @columns.first
        cluster.with_client do |client|
          puts "  #{client.measure("rolling deploy to #{column}") { cluster.change_profile(column) }}"
        end
      end
      measure_idle.merge(measure_degraded(cluster)).each { |name, value| puts "  #{column}: #{name}: #{value}" }
    end

    def measure_idle
      sleep SETTLE_SECONDS
      before, started = read_counters, Bench.now
      sleep [IDLE_SECONDS, @seconds].min
      read_counters.to_h do |name, count|
        [name, ((count - before[name]) / (Bench.now - started) / @lab.members.size).round(1)]
      end
    end

    # Returns counters summed over all members, each named after its rate.
    def read_counters
      vms = @lab.members.map { |member| @lab.vm(member) }
      DAEMONS.to_h do |program|
        ["Idle CPU per #{program}, % of a core", 100 * vms.sum { |vm| cpu_seconds(vm, program) }]
      end
        .merge('Idle packets/s sent per member' => vms.sum { |vm| packets_sent(vm) })
    end

    def cpu_seconds(vm, program)
      user_and_system = File.read("/proc/#{vm.processes(program).first}/stat").rpartition(')').last.split[11, 2]
      user_and_system.sum(&:to_f) / Etc.sysconf(Etc::SC_CLK_TCK)
    end

    def packets_sent(vm) = Integer(File.read("/proc/#{vm.init_pid}/net/dev")[/eth0:(.*)/, 1].split[9])

    def measure_degraded(cluster)
      cluster.with_client do |client|
        Lab::DegradedLink.between(@lab, cluster.members, **LINK) { with_busy_cpus { observe_cluster(client) } }
      end
    end

    # No member fails, so every view change is a false eviction or the rejoin after one.
    def observe_cluster(client)
      logs = @lab.members.map { |member| Lab::LogTail.new(@lab.vm(member), Lab::LogTail::SERVER) }
      stats = client.measure('degraded links') { sleep @seconds }
      { 'Degraded: view changes' => logs.map { |log| log.read.scan('New COMPONENT').size }.max,
        'Degraded: longest pause, s' => stats.longest_gap.round(2),
        'Degraded: writes/s' => stats.acknowledged / @seconds,
        'Degraded: failovers' => stats.members.size - 1, 'Degraded: client errors' => stats.errors.size,
        'Degraded: median round trip, ms' => (1000 * measure_round_trip).round(1) }
    end

    # Returns the median seconds for a TCP handshake from one member to another member's agent.
    def measure_round_trip
      from, to = @lab.members
      address = @lab.address(to)
      Lab::Connection.in_namespace("/proc/#{@lab.vm(from).init_pid}/ns/net") do
        Samples.new(Array.new(21) do
          Bench.now.then { |started| Socket.tcp(address, 9200, connect_timeout: 10) { Bench.now - started } }
        end).median
      end
    end

    def with_busy_cpus
      pids = Array.new(BUSY_LOOPS) do
        Process.spawn('setpriv', '--pdeathsig', 'KILL', 'sh', '-c', 'while :; do :; done')
      end
      yield
    ensure
      pids&.each do |pid|
        Process.kill('KILL', pid)
        Process.wait(pid)
      end
    end
  end
end
