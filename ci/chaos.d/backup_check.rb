# frozen_string_literal: true

require_relative '../lab.d/object_store'

module Chaos
  # `--backups`: checks that a backup plus the binlog archive restores exactly the cluster's data.
  class BackupCheck
    OPS = %w[backup backup-binlogs].map { |name| File.join(Lab::RELEASE, "templates/ops/#{name}.yml") }.freeze
    TABLES = %w[accounts entries transfers].freeze

    # Starts an S3 store and returns properties that take backups often enough for faults to hit them.
    def self.properties(lab)
      { 'backup.s3' => Lab::ObjectStore.new(lab).start.properties, 'backup.interval' => '1s',
        'backup.schedule' => '* * * * *',
        'backup.verify_schedule' => '', 'backup.stop_timeout' => '20s' }
    end

    # Waits for the first backup. Call this before injecting faults.
    def initialize(lab)
      @lab, @marker_table = lab, "end_#{SecureRandom.hex(4)}"
      @first_backup = Lab.wait('a first backup', 120, pause: 1) { backup_names.first }
    end

    # Returns failure messages. Restores the oldest backup whose binlogs reach the present, because its replay spans the
    # most faults.
    def failures
      @lab.sql(member, "CREATE TABLE chaos.#{@marker_table} (a SERIAL PRIMARY KEY)")
      since = -> { backup_names.reverse.drop_while { |name| name != @first_backup } }
      Lab.wait('a backup whose binlogs reach the present', 150, pause: 2) { binlogs_complete?(since.call.last) }
      @from = since.call.find { |name| binlogs_complete?(name) }
      dump = Lab.wait('other backup commands on the VM to finish', 60, pause: 1) do
        attempt = run('dump', @from, '--to-end', '--database', 'chaos')
        attempt unless attempt.status == 3
      end
      return ["cannot restore #{@from}: #{dump.err}"] unless dump.ok?

      differing = TABLES.reject { |table| restored(dump.out, table) == live(table) }
      differing.map { |table| "chaos.#{table} differs after a restore from #{@from}" }
    end

    def to_s = @from == @first_backup ? 'restored through all faults' : 'restored from a later backup'

    private

    def member = @lab.members.first
    def run(*arguments) = @lab.exec(member, 'galera-ctl', 'backup', *arguments, limit: 180)
    def backup_names = run('list').out.scan(/^\d{8}T\S+$/)
    def live(table) = @lab.sql(member, "SELECT * FROM chaos.#{table}").out.tr("\t", ',').lines(chomp: true).sort

    def restored(dump, table)
      values = dump.scan(/^INSERT INTO `#{table}` VALUES(.*?);$/m).join
      values.delete("'").scan(/\((.*?)\)/).flatten.sort
    end

    # True if the backup's binlogs include a write to the marker table, which was created after the workload stopped.
    def binlogs_complete?(name)
      @lab.sql(member, "INSERT INTO chaos.#{@marker_table} VALUES ()")
      run('transactions', name).out.include?("chaos.#{@marker_table}")
    end
  end
end
