# frozen_string_literal: true

require_relative '../../ci/lab.d/stalls'
require_relative 'support/backup_helpers'

RSpec.describe 'a restore on disks that are more than half full', type: :cluster do
  include BackupHelpers
  properties = BackupHelpers::SHARE.merge('backup.schedule' => '', 'backup.verify_schedule' => '')
  ClusterSpec.with_lab(self, 'space', rebuild_on_failure: false, ops: Lab::OpsFiles.default('backup'), disk: 1600, properties: properties)

  it 'ends with all members serving if the backup fits, although a second copy of the current data would not' do
    name = take_backup(2)
    rows(0, 'CREATE DATABASE bulk; CREATE TABLE bulk.files (id INT AUTO_INCREMENT PRIMARY KEY, content LONGBLOB)')
    20.times { rows(0, "INSERT INTO bulk.files SELECT NULL, REPEAT('x', 1000000) FROM bulk.seq_1_to_20") }
    lab.members.each { |member| rows(member, 'SET wsrep_sync_wait = 1; SELECT COUNT(*) FROM bulk.files') }
    Lab::Stalls.new(lab).full_disk(0, 1, free_kib: 400_000) do
      expect_success(backup(2, *command_from_plan(ctl(2, 'backup', 'restore', name))))
      wait_healthy
    end
    expect(lab.members.map { |member| rows(member, "SHOW DATABASES LIKE 'bulk'") }).to all(be_empty)
  end
end
