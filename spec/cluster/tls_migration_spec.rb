# frozen_string_literal: true

require_relative 'support/client_load'

# Enables and disables TLS through deploys, while a client writes through the proxy.
RSpec.describe 'TLS migration under load', :aggregate_failures, type: :cluster do
  ClusterSpec.with_lab_and_client(self, 'tlssw', ops: ClusterSpec::MINIMAL_WITH_PROXY)

  def step(what, ops_file) = deploy_under_load(what, Lab::OpsFiles.minimal(ops_file, tls: true, proxy: true))
  def encrypted?(instance) = value(instance, 'SELECT @@wsrep_provider_options').include?('socket.ssl = YES')
  def plain(instance) = lab.exec(0, 'curl', '--silent', '--max-time', '5', "http://#{lab.address(instance)}:9200/").out

  # Covers: C3, D1
  it 'migrates from plain text to TLS in three deploys, with a serving member throughout' do
    step('offered', 'tls-offered')
    expect(plain(1)).to eq('synced')
    step('used', 'tls-used')
    expect(plain(1)).to eq('synced')
    step('required', 'tls-dynamic')
    expect(lab.members.map { |i| [encrypted?(i), plain(i)] }.uniq).to eq([[true, '']])
  end

  # Covers: C3
  it 'migrates back to plain text in three deploys' do
    step('used', 'tls-used')
    step('offered', 'tls-offered')
    deploy_under_load('plain', ClusterSpec::MINIMAL_WITH_PROXY)
    expect(lab.members.map { |i| [encrypted?(i), plain(i)] }.uniq).to eq([[false, 'synced']])
  end
end
