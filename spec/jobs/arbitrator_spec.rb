# frozen_string_literal: true

require_relative 'support/rendering'

RSpec.describe 'job arbitrator', type: :rendering do
  arbitrators = {
    'instances' => [{ 'name' => 'arbitrator', 'index' => 0, 'id' => 'id-1', 'az' => 'z3', 'address' => '10.0.0.9',
                      'bootstrap' => true, 'properties' => {} }],
    'properties' => {}
  }
  pem = { 'ca' => 'CA', 'certificate' => 'C', 'private_key' => 'K' }

  define_method(:all_links) do |mariadb: {}, agent: {}|
    links(mariadb: mariadb, agent: agent).merge('arbitrator' => arbitrators)
  end
  define_method(:arbitrator) do |links = all_links, **options|
    JSON.parse(render('arbitrator', 'config/galera-arbitrator.yml', links: links, **options))
  end

  it 'finds its own instance by ID, lists the members, and uses the agent port and credentials' do
    config = arbitrator
    expect(config['instance']).to eq('arbitrator/0')
    expect(config['cluster']['members'].map { |m| m['name'] }).to eq(%w[mysql/0 mysql/1 mysql/2])
    expect(config['cluster']['arbitrators'])
      .to eq([{ 'name' => 'arbitrator/0', 'id' => 'id-1', 'address' => '10.0.0.9' }])
    expect(config.values_at('agents', 'listen'))
      .to match([a_hash_including('port' => 9200, 'password' => 'secret'), { 'address' => '0.0.0.0', 'port' => 9200 }])
    expect(config).not_to have_key('tls')
  end

  it 'appears in member.yml only if it is deployed' do
    member = ->(given) { JSON.parse(render('mariadb', 'config/member.yml', links: given))['cluster'] }
    expect(member.call(all_links)['arbitrators'])
      .to eq([{ 'name' => 'arbitrator/0', 'id' => 'id-1', 'az' => 'z3', 'address' => '10.0.0.9' }])
    expect(member.call(links)).not_to have_key('arbitrators')
  end

  it 'inherits the group communication options of the members and disables PC recovery' do
    options = lambda do |given|
      arbitrator(all_links(mariadb: { 'network_profile' => 'wan' }.merge(given)))['garbd']['options'].split(';')
    end
    expect(options.call({})).to eq(%w[gmcast.listen_addr=tcp://0.0.0.0:4567 pc.recovery=false])
    given = { 'provider_options' => { 'evs.suspect_timeout' => 'PT9S', 'gcs.fc_limit' => 5, 'gcache.size' => '1G' } }
    expect(options.call(given))
      .to eq(%w[evs.suspect_timeout=PT9S gmcast.listen_addr=tcp://0.0.0.0:4567 pc.recovery=false])
    expect(options.call('tls' => { 'replication' => pem }))
      .to include('socket.ssl=yes', 'socket.ssl_key=/var/vcap/jobs/arbitrator/config/tls/replication.key')
  end

  it 'uses the same timers as the members in each network profile' do
    %w[lan fast wan].each do |name|
      profile = { 'network_profile' => name }
      configs = [arbitrator(all_links(mariadb: profile))['garbd']['options'],
                 render('mariadb', 'config/my.cnf', properties: profile)]
      expect(configs.map { |text| text.scan(/evs\.\w+=[\w.]+/) }.uniq.size).to eq(1)
    end
  end

  it 'uses the agent timeout of the members' do
    expect(arbitrator(all_links(mariadb: { 'agent_timeout' => '7s' }))['agent_timeout']).to eq('7s')
  end

  it 'fails without the links, or on an instance that is not an arbitrator' do
    expect { arbitrator({}) }.to raise_error(JobTemplates::MissingLink)
    expect { arbitrator(all_links, index: 2) }.to raise_error(/id-2 is not in the arbitrator link/)
  end

  it 'renders configurations that galera-arbitrator accepts', :executables do
    tls = {
      'tls' => { 'ca' => 'CA', 'server_name' => 'x', 'server' => pem.except('ca'), 'client' => pem.except('ca') }
    }
    [all_links, all_links(agent: tls, mariadb: { 'tls' => { 'replication' => pem } }),
     all_links(agent: { 'password' => Rendering::SPECIAL_CHARS })].each do |given|
      _out, err, status = check_config('galera-arbitrator', JSON.dump(arbitrator(given)))
      expect([status.exitstatus, err]).to eq([0, ''])
    end
    expect(check_config('galera-arbitrator', JSON.dump(arbitrator.merge('instance' => 'x')))[1..].join)
      .to match(/cluster.arbitrators, found "x"/)
  end
end
