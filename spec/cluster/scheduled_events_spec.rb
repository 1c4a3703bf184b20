# frozen_string_literal: true

require_relative 'support/backup_helpers'

RSpec.describe 'scheduled events', type: :cluster do
  include BackupHelpers

  properties = BackupHelpers::SHARE.merge('mariadb.event_scheduler' => true, 'backup.schedule' => '', 'backup.verify_schedule' => '')
  ClusterSpec.with_lab(self, 'events', ops: BackupHelpers::OPS, properties: properties, rebuild_on_failure: false)

  def enabled_on(name) = lab.members.select { |i| value(i, "SELECT status FROM mysql.event WHERE name = '#{name}'") == 'ENABLED' }
  def recorded(name) = lab.sql(1, "SELECT enabled FROM mariadb_galera.scheduled_events WHERE name = '#{name}'").out.strip

  # Waits for four more runs, and expects that no occurrence has ever run twice.
  def expect_single_runs
    runs = -> { rows(1, 'SELECT slot, node FROM shop.runs') }
    before = runs.call.size
    wait('the event to run') { runs.call.size >= before + 4 }
    nodes_by_slot = runs.call.group_by { |slot, _| Integer(slot) }.transform_values { |slot_runs| slot_runs.map(&:last) }
    # A delayed run leaves its own slot empty, and shares a slot with the same member's next run.
    is_delayed = ->(slot, nodes) { nodes == [nodes.first] * 2 && !nodes_by_slot.key?(slot - 1) }
    expect(nodes_by_slot.reject { |slot, nodes| nodes.one? || is_delayed.call(slot, nodes) }).to eq({})
  end

  before(:context) do
    rows(0, <<~SQL)
      CREATE DATABASE shop; CREATE TABLE shop.runs (id SERIAL PRIMARY KEY, slot BIGINT, node TEXT); CREATE USER app; GRANT ALL ON shop.* TO app;
      CREATE DEFINER = app EVENT shop.tick ON SCHEDULE EVERY 2 SECOND STARTS '2020-01-01'
        DO INSERT INTO shop.runs (slot, node) VALUES (UNIX_TIMESTAMP() DIV 2, @@wsrep_node_name);
      CREATE EVENT shop.paused ON SCHEDULE EVERY 1 DAY DO DO 1
    SQL
    rows(1, 'SET wsrep_sync_wait = 1; SELECT COUNT(*) FROM shop.runs; ALTER EVENT shop.paused DISABLE')
    expect_single_runs
  end

  it 'keeps running an event after its owner loses its disk, and keeps a disabled event disabled' do
    definition = 'SELECT definer, modified, sql_mode, character_set_client, collation_connection FROM mysql.event ORDER BY name'
    original = rows(0, definition)
    lab.recreate(enabled_on('tick').first, lose_disk: true)
    wait_healthy
    expect_single_runs
    expect([enabled_on('tick').size, enabled_on('paused'), recorded('paused')]).to eq([1, [], '0'])
    expect(lab.members.map { |i| rows(i, definition) }).to all(eq(original))
  end

  it 'does not run an event twice after an SST from its owner' do
    # A desynced member cannot donate, so the donor is the owner.
    rows(0, 'ALTER DEFINER = app EVENT shop.tick ENABLE')
    rows(1, 'SET GLOBAL wsrep_desync = ON')
    lab.recreate(2, lose_disk: true)
    rows(1, 'SET GLOBAL wsrep_desync = OFF')
    wait_healthy
    expect_single_runs
    expect(enabled_on('tick')).to eq(['mysql/0'])
  end

  it 'keeps running an event that was altered on another member, and moves it away from a partitioned owner' do
    rows(0, 'ALTER DEFINER = app EVENT shop.tick ENABLE')
    wait('mysql/0 to own the event') { value(2, "SELECT owner FROM mariadb_galera.scheduled_events WHERE name = 'tick'") == 'mysql/0' }
    rows(2, "ALTER DEFINER = app EVENT shop.tick COMMENT 'altered'")
    expect_single_runs
    isolate_and_wait(0)
    expect_single_runs
    lab.heal
    wait_healthy
    wait('the scheduler to resume') { value(0, 'SELECT @@event_scheduler') == 'ON' }
    expect(enabled_on('tick')).to eq(['mysql/1']).or eq(['mysql/2'])

    rows(0, 'SET GLOBAL event_scheduler = OFF')
    expect_single_runs
    expect(value(0, 'SELECT @@event_scheduler')).to eq('OFF')
    rows(0, 'SET GLOBAL event_scheduler = ON')
  end

  it 'resumes an event after a restore from a member that did not own it' do
    other = (lab.members - enabled_on('tick')).first
    name = take_backup(other)
    expect(expect_success(backup(other, *command_from_plan(backup(other, 'restore', name)))).text).not_to include('disabled in the restored data')
    wait_healthy
    expect_single_runs
    expect([enabled_on('tick').size, enabled_on('paused')]).to eq([1, []])
  end
end
