# frozen_string_literal: true

require_relative 'support/cluster_helpers'

# Injects faults into real members, and checks the diagnosis code, message and exit status, and that no unsafe action
# follows. mysql/2 has its own loop-mounted file system, so that its disk can be slowed down.
RSpec.describe 'fault diagnosis', type: :cluster do
  ClusterSpec.with_lab(self, 'faults', rebuild_on_failure: false, ops: ClusterSpec::MINIMAL_WITH_PROXY,
                                      properties: { 'mariadb.auto_recovery' => 'errand',
                                                    'mariadb.stall_timeout_overrides.join' => '30s',
                                                    'mariadb.stalled_member_timeout' => 'never' })

  def client
    'setpriv --reuid=vcap --regid=vcap --init-groups mariadb --no-defaults --user=vcap ' \
    '--socket=/var/vcap/sys/run/mariadb/mysqld.sock'
  end

  let(:store) { '/var/vcap/store' }

  def diagnosis(from = 0) = JSON.parse(ctl(from, 'status', '--json').out).fetch('diagnosis')
  def pids = lab.members.map { |i| lab.vm(i).up? && lab.mariadbd(i) }
  def epoch_counts = lab.members.map { |i| member_state(i)['epoch_history']&.size }

  # Polls until one diagnosis has these cluster, member and warning codes, the next `diagnose` prints these messages,
  # and the next `status` prints the `screen` patterns and exits with this status.
  def expect_diagnosis(code, status, members = {}, messages: [], screen: [], warnings: [], from: 0, limit: 60)
    report, found, result, missing = nil
    begin
      wait('the diagnosis', limit) do
        report = diagnosis(from)
        found = [report['code'], *report['members'].map { |m| m.values_at('name', 'code') },
                 *report['warnings'].map { |w| w['code'] }]
        next unless ([code, *members.to_a, *warnings] - found).empty?

        details = messages.empty? ? '' : ctl(from, 'diagnose', '--once').text
        result = ctl(from, 'status')
        missing = messages.reject { |w| details[w] } + screen.reject { |w| result.text[w] }
        result.status == status && missing.empty?
      end
    rescue Lab::Error
      raise "#{limit} s without #{code} #{members} #{warnings} #{missing}; last was #{found}, #{result&.status}:\n" \
            "#{ctl(from, 'diagnose').out}#{result&.out}"
    end
    report
  end

  # Checks that no mariadbd was started or stopped (unless tagged :restarts) and no epoch was added (unless tagged
  # :bootstraps).
  around do |example|
    before = [pids, epoch_counts]
    example.run
    now = [example.metadata[:restarts] ? before.first : pids,
           example.metadata[:bootstraps] ? before.last : epoch_counts]
    expect(now).to eq(before) unless example.exception
  end

  # After a failure, repair the cluster for the following examples.
  after do |example|
    next unless example.exception

    lab.members.each { |i| lab.exec(i, 'sh', '-c', 'pkill -x socat; nft "add table inet sst; delete table inet sst"') }
    heal_group
    # An inconsistent member waits for an operator.
    diagnosis['members'].each do |m|
      ctl(m['name'], 'rejoin', '--abandon-data', '--delete') if m['code'] == 'Inconsistent'
    end
    reset_cluster
  end

  before(:context) { rows(0, 'CREATE DATABASE x; CREATE TABLE x.t (a INT AUTO_INCREMENT PRIMARY KEY, b INT)') }

  # Runs a script that freezes the file system. Writers to a frozen file system cannot be killed, so a guard thaws it
  # within two minutes even if this process dies.
  def with_freeze_script(instance, freeze_script)
    reader, writer = IO.pipe
    script = "trap 'fsfreeze -u /var/vcap/store 2>/dev/null' EXIT; #{freeze_script}"
    guard = Process.spawn('nsenter', '-t', lab.vm(instance).init_pid, '-m', 'timeout', '-s', 'INT', '120', 'bash', '-c',
                          script, in: reader, pgroup: true)
    reader.close
    yield
  ensure
    writer&.close
    Process.wait(guard) if guard
  end

  def hanging_disk(instance, &) = with_freeze_script(instance, 'fsfreeze -f /var/vcap/store && cat', &)

  # Freezes the file system for four seconds at a time, so that every write is delayed.
  def slow_disk(instance, &)
    with_freeze_script(instance,
                       'while fsfreeze -f /var/vcap/store; do read -t 4; [ $? -gt 128 ] || exit; ' \
                       'fsfreeze -u /var/vcap/store; sleep 0.2; done',
                       &)
  end

  def write_many(instance, count)
    lab.exec(
      instance, 'sh', '-c',
      "(for n in $(seq #{count}); do echo 'INSERT INTO x.t (b) VALUES (1);'; done | #{client}) >/dev/null 2>&1 &"
    )
  end

  # Blocks Galera traffic between two members. Their agents stay connected.
  def cut_group(at, from)
    table = 'add table inet group; add chain inet group in { type filter hook input priority 0; }; '
    rules = %w[dport sport]
      .map { |port| "add rule inet group in ip saddr #{lab.address(from)} tcp #{port} 4567 drop" }.join('; ')
    expect(lab.exec(at, 'nft', table + rules)).to be_ok
  end

  def heal_group
    lab.members.each { |i| lab.exec(i, 'nft', 'add table inet group; delete table inet group') if lab.vm(i).up? }
    lab.heal
  end

  it 'warns about a slow disk' do
    slow_disk(2) do
      expect_diagnosis('Healthy', 0, warnings: %w[MemberTooSlow],
                       messages: [%r{MemberTooSlow: slow write and fsync: mysql/2 took \d{4,} ms}])
    end
    wait('the receive queue to empty') { wsrep(2, 'local_recv_queue') == '0' && diagnosis['code'] == 'Healthy' }
  end

  it 'resumes writes with the first step for a frozen member that may not leave automatically', restarts: true do
    # A member that freezes first cannot even request flow control, so a lock makes it pause the others beforehand.
    lab.exec(2, 'sh', '-c', "#{client} -e 'LOCK TABLES x.t READ; DO SLEEP(600)' >/dev/null 2>&1 &")
    wait('the lock') { lab.sql(2, 'SHOW PROCESSLIST').out.include?('User sleep') }
    write_many(0, 1000)
    wait('flow control') { wsrep(0, 'flow_control_active') == 'true' }
    hanging_disk(2) do
      expect_diagnosis('WritesStalled', 12, { 'mysql/2' => 'DiskFull' }, limit: 20,
                       messages: [%r{First To resume writes, stop mysql/2}])
      command = diagnosis.dig('advice', 'commands', 0, 'command').sub('monit', Lab::BoshAgent::MONIT.join(' '))
      expect(lab.exec(2, 'sh', '-c', command)).to be_ok
      wait('mysql/2 to leave the view', 10) { wsrep(0, 'cluster_size') == '2' }
      write(0, 'while the disk of mysql/2 hangs')
    end
    wait('mysql/2 to stop') { supervisor(2).nil? && lab.mariadbd(2).nil? }
    start_all([2])
    wait_healthy
  end

  # Covers: T6
  it 'reports writes stalled behind DDL that waits for a lock, names the statement, and fails the health check' do
    holder = "SELECT ID FROM information_schema.PROCESSLIST WHERE INFO LIKE 'SELECT SLEEP(300)'"
    expect(ctl(0, 'switchover', 'mysql/0')).to be_ok
    lab.sql(0, 'CREATE TABLE x.locked (a INT PRIMARY KEY); CREATE TABLE x.free (a INT PRIMARY KEY)')
    session = ->(statement) { "(echo '#{statement}' | #{client}) >/dev/null 2>&1 &" }
    lab.exec(0, 'sh', '-c', session.call('LOCK TABLES x.locked READ; SELECT SLEEP(300)'))
    wait('the lock to be taken') { rows(0, holder).any? }
    lab.exec(0, 'sh', '-c', session.call('ALTER TABLE x.locked ADD b INT'))
    alter_session = /session \d+ \(ALTER\s+TABLE,\s+table\s+x\.locked,\s+user\s+\w+\)/
    expect_diagnosis('WritesStalled', 12, { 'mysql/0' => 'WritesStalled' },
                     screen: [/writes have been blocked for \d+ s: #{alter_session}/,
                              /stays in the cluster because stalled_member_timeout/,
                              %r{DOWN.*Writes are blocked on the writer, mysql/0}, /-e 'SHOW PROCESSLIST'/])
    wait('the health check to fail', 90) do
      http(0, '/', auth: false) == [503, 'writes-stalled'] && http(1, '/', auth: false).first == 200
    end
  ensure
    lab.exec(0, 'pkill', '-x', 'mariadb')
    rows(0, holder).flatten.each { |id| lab.sql(0, "KILL #{id}") }
    wait('the cluster to be Healthy again', 150) do
      diagnosis['code'] == 'Healthy' && http(0, '/', auth: false) == [200, 'synced']
    end
  end

  # Covers: T12
  it 'warns about a member that crashes repeatedly although every poll finds it Synced', restarts: true do
    3.times do
      lab.kill(1)
      wait('mysql/1 to go down') { !synced?(1) }
      wait_healthy
    end
    crash_loop = %r{mysql/1: mariadbd crashed \d+ times within the last hour, most recently \d+ s ago with signal: 9}
    expect_diagnosis('Healthy', 0, warnings: %w[MemberCrashLoop], messages: [crash_loop])
    crashes = metrics(1)[/^mariadb_galera_crashes_total (\d+)/, 1].to_i
    expect(crashes).to be >= 3
  end

  # Covers: T13
  it 'reports a full tmpdir by path, fails the health check, and replaces the data if DDL fails there',
     restarts: true do
    tmp = '/var/vcap/data/mariadb/tmp'
    lab.sql(
      1,
      'CREATE TABLE x.big (a INT PRIMARY KEY, b CHAR(32)); INSERT INTO x.big SELECT seq, MD5(seq) FROM x.seq_1_to_30000'
    )
    wait('the table to replicate') { lab.sql(0, 'SELECT COUNT(*) FROM x.big').out.chomp == '30000' }
    full = "mount -t tmpfs -o size=1m none #{tmp} && chown vcap #{tmp} && dd if=/dev/zero of=#{tmp}/full bs=64k"
    lab.exec(0, 'sh', '-c', full)
    expect_diagnosis('Degraded', 10, { 'mysql/0' => 'DiskFull' },
                     messages: [%r{#{tmp}: a test write failed: No space left}])
    wait('the health check to fail', 60) { http(0, '/', auth: false) == [503, 'disk-fault'] }
    expect(lab.sql(0, 'ALTER TABLE x.big ADD INDEX ib (b)')).not_to be_ok
    lab.exec(0, 'sh', '-c', "umount #{tmp}")
    wait_warning('DataQuarantined', %r{mysql/0 .*DDL that may have taken effect on the other members failed})
    wait_healthy
    expect(rows(0, "SHOW INDEX FROM x.big WHERE Key_name = 'ib'").size).to eq(1)
    rows(1, 'DROP TABLE x.big')
  ensure
    lab.exec(0, 'sh', '-c', "umount #{tmp} 2>/dev/null; rm -rf /var/vcap/store/mariadb/data.quarantined-*")
  end

  # Covers: T6
  it 'does not report a stall for steady writes, a slow link, a long query or a backup lock' do
    stall_events = -> { lab.members.map { |i| log(i, 'galera-agent/galera-agent.log').scan(/writes-stalled/) } }
    sleeping = lambda do |i, seconds|
      rows(i, "SELECT ID FROM information_schema.PROCESSLIST WHERE STATE = 'User sleep' AND TIME >= #{seconds}").flatten
    end
    session = lambda do |i, statement|
      lab.exec(i, 'sh', '-c', "#{client} -e 'SET wsrep_sync_wait = 1; #{statement}' >/dev/null 2>&1 &")
    end
    before = stall_events.call
    expect(lab.exec(1, *%w[tc qdisc add dev eth0 root tbf rate 1mbit burst 32kb latency 1s])).to be_ok
    session[2, 'BACKUP STAGE START; BACKUP STAGE BLOCK_COMMIT; DO SLEEP(900)']
    wait('the lock to be taken') { sleeping[2, 0].any? }
    under_load(0) do
      session[1, 'SELECT SLEEP(900) FROM ledger.entries LIMIT 1']
      wait('both sessions to outlast the stall threshold') { sleep 2 and [1, 2].all? { |i| sleeping[i, 40].any? } }
    end
    expect(stall_events.call).to eq(before)
  ensure
    lab.exec(1, *%w[tc qdisc del dev eth0 root])
    [1, 2].each { |i| sleeping[i, 0].each { |id| lab.sql(i, "KILL #{id}") } }
    wait('the cluster to be Healthy again', 180) do
      wsrep(2, 'local_recv_queue') == '0' && diagnosis['code'] == 'Healthy'
    end
  end

  # Covers: S9
  it "keeps a member in service and reports access denied when the agent's account is missing" do
    rename = lambda do |from, to|
      "SET SESSION wsrep_on = OFF, sql_log_bin = OFF; RENAME USER #{from}@localhost TO #{to}@localhost;"
    end
    # An existing session stays connected, so it can undo the rename.
    session = "echo '#{rename.call('vcap', 'away')}'; sleep 900; echo '#{rename.call('away', 'vcap')}'"
    lab.exec(2, 'sh', '-c', "((#{session}) | #{client}) >/dev/null 2>&1 &")
    expect_diagnosis('Degraded', 10, { 'mysql/2' => 'SqlFailing' }, messages: [/error 1045/])
    wait('the health check to pass') { http(2, '/') in [200, /\Asynced/] }
  ensure
    lab.exec(2, 'pkill', '-f', '^sleep 900$')
    wait('the cluster to be Healthy again') { diagnosis['code'] == 'Healthy' }
  end

  # Covers: H17
  it 'warns about a member without a supervisor, which keeps serving and is adopted later' do
    lab.monit(2, 'unmonitor', 'mariadb')
    lab.exec(2, 'pkill', '-KILL', '-x', 'galera-start')
    expect_diagnosis('Healthy', 0, warnings: %w[SupervisorNotRunning],
                     messages: [%r{without its supervisor, galera-start, on mysql/2}, /monit start mariadb/])
  ensure
    lab.monit(2, 'start', 'mariadb')
    wait('the supervisor to adopt mariadbd') { supervisor(2)&.dig('child', 'start_mode') == 'adopted' }
  end

  # Covers: Q1, S4, S5, S7, H10, H11
  it 'diagnoses each stage of a growing partition from both sides, takes no action, and recovers when it heals' do
    lab.isolate(2)
    [0, 1].each { |i| cut_group(2, i) }
    missing_peers = /2 of the 3 members of the last primary view are not reachable/
    expect_diagnosis('MembersUnreachable', 12, { 'mysql/2' => 'NonPrimary' }, from: 2,
                     messages: [%r{mysql/2 is running without quorum; #{missing_peers}},
                                /Caution Bootstrap only with galera-ctl/],
                     screen: [/Status: DOWN since \d\d:\d\d:\d\d UTC. No reachable member has quorum/,
                              %r{mysql/2 non-Primary \d+ running; rejects queries},
                              %r{mysql/0 unreachable \? no response},
                              %r{Automatic recovery is waiting for mysql/0, mysql/1\. 1\. .* bosh cck},
                              /galera-ctl bootstrap --dry-run/, %r{Runbook: galera-ctl runbook MembersUnreachable}])
    expect_diagnosis('Degraded', 10, { 'mysql/2' => 'MemberLost' }, warnings: %w[QuorumAtRisk],
                     messages: [/2 of 3 members/, %r{not reachable from this VM or from mysql/0, mysql/1}])
    lab.heal
    expect_diagnosis('Degraded', 10, { 'mysql/2' => 'NetworkFault' }, warnings: %w[NetworkFault],
                     messages: [/partitioned from the primary component; it rejoins once the network is back/])
    cut_group(1, 0)
    expect_diagnosis('MembersUnreachable', 11, lab.members.to_h { |i| [i, 'NonPrimary'] },
                     messages: [/split into several components without quorum; links between them are down/,
                                /Caution Bootstrap only with the errand or galera-ctl/])
    heal_group
    wait_healthy
  ensure
    heal_group
  end

  it 'reports an evicted member, which its supervisor restarts and rejoins by IST', restarts: true do
    others = pids.first(2)
    write(0, 'before the eviction')
    uuid = wsrep(2, 'gcomm_uuid')
    # The diagnosis lasts only until the member starts again.
    report = with_program_held([2], 'mariadbd', only: Failpoints::SERVER_START) do
      expect(lab.sql(0, "SET GLOBAL wsrep_provider_options='evs.evict=#{uuid}'")).to be_ok
      expect_diagnosis('Degraded', 10, { 'mysql/2' => 'NetworkFault' }, warnings: %w[NetworkFault],
                       messages: [/evicted by its peers/, /members were evicted/])
    end
    expect(report['warnings'].map { |w| w['message'] }).not_to include(/cannot reach/)
    wait_healthy
    expect(log(2, 'mariadb/mariadb.err.log')[/.*evicted.*\z/m]).to include('IST received')
    expect(pids.first(2)).to eq(others)
    expect_nothing_lost
  end

  # Covers: S10, Q10, Q11
  it "keeps an inconsistent member's data until it is abandoned, then aborts and retries a stalled SST",
     restarts: true do
    write(0, 'before the vote')
    others = [lab.mariadbd(0), lab.mariadbd(2)]
    lab.sql(1, 'SET SESSION wsrep_on = OFF, sql_log_bin = OFF; DROP TABLE x.t')
    expect(lab.sql(0, 'INSERT INTO x.t (b) VALUES (1)')).to be_ok
    data_is_kept = /Its data is kept until an operator decides/
    report = expect_diagnosis('Degraded', 10, { 'mysql/1' => 'Inconsistent' },
                              screen: [%r{mysql/1 \S+ z2 - Inconsistent},
                                       /lost an inconsistency vote over table x.t and was removed.*#{data_is_kept}/])
    expect(report['warnings'].map { |w| w['message'] }).not_to include(/cannot reach/)
    wait_detail('mysql/1', /Galera removed this member as inconsistent/)
    lab.monit(1, 'restart', 'mariadb')
    wait_detail('mysql/1', /refuse to join/)
    expect_diagnosis('Degraded', 10, { 'mysql/1' => 'Inconsistent' },
                     screen: [/It may hold rows that no other member has. Its data is kept until an operator decides/])
    expect(lab.mariadbd(1)).to be_nil
    choices = ctl(1, 'rejoin')
    expect([choices.status, choices.text])
      .to match([0,
                 a_string_including('mysql/1 was removed from the cluster because its data is inconsistent',
                                    '1. Abandon and quarantine', 'the vote shows the majority, not who is right')])
    expect(choices.out).not_to include('3. Bootstrap from this member')

    closed = 'add table inet sst; add chain inet sst in { type filter hook input priority 0; }; ' \
             'add rule inet sst in tcp dport 4444 drop'
    expect(lab.exec(1, 'nft', closed)).to be_ok
    # With the job's own limit, the donor would give up after seconds.
    lab.members.each { |i| lab.exec(i, 'sysctl', 'net.ipv4.tcp_syn_retries=6') }
    expect(ctl(1, 'rejoin', '--abandon-data')).to be_ok
    expect_diagnosis('Degraded', 10, { 'mysql/1' => 'Joining' }, screen: [%r{mysql/1 \S+ z2 - Joiner}])
    expect_diagnosis('Degraded', 10, { 'mysql/1' => 'TransferStuck' },
                     messages: [
                       /has received no data for \d+ s; galera-start aborts it after 30 s and restarts mariadbd/
                     ])
    wait('the SST to be aborted') { log(1).match?(/the state transfer has received no data for ([3-9]\d|\d{3}) s/) }
    lab.exec(1, 'nft', 'delete table inet sst')
    wait_healthy
    expect([lab.mariadbd(0), lab.mariadbd(2)]).to eq(others)
    expect_nothing_lost
    kept = lab.exec(1, 'sh', '-c',
                    "ls #{store}/mariadb/data.abandoned-*/ledger; rm -rf #{store}/mariadb/data.abandoned-*")
    expect(kept.out).to include('entries.ibd')
  ensure
    lab.exec(1, 'nft', 'add table inet sst; delete table inet sst')
  end

  it 'stops a running mariadbd before abandoning the data of a member outvoted by failing peers (chaos seeds ' \
     '102, 1601)',
     restarts: true do
    [0, 2].each { |i| lab.sql(i, 'SET SESSION wsrep_on = OFF, sql_log_bin = OFF; INSERT INTO x.t VALUES (-1, 3)') }
    lab.sql(1, 'INSERT INTO x.t VALUES (-1, 4)')
    expect_diagnosis('Degraded', 10, { 'mysql/1' => 'Inconsistent' },
                     messages: [/A statement succeeded here but failed on the others: check their error/])
    expect(ctl(1, 'rejoin').text).to include('found in table x.t', 'applied a write set that failed on the others',
                                             'a commit that was acknowledged to a client')
    expect(lab.mariadbd(1)).not_to be_nil
    abandoned = ctl(1, 'rejoin', '--abandon-data')
    expect([abandoned.status, abandoned.text])
      .to match([0, a_string_including('Stopping mariadbd first', 'Abandoned:')])
    wait_healthy
    expect(value(1, 'SELECT b FROM x.t WHERE a = -1')).to eq('3')
    lab.exec(1, 'sh', '-c', "rm -rf #{store}/mariadb/data.abandoned-*")
  end

  it 'reports a crash loop with its cause and back-off, and recovers once the cause is fixed', restarts: true do
    lab.stop(1)
    lab.exec(1, 'sh', '-c', '(socat TCP-LISTEN:4567,fork,reuseaddr /dev/null) >/dev/null 2>&1 &')
    lab.start(1, await: false)
    expect_diagnosis('Degraded', 10, { 'mysql/1' => 'MemberCrashLoop' },
                     messages: [/mariadbd crashed \d times in a row before reaching Synced; last exit: exit/])
    wait_detail('mysql/1', /wait \S+: mariadbd crashed \d times in a row/)
    lab.exec(1, 'pkill', '-x', 'socat')
    lab.monit(1, 'restart', 'mariadb')
    wait_healthy
  end

  # Covers: Q3
  it 'reports a survivor without quorum, and recovers with the errand once the other two return', restarts: true,
     bootstraps: true do
    write(0, 'before two die')
    [1, 2].each { |i| lab.monit(i, 'unmonitor', 'mariadb') }
    lab.kill_together(1, 2)
    expect_diagnosis('NoQuorum', 12, { 'mysql/0' => 'NonPrimary' },
                     messages: [%r{mysql/0 is running, but lost quorum when mysql/1, mysql/2 went down}])
    start_all([1, 2])
    expect_diagnosis('NoQuorum', 11, screen: [%r{run-errand bootstrap --instance mysql/0}])
    expect(errand('mysql/0').values.map(&:status)).to eq([0])
    wait_healthy
    expect_nothing_lost
  end
end
