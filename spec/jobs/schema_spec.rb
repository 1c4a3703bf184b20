# frozen_string_literal: true

require_relative 'rendering'

RSpec.describe 'properties_schema.json', type: :rendering do
  Dir[File.join(RELEASE_DIR, 'jobs/*')].each do |directory|
    it "of #{File.basename(directory)} is what its spec says, and takes its defaults" do
      schema, file = Schema.of(YAML.load_file("#{directory}/spec")), "#{directory}/properties_schema.json"
      File.write(file, "#{JSON.pretty_generate(schema).gsub(/\[\s+(.*?)\s+\]/m) { "[#{Regexp.last_match(1).split.join(' ')}]" }}\n") if ENV['UPDATE_GOLDEN']
      expect(JSON.load_file(file)).to eq(schema), 'differs from the spec; UPDATE_GOLDEN=1 writes it anew'
      expect(against_schema(File.basename(directory), {})).to eq([])
    end
  end

  it 'refuses a value of another kind' do
    wrong = { 'port' => 'mysql', 'seeded_databases' => 'cf', 'tls' => { 'required' => 'no', 'server' => { 'ca' => { 'certificate' => 'C' } } } }
    expect(against_schema('mariadb', wrong)).to match_array(%w[port seeded_databases tls.required tls.server.ca])
  end

  it 'takes what YAML makes of a value' do
    expect(against_schema('mariadb', YAML.safe_load('{series: 11.8, gcache_size: 1024, slow_query_log: {seconds: 0.5}, max_connections: "9"}'))).to eq([])
    expect(against_schema('mariadb', { 'audit_log' => { 'events' => 'CONNECT' } }) + against_schema('proxy', { 'inactive_port' => '' })).to eq([])
    expect(against_schema('maintenance', YAML.safe_load('mode: on'))).to eq([])
  end
end
