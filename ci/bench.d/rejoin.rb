# frozen_string_literal: true

require_relative 'cluster'

module Bench
  # Breaks down the time from pre-start to the end of post-start for a member that rejoins by IST while a client writes.
  class Rejoin
    # Each phase, with the line in the supervisor's or the server's log that ends it.
    LOGGED_PHASES = {
      'monit and start script' => / start\.started /,
      'galera-start: find the position' => / position\.found /,
      'galera-start: poll peers, start mariadbd' => / mariadbd\.started /,
      'mariadbd: load Galera' => /gcomm: connecting to group/,
      'Galera: join the group' => /New COMPONENT: primary = yes/,
      'SST script: start listening' => /Prepared IST receiver/,
      'SST script: wait for the donor, exit' => /SST received/,
      'mariadbd: start InnoDB' => /WSREP: Server initialized/,
      'Galera: IST until Synced' => /Shifting JOINED -> SYNCED/,
      'galera-start: detect Synced' => / INFO synced /
    }.freeze
    PHASES = ['pre-start', *LOGGED_PHASES.keys, 'post-start: exit'].freeze
    # The server's timestamps have whole seconds, so lines are timed when they appear, at this interval in seconds.
    POLL_INTERVAL = 0.005

    def initialize(lab, columns: %w[baseline lan], runs: 5, **) = (@lab, @columns, @runs = lab, columns, runs)

    def run
      puts "Rejoin after a graceful stop, in seconds: median (maximum) of #{@runs} runs"
      results = @columns.map { |column| measure_column(column) }
      Bench.print_table(['Phase', *@columns], [*PHASES, 'Total'].zip(*results))
    end

    private

    def measure_column(column)
      runs = Cluster.deploy(@lab, column) do |cluster|
        cluster.with_client do |client|
          Array.new(@runs) { measure_rejoin((cluster.members - [client.served_by]).last, column) }
        end
      end
      runs.transpose.map { |seconds| Samples.new(seconds) }
    end

    # Returns the duration of each phase, followed by the total.
    def measure_rejoin(member, column)
      @lab.stop(member)
      logs = [Lab::LogTail::SUPERVISOR, Lab::LogTail::SERVER].map { |log| Lab::LogTail.new(@lab.vm(member), log) }
      watcher = Thread.new { time_log_lines(logs) }
      started, pre_start_ended, post_start_ended = time_hooks(member)
      durations = [started, pre_start_ended, *watcher.value, post_start_ended].each_cons(2).map { |from, to| to - from }
      puts "    #{column}: " \
           "#{durations.map { |seconds| format('%.2f', seconds) }.join(' + ')} = #{format('%.2f', durations.sum)}"
      [*durations, durations.sum]
    end

    # Runs BOSH's start sequence, and returns the times of its start and of the end of both hooks.
    def time_hooks(member)
      @lab.vm(member).clear_stopped
      agent, started = @lab.agent(member), Bench.now
      agent.run_script('pre-start')
      pre_start_ended = Bench.now
      agent.start
      agent.wait_running
      agent.run_script('post-start')
      [started, pre_start_ended, Bench.now]
    end

    def time_log_lines(logs)
      times = LOGGED_PHASES.transform_values { nil }
      Lab.wait('the log lines of a rejoin', 90, pause: POLL_INTERVAL) do
        text = logs.map(&:read).join
        LOGGED_PHASES.each { |phase, line| times[phase] ||= (Bench.now if text.match?(line)) }
        times.values.all?
      end
      times.values
    rescue Lab::Error => e
      raise Lab::Error, "#{e.message}: no line matches #{LOGGED_PHASES[times.key(nil)].inspect}"
    end
  end
end
