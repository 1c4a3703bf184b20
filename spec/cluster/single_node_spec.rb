# frozen_string_literal: true

require_relative 'support/cluster_helpers'

RSpec.describe 'a single-member cluster', type: :cluster do
  ClusterSpec.with_lab(self, 'single', nodes: 1, ops: ClusterSpec::MINIMAL_WITH_PROXY)

  it 'serves, reports healthy, and gives the errand nothing to do' do
    write(0, 'alone')
    wait('the health check to pass') { http(0, '/', auth: false) == [200, 'synced'] }
    expect(errand.values.map(&:status)).to eq([0])
    expect(ctl(0, 'status').out).to include('HEALTHY. 1 of 1 members synced')
  end

  # Covers: G4, G5
  it 'reports its state and seqno as galera_check does' do
    output_of = ->(command) { ctl(0, command).out.chomp }
    expect([output_of.call('state'), output_of.call('seqno')]).to match(['running', a_string_matching(/\A\d+\z/)])
    lab.stop(0)
    expect([output_of.call('state'), output_of.call('seqno')]).to match(['stopped', a_string_matching(/\A\d+\z/)])
  end

  # Covers: G2
  it 'bootstraps automatically after a stop, because all members are reachable' do
    lab.start(0)
    wait_healthy
    expect(epoch_history(0).last).to eq(%w[mysql/0 EveryMemberSeen])
    expect_nothing_lost
  end

  it 'recovers automatically from a crash, because its saved view has one member' do
    lab.kill(0)
    wait_healthy
    expect_nothing_lost
  end

  it 'refuses data from a later MariaDB series before the server touches it, even without pre-start' do
    lab.stop(0)
    lab.exec(0, 'sh', '-c', "echo 99.1.2-MariaDB >#{data_path(0, 'mariadb_upgrade_info')}")
    files = -> { lab.exec(0, 'find', data_path(0), '-type', 'f', '-printf', '%p %C@\n').out }
    before = files.call
    expect { lab.start(0) }.to raise_error(/pre-start.*written by MariaDB 99.1/m)
    lab.exec(0, '/var/vcap/jobs/mariadb/bin/start')
    wait_detail('mysql/0', /written by MariaDB 99.1/)
    expect(files.call).to eq(before)
    remove_data_files(0, 'mariadb_upgrade_info')
    lab.restart(0)
    wait_healthy
  end

  it 'keeps its data when the VM is recreated' do
    lab.recreate(0)
    wait_healthy
    expect_nothing_lost
  end
end
