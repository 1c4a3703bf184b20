# frozen_string_literal: true

require 'tempfile'
require_relative 'client'

# With tls.yml alone nothing falls back to clear text, and each member that comes back gets its state by a script with TLS.
RSpec.describe 'a cluster with TLS under load', :aggregate_failures, type: :cluster do
  # The arbitrator has the members' certificates, and its vote carries each step.
  base = ClusterSpec::SMALL + ClusterSpec::TLS + %w[arbitrator proxy].map { |name| File.join(RELEASE_DIR, "templates/ops/#{name}.yml") }
  ClusterSpec.with_lab_under_load(self, 'tlsca', ops: base)

  # Each variable of tls.yml once more, as `next_...`, of another authority with the same name.
  variables = YAML.load(File.read(ClusterSpec::TLS.first).gsub(/(name|ca): (galera|mariadb)_/, '\1: next_\2_')).select { |op| op['path'] == '/variables/-' }
  put = ->(job, path, value) { { 'type' => 'replace', 'path' => "/instance_groups/name=mysql/jobs/name=#{job}/properties/tls/#{path}", 'value' => value } }
  trust = ->(*authorities) do
    [%w[galera-agent ca], %w[mariadb replication/ca], %w[mariadb server/ca]].map { |at| put.(*at, authorities.map { |it| "((#{it}.certificate))" }.join("\n")) }
  end
  leaves = { 'galera_agent_server' => %w[galera-agent server], 'galera_agent_client' => %w[galera-agent client],
             'galera_replication' => %w[mariadb replication], 'mariadb_server' => %w[mariadb server] }.flat_map do |name, (job, at)|
    %w[certificate private_key].map { |part| put.(job, "#{at}/#{part}", "((next_#{name}.#{part}))") }
  end

  define_method(:step) do |what, operations|
    file = Tempfile.create(['ops', '.yml'], lab.dir).tap { |f| f.write((variables + operations).to_yaml) }.tap(&:close).path
    deploy_under_load(what, base + [file])
  end

  it 'C3: is given another authority in three deploys' do
    step('both authorities', trust.('galera_ca', 'next_galera_ca'))
    step('certificates of the next one', trust.('galera_ca', 'next_galera_ca') + leaves)
    step('the next one alone', trust.('next_galera_ca') + leaves)
    expect(ctl(0, 'status').words).to match(/First certificate to end: tls.+ ends in \d{3} days/)
    expect_shown(YAML.load_file(File.join(lab.dir, 'variables.yml')).transform_keys { |name| name.start_with?('next_') ? name.delete_prefix('next_') : "last_#{name}" })
  end
end
