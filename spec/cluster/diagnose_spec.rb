# frozen_string_literal: true

require_relative 'support/cluster_helpers'

# Checks each of the agent's probes once, and that diagnosing changes nothing. Variations of a diagnosis belong in
# src/diagnostics/diagnosis/tests/replay.rs, which reads the observations that UPDATE_GOLDEN=1 records here.
RSpec.shared_context 'with a diagnosis' do
  program = '/var/vcap/packages/mariadb-galera/bin/galera-ctl'
  client = 'setpriv --reuid=vcap --regid=vcap --init-groups mariadb --no-defaults --user=vcap ' \
           '--socket=/var/vcap/sys/run/mariadb/mysqld.sock'
  define_method(:ctl) { |instance, *args, **options| lab.exec(instance, program, *args, **options) }
  define_method(:client) { client }
  define_method(:program) { program }

  # Polls `status` until it reports the code. A timeout shows the last status and monit's view of each VM.
  def wait_code(code, from: 0, limit: 90)
    wait("the diagnosis #{code}", limit) { diagnosis(from)['code'] == code }
  rescue Lab::Error => e
    raise Lab::Error, "#{e.message}: #{lab.status.map { |row| row.join(' ') }.join('; ')}\n#{ctl(from, 'status')}"
  end

  # Waits for the code. Returns the exit status and unwrapped text of `diagnose`, and each member's code.
  def wait_diagnosis(code, from: 0, limit: 60)
    wait_code(code, from: from, limit: limit)
    result = ctl(from, 'diagnose', limit: 60)
    document = diagnosis(from)
    [result.status, result.text, document['members'].to_h { |m| [m['name'], m['code']] }]
  end

  def diagnosis(from = 0) = JSON.parse(ctl(from, 'status', '--json').out).fetch('diagnosis')
  def pids = lab.members.map { |i| lab.vm(i).up? && lab.mariadbd(i) }

  def record_observations(name)
    return unless ENV['UPDATE_GOLDEN']

    members = JSON.parse(ctl(0, 'status', '--json').out)['members']
    File.write(File.join(RELEASE_DIR, "spec/golden/observations/#{name}.jsonl"),
               members.map { |member| "#{JSON.dump(member)}\n" }.join)
  end

  # Checks that no mariadbd was started or stopped and no epoch was added, unless the example is tagged :restarts.
  around do |example|
    before = [pids, lab.members.map { |i| member_state(i)['epoch_history']&.size }]
    example.run
    unless example.metadata[:restarts]
      expect([pids, lab.members.map { |i| member_state(i)['epoch_history']&.size }]).to eq(before)
    end
  end
end

RSpec.describe 'galera-ctl diagnose without proxies', type: :cluster do
  ClusterSpec.with_lab(self, 'diag', ops: ClusterSpec::MINIMAL, properties: { 'mariadb.auto_recovery' => 'errand' })
  include_context 'with a diagnosis'

  # Covers: S2, S4
  it 'reads the server settings that keep clients away, and the errand does nothing about them' do
    wait_code('Healthy')
    record_observations('healthy')
    rows(0, "SET GLOBAL read_only = ON, GLOBAL wsrep_provider_options = 'pc.ignore_sb=YES'")
    expect(errand(0).values.map { |r| [r.status, r.out] }).to match([[0, a_string_including('No action')]])
    rows(1, 'SET GLOBAL wsrep_desync = ON')
    rows(2, 'SET GLOBAL wsrep_reject_queries = ALL')
    expect(wait_diagnosis('NoWriter').first(2))
      .to match([12, /read_only is ON.*desynced manually.*queries are rejected.*pc.ignore_sb is enabled/])
    record_observations('settings')
    paste_advice
    rows(0, "SET GLOBAL wsrep_provider_options = 'pc.ignore_sb=NO'")
    wait_code('Healthy')
    rows(2, 'SET GLOBAL wsrep_on = OFF')
    expect(wait_diagnosis('Degraded').first(2)).to match([10, /writes to it are not replicated/])
    paste_advice
    wait_code('Healthy')
  end

  def paste_advice
    diagnosis.dig('advice', 'commands').each do |it|
      expect(lab.exec(it['member'], 'sh', '-c', "/var/vcap/packages/mariadb-galera/bin/#{it['command']}")).to be_ok
    end
  end
end

