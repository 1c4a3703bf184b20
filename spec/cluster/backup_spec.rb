# frozen_string_literal: true

require_relative 'support/backup_helpers'
require_relative 'support/concurrent_ddl'

RSpec.describe 'backups to a directory', type: :cluster do
  include BackupHelpers
  unscheduled = { 'backup.schedule' => '', 'backup.verify_schedule' => '', 'backup.interval' => '1s',
                  'backup.bbr.enabled' => true }
  ClusterSpec.with_lab(self, 'backup', ops: Lab::OpsFiles.default('backup', 'backup-local'), properties: unscheduled)

  def stored_backups(instance = 2) = Dir[lab.vm(instance).store('backups/*/full/*')]

  def bbr(instance, script)
    lab.exec(instance, "/var/vcap/jobs/backup/bin/bbr/#{script}",
             env: { 'BBR_ARTIFACT_DIRECTORY' => '/var/vcap/store/bbr-backup/backup' }, limit: 240)
  end

  it 'takes a backup on one member under write load, and verifies it with the verify errand', :gate do
    rows(0,
         'CREATE DATABASE shop; CREATE TABLE shop.prices (id INT PRIMARY KEY); INSERT INTO shop.prices VALUES (1), (2)')
    # A table is checksummed only if the source member has not just changed it.
    rows(2, 'SET SESSION wsrep_sync_wait=1; SELECT id FROM shop.prices; DO SLEEP(2)')
    wait('all backup jobs to run and warn that no backup is verified') do
      lab.members.all? { |i| backup_status(i).any? } && warnings.any?(/BackupNeeded: no backup .* has been verified/)
    end
    results = nil
    under_load(0) { results = lab.run_errand('backup') }
    expect(results.values.map { |it| expect_success(it).out })
      .to match([/\Amysql.2 is assigned to take the backup/, /\Amysql.2 is assigned to take the backup/, /Taken: /])
    manifest = JSON.parse(File.read(File.join(stored_backups.max, 'backup.json'))).fetch('content')
    expect(manifest).to include('taken_from' => 'mysql/2', 'databases' => ['(encrypted)'], 'table_checksums' => [])
    expect(File.binread("#{stored_backups.max}/data.mbstream.zst.age", 22)).to eq("age-encryption.org/v1\n")
    expect(log(0, 'mariadb/mariadb.err.log')).to match(%r{\(mysql-2\) desyncs itself})
    wait_healthy
    expect(lab.run_errand('verify').values.map { |it| expect_success(it).out })
      .to match([/is assigned to verify/, /is assigned to verify/, /Verified: .*source\s+member:\s+1\./m])
    expect(backup(2, 'list').out).to match(/#{manifest['name']}\n.*Verified +20/m)
    expect(JSON.parse(backup(2, 'list', '--json').out)['backups'].first)
      .to include('name' => manifest['name'], 'verification' => include('passed' => true), 'encrypted' => true,
                  'databases' => include('ledger', 'shop'))
    expect(extra_store_entries(2)).to eq([])
    wait('the warning to clear') { backup_warnings in [BackupHelpers::LOCAL_REPOSITORY_WARNING] }
    expect(ctl(0, 'status').text).to match(/Backups: recoverable from .* verified up to 20/)
    expect(ctl(0, 'diagnose', '--once').text).to include("The backup that reaches furthest is #{manifest['name']}")
    expect(http(2, '/metrics').last).to match(/^mariadb_galera_backup_verified\{.*\} 1/)
  end

  it 'passes the verify errand on a member that never saw the verification running' do
    take_backup(2)
    wait('mysql/2 to report its backup') { backup_status(2).fetch('backups', []).any? }
    follower = Thread.new { signal_on_output('STOP', 'Waiting for it', 0, 'verify', '--errand') }
    wait_suspended(0, 'galera-backup')
    expect_success(backup(2, 'verify'))
    wait('mysql/2 to report no task') { backup_status(2).fetch('running_task', :unknown).nil? }
    expect_success(lab.exec(0, 'pkill', '-CONT', 'galera-backup'))
    expect(expect_success(follower.value).text).to include('mysql/2 has finished')
  end

  it 'takes a backup by errand on an instance that is not the selected source, and says where it is' do
    before = stored_backups(1)
    expect(expect_success(lab.run_errand('backup', instance: 1).values.first).text).to include('Taken: ')
    name = File.basename((stored_backups(1) - before).fetch(0))
    wait('mysql/1 to report the backup') { backup_status(1)['backups']&.any? { |it| it['name'] == name } }
    %w[list restore].each do |command|
      expect(error_text(backup(2, command))).to include("mysql/1 has backup #{name}", 'bosh ssh mysql/1')
    end
    expect(lab.run_errand('verify').values.map { |it| expect_success(it).text })
      .to match([/mysql.1 has finished/, /Verified: #{name}/, /mysql.1 has finished/])
  ensure
    (stored_backups(1) - before).each { |folder| FileUtils.rm_r(folder) }
    wait('mysql/1 to report no backup') { backup_status(1)['backups']&.empty? }
  end

  it 'takes and verifies a backup despite invalid UTF-8 in names and statements, without crashing the agent' do
    with_invalid_utf8 = lambda do |statement|
      "SET NAMES utf8mb3; EXECUTE IMMEDIATE _utf8mb3 X'#{statement.b.gsub('?', "\xED\xA0\x80".b).unpack1('H*')}'"
    end
    agent = lab.vm(2).processes('galera-agent')
    ['CREATE DATABASE `?`', 'CREATE TABLE `?`.`?` (a INT PRIMARY KEY)', "SELECT SLEEP(8) FROM DUAL WHERE '?' <> ''"]
      .each { |statement| rows(2, with_invalid_utf8.(statement)) }
    take_backup(2)
    expect_success(backup(2, 'verify'))
    expect(log(2, 'galera-agent/galera-agent.log')).not_to include('panicked')
    expect(lab.vm(2).processes('galera-agent')).to eq(agent)
    rows(2, with_invalid_utf8.('DROP DATABASE `?`'))
  end

  # Each NEXTVAL consumes a seqno without advancing the position that InnoDB stores.
  it 'verifies a backup whose last writes were NEXTVAL calls, and continues the sequence above them' do
    write(0, 'before the sequence')
    rows(0, 'CREATE SEQUENCE ledger.s INCREMENT BY 0 NOCACHE')
    drawn = rows(0, 'SELECT NEXTVAL(ledger.s);' * 20).flatten.last.to_i
    wait('mysql/2 to apply the writes') { wsrep(2, 'last_committed') == wsrep(0, 'last_committed') }
    take_backup(2)
    expect_success(backup(2, 'verify'))
    expect(expect_success(backup(2, 'dump', '--database', 'ledger')).out[/SETVAL\(`s`, (\d+)/, 1].to_i).to be > drawn
    rows(0, 'DROP SEQUENCE ledger.s')
  end

  it 'verifies on a fresh scratch server when a killed run has left one with other data' do
    take_backup(2)
    socket = '/var/vcap/sys/run/backup/scratch.sock'
    orphan = "/var/vcap/packages/#{lab.series.package}/bin/mariadbd --no-defaults --datadir=$(mktemp -d) " \
             "--socket=#{socket} " \
             '--skip-networking --skip-grant-tables --innodb-log-file-size=4M'
    expect_success(lab.exec(2, 'setpriv', '--reuid=vcap', '--regid=vcap', '--init-groups', 'sh', '-c',
                            "setsid #{orphan} >/dev/null 2>&1 &"))
    wait('the orphaned server to listen') { lab.exec(2, 'test', '-S', socket).ok? }
    expect_success(backup(2, 'verify'))
    expect(lab.exec(2, 'pgrep', '-f', '[s]cratch.sock').out).to eq('')
  end

  it 'blocks pre-stop during a backup, and leaves no partial backup when the run or the server is killed' do
    before, stop = stored_backups, nil
    with_backup_held(2) do
      stop = Thread.new { lab.exec(2, '/var/vcap/jobs/backup/bin/pre-stop') }
      expect(backup(2, 'take').status).to eq(3)
      expect(stop.join(2)).to be_nil
      lab.exec(2, 'pkill', '-KILL', '-f', 'galera-backup.yml take')
    end
    expect_success(stop.value)
    wait('mariadb-backup to exit with the run') { !lab.exec(2, 'pgrep', '-x', 'mariadb-backup').ok? }
    wait('the warning BackupFailing') do
      ctl(0, 'status').text.include?('BackupFailing: mysql/2: failed to take the backup: the process was killed')
    end
    interrupted = with_backup_held(2) { lab.kill(2) }
    expect(status_and_error(interrupted)).to match([1, /mariadb-backup ended with/])
    expect(stored_backups).to eq(before)
    wait_healthy
    take_backup(2)
    wait('the warning to clear') { warnings.none?(/\ABackupFailing/) }
  end

  it 'takes a backup from a donor' do
    [0, 1].each { |i| lab.stop(i) }
    write(2, 'for a transfer')
    with_program_held([2], 'wsrep_sst_mariabackup') do |held|
      lab.start(1, await: false)
      wait('mysql/2 to become the donor') { held.call.any? }
      expect_success(backup(2, 'verify', take_backup(2)))
    end
    lab.start(0)
    wait_healthy
  end

  it 'takes a correct backup while databases are dropped, recreated and emptied' do
    without_guards { rows(2, "#{ConcurrentDdl::SETUP}; #{ConcurrentDdl::FLUSH}") }
    result = with_backup_held(2, ConcurrentDdl::MOVED_FILE) { without_guards { rows(2, ConcurrentDdl::DURING_COPY) } }
    expect_success(result)
    expect(log(2, 'backup/mariadb-backup.log')).to include(ConcurrentDdl::MOVED_LOG_TEXT)
    expect_success(backup(2, 'verify'))
    { 'ch_again' => 'again', 'ch_to' => 'moved' }.each do |name, row|
      expect(expect_success(backup(2, 'dump', '--database', name)).out).to include("('#{row}')")
    end
    expect(error_text(backup(2, 'dump', '--database', 'ch_late'))).to include('Unknown database')
    rows(2, ConcurrentDdl::CLEANUP)
  end

  # mariadb-upgrade does this after every SST. In the example above, the dropped databases would hide the defect.
  it 'takes a correct backup while a statistics table is altered' do
    result = with_backup_held(2, 'ibdata1') { without_guards { rows(2, 'ALTER TABLE mysql.index_stats FORCE') } }
    expect_success(result)
    expect_success(backup(2, 'verify'))
  end

  it 'takes a correct backup soon after the system tables were optimized', :patched do
    rows(2, 'CREATE DATABASE brief; CREATE PROCEDURE brief.p() DO 1; DROP DATABASE brief')
    # Setting the interval takes an Aria checkpoint, so the next one is 30 s away.
    checkpoint = 'SET GLOBAL aria_checkpoint_interval = 30'
    ["#{checkpoint}; OPTIMIZE TABLE mysql.proc, mysql.time_zone_leap_second", checkpoint].each do |statements|
      rows(2, statements)
      expect_success(backup(2, 'verify', take_backup(2)))
    end
  end

  it 'refuses to back up a member whose SST omitted a table', :gate do
    log_line = 'InnoDB: Tablespace 12 was not found at ./ledger/gone.ibd when restoring a (partial?) backup.'
    lab.exec(2, 'sh', '-c', 'cat >"$0"; chown vcap "$0"', data_path(2, 'mariabackup.prepare.log'), stdin: log_line)
    expect(status_and_error(backup(2, 'take'))).to match([1, %r{table ledger/gone has been missing on this member}])
    remove_data_files(2, 'mariabackup.prepare.log')
  end

  it 'detects a backup with changed bytes or rows, and keeps the last verified backup' do
    expect_success(backup(2, 'verify', take_backup(2)))
    configure_backup([2], keep: 1, keep_for: '0s')
    verified = stored_backups.select { |folder| Dir["#{folder}/verified-*"].any? }.last(1)
    take_backup(2)
    expect(stored_backups).to eq([*verified, stored_backups.max])
    manifest, archive = %w[backup.json data.mbstream.zst.age].map { |file| File.join(stored_backups.max, file) }
    edit_manifest(2, manifest, 'table_checksums' => [{ database: 'ledger', table: 'entries', rows: 1, checksum: 1 }])
    expect(status_and_error(backup(2, 'verify'))).to match([1, /differs from the table on the source member/])
    File.open(archive, 'r+b') { |file| file.seek(File.size(archive) / 2) && file.write('x' * 64) }
    expect(status_and_error(backup(2, 'verify'))).to match([1, /is damaged or forged/])
    expect(backup(2, 'list').out).to include('CORRUPT')
    expect(command_from_plan(backup(2, 'restore'))).to include(File.basename(verified.last))
  end

  it 'requires confirmation to restore, and lets a killed restore be undone or run again', :gate do
    name, backed_up = take_backup(2), ledger.dup
    3.times { |n| write(0, "after the backup #{n}") }
    plan = ctl(2, 'backup', 'restore')
    expect(plan.out.lines.map { |line| line.chomp.size }.max).to be <= 80
    expect(plan.out).to match(%r{mysql/0 +seqno \d+ to #{wsrep(0, 'last_committed')}: at most 3 transactions})
    command = command_from_plan(plan)
    expect([plan.text, command.last]).to match([include('galera in mariadb-galera'), 'mariadb-galera'])
    expect([command - [name], command - ['--stop-the-cluster'], [*command[..-2], 'galera']]
             .map { |args| backup(2, *args).status }).to eq([2, 3, 3])

    kill_on_output('Stopping all members', 2, *command)
    wait('the unpacked files to be removed') { extra_store_entries(2).empty? }
    wait('the fences of the restore to expire') { lab.members.none? { |i| supervisor(i)['fence'] } }
    expect_ledger(ledger.dup)

    kill_on_output('Bootstrapping the cluster', 2, *command)
    status = wait('status to ask for an operator decision') do
      ctl(0, 'status').then { |it| it if it.status == 12 && it.text.include?('undo the restore') }
    end
    expect(status.text)
      .to include("The restore of backup #{name} on mysql/2 did not finish", 'mysql/0 has all the old data')
    expect(ctl(0, 'diagnose', '--once').text).to include("#{BackupHelpers::RUN} restore")
    first, second = status.out.scan(%r{^ +(galera-ctl (?:bootstrap|rejoin) .*?)(?: &&)?$}).flatten
    expect_success(lab.exec(2, *first.split, limit: 120))
    wait('mysql/2 to refuse to join') { supervisor(2)&.dig('join_refusal') }
    expect_success(lab.exec(2, *second.split))
    expect_ledger(ledger.dup)

    kill_on_output('Bootstrapping the cluster', 2, *command)
    wait('the fences of the restore to expire') { lab.members.none? { |i| supervisor(i)['fence'] } }
    expect_success(backup(2, *command))
    expect_ledger(backed_up)
    expect(epoch_history(0)).to include(['mysql/2', 'Restored'])
    expect(lab.members.map { |i| extra_store_entries(i) }).to all(include(/\Adata\.(quarantined|abandoned)-/))
  end

  it 'aborts a restore when a partition after the data swap lets the majority continue with the old data' do
    take_backup(2)
    write(0, 'after the backup')
    command = command_from_plan(ctl(2, 'backup', 'restore'))
    run = Thread.new { signal_on_output('STOP', 'Bootstrapping the cluster', 2, *command) }
    wait_suspended(2, 'galera-backup')
    lab.isolate(2)
    lab.exec(2, 'pkill', '-CONT', '-x', 'galera-backup')
    wait_healthy_among([0, 1])
    write(0, 'during the partition')
    wait('the restore to wait for the unreachable members') do
      log(2, 'backup/galera-bootstrap.log').include?('can no longer be fenced')
    end
    expect(lab.mariadbd(2)).to be_nil
    lab.heal
    expect([run.value.status, run.value.text]).to match([1, /the restore was aborted.*came back with the old data/])
    wait('mysql/2 to refuse to join') { supervisor(2)&.dig('join_refusal') }
    wait('rejoin to list a backup on the local disk') { ctl(2, 'rejoin').text.match?(/\d{8}T\d{6}Z-mysql-2/) }
    expect_success(ctl(2, 'rejoin', '--abandon-data'))
    expect_ledger(ledger.dup)
  ensure
    lab.heal
  end

  it 'backs up and restores one artifact through the BBR scripts', :gate do
    expect(lab.members.map { |i| YAML.safe_load(expect_success(bbr(i, 'metadata')).out)['skip_bbr_scripts'] })
      .to eq([false, false, false])
    expect_success(lab.exec(2, 'sh', '-c', 'umask 077; mkdir -p /var/vcap/store/bbr-backup/backup'))
    %w[pre-backup-lock backup post-backup-unlock].each { |script| expect_success(bbr(2, script)) }
    backed_up = ledger.dup
    write(0, 'after the artifact')
    expect_success(lab.exec(2, 'sh', '-ec',
                            'cd /var/vcap/store/bbr-backup; tar -C backup -cf ../artifact .; rm -r backup; ' \
                            'mkdir backup; tar -C backup -xf ../artifact'))
    %w[pre-restore-lock restore post-restore-unlock].each { |script| expect_success(bbr(2, script)) }
    expect_ledger(backed_up)
  end

  # The backups on the same disk stay as they are, like a repository outside the VM.
  def snapshot(instance)
    lab.vm(instance).with_disk { |disk| Lab.run!('cp', '-a', "#{disk}/mariadb", "#{disk}/mariadb.snapshot") }
  end

  def roll_back(instance)
    lab.vm(instance).with_disk do |disk|
      FileUtils.rm_r("#{disk}/mariadb") && File.rename("#{disk}/mariadb.snapshot", "#{disk}/mariadb")
    end
  end

  # Covers: G14
  it 'warns when all disks were rolled back to snapshots, which only the backups reveal' do
    lab.members.each { |i| FileUtils.rm_r(Dir[lab.vm(i).store('mariadb/data.*')]) }
    wait_sst_flushed
    lab.power_off(0, 1, 2)
    lab.members.each { |i| snapshot(i) }
    lab.power_on(0, 1, 2)
    wait_healthy
    rows(2,
         'CREATE TABLE ledger.later (a INT PRIMARY KEY); ' \
         "#{Array.new(50) { |n| "INSERT INTO ledger.later VALUES (#{n})" }.join('; ')}")
    name = take_backup(2)
    lab.power_off(0, 1, 2)
    lab.members.each { |i| roll_back(i) }
    lab.power_on(0, 1, 2)
    wait_healthy
    expect(wait_warning('PossibleDataLoss', /\Abackup /))
      .to include("backup #{name} has transactions that this cluster lacks")
  end

  # Covers: G14
  it 'detects a disk snapshot from before a restore, and snapshots taken at different times' do
    wait_sst_flushed
    lab.power_off(0)
    snapshot(0)
    wait_healthy_among([1, 2])
    write(1, 'mysql/0 is only behind')
    take_backup(2)
    command = command_from_plan(backup(2, 'restore'))
    expect(backup(2, *(command - %w[--accept-missing mysql/0])).status).to eq(3)
    expect_success(backup(2, *command))
    lab.power_on(0)
    expect(wait('the excluded member to refuse to join') { supervisor(0)&.dig('join_refusal') })
      .to include("JoinRefused: this member's state UUID")
    expect(expect_success(ctl(0, 'rejoin', '--abandon-data')).text)
      .to include("Backups: no backup contains the cluster's current data")
    expect_ledger(ledger.dup)

    wait_sst_flushed
    lab.power_off(1)
    snapshot(1)
    lab.power_on(1)
    wait_healthy
    write(2, 'only the last snapshot has it')
    lab.power_off(0, 1, 2)
    [0, 1].each { |i| roll_back(i) }
    lab.power_on(0, 1, 2)
    status = wait('diagnose to ask for an operator decision') do
      ctl(2, 'diagnose', '--once').then do |it|
        it.text if it.text.match?(/BootstrapUnsafe.*different state UUIDs.*galera-ctl bootstrap mysql/)
      end
    end
    lab.exec(2, *status[%r{galera-ctl bootstrap mysql/2( --accept-missing mysql/\d)*}].split, limit: 120)
    wait_healthy_among([1, 2])
    expect_nothing_lost([1, 2])
    expect(wait('mysql/0 to refuse to join') { supervisor(0)&.dig('join_refusal') })
      .to include("JoinRefused: this member's state UUID")
  end
end
