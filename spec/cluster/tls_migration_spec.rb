# frozen_string_literal: true

require_relative 'support/client_load'

# Enables and disables TLS through deploys, while a client writes through the proxy.
RSpec.describe 'TLS migration under load', :aggregate_failures, type: :cluster do
  ops_file = ->(name) { File.join(RELEASE_DIR, "templates/ops/#{name}.yml") }
  base = ClusterSpec::SMALL + [ops_file.('proxy')]
  ClusterSpec.with_lab_and_client(self, 'tlssw', ops: base)

  define_method(:step) { |what, *ops| deploy_under_load(what, base + ops) }

  def encrypted?(instance) = value(instance, 'SELECT @@wsrep_provider_options').include?('socket.ssl = YES')
  def plain(instance) = lab.exec(0, 'curl', '--silent', '--max-time', '5', "http://#{lab.address(instance)}:9200/").out

  # Covers: C3, D1
  it 'migrates from plain text to TLS in three deploys, with a serving member throughout' do
    step('offered', ops_file.('tls'), ops_file.('tls-offered'))
    expect(plain(1)).to eq('synced')
    step('used', ops_file.('tls'), ops_file.('tls-used'))
    expect(plain(1)).to eq('synced')
    step('required', ops_file.('tls'), ops_file.('tls-dynamic'))
    expect(lab.members.map { |i| [encrypted?(i), plain(i)] }.uniq).to eq([[true, '']])
  end

  # Covers: C3
  it 'migrates back to plain text in three deploys' do
    step('used', ops_file.('tls'), ops_file.('tls-used'))
    step('offered', ops_file.('tls'), ops_file.('tls-offered'))
    step('plain')
    expect(lab.members.map { |i| [encrypted?(i), plain(i)] }.uniq).to eq([[false, 'synced']])
  end
end
