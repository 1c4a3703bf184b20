# frozen_string_literal: true

require_relative 'support/backup_helpers'

RSpec.describe 'the recovery window', type: :cluster do
  include BackupHelpers
  # A schedule that never fires during the test.
  yearly = "0 0 1 #{(Time.now.month + 5) % 12 + 1} *"
  properties = BackupHelpers::SHARE.merge('backup.schedule' => yearly, 'backup.verify_schedule' => yearly)
  ClusterSpec.with_lab(self, 'window', nodes: 1, ops: BackupHelpers::BINLOG_OPS, properties: properties)

  def listing = JSON.parse(expect_success(backup(0, 'list', '--json')).out)
  def listed(name) = listing['backups'].find { |it| it['name'] == name }

  def segments
    Dir[File.join(lab.dir, 'share/backups/*/logs/*/*')].grep(/\.age\z/).sort_by { |file| File.basename(file) }
  end

  def newest_summary = backup_status(0).fetch('backups', []).last || {}

  def wait_idle
    wait('the running task to finish') { !File.exist?(lab.vm(0).path('/var/vcap/sys/run/backup/run.pid')) }
  end

  # Runs the statements, commits a row after them, and returns the segment that holds this row.
  def archive(statements = 'DO 1')
    rows(0, "USE shop; #{statements}; INSERT INTO orders VALUES ()")
    seqno = wsrep(0, 'last_committed').to_i
    wait("seqno #{seqno} to be archived") { segments.find { |file| File.basename(file).split('-')[2].to_i >= seqno } }
  end

  # The binary log lacks the row, so the replay cannot update it.
  def archive_a_transaction_that_cannot_be_replayed
    rows(0, 'CREATE OR REPLACE TABLE shop.t (v INT PRIMARY KEY); ' \
            'SET wsrep_on = OFF, sql_log_bin = OFF; INSERT INTO shop.t VALUES (1)')
    archive('UPDATE t SET v = 3 WHERE v = 1')
  end

  # Waits until the job has replaced the backup and verified the replacement, and expects it to take no further backup.
  def expect_one_verified_replacement_of(name)
    wait('a new backup', 40) { newest_summary.fetch('name', '') > name }
    wait('the new backup to be verified', 60) { newest_summary['verified'] }
    wait_idle
    wait('the warnings to clear') { backup_warnings.empty? }
    # Longer than the four polls after which a due task starts.
    sleep 6
    wait_idle
    now = listing
    replacement, previous = now['backups']
    expect(previous['name']).to eq(name)
    expect(now['recovery_window'])
      .to include('backup' => replacement['name'], 'breaks' => [], 'verified_to' => be_a(String))
    expect(now['recovery_window']['from']).to be > previous['recoverable_to']
  end

  before do
    wait('the first backup to be verified', 120) { backup_status(0).fetch('backups', []).any? { |it| it['verified'] } }
    wait_idle
    rows(
      0,
      'CREATE DATABASE IF NOT EXISTS shop; CREATE TABLE IF NOT EXISTS shop.orders (id INT AUTO_INCREMENT PRIMARY KEY)'
    )
  end

  it 'takes and verifies one new backup when a segment is deleted' do
    name = take_backup(0)
    archive
    lost = archive
    archive
    File.delete(lost)
    expect_one_verified_replacement_of(name)
    expect(listed(name)['break']).to include('type' => 'missing_segment')
    expect(backup(0, 'list').text).to include('The cluster is recoverable from 20', 'a binlog segment is missing after')
  end

  it 'archives the last segment again when it is deleted' do
    name = take_backup(0)
    last = archive
    File.delete(last)
    wait('the segment to be archived again') { File.exist?(last) }
    expect(listing['backups'].first['name']).to eq(name)
  end

  it 'records where a replay failed, and takes and verifies one new backup' do
    name = take_backup(0)
    archive_a_transaction_that_cannot_be_replayed
    expect(status_and_error(backup(0, 'verify'))).to match([1, /1032/])
    expect(listed(name)['verification']).to include('passed' => false, 'error' => /cannot be replayed/)
    expect_one_verified_replacement_of(name)
    expect(backup(0, 'restore', name).text).to include('but its binlogs FAILED')
  end

  it 'replays the binlogs that were archived between a verification and the next backup' do
    older = take_backup(0)
    expect_success(backup(0, 'verify'))
    archive_a_transaction_that_cannot_be_replayed
    newer = take_backup(0)
    archive
    expect(expect_success(backup(0, 'verify')).text).to include("is verifying #{older}")
    expect(listed(older)['break']).to include('type' => 'replay_failed')
    expect(listing['recovery_window']).to include('backup' => newer, 'breaks' => [])
  end

  it 'ends the window before an unreadable segment, until a replay has read it' do
    name = take_backup(0)
    archive
    damaged = archive
    archive
    content = File.binread(damaged)
    lab.monit(0, 'stop', 'backup')
    wait('the backup job to stop') { !lab.exec(0, 'pgrep', '-x', 'galera-backup').ok? }
    File.binwrite(damaged, content[0, content.size / 2])
    expect(backup(0, 'verify').status).to eq(1)
    expect(listed(name)['verification']).to include('passed' => false)
    broken = listing['recovery_window']
    expect(broken).to include('breaks' => [include('type' => 'unreadable_segment')])
    expect(listed(name)['verification']).to include('replayed_to' => broken['to'])
    File.binwrite(damaged, content)
    expect_success(backup(0, 'verify'))
    expect(listing['recovery_window']).to include('backup' => name, 'breaks' => [])

    # A failure of the storage says nothing about the segment.
    File.chmod(0o000, damaged)
    expect(status_and_error(backup(0, 'verify'))).to match([1, /Permission denied/])
    expect(listing['recovery_window']).to include('breaks' => [])
  ensure
    File.chmod(0o640, damaged) if damaged
    File.binwrite(damaged, content) if content
    lab.monit(0, 'start', 'backup')
  end
end
