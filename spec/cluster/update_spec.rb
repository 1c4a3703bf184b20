# frozen_string_literal: true

require_relative '../../ci/chaos.d/run'
require_relative 'support/backup_helpers'

# `ci/test update` builds the two commits. Each example continues with the cluster that the previous one left.
RSpec.describe 'an update of the release', :update, type: :cluster do
  include BackupHelpers
  old, new = ENV.values_at('UPDATE_FROM', 'UPDATE_TO')
  # The changelog's upgrade steps replace backup-binlogs.yml with admin.yml.
  ops_of = lambda do |release|
    names = release == old ? %w[small-footprint backup backup-binlogs] : %w[admin small-footprint backup]
    names.map { |name| "#{release}/templates/ops/#{name}.yml" }
  end
  properties = { 'mariadb.seeded_databases' => ['chaos'], 'proxy.drain.delay' => '0s', 'backup.schedule' => '',
                 'backup.verify_schedule' => '',
                 'mariadb.seeded_users.chaos' => { 'role' => 'schema', 'databases' => ['chaos'],
                                                   'password' => Chaos::PASSWORD } }
  ClusterSpec.with_lab(self, 'update', rebuild_on_failure: false, release: old, ops: ops_of.call(old),
                       compiled: Lab::Packages.servers, properties: BackupHelpers::SHARE.merge(properties))

  # With `first: 1`, only mysql/0 is updated.
  define_method(:deploy) { |release, **options| lab.deploy(release: release, ops: ops_of.call(release), **options) }

  def program_of(member) = lab.exec(member, 'sh', '-c', 'readlink /proc/$(pgrep -xo galera-agent)/exe').out

  # Release 0.9.0 does not derive the key with which later ones encrypt.
  define_method(:backup) do |member, *args|
    needs_identity = program_of(member).include?(File.basename(old)) && !args.include?('--identity')
    super(member, *args, *(%w[--identity /dev/stdin] if needs_identity), stdin: derived_age_key)
  end

  def take_backup_on(member) = wait("a backup on #{member}", 180) { backup(member, 'take').text[/Taken: ([^,]+)/, 1] }
  def overview(member) = JSON.parse(ctl(member, 'status', '--json').out).fetch('overview')

  # Expects each member to run the given checkout, and every member's status to be healthy and to show the versions.
  def expect_healthy_on(*releases)
    versions = releases.map { |release| File.read("#{release}/src/workspace.toml")[/^version = "(.*)"/, 1] }
    lab.members.zip(releases).each do |member, release|
      expect(program_of(member)).to include(File.basename(release))
      expect(lab.exec(member, 'cat', "/proc/#{lab.mariadbd(member)}/maps").out)
        .to include(*Lab::Packages.servers.map { |name| Lab::Packages.compiled_dir(name, release) })
      wait("#{member} to report a healthy cluster") { overview(member)['verdict'] == 'HEALTHY' }
      expect(overview(member)['members'].map { |row| row['release'] }).to eq(versions)
    end
  end

  # Runs the block while clients check that they see one server, and that no acknowledged write is lost.
  def under_transaction_checks
    Chaos::Workload.prepare(lab)
    clients = [workload = Chaos::Workload.new(lab, 'update'), transactions = Chaos::Transactions.new(lab)].each(&:start)
    begin
      yield lambda {
        since = Time.now
        wait('every proxy to acknowledge a write') { workload.served?(since) }
      }
    ensure
      clients.each(&:stop)
    end
    expect(transactions.failures(may_be_read_only: false) + Chaos::Invariants.new(lab, workload).check_ledger.failures)
      .to eq([])
    expect(transactions.writer_changes).to be_positive
    RSpec.configuration.reporter.message(
      "  #{transactions.count} transactions, #{transactions.writer_changes} changes of the writer"
    )
  end

  # Runs the block while a client migrates a table over and over. Some statements fail, and a deploy interrupts others.
  def during_migrations
    statements = ["SET time_zone = '+02:00'", 'CREATE TABLE chaos.draft (id INT PRIMARY KEY, total INT)',
                  'INSERT INTO chaos.draft SELECT id, 7 FROM chaos.accounts',
                  'ALTER TABLE chaos.draft ADD created DATETIME DEFAULT NOW()', 'CREATE INDEX a ON chaos.draft (total)',
                  'CREATE UNIQUE INDEX b ON chaos.draft (total)', 'ALTER TABLE chaos.draft MODIFY total BIGINT',
                  'DROP TABLE IF EXISTS chaos.migrated', 'RENAME TABLE chaos.draft TO chaos.migrated']
    succeeded, session, is_done = 0, nil, false
    client = Thread.new do
      statements.cycle do |statement|
        break if is_done

        session ||= Lab::Connection.new(lab, lab.address('proxy/0'), user: 'chaos', password: Chaos::PASSWORD,
                                                                     timeout: 30)
        session.query(statement)
        succeeded += 1
      rescue Lab::Connection::Lost => e
        session = session&.close unless e.message.match?(/\AERROR (1050|1060|1061|1062|1146)\z/)
      ensure
        sleep 0.2
      end
    end
    yield
    expect(succeeded).to be > 10 * statements.size
    RSpec.configuration.reporter.message("  #{succeeded} statements of migrations")
  ensure
    is_done = true
    client&.join
  end

  it "keeps the members equal during migrations, and then restores the old release's backup" do
    wait('the first backup', 180) { backup_status(0)['backups']&.any? }
    write(0, 'before the old backup')
    name = take_backup_on('mysql/0')
    write(0, 'in the old archive')
    expected, target = ledger.dup, wait_archived(after: name)
    under_transaction_checks { |wait_served| during_migrations { deploy(new).then { wait_served.call } } }
    expect_healthy_on(new, new, new)
    expect(ctl(0, 'check-data', limit: 240)).to be_ok
    write(0, 'after the update')
    expect(lab.members.map { |member| gtid(member) }.uniq).to match([/\A0-\d+-\d{16}\z/])
    expect(lab.sql_through_proxies('SELECT CURRENT_USER()').out).to eq("admin@%\n")

    expect_success(backup(1, 'verify', name))
    expect_success(backup(1, *command_from_plan(backup(1, 'restore', name, '--to-transaction', target))))
    expect_ledger(expected)
    wait_post_sync_done
    deploy(old)
    expect_healthy_on(old, old, old)
  end

  it 'switches the writer and recovers from a power failure while the releases are mixed' do
    under_transaction_checks do |wait_served|
      deploy(new, first: 1)
      expect_healthy_on(new, old, old)
      # Each release asks for a switchover to the other.
      [%w[mysql/1 mysql/0], %w[mysql/0 mysql/2]].each do |from, successor|
        wait("a switchover to #{successor}") { ctl(from, 'switchover', successor).ok? }
        wait_served.call
      end
      # Without saved views, the members need a coordinator, which sends them every kind of command.
      [-> {}, -> { remove_saved_views }].each do |while_off|
        lab.power_off(*lab.members)
        while_off.call
        lab.power_on(*lab.members)
        wait_healthy
        wait_served.call
      end
      expect_healthy_on(new, old, old)
    end
  end

  it 'restores a backup of either release with the other' do
    [%w[mysql/1 mysql/0], %w[mysql/0 mysql/1]].each do |source, restorer|
      write(0, "before the backup on #{source}")
      name = take_backup_on(source)
      write(0, "after the backup on #{source}")
      expected, target = ledger.dup, wait_archived(after: name)
      write(0, 'after the recovery target')
      expect_success(backup(restorer,
                            *command_from_plan(backup(restorer, 'restore', name, '--to-transaction', target))))
      expect_ledger(expected)
      wait_post_sync_done
    end
  end

  it 'finishes, and is rolled back' do
    under_transaction_checks do |wait_served|
      during_migrations do
        [new, old].each do |release|
          deploy(release)
          expect_healthy_on(release, release, release)
          wait_served.call
        end
      end
    end
    expect_nothing_lost
    expect(ctl(0, 'check-data', limit: 240)).to be_ok
  end

  it 'starts on what the old release has stored, after a stop of all members', :stopped_update do
    wait('the first backup', 180) { backup_status(0)['backups']&.any? }
    name = take_backup_on('mysql/0')
    write(0, 'before the stop')
    # On 0.9.0, failed DDL can leave the members with different GTIDs.
    wait('the write to be archived') { backup(0, 'transactions', name).out.include?('INSERT ledger.entries') }
    lab.stop
    # The grants of the former role must end with it.
    reassigned = { 'role' => 'schema', 'databases' => ['ledger'], 'password' => Chaos::PASSWORD }
    deploy(new, start: false, properties: lab.properties.merge('mariadb.seeded_users.chaos' => reassigned))
    lab.start(parallel: true)
    wait_healthy
    wait_post_sync_done
    expect_healthy_on(new, new, new)
    write(0, 'after the stop')
    expect_nothing_lost
    expect(lab.members.map { |member| gtid(member) }.uniq).to match([/\A0-\d+-\d{16}\z/])
    expect(rows(1, 'SET wsrep_sync_wait = 1; SHOW GRANTS FOR chaos').join.scan(/ ON `(\w+)`/).flatten).to eq(['ledger'])

    expected = ledger.dup
    expect_success(backup(1, *command_from_plan(backup(1, 'restore', name, '--to-end'))))
    expect_ledger(expected)
  end
end
