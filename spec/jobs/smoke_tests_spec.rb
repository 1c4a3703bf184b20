# frozen_string_literal: true

require_relative 'support/rendering'

RSpec.describe 'job smoke-tests', type: :rendering do
  def smoke(properties = {}, **options)
    JSON.parse(render('smoke-tests', 'config/galera-smoke.yml', properties: { 'password' => 'x' }.merge(properties),
                      **options))
  end

  it 'writes through the proxies, or through each member if there are none, and reads from each member' do
    expect(smoke['endpoints']).to eq([{ 'name' => 'proxy/0', 'address' => '10.0.0.20', 'port' => 3306 },
                                      { 'name' => 'proxy/1', 'address' => '10.0.0.21', 'port' => 3306 }])
    without_proxy = smoke(links: links.except('proxy'))
    expect(without_proxy['endpoints']).to eq(without_proxy['members'])
    expect(without_proxy['members'].map { |m| m['name'] }).to eq(%w[mysql/0 mysql/1 mysql/2])
    expect { smoke(links: {}) }.to raise_error(JobTemplates::MissingLink)
  end

  it 'uses TLS if the members offer it' do
    expect(smoke).not_to have_key('tls')
    encrypted = links(mariadb: { 'tls' => { 'server' => { 'ca' => "CA\nline" } } })
    expect(smoke(links: encrypted)['tls']).to eq('ca' => '/var/vcap/jobs/smoke-tests/config/tls/server-ca.pem')
    expect(render('smoke-tests', 'config/tls/server-ca.pem', links: encrypted)).to eq("CA\nline\n")
  end

  it 'passes special characters through unchanged' do
    special = { 'user' => Rendering::SPECIAL_CHARS, 'password' => "#{Rendering::SPECIAL_CHARS}\nline",
                'database' => Rendering::SPECIAL_CHARS }
    expect(smoke(special)).to include(special)
  end

  it 'renders configurations that galera-smoke accepts', :executables do
    [links, links.except('proxy'), links(mariadb: { 'tls' => { 'server' => { 'ca' => 'CA' } } })].each do |given|
      _out, err, status = check_config('galera-smoke',
                                       JSON.dump(smoke({ 'password' => Rendering::SPECIAL_CHARS }, links: given)))
      expect([status.exitstatus, err]).to eq([0, ''])
    end
    _out, err, status = check_config('galera-smoke', JSON.dump(smoke.merge('step_timeout' => 'soon')))
    expect([status.exitstatus, err]).to match([2, /step_timeout: expected a duration/])
  end
end
