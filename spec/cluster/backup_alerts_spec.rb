# frozen_string_literal: true

require 'time'
require_relative 'support/backup_helpers'

RSpec.describe 'backup status, warnings and metrics', :aggregate_failures, type: :cluster do
  include BackupHelpers
  unscheduled = { 'backup.schedule' => '', 'backup.verify_schedule' => '', 'backup.interval' => '1s' }

  def overview = JSON.parse(ctl(0, 'status', '--json').out).fetch('overview')
  def wait_idle = wait('the backup job to be idle') { backup_status(0).fetch('running_task', :unknown).nil? }
  def reported_backup(instance, name) = backup_status(instance).fetch('backups', []).find { |it| it['name'] == name }

  def take_and_verify(instance)
    name = take_backup(instance)
    expect_success(backup(instance, 'verify'))
    wait("#{name} to be reported as verified") { reported_backup(instance, name)&.fetch('verified') }
    name
  end

  def with_job_stopped(instance, job)
    lab.monit(instance, 'stop', job)
    yield
  ensure
    lab.monit(instance, 'start', job)
    wait('the backup job to report its status') { backup_status(instance).any? }
  end

  context 'with archived binlogs on a share' do
    app = { 'role' => 'schema', 'databases' => ['shop'], 'password' => 'app' }
    properties = { 'mariadb.binlog.max_disk_percent' => 5, 'mariadb.binlog.expire_days' => 0.0001,
                   'mariadb.seeded_databases' => ['shop'], 'mariadb.seeded_users' => { 'app' => app } }
    ClusterSpec.with_lab(self, 'bkalert', rebuild_on_failure: false, nodes: 1, ops: BackupHelpers::BINLOG_OPS,
                         disk: 1024, properties: BackupHelpers::SHARE.merge(unscheduled, properties))

    def binlogs = Dir[lab.vm(0).path(data_path(0, 'mysql-bin.0*'))].sort
    def as_app(sql) = lab.exec(0, 'mariadb', '--no-defaults', '-h', lab.address(0), '-uapp', '-papp', '-e', sql)
    def accept_data = expect_success(ctl(0, *ctl(0, 'accept-data').out[/galera-ctl (accept-data .*)/, 1].split))

    def segments = Dir[File.join(lab.dir, 'share/backups/*/logs/*/*.binlog.zst.age')]

    def write_and_archive
      before = segments
      write(0, SecureRandom.hex(4))
      wait('a new binlog segment') { (segments - before).last }
    end

    before do
      wait('binlog archiving to start', 120) { backup_status(0).dig('archive_state', 'type') == 'archiving' }
      wait_idle
    end

    it 'shows the same recovery window in status, diagnose, the dashboard and the metrics' do
      write_and_archive
      wait('the window to include binlogs', 30) { overview.dig('recovery_window', 'has_binlogs') }
      expect(ctl(0, 'status').text).to match(/Backups: recoverable from 20.* to /)
      expect(ctl(0, 'diagnose', '--once').text).to include('Recoverable from 20')
      wait('the dashboard to show the window', 30) { http(0, '/page').last.include?('recoverable from 20') }
      window = overview.fetch('recovery_window')
      expect(window).to include('breaks' => [])
      start = metrics(0)[/^mariadb_galera_backup_recovery_window_start_timestamp_seconds (\S+)/, 1]
      expect(start.to_f).to be_within(1).of(Time.iso8601(window.fetch('from')).to_f)
      expect(metrics(0)).to include("mariadb_galera_backup_recovery_window_broken 0\n")
      expect(warnings).not_to include(BackupHelpers::LOCAL_REPOSITORY_WARNING)
    end

    it 'warns of a missing binlog segment until a new backup is taken, and then shows the gap and unsigned files' do
      write_and_archive
      lost = write_and_archive
      write_and_archive
      with_program_held([0], 'mariadb-backup', only: '$* == *--backup*') do
        File.delete(lost)
        wait('the warning of a broken window', 30) { warnings.any?(BackupHelpers::BROKEN_WINDOW_WARNING) }
        expect(metrics(0)).to include("mariadb_galera_backup_recovery_window_broken 1\n")
        # The restore advice names the last transaction before the break as its target.
        window = overview.fetch('recovery_window')
        expect_success(backup(0, 'restore', window['backup'], '--to-transaction',
                              window['breaks'].first[/after transaction (\d+)/, 1]))
      end
      wait('the warning to clear', 120) { warnings.none?(BackupHelpers::BROKEN_WINDOW_WARNING) }
      wait('status to show the gap', 30) { ctl(0, 'status').text.include?('starts after a gap') }
      expect([ctl(0, 'diagnose', '--once').text, backup(0, 'list').text]).to all(include('starts after a gap'))
      expect(log(0, 'backup/galera-backup.log'))
        .to match(/warn.*backup\.window_broken/i).and match(/warn.*backup\.window_starts_after_gap/i)

      key_hint =
        /key may have changed.*may be EMPTY\. Do not delete.*--no-authentication.*runbook disaster-recovery.*is ignored/
      File.write(unsigned = File.join(File.dirname(lost), 'unsigned.binlog.zst'), '')
      expect(error_text(backup(0, 'list'))).to match(key_hint)
      wait('status to suggest a changed key', 60) { ctl(0, 'status').text.match?(key_hint) }
    ensure
      FileUtils.rm_f(unsigned) if unsigned
    end

    it 'reports a stopped backup job' do
      expect(metrics(0)).to include("mariadb_galera_backup_job_running 1\n")
      with_job_stopped(0, 'backup') do
        wait('the status of the backup job to expire') { backup_status(0).empty? }
        expect(ctl(0, 'status').text).to include('Backups: unknown: the backup job is stopped',
                                                 'warning BackupFailing: the backup job is not running',
                                                 'monit start backup')
        expect(metrics(0)).to include("mariadb_galera_backup_job_running 0\n")
      end
      expect(warnings).not_to include(/the backup job is not running/)
    end

    it 'keeps unarchived binlogs while the job is stopped, until the disk would fill, and then reports the gap' do
      gap = /BackupNeeded: mysql.0 purged unarchived binary logs/
      write_and_archive
      with_job_stopped(0, 'backup') do
        wait('the status of the backup job to expire') { backup_status(0).empty? }
        unarchived = binlogs.last
        rows(0, "CREATE TABLE ledger.wide (id INT PRIMARY KEY, v LONGBLOB) SELECT 1 AS id, '' AS v")
        rows(0, Array.new(40) { |n| "UPDATE ledger.wide SET v = REPEAT('#{n % 10}', 1000000)" }.join(';'))
        wait('the supervisor to keep the logs') { log(0).include?('binlog.kept') }
        wait('the oldest log to expire') { Time.now - File.mtime(unarchived) > 15 }
        rows(0, 'FLUSH BINARY LOGS')
        expect(binlogs).to include(unarchived)
        free = '$(df -m --output=avail /var/vcap/store | tail -1)'
        expect_success(lab.exec(0, 'sh', '-c', "fallocate -l $((#{free} - 30))M /var/vcap/store/filler"))
        wait('the warning of a gap') { warnings.any?(gap) }
        expect(binlogs).not_to include(unarchived)
      ensure
        lab.exec(0, 'rm', '/var/vcap/store/filler')
      end
      wait('a new backup to end the warning', 180) { sleep(1) && warnings.none?(gap) }
      wait('status to show the gap', 30) { ctl(0, 'status').text.include?('starts after a gap') }
      wait('archived logs to expire') { binlogs.size <= 2 }
    end

    it 'warns of a reverted disk that only the archive reveals, until an operator accepts the data' do
      write_and_archive
      lab.power_off(0)
      lab.vm(0).with_disk { |disk| Lab.run!('cp', '-a', "#{disk}/mariadb", File.join(lab.dir, 'snapshot')) }
      lab.power_on(0)
      wait_healthy
      wait('binlog archiving to resume', 120) { backup_status(0).dig('archive_state', 'type') == 'archiving' }
      rows(0, Array.new(20) { |n| "INSERT INTO ledger.entries VALUES ('lost #{n}')" }.join(';'))
      wait_archived
      expect(warnings).not_to include(/PossibleDataLoss/)
      lab.power_off(0)
      lab.vm(0).with_disk do |disk|
        FileUtils.rm_r("#{disk}/mariadb")
        Lab.run!('cp', '-a', File.join(lab.dir, 'snapshot'), "#{disk}/mariadb")
      end
      lab.power_on(0)
      wait_healthy
      wait_warning('PossibleDataLoss', /\Athe binlog archive of backup \S+ has transactions that this cluster lacks/)
      rows(0, Array.new(50) { |n| "INSERT INTO ledger.entries VALUES ('new #{n}')" }.join(';'))
      lab.restart
      wait_warning('PossibleDataLoss')
      accept_data
      expect(warnings).not_to include(/PossibleDataLoss/)
    end

    it 'refuses writes after the loss of the disk, also while the storage fails, until an operator accepts that' do
      share = File.join(lab.dir, 'share/backups')
      lab.vm(0).remove.then { lab.vm(0).remove_disk }
      File.chmod(0, *Dir["#{share}/*/full"])
      lab.deploy
      expect(ctl(0, 'status').text).to include('DOWN', 'it is unknown whether it has backups', 'Permission denied')
      expect(as_app('CREATE TABLE shop.t (id INT PRIMARY KEY)').err).to include('ERROR 1290')
      File.chmod(0o700, *Dir["#{share}/*/full"])
      wait('status to name the backup') { ctl(0, 'status').text.match?(/backup \S+ has other data/) }
      expect(ctl(0, 'accept-data', '--confirm-data-loss', 'another').status).to eq(3)
      expect(as_app('CREATE TABLE shop.t (id INT PRIMARY KEY)').err).to include('ERROR 1290')
      accept_data
      expect_success(as_app('CREATE TABLE shop.t (id INT PRIMARY KEY)'))
      expect_success(ctl(0, 'status'))
      expect(warnings).not_to include(/PossibleDataLoss/)
    end
  end

  context "with backups on the members' own disks" do
    ClusterSpec.with_lab(self, 'bkalert', rebuild_on_failure: false, nodes: 2, ops: BackupHelpers::OPS,
                         properties: unscheduled)

    it 'warns of the local repository, and does not deny a backup whose member is unreachable' do
      take_and_verify(1)
      expect(backup_warnings).to match([BackupHelpers::LOCAL_REPOSITORY_WARNING])
      with_job_stopped(1, 'galera-agent') do
        wait('the agent to stop') { !lab.exec(1, 'pgrep', '-x', 'galera-agent').ok? }
        expect(backup_warnings).to match([BackupHelpers::LOCAL_REPOSITORY_WARNING])
        expect(overview['backups']).to include('mysql/1')
      end
    end

    it 'does not delete the member that has the last backup, even while its job is stopped' do
      name = take_and_verify(1)
      lab.monit(1, 'stop', 'backup')
      expect { lab.deploy(nodes: 1) }.to raise_error(Lab::Error, /pre-stop/)
      expect(log(1, 'mariadb/pre-stop.stderr.log').split.join(' ')).to include("would be deleted with backup #{name}")
      take_and_verify(0)
      lab.deploy(nodes: 1)
      expect(lab.members).to eq(['mysql/0'])
    end
  end
end
