# frozen_string_literal: true

require_relative 'support/cluster_helpers'

RSpec.describe 'a deploy while BOSH DNS is starting', type: :cluster do
  ClusterSpec.with_lab(self, 'boshdns', nodes: 2, rebuild_on_failure: false, ops: Lab::OpsFiles.default('jammy'))

  it 'gives the proxies on new jammy VMs the name server that knows the members' do
    lab.instances_with_job('proxy').each do |proxy|
      wait("#{proxy} to have a writer", 20) { lab.exec(proxy, 'curl', '--fail', 'http://127.0.0.1:1936/').ok? }
    end
  end

  it 'asks the other members before it starts one with a new cluster_name' do
    expect { lab.deploy(properties: { 'mariadb.cluster_name' => 'renamed' }) }
      .to raise_error(Lab::Error, %r{pre-start scripts failed.*mysql/1 is running in the cluster "galera"}m)
  end
end
