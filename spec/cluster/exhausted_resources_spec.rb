# frozen_string_literal: true

require_relative 'support/backup_helpers'
require_relative '../../ci/lab.d/connection'

RSpec.describe 'a cluster that runs out of disk space or connections', type: :cluster do
  include BackupHelpers
  # A mariadbd that waits for disk space does not exit after SIGTERM. The short drain timeout has it killed sooner.
  # The gcache holds all that the examples write, because a disk has no room for an overflow page of 128 MiB.
  properties = { 'binlog.max_disk_percent' => 5, 'max_connections' => 20,
                 'stall_timeout_overrides.drain' => '20s',
                 'drain.grace' => '1s', 'stalled_member_timeout' => 'never', 'gcache_size' => '32M',
                 'stall_timeout_overrides.join' => "#{30 * Lab::TIMEOUT_FACTOR}s",
                 'seeded_users' => { 'app' => { 'role' => 'admin', 'password' => 'app' } } }
  ClusterSpec.with_lab(self, 'exhaust', ops: BackupHelpers::OPS_WITH_PROXY, disk: 499,
                                        properties: properties.transform_keys { |name| "mariadb.#{name}" }
                                          .merge('backup.schedule' => '', 'backup.verify_schedule' => ''))

  def binlog_mib(instance)
    Dir[lab.vm(instance).path(data_path(instance, 'mysql-bin.0*'))].sum { |file| File.size?(file).to_i } >> 20
  end

  def status_text = ctl(0, 'status').out.split.join(' ')

  # Each statement adds about twice `bytes` to the binary logs, and nothing to the table.
  def rewrite_row(bytes) = "UPDATE ledger.filler SET content = REPEAT('#{SecureRandom.hex(5)}', #{bytes / 10})"

  before do
    write(0, "before the example #{SecureRandom.hex(4)}")
    rows(0,
         'CREATE TABLE IF NOT EXISTS ledger.filler (id INT PRIMARY KEY, content LONGBLOB) IGNORE SELECT 1 AS id, ' \
         "'' AS content")
    # Start well below the size limit, or the supervisor would free space in the examples that fill the disks.
    lab.members.each { |i| rows(i, 'PURGE BINARY LOGS BEFORE NOW() + INTERVAL 1 DAY') }
  end

  # Leaves each member the given KiB, and commits on mysql/0 until writes hang. Adds the acknowledged writes to the
  # ledger.
  def fill_disks_with_binlogs(free_kib)
    %w[filler second-filler].each do |file|
      lab.members.zip(free_kib) do |i, kib|
        expect(lab.exec(i, 'sh', '-c',
                        'sync -f /var/vcap/store; fallocate -l $(($(df -k --output=avail /var/vcap/store | tail -1) ' \
                        "- #{kib}))K /var/vcap/store/#{file}")).to be_ok
      end
      wait('the reserves to be released') { lab.members.all? { |i| log(i).include?('disk_reserve.released') } }
    end
    notes = Array.new(200) { |n| "filling #{SecureRandom.hex(4)} #{n}" }
    script = notes.map do |note|
      "BEGIN; #{rewrite_row(15_000)}; INSERT INTO ledger.entries VALUES ('#{note}'); COMMIT; SELECT '#{note}';\n"
    end
    writer = Thread.new { lab.exec(0, *Lab::SOCKET_CLIENT, '--unbuffered', stdin: script.join, limit: 600) }
    wait('all members to wait for disk space') do
      lab.members.all? { |i| monitoring(i).dig('host', 'datadir_write_error') }
    end
    lab.exec(0, 'pkill', '-x', 'mariadb')
    ledger.concat(writer.value.out.lines(chomp: true))
  end

  it 'purges the oldest binary logs beyond the size limit' do
    rows(0, Array.new(35) { rewrite_row(500_000) }.join(';'))
    wait('every member to purge binary logs') do
      lab.members.all? { |i| binlog_mib(i).between?(17, 23) && log(i).include?('binlog.purged') }
    end
  end

  it 'disconnects a replica that keeps the oldest binary log, but not one that has caught up' do
    read = 'timeout 200 mariadb-binlog --no-defaults -R -h 127.0.0.1 -uapp -papp --stop-never --raw'
    file = value(0, 'SHOW MASTER STATUS')
    readers = ["#{read.delete_suffix(' --raw')} --stop-never-slave-server-id=77 #{file} | sleep 200",
               "cd $(mktemp -d) && #{read} --stop-never-slave-server-id=78 #{file}"]
    sessions = -> { rows(0, "SELECT ID FROM information_schema.PROCESSLIST WHERE COMMAND = 'Binlog Dump' ORDER BY ID") }
    readers.each_with_index do |reader, index|
      lab.exec(0, 'sh', '-c', "(#{reader}) >/dev/null 2>&1 </dev/null &")
      wait('the replica to connect') { sessions.call.size > index }
    end
    caught_up = sessions.call.last
    rows(0, Array.new(45) { rewrite_row(500_000) }.join(';'))
    wait('mysql/0 to purge binary logs') { binlog_mib(0) <= 23 }
    expect(sessions.call).to eq([caught_up])
    expect(ctl(0, 'events').text).to include('disconnected the replica app@')
  ensure
    lab.sql(0, 'KILL USER app')
  end

  it 'gets a deploy with larger disks through while all disks are full and their reserves are used up' do
    rows(0, rewrite_row(10))
    # mysql/0 acknowledges commits that the others have no space to apply, and is stopped first.
    fill_disks_with_binlogs([500, 300, 300])
    expect(wsrep(0, 'last_committed').to_i).to be > wsrep(2, 'last_committed').to_i
    lab.deploy(disk: 900)
    expect(log(0, 'mariadb/post-start.stdout.log'))
      .to include('members whose persistent disk is full (mysql/1, mysql/2)')
    wait_healthy
    write(2, 'on the larger disks')
    expect_nothing_lost
    expect(lab.members.flat_map { |i| monitoring(i)['quarantined_dirs'] }).to eq([])
  end

  # Takes every connection of every member, and each one that becomes free, while the block runs. The user is an
  # administrator, and so also takes the one connection that MariaDB reserves.
  def with_leaking_clients
    stopping, held = false, []
    lab.client_namespace
    leaks = lab.members.map do |i|
      Thread.new(lab.address(i)) do |address|
        until stopping
          begin
            held << Lab::Connection.new(lab, address, user: 'app', password: 'app', timeout: 5, connect_timeout: 1)
          rescue Lab::Connection::Lost
            sleep 0.02
          end
        end
      end
    end
    wait('all connections to be taken') do
      lab.members.all? { |i| observation(i).dig('sql', 'type') == 'too_many_connections' }
    end
    yield
  ensure
    stopping = true
    leaks&.each(&:join)
    held.each(&:close)
  end

  it 'lets operators, a backup and a deploy connect while clients take every connection' do
    runbook_client = File.read(File.join(
                                 RELEASE_DIR, 'src/guide/troubleshooting/clients-cannot-connect.md'
                               ))[/^ +(runuser .*mysqld\.admin\.cnf)$/, 1].split
    query = "DO SLEEP(1); SELECT @@port; SHOW GLOBAL STATUS LIKE 'Threads_connected'"
    earlier_lines = lab.members.flat_map { |i| log(i).lines }
    with_leaking_clients do
      operators = Array.new(3) { Thread.new { lab.exec(0, *runbook_client, '-Ne', query) } }
      # MariaDB also counts a connection while it refuses that connection.
      expect(operators.map { |operator| operator.value.out.split })
        .to all(match(['3306', 'Threads_connected', /\A2[0-2]\z/]))
      expect(status_text).to include('TooManyConnections')
      take_backup(2)
      lab.exec(1, 'sh', '-c', "echo 10.6.1-MariaDB >#{upgrade_info_file}")
      lab.deploy(properties: lab.properties.merge('mariadb.max_connections' => 25))
    end
    expect(log(1, 'mariadb/mariadb-upgrade.log')).to include('Phase')
    new_lines = lab.members.flat_map { |i| log(i).lines } - earlier_lines
    expect(new_lines.grep(/Too many connections|upgrade\.failed/).join).to eq('')
    expect_nothing_lost
  end
end
