# frozen_string_literal: true

require_relative 'support/cluster_helpers'

RSpec.describe 'a deploy that replaces or renames members', type: :cluster do
  ClusterSpec.with_lab(self, 'replace', ops: ClusterSpec::DEFAULT,
                       properties: { 'mariadb.drain.unhealthy_peer_timeout' => '5s', 'proxy.drain.delay' => '0s' })

  # Deploys with the given keys of the members' instance group replaced.
  def deploy_with(update: {}, **group)
    values = update.transform_keys { |key| "/update/#{key}" }
      .merge(group.transform_keys { |key| "/instance_groups/name=mysql/#{key}?" })
    file = File.join(lab.dir, 'group.yml')
    File.write(file, YAML.dump(values.map { |path, value| { 'type' => 'replace', 'path' => path, 'value' => value } }))
    lab.deploy(ops: ClusterSpec::DEFAULT + [file])
  end

  def azs(members = lab.members) = members.map { |i| lab.vm(i).instance['az'] }

  def expect_no_bootstrap
    write(0, "before #{SecureRandom.hex(4)}")
    epochs = epoch_history(0)
    yield
    wait_peers_known
    expect_nothing_lost
    expect(epoch_history(0)).to eq(epochs)
  end

  it 'replaces a member that stopped without quorum' do
    expect_no_bootstrap do
      isolate_and_wait(2)
      wait('mysql/2 to lose quorum') { wsrep(2, 'cluster_status') == 'non-Primary' }
      lab.stop(2)
      lab.heal
      deploy_with(azs: %w[z1 z2 z4])
    end
  end

  # Follows "A deleted member is reported as not reachable" in src/guide/troubleshooting/deploy-fails.md.
  it 'replaces a member whose VM is gone, once the operator has named it' do
    lost, placement = lab.members.last, { azs: %w[z1 z2 z2], update: { max_in_flight: 2 } }
    expect_no_bootstrap do
      lab.power_off(lost)
      expect { deploy_with(**placement) }
        .to raise_error(Lab::Error, /cannot leave: .*not reachable: #{lost}.*maintenance on MEMBER/)
      ctl(0, 'maintenance', 'on', lost, '--reason', 'deleted')
      deploy_with(**placement)
    end
    expect(ctl(0, 'status').text).not_to match(/maintenance/i)
  end

  # The resurrector cannot recreate the last VM while this hook runs.
  it 'ends post-deploy soon if the cluster is down and waits for a lost VM' do
    write(0, 'before the loss')
    lab.power_off(*lab.members)
    *returned, lost = lab.members
    lab.power_on(*returned)
    returned.each { |member| wait_phase(member, 'waiting') }
    expect { lab.agent(0).run_script('post-deploy') }.to raise_error(Lab::Error, /VM does not answer.*#{lost}/m)
    lab.power_on(lost)
    wait_healthy
    expect_nothing_lost
  end

  # Follows the same section, for a deploy that also removes all other members.
  it 'scales down to one member while another is lost' do
    lab.power_off(lost = lab.members.last)
    wait_healthy(lab.members - [lost])
    expect { lab.agent(0).run_script('post-deploy') }.to raise_error(Lab::Error, /VM does not answer.*#{lost}/m)
    expect(ctl(0, 'maintenance', 'on', lost, '--reason', 'deleted')).to be_ok
    write(0, 'before scaling down')
    deploy_with(azs: azs.first(1), instances: 1)
    expect_nothing_lost
    deploy_with(azs: %w[z1 z2 z3])
    wait_peers_known
  end

  # The lab's director does not model what a real one does afterwards, so this example is the last.
  it 'refuses a rename with migrated_from at the first member, while the others keep serving' do
    renamed = { azs: azs, migrated_from: [{ 'name' => 'mysql' }], name: 'db' }
    expect { deploy_with(**renamed) }
      .to raise_error(Lab::TaskError, /pre-start.*renamed, which is not supported.*Do not deploy/m)
    write(1, 'after the refusal')
    expect(ctl(1, 'runbook', 'change-topology').text).to include('bosh ignore db/0')
  end
end