RSpec.describe 'galera-ctl diagnose', type: :cluster do
  ClusterSpec.with_lab(self, 'diag', ops: ClusterSpec::MINIMAL_WITH_PROXY,
                       properties: { 'mariadb.auto_recovery' => 'errand' })
  include_context 'with a diagnosis'

  # Runs the statement in a session that stays open while the block runs.
  def in_session(instance, statement)
    lab.exec(instance, 'sh', '-c', "((echo \"#{statement};\"; sleep 120) | #{client}) >/dev/null 2>&1 &")
    yield
  ensure
    lab.exec(instance, 'pkill', '-f', '^sleep 120$')
  end

  def write_many(instance, count)
    lab.exec(
      instance, 'sh', '-c',
      "(for n in $(seq #{count}); do echo 'INSERT INTO x.t VALUES ();'; done | #{client} --force) >/dev/null 2>&1 &"
    )
  end

  before do
    lab.sql(0, 'CREATE DATABASE IF NOT EXISTS x; CREATE TABLE IF NOT EXISTS x.t (a INT AUTO_INCREMENT PRIMARY KEY)')
  end

  # Covers: S1, K16
  it 'exits 0 on a healthy cluster from status, diagnose and the errand, with 80-column text or JSON' do
    wait('the cluster to be Healthy') { diagnosis['code'] == 'Healthy' }
    status, = wait_diagnosis('Healthy')
    out = ctl(0, 'diagnose').out
    expect([status, ctl(0, 'status').status, ctl(1, 'diagnose', '--once').status]).to eq([0, 0, 0])
    expect(out.lines.map(&:chomp).select { |l| l.size > 80 }).to eq([])
    expect(out)
      .to include("\nState\n", 'Who has the newest data', 'live SQL', 'every reachable member reaches every other')
    expect(out.lines.last).to eq("Status:   HEALTHY. 3 of 3 members synced; tolerates 1 failure.\n")
    member_row = %r{mysql/1 #{lab.address(1)} z2 (writer|standby) Synced \d+ 0 0 \d+%}
    expect(ctl(0, 'status').text)
      .to match(/\ACluster: galera in mariadb-galera \(MariaDB [\d.]+\), release \S+ Status: HEALTHY.* #{member_row}/)
    results = lab.run_errand('diagnose')
    expect(results.values.map(&:status)).to eq([0, 0, 0]), errand_output(results)
    document = JSON.parse(ctl(2, 'diagnose', '--json').out)
    expect(document.keys)
      .to match_array(%w[schema at observer cluster deployment exit_code overview diagnosis most_advanced connectivity
                         members])
    expect(document.values_at('schema', 'observer', 'exit_code')).to eq([1, 'mysql/2', 0])
    expect(document['connectivity'].size).to eq(6)
  end

  it 'warns only about tables that Galera replicates badly or not at all' do
    expect(warnings.grep(/Tables/)).to eq([])
    parts = 'PARTITION BY HASH (a) PARTITIONS 2'
    supported = ['TABLE a (a INT NOT NULL UNIQUE)', "TABLE b (a INT PRIMARY KEY) #{parts}",
                 'TABLE c (a INT PRIMARY KEY, t TEXT, FULLTEXT (t))',
                 'SEQUENCE d NOCACHE', 'VIEW e AS SELECT 1']
    unsupported = ['TABLE m (a INT) ENGINE=MyISAM', 'TABLE n (a INT) ENGINE=MEMORY',
                   "TABLE o (a INT) ENGINE=Aria #{parts}", 'TABLE p (a INT UNIQUE)', "TABLE q (a INT) #{parts}"]
    without_guards do
      rows(0, "CREATE DATABASE y; USE y; #{(supported + unsupported).map { |it| "CREATE #{it};" }.join}")
    end
    wait_warning('UnsafeTables', /y\.q/)
    expect(warnings).to include(/no primary key: y.p, y.q\. /, /not InnoDB: y.m, y.n, y.o\. /)
  ensure
    without_guards { lab.sql(0, 'DROP DATABASE y') }
  end

  it 'warns when the gcache has wrapped, but not after a short burst' do
    written_bytes = -> { monitoring(1).dig('capacity', 'write_rate', 'bytes') }
    wait('writes to be counted', &written_bytes)
    rows(0, 'CREATE TABLE x.wide (a INT AUTO_INCREMENT PRIMARY KEY, b LONGBLOB)')
    mib = ->(count) { rows(0, "INSERT INTO x.wide (b) VALUES (REPEAT('x', 1 << 20));" * count) }
    mib.call(6)
    wait('the burst to be counted') { written_bytes.call.to_i > 6 << 20 }
    expect(warnings).not_to include(/IstWindowShort/)
    mib.call(11)
    expect(wait_warning('IstWindowShort')).to match(/the gcache holds about \d+ (s|min) of writes/)
  ensure
    lab.sql(0, 'DROP TABLE x.wide')
  end

  it 'measures the durability setting, the write rate and the absence of a member', restarts: true do
    wait_sst_flushed
    wait('the gcache and the write rate to be measured') do
      monitoring(0)['capacity'].then { |it| it['gcache_bytes'] == 16 << 20 && it['write_rate'] }
    end
    rows(1, 'SET GLOBAL innodb_flush_log_at_trx_commit = 2')
    rows(0, 'SET GLOBAL sync_binlog = 0')
    wait_warning('UnsafeSetting', %r{is not 1 on mysql/0(,| and) mysql/1})

    before = log(2, 'mariadb/mariadb.err.log').size
    lab.power_off(2)
    wait_healthy_among([0, 1])
    rows(0, 'INSERT INTO x.t VALUES ()')
    lab.power_on(2)
    wait_healthy
    expect(log(2, 'mariadb/mariadb.err.log')[before..]).to include('IST completed on joiner')
    wait('the length of the absence to be recorded') { monitoring(0).dig('journal_stats', 'longest_peer_absence_secs') }
  ensure
    [0, 1].each { |i| lab.sql(i, 'SET GLOBAL innodb_flush_log_at_trx_commit = 1, sync_binlog = 1') }
  end

  it 'warns about low space for temporary files or logs' do
    tmp, logs = '/var/vcap/data/mariadb/tmp', '/var/vcap/sys/log/mariadb'
    expect(lab.exec(1, 'sh', '-c', "mount -t tmpfs -o size=600m none #{tmp} && chown vcap #{tmp}")).to be_ok
    wait('the warning to be absent') { warnings.grep(/temporary files/).empty? }
    lab.exec(1, 'mount', '-o', 'remount,size=400m', tmp)
    wait_warning('DiskNearlyFull', %r{temporary files: mysql/1\z})
    # Bind-mount the same log files into a directory on a small file system.
    small = "mkdir /tmp/logs; mount -t tmpfs -o size=400m,mode=755 none /tmp/logs; chown vcap /tmp/logs; cd #{logs}; " \
            'for f in *; do if [ -f $f ]; then touch /tmp/logs/$f; mount --bind $f /tmp/logs/$f; fi; done; ' \
            "mount --rbind /tmp/logs #{logs}"
    expect(lab.exec(2, 'sh', '-ec', small)).to be_ok
    wait_warning('DiskNearlyFull', %r{temporary files: .*mysql/2\z})
  ensure
    lab.exec(2, 'umount', '--lazy', logs, '/tmp/logs')
    lab.exec(1, 'umount', '--lazy', tmp)
  end

  # All VMs share the kernel's OOM counter, so two of them get a fake /proc/vmstat.
  it 'warns about an OOM kill only on the member that crashed', restarts: true do
    count = ->(kills) { [1, 2].each { |i| lab.exec(i, 'sh', '-c', "echo 'oom_kill #{kills}' 1<>/tmp/vmstat") } }
    count.call(0)
    [1, 2].each { |i| expect(lab.exec(i, 'mount', '--bind', '/tmp/vmstat', '/proc/vmstat')).to be_ok }
    [1, 2].each { |i| wait('swap usage to be measured') { monitoring(i).dig('host', 'swapped_bytes') } }
    expect(warnings).not_to include(/memory ran out/)
    count.call(1)
    lab.kill(2)
    expect(wait_warning('MemoryLow', /ran out/)).to start_with('mysql/2: memory ran out')
    expect(wait('the agent of mysql/2 to answer') { monitoring(2).dig('journal_stats', 'crashes_last_day') }).to be >= 1
  ensure
    [1, 2].each { |i| lab.exec(i, 'umount', '--lazy', '/proc/vmstat') }
    wait_healthy
  end

  # Fakes /proc/PID/status; nothing is really swapped.
  it 'warns when mariadbd is swapped out' do
    status = "/proc/#{lab.mariadbd(1)}/status"
    fake = "sed 's/^VmSwap:.*/VmSwap: 307200 kB/' #{status} >/tmp/status; chmod 644 /tmp/status; " \
           "mount --bind /tmp/status #{status}"
    expect(lab.exec(1, 'sh', '-ec', fake)).to be_ok
    expect(wait_warning('MemoryLow', /in swap/)).to include('swap: 300 MiB on mysql/1.')
  ensure
    lab.exec(1, 'umount', '--lazy', status)
  end

  it 'warns about clock skew' do
    expect(warnings).not_to include(/ClockSkew/)
    library = Dir['/usr/lib/*/faketime/libfaketime.so.1'].first or raise 'faketime is not installed'
    lab.monit(2, 'stop', 'galera-agent')
    wait('monit to stop the agent') do
      lab.agent(2).process_states['galera-agent'] == 'not monitored' && !lab.exec(2, 'pgrep', '-x', 'galera-agent').ok?
    end
    lab.exec(2, 'env', "LD_PRELOAD=#{library}", 'FAKETIME=+3h', 'FAKETIME_DONT_FAKE_MONOTONIC=1',
             '/var/vcap/jobs/galera-agent/bin/start')
    expect(wait_warning('ClockSkew')).to include('the clock of mysql/2 is about 3 h ahead')
  ensure
    lab.exec(2, '/var/vcap/jobs/galera-agent/bin/stop')
    lab.monit(2, 'start', 'galera-agent')
    wait('the agent to be back') { diagnosis['code'] == 'Healthy' }
  end

  it 'uses color only on a terminal without NO_COLOR, and redraws in place with --watch' do
    on_terminal = lambda do |env, args|
      lab.exec(
        0, 'sh', '-c',
        "TERM=xterm #{env} timeout #{args.include?('--watch') ? 20 : 60} script -qec '#{program} #{args}' /dev/null"
      ).out
    end
    expect(on_terminal.call('', 'diagnose')).to include("\e[1;32m")
    expect(on_terminal.call('NO_COLOR=1', 'diagnose')).not_to include("\e[")
    expect(ctl(0, 'diagnose').out).not_to include("\e[")
    expect(on_terminal.call('', 'status')).to include("\e[1;32mHEALTHY")
    expect(on_terminal.call('NO_COLOR=1', 'status') + ctl(0, 'status').out).not_to include("\e[")
    watched = on_terminal.call('', 'diagnose --watch=1')
    expect(watched.scan("\e[H").size).to be >= 3
    expect(ctl(0, 'diagnose', '--watch=0').to_a).to match(['', a_string_including('1 to 3600 seconds'), 2])
    expect(ctl(0, 'diagnose', '--wach').status).to eq(2)
  end

  # Covers: S9, S14
  it 'reports a member under a global read lock as desynced, and as behind after one commit' do
    in_session(2, 'FLUSH TABLES WITH READ LOCK') do
      wait('the lock') { wsrep(2, 'desync_count') == '1' }
      rows(0, 'INSERT INTO x.t VALUES ()')
      wait('the check for readers to fail', 15) { http(2, '/?current', auth: false) == [503, 'behind'] }
      # These writes pass the appliers and the limit of flow control.
      rows(0, 'INSERT INTO x.t VALUES ();' * 300)
      expect(wsrep(2, 'local_recv_queue').to_i).to be > 100
      status, text, codes = wait_diagnosis('Degraded')
      expect([status, codes['mysql/2'], text]).to match([10, 'Donor', a_string_matching(/FLUSH TABLES WITH READ LOCK/)])
    end
    wait_healthy
  end

  # Covers: S2, S10, S14
  it 'names the slow member that causes flow control, confirmed by two polls' do
    lab.sql(2,
            "SET GLOBAL slave_run_triggers_for_rbr='YES'; SET SESSION wsrep_on=OFF; " \
            'CREATE TRIGGER x.slow BEFORE INSERT ON x.t FOR EACH ROW SET @a=SLEEP(0.3)')
    # Even on a busy machine these writes outpace the trigger and outlast the diagnosis.
    write_many(0, 400)
    wait('flow control') { wsrep(2, 'flow_control_requested') == 'true' }
    result = ctl(0, 'diagnose')
    # If the first poll fell between two pauses, the diagnosis is the same but unconfirmed, so run it again.
    result = ctl(0, 'diagnose') if result.status == 10 && result.text.include?('s earlier the diagnosis was')
    evidence = /two polls, [5-9] s apart.*paused for (\d\d|100) %/
    expect([result.status, result.text])
      .to match([10, a_string_matching(%r{WritesStalled.*paused by flow control from mysql/2.*#{evidence}})])
  ensure
    # Replicated, because the busy applier would abort a local DROP TRIGGER with error 1317.
    rows(2, "SET GLOBAL slave_run_triggers_for_rbr='NO'; DROP TRIGGER IF EXISTS x.slow")
    wait('the receive queue to empty') { wsrep(2, 'local_recv_queue') == '0' }
    wait_no_differences
  end

  # Covers: S1, S5, S7, S8
  it "gets a member's status through a peer when only the observer cannot reach it" do
    lab.cut_link(0, 2)
    wait('mysql/0 not to reach mysql/2') { warnings.any?(/NetworkFault: reachable from peers/) }
    status, text, codes = wait_diagnosis('Healthy')
    expect([status, codes['mysql/2'], text])
      .to match([0, 'NetworkFault', a_string_including('This VM -> mysql/2: not reachable; status relayed by mysql/1')])
    expect(ctl(1, 'diagnose').text).not_to include('relayed by')
  ensure
    lab.heal
    wait_healthy
  end

  # Covers: S1, S8, S11
  it 'knows that the database runs when one agent is down, and claims nothing when all agents are down' do
    lab.monit(2, 'stop', 'galera-agent')
    wait('the agent of mysql/2 to exit') { !lab.exec(2, 'pgrep', '-x', 'galera-agent').ok? }
    expect(wait_diagnosis('Degraded').first(2)).to match([10, a_string_including('only the agent of mysql/2')])
    lab.members.each { |i| lab.monit(i, 'stop', 'galera-agent') }
    wait('all agents to be down') { lab.members.none? { |i| lab.exec(i, 'pgrep', '-x', 'galera-agent').ok? } }
    expect(wait_diagnosis('NoAgentReachable').first(2))
      .to match([13, a_string_including('the database state is unknown')])
    expect(lab.run_errand('diagnose', instance: 1).values.first.status).to eq(13)
  ensure
    lab.members.each { |i| lab.monit(i, 'start', 'galera-agent') }
    wait_code('Healthy')
  end

  # Covers: G4, G5, G15, G6
  it 'prints the state and the seqno, also after a crash without a supervisor', restarts: true do
    print = ->(command) { ctl(1, command).then { |r| [r.status, r.out.chomp, r.err.chomp] } }
    expect(%w[state seqno].map(&print)).to match([[0, 'running', ''], [0, a_string_matching(/\A[1-9]\d*\z/), '']])

    # After a crash without a supervisor, the seqno is recovered from InnoDB.
    lab.monit(1, 'unmonitor', 'mariadb')
    lab.exec(1, 'pkill', '-KILL', '-x', 'galera-start')
    last = wsrep(1, 'last_committed').to_i
    lab.kill(1)
    wait('mariadbd to exit') { lab.mariadbd(1).nil? }
    expect(grastate(1)['seqno']).to eq('-1')
    expect(print.call('state')).to eq([0, 'stopped', ''])
    number = print.call('seqno')
    expect(number).to match([0, a_string_matching(/\A\d+\z/), ''])
    expect(number[1].to_i).to be_between(last - 2, last)
  ensure
    lab.monit(1, 'start', 'mariadb')
    wait_healthy
  end

  # Covers: K7, G2
  it 'reads the positions and views of crashed members, and recommends the errand', restarts: true do
    lab.monit(2, 'unmonitor', 'mariadb')
    lab.kill(2)
    wait('mysql/2 to leave the view') { wsrep(0, 'cluster_size') == '2' }
    expect(lab.sql(0, 'INSERT INTO x.t VALUES ()')).to be_ok
    wait('both members to persist the view of two') { [0, 1].all? { |i| persisted_view_size(i) == 2 } }
    total_outage
    status, text, codes = wait_diagnosis('NoQuorum')
    lag = %r{behind, in transactions: mysql/2 by \d+}i
    expect([status, codes['mysql/2'], text])
      .to match([
        11, 'MemberDown',
        a_string_matching(%r{#{lag}.*Run the errand: mysql/[01] is bootstrapped.*bosh run-errand bootstrap }i)
      ])
    expect(ctl(0, 'diagnose').out).to match(%r{^ +bosh run-errand bootstrap --instance mysql/[01]$})
    record_observations('crashed')
    expect(errand(0).values.map(&:status)).to eq([0])
    wait_healthy
  end

  # Covers: Q11
  it 'changes nothing in galera-ctl rejoin on a healthy member, or if the given position is not its own' do
    expect(ctl(1, 'rejoin')).to have_attributes(status: 0, out: include('there is nothing to rejoin'))
    refused = ctl(1, 'rejoin', '--abandon-data=746e46f3-8f76-11e7-9c1c-a220eabab4ba:1')
    expect([refused.status, refused.text])
      .to match([3, a_string_matching(%r{Refused: mysql/1 is at .*meant for another member})])
  end
end
