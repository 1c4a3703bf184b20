# frozen_string_literal: true

require_relative 'support/rendering'

RSpec.describe 'properties_schema.json', type: :rendering do
  Dir[File.join(RELEASE_DIR, 'jobs/*')].each do |directory|
    it "of #{File.basename(directory)} matches the job spec and accepts its defaults" do
      schema, file = Schema.from_spec(YAML.load_file("#{directory}/spec")), "#{directory}/properties_schema.json"
      File.write(file, "#{JSON.pretty_generate(schema).gsub(/\[\s+(.*?)\s+\]/m) { "[#{Regexp.last_match(1).split.join(' ')}]" }}\n") if ENV['UPDATE_GOLDEN']
      expect(JSON.load_file(file)).to eq(schema), 'differs from the spec; UPDATE_GOLDEN=1 regenerates it'
      expect(schema_violations(File.basename(directory), {})).to eq([])
    end
  end

  it 'rejects a value of the wrong type' do
    wrong = { 'port' => 'mysql', 'seeded_databases' => 'cf', 'tls' => { 'required' => 'no', 'server' => { 'ca' => { 'certificate' => 'C' } } } }
    expect(schema_violations('mariadb', wrong)).to match_array(%w[port seeded_databases tls.required tls.server.ca])
  end

  it 'accepts the types that YAML infers from unquoted values' do
    expect(schema_violations('mariadb', YAML.safe_load('{series: 11.8, gcache_size: 1024, slow_query_log: {seconds: 0.5}, max_connections: "9"}'))).to eq([])
    expect(schema_violations('mariadb', { 'audit_log' => { 'events' => 'CONNECT' } }) + schema_violations('proxy', { 'inactive_port' => '' })).to eq([])
    expect(schema_violations('maintenance', YAML.safe_load('mode: on'))).to eq([])
  end
end
