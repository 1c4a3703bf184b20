# frozen_string_literal: true

require_relative '../../ci/lab.d/connection'
require_relative 'support/backup_helpers'

RSpec.describe 'scheduled events', type: :cluster do
  include BackupHelpers

  properties = BackupHelpers::SHARE.merge('mariadb.event_scheduler' => true, 'backup.schedule' => '',
                                          'backup.verify_schedule' => '', 'backup.archive_binlogs' => false)
  ClusterSpec.with_lab(self, 'events', ops: BackupHelpers::OPS, properties: properties, rebuild_on_failure: false)

  def enabled_on(name)
    lab.members.select { |i| value(i, "SELECT status FROM mysql.event WHERE name = '#{name}'") == 'ENABLED' }
  end

  def recorded(name)
    lab.sql(1, "SELECT enabled FROM mariadb_galera.scheduled_events WHERE name = '#{name}'").out.strip
  end

  # Waits for four more runs, and expects that no occurrence has ever run twice.
  def expect_single_runs(members = lab.members)
    runs = -> { rows(members.last, 'SELECT slot, node FROM shop.runs') }
    before = runs.call.size
    wait('the event to run') { runs.call.size >= before + 4 }
    nodes_by_slot = runs.call
      .group_by { |slot, _| Integer(slot) }
      .transform_values { |slot_runs| slot_runs.map(&:last) }
    # A delayed run leaves its own slot empty, and shares a slot with the same member's next run.
    is_delayed = ->(slot, nodes) { nodes == [nodes.first] * 2 && !nodes_by_slot.key?(slot - 1) }
    expect(nodes_by_slot.reject { |slot, nodes| nodes.one? || is_delayed.call(slot, nodes) }).to eq({})
  end

  before(:context) do
    rows(0, <<~SQL)
      CREATE DATABASE shop; CREATE TABLE shop.runs (id SERIAL PRIMARY KEY, slot BIGINT, node TEXT);
      CREATE USER app; GRANT ALL ON shop.* TO app;
      CREATE DEFINER = app EVENT shop.tick ON SCHEDULE EVERY 2 SECOND STARTS '2020-01-01'
        DO INSERT INTO shop.runs (slot, node) VALUES (UNIX_TIMESTAMP() DIV 2, #{Lab::MEMBER_NAME});
      CREATE EVENT shop.paused ON SCHEDULE EVERY 1 DAY DO DO 1
    SQL
    rows(1, 'SET wsrep_sync_wait = 1; SELECT COUNT(*) FROM shop.runs; ALTER EVENT shop.paused DISABLE')
    expect_single_runs
  end

  it 'keeps running an event after the member that runs it loses its disk, and keeps a disabled event disabled' do
    definition =
      'SELECT definer, modified, sql_mode, character_set_client, collation_connection FROM mysql.event ORDER BY name'
    original = rows(0, definition)
    lab.recreate(enabled_on('tick').first, lose_disk: true)
    wait_healthy
    expect_single_runs
    expect([enabled_on('tick').size, enabled_on('paused'), recorded('paused')]).to eq([1, [], '0'])
    expect(lab.members.map { |i| rows(i, definition) }).to all(eq(original))
  end

  it 'ends no session to move the events, although a reader locks the writer record' do
    holder = value(0, 'SELECT member FROM mariadb_galera.writer')
    rows(0, "CREATE OR REPLACE USER reader IDENTIFIED BY 'secret'; GRANT SELECT ON *.* TO reader")
    readers = (lab.members - [holder]).map do |member|
      rows(member, 'SET wsrep_sync_wait = 1; SELECT 1')
      session = Lab::Connection.new(lab, lab.address(member), user: 'reader', password: 'secret', timeout: 30)
      session.tap { |it| it.query('BEGIN', 'SELECT * FROM mariadb_galera.writer LOCK IN SHARE MODE') }
    end
    logs = (lab.members - [holder]).map { |member| Lab::LogTail.new(lab.vm(member), Lab::LogTail::AGENT) }
    lab.stop(holder)
    wait('a claim to fail') { logs.any? { |it| it.read.include?('could not claim the role') } }
    expect(readers.map { |session| session.query('SELECT 1', 'COMMIT') }).to all(eq([%w[1]]))
    lab.start(holder)
    expect_single_runs
  ensure
    readers&.each(&:close)
  end

  it 'does not run an event twice after an SST from the member that runs it' do
    runner = enabled_on('tick').first
    desynced, joiner = lab.members - [runner]
    # A desynced member cannot donate.
    rows(desynced, 'SET GLOBAL wsrep_desync = ON')
    lab.recreate(joiner, lose_disk: true)
    rows(desynced, 'SET GLOBAL wsrep_desync = OFF')
    wait_healthy
    expect_single_runs
    expect(enabled_on('tick')).to eq([runner])
  end

  it 'keeps running an event that was altered on another member, and moves it away from a partitioned member' do
    runner = enabled_on('tick').first
    rows((lab.members - [runner]).first, "ALTER DEFINER = app EVENT shop.tick COMMENT 'altered'")
    expect_single_runs
    isolate_and_wait(runner)
    expect_single_runs(lab.members - [runner])
    lab.heal
    wait_healthy
    wait('the returning member to disable the event') do
      enabled_on('tick').then { |members| members.one? && members != [runner] }
    end
    expect(value(runner, 'SELECT @@event_scheduler')).to eq('OFF')
  end

  it 'interrupts mariadb-upgrade when it deadlocks with the event scheduler' do
    runner = enabled_on('tick').first
    client = '/var/vcap/packages/mariadb/bin/mariadb --no-defaults --user=vcap ' \
             '--socket=/var/vcap/sys/run/mariadb/mysqld.sock mysql'
    # The real upgrade deadlocks within milliseconds. Here its first attempt waits for a lock that it also holds.
    hold = "{ echo 'SET wsrep_on = OFF; LOCK TABLES event WRITE;'; sleep infinity; } | #{client}"
    deadlock = "mkdir /tmp/first-upgrade && { #{hold} & while :; do #{client} -e 'SELECT 1 FROM event'; done; }"
    supervisor_log = Lab::LogTail.new(lab.vm(runner), Lab::LogTail::SUPERVISOR)
    lab.with_program_wrapper(runner, 'mariadb-upgrade', deadlock) do
      lab.exec(runner, 'pkill', '-KILL', '-x', 'galera-start')
      events = +''
      wait('the upgrade to finish') { (events << supervisor_log.read).include?('upgrade.done') }
      expect(events).to match(/upgrade.yielded .*upgrade.done/m)
    end
    expect_single_runs
  end

  it 'dumps the real status of each event from a member that does not run it, and from its backup' do
    runner = enabled_on('tick').first
    other = (lab.members - [runner]).first
    rows(runner, <<~SQL)
      CREATE DATABASE jobs;
      CREATE EVENT jobs.`a``b` ON SCHEDULE EVERY 1 DAY COMMENT ' PRESERVE DISABLE ON SLAVE ' DO DO 1;
      CREATE EVENT jobs.halted ON SCHEDULE EVERY 1 DAY ON COMPLETION PRESERVE DISABLE DO DO 1
    SQL
    wait('the records') { [recorded('a`b'), recorded('halted')] == %w[1 0] }
    live = ['dump', '--member', other]
    [live, ['backup', 'dump', take_backup(other)]].each do |command|
      dump = expect_success(ctl(other, *command, '--database', 'jobs', limit: 200)).out
      rows(runner, "CREATE OR REPLACE DATABASE loaded; USE loaded;\n#{dump}")
      expect(rows(runner, "SELECT name, status, TRIM(comment) FROM mysql.event WHERE db = 'loaded' ORDER BY name"))
        .to eq([['a`b', 'ENABLED', 'PRESERVE DISABLE ON SLAVE'], %w[halted DISABLED]])
    end
  end

  it 'resumes an event after a restore from a member that did not run it' do
    other = (lab.members - enabled_on('tick')).first
    name = take_backup(other)
    expect(expect_success(backup(other, *command_from_plan(backup(other, 'restore', name)))).text)
      .not_to include('disabled in the restored data')
    wait_healthy
    expect_single_runs
    expect([enabled_on('tick').size, enabled_on('paused')]).to eq([1, []])
    expect(log(other)).not_to include('upgrade.failed')
  end
end
