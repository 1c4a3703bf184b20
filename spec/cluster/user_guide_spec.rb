# frozen_string_literal: true

require 'tmpdir'
require_relative 'support/backup_helpers'
require_relative 'support/guide_reader'

# Runs the commands printed in the user guide. Each example continues with the cluster that the previous one left.
RSpec.describe 'the user guide', type: :cluster do
  include BackupHelpers
  attr_reader :lab, :reader

  before(:context) do
    @lab = Lab.new('guide').tap(&:down)
    @workstation_dir = Dir.mktmpdir('workstation')
    @reader = GuideReader.new(lab, @workstation_dir)
  end

  after(:context) do
    keep_logs('end') if self.class.descendant_filtered_examples.any?(&:exception) && File.exist?(lab.dir)
  ensure
    lab.down
    FileUtils.rm_rf(@workstation_dir)
  end

  def items
    lab.members.map { |i| rows(i, 'SET wsrep_sync_wait = 1; SELECT item FROM shop.orders ORDER BY id').flatten }
  end

  def login(password)
    lab.exec(0, 'mariadb', '--no-defaults', '--ssl', '-h', 'sql.mariadb-galera.internal', '-u', 'app', "-p#{password}",
             '-e', 'DO 1')
  end

  it 'deploys a first cluster and connects to it with a verified certificate' do
    reader.follow('tutorials/first-cluster.md', samples: [/HEALTHY/, /mysql-0/, /keyboard.*monitor/m])
    wait_peers_known
  end

  it 'fails over, loses quorum and recovers without losing a row' do
    reader.follow('tutorials/survive-an-outage.md',
                  samples: [/DEGRADED.*2 of 3 members synced/m, /DOWN.*monit start mariadb/m, /HEALTHY/, /mouse/])
    expect(items).to all(eq(%w[keyboard monitor mouse]))
  end

  it 'enables backups and restores a dropped table' do
    drop_id = ->(outputs) { outputs.last[/^ *([\d.]+) .*DROP TABLE/, 1] }
    reader.follow('tutorials/restore-a-dropped-table.md',
                  samples: [/^\d{8}T\S+$/, /DROP TABLE/, /not changed/, /webcam/],
                  placeholders: { 'TRANSACTION_ID' => drop_id })
    expect(items).to all(eq(%w[keyboard monitor mouse webcam]))
  end

  it 'restores the cluster to a point in time' do
    rows(0, "INSERT INTO shop.orders VALUES (5, 'cable')")
    target = Time.now.to_i
    wait('the next second') { Time.now.to_i > target }
    rows(0, 'DELETE FROM shop.orders')
    wait('the DELETE to be archived') { sleep(1) && backup(2, 'transactions').out.include?('DELETE shop.orders') }
    # The job verifies its first backup about a minute after taking it, and a restore is refused meanwhile.
    wait('the backup to be verified') do
      JSON.parse(backup(2, 'list', '--json').out).dig('backups', -1, 'verification', 'passed')
    end
    wait('the backup job to be idle') { !File.exist?(lab.vm(2).path('/var/vcap/sys/run/backup/run.pid')) }

    placeholders = { 'yesterday 14:00' => ->(_) { "@#{target}" },
                     'BACKUP' => ->(outputs) { outputs.last[/backup restore (\d{8}T\S+)/, 1] } }
    reader.follow('how-to/back-up/point-in-time-restore.md', 'Restore to yesterday at 14:00',
                  samples: [/Nothing was changed/, /Restored/, /HEALTHY/], placeholders: placeholders)
    expect(items).to all(eq(%w[keyboard monitor mouse webcam cable]))
  end

  it 'rotates the password of a database user' do
    old_password = reader.password
    expect(login(old_password)).to be_ok
    reader.follow('how-to/secure/rotate-passwords.md', 'Change a database password', samples: [/app@%/])
    expect(login(old_password).err).to include('ERROR 1045')
  end
end
