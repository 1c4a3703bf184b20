# frozen_string_literal: true

require 'tmpdir'
require_relative 'support/backup_helpers'
require_relative 'support/client_load'
require_relative 'support/guide_page'
require_relative 'support/writer_helpers'

# Runs the commands of two pages. Each example continues with the deployments that the previous one left.
RSpec.describe 'a replica at a second site, and change data capture', type: :cluster do
  include BackupHelpers
  include WriterHelpers
  attr_reader :lab, :replica, :client

  def blocks(heading, page: 'how-to/back-up/second-site.md') = GuidePage.new(page).blocks(heading).map(&:code)
  def capture_blocks(heading) = blocks(heading, page: 'how-to/use/change-data-capture.md')
  def save(name, text) = File.join(@dir, name).tap { |file| File.write(file, text) }
  def shell(on, command, **options) = expect_success(on.exec(0, 'bash', '-c', command, limit: 400, **options)).out
  def on_replica(command, **options) = shell(replica, command, **options)
  def replica_status = on_replica(blocks('Watch the lag').first)
  def replica_rows = replica.sql(0, 'SELECT note FROM ledger.entries').out.lines(chomp: true).sort
  def switch_to(member) = expect_success(ctl(0, 'switchover', member, limit: 200))

  def wait_replicated
    client.wait_for_writes
    expected = ledger.dup
    wait('the replica to catch up') { sleep(0.5) && (expected - replica_rows).empty? }
  rescue Lab::Error => e
    raise e.exception("#{e.message}\n#{replica_status}")
  end

  # Retries, because a scheduled task excludes these commands.
  def take_and_verify_replica_backup
    result = nil
    wait('a backup that can be verified', 180) do
      result = replica.exec(0, 'sh', '-c', 'galera-ctl backup take && galera-ctl backup verify', limit: 240)
      result.ok?
    end
  rescue Lab::Error => e
    raise e.exception("#{e.message}\n#{result&.out}#{result&.err}")
  end

  # Each lab has its own network. This makes the source's host name lead from the replica to a proxy of the source.
  def link_sites
    forward = save('forward', "exec ip netns exec #{lab.client_namespace} socat - TCP:#{lab.address('proxy/0')}:3306")
    @link = spawn('ip', 'netns', 'exec', replica.client_namespace, 'socat', 'TCP-LISTEN:3306,fork',
                  "EXEC:sh #{forward}", pgroup: true, err: File::NULL)
    publish_source_name
  end

  def publish_source_name
    File.write(replica.vm(0).path('/etc/hosts'),
               "#{Lab::Network.address(Lab::CLIENT_HOST)} sql.mariadb-galera.internal\n", mode: 'a')
  end

  before(:context) do
    @dir = Dir.mktmpdir('sites')
    @lab, @replica = %w[source replica].map { |name| Lab.new(name).tap(&:down) }
    ops = [*Lab::OpsFiles.default('backup', 'backup-binlogs'), save('source.yml', blocks('Prepare the source').join),
           save('capture.yml', capture_blocks('Prepare the cluster').join)]
    user = ClusterSpec::CLIENT_PROPERTIES.dig('mariadb.seeded_users', 'client')
    properties = BackupHelpers::SHARE.merge('mariadb.seeded_databases' => ['ledger'],
                                            'mariadb.seeded_users.client' => user)
    lab.up(ops: ops, properties: properties)
    manifest = File.read("#{RELEASE_DIR}/templates/deployment.yml").gsub('((deployment_name))', 'second')
    replica.up(manifest: save('second.yml', manifest), properties: properties,
               ops: [*ops, *Lab::OpsFiles.named('single-node'), save('replica.yml', blocks('Deploy the replica').join)])
    link_sites
    write(0, 'in the backup')
    @client = Lab::LedgerWriter.new(lab, proxies, user: 'client', password: 'secret', ledger: ledger).start
  end

  after(:context) do
    client&.stop
    if self.class.descendant_filtered_examples.any?(&:exception)
      keep_logs('end')
      FileUtils.cp_r(replica.vm(0).vcap('sys', 'log'), "#{RELEASE_DIR}/target/lab-logs/source/end/replica")
    end
  ensure
    Process.kill('KILL', -@link) && Process.wait(@link) if @link
    [lab, replica].each { |it| it&.down }
    FileUtils.rm_rf(@dir)
  end

  it 'is seeded from a backup, and refuses the writes of applications' do
    wait('a backup', 180) { sleep(1) && backup(0, 'transactions').out.include?('ledger.entries') }
    Lab.run!('rsync', '-a', '--exclude=.*', "#{lab.dir}/share/backups/mariadb-galera", "#{replica.dir}/share/backups/")
    plan, read_only, start = blocks('Seed the replica')
    key = lab.variable('backup_authentication_key')
    # The replica's own first backup and its verification exclude a restore.
    wait('the replica to verify its backup', 240) do
      JSON.parse(on_replica('galera-ctl backup list --json')).dig('backups', -1, 'verification', 'passed')
    end
    restore = on_replica(plan, stdin: key)[/^  (galera-ctl backup restore .*)/m, 1]
    position = on_replica(restore, stdin: key).lines.last[/\d+-\d+-\d+/]
    on_replica(read_only)
    FileUtils.install(lab.client_ca, replica.vm(0).path('/var/vcap/store/source-ca.pem'), mode: 0o644)
    on_replica('galera-ctl sql', stdin: start.sub('POSITION', position).sub('SECRET', lab.variable('replica_password')))
    wait_replicated
    expect(replica_status).to match(/IO_Running: Yes.*SQL_Running: Yes.*Seconds_Behind_Master: \d/m)
    expect(replica.exec(0, *%W[mariadb --no-defaults --socket=#{Lab::SOCKET} -uclient -psecret ledger -e],
                        'DELETE FROM entries').err).to include('ERROR 1290')
  end

  it 'follows switchovers, local writes, a schema change, an SST, and a new VM of its own' do
    # Only this member's binary log has the local domain.
    without_guards { rows(current_writer, 'SET wsrep_on = OFF; CREATE DATABASE local; DROP DATABASE local') }
    expect(value(current_writer, 'SELECT @@gtid_binlog_pos')).to include('4567-')
    rows(current_writer, 'CREATE TABLE ledger.later (id INT PRIMARY KEY)')
    lab.members.rotate.each { |member| switch_to(member) && wait_replicated }
    lab.recreate(1, drain: true, lose_disk: true)
    wait_replicated
    switch_to('mysql/1') && wait_replicated
    replica.recreate(0, drain: true)
    publish_source_name
    wait_replicated
    expect(replica.sql(0, 'SELECT @@read_only; SELECT COUNT(*) FROM ledger.later').out).to eq("1\n0\n")
  end

  it 'stops at a writer that lacks its binary logs, and continues from another' do
    replica.sql(0, 'STOP SLAVE')
    client.wait_for_writes
    lab.recreate(2, drain: true, lose_disk: true)
    switch_to('mysql/2')
    replica.sql(0, 'START SLAVE')
    wait('the error') { replica_status.include?('error 1236') }
    switch_to('mysql/0')
    replica.sql(0, 'START SLAVE')
    wait_replicated
  end

  it 'lets a tool resume by GTID on another writer, with column names' do
    FileUtils.cp(lab.client_ca, lab.vm(0).path('/var/vcap/data/ca.pem'))
    position = gtid(current_writer)
    write(current_writer, 'before the switchover')
    switch_to('mysql/1')
    write(current_writer, 'after the switchover')
    command = capture_blocks('Configure the tool').join.sub('POSITION', position).sub(
      ' -p ', " -p#{lab.variable('capture_password')} "
    )
    events = shell(lab, "cd /var/vcap/data; #{command.chomp} --print-table-metadata").scrub
    expect(events.scan(/@1='(.* the (?:switchover|backup))'/).flatten)
      .to eq(['before the switchover', 'after the switchover'])
    expect(events).to include('`note`')
  end

  it 'takes over under load without losing a row, and then grows and is backed up' do
    stop_writes, await, promote = blocks('Cut over')
    final, *differing = lab.members
      .map { |member| lab.exec(member, 'sh', '-c', stop_writes).out[/Final GTID: (\S+)/, 1] }.uniq
    expect([final, differing]).to match([/\A0-1-\d+\z/, []])
    expect(on_replica(await.sub('POSITION', final))[/-?\d+/]).to eq('0')
    on_replica(promote)
    expect([replica_rows, ledger - replica_rows]).to eq([ledger_rows(0), []])

    Lab::Connection.new(replica, replica.address('proxy/0'), user: 'client', password: 'secret', timeout: 30)
      .then do |session|
      session.query("INSERT INTO ledger.entries VALUES ('at the second site')")
      session.close
    end
    # The lab then has the machine's memory and cores to itself.
    client.stop
    lab.power_off(*lab.instances)
    replica.deploy(ops: replica.ops[..-3])
    on_replica('galera-ctl switchover mysql/2')
    on_replica('galera-ctl check-data')
    take_and_verify_replica_backup
  end
end
