# frozen_string_literal: true

require_relative 'support/cluster_helpers'

# Follows "A deleted member is reported as not reachable" in docs/src/troubleshooting/deploy-fails.md.
RSpec.describe 'a deploy that replaces a failed member', type: :cluster do
  base = ClusterSpec::MINIMAL
  ClusterSpec.with_lab(self, 'replace', rebuild_on_failure: false, ops: base, properties: { 'mariadb.drain.unhealthy_peer_timeout' => '5s' })

  it 'is refused at the next member, and completes with --skip-drain without a bootstrap' do
    write(0, 'before the member fails')
    epochs = epoch_history(0)
    # A member that stops without quorum does not announce its departure.
    isolate_and_wait(2)
    wait_healthy_among([0, 1])
    lab.stop(2)
    lab.heal

    new_az = File.join(lab.dir, 'new-az.yml')
    File.write(new_az, YAML.dump([{ 'type' => 'replace', 'path' => '/instance_groups/name=mysql/azs', 'value' => %w[z1 z2 z4] }]))
    expect { lab.deploy(ops: base + [new_az]) }.to raise_error(Lab::Error, %r{mysql/0 cannot leave: .*not reachable: mysql/2.*--skip-drain})
    expect(lab.members).to eq(%w[mysql/0 mysql/1 mysql/3])
    write(0, 'after the refusal')

    lab.deploy(skip_drain: true)
    wait_healthy
    expect_nothing_lost
    expect(epoch_history(0)).to eq(epochs)
  end
end
