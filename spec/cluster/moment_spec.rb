# frozen_string_literal: true

require 'time'
require_relative 'backups'
require_relative '../../ci/lab.d/object_store'

RSpec.describe 'encrypted backups and logs in a store that speaks S3, and the way back to a moment', type: :cluster do
  include Backups
  attr_reader :lab, :store, :identity

  def new_identity = LabParts.run!('age-keygen')[/^AGE-SECRET-KEY.*/]

  before(:context) do
    @lab = Lab.new('moment')
    lab.down
    @store, @identity = LabParts::ObjectStore.new(lab).start, new_identity
    keys = { 'recipients' => [LabParts.run!('age-keygen', '-y', stdin_data: identity)], 'identity' => identity }
    # No time of these schedules comes while this runs.
    yearly = "0 0 1 #{(Time.now.month + 5) % 12 + 1} *"
    backup = { 's3' => store.properties, 'encryption' => keys, 'interval' => '1s', 'shipped_within' => '8s', 'schedule' => yearly, 'verify_schedule' => yearly }
    lab.up(ops: [*Backups::OPS, File.join(RELEASE_DIR, 'templates/ops/backup-logs.yml')], properties: backup.transform_keys { |name| "backup.#{name}" })
    wait_acquainted
  end

  # At once: the last example removes the VMs.
  after { |example| keep_logs("line-#{example.metadata[:line_number]}") if example.exception }

  after(:context) do
    keep_logs('end') if self.class.descendant_filtered_examples.any?(&:exception)
    @lab&.down
  end

  def names = store.keys.filter_map { |key| key[%r{full/(.*)/backup.json}, 1] }
  def segments = store.keys.grep(%r{/logs/})
  def wait_idle = wait('no run to be at work') { lab.members.none? { |i| File.exist?(lab.vm(i).path('/var/vcap/sys/run/backup/run.pid')) } }
  def wait_protected = wait('a backup to be taken and proven', 180) { sleep(1) && said(2).any? && warnings.grep(/Backup|Shipping/).empty? } && wait_idle
  def dumped(*words) = done(backup(1, 'dump', *words, '--database', 'ledger', '--table', 'entries')).out.scan(/\('([^']*)'\)/).flatten.sort

  # A server of its own on what mysql/1 has unpacked.
  def expect_a_replica_to_follow(statement)
    rows(0, "CREATE USER replica IDENTIFIED BY 'x'; GRANT REPLICATION SLAVE ON *.* TO replica")
    program = JSON.parse(lab.exec(1, 'cat', '/var/vcap/jobs/mariadb/config/member.yml').out).dig('mariadb', 'program')
    own = %w[--no-defaults --socket=/tmp/replica]
    server = Thread.new { lab.exec(1, program, *own, *%w[--user=vcap --skip-networking --server-id=2 --datadir=/var/vcap/store/mariadb/data.unpacked], limit: 240) }
    ask = ->(sql) { lab.exec(1, *%w[runuser -u vcap -- mariadb], *own, '--user=vcap', '-Nse', sql) }
    wait('the replica to run') { ask.('DO 1').ok? }
    source = "MASTER_HOST = '#{lab.address(2)}', MASTER_USER = 'replica', MASTER_PASSWORD = 'x', MASTER_SSL = 0"
    done(ask.("#{statement}; CHANGE MASTER TO #{source}, MASTER_USE_GTID = slave_pos, IGNORE_DOMAIN_IDS = (4567); START SLAVE"))
    wait('the replica to have all') { ask.('SELECT note FROM ledger.entries').out.lines(chomp: true).sort == ledger.sort }
  ensure
    ask&.call('SHUTDOWN')
    server&.join
  end

  it 'one member takes the first backup by itself and proves it; age and zstd read it, with the right key only' do
    wait_protected
    expect(names.size).to eq(1)
    sealed = store.get(store.keys.grep(/data.mbstream.zst.age/).first)
    expect(LabParts.run!('bash', '-o', 'pipefail', '-c', "age -d -i <(echo #{identity}) | zstd -d", stdin_data: sealed, binmode: true)).to start_with('XBSTCK01')
    wrong = backup(0, 'verify', '--identity', '/dev/stdin', stdin: new_identity)
    expect([wrong.status, wrong.err]).to match([1, /no private key fits/])
    expect(backup(0, 'list').out).not_to include('DAMAGED')
    done(backup(0, 'verify', '--identity', '/dev/stdin', stdin: identity))
  end

  it 'the logs have no gap while the shipping member dies and loses its disk, all crash, and clocks are apart' do
    first = names
    configure([1], env: ["LD_PRELOAD=#{Dir['/usr/lib/*/faketime/libfaketime.so.1'].first}", 'FAKETIME=+10m', 'FAKETIME_DONT_FAKE_MONOTONIC=1'])
    under_load(0) do
      wait('mysql/2 to ship') { said(2).dig('shipping', 'is') == 'ships' }
      lab.power_off(2)
      wait('mysql/1 to ship') { said(1).dig('shipping', 'is') == 'ships' }
      lab.recreate(2, lose_disk: true)
    end
    # The SST may have ended the client, with a last row that nobody acknowledged.
    wait_healthy
    expect_nothing_lost
    ledger.replace(notes(0))
    write(0, 'the first that mysql/2 is sure to have in its log')
    wait('mysql/2 to ship again, and alone') { [1, 2].map { |i| said(i).dig('shipping', 'is') } == %w[stands_by ships] }
    lab.sql(0, 'CREATE DATABASE ledger')
    rows(2, "SET wsrep_on = OFF; INSERT INTO ledger.entries VALUES ('of no cluster')")
    write(1, 'before the crash')
    all_down
    start_all
    wait_healthy
    write(2, 'after the crash')
    wait_shipped
    # Whoever ships may commit a mark between two of these looks.
    wait('all members to tell the same GTID') { lab.members.map { |i| gtid(i) }.uniq.size == 1 }
    expect(dumped(first.last, '--to-end')).to eq(ledger.sort)
    expect(names).to eq(first)
    rows(2, "SET wsrep_on = OFF; DELETE FROM ledger.entries WHERE note = 'of no cluster'")
  end

  it 'a store that is full or hangs is told of, holds no client up, and gets all afterwards' do
    store.while_full do
      write(0, 'while it is full')
      expect(backup(2, 'take').then { |it| [it.status, it.err] }).to match([1, /QuotaExceeded/])
      wait('both warnings') { (%w[BackupFailing LogShippingBehind] - warnings).empty? }
    end
    configure([2], store_timeout: '3s')
    store.while_it_hangs do
      write(0, 'while it hangs')
      expect(backup(2, 'take').then { |it| [it.status, it.err] }).to match([1, /nothing has moved for 3 s/])
    end
    configure([2], store_timeout: '2m')
    wait_shipped
    expect(lab.members.map { |i| log(i, 'backup/galera-backup.log') }.join).not_to include(LabParts::ObjectStore::SECRET, identity)
  end

  it 'a moment is reached exactly from each backup before it, and never across a log that is spoilt or gone' do
    # More than one part of an upload, in one transaction too.
    rows(0, 'CREATE TABLE ledger.noise (id INT PRIMARY KEY, bytes BLOB); INSERT INTO ledger.noise SELECT seq, RANDOM_BYTES(1024) FROM ledger.seq_1_to_9000')
    under_load(0) { take(2) }
    write(1, 'the last that counts')
    kept, last, time = ledger.sort, gtid, Time.now.utc.iso8601
    wait('the next second') { Time.now.utc.iso8601 > time }
    write(0, 'too late')
    wait_shipped
    expect(dumped(names.first, '--to-gtid', last)).to eq(kept)
    expect(dumped('--to-time', time)).to eq(kept)
    expect(backup(1, 'restore', '--to-time', (Time.now.utc + 3600).iso8601).err).to include('its logs do not reach that')
    expect_a_replica_to_follow(done(backup(1, 'unpack', '--to-gtid', last)).out[/`(SET .*)`/, 1])

    # Two members may have shipped the same.
    bytes = segments.group_by { |key| key[/\d{12}/] }.values.first.to_h { |key| [key, store.get(key)] }
    bytes.each { |key, whole| store.put(key, whole[..-9] + 'x' * 8) }
    expect(backup(1, 'restore', names.first, '--to-end').then { |it| [it.status, it.err] }).to match([1, /decryption error/])
    bytes.each_key { |key| store.delete(key) }
    expect(backup(1, 'restore', names.first, '--to-end').err).to include('a file of its logs is missing')
  end

  it 'a column that is added past the cluster is not lost: a new backup is taken' do
    before = names
    # Each member has it before any ships it: otherwise there may be a backup for each.
    lab.members.each { |i| lab.exec(i, 'pkill', '-STOP', '-x', 'galera-backup') }
    lab.members.each { |i| rows(i, 'SET wsrep_osu_method = RSU; ALTER TABLE ledger.noise ADD more INT') }
    lab.members.each { |i| lab.exec(i, 'pkill', '-CONT', '-x', 'galera-backup') }
    wait('a new backup', 180) { sleep(0.5) && names != before }
    wait_idle
    rows(0, 'TRUNCATE ledger.noise; INSERT INTO ledger.noise VALUES (1, NULL, 4711)')
    wait_shipped
    expect(done(backup(1, 'dump', '--to-end', '--database', 'ledger')).out).to include('(1,NULL,4711)')
  end

  it 'the whole cluster goes back to just before a DROP, and is protected again by itself' do
    # What `mariadb-binlog | mariadb` stumbles over, and what it would run as a second statement.
    rows(0, "EXECUTE IMMEDIATE CONCAT('CREATE TABLE ledger.i (i INT) --', CHAR(1), ' /*!*/; CREATE DATABASE injected')")
    lab.sql(0, 'DROP TABLE ledger.i, ledger.typo')
    rows(0, 'CREATE SEQUENCE ledger.s INCREMENT BY 0 NOCACHE; CREATE TABLE ledger.c AS SELECT 1 AS i; CREATE USER u; FLUSH PRIVILEGES')
    rows(0, 'CREATE EVENT ledger.nightly ON SCHEDULE EVERY 1 DAY DO DO 1')
    drawn = value(0, 'SELECT NEXTVAL(ledger.s)').to_i
    write(0, 'before the mistake')
    rows(0, 'DROP TABLE ledger.entries')
    wait_shipped
    mistake = backup(1, 'transactions').out[/(\S+) +DROP TABLE `ledger`.`entries`/, 1]
    plan = backup(1, 'restore', '--before-gtid', mistake)
    expect(plan.words).to match(/First GTID #{mistake} of .* DROP TABLE/)
    expect(done(backup(1, *command_of(plan))).words).to include('switched off in the restored data: ledger.nightly')
    expect_exactly(ledger.dup)
    expect(rows(0, "SHOW TABLES FROM ledger; SHOW DATABASES LIKE 'injected'; SHOW SLAVE STATUS").flatten).to eq(%w[c entries noise s])
    expect(value(0, 'SELECT NEXTVAL(ledger.s)').to_i).to be > drawn
    wait_protected
    expect(backup(1, 'transactions', names[-2]).words).to include('DROP TABLE', "transactions #{names.last}")
    expect(backup(1, 'restore', '--before-gtid', '0-1-999999').err.split.join(' ')).to include('are of two histories')
    expect(backup(1, 'list').out.scan(/History +(\w+)/).flatten.uniq).to eq(%w[the ANOTHER])
    expect(ctl(0, 'report').words).to include("The newest proven backup is #{names.last}", "- #{names[-2]}")
  end

  it 'all is gone: a deployment of another name begins from the store, by an errand that does so once' do
    write(0, 'on the last day')
    wait_shipped
    name, deployment = names.last, store.keys.first[%r{[^/]+}]
    lab.vms.each { |vm| vm.remove.then { vm.remove_disk } }
    File.write(other = File.join(lab.dir, 'other.yml'), [{ 'type' => 'replace', 'path' => '/name', 'value' => 'other' }].to_yaml)
    properties = lab.properties.merge('mariadb.cluster_name' => 'anew', 'backup.schedule' => '', 'restore.of_deployment' => deployment, 'restore.to_end' => true)
    lab.deploy(nodes: 1, ops: [*Backups::OPS, other], properties: properties)
    plan = done(lab.run_errand('restore').values.last).words
    expect(plan).to include(name, 'ALL its data', 'Nothing was changed')
    word = { 'cluster' => 'anew', 'history' => plan[/now of history (\S+)/, 1] }
    lab.deploy(properties: properties.merge('restore.backup' => name, 'restore.give_up' => word, 'restore.stop_the_cluster' => true))
    done(lab.run_errand('restore').values.last)
    expect_exactly(ledger.dup)
    expect(lab.run_errand('restore').values.last.then { |it| [it.status, it.words] }).to match([3, /may be carried out already/])
  end
end
