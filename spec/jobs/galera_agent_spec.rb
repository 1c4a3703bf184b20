# frozen_string_literal: true

require_relative 'support/rendering'

RSpec.describe 'job galera-agent', type: :rendering do
  def agent(properties) = JSON.parse(render('galera-agent', 'config/galera-agent.yml', properties: properties))

  # Covers: G15
  it 'serves HTTP unless certificates are set, and requires client certificates if one is configured' do
    server = { 'ca' => 'CA', 'server' => { 'certificate' => 'C', 'private_key' => 'K' } }
    expect(agent('password' => 'x')).not_to have_key('tls')
    expect(agent('password' => 'x', 'tls' => server)['tls']).not_to have_key('client_ca')
    expect(
      agent('password' => 'x', 'tls' => server.merge('client' => { 'certificate' => 'C', 'private_key' => 'K' }))['tls']
    ).to have_key('client_ca')
  end

  # Covers: C3
  it 'serves HTTP and HTTPS during a TLS migration, and lets clients fall back to HTTP only in mode offered' do
    files = { 'ca' => 'CA', 'server' => { 'certificate' => 'C', 'private_key' => 'K' },
              'client' => { 'certificate' => 'C', 'private_key' => 'K' } }
    server_allows_plaintext = %w[offered used required].to_h do |mode|
      [mode, agent('password' => 'x', 'tls' => files.merge('mode' => mode))['tls']['allow_plaintext']]
    end
    expect(server_allows_plaintext).to eq('offered' => true, 'used' => true, 'required' => nil)
    shared = ->(mode) { links(agent: { 'tls' => { 'ca' => 'CA', 'server_name' => 'x', 'mode' => mode } }) }
    { 'mariadb' => 'config/member.yml', 'bootstrap' => 'config/galera-bootstrap.yml' }.each do |job, file|
      client_allows_plaintext = %w[offered used required].map do |mode|
        JSON.parse(render(job, file, links: shared.(mode), index: 0))['agents']['tls']['allow_plaintext']
      end
      expect(client_allows_plaintext).to eq([true, nil, nil]), job
    end
  end

  it 'passes special characters in the password through unchanged' do
    expect(agent('password' => Rendering::SPECIAL_CHARS)['password']).to eq(Rendering::SPECIAL_CHARS)
  end

  it 'renders a scrape configuration for the Cloud Foundry prom_scraper' do
    tls = { 'ca' => 'CA', 'server' => { 'certificate' => 'C', 'private_key' => 'K' } }
    scraper = lambda do |properties|
      JSON.parse(render('galera-agent', 'config/prom_scraper_config.yml',
                        properties: { 'password' => 'x' }.merge(properties)))
    end
    expect(scraper.({})).to include('port' => 9200, 'scheme' => 'http', 'path' => '/metrics', 'instance_id' => 'id-1',
                                    'headers' => { 'Authorization' => "Basic #{['galera-agent:x'].pack('m0')}" })
    expect(scraper.('tls' => tls)).to include('scheme' => 'https', 'server_name' => 'galera-agent')
    expect(scraper.('tls' => tls.merge('mode' => 'offered'))).to include('scheme' => 'http')
  end

  it 'uses the mysql-diag properties only for the link' do
    expect(agent('password' => 'x', 'endpoint_password' => 'x')).to eq(agent('password' => 'x'))
    # mysql-diag reads all of these from the link, with or without TLS.
    tls_properties = YAML.load_file(File.join(RELEASE_DIR, 'jobs/galera-agent/spec'))['properties'].select do |name, _|
      name.start_with?('endpoint_tls')
    end
    expect(tls_properties.values).to all(include('default'))
  end

  it 'renders configurations that galera-agent accepts', :executables do
    tls = { 'ca' => 'CA', 'server' => { 'certificate' => 'C', 'private_key' => 'K' },
            'client' => { 'certificate' => 'C', 'private_key' => 'K' } }
    [{ 'password' => 'x' }, { 'password' => Rendering::SPECIAL_CHARS, 'tls' => tls },
     { 'password' => 'x', 'tls' => tls.merge('mode' => 'offered') },
     { 'password' => 'x', 'port' => 9201, 'available_when_read_only' => true }].each do |properties|
      _out, err, status = check_config('galera-agent', JSON.dump(agent(properties)))
      expect([status.exitstatus, err]).to eq([0, ''])
    end
  end
end
