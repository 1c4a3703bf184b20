# frozen_string_literal: true

require 'time'
require_relative 'support/backup_helpers'
require_relative '../../ci/lab.d/object_store'

# Covers: S3
RSpec.describe 'point-in-time recovery from encrypted backups and binlogs in S3', :s3, type: :cluster do
  include BackupHelpers
  attr_reader :lab, :store, :identity

  def new_identity = Lab.run!('age-keygen')[/^AGE-SECRET-KEY.*/]

  before(:context) do
    @lab = Lab.new('pitr')
    lab.down
    @store, @identity = Lab::ObjectStore.new(lab).start, new_identity
    keys = { 'recipients' => [Lab.run!('age-keygen', '-y', stdin_data: identity)], 'identity' => identity }
    # A schedule that never fires during the test.
    yearly = "0 0 1 #{(Time.now.month + 5) % 12 + 1} *"
    backup = { 's3' => store.properties, 'encryption' => keys, 'interval' => '1s', 'archived_within' => '8s',
               'schedule' => yearly, 'verify_schedule' => yearly }
    lab.up(ops: BackupHelpers::BINLOG_OPS_WITH_PROXY,
           properties: backup.transform_keys { |name| "backup.#{name}" }.merge(ClusterSpec::UNGUARDED))
    wait_peers_known
  end

  # Save the logs right away, because the last example removes the VMs.
  after { |example| keep_logs("line-#{example.metadata[:line_number]}") if example.exception }

  after(:context) do
    keep_logs('end') if self.class.descendant_filtered_examples.any?(&:exception)
    @lab&.down
  end

  # Oldest first. The names do not sort that way, because an example sets the clock of mysql/1 ahead.
  def backup_names
    manifests = store.keys.grep(%r{full/.*/backup.json}).map { |key| JSON.parse(store.get(key)).fetch('content') }
    manifests.sort_by { |manifest| manifest.fetch('sequence_number') }.map { |manifest| manifest.fetch('name') }
  end

  def segments = store.keys.grep(%r{/logs/})

  def wait_idle
    wait('all backup runs to finish') do
      lab.members.none? { |i| File.exist?(lab.vm(i).path('/var/vcap/sys/run/backup/run.pid')) }
    end
  end

  def wait_protected
    wait('a backup to be taken and verified', 180) do
      sleep(1) && backup_status(2).any? && backup_warnings.grep_v(BackupHelpers::BROKEN_WINDOW_WARNING).empty?
    end &&
      wait_idle
  end

  def dumped(*args)
    expect_success(backup(1, 'dump', *args, '--database', 'ledger', '--table', 'entries')).out
      .scan(/\('([^']*)'\)/).flatten.sort
  end

  # Starts a standalone server on the data that mysql/1 has unpacked, and lets it replicate from the cluster.
  def expect_a_replica_to_follow(statement)
    rows(0, "CREATE USER replica IDENTIFIED BY 'x'; GRANT REPLICATION SLAVE ON *.* TO replica")
    program = JSON.parse(lab.exec(1, 'cat', '/var/vcap/jobs/mariadb/config/member.yml').out).dig('mariadb', 'program')
    options = %w[--no-defaults --socket=/tmp/replica]
    server = Thread.new do
      lab.exec(1, program, *options,
               *%w[--user=vcap --skip-networking --server-id=2 --datadir=/var/vcap/store/mariadb/data.unpacked],
               limit: 240)
    end
    query = ->(sql) { lab.exec(1, *%w[runuser -u vcap -- mariadb], *options, '--user=vcap', '-Nse', sql) }
    wait('the replica to run') { query.('DO 1').ok? }
    source = "MASTER_HOST = '#{lab.address(2)}', MASTER_USER = 'replica', MASTER_PASSWORD = 'x', MASTER_SSL = 0"
    expect_success(query.(
                     "#{statement}; " \
                     "CHANGE MASTER TO #{source}, MASTER_USE_GTID = slave_pos, IGNORE_DOMAIN_IDS = (4567); START SLAVE"
                   ))
    wait('the replica to catch up') do
      query.('SELECT note FROM ledger.entries').out.lines(chomp: true).sort == ledger.sort
    end
  ensure
    query&.call('SHUTDOWN')
    server&.join
  end

  it 'takes and verifies the first backup automatically; age and zstd read it, with the right key only' do
    wait_protected
    expect(backup_names.size).to eq(1)
    encrypted = store.get(store.keys.grep(/data.mbstream.zst.age/).first)
    decrypt = "age -d -i <(echo #{identity}) | zstd -d"
    stream = Lab.run!('bash', '-o', 'pipefail', '-c', decrypt, stdin_data: encrypted, binmode: true)
    expect(stream).to start_with('XBSTCK01')
    wrong = backup(0, 'verify', '--identity', '/dev/stdin', stdin: new_identity)
    expect(status_and_error(wrong)).to match([1, /no private key matches/])
    expect(backup(0, 'list').out).not_to include('CORRUPT')
    expect_success(backup(0, 'verify', '--identity', '/dev/stdin', stdin: identity))
  end

  it 'archives binlogs without a gap despite the archiver losing its disk, a crash of all members, and clock skew' do
    first = backup_names
    # monit would restart the job without the environment.
    lab.monit(1, 'unmonitor', 'backup')
    wait('monit to leave the job alone') { lab.agent(1).process_states['backup'] == 'not monitored' }
    configure_backup([1], env: ["LD_PRELOAD=#{Dir['/usr/lib/*/faketime/libfaketime.so.1'].first}", 'FAKETIME=+10m',
                                'FAKETIME_DONT_FAKE_MONOTONIC=1'])
    lab.monit(1, 'monitor', 'backup')
    expect(lab.exec(1, 'sh', '-c', 'cat /proc/$(pgrep -o -x galera-backup)/maps').out).to include('libfaketime')
    under_load(0) do
      wait('mysql/2 to archive binlogs') { backup_status(2).dig('archive_state', 'type') == 'archiving' }
      lab.power_off(2)
      wait('mysql/1 to archive binlogs') { backup_status(1).dig('archive_state', 'type') == 'archiving' }
      lab.recreate(2, lose_disk: true)
    end
    # The SST may have disconnected the client after a last row was committed but not acknowledged.
    wait_healthy
    expect_nothing_lost
    ledger.replace(ledger_rows(0))
    write(0, 'the first that mysql/2 is sure to have in its binlog')
    wait('mysql/2 to be the only archiver again') do
      [1, 2].map { |i| backup_status(i).dig('archive_state', 'type') } == %w[standby archiving]
    end
    lab.sql(0, 'CREATE DATABASE ledger')
    rows(2, "SET wsrep_on = OFF; INSERT INTO ledger.entries VALUES ('not replicated')")
    write(1, 'before the crash')
    crash_all
    start_all
    wait_healthy
    write(2, 'after the crash')
    wait_archived
    # The archiving member may commit a marker between two of these queries.
    wait('all members to report the same GTID') { lab.members.map { |i| gtid(i) }.uniq.size == 1 }
    expect(dumped(first.last, '--to-end')).to eq(ledger.sort)
    expect(backup_names).to eq(first)
    rows(2, "SET wsrep_on = OFF; DELETE FROM ledger.entries WHERE note = 'not replicated'")
  end

  it 'reports a full or hung object store, does not block clients, and catches up afterwards' do
    store.while_full do
      write(0, 'while it is full')
      expect(status_and_error(backup(2, 'take'))).to match([1, /QuotaExceeded/])
      wait('both warnings') do
        warnings.then do |all|
          all.any?(/BackupFailing: mysql.*failed to/) && all.any?(/BackupFailing: binlog archiving is behind/)
        end
      end
    end
    configure_backup([2], store_timeout: '3s')
    store.while_hung do
      write(0, 'while it hangs')
      expect(status_and_error(backup(2, 'take'))).to match([1, /no progress for 3 s/])
    end
    configure_backup([2], store_timeout: '2m')
    wait_archived
    expect(lab.members.map { |i| log(i, 'backup/galera-backup.log') }.join)
      .not_to include(Lab::ObjectStore::SECRET, identity)
  end

  it 'reaches a recovery target exactly from any earlier backup, and never across a corrupt or missing binlog' do
    # More data than one part of a multipart upload, in a single transaction.
    rows(0,
         'CREATE TABLE ledger.noise (id INT PRIMARY KEY, bytes BLOB); ' \
         'INSERT INTO ledger.noise SELECT seq, RANDOM_BYTES(1024) FROM ledger.seq_1_to_9000')
    under_load(0) { take_backup(2) }
    write(1, 'the last that counts')
    expected, last, time = ledger.sort, gtid, Time.now.utc.iso8601
    wait('the next second') { Time.now.utc.iso8601 > time }
    write(0, 'too late')
    wait_archived
    id = wait_archived(last)
    expect(dumped(backup_names.first, '--to-transaction', id)).to eq(expected)
    expect(dumped('--to-time', time)).to eq(expected)
    # The same instant with a fraction and an offset: the offset must not be dropped.
    expect(dumped('--to-time', Time.iso8601(time).getlocal('+02:00').iso8601(3))).to eq(expected)
    expect(error_text(backup(1, 'restore', '--to-time', (Time.now.utc + 3600).iso8601)))
      .to include('the recovery target is beyond the archived binlogs')
    expect(error_text(backup(1, 'restore', '--to-time', '2020-01-01')))
      .to include('cannot restore to 2020-01-01 00:00:00 UTC. The earliest recovery point is 20')
    expect(backup(1, 'transactions', '--json').out.lines.map { |line| JSON.parse(line)['id'] }).to include(id)
    expect_a_replica_to_follow(expect_success(backup(1, 'unpack', '--to-transaction', id)).text[/`(SET [^`]*)`/, 1])

    # Two members may have archived the same segment.
    bytes = segments.group_by { |key| key[/\d{12}/] }.values.first.to_h { |key| [key, store.get(key)] }
    bytes.each { |key, content| store.put(key, content[..-9] + 'x' * 8) }
    expect(status_and_error(backup(1, 'restore', backup_names.first, '--to-end')))
      .to match([1, /is unreadable: decryption error/])
    bytes.each_key { |key| store.delete(key) }
    expect(error_text(backup(1, 'restore', backup_names.first, '--to-end'))).to include('a binlog segment is missing')
  end

  it 'takes a new backup after an RSU schema change, so that the added column is not lost' do
    before = backup_names
    # Change all members before any of them archives the change; otherwise each could trigger a backup.
    lab.members.each { |i| lab.exec(i, 'pkill', '-STOP', '-x', 'galera-backup') }
    lab.members.each { |i| rows(i, 'SET wsrep_osu_method = RSU; ALTER TABLE ledger.noise ADD more INT') }
    lab.members.each { |i| lab.exec(i, 'pkill', '-CONT', '-x', 'galera-backup') }
    wait('a new backup', 180) { sleep(0.5) && backup_names != before }
    wait_idle
    rows(0, 'TRUNCATE ledger.noise; INSERT INTO ledger.noise VALUES (1, NULL, 4711)')
    wait_archived
    expect(expect_success(backup(1, 'dump', '--to-end', '--database', 'ledger')).out).to include('(1,NULL,4711)')
  end

  it 'restores the cluster to just before a DROP TABLE, and takes a new backup automatically' do
    # Statements that `mariadb-binlog | mariadb` fails on, or would split into an injected second statement.
    rows(0, "EXECUTE IMMEDIATE CONCAT('CREATE TABLE ledger.i (i INT) --', CHAR(1), ' /*!*/; CREATE DATABASE injected')")
    lab.sql(0, 'DROP TABLE ledger.i, ledger.typo')
    rows(0,
         'CREATE SEQUENCE ledger.s INCREMENT BY 0 NOCACHE; CREATE TABLE ledger.c AS SELECT 1 AS i; CREATE USER u; ' \
         'FLUSH PRIVILEGES')
    rows(0, 'CREATE EVENT ledger.nightly ON SCHEDULE EVERY 1 DAY DO DO 1')
    drawn = value(0, 'SELECT NEXTVAL(ledger.s)').to_i
    write(0, 'before the mistake')
    rows(0, 'DROP TABLE ledger.entries')
    wait_archived
    mistake = backup(1, 'transactions').out[/^(\S+) .* DROP TABLE `ledger`.`entries`/, 1]
    plan = backup(1, 'restore', '--before-transaction', mistake)
    expect(plan.text).to match(/First left out transaction #{mistake} at .* DROP TABLE/)
    expect(expect_success(backup(1, *command_from_plan(plan))).text)
      .to include('disabled in the restored data: ledger.nightly')
    expect_ledger(ledger.dup)
    expect(rows(0, "SHOW TABLES FROM ledger; SHOW DATABASES LIKE 'injected'; SHOW SLAVE STATUS").flatten)
      .to eq(%w[c entries noise s])
    expect(value(0, 'SELECT NEXTVAL(ledger.s)').to_i).to be > drawn
    wait_protected
    expect(backup(1, 'transactions', backup_names[-2]).text)
      .to include('DROP TABLE', "transactions #{backup_names.last}")
    expect(backup(1, 'restore', '--before-transaction', mistake).text)
      .to include("Backup #{backup_names[-2]}", 'ALL its data')
    expect(backup(1, 'list').out.scan(/State UUID +(\w+)/).flatten.uniq).to eq(%w[same DIFFERENT])
    expect(lab.exec(0, 'cat', ctl(0, 'report').out[%r{/\S+/report\.txt}]).text)
      .to include("The backup that reaches furthest is #{backup_names.last}", "- #{backup_names[-2]}")
  end

  it 'restores into a new deployment with another name after a total loss' do
    write(0, 'on the last day')
    wait_archived
    name, deployment = backup_names.last, store.keys.first[%r{[^/]+}]
    lab.vms.each { |vm| vm.remove.then { vm.remove_disk } }
    File.write(other = File.join(lab.dir, 'other.yml'),
               [{ 'type' => 'replace', 'path' => '/name', 'value' => 'other' }].to_yaml)
    properties = lab.properties.merge('mariadb.cluster_name' => 'anew', 'backup.schedule' => '')
    lab.deploy(nodes: 1, ops: [*ClusterSpec::MINIMAL_WITH_PROXY, *Lab::OpsFiles.named('backup'), other],
               properties: properties)
    plan = backup(0, 'restore', '--from-deployment', deployment, '--to-end')
    expect(plan.text).to include(name, 'ALL its data', 'Nothing was changed')
    expect_success(backup(0, *command_from_plan(plan)))
    expect_ledger(ledger.dup)
  end
end
