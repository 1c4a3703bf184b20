# frozen_string_literal: true

require_relative 'support/cluster_helpers'

# Each deploy either completes with the database available, or fails while a member still serves and says how to
# proceed.
RSpec.describe 'deploys that change the topology', :aggregate_failures, type: :cluster do
  base = ClusterSpec::MINIMAL_WITH_PROXY
  ClusterSpec.with_lab(self, 'topo', ops: base)

  # Deploys with the given manifest values replaced, by ops file path.
  define_method(:deploy_with) do |values = {}, options = {}|
    file = File.join(lab.dir, 'topology.yml')
    File.write(file, YAML.dump(values.map { |path, value| { 'type' => 'replace', 'path' => path, 'value' => value } }))
    lab.deploy(ops: base + [file], **options)
  end

  def azs(*names) = { '/instance_groups/name=mysql/azs' => names }
  def current_azs = azs(*lab.members.map { |member| lab.vm(member).instance['az'] })
  def create_swap_delete = { '/update/vm_strategy?' => 'create-swap-delete' }
  def dns_links = { '/features?/use_dns_addresses' => true }
  def serving = lab.members.select { |i| lab.vm(i).up? && synced?(i) }

  def expect_complete_cluster
    wait_peers_known
    expect(lab.members.size).to eq(3)
    expect_nothing_lost
    expect(epoch_history(lab.members.first).map(&:last)).not_to include('Forced')
  end

  it 'replaces two of three members when their AZs change' do
    write(0, 'before the AZs change')
    # The restart of the remaining member must not need the errand.
    deploy_with(azs('z1', 'z4', 'z5'), properties: { 'mariadb.auto_recovery' => 'errand' })
    expect(lab.members).to eq(%w[mysql/0 mysql/3 mysql/4])
    expect(log(0, 'mariadb/drain.log')).to include('may leave: no other member remains')
    expect_complete_cluster
  end

  it 'keeps the last copy when the instance group is renamed, restarts it after a crash, ' \
     'and recovers with the old name' do
    lab.deploy(properties: {})
    write(0, 'before the rename')
    placement = current_azs
    expect { deploy_with({ '/instance_groups/name=mysql/name' => 'database' }) }
      .to raise_error(Lab::TaskError, /only copy.*deploy the previous name again/m)
    # BOSH deletes the three instances at once, so more than one of them may have refused.
    expect(serving).to eq(lab.members).and be_any
    lab.members.drop(1).each { |i| lab.delete_instance(i) }
    survivor = lab.members.first
    wait("#{survivor} to persist that it is alone") { persisted_view_size(survivor) == 1 }
    lab.kill(survivor)
    wait("#{survivor} to stop") { !synced?(survivor) }
    wait("#{survivor} to serve again") { synced?(survivor) }
    write(survivor, 'on the only member')
    deploy_with(placement)
    expect_complete_cluster
  end

  it 'stops create-swap-delete with IP addresses at the canary, and completes it with DNS addresses' do
    placement = current_azs
    write(lab.members.first, 'before the VMs are swapped')
    expect { deploy_with(placement.merge(create_swap_delete), recreate: true) }
      .to raise_error(Lab::TaskError, /post-start.*still serves at the IP addresses.*use_dns_addresses/m)
    expect(serving.size).to eq(2)
    deploy_with(placement.merge(dns_links))
    addresses, epochs = lab.members.map { |i| lab.address(i) }, epoch_history(lab.members.first)
    deploy_with(placement.merge(dns_links, create_swap_delete), recreate: true)
    expect(lab.members.map { |i| lab.address(i) } & addresses).to eq([])
    expect_complete_cluster
    expect(epoch_history(lab.members.first)).to eq(epochs), 'the cluster must never have stopped'
  end

  it 'changes the IP address of one member, and stops at the canary if all others change too' do
    placement, epochs = current_azs, epoch_history(lab.members.first)
    deploy_with(placement, move: [lab.members.last])
    expect_complete_cluster
    expect { deploy_with(placement, move: lab.members) }
      .to raise_error(Lab::TaskError, /post-start.*still serves at the IP addresses/m)
    expect(serving.size).to eq(2)
    deploy_with(placement, first: 1)
    wait_healthy
    expect(epoch_history(lab.members.first)).to eq(epochs), 'the cluster must never have stopped'
    deploy_with(placement)
    expect_complete_cluster
  end

  it 'does not take unreachable peers for peers that BOSH has not started' do
    canary = lab.members.first
    lab.stop(canary)
    lab.isolate(canary)
    expect { lab.start(canary) }.to raise_error(Lab::TaskError, /post-start.*cannot reach .*may still be serving/m)
    lab.heal
    wait_healthy
  end

  it 'refuses to restart or recreate the last serving member while the others are stopped' do
    last, *others = lab.members
    others.each { |i| lab.stop(i) }
    expect { lab.restart(last) }
      .to raise_error(Lab::TaskError, /drain.*would wait for the stopped members.*bosh start/m)
    expect { lab.recreate(last, drain: true) }
      .to raise_error(Lab::TaskError, /pre-stop.*would wait for the stopped members/m)
    expect { lab.agent(last).drain(resize: true) }.to raise_error(Lab::TaskError, /would wait for the stopped members/m)
    expect(serving).to eq([last])
    others.each { |i| lab.start(i, await: false) }
    expect_complete_cluster
  end

  it 'scales in after the other members were stopped, and recovers from a failed scale-out' do
    survivor, *others = lab.members
    placement = azs(lab.vm(survivor).instance['az'])
    others.each { |i| lab.stop(i) }
    deploy_with(placement, nodes: 1)
    write(survivor, 'after the scale-in')

    lab.exec(survivor, 'nft',
             'add table inet sst; add chain inet sst out { type filter hook output priority 0; }; ' \
             'add rule inet sst out tcp dport 4444 tcp flags != syn drop')
    expect do
      deploy_with(placement, nodes: 2, properties: { 'mariadb.post_start_timeout' => "#{10 * Lab::TIMEOUT_FACTOR}s" })
    end
      .to raise_error(Lab::TaskError, /post-start/)
    wait("#{survivor} to donate") { wsrep(survivor, 'local_state_comment') == 'Donor/Desynced' }
    deploy_with(placement, nodes: 1, properties: {})
    write(survivor, 'after the failed scale-out')
    expect_nothing_lost
    expect(epoch_history(survivor).map(&:last)).not_to include('Forced')
  end
end
