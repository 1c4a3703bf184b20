# frozen_string_literal: true

require 'etc'
require_relative 'sysbench'

module Bench
  # Compares the commits per second of the default manifest with those of one server without Galera, on disks that take
  # milliseconds to flush. Also measures how fast a joiner applies an IST.
  class Writes
    # The single server runs on this VM, which is otherwise idle.
    SINGLE_VM, SINGLE_PORT = 'proxy/1', 3307
    BACKLOG = 4000
    CLUSTER_CELL = '%.0f (%.2f; %.2f, %.2f ms; %.0f %% idle)'
    DEFAULT_APPLIERS = YAML.load_file("#{Lab::RELEASE}/jobs/mariadb/spec")['properties']['applier_threads']['default']
    # The sysbench script and the sessions of each load.
    LOADS = { 'update-1' => ['oltp_update_non_index', 1], 'update-16' => ['oltp_update_non_index', 16],
              'update-64' => ['oltp_update_non_index', 64], 'read-write-16' => ['oltp_read_write', 16],
              'large-rows-16' => [File.join(__dir__, 'large_rows.lua'), 16] }.freeze
    LARGE_ROWS = 'CREATE TABLE ledger.large (id INT PRIMARY KEY, content BLOB) ' \
                 "SELECT seq AS id, '' AS content FROM ledger.seq_1_to_1000"
    PROPERTIES = { 'mariadb.max_connections' => 200, 'mariadb.gcache_size' => '128M',
                   'mariadb.innodb_buffer_pool_size' => '128M', 'mariadb.innodb_log_file_size' => '128M' }.freeze

    def initialize(lab, runs: 3, seconds: 3, **options)
      @lab, @runs, @seconds = lab, runs, seconds
      @flush_ms = options.fetch(:'flush-ms', [5, 10]).map { |text| Integer(text) }
      @appliers = options.fetch(:appliers, [DEFAULT_APPLIERS]).map { |text| Integer(text) }
      @loads = options.fetch(:loads, LOADS.keys).map { |name| [name, LOADS.fetch(name)] }
      return if options[:appliers] || Lab::Packages.compiled.include?('galera-4')

      abort 'ci/bench: run `ci/setup servers` first, which compiles the Galera that parallel appliers need'
    end

    def run
      Cluster.deploy(@lab, 'lan', properties: PROPERTIES, disk: nil) do |cluster|
        @cluster = cluster
        with_slow_flushes(cluster.members) do
          @lab.restart
          start_single_server
          @sysbench = Sysbench.new(cluster, workload: 'oltp_update_non_index')
          @sysbench.prepare.prepare(SINGLE_VM, port: SINGLE_PORT)
          [writer, SINGLE_VM].each { |instance| @cluster.sql(LARGE_ROWS, on: instance) }
          compare_commits
          compare_catch_up
        end
      end
    end

    private

    def file(name) = File.join(@lab.dir, name)
    def preload = "export LD_PRELOAD=#{file('slow_flush.so')} FLUSH_LATENCY_FILE=#{file('flush-latency')}"
    def flush_in(milliseconds) = File.binwrite(file('flush-latency'), [milliseconds * 1000].pack('L'), 0)
    def last_committed(member) = @lab.persistent_client(member).query("SHOW STATUS LIKE 'wsrep_last_committed'")[0]

    def with_slow_flushes(members, &block)
      if members == @cluster.members
        Lab.run!('cc', '-O2', '-shared', '-fPIC', '-o', file('slow_flush.so'), File.join(__dir__, 'slow_flush.c'))
        flush_in(0)
        File.write(file('appliers'), @appliers.first)
      end
      return yield if members.empty?

      commands = %(#{preload}; set -- "$@" --wsrep-slave-threads=$(<#{file('appliers')}))
      @lab.with_program_wrapper(members.first, 'mariadbd', commands) { with_slow_flushes(members.drop(1), &block) }
    end

    def shell(instance, script, stdin: nil)
      result = @lab.exec(instance, 'bash', '-ec', script, limit: 120, **{ stdin: stdin }.compact)
      result.ok? ? result.out : raise(Lab::Error, "#{instance}: #{result}")
    end

    # The server gets a member's configuration, including its binary log and TLS.
    def start_single_server
      config = shell(0, 'tar -chC /var/vcap/jobs mariadb/config | base64')
      directories = %w[store/mariadb/data data/mariadb/tmp sys/run/mariadb sys/log/mariadb].map { "/var/vcap/#{_1}" }
      package = "/var/vcap/packages/#{@lab.series.package}"
      account = "'#{Cluster::CREDENTIALS[:user]}' IDENTIFIED BY '#{Cluster::CREDENTIALS[:password]}'"
      shell(SINGLE_VM, <<~SCRIPT, stdin: config)
        base64 -d | tar -xC /var/vcap/jobs
        install -d -o vcap #{directories.join(' ')}
        #{package}/bin/mariadb-install-db --no-defaults --basedir=#{package} --datadir=#{directories.first} --user=vcap
        #{preload}
        setsid #{package}/bin/mariadbd --defaults-file=/var/vcap/jobs/mariadb/config/my.cnf --user=vcap \\
          --wsrep-on=OFF --wsrep-provider=none --read-only=OFF --port=#{SINGLE_PORT} </dev/null &>/dev/null &
      SCRIPT
      Lab.wait('the single server', 60, pause: 0.5) { @lab.sql(SINGLE_VM, 'DO 1').ok? }
      @cluster.sql("CREATE DATABASE ledger; GRANT ALL ON ledger.* TO #{account}", on: SINGLE_VM)
    end

    # Surplus appliers exit only after they have applied one more write set. The writer's have none to apply.
    def use_appliers(count)
      File.write(file('appliers'), count)
      standbys.each { |member| @cluster.sql("SET GLOBAL wsrep_slave_threads = #{count}", on: member) }
      Lab.wait("#{count} appliers", 60, pause: 0) do
        @cluster.sql((1..20).map { |id| "UPDATE ledger.sbtest1 SET k = k + 1 WHERE id = #{id};" }.join, on: writer)
        standbys.all? { @cluster.sql("SHOW STATUS LIKE 'wsrep_applier_thread_count'", on: _1).split.last == count.to_s }
      end
    end

    def writer = @writer ||= @cluster.with_client(&:served_by)
    def standbys = @cluster.members - [writer]

    def compare_commits
      puts "Commits per second: medians of #{@runs} runs of #{@seconds} s, with their ratio to one server"
      puts 'and the CPU milliseconds per commit of the writer and of a standby'
      results = Hash.new { |all, key| all[key] = [] }
      @runs.times do
        [nil, *@appliers].shuffle.each do |appliers|
          flush_in(0)
          use_appliers(appliers) if appliers
          @flush_ms.product(@loads).each { |load| results[[*load, appliers]] << measure_commits(*load, appliers) }
        end
      end
      rows = @flush_ms.product(@loads).map do |load|
        single, *clusters = [nil, *@appliers].map { |it| results[[*load, it]].transpose.map { Samples.new(_1).median } }
        ["#{load.first} ms", load.last.first, format('%.0f (%.2f ms)', *single),
         *clusters.map { |rate, *cpu| format(CLUSTER_CELL, rate, rate / single.first, *cpu) }]
      end
      Bench.print_table(['Flush', 'Load', 'One server', *applier_headers], rows)
    end

    def applier_headers = @appliers.map { |count| "applier_threads #{count}" }

    def server_cpu_ms(instance)
      stat = shell(instance, 'cat /proc/$(pgrep -xo mariadbd)/stat')
      stat.split(') ').last.split.values_at(11, 12).sum(&:to_f) * 1000 / Etc.sysconf(Etc::SC_CLK_TCK)
    end

    # Returns the rate, each server's CPU time per commit, and the percentage of the machine's CPU time that was idle.
    # All VMs share those cores.
    def measure_commits(flush_ms, (_, (workload, sessions)), appliers)
      flush_in(flush_ms)
      instance, port = appliers ? [Cluster::PROXY, 3306] : [SINGLE_VM, SINGLE_PORT]
      ticks = -> { File.foreach('/proc/stat').first.split[1, 8].map(&:to_f) }
      cpu = (appliers ? [writer, standbys.first] : [SINGLE_VM]).to_h { |server| [server, server_cpu_ms(server)] }
      before = ticks.call
      rate = @sysbench.measure_throughput(instance, @seconds, port: port, threads: sessions, workload: workload)
      used = ticks.call.zip(before).map { |after, earlier| after - earlier }
      per_commit = cpu.map { |server, earlier| (server_cpu_ms(server) - earlier) / (rate * @seconds) }
      [rate, *per_commit, *(100 * used[3, 2].sum / used.sum if appliers)]
    end

    def compare_catch_up
      puts "Write sets per second in an IST of #{BACKLOG}"
      rows = @flush_ms.map { |flush_ms| ["#{flush_ms} ms", *@appliers.map { measure_catch_up(flush_ms, _1).round }] }
      Bench.print_table(['Flush', *applier_headers], rows)
    end

    def measure_catch_up(flush_ms, appliers)
      flush_in(0)
      use_appliers(appliers)
      joiner, seqno = standbys.last, ->(member) { last_committed(member)&.split&.last.to_i }
      @lab.stop(joiner)
      first = seqno.call(writer)
      @sysbench.measure_throughput(Cluster::PROXY, 1, threads: 16) while seqno.call(writer) < first + BACKLOG
      last = seqno.call(writer)
      flush_in(flush_ms)
      start = Thread.new { @lab.start(joiner) }
      from = Lab.wait('the IST to begin', 120, pause: 0.05) { seqno.call(joiner).then { |at| at if at > first } }
      started = Bench.now
      Lab.wait('the IST to end', 300, pause: 0.05) { seqno.call(joiner) >= last }
      ((last - from) / (Bench.now - started)).tap { start.join }
    end
  end
end
