# frozen_string_literal: true

require_relative '../../ci/chaos.d/stale_node'
require_relative '../../ci/lab.d/resource_faults'
require_relative 'support/cluster_helpers'

RSpec.describe 'two members and an arbitrator', type: :cluster do
  arbitrator_ops = File.join(RELEASE_DIR, 'templates/ops/arbitrator.yml')
  ClusterSpec.with_lab(self, 'garbd', ops: ClusterSpec::MINIMAL_WITH_PROXY + [arbitrator_ops])

  arbitrator = 'arbitrator/0'
  define_method(:arbitrator) { arbitrator }
  def garbd = lab.exec(arbitrator, 'pgrep', '-x', 'garbd').out.split.first
  def health(instance) = http(instance, '/', from: 0)

  def wait_voting(limit: 60)
    wait("#{arbitrator} to vote (#{health(arbitrator).last})", limit) { health(arbitrator) == [200, 'voting'] }
  end

  def diagnosis = JSON.parse(ctl(0, 'diagnose', '--once', '--json').out).fetch('diagnosis')
  def arbitrator_log = log(arbitrator, 'arbitrator/galera-arbitrator.log')

  # Starts whatever the example left down.
  def start_all_and_wait
    lab.power_on(*lab.instances)
    lab.members.each { |i| lab.monit(i, 'start', 'mariadb') }
    lab.monit(arbitrator, 'start', 'arbitrator')
    wait_healthy(limit: 200)
    wait_voting
  end

  # Covers: Q13
  it 'reports a healthy cluster with the arbitrator as a third voter without data' do
    wait_voting
    wait('a cluster size of three') { wsrep(0, 'cluster_size') == '3' }
    wait('a healthy cluster') { diagnosis['code'] == 'Healthy' }
    expect(warnings).not_to include(/WeakTopology: .*even split/, /QuorumAtRisk/)
    expect(ctl(0, 'status').status).to eq(0)
    expect(JSON.parse(ctl(arbitrator, 'status', '--json').out)).to include('observer' => arbitrator, 'exit_code' => 0)
    expect(ctl(arbitrator, 'restart')).to have_attributes(status: 2, err: include('not a cluster member'))
    expect(errand.values.map(&:status)).to eq([0, 0])
    report = observation(0)['arbitrators'].first
    expect(report['status']).to include('name' => arbitrator, 'group_name' => 'galera',
                                        'component' => { 'is_primary' => true, 'voter_count' => 3 })
    expect(lab.exec(0, 'curl', '-s', '-o', '/dev/null', '-w', '%{http_code}',
                    "http://#{lab.address(arbitrator)}:9200/v1/arbitrator").out).to eq('401')
    expect(http(arbitrator, '/metrics', from: 0).last)
      .to include(
        'mariadb_galera_arbitrator_voting{deployment="mariadb-galera",cluster="galera",member="arbitrator/0"} 1'
      )
    expect(metrics(0)).to include('mariadb_galera_peer_voting{peer="arbitrator/0"} 1')
    write(0, 'with an arbitrator')
  end

  # Covers: Q3, Q12, Q13
  it 'keeps serving after the loss of one member, which later rejoins' do
    lab.power_off(1)
    wait('mysql/1 to leave the view') { wsrep(0, 'cluster_size') == '2' }
    write(0, 'on the surviving member')
    # The arbitrator briefly still counts three voters.
    wait('the diagnosis to name the last member') do
      diagnosis.values_at('code', 'class', 'message') in ['Degraded', 'degraded', /is the last member/]
    end
    lab.power_on(1)
    start_all_and_wait
    expect_nothing_lost(lab.members)
  end

  # Covers: Q9
  it 'restarts a crashed mariadbd automatically, although only one other member has data' do
    lab.kill(1)
    wait('the eviction to be skipped') { log(1).match?(/eviction\.skipped.*arbitrator/) }
    start_all_and_wait
    expect_nothing_lost(lab.members)
  end

  # Covers: H17
  it 'restarts a killed garbd, and adopts the running garbd after its supervisor is killed' do
    wait_voting
    before = garbd
    lab.exec(arbitrator, 'pkill', '-KILL', '-x', 'garbd')
    wait('a new garbd process') { ![nil, before].include?(garbd) }
    wait_voting
    wait_healthy
    before = garbd
    lab.exec(arbitrator, 'pkill', '-KILL', '-x', 'galera-arbitrat')
    wait('the new supervisor to adopt garbd') do
      arbitrator_log.lines.grep(/garbd.adopted/).size == 1 && health(arbitrator) == [200, 'voting']
    end
    expect([garbd, wsrep(0, 'cluster_size')]).to eq([before, '3'])
  end

  it 'replaces a hung garbd, but not because of a log line alone' do
    wait_healthy
    before = garbd
    expect(lab.exec(arbitrator, 'sh', '-c', "echo 'x FATAL: y' >>/var/vcap/sys/log/arbitrator/garbd.log")).to be_ok
    lab.exec(arbitrator, 'pkill', '-STOP', '-x', 'garbd')
    wait('a new garbd process') { ![nil, before].include?(garbd) }
    expect(arbitrator_log.lines.grep(/garbd\.stopping/).last).to include('count no arbitrator')
    start_all_and_wait
  end

  it 'stays out while its link flaps, so that writes continue' do
    wait_healthy
    Lab::ResourceFaults.new(lab).flapping_link(arbitrator, seconds: 9) do
      wait('garbd to stay out', 100) { arbitrator_log.include?('stays out for 60 s') }
      expect { sleep 20 }.not_to(change { wsrep(0, 'cluster_conf_id') })
    end
    wait_warning('QuorumAtRisk', /link keeps failing/)
    write(1, 'beside a flapping arbitrator')
    start_all_and_wait
  end

  # Covers: Q4
  it 'removes its vote on bosh stop and adds it again on bosh start' do
    lab.stop(arbitrator)
    expect(garbd).to be_nil
    # garbd must exit gracefully: after a kill, no member commits until evs.suspect_timeout expires.
    expect(log(arbitrator, 'arbitrator/garbd.log').lines.last(40).join)
      .to include('Received signal 15', 'Exiting main loop')
    wait('the arbitrator to leave the view') { wsrep(0, 'cluster_size') == '2' }
    write(1, 'without an arbitrator')
    wait_warning('QuorumAtRisk', /#{arbitrator} (does not vote|is not reachable)/)
    lab.start(arbitrator)
    start_all_and_wait
  end

  # The arbitrator may leave at the same time. If both left gracefully, the joiner would be primary without any data.
  # Covers: T2
  it 'isolates the only member with data before it stops during a join, without relying on the arbitrator' do
    lab.stop(1)
    write(0, 'during a join')
    component = -> { JSON.parse(http(arbitrator, '/v1/arbitrator', from: 0).last)['component'] }
    with_program_held([1], 'wsrep_sst_mariabackup') do
      lab.start(1, await: false)
      wait('the joiner to be in the view') { wsrep(0, 'cluster_size') == '3' && component.call['voter_count'] == 3 }
      before = log(arbitrator, 'arbitrator/garbd.log').size
      lab.monit(0, 'stop', 'mariadb')
      views = wait('a view without mysql/0') do
        log(arbitrator, 'arbitrator/garbd.log')[before..].scan(/New COMPONENT: primary = (\w+).*memb_num = [12]/).first
      end
      expect(views).to eq(['no'])
      wait('mariadbd to exit') { lab.mariadbd(0).nil? && supervisor(0).nil? }
    end
    start_all_and_wait
    expect_nothing_lost(lab.members)
  end

  it 'stops garbd when all members stop, so that it does not remain as an unjoinable primary component' do
    write(0, 'before all stop')
    lab.members.reverse_each { |i| lab.stop(i) }
    wait('garbd to exit') { garbd.nil? }
    expect(arbitrator_log).to include('all members have left')
    wait('the arbitrator to report why it does not vote') do
      health(arbitrator) == [
        503, 'not-voting: stay stopped: no primary component is reachable; an arbitrator can only join an existing one'
      ]
    end
    lab.start
    start_all_and_wait
    expect_nothing_lost(lab.members)
  end

  it 'does not block recovery after all members crash, and rejoins' do
    lab.kill_together(*lab.members)
    start_all_and_wait
    expect_nothing_lost(lab.members)
  end

  # Covers: G2
  it 'rejoins after an automatic bootstrap when all members crashed and lost their saved views' do
    write(0, 'before they were killed')
    crash_all
    remove_saved_views
    start_all
    start_all_and_wait
    expect_nothing_lost(lab.members)
  end

  it 'bootstraps when garbd was already stopped after all members crashed' do
    write(0, 'before the bootstrap')
    crash_and_bootstrap { wait('garbd to be stopped') { garbd.nil? } }
    wait_voting
  end

  # Covers: S19
  it 'recovers automatically from a power loss of all three VMs without losing data' do
    write(0, 'before the power loss')
    lab.power_off(*lab.instances)
    lab.power_on(*lab.instances)
    start_all_and_wait
    expect_nothing_lost(lab.members)
  end

  # Covers: T2
  it 'does not roll back to the stale position of a partitioned arbitrator that reconnects after a power loss' do
    lab.isolate(arbitrator)
    wait('a primary component of two') do
      [0, 1].all? { |i| synced?(i, cluster_size: '2') && persisted_view_size(i) == 2 }
    end
    write(0, 'the arbitrator has not seen this')
    lab.power_off(0, 1)
    lab.power_on(0, 1)
    wait('mariadbd to start') { lab.members.any? { |i| lab.mariadbd(i) } }
    lab.heal
    start_all_and_wait
    expect_nothing_lost(lab.members)
  ensure
    lab.heal
  end

  # Covers: T2
  it 'does not continue from an arbitrator that missed a recovery and returns while the members have no quorum' do
    scenario = Chaos::StaleNode.new(lab, 2, ->(_) {})
    scenario.run(%w[restart restart crash split:outage]) do |member|
      write(member, "without garbd #{SecureRandom.hex(4)}")
    end
    wait('a primary component, or a rollback') { reversed_history.any? || lab.members.all? { |i| synced?(i) } }
    expect(reversed_history).to eq([])
    start_all_and_wait
    expect_nothing_lost
  end

  # RSU pauses Galera: transactions sent meanwhile are ordered and seen by garbd, but never acknowledged.
  it 'restarts a garbd that is ahead of the crashed members' do
    write(0, 'before garbd is ahead')
    rows(0, 'CREATE TABLE ledger.held (id INT PRIMARY KEY)')
    lab.monit(1, 'unmonitor', 'mariadb')
    lab.kill(1)
    wait('mysql/1 to leave the view') { wsrep(0, 'cluster_size') == '2' }
    sessions = []
    hang = lambda do |statement|
      sessions << Thread.new { lab.sql(0, statement) }
      wait(statement) do
        lab.persistent_client(0).query('SELECT INFO FROM information_schema.PROCESSLIST')
          .include?(statement.split('; ').last)
      end
    end
    hang.call('BEGIN; SELECT * FROM ledger.held; DO SLEEP(60)')
    hang.call("SET sql_log_bin = OFF, wsrep_OSU_method = 'RSU'; ALTER TABLE ledger.held FORCE")
    wait('Galera to pause') { lab.persistent_client(0).query('SHOW PROCESSLIST').join.include?('metadata lock') }
    sent = wsrep(0, 'replicated').to_i
    8.times { |n| hang.call("INSERT INTO ledger.entries VALUES ('never committed #{n}')") }
    wait('the write-sets to be ordered') { wsrep(0, 'replicated').to_i >= sent + 8 }
    before = garbd
    # Suspend the arbitrator's supervisor, which would stop a garbd that sees no members.
    lab.exec(arbitrator, 'pkill', '-STOP', '-x', 'galera-arbitrat')
    crash_all
    sessions.each(&:join)
    remove_saved_views
    wait('garbd to lose quorum') do
      log(arbitrator, 'arbitrator/garbd.log').scan(/New COMPONENT: primary = (\w+)/).last == ['no']
    end
    start_all
    wait('the members to recover') { lab.members.all? { |i| synced?(i, cluster_size: '2') } }
    lab.exec(arbitrator, 'pkill', '-CONT', '-x', 'galera-arbitrat')
    wait('a new garbd process') { ![nil, before].include?(garbd) }
    expect(log(arbitrator, 'arbitrator/garbd.log')).not_to include('Reversing history')
    start_all_and_wait
    expect_nothing_lost(lab.members)
  end

  it 'replaces one of the two members once the arbitrator is stopped, and refuses before' do
    write(0, 'before the AZ changes')
    moved = File.join(lab.dir, 'azs.yml')
    File.write(moved,
               YAML.dump([{ 'type' => 'replace', 'path' => '/instance_groups/name=mysql/azs', 'value' => %w[z1 z4] }]))
    expect { lab.deploy(ops: lab.ops + [moved]) }
      .to raise_error(Lab::TaskError, /only remaining member.*Stop the arbitrator/m)
    write(0, 'after the refusal')
    lab.stop(arbitrator)
    lab.deploy
    lab.start(arbitrator)
    expect(lab.members).to eq(%w[mysql/0 mysql/2])
    wait_peers_known
    expect_nothing_lost
  end

  it 'joins the renamed group after a forced bootstrap that excludes a member' do
    lab.monit(0, 'unmonitor', 'mariadb')
    # The arbitrator cannot know that an unreachable member is down, so it keeps garbd running.
    missing = lab.members.last
    lab.power_off(missing)
    lab.kill(0)
    wait('garbd to lose quorum') { health(arbitrator).last.include?('no quorum') }
    lab.monit(0, 'start', 'mariadb')
    wait_phase('mysql/0', 'waiting')
    forced = lab.exec(0, '/var/vcap/jobs/bootstrap/bin/run', 'mysql/0', '--accept-missing', missing)
    expect(forced.text).to include('Recovered: mysql/0', 'Not joined'), forced.to_s
    wait_voting(limit: 90)
    group = observation(0).dig('arbitrators', 0, 'status', 'group_name')
    expect(group).to match(/\Agalera~\w{6}\z/)
    expect(arbitrator_log).to include("is in group #{group}")
    wait('mysql/0 to count the arbitrator') { wsrep(0, 'cluster_size') == '2' }
  end
end
