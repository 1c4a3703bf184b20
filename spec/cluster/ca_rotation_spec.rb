# frozen_string_literal: true

require 'tempfile'
require_relative 'support/client_load'

# With tls.yml alone nothing falls back to plain text, and every rejoining member runs its state transfer script over TLS.
RSpec.describe 'CA rotation under load', :aggregate_failures, type: :cluster do
  # The arbitrator uses the members' certificates, and each step depends on its vote.
  base = ClusterSpec::SMALL + ClusterSpec::TLS + %w[arbitrator proxy].map { |name| File.join(RELEASE_DIR, "templates/ops/#{name}.yml") }
  ClusterSpec.with_lab_and_client(self, 'tlsca', ops: base)

  # A copy of each tls.yml variable, named `next_...` and issued by a new CA with the same common name.
  variables = YAML.load(File.read(ClusterSpec::TLS.first).gsub(/(name|ca): (galera|mariadb)_/, '\1: next_\2_')).select { |op| op['path'] == '/variables/-' }
  replace_op = ->(job, path, value) { { 'type' => 'replace', 'path' => "/instance_groups/name=mysql/jobs/name=#{job}/properties/tls/#{path}", 'value' => value } }
  trust = ->(*authorities) do
    [%w[galera-agent ca], %w[mariadb replication/ca], %w[mariadb server/ca]].map { |at| replace_op.(*at, authorities.map { |it| "((#{it}.certificate))" }.join("\n")) }
  end
  leaves = { 'galera_agent_server' => %w[galera-agent server], 'galera_agent_client' => %w[galera-agent client],
             'galera_replication' => %w[mariadb replication], 'mariadb_server' => %w[mariadb server] }.flat_map do |name, (job, at)|
    %w[certificate private_key].map { |part| replace_op.(job, "#{at}/#{part}", "((next_#{name}.#{part}))") }
  end

  define_method(:step) do |what, operations|
    file = Tempfile.create(['ops', '.yml'], lab.dir).tap { |f| f.write((variables + operations).to_yaml) }.tap(&:close).path
    deploy_under_load(what, base + [file])
  end

  # Covers: C3
  it 'rotates the CA in three deploys' do
    step('trust both CAs', trust.('galera_ca', 'next_galera_ca'))
    step('certificates from the new CA', trust.('galera_ca', 'next_galera_ca') + leaves)
    step('trust only the new CA', trust.('next_galera_ca') + leaves)
    expect(ctl(0, 'status').text).to match(/Next certificate to expire: tls.+ expires in \d{3} days/)
    expect_certificates(YAML.load_file(File.join(lab.dir, 'variables.yml')).transform_keys { |name| name.start_with?('next_') ? name.delete_prefix('next_') : "last_#{name}" })
  end
end
