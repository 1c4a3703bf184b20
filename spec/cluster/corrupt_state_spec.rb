# frozen_string_literal: true

require_relative 'support/cluster_helpers'

RSpec.describe 'corrupt and misleading on-disk state', type: :cluster do
  ClusterSpec.with_lab(self, 'damage', ops: ClusterSpec::MINIMAL_WITH_PROXY)

  after do |example|
    next if example.exception

    lab.power_on(*lab.instances)
    start_all
    wait_healthy(limit: 200)
    expect_nothing_lost
    expect(state_uuid).to eq(@state_uuid), 'the state UUID changed'
  end

  before do
    # A recovery ends with a test write, which only one member might have if all were killed now.
    wait('all fences to be released') { lab.members.none? { |i| supervisor(i)&.dig('fence') } }
    write(0, "before #{SecureRandom.hex(4)}")
    # Wait until all have applied the write, so that none is still in its DDL with a zeroed grastate.dat.
    expect_nothing_lost
    @state_uuid = state_uuid
  end

  def state_uuid
    value(
      0, "SELECT VARIABLE_VALUE FROM information_schema.GLOBAL_STATUS WHERE VARIABLE_NAME = 'wsrep_cluster_state_uuid'"
    )
  end

  def run_bootstrap(instance, *options) = lab.exec(instance, '/var/vcap/jobs/bootstrap/bin/run', *options)

  # Kills the members while they copy rows for an ALTER TABLE. Galera keeps grastate.dat zeroed during DDL.
  def kill_during_ddl(instances)
    rows(0, 'CREATE OR REPLACE TABLE ledger.slow (a INT PRIMARY KEY, b CHAR(20))')
    rows(0, "INSERT INTO ledger.slow SELECT seq, 'x' FROM ledger.seq_1_to_3000")
    # The check costs each member about ten seconds of CPU time.
    slow_alter = "ALTER TABLE ledger.slow ADD CHECK (SHA2(REPEAT(b, 1000000), 512) <> ''), ALGORITHM = COPY"
    alter = Thread.new { lab.sql(0, slow_alter, limit: 120) }
    wait('the copy to begin') do
      instances.all? { |i| lab.persistent_client(i).query('SHOW PROCESSLIST').join.include?('copy to tmp table') }
    end
    expect(instances.map { |i| grastate(i)['uuid'] }).to all(eq('00000000-0000-0000-0000-000000000000'))
    lab.kill_together(*instances)
    alter.join
  end

  it 'repeats an SST that was not flushed before a power loss, and does not bootstrap from that member' do
    write(0, 'before the copy')
    # An SST is flushed almost at once, so edit the member state to record an unflushed SST from an earlier boot.
    mark_sst_unflushed = lambda do
      lab.vm(0).with_disk do |disk|
        file = "#{disk}/mariadb/galera/member-state.json"
        state = JSON.parse(File.read(file))
        state['content']['data']['unsynced_sst'] = { in_boot: SecureRandom.uuid }
        File.write(file, JSON.dump(state))
      end
    end
    sst_count = -> { log(0, 'mariadb/mariadb.err.log').scan('SST completed on joiner').size }
    before = sst_count.call
    lab.power_off(0)
    mark_sst_unflushed.call
    lab.power_on(0)
    wait_healthy
    expect(log(0)).to include('its files may be torn')
    expect(sst_count.call).to eq(before + 1)
    wait_sst_flushed
    lab.power_off(*lab.instances)
    mark_sst_unflushed.call
    remove_saved_views
    lab.power_on(*lab.instances)
    wait_healthy
    # With equal positions, mysql/0 would otherwise be chosen.
    expect(epoch_history(1).last.first).to eq('mysql/1')
    expect(sst_count.call).to eq(before + 2)
    expect_nothing_lost
  end

  it 'recreates torn non-transactional system tables in the upgrade step, empty and on that member only' do
    # After an SST in an earlier example, a member may be healthy while its upgrade still recreates these tables.
    wait('earlier upgrades to finish') { lab.members.all? { |i| supervisor(i)['pending_post_sync'].nil? } }
    topics = value(0, 'SELECT COUNT(*) FROM mysql.help_topic')
    lab.monit(1, 'unmonitor', 'mariadb')
    lab.exec(1, 'pkill', '-KILL', '^(mariadbd|galera-start)$')
    torn = ': >help_topic.MAI; : >help_relation.frm; head -c 8192 /dev/zero >column_stats.MAI'
    expect(lab.exec(1, 'sh', '-ec', "cd #{data_path(1)}/mysql; #{torn}; echo 10.6.1-MariaDB >#{upgrade_info_file}"))
      .to be_ok
    lab.monit(1, 'start', 'mariadb')
    wait_healthy
    wait('the upgrade to finish') { supervisor(1)['pending_post_sync'].nil? }
    expect(log(1)).to match(/upgrade.corrupt_tables_dropped .*dropped="column_stats, help_relation, help_topic"/)
    expect(rows(1, 'CHECK TABLE mysql.help_topic, mysql.help_relation, mysql.column_stats').map(&:last))
      .to all(eq('OK'))
    expect(value(0, 'SELECT COUNT(*) FROM mysql.help_topic')).to eq(topics)
  end

  it 'never bootstraps the nil UUID after all members crash in an ALTER TABLE; a forced bootstrap loses nothing' do
    lab.members.each { |i| lab.monit(i, 'unmonitor', 'mariadb') }
    kill_during_ddl(lab.members)
    start_all
    lab.members.each do |i|
      wait_detail(
        i, /grastate.dat has no state UUID.*the storage engine is at #{@state_uuid}:\d+.*galera-ctl bootstrap mysql\/\d/
      )
    end
    expect(lab.members.map { |i| lab.mariadbd(i) }).to eq([nil, nil, nil])
    status = ctl(0, 'status', '--json')
    expect([status.status, *JSON.parse(status.out)['diagnosis'].values_at('code', 'message')])
      .to match([12, 'BootstrapUnsafe', /the position of .* is unknown/])
    node = supervisor(0)['detail'][%r{galera-ctl bootstrap (mysql/\d)}, 1]
    accept = supervisor(0)['detail'].scan(/--accept-missing mysql\/\d/).flat_map(&:split)
    forced = run_bootstrap(0, node, *accept)
    expect([forced.status, forced.text])
      .to match([0, a_string_including('Recovered:', 'a write was seen on each')]), forced.to_s
  end

  # Galera writes grastate.dat before InnoDB shuts down, so InnoDB may not have flushed everything up to that seqno.
  it 'uses the recovered position and resets grastate.dat when a shutdown is killed after writing that file' do
    last_seqno = Integer(wsrep(1, 'last_committed'))
    lab.monit(1, 'unmonitor', 'mariadb')
    lab.exec(1, 'pkill', '-KILL', 'galera-start|mariadbd')
    wait('mariadbd to exit') { lab.mariadbd(1).nil? }
    lab.exec(1, 'sed', '-i', "s/^seqno: .*/seqno:   #{last_seqno + 500}/", '/var/vcap/store/mariadb/data/grastate.dat')
    lab.start(1)
    wait_healthy
    found = log(1).lines.grep(/position\.(regressed|found)/).last(2)
    expect(found).to match([/position.regressed .*previous=\S+:#{last_seqno + 500}/, /position.found .*\(recovered\)/])
    expect(log(1, 'mariadb/mariadb.err.log').lines.grep(/Found saved state/).last).to include(':-1,')
  end

  it 'rejoins automatically by SST when one member crashes in an ALTER TABLE' do
    kill_during_ddl(['mysql/2'])
    wait_healthy
    expect(log(2)).to include('the exact position is unknown, but the cluster has all commits up to')
  end

  { 'missing' => 'rm -f', 'empty' => 'truncate -s 0', 'garbage' => 'dd if=/dev/urandom bs=90 count=1 status=none of=' }
    .each do |what, command|
    it "keeps the state UUID and rejoins by SST when grastate.dat is #{what} on one member after a crash of all" do
      crash_all
      remove_saved_views
      lab.exec(
        1, 'sh', '-c',
        what == 'garbage' ? "#{command}#{data_path(1, 'grastate.dat')}" : "#{command} #{data_path(1, 'grastate.dat')}"
      )
      start_all
      wait_healthy
      expect(epoch_history(0).last).to match([%r{mysql/[02]}, 'EveryMemberSeen'])
    end
  end

  it 'requires a forced bootstrap, which keeps the state UUID, when grastate.dat is unusable on all members' do
    crash_all
    remove_saved_views
    remove_data_files(0, 'grastate.dat')
    lab.exec(1, 'truncate', '-s', '0', data_path(1, 'grastate.dat'))
    lab.exec(2, 'dd', 'if=/dev/urandom', 'bs=90', 'count=1', 'status=none', "of=#{data_path(2, 'grastate.dat')}")
    start_all
    wait_detail('mysql/0', %r{galera-ctl bootstrap mysql/0})
    sleep 2
    expect(lab.members.map { |i| lab.mariadbd(i) }).to eq([nil, nil, nil])
    refused = run_bootstrap(1)
    expect([refused.status, refused.text])
      .to match([3,
                 a_string_including('the most advanced member cannot be bootstrapped automatically',
                                    'galera-ctl bootstrap mysql/0')])
    forced = run_bootstrap(1, 'mysql/0')
    expect([forced.status, forced.text])
      .to match([0, a_string_including('Recovered: mysql/0 was bootstrapped', 'a write was seen on each')]), forced.to_s
  end

  it 'recovers when a failed manual join has reset the seqno of a clean grastate.dat to -1' do
    lab.stop
    expect(grastate(1)['seqno']).to match(/\A\d+\z/)
    lab.exec(1, 'sh', '-c', "setpriv --reuid=vcap --regid=vcap --init-groups #{lab.series.program('mariadbd')} " \
                            '--defaults-file=/var/vcap/jobs/mariadb/config/my.cnf >/dev/null 2>&1', limit: 90)
    expect(grastate(1)['seqno']).to eq('-1')
    lab.start(nil, await: false)
  end

  # Covers: K17
  it 'starts despite an empty or truncated gvwstate.dat' do
    crash_all
    lab.exec(0, 'truncate', '-s', '0', data_path(0, 'gvwstate.dat'))
    lab.exec(1, 'truncate', '-s', '80', data_path(1, 'gvwstate.dat'))
    start_all
    wait_healthy
  end

  it 'does not bootstrap while one member state file is truncated, and reports why' do
    crash_all
    remove_saved_views
    kept = lab.exec(1, 'cat', '/var/vcap/store/mariadb/galera/member-state.json').out
    lab.exec(1, 'truncate', '-s', '40', '/var/vcap/store/mariadb/galera/member-state.json')
    start_all
    wait_detail('mysql/0', /its member state is unreadable/)
    sleep 2
    expect(lab.members.map { |i| lab.mariadbd(i) }).to eq([nil, nil, nil])
    lab.exec(1, 'sh', '-c', 'cat > /var/vcap/store/mariadb/galera/member-state.json', stdin: kept)
  end

  # Starts the supervisor and mariadbd under faketime, and waits for a healthy cluster.
  def start_with_clock_offset(instance, offset)
    library = Dir['/usr/lib/*/faketime/libfaketime.so.1'].first or raise 'faketime is not installed'
    shifted = ["LD_PRELOAD=#{library}", "FAKETIME=#{offset}"]
    # mariadbd does not inherit the supervisor's environment.
    with_program_wrapper(instance, 'mariadbd', "export #{shifted.join(' ')}") do
      started = lab.exec(instance, 'env', *shifted, '/var/vcap/jobs/mariadb/bin/start')
      expect(started).to be_ok, started.to_s
      wait_healthy
    end
  end

  it 'bootstraps only through the errand when all member state files are lost' do
    crash_all
    remove_saved_views
    lab.members.each { |i| lab.exec(i, 'rm', '/var/vcap/store/mariadb/galera/member-state.json') }
    start_all
    wait_detail('mysql/0',
                /has data but no epoch history.*bosh run-errand bootstrap --instance mysql.\d \(EveryMemberSeen/)
    sleep 2
    expect(lab.members.map { |i| lab.mariadbd(i) }).to eq([nil, nil, nil])
    results = errand
    expect(results.values.map(&:status)).to eq([0, 0, 0]), errand_output(results)
  end

  it 'recovers when the clock of one member jumps forward or back' do
    ['+40d', '-40d'].each do |offset|
      lab.monit(1, 'unmonitor', 'mariadb')
      # BOSH unmonitors every job on a VM that it drains.
      lab.drain(1)
      lab.monit(1, 'start', 'galera-agent')
      start_with_clock_offset(1, offset)
      expect(log(1).lines.last).not_to start_with(Time.now.utc.strftime('%Y-%m-%d')), 'the clock did not jump'
      crash_all
      remove_saved_views
      start_all([0, 2])
      start_with_clock_offset(1, offset)
      expect_nothing_lost
    end
  end

  # Covers: T11
  it 'recovers the position when the binary log ends in a torn event, and ignores a stray tc.log' do
    crash_all
    damage = 'cd /var/vcap/store/mariadb/data; head -c 100 /dev/urandom >>"$(tail -1 mysql-bin.index)"; : >tc.log'
    expect(lab.exec(2, 'sh', '-ec', damage)).to be_ok
    start_all
    wait_healthy
    expect(lab.exec(2, 'rm', '/var/vcap/store/mariadb/data/tc.log')).to be_ok
  end

  # Covers: T1
  it 'keeps reporting a failed position recovery during retries, so that peers do not wait for each attempt' do
    tablespace = '/var/vcap/store/mariadb/data/ibdata1'
    lab.exec(2, 'chmod', '0', tablespace)
    lab.kill(2)
    retrying = Lab.wait('position recovery to be retried', 90, pause: 0.01) do
      supervisor(2)&.then do |status|
        status if status['phase'] == 'recovering_position' && status['position_recovery_failures'].positive?
      end
    end
    expect(retrying.dig('offline_position', 'reason')).to eq('recovery_failed')
  ensure
    lab.exec(2, 'chmod', '660', tablespace)
  end

  it 'does not repair a stored view far ahead of the position: the member crash-loops until its data is abandoned' do
    kill_with_view_ahead(2, 2)
    write(0, 'mysql/2 does not have this')
    lab.monit(2, 'start', 'mariadb')
    wait('diagnose to report the crash loop') do
      ctl(0, 'diagnose').text.then do |output|
        output.include?('mysql/2: MemberCrashLoop') && output.include?('galera-ctl rejoin')
      end
    end
    expect(log(2)).not_to include('view.reset')
    # galera-start exits after each crash until monit restarts it, so retry these commands.
    wait('rejoin to report the crash loop') { ctl(2, 'rejoin').text.include?('crashes at every start') }
    wait('the data to be abandoned') { ctl(2, 'rejoin', '--abandon-data', limit: 120).ok? }
    expect(supervisor(2).dig('offline_position', 'type'))
      .to eq('unknown'), 'the supervisor still reports the position of the abandoned data'
  end

  # Covers: B6
  it 'reports a full disk on one member while the others serve, and rejoins once there is space' do
    lab.stop(2)
    # Data quarantined by earlier examples would fill the small disk at once.
    lab.exec(2, 'sh', '-c', 'rm -rf /var/vcap/store/mariadb/data.*')
    lab.exec(2, 'sh', '-c',
             'cp -a /var/vcap/store /tmp/store && mount -t tmpfs -o size=400m tmpfs /var/vcap/store && cp -a ' \
             '/tmp/store/. /var/vcap/store && rm -rf /tmp/store')
    lab.start(2, await: false)
    wait_healthy
    lab.monit(2, 'unmonitor', 'mariadb')
    lab.exec(2, 'pkill', '-KILL', '-x', 'mariadbd')
    wait('the supervisor to exit') { supervisor(2).nil? }
    lab.exec(2, 'rm', '-f', '/var/vcap/store/mariadb/galera/disk-reserve')
    lab.exec(2, 'dd', 'if=/dev/zero', 'of=/var/vcap/store/full', 'bs=1M', limit: 60)
    write(0, 'while the disk of mysql/2 is full')
    lab.monit(2, 'start', 'mariadb')
    # The recovery opens a new binary log, so MariaDB waits for space instead of failing.
    wait('position recovery to start') { supervisor(2)&.dig('phase') == 'recovering_position' }
    wait('status to report the full disk') { ctl(0, 'status').text.include?('mysql/2: DiskFull') }
    expect([0, 1].all? { |i| synced?(i) }).to be(true)
    write(1, 'still, and again')
    expect(synced?(2)).to be_falsey
    lab.exec(2, 'rm', '/var/vcap/store/full')
    lab.monit(2, 'start', 'mariadb')
    wait_healthy(limit: 200)
    expect_nothing_lost
    # Move the data back to the persistent disk for later examples.
    lab.stop(2)
    lab.exec(2, 'sh', '-c',
             'cp -a /var/vcap/store /tmp/store && umount /var/vcap/store && rm -rf /var/vcap/store/* && cp -a ' \
             '/tmp/store/. /var/vcap/store && rm -rf /tmp/store')
    lab.start(2, await: false)
  end
end
