# frozen_string_literal: true

require_relative 'support/cluster_helpers'

RSpec.describe 'a deploy that replaces or renames members', type: :cluster do
  ClusterSpec.with_lab(self, 'replace', ops: ClusterSpec::DEFAULT, properties: { 'mariadb.drain.unhealthy_peer_timeout' => '5s', 'proxy.drain.delay' => '0s' })

  # Deploys with the given keys of the members' instance group replaced.
  def deploy_with(update: {}, **group)
    values = update.transform_keys { |key| "/update/#{key}" }.merge(group.transform_keys { |key| "/instance_groups/name=mysql/#{key}?" })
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
      expect { deploy_with(**placement) }.to raise_error(Lab::Error, /cannot leave: .*not reachable: #{lost}.*maintenance on MEMBER/)
      ctl(0, 'maintenance', 'on', lost, '--reason', 'deleted')
      deploy_with(**placement)
    end
    expect(ctl(0, 'status').text).not_to match(/maintenance/i)
  end

  it 'stops a rename with migrated_from at the first member, and completes it with the advised steps' do
    write(0, 'before the rename')
    renamed = { azs: azs, migrated_from: [{ 'name' => 'mysql' }], name: 'db' }
    expect { deploy_with(**renamed) }.to raise_error(Lab::TaskError, /pre-start.*was renamed.*Do not deploy the previous manifest/m)
    write(1, 'after the refusal')
    lab.members.each { |member| lab.stop(member) }
    deploy_with(**renamed)
    lab.start
    expect_nothing_lost
    wait('a write through the proxies') { lab.sql_through_proxies("INSERT INTO ledger.entries VALUES ('renamed')").ok? }
    wait('the status to be Healthy') { ctl(0, 'status').ok? }
  end
end
