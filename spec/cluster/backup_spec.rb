# frozen_string_literal: true

require_relative 'backups'
require_relative 'changing_databases'

RSpec.describe 'backups into a directory', type: :cluster do
  include Backups
  by_hand = { 'backup.schedule' => '', 'backup.verify_schedule' => '', 'backup.interval' => '1s', 'backup.bbr.enabled' => true }
  ClusterSpec.with_lab(self, 'backup', ops: Backups::OPS, properties: by_hand)

  def stored(instance = 2) = Dir[lab.vm(instance).vcap('store/backups/*/full/*')]
  def bbr(instance, script) = lab.exec(instance, "/var/vcap/jobs/backup/bin/bbr/#{script}", env: { 'BBR_ARTIFACT_DIRECTORY' => '/var/vcap/store/bbr-backup/backup' }, limit: 240)

  # A slow backup on mysql/2 that stands still while the block runs, from when its log has said this. Returns how it ended.
  def during_a_backup(said = 'Streaming', &block)
    file = '/var/vcap/sys/log/backup/mariadb-backup.log'
    lab.exec(2, 'rm', '-f', file)
    run = Thread.new { backup(2, 'take') }
    while_copy_stands(2, file, said, &block)
    run.value
  end

  it 'are taken by one member while clients write, and proven by another errand' do
    rows(0, 'CREATE DATABASE shop; CREATE TABLE shop.prices (id INT PRIMARY KEY); INSERT INTO shop.prices VALUES (1), (2)')
    # A table is summed only where the member that is copied has not just changed it.
    rows(2, 'SET SESSION wsrep_sync_wait=1; SELECT id FROM shop.prices; DO SLEEP(2)')
    wait('all jobs to run, with a warning') { lab.members.all? { |i| said(i).any? } && warnings.include?('NoProvenBackup') }
    results = nil
    under_load(0) { results = lab.run_errand('backup') }
    expect(results.values.map { |it| done(it).out }).to match([/\Amysql.2 is to take the backup/, /\Amysql.2 is to take the backup/, /Taken: /])
    about = JSON.parse(File.read(File.join(stored.max, 'backup.json')))
    expect(about).to include('taken_from' => 'mysql/2', 'databases' => include('ledger', 'shop'), 'sample' => [include('table' => 'prices', 'rows' => 2)])
    expect(log(0, 'mariadb/mariadb.err.log')).to match(%r{\(mysql/2\) desyncs itself})
    wait_healthy
    expect(lab.run_errand('verify').values.map { |it| done(it).out }).to match([/is to verify/, /is to verify/, /Proven: /])
    expect(backup(2, 'list').out).to match(/#{about['name']}\n.*Proven +20/m)
    expect(beside_data(2)).to eq([])
    wait('the warning to go') { warnings.grep(/Backup/).empty? }
    expect(ctl(0, 'status').words).to include("The newest proven backup is #{about['name']}")
    expect(http(2, '/metrics').last).to match(/^mariadb_galera_backup_proven 1/)
  end

  it 'are taken and proven beside names and statements that are no UTF-8, and no agent dies of these' do
    odd = ->(statement) { "SET NAMES utf8mb3; EXECUTE IMMEDIATE _utf8mb3 X'#{statement.b.gsub('?', "\xED\xA0\x80".b).unpack1('H*')}'" }
    agent = lab.vm(2).processes('galera-agent')
    ['CREATE DATABASE `?`', 'CREATE TABLE `?`.`?` (a INT)', "SELECT SLEEP(8) FROM DUAL WHERE '?' <> ''"].each { |statement| rows(2, odd.(statement)) }
    take(2)
    done(backup(2, 'verify'))
    expect(log(2, 'galera-agent/galera-agent.log')).not_to include('panicked')
    expect(lab.vm(2).processes('galera-agent')).to eq(agent)
    rows(2, odd.('DROP DATABASE `?`'))
  end

  # Each takes a seqno, and leaves the position that InnoDB keeps where it was.
  it 'are proven where the last writes drew from a sequence, which goes on above them' do
    write(0, 'before the sequence')
    rows(0, 'CREATE SEQUENCE ledger.s INCREMENT BY 0 NOCACHE')
    drawn = rows(0, 'SELECT NEXTVAL(ledger.s);' * 20).flatten.last.to_i
    wait('mysql/2 to have them') { wsrep(2, 'last_committed') == wsrep(0, 'last_committed') }
    take(2)
    done(backup(2, 'verify'))
    expect(done(backup(2, 'dump', '--database', 'ledger')).out[/SETVAL\(`s`, (\d+)/, 1].to_i).to be > drawn
    rows(0, 'DROP SEQUENCE ledger.s')
  end

  it 'are proven by a server of their own, where a run that was killed has left one with other data' do
    take(2)
    socket = '/var/vcap/sys/run/backup/scratch.sock'
    orphan = "/var/vcap/packages/#{lab.series.package}/bin/mariadbd --no-defaults --datadir=$(mktemp -d) --socket=#{socket} " \
             '--skip-networking --skip-grant-tables --innodb-log-file-size=4M'
    done(lab.exec(2, 'setpriv', '--reuid=vcap', '--regid=vcap', '--init-groups', 'sh', '-c', "setsid #{orphan} >/dev/null 2>&1 &"))
    wait('it to listen') { lab.exec(2, 'test', '-S', socket).ok? }
    done(backup(2, 'verify'))
    expect(lab.exec(2, 'pgrep', '-f', '[s]cratch.sock').out).to eq('')
  end

  it 'keep BOSH from stopping their member, and leave nothing where the run or the server is killed' do
    before, stop = stored, nil
    configure([2], speed_limit: 1)
    during_a_backup do
      stop = Thread.new { lab.exec(2, '/var/vcap/jobs/backup/bin/pre-stop') }
      expect(backup(2, 'take').status).to eq(3)
      expect(stop.join(2)).to be_nil
      lab.exec(2, 'pkill', '-KILL', '-f', 'galera-backup.yml take')
    end
    done(stop.value)
    wait('mariadb-backup to end with it') { !lab.exec(2, 'pgrep', '-x', 'mariadb-backup').ok? }
    wait('that to be told') { ctl(0, 'status').words.include?('BackupFailing: mysql/2: failed to take the backup: the run was killed') }
    died = during_a_backup { lab.kill(2) }
    expect([died.status, died.err]).to match([1, /mariadb-backup ended with/])
    expect(stored).to eq(before)
    configure([2], speed_limit: 0)
    wait_healthy
    take(2)
    wait('the warning to go') { !warnings.include?('BackupFailing') }
  end

  it 'are not kept where their member is a donor, which does not pause for them' do
    [0, 1].each { |i| lab.stop(i) }
    write(2, 'for a transfer')
    before = stored
    before_program(2, 'wsrep_sst_rsync', 'touch /tmp/asked; until [ -e /tmp/give ]; do sleep 0.2; done') do
      lab.start(1, await: false)
      wait('mysql/2 to be its donor') { lab.exec(2, 'test', '-e', '/tmp/asked').ok? }
      # The server goes by the name of its method.
      rows(2, "SET GLOBAL wsrep_sst_method = 'mariabackup'")
      expect(backup(2, 'take').then { |it| [it.status, it.err] }).to match([1, /did not pause/])
      rows(2, "SET GLOBAL wsrep_sst_method = 'rsync'")
      lab.exec(2, 'touch', '/tmp/give')
    end
    expect(stored).to eq(before)
    lab.start(0)
    wait_healthy
  end

  it 'have what the member has where databases are dropped, made again and emptied meanwhile' do
    rows(2, "#{ChangingDatabases::BEFORE}; #{ChangingDatabases::FLUSH}")
    configure([2], speed_limit: 1)
    ended = during_a_backup(ChangingDatabases::COPIED) { rows(2, ChangingDatabases::MEANWHILE) }
    configure([2], speed_limit: 0)
    done(ended)
    expect(log(2, 'backup/mariadb-backup.log')).to include(ChangingDatabases::MOVED)
    done(backup(2, 'verify'))
    { 'ch_again' => 'again', 'ch_to' => 'moved' }.each { |name, row| expect(done(backup(2, 'dump', '--database', name)).out).to include("('#{row}')") }
    expect(backup(2, 'dump', '--database', 'ch_late').err).to include('Unknown database')
    rows(2, ChangingDatabases::AWAY)
  end

  it 'are not taken from a member whose SST left a table out' do
    missed = 'InnoDB: Tablespace 12 was not found at ./ledger/gone.ibd when restoring a (partial?) backup.'
    lab.exec(2, 'sh', '-c', 'cat >"$0"; chown vcap "$0"', data(2, 'mariabackup.prepare.log'), stdin: missed)
    expect(backup(2, 'take').then { |it| [it.status, it.err] }).to match([1, %r{lacks table ledger/gone}])
    remove(2, 'mariabackup.prepare.log')
  end

  it 'are found damaged where bytes or rows differ, and push out no proven one' do
    configure([2], keep: 1, keep_for: '0s')
    proven = stored.select { |folder| Dir["#{folder}/verified-*"].any? }.last(1)
    take(2)
    expect(stored).to eq([*proven, stored.max])
    about, data = %w[backup.json data.mbstream.zst].map { |file| File.join(stored.max, file) }
    File.write(about, File.read(about).sub(/"checksum": \d+/, '"checksum": 1'))
    expect(backup(2, 'verify').then { |it| [it.status, it.err] }).to match([1, /has other rows than the member had/])
    File.open(data, 'r+b') { |file| file.seek(File.size(data) / 2) && file.write('x' * 64) }
    expect(backup(2, 'verify').then { |it| [it.status, it.err] }).to match([1, /is not what was written/])
    expect(backup(2, 'list').out).to include('DAMAGED')
    expect(command_of(backup(2, 'restore'))).to include(File.basename(proven.last))
  end

  it 'are not restored without the right word, and a restore that is killed is undone, or run again' do
    name, kept = take(2), ledger.dup
    3.times { |n| write(0, "after the backup #{n}") }
    plan = ctl(2, 'restore')
    expect(plan.out.lines.map { |line| line.chomp.size }.max).to be <= 80
    expect(plan.out).to match(%r{mysql/0 +seqno \d+ to #{wsrep(0, 'last_committed')}: 3 transactions})
    command = command_of(plan)
    expect([command - [name], command - ['--stop-the-cluster'], [*command[..-2], 'other']].map { |words| backup(2, *words).status }).to eq([2, 3, 3])

    kill_at('Stopping all members', 2, *command)
    wait('what it unpacked to be removed') { beside_data(2).empty? }
    wait('its holds to end') { lab.members.none? { |i| supervisor(i)['hold'] } }
    expect_exactly(ledger.dup)

    kill_at('Beginning the cluster', 2, *command)
    page = wait('a person to be asked') { ctl(0, 'status').then { |it| it if it.status == 12 && it.words.include?('undo it') } }
    expect(page.words).to include("A restore of backup #{name} on mysql/2 has not ended", 'mysql/0 has all the old data', "#{Backups::RUN} restore")
    first, second = page.out.scan(%r{^ +(/var/vcap/\S+ (?:--node|rejoin) .*)$}).flatten
    lab.exec(2, *first.split, limit: 120)
    wait('mysql/2 to keep what it has') { supervisor(2)&.dig('refused') }
    done(lab.exec(2, *second.split))
    expect_exactly(ledger.dup)

    kill_at('Beginning the cluster', 2, *command)
    wait('its holds to end') { lab.members.none? { |i| supervisor(i)['hold'] } }
    done(backup(2, *command))
    expect_exactly(kept)
    expect(lineage(0)).to include(['mysql/2', 'Restored'])
    expect(lab.members.map { |i| beside_data(i) }).to all(include(/\Adata\.(kept|abandoned)-/))
  end

  it 'are not restored on one side of a cut that comes once the data is taken: the other side goes on with the old data' do
    take(2)
    write(0, 'after the backup')
    command = command_of(ctl(2, 'restore'))
    run = Thread.new { signal_at('STOP', 'Beginning the cluster', 2, *command) }
    wait('the restore to stand still') { lab.exec(2, 'pgrep', '--runstates', 'T', '-x', 'galera-backup').ok? }
    lab.cut(2)
    lab.exec(2, 'pkill', '-CONT', '-x', 'galera-backup')
    wait_healthy_among([0, 1])
    write(0, 'beside the cut')
    wait('the restore to wait for them') { log(2, 'backup/galera-bootstrap.log').include?('cannot be held any more') }
    expect(lab.mariadbd(2)).to be_nil
    lab.heal
    expect([run.value.status, run.value.words]).to match([1, /the restore broke off.*went on with the old data/])
    wait('mysql/2 to keep what it has') { supervisor(2)&.dig('refused') }
    wait('rejoin to name a backup on its own disk') { ctl(2, 'rejoin').words.match?(/\d{8}T\d{6}Z-mysql-2/) }
    done(ctl(2, 'rejoin', '--abandon-data'))
    expect_exactly(ledger.dup)
  ensure
    lab.heal
  end

  it 'are one artifact for BOSH Backup and Restore' do
    expect(lab.members.map { |i| YAML.safe_load(done(bbr(i, 'metadata')).out)['skip_bbr_scripts'] }).to eq([false, false, false])
    done(lab.exec(2, 'sh', '-c', 'umask 077; mkdir -p /var/vcap/store/bbr-backup/backup'))
    %w[pre-backup-lock backup post-backup-unlock].each { |script| done(bbr(2, script)) }
    kept = ledger.dup
    write(0, 'after the artifact')
    done(lab.exec(2, 'sh', '-ec', 'cd /var/vcap/store/bbr-backup; tar -C backup -cf ../artifact .; rm -r backup; mkdir backup; tar -C backup -xf ../artifact'))
    %w[pre-restore-lock restore post-restore-unlock].each { |script| done(bbr(2, script)) }
    expect_exactly(kept)
  end

  def store(instance) = lab.vm(instance).vcap('store/mariadb')
  def snapshot(instance) = LabParts.run!('cp', '-a', store(instance), "#{store(instance)}.snapshot")
  def roll_back(instance) = FileUtils.rm_r(store(instance)) && FileUtils.mv("#{store(instance)}.snapshot", store(instance))

  it 'G14: show that all disks went back to snapshots, which no member can know' do
    lab.members.each { |i| FileUtils.rm_r(Dir["#{store(i)}/data.*"]) }
    wait_on_disk
    lab.power_off(0, 1, 2)
    lab.members.each { |i| snapshot(i) }
    lab.power_on(0, 1, 2)
    wait_healthy
    rows(2, "CREATE TABLE ledger.later (a INT PRIMARY KEY); #{Array.new(50) { |n| "INSERT INTO ledger.later VALUES (#{n})" }.join('; ')}")
    name = take(2)
    lab.power_off(0, 1, 2)
    lab.members.each { |i| roll_back(i) }
    lab.power_on(0, 1, 2)
    wait_healthy
    expect(warned('BackupOfUnknownData')).to include("backup #{name} has transactions that this cluster lacks")
  end

  it 'G14: and snapshots of disks are told apart: one of before a restore, and all of different moments' do
    wait_on_disk
    lab.power_off(0)
    snapshot(0)
    wait_healthy_among([1, 2])
    write(1, 'mysql/0 is only behind')
    take(2)
    command = command_of(backup(2, 'restore'))
    expect(backup(2, *(command - %w[--accept-missing mysql/0])).status).to eq(3)
    done(backup(2, *command))
    lab.power_on(0)
    expect(wait('the old VM to keep what it has') { supervisor(0)&.dig('refused') }).to include('OtherHistory')
    expect(done(ctl(0, 'rejoin', '--abandon-data')).words).to include("No backup has the cluster's present data")
    expect_exactly(ledger.dup)

    wait_on_disk
    lab.power_off(1)
    snapshot(1)
    lab.power_on(1)
    wait_healthy
    write(2, 'only the last snapshot has it')
    lab.power_off(0, 1, 2)
    [0, 1].each { |i| roll_back(i) }
    lab.power_on(0, 1, 2)
    page = wait('a person to be asked') { ctl(2, 'status').then { |it| it.words if it.words.match?(/DivergentHistories.*bootstrap.bin.run --node/) } }
    lab.exec(2, *page[%r{/var/vcap/jobs/bootstrap/bin/run --node mysql/2( --accept-missing \S+)*}].split, limit: 120)
    wait_healthy_among([1, 2])
    expect_nothing_lost([1, 2])
    expect(wait('mysql/0 to keep what it has') { supervisor(0)&.dig('refused') }).to include('OtherHistory')
  end
end
