# frozen_string_literal: true

require_relative 'cluster'

module Bench
  # Times the replay of single-row updates from an encrypted archive, in a verification and in a restore.
  class Replay
    ROWS = 100_000
    SESSIONS = 4
    PROPERTIES = { 'backup.directory' => '/var/vcap/share/backups', 'backup.mounted_at' => '/var/vcap/share',
                   'backup.schedule' => '', 'backup.verify_schedule' => '', 'backup.interval' => '2s' }.freeze
    TOTAL = 'SELECT SUM(n) FROM ledger.counters'

    def initialize(lab, transactions: 300_000, **) = (@lab, @count = lab, transactions / SESSIONS * SESSIONS)

    def run
      options = { members: 1, ops: Lab::OpsFiles.named('backup'), properties: PROPERTIES }
      Cluster.deploy(@lab, 'lan', disk: nil, declared_disk: 10_240, **options) do |it|
        @cluster = it
        it.sql('CREATE TABLE ledger.counters (id INT PRIMARY KEY, n INT, note CHAR(120)) ' \
               "SELECT seq AS id, 0 AS n, SHA2(seq, 256) AS note FROM ledger.seq_0_to_#{ROWS}")
        @name = Lab.wait('a backup', 300) { @lab.exec(0, *%w[galera-ctl backup take]).out[/Taken: ([^,]+)/, 1] }
        measure
      end
    end

    private

    def backup(*arguments)
      result = @lab.exec(0, 'galera-ctl', 'backup', *arguments, limit: 1200)
      result.ok? ? result.out : raise(Lab::Error, result.to_s)
    end

    def timed = Bench.now.then { |started| yield.then { Bench.now - started } }

    def measure
      empty = timed { backup('verify', @name) }
      commits = timed { commit_updates }
      sleep 10
      verification = timed { backup('verify', @name) }
      puts backup('restore', @name).split.join(' ')[/At the speed of.*?\./]
      restore = timed { backup('restore', @name, '--stop-the-cluster', '--confirm-data-loss', 'mariadb-galera') }
      raise Lab::Error, 'the restore lacks updates' unless @cluster.sql(TOTAL).to_i == @count

      times = { 'Commits, without flushes' => commits, 'Verification' => verification,
                'The same, less one without a replay' => verification - empty, 'Restore, with its restart' => restore }
      rows = times.map { |what, time| [what, time.round(1), (@count / time).round, (commits / time).round(1)] }
      Bench.print_table(["#{@count} transactions", 'Seconds', 'Per second', 'Ratio to the commits'], rows)
    end

    def commit_updates
      @cluster.sql('SET GLOBAL innodb_flush_log_at_trx_commit = 0, GLOBAL sync_binlog = 0')
      Array.new(SESSIONS) do |session|
        id = "CRC32(i) % #{ROWS / SESSIONS} * #{SESSIONS} + #{session}"
        update = "UPDATE ledger.counters SET n = n + 1 WHERE id = #{id}"
        script = "DELIMITER //\nFOR i IN 1..#{@count / SESSIONS} DO #{update}; END FOR"
        Thread.new { @lab.sql(0, script, limit: 1200).then { |result| result.ok? or raise Lab::Error, result.to_s } }
      end.each(&:join)
    end
  end
end
