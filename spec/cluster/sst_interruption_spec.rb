# frozen_string_literal: true

require_relative 'support/concurrent_ddl'
require_relative 'support/interrupted_ist'
require_relative 'support/cluster_helpers'

RSpec.describe 'an interrupted state transfer', type: :cluster do
  # Long enough for every healthy transfer, and short enough to wait for.
  ClusterSpec.with_lab(self, 'sst', ops: ClusterSpec::DEFAULT,
                       properties: { 'mariadb.stall_timeout_overrides.join' => '45s' })

  after do |example|
    next if example.exception

    start_all
    wait_healthy(limit: 240)
    expect_nothing_lost
  end

  def receiving?(instance) = observation(instance).dig('process', 'has_sst_script') == true
  def donor = lab.members.find { |i| wsrep(i, 'local_state_comment') == 'Donor/Desynced' }
  def scripts(instance) = lab.exec(instance, 'pgrep', '-f', '[w]srep_sst_').out.split

  # Recreates mysql/2 with an empty disk and waits for its SST to start. Returns the donor.
  def start_sst_to_mysql2
    write(0, "before #{SecureRandom.hex(4)}")
    # Stop gracefully: only one other member may be running, and it would lose quorum.
    lab.stop(2)
    lab.vm(2).power_off
    lab.vm(2).remove_disk
    lab.recreate(2, await: false)
    wait('mysql/2 to start its SST', 60) { receiving?(2) && donor }
  end

  # Keeps a donor from copying its data while the block runs. The joiner may already have removed its own.
  def with_copy_held(&) = with_program_held([0, 1], 'mariadb-backup', only: '$* == *--backup*', &)

  # Starts an SST to mysql/2 that cannot finish while the block runs. Yields the donor.
  def during_sst_to_mysql2 = with_copy_held { yield start_sst_to_mysql2 }

  # Holds the donor script that the block starts on one of the `candidates`. Returns the donor and a lambda that
  # releases it.
  def hold_donor_script(candidates, &start_transfer)
    flag = "/tmp/release-#{SecureRandom.hex(4)}"
    source = with_program_wrappers(candidates, 'wsrep_sst_mariabackup', "until [ -e #{flag} ]; do sleep 0.2; done") do
      start_transfer.call
      wait('the donor script to start') { candidates.find { |i| scripts(i).any? } }
    end
    [source, -> { expect(lab.exec(source, 'touch', flag)).to be_ok }]
  end

  # Galera does not choose a desynced member as a donor.
  def with_desynced(instance)
    rows(instance, 'SET GLOBAL wsrep_desync = ON')
    yield
  ensure
    rows(instance, 'SET GLOBAL wsrep_desync = OFF')
  end

  # The donor must be held until now: a compressed SST fits in the socket buffer, so it would succeed once connected.
  def expect_sst_abort_after_isolating_mysql2(source, release)
    wait('the supervisor to watch the transfer') { supervisor(source)&.dig('child', 'donor_stall') }
    before = log(source).size
    # The job's shorter timeout would end this transfer first, but not one to a joiner that hangs.
    expect(lab.exec(source, 'sysctl', 'net.ipv4.tcp_syn_retries=7')).to be_ok
    lab.isolate(2)
    release.call
    wait('the SST scripts on the donor to exit', 120) { scripts(source).empty? }
    transfer_log = log(source, 'mariadb/mariadb.err.log').lines.grep(/WSREP_SST|State transfer/).last(4).join
    wait("the donor to log the reason; its transfer ended with:\n#{transfer_log}") do
      log(source)[before..].match?(/sst.aborted .*the joiner is gone or hung/)
    end
    wait("mysql/#{source} to be Synced") { synced?(source) }
  end

  it_behaves_like 'an interrupted IST'

  it 'restarts after the joiner is killed, and leaves no SST script running', :gate do
    during_sst_to_mysql2 { lab.kill(2) }
    killed_at = Time.now
    wait_healthy(limit: 240)
    expect(log(2)).to include('the previous SST was interrupted and will be retried')
    wait('all SST scripts to exit') { lab.members.all? { |i| scripts(i).empty? } }
    measured = wait('the SST to be measured') do
      monitoring(2).dig('journal_stats', 'recent_events').find { |it| it['event'] == 'sst.measured' }
    end
    expect(measured['details']).to include('seconds' => be_between(1, Time.now - killed_at))
  end

  # The listener runs under `timeout`, which is in neither mariadbd's nor the script's process group.
  # Covers: T3
  it 'leaves no listener behind after the joiner is killed' do
    listeners = -> { lab.exec(2, 'pgrep', '-x', 'socat').out.split }
    during_sst_to_mysql2 do
      wait('the joiner to listen') { listeners.call.any? }
      lab.monit(2, 'unmonitor', 'mariadb')
      lab.kill(2)
      wait('the listener to exit', 30) { listeners.call.empty? }
    end
  end

  # Covers: T3
  it 'ignores a wsrep_sst.pid from before a power loss whose PID now belongs to another process' do
    lab.monit(2, 'unmonitor', 'mariadb')
    lab.exec(2, 'pkill', '-KILL', '-x', 'galera-start')
    lab.kill(2)
    lab.exec(2, 'sh', '-c', 'cd /var/vcap/store/mariadb/data && rm grastate.dat && echo 1 >wsrep_sst.pid')
    start_all
    wait_healthy(limit: 120)
    expect(log(2, 'mariadb/mariadb.err.log')).not_to include('Previous SST is not completed')
  end

  # Covers: T14
  it 'copies correctly while databases are dropped, recreated and emptied during the SST' do
    without_guards { rows(0, ConcurrentDdl::SETUP) }
    [0, 1].each { |i| rows(i, ConcurrentDdl::FLUSH) }
    source = with_backup_stream_held([0, 1], ConcurrentDdl::MOVED_FILE) do |held|
      start_sst_to_mysql2
      wait('the donor to stream the table') { held.call.first }.tap do |i|
        without_guards([0, 1]) { rows(i, ConcurrentDdl::DURING_COPY) }
      end
    end
    wait_healthy(limit: 240)
    expect(lab.exec(source, 'cat', data_path(nil, 'mariabackup.backup.log')).out)
      .to include(ConcurrentDdl::MOVED_LOG_TEXT)
    expect(rows(2, ConcurrentDdl::QUERY).flatten).to eq(ConcurrentDdl::EXPECTED)
    expect(wait('the agent of mysql/2') { observation(2)['missing_tables'] }).to eq([])
    rows(0, ConcurrentDdl::CLEANUP)
  end

  it 'succeeds during a deploy that enables compression, while donor and joiner settings differ' do
    lab.deploy(properties: lab.properties.merge('mariadb.sst_compression' => true, 'mariadb.sst_threads' => 2))
    from = during_sst_to_mysql2(&:itself)
    wait_healthy
    expect(log(from, 'mariadb/mariadb.err.log')).to match(/--parallel=2 .*galera-stream pack \| socat/)
  end

  it 'recovers both members after the donor is killed', :gate do
    during_sst_to_mysql2 { |source| lab.kill(source) }
    wait_healthy(limit: 240)
  end

  # Covers: T8
  it 'is aborted by the donor when the joiner disappears silently, which frees the donor' do
    from, release = hold_donor_script([0, 1]) { start_sst_to_mysql2 }
    expect_sst_abort_after_isolating_mysql2(from, release)
    # At shutdown, Galera waits for the receiver of an IST until TCP times out.
    lab.monit(from, 'stop', 'mariadb')
    wait("mysql/#{from} to leave", 90) { lab.mariadbd(from).nil? }
    lab.heal
  end

  # A view change during its own IST makes mysql/0 send JOIN twice. Galera then repeats that JOIN at the first view
  # change of the member's next donation, which makes the donor Synced while its script still runs.
  # Covers: T8
  it 'is aborted by a donor that Galera has made Synced before its script ended' do
    lab.stop(0)
    write(1, "mysql/0 does not have this #{SecureRandom.hex(4)}")
    source, release = hold_donor_script([1, 2]) { lab.start(0, await: false) }
    other = ([1, 2] - [source]).first
    # Applying these rows delays the second JOIN until the first has been delivered.
    rows(
      source,
      'CREATE TABLE ledger.queued (a INT PRIMARY KEY); INSERT INTO ledger.queued SELECT seq FROM ledger.seq_1_to_20000'
    )
    lab.stop(other, skip_drain: true)
    release.call
    wait('mysql/0 to join') { synced?(0) }
    lab.start(other)
    wait_healthy
    rows(1, 'DROP TABLE ledger.queued')

    # mysql/1 has just donated or restarted, so it has no JOIN to repeat and stays desynced.
    _, release = with_desynced(1) { hold_donor_script([0]) { start_sst_to_mysql2 } }
    expect_sst_abort_after_isolating_mysql2(0, release)
    write(0, "after the aborted SST #{SecureRandom.hex(4)}")
    lab.heal
  end

  # A donor sends nothing until it has applied all earlier write-sets. This DDL reads from a FIFO, so the example
  # controls its duration regardless of machine load.
  # Covers: T7
  it 'waits without a timeout for a donor that is in a long DDL' do
    write(0, 'before a long DDL')
    starts = -> { log(2).scan('mariadbd.started').size }
    before = starts.call
    [0, 1].each { |i| expect(lab.exec(i, 'mkfifo', '-m', '666', data_path(i, 'ledger/slow.frm'))).to be_ok }
    # Stands in for the work of the DDL. A server that does nothing is blocked, and is not chosen as a donor.
    work = 'DO (SELECT COUNT(*) FROM ledger.seq_1_to_10000 WHERE SLEEP(0.1) + BENCHMARK(100000, MD5(seq)))'
    workers = [0, 1].map { |i| Thread.new { lab.sql(i, work, limit: 300) } }
    # Only appliers must be held. A client session would show as "Waiting to execute in isolation", and so as blocked.
    rows(2, 'DROP VIEW IF EXISTS ledger.slow')
    in_ddl = -> { [0, 1].all? { |i| grastate(i)['uuid']&.start_with?('00000000') } }
    wait('both members to be in the DDL') { in_ddl.call }
    lab.stop(2, skip_drain: true)
    lab.vm(2).power_off
    lab.vm(2).remove_disk
    lab.recreate(2, await: false)
    wait_detail(2, /must finish a running DDL first/)
    sleep 46
    expect(in_ddl.call).to be(true), 'the DDL must outlast stall_timeout_overrides.join'
    [0, 1].each do |i|
      lab.exec(i, 'sh', '-c', 'mv "$0" "$0.over"; rm "$0.over" >"$0.over"', data_path(i, 'ledger/slow.frm'))
    end
    wait_healthy(limit: 240)
    expect(starts.call).to eq(before + 1)
  ensure
    [0, 1].each do |i|
      lab.sql(i, "KILL #{lab.sql(i, "SELECT id FROM information_schema.PROCESSLIST WHERE info LIKE 'DO (%'").out}")
    end
    workers&.each(&:join)
  end

  # Covers: T7
  it 'waits while a DDL waits for a lock on every donor, and then uses only a donor that is not blocked' do
    write(0, 'before a blocked DDL')
    rows(0, 'CREATE OR REPLACE TABLE ledger.locked (a INT PRIMARY KEY)')
    lab.stop(2)
    holders = [0, 1].to_h do |i|
      client = Lab::PersistentClient.new(lab.vm(i), Lab::SOCKET_CLIENT)
      expect(client.query_once('LOCK TABLES ledger.locked READ')).not_to be_nil
      [i, client]
    end
    ddl = Thread.new { lab.sql(0, 'ALTER TABLE ledger.locked ADD b INT', limit: 300) }
    wait('both members to be in the DDL') { [0, 1].all? { |i| grastate(i)['uuid']&.start_with?('00000000') } }
    wait('both members to report the stall') { [0, 1].all? { |i| observation(i)['write_stall'] } }
    before = log(2).size
    lab.start(2, await: false)
    wait_detail(2, %r{no member can be a donor: mysql/0: writes are stalled.*; mysql/1: writes are stalled}, 50)
    holders[0].close
    wait('mysql/2 to join') { synced?(2) }
    expect(log(2)[before..]).to match(%r{donor.chosen [^\n]*from=mysql/0$}m)
  ensure
    holders&.each_value(&:close)
    ddl&.join
  end

  # Covers: T7
  it 'aborts and retries an IST that receives nothing' do
    lab.stop(2)
    write(0, 'mysql/2 does not have this')
    lab.close_port(2, 4568)
    lab.start(2, await: false)
    wait('diagnose to report the stalled IST') { ctl(0, 'diagnose').out.match?(/IST\s+stalled/) }
    wait('the start to be aborted', 60) { log(2).include?('startup has made no progress for') }
    lab.heal
    wait_healthy(limit: 120)
    expect(lab.exec(2, 'ls', '/var/vcap/store/mariadb').out).not_to include('data.')
  end

  # Covers: T14
  it 'does not choose a donor that lacks a tablespace file, so that the loss does not spread' do
    write(0, "before #{SecureRandom.hex(4)}")
    lab.sql(0, 'CREATE TABLE ledger.intact (a INT PRIMARY KEY); INSERT INTO ledger.intact VALUES (1)')
    wait('the row on mysql/1') { lab.sql(1, 'SELECT * FROM ledger.intact').out.strip == '1' }
    lab.stop(1)
    remove_data_files(1, 'ledger/intact.ibd')
    lab.start(1)
    wait_healthy
    wait('mysql/1 to report the missing table') { observation(1)['missing_tables'] == ['ledger/intact'] }
    during_sst_to_mysql2 { |source| expect(source).to eq('mysql/0') }
    wait_healthy(limit: 240)
    # If the agent of mysql/1 answered late, mysql/0 is only preferred instead of chosen.
    expect(log(2)).to match(%r{donor.(chosen|preferred) .*from=mysql/0$})
    expect(lab.sql(2, 'SELECT * FROM ledger.intact').out.strip).to eq('1')
    wait_sst_flushed
    wait_post_sync_done
    # Run the repair that diagnose prints, and then the confirmation that the repair prints.
    output = ctl(0, 'diagnose').text
    command = output[%r{which has the table, run on mysql/1: (galera-ctl repair --from mysql/[02])}, 1]
    expect(command).not_to be_nil, output
    plan = lab.exec(1, *command.split)
    expect(plan).to be_ok, plan.to_s
    repair = lab.exec(1, *plan.out.lines.last.split, limit: 240)
    expect(repair).to be_ok, repair.to_s
    wait_healthy(limit: 240)
    expect(lab.sql(1, 'SELECT * FROM ledger.intact').out.strip).to eq('1')
    lab.sql(0, 'DROP TABLE ledger.intact')
  end

  # Members in a PC recovery can be at different positions, and one that is behind then requests a state transfer.
  it 'does not mistake a partial SST for valid data when a member is killed during PC recovery' do
    write(0, "before #{SecureRandom.hex(4)}")
    reader = Thread.new { lab.sql(2, 'LOCK TABLES ledger.entries READ; DO SLEEP(100)', limit: 120) }
    wait('mysql/2 to stop applying') do
      rows(2, "SELECT id FROM information_schema.processlist WHERE info LIKE 'DO SLEEP%'").any?
    end
    5.times { |n| write(0, "not applied by mysql/2 #{n} #{SecureRandom.hex(4)}") }
    crash_all
    reader.join
    # A power loss can tear the unsynced gcache, which leaves SST as the only option.
    [0, 1].each { |i| lab.exec(i, 'rm', '/var/vcap/store/mariadb/data/galera.cache') }
    before = with_copy_held do
      start_all
      # Until the SST removes files, the member's data is intact and it keeps its position.
      wait('the SST to remove the data of mysql/2') { !File.exist?(lab.vm(2).path(data_path(2, 'ibdata1'))) }
      log(2).size.tap { lab.kill(2) }
    end
    decided = wait('the next start of mysql/2') { log(2)[before..][/mode=PcRecovery errors.*?mariadbd\.started/m] }
    expect(decided).to match(/SST was interrupted and will be retried|an SST follows/)
  end

  it 'restarts after a power loss of all members, once the two with data have recovered', :gate do
    during_sst_to_mysql2 { lab.power_off(0, 1, 2) }
    lab.power_on(0, 1, 2)
    wait_healthy(limit: 240)
  end

  it 'preserves the data of the only Synced member when that donor is stopped' do
    write(0, 'mysql/1 has this')
    lab.stop(1)
    write(0, 'mysql/1 does not have this')
    during_sst_to_mysql2 { lab.stop(0, skip_drain: true) }
    # The donor isolated itself from the joiner first. With the joiner in the view, Galera would write
    # safe_to_bootstrap: 0 on the only member with all the data.
    expect(grastate(0)['safe_to_bootstrap']).to eq('1')
    lab.start(1, await: false)
    sleep 3
    expect(lab.mariadbd(1)).to be_nil
    lab.start(0, await: false)
    wait_healthy(limit: 240)
    expect(epoch_history(0).last.first).to eq('mysql/0')
  end

  it 'keeps the only Synced member serving when its joiner is drained' do
    lab.stop(1)
    during_sst_to_mysql2 do
      before = log(0, 'mariadb/mariadb.err.log').size
      under_load(0) do
        lab.stop(2)
        wait('mysql/2 to leave the view') { wsrep(0, 'cluster_size') == '1' }
        expect(log(0, 'mariadb/mariadb.err.log')[before..]).not_to include('primary = no')
      end
    end
    expect(log(2).lines.last(5).join).not_to include('mariadbd.crashed')
    [1, 2].each { |i| lab.start(i, await: false) }
  end

  # Galera ignores the end of an SST script while the donor has no quorum.
  # Covers: T8
  it 'restarts a donor whose transfer ended while it had no quorum' do
    lab.stop(1)
    _, release = hold_donor_script([0]) { start_sst_to_mysql2 }
    # The joiner's supervisor would abort the join, and the recovery would then restart the donor anyway.
    lab.exec(2, 'pkill', '-STOP', '-x', 'galera-start')
    lab.isolate(2)
    wait('the donor to lose quorum') { wsrep(0, 'cluster_status') == 'non-Primary' }
    release.call
    wait('the donor script to exit') { scripts(0).empty? }
    lab.heal
    wait('the donor to regain quorum') do
      wsrep_status(0, 'local_state', 'ready').values_at('local_state', 'ready') == %w[2 OFF]
    end
    expect(ctl(0, 'diagnose', '--once').text).to include('TransferStuck: the state transfer has ended')
    wait('the donor to be restarted') { log(0).match?(/mariadbd.stopping .*Donor.Desynced although/) }
  ensure
    lab.exec(2, 'pkill', '-CONT', '-x', 'galera-start')
  end

  # mysql/1 joins but requests its state transfer late. mysql/2 is partitioned and misses a commit of mysql/0.
  def with_slow_joiner_and_stale_member
    lab.stop(1)
    write(0, "mysql/1 does not have this #{SecureRandom.hex(4)}")
    with_program_held([1], 'wsrep_sst_mariabackup') do |held|
      lab.start(1, await: false)
      wait('mysql/1 to be in the view') { wsrep(0, 'cluster_size') == '3' && held.call.any? }
      lab.isolate(2)
      wait('mysql/2 to leave the view') { synced?(0, cluster_size: '2') }
      write(0, "only mysql/0 has this #{SecureRandom.hex(4)}")
      yield
      lab.heal
      wait('mysql/2 to connect to mysql/1, or mysql/1 to exit') do
        lab.mariadbd(1).nil? || wsrep(2, 'cluster_size') == '2'
      end
    end
  end

  # Plain Galera keeps the remaining joiner primary, and then takes the state of the first stale member that connects.
  # Covers: T2
  it 'does not let a stale member serve after the only up-to-date member leaves during a join' do
    with_slow_joiner_and_stale_member { lab.stop(0, skip_drain: true) }
    expect(log(0)).to include('leave.isolated')
    expect(wsrep(2, 'cluster_status')).to eq('non-Primary')
    lab.start(0, await: false)
  end

  # Covers: T2
  it 'does not let a stale member serve when an operator stops that mariadbd directly, bypassing galera-start' do
    with_slow_joiner_and_stale_member do
      lab.monit(0, 'unmonitor', 'mariadb')
      lab.kill(0, 'TERM')
      wait('mariadbd to exit') { lab.mariadbd(0).nil? }
    end
    wait('mysql/1 to abort its join') { log(1).include?('Failed to establish quorum') }
    expect(wsrep(2, 'cluster_status')).to eq('non-Primary')
  end

  # The server sometimes hangs at this point after a SIGTERM that arrived while it waited for its group.
  it 'aborts a start that reaches Synced and applies writes but never opens SQL' do
    aborts = -> { log(2).scan('startup has made no progress for').size }
    before = aborts.call
    lab.stop(2)
    lab.exec(2, 'mkfifo', '-m', '644', '/var/vcap/sys/run/mariadb/hangs.sql')
    under_load(0) do
      with_program_wrapper(
        2, 'mariadbd', '[[ $* == *--init-file* ]] && set -- "$@" --init-file=/var/vcap/sys/run/mariadb/hangs.sql'
      ) do
        lab.start(2, await: false)
        wait('diagnose to report the hung server') do
          ctl(0, 'diagnose', '--once').text.include?(
            'WritesStalled: mariadbd accepts connections, but queries time out'
          )
        end
      end
      wait('the start to be aborted', 60) { aborts.call > before }
    end
  end

  # Covers: T2
  it 'finishes stopping a member that isolated itself for shutdown before its supervisor was killed' do
    mark = lab.vm(2).path('/var/vcap/sys/run/mariadb/isolate-before-stop')
    pid = lab.mariadbd(2)
    start_ticks = lab.exec(2, 'cat', "/proc/#{pid}/stat").out.split(') ').last.split[19].to_i
    File.write(mark, "#{pid} #{start_ticks}\n")
    lab.sql(2, "SET GLOBAL wsrep_provider_options='pc.weight=255'")
    lab.sql(2, "SET GLOBAL wsrep_provider_options='gmcast.isolate=1'")
    lab.exec(2, 'pkill', '-KILL', '-x', 'galera-start')
    wait('the new supervisor to stop mariadbd') do
      log(2).include?('a previous galera-start isolated mariadbd for a shutdown')
    end
  end
end
