# frozen_string_literal: true

require_relative 'support/cluster_helpers'
require_relative '../../ci/chaos.d/faults'
require_relative '../../ci/chaos.d/operator'

# Every refusal prints a command that works in that state. A simulated operator runs exactly what is printed; the
# cluster must recover, and may lose only the data that the command named.
RSpec.describe 'following the advice for a refused bootstrap or join', type: :cluster do
  ClusterSpec.with_lab(self, 'forced', ops: ClusterSpec::MINIMAL_WITH_PROXY)

  before { write(0, "before #{SecureRandom.hex(4)}") }

  after do |example|
    next if example.exception

    lab.members.each do |i|
      if lab.vm(i).up?
        lab.exec(i, 'sh', '-c',
                 'rm -rf /var/vcap/store/mariadb/data.abandoned-* /var/vcap/store/mariadb/data.quarantined-*')
      end
    end
    reset_cluster
  end

  # Follows the printed advice until the given members are Synced. Expects a supervisor's status to match
  # `expected_detail` on the way and, with `needs_operator`, at least one command to have been run.
  def follow_advice(expected_detail, until_healthy: lab.members, limit: 600, needs_operator: true)
    transcript, operator = [], Chaos::Operator.new(lab, ->(text) { transcript << text }, confirmations: 2, interval: 1)
    details = []
    wait("#{until_healthy.join(', ')} to be Synced after following the advice", limit) do
      details |= [lab.members.filter_map { |i| supervisor(i)&.fetch('detail', nil) if lab.vm(i).up? }.join(' | ')]
      next true if until_healthy.all? { |i| synced?(i) && wsrep(i, 'cluster_size') == until_healthy.size.to_s }

      operator.step
      false
    end
    expect(details).to include(expected_detail), details.last(5).join("\n")
    expect(operator.refusals).to eq([])
    if needs_operator
      expect(operator.actions.any?).to be(true), "the operator ran no command: #{details.last(3).join("\n")}"
    end
    operator
  rescue Lab::Error => e
    raise "#{e.message}\n#{transcript.join("\n")}\n#{details.last(3).join("\n")}"
  end

  def outage
    # Wait until all have applied the last write, so that the operator may bootstrap any of them.
    expect_nothing_lost
    crash_all
    remove_saved_views
  end

  it 'recovers when a VM is lost, and lets it rejoin later' do
    outage
    lab.power_off(2)
    start_all([0, 1])
    expect(follow_advice(/MembersUnreachable: mysql\/2/, until_healthy: %w[mysql/0 mysql/1]).excluded)
      .to eq(['mysql/2'])
    lab.power_on(2)
    lab.start(2, await: false)
    follow_advice(/./, needs_operator: false)
    expect_nothing_lost
  end

  it 'recovers when a supervisor is not running, by starting it' do
    outage
    start_all([0, 1])
    follow_advice(/galera-start is not running on mysql\/2/)
    expect_nothing_lost
  end

  # Covers: T10
  it 'recovers when the disk of one member is read-only' do
    outage
    begin
      # The mount is busy while the agent's disk probe has its test file open.
      wait('the disk to be remounted read-only') do
        lab.exec(2, 'mount', '-o', 'remount,bind,ro', '/var/vcap/store').ok?
      end
      start_all
      follow_advice(/unknown position: mysql\/2 \(.*Read-only file system/, until_healthy: %w[mysql/0 mysql/1])
    ensure
      expect(lab.exec(2, 'mount', '-o', 'remount,bind,rw', '/var/vcap/store')).to be_ok
    end
    start_all([2])
    follow_advice(/./, needs_operator: false)
    expect_nothing_lost
  end

  it 'recovers when a member of the last view has a new disk' do
    outage
    lab.recreate(2, lose_disk: true)
    start_all
    follow_advice(/is empty now, and may have been the most advanced/)
    expect_nothing_lost
  end

  it 'recovers when the most advanced member crashed during DDL' do
    [0, 1].each { |i| lab.stop(i) }
    write(2, "furthest #{SecureRandom.hex(4)}")
    crash_all
    remove_saved_views
    lab.exec(2, 'sed', '-i', '-E',
             's/^uuid:.*/uuid:    00000000-0000-0000-0000-000000000000/; s/^seqno:.*/seqno:   -1/',
             data_path(2, 'grastate.dat'))
    start_all
    follow_advice(/cannot be bootstrapped automatically|crashed|DDL/)
    expect_nothing_lost
  end

  it 'recovers when one member has the disk of another cluster' do
    outage
    lab.exec(2, 'sed', '-i', '-E', "s/^uuid:.*/uuid:    #{SecureRandom.uuid}/; s/^seqno:.*/seqno:   7/",
             data_path(2, 'grastate.dat'))
    lab.exec(2, 'sh', '-c', "rm -f /var/vcap/store/mariadb/galera/member-state.json* #{data_path(2, 'galera.cache')}")
    start_all
    follow_advice(/these are different databases|JoinRefused: this member's state UUID|not known|unknown position/)
    expect_nothing_lost
  end

  it 'recovers when a manual edit leaves safe_to_bootstrap set on two members' do
    lab.members.each { |i| lab.stop(i) }
    lab.exec(0, 'sed', '-i', 's/safe_to_bootstrap: 0/safe_to_bootstrap: 1/', data_path(0, 'grastate.dat'))
    lab.members.each { |i| lab.start(i, await: false) }
    follow_advice(/./, needs_operator: false)
    wait('mysql/0 to finish its post-sync steps') do
      supervisor(0)&.values_at('phase', 'pending_post_sync') == ['serving', nil]
    end
    expect(epoch_history(0).last).to eq(%w[mysql/2 LastToLeave]).or eq(%w[mysql/2 EveryMemberSeen])
    expect_nothing_lost
  end

  it 'recovers when all members run but are partitioned from each other' do
    lab.members.each { |i| close_group_port(i) }
    wait('all members to be non-Primary') { lab.members.none? { |i| wsrep(i, 'cluster_status') == 'Primary' } }
    wait_diagnose_output('mysql/0', /split into several components|network/)
    lab.members.each { |i| open_group_port(i) }
    follow_advice(/./, needs_operator: false)
    expect_nothing_lost
  end

  it 'recovers when the agent of a running member is down' do
    lab.monit(2, 'stop', 'galera-agent')
    [0, 1].each { |i| lab.monit(i, 'unmonitor', 'mariadb') }
    lab.kill_together(0, 1)
    wait('the supervisors to exit') { [0, 1].none? { |i| supervisor(i) } }
    remove_saved_views([0, 1])
    start_all([0, 1])
    wait_detail('mysql/0', /mysql\/2 \(.*a running member may be primary/)
    lab.monit(2, 'start', 'galera-agent')
    follow_advice(/primary/, needs_operator: false)
    expect_nothing_lost
  end

  it 'bootstraps an empty cluster when every data directory is lost' do
    outage
    lab.members.each { |i| lab.exec(i, 'sh', '-c', "rm -rf #{data_path(i)}") }
    start_all
    expect(follow_advice(/no member has data/).excluded).not_to be_empty
    ledger.clear
  end

  it 'recovers when two partitions were each bootstrapped by force' do
    outage
    lab.power_off(2)
    start_all([0, 1])
    follow_advice(/MembersUnreachable/, until_healthy: %w[mysql/0 mysql/1])
    lab.power_off(0, 1)
    lab.power_on(2)
    lab.start(2, await: false)
    expect(follow_advice(/MembersUnreachable/, until_healthy: %w[mysql/2]).excluded).to match_array(%w[mysql/0 mysql/1])
    lab.power_off(2)
    remove_saved_views
    lab.power_on(*lab.members)
    lab.members.each { |i| lab.start(i, await: false) }
    expect(follow_advice(/Diverged: the members were bootstrapped separately/).excluded).not_to be_empty
    expect_nothing_lost
  end

  it 'recovers when the last view ended before its members were seen to catch up, ' \
     'and the third member is unreachable' do
    [0, 1].each { |i| lab.exec(i, 'pkill', '-STOP', '-x', 'galera-start') }
    lab.power_off(2)
    wait('a view of two') { [0, 1].all? { |i| synced?(i, cluster_size: '2') } }
    lab.power_off(0, 1)
    lab.power_on(0, 1)
    expect(follow_advice(/MembersUnreachable: the state of mysql\/2/, until_healthy: %w[mysql/0 mysql/1]).excluded)
      .to eq(['mysql/2'])
    lab.power_on(2)
    follow_advice(/./, needs_operator: false)
    expect_nothing_lost
  end

  it 'recovers when a member without a supervisor was promoted manually' do
    lab.monit(0, 'unmonitor', 'mariadb')
    lab.exec(0, 'pkill', '-KILL', '-x', 'galera-start')
    close_group_port(0)
    wait('mysql/0 to lose quorum') { wsrep(0, 'cluster_status') == 'non-Primary' }
    lab.kill_together(1, 2)
    expect(lab.sql(0, "SET GLOBAL wsrep_provider_options='pc.bootstrap=YES'")).to be_ok
    [1, 2].each { |i| wait_detail("mysql/#{i}", /mysql\/0 was bootstrapped manually/) }
    open_group_port(0)
    follow_advice(/mysql\/0 was bootstrapped manually/)
    expect_nothing_lost
  end

  it 'recovers when a VM has the configuration of another cluster, by recreating it' do
    outage
    file = '/var/vcap/jobs/mariadb/config/member.yml'
    config = JSON.parse(lab.exec(2, 'cat', file).out)
    other = JSON.dump(config.merge('cluster' => config['cluster'].merge('name' => 'elsewhere')))
    expect(lab.exec(2, 'sh', '-c', "cat > #{file}", stdin: other)).to be_ok
    lab.monit(2, 'restart', 'galera-agent')
    start_all
    wait_diagnose_output('mysql/0', /DeployIncomplete.*`bosh recreate` any VM that a successful deployment skipped/m)
    lab.recreate(2, await: false)
    follow_advice(/./, needs_operator: false)
    expect_nothing_lost
  end

  it 'recovers when only a member that differs has kept its disk, by confirming it as the writer and the donor' do
    wait('mysql/0 to be the writer') { ctl(0, 'switchover', 'mysql/0', limit: 120).ok? }
    expect_nothing_lost
    rows(1, "SET wsrep_on = OFF, sql_log_bin = OFF; INSERT INTO ledger.entries VALUES ('only on mysql/1')")
    ledger << 'only on mysql/1'
    expect(ctl(0, 'check-data', '--table', 'ledger.entries', limit: 60).status).to eq(4)
    [2, 0].each { |i| lab.stop(i) }
    lab.recreate(2, lose_disk: true, await: false)
    wait_diagnose_output('mysql/1', /needs an SST, but the data of mysql\/1 is known to differ/)
    # The correct data can still return with mysql/0.
    operator = Chaos::Operator.new(lab, ->(_) {}, confirmations: 1, interval: 0)
    expect([operator.diagnose['code'], operator.step]).to eq(['NoWriter', false])

    lab.recreate(0, lose_disk: true, await: false)
    expect(follow_advice(/known to differ/).actions.first(2))
      .to match(['galera-ctl switchover mysql/1 --accept-differences', start_with('galera-ctl repair --from mysql/1')])
    expect_nothing_lost
    wait_no_differences
  end

  def wait_diagnose_output(instance, pattern)
    wait("diagnose on #{instance} to match #{pattern.inspect}") do
      lab.exec(instance, Chaos::Faults::CTL, 'diagnose').text.match?(pattern)
    end
  end
end
