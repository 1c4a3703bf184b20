# frozen_string_literal: true

require 'etc'
require_relative '../lab.d/connection'
require_relative 'cluster'
require_relative 'memory_sampler'

module Bench
  # Times the commands, errands, endpoints and periodic tasks on a cluster of the usual size, and again after everything
  # has grown tenfold.
  class Growth
    USUAL = { tables: 500, transaction_mb: 20, connections: 100, archived_logs: 50, backups: 3, log_mb: 5 }.freeze
    TABLES_PER_DATABASE = 10
    IDLE_SECONDS = 15
    PROPERTIES = { 'backup.directory' => '/var/vcap/share/backups', 'backup.mounted_at' => '/var/vcap/share',
                   'backup.schedule' => '', 'backup.verify_schedule' => '', 'backup.interval' => '1s',
                   'backup.keep' => 50, 'mariadb.max_connections' => 1100 }.freeze
    COMMANDS = ['status', 'diagnose', 'workload', 'events', 'settings set max_statement_time 600',
                'settings unset max_statement_time', 'access list', "sql -e 'SELECT 1'", 'upgrade-check',
                'maintenance on --reason bench', 'maintenance off', 'dump --database tenant_1', 'report --last 5m',
                'check-data --rows-per-second 0', 'backup list', 'backup take', 'backup verify',
                'backup transactions OLDEST', 'backup restore OLDEST'].freeze
    ENDPOINTS = %w[/ /metrics /page /workload].freeze
    ERRANDS = %w[bootstrap diagnose smoke-tests].freeze

    def initialize(lab, **)
      @lab, @databases = lab, 0
      @results = Hash.new { |all, operation| all[operation] = [] }
    end

    def run
      Process.setrlimit(:NOFILE, Process.getrlimit(:NOFILE).last)
      options = { ops: Lab::OpsFiles.named('backup', 'smoke-tests'), properties: PROPERTIES }
      Cluster.deploy(@lab, 'lan', disk: nil, declared_disk: 20_480, memory: 2048, **options) do |cluster|
        @cluster = cluster
        [1, 10].each { |factor| measure_size(USUAL.transform_values { |usual| usual * factor }) }
      end
    ensure
      puts 'Seconds (longest write pause in seconds; largest release process in MiB)'
      Bench.print_table(%w[Operation Usual Tenfold], @results.map { |name, cells| [name, *cells.values_at(0, 1)] })
    end

    private

    def measure_size(size)
      puts size
      @cluster.with_client { grow(size) }
      connections = Array.new(size[:connections]) { connect }
      measure_idle_cpu
      @cluster.with_client do |client|
        @client, @member = client, (@cluster.members - [client.served_by]).last
        measure_interfaces
        measure('One large transaction') { commit_transaction(size[:transaction_mb]) }
        measure('switchover') { ctl('switchover') }
        measure('Restart of a standby') { @lab.restart((@cluster.members - [client.served_by]).last) }
      end
    ensure
      connections&.each(&:close)
    end

    def stored(pattern) = Dir[File.join(@lab.dir, 'share/backups/*', pattern)]
    def oldest_backup = File.basename(File.dirname(stored('full/*/backup.json').min))
    def connect = Lab::Connection.new(@lab, @lab.address(Cluster::PROXY), timeout: 600, **Cluster::CREDENTIALS)
    def ctl(arguments) = shell("galera-ctl #{arguments}")

    def shell(script, on: @member || 0, stdin: '')
      result = @lab.exec(on, 'bash', '-ec', script, limit: 900, stdin: stdin)
      result.ok? ? result.out : raise(Lab::Error, "#{script}: #{result}")
    end

    # The client's writes make one archived log per second.
    def grow(size)
      Lab.wait('the backups', 900, pause: 0.1) do
        stored('full/*/backup.json').size >= size[:backups] || (@lab.exec(0, *%w[galera-ctl backup take]) && false)
      end
      add_tables(size[:tables])
      Lab.wait('the archived logs', 900, pause: 1) { stored('logs/**/*.binlog*').size >= size[:archived_logs] }
      @lab.members.each { |member| fill_error_log(member, size[:log_mb]) }
    end

    def add_tables(total)
      added = total - (@databases * TABLES_PER_DATABASE)
      script = Array.new(added / TABLES_PER_DATABASE) { database_script("tenant_#{@databases += 1}") }.join
      expected, started = checked_tables + added, Bench.now
      shell('galera-ctl sql', stdin: script)
      record('Creating the tables', (Bench.now - started).round(1))
      started = Bench.now
      Lab.wait('the automatic data check', 900, pause: 1) { checked_tables >= expected }
      record('Until the automatic data check has compared them', (Bench.now - started).round(1))
    end

    def database_script(database)
      tables = Array.new(TABLES_PER_DATABASE) do |index|
        "CREATE TABLE table_#{index} (id INT PRIMARY KEY, name VARCHAR(80), made DATETIME, KEY (name)); " \
          "INSERT INTO table_#{index} SELECT seq, MD5(seq), NOW() FROM seq_1_to_20;\n"
      end
      "CREATE DATABASE #{database};\nUSE #{database};\n#{tables.join}"
    end

    def checked_tables
      @lab.members.sum do |member|
        File.read(@lab.vm(member).vcap('sys/log/galera-agent/galera-agent.log'))
          .scan(/data_check\.finished.* tables=(\d+)/).flatten.sum(&:to_i)
      end
    end

    def fill_error_log(member, megabytes)
      path = @lab.vm(member).vcap('sys/log/mariadb/mariadb.err.log')
      line = "#{Time.now.utc.strftime('%F %T')} 12 [Warning] Aborted connection 12 to db: 'ledger' user: 'client'\n"
      File.write(path, line * [((megabytes * 1_000_000) - File.size(path)) / line.size, 0].max, mode: 'a')
    end

    def measure_idle_cpu
      busy_ticks = -> { File.foreach('/proc/stat').first.split.values_at(1, 2, 3, 6, 7).sum(&:to_f) }
      sleep 5
      before = busy_ticks.call
      sleep IDLE_SECONDS
      percent = 100 * (busy_ticks.call - before) / Etc.sysconf(Etc::SC_CLK_TCK) / IDLE_SECONDS
      record('Idle CPU of all VMs, in percent of a core', percent.round)
    end

    def measure_interfaces
      COMMANDS.each { |command| measure(command) { ctl("#{command.sub('OLDEST') { oldest_backup }} >/dev/null") } }
      agent = JSON.parse(File.read(@lab.vm(@member).job_file('galera-agent', 'config/galera-agent.yml')))
      client = '/var/vcap/jobs/galera-agent/config/tls/client'
      curl = "curl --fail -sSk --cert #{client}.pem --key #{client}.key " \
             "-u #{agent.values_at('username', 'password').join(':')} https://127.0.0.1:9200"
      ENDPOINTS.each { |path| measure("GET #{path}") { shell("#{curl}#{path}") } }
      ERRANDS.each do |errand|
        measure("Errand #{errand}") do
          @lab.run_errand(errand, instance: @member).each_value { |result| result.ok? or raise Lab::Error, result.to_s }
        end
      end
    end

    def commit_transaction(megabytes)
      client, rows = connect, "ledger.seq_1_to_#{megabytes * 1000}"
      client.query('CREATE OR REPLACE TABLE ledger.import (id INT PRIMARY KEY, content VARCHAR(1000))',
                   "INSERT INTO ledger.import SELECT seq, REPEAT(SHA2(seq, 256), 15) FROM #{rows}")
      @lab.members.each { |member| @lab.sql(member, 'SET wsrep_sync_wait = 1; SELECT 1', limit: 300) }
    ensure
      client&.close
    end

    def measure(operation)
      memory, seconds = MemorySampler.new(@lab), nil
      stats = memory.sample_during do
        @client.measure(operation) { Bench.now.then { |started| yield.then { seconds = Bench.now - started } } }
      end
      record(operation, format('%.2f (%.1f; %d)', seconds, stats.longest_gap, memory.peak_mib(/galera-|-galera/)))
    rescue Lab::Error => e
      warn e.message
      record(operation, 'failed')
    end

    def record(operation, cell)
      @results[operation] << cell
      puts "  #{operation}: #{cell}"
    end
  end
end
