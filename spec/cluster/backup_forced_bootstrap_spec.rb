# frozen_string_literal: true

require_relative 'support/backup_helpers'

RSpec.describe 'backups after a forced bootstrap', type: :cluster do
  include BackupHelpers
  yearly = { 'backup.schedule' => '0 0 1 6 *', 'backup.verify_schedule' => '0 0 1 6 *' }
  ClusterSpec.with_lab(self, 'bkforced', rebuild_on_failure: false, nodes: 3, ops: BackupHelpers::BINLOG_OPS_WITH_PROXY,
                       properties: BackupHelpers::SHARE.merge(yearly))

  def insert(instance, ids) = ids.each { |id| rows(instance, "INSERT INTO shop.orders VALUES (#{id})") }
  def backup_names = backup_status(0).fetch('backups', []).map { |it| it['name'] }
  def order_ids(dump) = dump.out.scan(/\((\d+)\)[,;]$/).flatten.map(&:to_i)

  # Dumps the end of the binlogs, as soon as no backup or verification is running.
  def dump(*name)
    result = nil
    wait('the backup job to be idle', 120) do
      (result = backup(0, 'dump', *name, '--to-end', '--database', 'shop')).status != 3 || !sleep(1)
    end
    expect_success(result)
  end

  it 'warns that the binlogs of a lost archiver end on an abandoned branch' do
    wait_healthy
    wait('a verified backup', 60) { backup_status(0).fetch('backups', []).any? { |it| it['verified'] } }
    old = backup_names.last
    rows(0, 'CREATE DATABASE shop; CREATE TABLE shop.orders (id INT PRIMARY KEY); INSERT INTO shop.orders VALUES (1)')
    [0, 1].each { |i| lab.stop(i) }
    insert(2, 100..109)
    wait('the rows to be archived') { backup(2, 'dump', '--to-end', '--database', 'shop').out.include?('(109)') }
    lab.power_off(2)
    [0, 1].each { |i| lab.monit(i, 'start', 'all') }
    # The warning lasts only until a new backup is taken.
    with_program_held([0, 1], 'mariadb-backup', only: '$* == *--backup*') do
      wait('the forced bootstrap', 60) do
        ctl(1, 'bootstrap', 'mysql/1', '--accept-missing', 'mysql/2', limit: 60).status.zero?
      end
      wait_healthy_among([0, 1])
      insert(0, 200..202)
      wait('the warning') do
        ctl(0, 'status').text.match?(/warning BackupNeeded: commits after .* a branch that the cluster abandoned/)
      end
    end
    wait('the warning to clear after a new backup', 120) do
      backup_names.last != old && warnings.none?(BackupHelpers::BROKEN_WINDOW_WARNING)
    end

    plan = expect_success(backup(0, 'restore', old, '--to-end')).text
    expect(plan).to match(%r{mysql/0 seqno \d+ to \d+}).and include('ends on a branch that the cluster abandoned')
    rescued = dump(old)
    expect(order_ids(rescued)).to eq([1, *100..109])
    expect(error_text(rescued)).to include('ends on a branch that the cluster abandoned')
    current = dump
    expect(order_ids(current)).to eq([1, *200..202])
    expect(error_text(current)).not_to include('abandoned')
  end
end
