# frozen_string_literal: true

require_relative 'support/rendering'

RSpec.describe 'job bootstrap', type: :rendering do
  def errand(**options) = JSON.parse(render('bootstrap', 'config/galera-bootstrap.yml', **options))

  it 'takes the members and the agent credentials from the links' do
    config = errand
    expect(config['runs_on']).to eq('mysql/1')
    expect(config['cluster']['members'].map { |m| m['name'] }).to eq(%w[mysql/0 mysql/1 mysql/2])
    expect(config['agents']).to include('port' => 9200, 'username' => 'galera-agent', 'password' => 'secret')
    expect(config).to include('galera_port' => 4567)
  end

  it 'fails without the links' do
    expect { errand(links: {}) }.to raise_error(JobTemplates::MissingLink)
  end

  it 'renders configurations that galera-bootstrap accepts', :executables do
    tls = {
      'tls' => { 'ca' => 'CA', 'server_name' => 'x', 'client' => { 'certificate' => 'C', 'private_key' => 'K' } }
    }
    [links, links(count: 1), links(agent: tls), links(agent: { 'password' => Rendering::SPECIAL_CHARS })]
      .each do |given|
      _out, err, status = check_config('galera-bootstrap', JSON.dump(errand(links: given, index: 0)))
      expect([status.exitstatus, err]).to eq([0, ''])
    end
  end
end
