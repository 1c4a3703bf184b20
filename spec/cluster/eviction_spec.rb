# frozen_string_literal: true

require_relative 'support/cluster_helpers'

RSpec.describe 'the eviction of a crashed server', type: :cluster do
  ClusterSpec.with_lab(self, 'evict', ops: ClusterSpec::MINIMAL_WITH_PROXY)

  before { write(0, SecureRandom.hex(4)).then { expect_nothing_lost } }
  after do |example|
    next if example.exception

    reset_cluster
    wait('empty evict lists') { lab.members.all? { |i| wsrep(i, 'evs_evict_list').to_s.empty? } }
    expect_nothing_lost
  end

  def set_options(members, *options)
    members.product(options).each { |i, option| rows(i, "SET GLOBAL wsrep_provider_options = '#{option}'") }
  end

  def last_eviction(instance) = log(instance).lines.grep(/ eviction\./).last

  def crash(*members)
    members.each { |i| lab.monit(i, 'unmonitor', 'mariadb') }
    lab.kill_together(*members)
    wait('the supervisors to exit') { members.none? { |i| supervisor(i) } }
  end

  it 'does not wait for the suspect timeout, and leaves PC recovery possible' do
    set_options([0, 1], 'evs.inactive_timeout=PT20M', 'evs.suspect_timeout=PT10M')
    crash(2)
    expect(last_eviction(2)).to include('eviction.requested')
    write(0, 'without mysql/2')
    wait('both agents to clear their list') do
      [0, 1].all? { |i| log(i, 'galera-agent/galera-agent.log').include?('eviction.cleared') }
    end
    expect_nothing_lost([0, 1])
    wait('both members to persist their view') { [0, 1].all? { |i| persisted_view_size(i) == 2 } }
    crash(0, 1)
    expect(start_modes_during([0, 1]) { start_all([0, 1]).then { wait_healthy_among([0, 1]) } })
      .to eq(%w[PcRecovery PcRecovery])
  end

  it 'does not give quorum to the survivor of two crashes' do
    crash(1, 2)
    expect([1, 2].map { |i| last_eviction(i) }).to all(include('eviction.skipped'))
    wait('mysql/0 to lose quorum') { wsrep(0, 'cluster_status') == 'non-Primary' }
  end

  it "falls back to the suspect timeout if a survivor's agent is down" do
    lab.monit(1, 'stop', 'galera-agent')
    wait('the agent to stop') { observation(1).empty? }
    crash(2)
    expect(last_eviction(2)).to include('eviction.skipped')
    write(0, 'after the timeout')
  end

  it 'clears the evict list of a member whose agent died during the eviction' do
    request = { method: 'POST', body: { view: observation(2).dig('disk', 'saved_view', 'content') } }
    expect(http(0, '/v1/evict', **request)).to match([409, /not prepared/])
    set_options([0, 1], 'evs.inactive_timeout=PT20M', 'evs.suspect_timeout=PT10M')
    # The example takes the place of the supervisor.
    lab.monit(2, 'unmonitor', 'mariadb')
    %w[galera-start mariadbd].each { |program| lab.exec(2, 'pkill', '-KILL', '-x', program) }
    expect([0, 1].map { |i| http(i, '/v1/prepare-eviction', **request).first }).to eq([200, 200])
    lab.monit(1, 'stop', 'galera-agent')
    wait('the agent to stop') { observation(1).empty? }
    expect(http(0, '/v1/evict', **request).first).to eq(200)
    write(0, 'after the eviction')
    expect(wsrep(1, 'evs_evict_list')).not_to be_empty
    expect(http(0, '/v1/evict', **request)).to match([409, /view has changed/])
    lab.monit(1, 'start', 'galera-agent')
    wait('the restarted agent to clear the list') { wsrep(1, 'evs_evict_list').to_s.empty? }
  end
end
