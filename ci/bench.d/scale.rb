# frozen_string_literal: true

require_relative 'memory_sampler'
require_relative 'sysbench'

module Bench
  # Times each long operation once, on the default manifest with its default sizes, while clients update random rows.
  class Scale
    # 15 rows fill a page of 16 KiB. They compress to about half.
    ROWS_PER_GIB = 15 << 16
    DATA = '/var/vcap/store/mariadb/data'
    SECONDS_PER_GIB = 300

    def initialize(lab, gib: 4, rate: 200, **) = (@lab, @gib, @rate, @results = lab, gib, rate, [])

    def run
      # The buffer pool, which is half of the memory, holds a quarter of the data.
      vm = { memory: [(@gib * 512).ceil, 512].max, disk: nil, declared_disk: (@gib * 5120).ceil }
      Cluster.deploy(@lab, 'lan', members: 1, ops: [], **vm) do |cluster|
        @cluster = cluster
        load_data
        @lab.deploy(nodes: 3)
        puts shell(0, 'galera-ctl status')[/^Sizes.*?definitions\./m]
        Sysbench.new(cluster, rows: rows, workload: 'oltp_update_non_index').with_load(@rate) do
          cluster.with_client { |client| measure_member_operations(client) }
          measure_backup_operations
        end
      end
    ensure
      Bench.print_table(['Operation', 'Seconds', 'Ratio to the copy', 'Longest write pause, s',
                         'Largest release process, MiB', 'Largest MariaDB process, MiB'],
                        @results)
    end

    private

    def rows = (@gib * ROWS_PER_GIB).ceil
    def limit = (@gib * SECONDS_PER_GIB).ceil + 120
    def standbys(client) = @lab.members - [client.served_by]

    def shell(member, script)
      result = @lab.exec(member, 'bash', '-eo', 'pipefail', '-c', script, limit: limit)
      result.ok? ? result.out : raise(Lab::Error, "#{member}: #{script}: #{result}")
    end

    # The other members get the rows by SST, which is faster than replicating them.
    def load_data
      @cluster.sql('CREATE TABLE ledger.sbtest1 (id INT PRIMARY KEY, c VARCHAR(120), pad VARBINARY(900))')
      (1..rows).step(50_000) do |first|
        source = 'SELECT seq, HEX(RANDOM_BYTES(60)), HEX(RANDOM_BYTES(425)) ' \
                 "FROM ledger.seq_#{first}_to_#{[first + 49_999, rows].min}"
        @cluster.sql("SET SESSION wsrep_on = OFF, sql_log_bin = OFF; INSERT INTO ledger.sbtest1 #{source}")
      end
    end

    def measure_member_operations(client)
      source, target = standbys(client)
      measure('Plain copy between two VMs', client) { copy_data(source, target) }
      shell(target, "rm -r #{DATA}.copy")
      table_files = -> { @lab.members.map { |member| shell(member, "stat -c '%i %W' #{DATA}/ledger/sbtest1.ibd") } }
      before = table_files.call
      measure('Rolling deploy that recreates the VMs', client) { @cluster.deploy_in_child('recreate: true') }
      raise Lab::Error, 'the rolling deploy needed an SST' unless table_files.call == before

      joiner = standbys(client).last
      @lab.stop(joiner)
      shell(joiner, 'rm -r /var/vcap/store/mariadb')
      measure('SST', client) { @lab.start(joiner) }
      measure('Data check without a rate limit', client) { shell(0, 'galera-ctl check-data --rows-per-second 0') }
    end

    # tar exits with 1 because the table changes while it is read.
    def copy_data(source, target)
      receiver = Thread.new do
        shell(target, "mkdir #{DATA}.copy; cd #{DATA}.copy; socat -u TCP-LISTEN:4445,reuseaddr - | tar x; sync -f .")
      end
      shell(
        source,
        "{ tar c -C #{DATA} ledger || [ $? = 1 ]; } | socat -u - TCP:#{@lab.address(target)}:4445,retry=50,interval=0.1"
      )
      receiver.join
    end

    def measure_backup_operations
      enable_backups
      ledger = []
      client = Lab::LedgerWriter
        .new(@lab, @lab.instances_with_job('proxy'), ledger: ledger, **Cluster::CREDENTIALS).start
      member, name = standbys(client).last, nil
      measure('Backup', client) { name = shell(member, 'galera-ctl backup take')[/Taken: ([^,]+)/, 1] }
      measure('Verification', client) do
        puts shell(member, "galera-ctl backup verify #{name}").lines.grep(/^(Verified|Applied)/)
      end
      expected, restore = ledger.dup,
                          "galera-ctl backup restore #{name} --to-time '#{(Time.now.utc + 1).strftime('%F %T')}'"
      plan = Lab.wait('the binlogs to be archived', 120, pause: 5) do
        @lab.exec(member, 'sh', '-c', restore).then { |result| result.out if result.ok? }
      end
      puts plan[/^ +Binlogs.*/], plan[/^ +First  .*?(?=^ +Then)/m]
      measure('Point-in-time restore, until all are Synced', client) do
        first_write = Thread.new { time_until_writable }
        shell(member, "#{restore} --stop-the-cluster --confirm-data-loss mariadb-galera")
        add_result('Point-in-time restore, until clients are served', first_write.value)
      end
      @cluster.verify_ledger(expected)
    ensure
      client&.stop
    end

    # Returns the seconds until a proxy serves the restored data, which has a new state UUID, and accepts a write.
    def time_until_writable
      query = "SHOW STATUS LIKE 'wsrep_cluster_state_uuid'"
      old, started = @cluster.sql(query), Bench.now
      Lab.wait('the restored cluster to accept a write', limit, pause: 0.5) do
        result = @lab.sql_through_proxies("#{query}; UPDATE ledger.sbtest1 SET c = '' WHERE id = 1")
        result.ok? && result.out != old
      end
      Bench.now - started
    end

    def enable_backups
      identity = Lab.run!('age-keygen')[/^AGE-SECRET-KEY.*/]
      properties = { 'directory' => '/var/vcap/share/backups', 'mounted_at' => '/var/vcap/share', 'schedule' => '',
                     'verify_schedule' => '',
                     'encryption' => { 'recipients' => [Lab.run!('age-keygen', '-y', stdin_data: identity)],
                                       'identity' => identity } }
      @lab.deploy(ops: Lab::OpsFiles.named('admin', 'backup', 'backup-binlogs'),
                  properties: @lab.properties.merge(properties.transform_keys { |name| "backup.#{name}" }))
      Lab.wait("the job's own first backup", limit, pause: 2) do
        Dir[File.join(@lab.dir, 'share/backups/*/logs/*/*')].any? &&
          @lab.members.all? { |member| @lab.vm(member).processes('mariadb-backup').empty? }
      end
    end

    def measure(operation, client)
      # The VMs share the host's page cache, which is larger than all their data.
      Lab.run!('sync', '-f', @lab.dir)
      Dir[File.join(@lab.dir, '{vm/*/vcap/store/mariadb/data/ledger/*.ibd,share/backups/*/full/*/data.*.age}')]
        .each do |file|
        File.open(file) { |io| io.advise(:dontneed) }
      end
      memory, started = MemorySampler.new(@lab), Bench.now
      stats = memory.sample_during do
        client.measure(operation) do
          yield
          @cluster.wait_until_settled
        end
      end
      add_result(operation, Bench.now - started,
                 [stats.longest_gap.round(1), memory.peak_mib(/galera-|-galera/),
                  memory.peak_mib(/\Amariadb(d|-backup)/)])
    end

    def add_result(operation, seconds, details = ['', '', ''])
      @copy_seconds ||= seconds
      @results << [operation, seconds.round, (seconds / @copy_seconds).round(1), *details]
      puts "  #{@results.last.join(' | ')}"
    end
  end
end
