# frozen_string_literal: true

require 'tempfile'
require_relative 'support/client_load'

# With the default TLS settings nothing between the members falls back to plain text, and every rejoining member runs
# its state transfer script over TLS.
RSpec.describe 'CA rotation under load', :aggregate_failures, type: :cluster do
  # The arbitrator uses the members' certificates, and each step depends on its vote.
  base = Lab::OpsFiles.minimal('arbitrator', tls: true, proxy: true)
  ClusterSpec.with_lab_and_client(self, 'tlsca', ops: base)

  # A copy of each certificate variable, named `next_...` and issued by a new CA with the same common name.
  variables = JSON.parse(ClusterSpec.certificate_variables.to_json.gsub(/"(name|ca)":"/, '\0next_')).map do |it|
    { 'type' => 'replace', 'path' => '/variables/-', 'value' => it }
  end
  replace_op = ->(job, path, value) do
    { 'type' => 'replace',
      'path' => "/instance_groups/name=#{job == 'proxy' ? 'proxy' : 'mysql'}/jobs/name=#{job}/properties/#{path}",
      'value' => value }
  end
  trust = ->(*authorities) do
    [%w[galera-agent tls/ca], %w[mariadb tls/replication/ca], %w[mariadb tls/server/ca]]
      .map do |at|
        replace_op.(*at,
                    authorities.map do |it|
                      "((#{at.last.include?('replication') ? it.sub('_ca', '_replication_ca') : it}.certificate))"
                    end.join("\n"))
      end
  end
  leaves = [%w[galera_agent_server galera-agent tls/server], %w[galera_agent_client galera-agent tls/client],
            %w[galera_replication mariadb tls/replication], %w[mariadb_server mariadb tls/server],
            %w[proxy_server proxy stats/tls]].flat_map do |name, job, at|
    %w[certificate private_key].map { |part| replace_op.(job, "#{at}/#{part}", "((next_#{name}.#{part}))") }
  end

  define_method(:step) do |what, operations|
    file = Tempfile.create(['ops', '.yml'], lab.dir)
      .tap { |f| f.write((variables + operations).to_yaml) }.tap(&:close).path
    deploy_under_load(what, base + [file])
  end

  # Covers: C3
  it 'rotates the CA in three deploys' do
    step('trust both CAs', trust.('galera_ca', 'next_galera_ca'))
    step('certificates from the new CA', trust.('galera_ca', 'next_galera_ca') + leaves)
    step('trust only the new CA', trust.('next_galera_ca') + leaves)
    expect(ctl(0, 'status').text).to match(/Next certificate to expire: tls.+ expires in \d{3} days/)
    expect_certificates(YAML.load_file(File.join(lab.dir, 'variables.yml')).transform_keys do |name|
      name.start_with?('next_') ? name.delete_prefix('next_') : "last_#{name}"
    end)
  end
end
