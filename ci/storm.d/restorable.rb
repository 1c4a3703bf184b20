# frozen_string_literal: true

require_relative '../lab.d/object_store'

module Storm
  # With `--backups`: whatever happened, a backup and the shipped logs give exactly what the cluster has.
  class Restorable
    OPS = %w[backup backup-logs].map { |name| File.join(Lab::RELEASE, "templates/ops/#{name}.yml") }.freeze
    RUN = '/var/vcap/jobs/backup/bin/run'
    TABLES = %w[accounts entries transfers].freeze

    # Starts a store. Backups are taken so often that faults meet them.
    def self.properties(lab)
      { 'backup.s3' => LabParts::ObjectStore.new(lab).start.properties, 'backup.interval' => '1s', 'backup.schedule' => '* * * * *',
        'backup.verify_schedule' => '', 'backup.stop_timeout' => '20s' }
    end

    # Before the faults.
    def initialize(lab)
      @lab, @end = lab, "end_#{SecureRandom.hex(4)}"
      @before = LabParts.wait('a first backup', 120, pause: 1) { names.first }
    end

    # What is wrong. The oldest backup since then counts whose logs reach the end: its way leads through most faults.
    def faults
      @lab.sql(0, "CREATE TABLE storm.#{@end} (a SERIAL PRIMARY KEY)")
      since = -> { names.reverse.drop_while { |name| name != @before } }
      LabParts.wait('a backup whose logs reach the end', 150, pause: 2) { reaches?(since.call.last) }
      @from = since.call.find { |name| reaches?(name) }
      dump = LabParts.wait('no other run on that VM', 60, pause: 1) { run('dump', @from, '--to-end', '--database', 'storm').then { |it| it unless it.status == 3 } }
      return ["#{@from} is not restored: #{dump.err}"] unless dump.ok?
      TABLES.reject { |table| restored(dump.out, table) == live(table) }.map { |table| "storm.#{table} differs, restored from #{@from}" }
    end

    def to_s = @from == @before ? 'restored through all faults' : 'restored from a later backup'

    private

    def run(*words) = @lab.exec(0, RUN, *words, limit: 180)
    def names = run('list').out.scan(/^\d{8}T\S+$/)
    def live(table) = @lab.sql(0, "SELECT * FROM storm.#{table}").out.tr("\t", ',').lines(chomp: true).sort
    def restored(dump, table) = dump.scan(/^INSERT INTO `#{table}` VALUES(.*?);$/m).join.delete("'").scan(/\((.*?)\)/).flatten.sort

    # A write of this run, after the clients' last one.
    def reaches?(name)
      @lab.sql(0, "INSERT INTO storm.#{@end} VALUES ()")
      run('transactions', name).out.include?("storm.#{@end}")
    end
  end
end
