# frozen_string_literal: true

require_relative '../../ci/lab.d/stalls'
require_relative 'support/backup_helpers'

RSpec.describe 'a restore on disks that are more than half full', type: :cluster do
  include BackupHelpers
  properties = BackupHelpers::SHARE.merge('backup.schedule' => '', 'backup.verify_schedule' => '',
                                          'backup.archive_binlogs' => false)
  ClusterSpec.with_lab(self, 'space', rebuild_on_failure: false, ops: Lab::OpsFiles.default('backup'), disk: 1600,
                       properties: properties)

  it 'ends with all members serving if the backup fits, although a second copy of the current data would not' do
    name = take_backup(2)
    rows(0, 'CREATE DATABASE bulk; CREATE TABLE bulk.files (id INT AUTO_INCREMENT PRIMARY KEY, content LONGBLOB)')
    # Larger transactions would leave gcache pages, whose space a restart frees.
    250.times { rows(0, "INSERT INTO bulk.files SELECT NULL, REPEAT('x', 1000000) FROM bulk.seq_1_to_2") }
    lab.members.each { |member| rows(member, 'SET wsrep_sync_wait = 1; SELECT COUNT(*) FROM bulk.files') }
    Lab::Stalls.new(lab).full_disk(0, 1, free_kib: 250_000) do
      expect_success(backup(2, *command_from_plan(ctl(2, 'backup', 'restore', name))))
      wait_healthy
    end
    expect(lab.members.map { |member| rows(member, "SHOW DATABASES LIKE 'bulk'") }).to all(be_empty)
  end
end

RSpec.describe "backups on a member's disk that is short of space", type: :cluster do
  include BackupHelpers
  ClusterSpec.with_lab(self, 'room', ops: Lab::OpsFiles.default('backup', 'backup-local'), disk: 4000,
                       properties: { 'backup.schedule' => '', 'backup.verify_schedule' => '' })

  def stored_names = backup(2, 'list').out.scan(/\d{8}T\d{6}Z-mysql-2/).uniq.sort

  # The job keeps 5 % of the disk free.
  def with_room(mib, &)
    Lab::Stalls.new(lab).full_disk(
      2, free_kib: (lab.exec(2, 'df', '-k', '--output=size', '/var/vcap/store').out[/\d+$/].to_i / 20) + (mib << 10), &
    )
  end

  it 'are refused instead of displacing any that the retention keeps' do
    rows(2,
         'CREATE DATABASE bulk; CREATE TABLE bulk.t (id INT PRIMARY KEY, content BLOB) SELECT seq AS id, ' \
         'RANDOM_BYTES(1000) AS content FROM bulk.seq_1_to_30000')
    verified = take_backup(2)
    expect_success(backup(2, 'verify'))
    kept = [verified, take_backup(2), take_backup(2)]
    # The second leaves room for the backup, but not for its verification.
    [20, 60].each do |mib|
      with_room(mib) do
        expect(status_and_error(backup(2, 'take'))).to match([1, /the backup needs about .* has room for/])
      end
    end
    expect(stored_names).to eq(kept)
    expect(wait_warning('BackupFailing', /has room for/)).to include('lower keep and keep_for')

    refusal = with_room(20) { error_text(backup(2, 'take')) }
    configure_backup([2], keep: 1, keep_for: '0s')
    with_room(refusal.scan(/(\d+) MiB/).first(2).flatten.sum(&:to_i) - 10) { kept << take_backup(2) }
    expect(stored_names).to eq([verified, kept.last])
  end
end
