# frozen_string_literal: true

require_relative 'support/cluster_helpers'

# Each example reproduces a wrong assumption that once lost acknowledged commits.
RSpec.describe 'durability of acknowledged commits', type: :cluster do
  ClusterSpec.with_lab(self, 'durable', ops: ClusterSpec::DEFAULT)

  before { write(0, "before #{SecureRandom.hex(4)}") }

  # Restore a healthy cluster, so that no example depends on the previous one.
  after do |example|
    next if example.exception

    lab.members.each { |i| resume_agent(i) if lab.vm(i).up? }
    reset_cluster
  end

  def force_bootstrap(on, node, *accepted, args: [])
    lab.exec(on, '/var/vcap/jobs/bootstrap/bin/run', node, *accepted.flat_map { |name| ['--accept-missing', name] },
             *args, limit: 200)
  end

  def wait_positions_persisted
    before = wsrep(0, 'last_committed').to_i
    wait('all members to persist their position') do
      lab.members.all? { |i| member_state(i).dig('data', 'durable_position').to_s.split(':').last.to_i >= before }
    end
  end

  def start_mariadbd_manually(instance, *options)
    lab.exec(instance, 'sh', '-c',
             "setsid setpriv --reuid=vcap --regid=vcap --init-groups #{lab.series.program('mariadbd')} " \
                                   "--defaults-file=/var/vcap/jobs/mariadb/config/my.cnf #{options.join(' ')} " \
                                   '>/dev/null 2>&1 </dev/null &')
  end

  # Runs the statement in a session that keeps its locks until it is killed.
  def hold_session(instance, statement)
    Thread.new { lab.sql(instance, "#{statement}; DO SLEEP(100)", limit: 120) }
    wait("#{statement} on mysql/#{instance}") do
      rows(instance, "SELECT id FROM information_schema.processlist WHERE info LIKE 'DO SLEEP%'").any?
    end
  end

  def each_data_directory = lab.members.each { |i| lab.vm(i).with_disk { |disk| yield "#{disk}/mariadb/data" } }
  def entries(instance) = rows(instance, 'SELECT note FROM ledger.entries').flatten

  # Covers: A1
  it "does not let a retrying errand exclude members that have joined since the operator's decision" do
    lab.power_off(0, 1, 2)
    [1, 2].each { |i| lab.vm(i).remove_disk }
    lab.power_on(0)
    [1, 2].each { |i| lab.recreate(i, await: false) }
    wait_detail('mysql/0', %r{empty now.*--accept-missing mysql/1 --accept-missing mysql/2})
    run = epochs = nil
    with_program_held([2], 'wsrep_sst_mariabackup') do |held|
      run = Thread.new { force_bootstrap(0, 'mysql/0', 'mysql/1', 'mysql/2') }
      wait('mysql/1 to finish its SST and mysql/2 to enter the view', 180) do
        wsrep(1, 'cluster_size') == '3' && held.call.any?
      end
      epochs = epoch_history(0)
      lab.isolate(0)
      run.join
    end
    expect([run.value.status, epoch_history(0)]).to eq([3, epochs]), run.value.to_s
    expect(run.value.text).to include('The cluster may have served clients since your choice')
    lab.heal
    wait_healthy(limit: 240)
    expect_nothing_lost
  end

  # Covers: A1
  it 'counts the data of a member whose join was interrupted before any data arrived' do
    lab.stop(1)
    write(2, "without mysql/1 #{SecureRandom.hex(4)}")
    lab.stop(2)
    # A donor is selected but sends nothing.
    with_program_held([0], 'wsrep_sst_mariabackup') do
      lab.start(2, await: false)
      wait('Galera to zero grastate.dat for the state transfer request') do
        grastate(2)['seqno'] == '-1' && wsrep(0, 'local_state_comment') =~ /Donor/
      end
      lab.power_off(0)
    end
    # The joiner may already have aborted the join.
    lab.exec(2, 'pkill', '-KILL', '-x', 'mariadbd')
    lab.start(1, await: false)
    wait_detail('mysql/1', %r{galera-ctl bootstrap mysql/2 --accept-missing mysql/0}, 120)
    refused = force_bootstrap(1, 'mysql/1', 'mysql/0')
    expect([refused.status, refused.text]).to match([3, a_string_including('mysql/2')]), refused.to_s
    result = force_bootstrap(1, 'mysql/2', 'mysql/0')
    expect(result.text).to include('Recovered: mysql/2 was bootstrapped', 'Not joined'), result.to_s
    wait_healthy_among([1, 2])
    expect_nothing_lost([1, 2])
    # On its own mysql/0 committed only a view change. The operator abandons its data, whatever its position.
    lab.power_on(0)
    lab.start(0, await: false)
    wait_detail('mysql/0', /AheadOfCluster|JoinRefused: this member's state UUID/)
    expect(ctl(0, 'rejoin', '--abandon-data', '--delete')).to be_ok
    wait_healthy
  end

  # Covers: A2
  it 'makes a returning member wait for lagging peers instead of marking it diverged', :gate do
    [0, 1].each { |i| hold_session(i, 'LOCK TABLES ledger.entries READ') }
    10.times { |n| write(2, "acknowledged by mysql/2 alone #{n} #{SecureRandom.hex(4)}") }
    expect([0, 1].map { |i| (ledger - entries(i)).size }).to all(be >= 10)
    lab.kill(2)
    wait_detail('mysql/2', /has only applied up to \d+/)
    expect(member_state(2)['data']).to include('divergence' => nil)
    lab.power_off(*lab.members)
    lab.power_on(*lab.members)
    start_all
    wait_healthy(limit: 180)
    expect_nothing_lost
  end

  # Otherwise a member with more commits would permanently consider itself ahead of the cluster. The model relies on
  # this.
  # Covers: A2
  it 'does not report applied_all_delivered on a partitioned member that still believes it is Primary' do
    applied_all = -> { JSON.parse(http(2, '/v1/observation?applied').last).fetch('applied_all_delivered', false) }
    wait('applied_all_delivered while mysql/2 is connected', &applied_all)
    %w[inactive_timeout=PT120S suspect_timeout=PT100S].each do |longer|
      rows(2, "SET GLOBAL wsrep_provider_options='evs.#{longer}'")
    end
    isolate_and_wait(2)
    write(0, 'mysql/2 has not noticed')
    expect([applied_all.call, wsrep(2, 'cluster_status')]).to eq([false, 'Primary'])
    lab.kill(2)
  end

  # Covers: A3
  it 'does not count an empty member as a witness, so an excluded member cannot bootstrap a second cluster' do
    [1, 2].each { |i| lab.stop(i) }
    write(0, 'excluded with mysql/0')
    ledger.pop
    lab.power_off(0)
    [1, 2].each { |i| lab.start(i, await: false) }
    wait_detail('mysql/2', /MembersUnreachable: mysql\/0/)
    expect(force_bootstrap(1, 'mysql/2', 'mysql/0').text).to include('Recovered:', 'Not joined')
    wait_healthy_among([1, 2])
    write(1, "of the new cluster #{SecureRandom.hex(4)}")
    # The agent of mysql/1 hangs and mysql/2 gets a new disk, so no reachable member knows of the new epoch.
    suspend_agent(1)
    suspend_agent(2)
    lab.power_on(0)
    lab.start(0, await: false)
    wait_detail('mysql/0', /a running member may be primary/)
    expect(lab.mariadbd(0)).to be_nil
    recreated = Thread.new { lab.recreate(2, lose_disk: true) }
    wait('mysql/2 to wait with a new disk') { lab.vm(2).up? && supervisor(2)&.fetch('phase', nil) == 'waiting' }
    # The supervisor re-evaluates once a second.
    from = supervisor(0)['phase_elapsed_secs']
    wait('fifteen more evaluations on mysql/0') { lab.mariadbd(0) || supervisor(0)['phase_elapsed_secs'] >= from + 15 }
    expect(lab.mariadbd(0)).to be_nil
    resume_agent(1)
    # The operator explicitly accepts the loss of the old disk of mysql/2 and the extra commits of mysql/0.
    wait_detail('mysql/1', /is empty now, and may have been the most advanced/)
    result = force_bootstrap(1, 'mysql/1', 'mysql/0', 'mysql/2')
    expect(result.text).to include('Recovered'), result.to_s
    recreated.join
    wait_healthy_among([1, 2])
    wait_detail('mysql/0', /AheadOfCluster|JoinRefused: this member's state UUID/)
    expect(ctl(0, 'rejoin', '--abandon-data', '--delete')).to be_ok
    wait_healthy
    expect_nothing_lost
  end

  # Covers: A5
  it 'refuses a scale-in that would delete the newest data while there is no primary component' do
    lab.stop(0)
    write(1, "not on mysql/0 #{SecureRandom.hex(4)}")
    [1, 2].each { |i| lab.monit(i, 'unmonitor', 'mariadb') }
    lab.kill_together(1, 2)
    wait('the supervisors to exit') { [1, 2].none? { |i| supervisor(i) } }
    lab.power_off(2)
    start_all([1])
    lab.start(0, await: false)
    [0, 1].each { |i| wait_detail("mysql/#{i}", /MembersUnreachable: mysql\/2/) }
    refused = lab.exec(1, '/var/vcap/packages/mariadb-galera/bin/galera-hook', '--config',
                       '/var/vcap/jobs/mariadb/config/member.yml', 'pre-stop')
    deleted = lab.exec(1, 'env', 'BOSH_INSTANCE_NEXT_STATE=delete', 'BOSH_DEPLOYMENT_NEXT_STATE=keep',
                       '/var/vcap/jobs/mariadb/bin/pre-stop')
    expect(deleted.ok?).to be(false), "#{refused}\n#{deleted}"
    expect(deleted.text).to include('its disk would be deleted')
    lab.power_on(2)
    start_all([2])
    wait_healthy
    expect_nothing_lost
  end

  # Covers: A3
  it 'stops members that are about to do PC recovery when the operator forces a bootstrap from another' do
    lab.stop(2)
    wait('the other members to persist their view') { [0, 1].all? { |i| persisted_view_size(i) == 2 } }
    lab.sql(0, "INSERT INTO ledger.entries VALUES ('abandoned #{SecureRandom.hex(4)}')")
    wait('mysql/1 to apply the row') { entries(1).any?(/\Aabandoned/) }
    [0, 1].each { |i| lab.monit(i, 'unmonitor', 'mariadb') }
    lab.kill_together(0, 1)
    wait('the supervisors to exit') { [0, 1].none? { |i| supervisor(i) } }
    lab.start(2, await: false)
    wait_phase(2, 'waiting')
    # Each server blocks when it opens its error log, which simulates a long InnoDB recovery. `with_program_held` would
    # not do: each member reads the other's position from the command line of a real mariadbd.
    block =
      "[[ #{Failpoints::SERVER_START} ]] && mkfifo /tmp/unread-$$.err && set -- \"$@\" --log-error=/tmp/unread-$$.err"
    with_program_wrappers([0, 1], 'mariadbd', block) do
      start_all([0, 1])
      wait('both servers to start PC recovery') do
        [0, 1].all? { |i| supervisor(i)&.dig('child', 'start_mode') == 'pc_recovery' }
      end
      [0, 1].each { |i| wait_phase(i, 'starting') }
      forced = force_bootstrap(2, 'mysql/2', 'mysql/0', 'mysql/1')
      expect(forced.text).to include('Recovered: mysql/2 was bootstrapped', 'Not joined'), forced.to_s
    end
    [0, 1].each { |i| wait_detail("mysql/#{i}", /AheadOfCluster/) }
    expect([0, 1].map { |i| lab.mariadbd(i) }).to eq([nil, nil])
    [0, 1].each { |i| expect(ctl(i, 'rejoin', '--abandon-data', '--delete')).to be_ok }
    wait_healthy
    expect_nothing_lost
  end

  # Covers: C4
  it 'ignores a forged bootstrap in the error log, which would make the member refuse its peers permanently' do
    log_line = ->(text) { "2020-01-01  0:00:00 0 [Note] #{text}" }
    forged = [log_line['Starting MariaDB x as process 1'], log_line['WSREP: start_prim is enabled'],
              log_line['WSREP: New COMPONENT: primary = yes, bootstrap = yes, my_idx = 0, memb_num = 1'],
              log_line['WSREP: Quorum results:'], 'act_id = 1,',
              "group UUID = #{wsrep(2, 'cluster_state_uuid')}"].join("\n")
    lab.sql(0, "ALTER TABLE ledger.entries ADD COLUMN note INT COMMENT '\n#{forged}\n'")
    wait('mysql/2 to log the forged lines') { log(2, 'mariadb/mariadb.err.log').include?(forged) }
    lab.stop(2)
    lab.start(2, await: false)
    wait_healthy
    expect(log(2)).not_to include('bootstrap.manual')
  end

  { 'an empty address' => ["'--wsrep-cluster-address=gcomm://'", true],
    'pc.wait_prim=no' => ["'--wsrep-cluster-address=gcomm://?pc.wait_prim=no'", false] }.each do |what, (option, flag)|
    # Covers: T2
    it "records a manual start with #{what} as a bootstrap, and refuses to join a member that was ahead" do
      [0, 1].each { |i| lab.stop(i) }
      4.times { |n| write(2, "only on mysql/2 #{n} #{SecureRandom.hex(4)}") }
      lab.stop(2)
      lab.exec(1, 'sed', '-i', 's/safe_to_bootstrap: 0/safe_to_bootstrap: 1/', data_path(1, 'grastate.dat')) if flag
      start_mariadbd_manually(1, option)
      wait('mysql/1 to be primary') { synced?(1) }
      lab.start(1, await: false)
      30.times { |n| lab.sql(1, "INSERT INTO ledger.entries VALUES ('fork #{n} #{SecureRandom.hex(4)}')") }
      lab.start(0, await: false)
      lab.start(2, await: false)
      wait_detail('mysql/2', /AheadOfCluster/)
      # Both must have the manual bootstrap's commits; a member without them would have nothing to lose.
      wait('mysql/0 to join mysql/1') { synced?(0) }
      # The operator bootstraps the member that has the acknowledged commits.
      [0, 1].each { |i| lab.stop(i, skip_drain: true) }
      wait_detail('mysql/2', /MembersUnreachable: mysql\/0/)
      expect(force_bootstrap(2, 'mysql/2', 'mysql/0', 'mysql/1').text).to include('Recovered: mysql/2', 'Not joined')
      [0, 1].each do |i|
        lab.start(i, await: false)
        wait_detail("mysql/#{i}", /AheadOfCluster/)
        expect(ctl(i, 'rejoin', '--abandon-data', '--delete')).to be_ok
      end
      wait_healthy
      expect_nothing_lost
    end
  end

  # Covers: T2
  it 'records a manual bootstrap that ran entirely while the supervisor was stopped after an unfinished PC recovery' do
    # mysql/1 must have applied everything, because a member that is ahead of it would not join.
    expect_nothing_lost
    crash_all
    close_group_port(1)
    start_all
    wait('mysql/1 to start PC recovery') { supervisor(1)&.dig('child', 'start_mode') == 'pc_recovery' }
    position = wait('the position of mysql/1') { observation(1).dig('position_status', 'position') }
    lab.members.each { |i| lab.monit(i, 'stop', 'mariadb') }
    wait('all supervisors and servers to exit') { lab.members.none? { |i| supervisor(i) || lab.mariadbd(i) } }
    open_group_port(1)
    remove_saved_views([1])
    lab.exec(1, 'sed', '-i', 's/safe_to_bootstrap: 0/safe_to_bootstrap: 1/', data_path(1, 'grastate.dat'))
    start_mariadbd_manually(1, '--wsrep-new-cluster', "--wsrep_start_position=#{position}")
    wait('mysql/1 to be primary') { synced?(1) }
    write(1, 'while no supervisor ran')
    lab.kill(1, 'TERM')
    wait('mariadbd to exit') { lab.mariadbd(1).nil? }
    before = epoch_history(1).size
    start_all
    wait_healthy
    expect(wait('mysql/0 to persist the new epoch') { member_state(0)['epoch_history'][before] })
      .to include('bootstrapped_member' => 'mysql/1', 'proof' => /manual bootstrap/)
    expect_nothing_lost
  end

  it 'waits for a lost member whose bootstrap intent was recorded, because it may have committed alone', :gate do
    [2, 1, 0].each { |i| lab.stop(i) }
    lab.power_off(0)
    [1, 2].each { |i| lab.start(i, await: false) }
    wait_detail('mysql/2', /MembersUnreachable: mysql\/0/)
    wait_phase(1, 'waiting')
    wait('their agents') { [1, 2].all? { |i| observation(i).any? } }
    # Follow the errand's steps up to the point where the others would join. The coordinator is then lost with mysql/1.
    operation_id = SecureRandom.uuid
    fence = { operation_id: operation_id, owner: 'bootstrap errand on mysql/1',
              reason: 'a bootstrap intent is being recorded' }
    intent = { epoch_id: SecureRandom.uuid,
               bootstrap_member: { name: 'mysql/1', instance_id: lab.vm(1).instance['id'] } }
    bootstrap = { epoch_id: intent[:epoch_id], expected_position: supervisor(1)['offline_position']['position'],
                  proof: 'Forced', forced: true, failed_ddl_seqno: nil,
                  excluded: ['mysql/0'], epochs: member_state(1)['epoch_history'] }
    fence_for = lambda do |seconds|
      [1, 2].each do |i|
        expect(http(i, '/v1/fence', method: 'POST', body: fence.merge(lease_secs: seconds)).first).to eq(200)
      end
    end
    fence_for.call(300)
    expect(http(2, '/v1/bootstrap-intent', method: 'POST', body: { operation_id: operation_id, intent: intent }))
      .to match([200, a_string_including('recorded')])
    expect(http(1, '/v1/start', method: 'POST',
                body: { operation_id: operation_id, mode: 'bootstrap', bootstrap: bootstrap }).first).to eq(202)
    wait('mysql/1 to be primary, alone') { synced?(1) }
    write(1, "by mysql/1 alone #{SecureRandom.hex(4)}")
    # Let the fence expire only after all earlier polls of mysql/2 have completed.
    fence_for.call(20)
    lab.power_off(1)
    lab.power_on(0)
    lab.start(0, await: false)
    # As far as mysql/0 knows it was the last to leave, and a majority is reachable.
    reason = /mysql\/1 \(it was instructed to bootstrap the cluster and may have committed since\)/
    [0, 2].each { |i| wait_detail("mysql/#{i}", reason, 90) }
    expect([0, 2].map { |i| lab.mariadbd(i) }).to eq([nil, nil])
    lab.power_on(1)
    lab.start(1, await: false)
    # mysql/1 recovers from its own view. The excluded mysql/0 has a different view change at the same seqno.
    wait_healthy_among([1, 2])
    wait_detail('mysql/0', /AheadOfCluster/)
    expect(ctl(0, 'rejoin', '--abandon-data', '--delete')).to be_ok
    wait_healthy
    expect_nothing_lost
  end

  # Covers: T4
  it 'keeps the data of an inconsistent member whose VM crashed before the vote was noticed' do
    lab.sql(0, 'CREATE TABLE IF NOT EXISTS ledger.vote (a INT PRIMARY KEY)')
    wait('the table everywhere') { lab.members.all? { |i| lab.sql(i, 'SELECT * FROM ledger.vote').ok? } }
    # The others lack the table, so the member that acknowledges the write loses the inconsistency vote.
    [1, 2].each { |i| lab.sql(i, 'SET SESSION wsrep_on=OFF; DROP TABLE ledger.vote') }
    Process.kill('STOP', *lab.vm(0).processes('galera-start').map(&:to_i))
    lab.sql(0, 'INSERT INTO ledger.vote VALUES (1)')
    wait('the vote') do
      log(0, 'mariadb/mariadb.err.log').match?(
        /inconsistent with group\. Leaving|Inconsistent by consensus|Inconsistency detected/
      )
    end
    lab.power_off(0)
    lab.power_on(0)
    # A client could have forged the vote in the error log. The zeroed grastate.dat is enough to quarantine the data.
    wait_healthy
    expect(Dir[lab.vm(0).store('mariadb/data.quarantined-*/ledger/vote.ibd')].size).to eq(1)
    expect(wait_warning('DataQuarantined')).to include('mysql/0')
    lab.exec(0, 'sh', '-c', 'rm -rf /var/vcap/store/mariadb/data.quarantined-*')
    expect_nothing_lost
  end

  # Covers: T9
  it 'reports positions that went backwards, accepts them as no proof, and allows a forced bootstrap' do
    # Simulate disks that lose recent writes by putting an earlier copy back.
    lab.power_off(*lab.members)
    each_data_directory { |data| Lab.run!('cp', '-a', data, "#{data}.before") }
    lab.power_on(*lab.members)
    start_all
    wait_healthy
    30.times do |n|
      lab.sql(n % 3, "INSERT INTO ledger.entries VALUES ('forgotten by every disk #{n} #{SecureRandom.hex(4)}')")
    end
    wait_positions_persisted
    lab.power_off(*lab.members)
    each_data_directory do |data|
      # Overwrite in place, so that the files keep their inodes.
      (Dir.glob('**/*', base: data) - Dir.glob('**/*', base: "#{data}.before")).each do |newer|
        FileUtils.rm_rf("#{data}/#{newer}")
      end
      Lab.run!('cp', '-a', "#{data}.before/.", data)
      FileUtils.rm_rf("#{data}.before")
    end
    remove_saved_views
    lab.power_on(*lab.members)
    start_all
    lab.members.each { |i| wait_detail(i, /BootstrapUnsafe: .*no disk has more than/) }
    result = force_bootstrap(0, 'mysql/0')
    expect(result.text).to include('Recovered'), result.to_s
    wait_healthy
    expect_nothing_lost
  end

  it 'recovers from a power loss that follows NEXTVAL calls, and repeats no value', :gate, :patched do
    write(0, 'before the sequence')
    drawn = rows(0, "CREATE SEQUENCE ledger.s INCREMENT BY 0 NOCACHE; #{'SELECT NEXTVAL(ledger.s);' * 20}")
      .flatten.last.to_i
    wait_positions_persisted
    wait_sst_flushed
    lab.power_off(*lab.members)
    lab.power_on(*lab.members)
    start_all
    wait_healthy
    expect_nothing_lost
    lab.members.each { |i| expect(value(i, 'SELECT NEXTVAL(ledger.s)').to_i).to be > drawn }
    rows(0, 'DROP SEQUENCE ledger.s')
  end
end
