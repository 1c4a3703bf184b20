# frozen_string_literal: true

require 'openssl'
require_relative 'rendering'

RSpec.describe 'job mariadb', type: :rendering do
  def my_cnf(properties = {}, **options) = render('mariadb', 'config/my.cnf', properties: properties, **options)
  def member(properties = {}, **options) = JSON.parse(render('mariadb', 'config/member.yml', properties: properties, **options))
  def seed(properties) = JSON.parse(render('mariadb', 'config/seed.yml', properties: properties))

  it 'renders my.cnf and member.yml as reviewed, with defaults' do
    expect_golden(my_cnf, 'my.cnf')
    expect_golden(JSON.pretty_generate(member) + "\n", 'member.json')
  end

  it 'renders my.cnf as reviewed, with everything' do
    pem = { 'ca' => 'CA', 'certificate' => 'CERT', 'private_key' => 'KEY' }
    all = { 'tls' => { 'replication' => pem, 'server' => pem, 'required' => true }, 'sst_method' => 'mariabackup', 'binlog' => { 'enabled' => true },
            'provider_options' => { 'gcs.fc_limit' => 128 }, 'additional_my_cnf' => { 'mysqld' => { 'max_allowed_packet' => '256M' } } }
    expect_golden(my_cnf(all), 'my-everything.cnf')
  end

  it 'finds the own instance by its id, whatever the addresses are (DNS names too)' do
    named = links
    named['mariadb']['instances'].each { |i| i['address'] = "q-#{i['index']}.bosh" }
    config = member(links: named, index: 2)
    expect(config['instance']).to eq('mysql/2')
    expect(config['cluster']['members'].map { |m| m['address'] }).to eq(%w[q-0.bosh q-1.bosh q-2.bosh])
    expect(read_by_mariadb(my_cnf(links: named))['wsrep_cluster_address']).to eq('gcomm://q-0.bosh:4567,q-1.bosh:4567,q-2.bosh:4567')
  end

  let(:keys) { {} }

  # Signed by itself, or `by` one that was made here. As with BOSH, the next authority has the name of the last one.
  def certificate(ends, subject = '/CN=x', by: nil)
    it = OpenSSL::X509::Certificate.new
    it.subject = OpenSSL::X509::Name.parse(subject)
    it.issuer = by ? OpenSSL::X509::Certificate.new(by).subject : it.subject
    it.not_before, it.not_after = Time.at(0), Time.at(ends)
    key = OpenSSL::PKey::EC.generate('prime256v1')
    it.public_key = key
    it.sign(keys.fetch(by, key), 'SHA256').to_pem.tap { |pem| keys[pem] = key }
  end

  it 'needs stunnel where full copies go by rsync, and members have TLS' do
    tls = { 'tls' => { 'replication' => { 'ca' => 'CA', 'certificate' => 'C', 'private_key' => 'K' } } }
    needed = [{}, tls, { 'sst_method' => 'rsync' }, tls.merge('sst_method' => 'rsync')].map { |given| member(given)['transfer_programs'] }
    expect(needed).to eq([nil, nil, nil, ['stunnel']])
  end

  it 'refuses a certificate without a common name, with which mariabackup copies nothing' do
    tls = ->(subject) { { 'tls' => { 'replication' => { 'ca' => 'CA', 'certificate' => certificate(9, subject), 'private_key' => 'K' } } } }
    expect { member(tls['/O=x']) }.to raise_error(/tls.replication.certificate: expected a common name/)
    expect(member(tls['/CN=x']).dig('mariadb', 'tls')).to match([include('private_key' => end_with('/replication.key'))])
  end

  it 'tells when the authority ends that has signed what is shown, also in the middle of a change', :aggregate_failures do
    old, new = certificate(1000), certificate(8000)
    between = certificate(7000, '/CN=between', by: old)
    { [old + new, certificate(9000, '/CN=leaf', by: old)] => 1000,
      [old + new, certificate(9000, '/CN=leaf', by: new)] => 8000,
      [old + new + between, certificate(9000, '/CN=leaf', by: between)] => 1000,
      [old + new, certificate(9000, '/CN=leaf', by: between) + between] => 1000 }.each do |(ca, shown), ends|
      expect(member({ 'tls' => { 'replication' => { 'ca' => ca, 'certificate' => shown, 'private_key' => 'K' } } })['certificates']).to include('tls.replication.ca' => ends)
      [shown, certificate(9000, by: new)].permutation do |server, client|
        agents = { 'ca' => ca, 'server_name' => 'x', 'server' => { 'certificate' => server }, 'client' => { 'certificate' => client } }
        expect(member(links: links(agent: { 'tls' => agents }))['certificates']).to include('tls.ca of galera-agent' => ends)
      end
    end
  end

  it 'tells when certificates end: the first of a chain, and the last of authorities that have signed none' do
    several = certificate(5000) + certificate(4000)
    tls = { 'tls' => { 'server' => { 'ca' => several, 'certificate' => certificate(5000) + certificate(4000), 'private_key' => 'KEY' } } }
    expect(member(tls)['certificates']).to eq('tls.server.ca' => 5000, 'tls.server.certificate' => 4000)
    agents = links(agent: { 'tls' => { 'ca' => several, 'server_name' => 'x', 'server' => { 'certificate' => certificate(3000) } } })
    expect(member(links: agents)['certificates']).to eq('tls.ca of galera-agent' => 5000, 'tls.server.certificate of galera-agent' => 3000)
    expect(member).not_to have_key('certificates')
  end

  it 'lists the members that are provisioned, so a scaled deployment is known as it is (S6, Q5)' do
    [1, 2, 5].each { |count| expect(member(links: links(count: count), index: 0)['cluster']['members'].size).to eq(count) }
  end

  it 'fails without the links' do
    expect { render('mariadb', 'config/member.yml', links: {}) }.to raise_error(JobTemplates::MissingLink)
    expect { render('mariadb', 'config/member.yml', links: { 'mariadb' => mariadb_link }) }.to raise_error(JobTemplates::MissingLink)
  end

  it 'passes hostile names and passwords through unchanged' do
    users = seed('seeded_databases' => [Rendering::HOSTILE], 'seeded_users' => { Rendering::HOSTILE => { 'role' => 'minimal', 'password' => "#{Rendering::HOSTILE}\nline" } })
    expect(users['databases']).to eq([Rendering::HOSTILE])
    expect(users['users'].first.values_at('name', 'password')).to eq([Rendering::HOSTILE, "#{Rendering::HOSTILE}\nline"])
    expect(member(links: links(agent: { 'password' => Rendering::HOSTILE }))['agents']['password']).to eq(Rendering::HOSTILE)
  end

  it 'quotes hostile values in my.cnf so that MariaDB reads them unchanged' do
    value = %q(a "b" \\ c # d ; e 'f' = g)
    expect(read_by_mariadb(my_cnf({ 'cluster_name' => value }))['wsrep_cluster_name']).to eq(value)
    expect(read_by_mariadb(my_cnf({ 'additional_my_cnf' => { 'mysqld' => { 'init_connect' => value } } }))['init_connect']).to eq(value)
  end

  it 'refuses what my.cnf cannot hold, naming the property' do
    { { 'cluster_name' => "a\nwsrep_on=OFF" } => /cluster_name must not hold a line break/,
      { 'additional_my_cnf' => { "mysqld]\n[x" => {} } } => /additional_my_cnf.*is no section/,
      { 'additional_my_cnf' => { 'mysqld' => { "a\nb" => 1 } } } => /is no option/,
      { 'additional_my_cnf' => { 'mysqld' => { 'a' => "1\nb=2" } } } => /additional_my_cnf.mysqld.a must not hold a line break/,
      { 'provider_options' => { 'gcs.fc_limit' => '1;pc.ignore_sb=true' } } => /must not hold ;/,
      { 'sst_method' => 'mysqldump' } => /sst_method: expected mariabackup or rsync/,
      { 'tls' => { 'server' => { 'ca' => 'x' } } } => /tls.server: .* together/,
      { 'tls' => { 'replication' => { 'ca' => 'x' } } } => /tls.replication: .* together/,
      { 'tls' => { 'required' => true } } => /tls.required needs tls.server/ }.each do |properties, message|
      expect { my_cnf(properties) }.to raise_error(message)
    end
  end

  it 'refuses provider options that let two primary components come about (H12)' do
    %w[pc.ignore_sb pc.ignore_quorum pc.bootstrap pc.recovery].each do |option|
      expect { my_cnf({ 'provider_options' => { option => 'true' } }) }.to raise_error(/#{option} is not to be set/)
    end
  end

  it 'refuses seeded users without role or password, naming them' do
    expect { seed('seeded_users' => { 'app' => { 'role' => 'admin' } }) }.to raise_error(/seeded_users.app.password/)
    expect { seed('seeded_users' => { 'app' => { 'password' => 'x' } }) }.to raise_error(/seeded_users.app.role/)
  end

  it 'keeps an acknowledged commit on disk, and the buffer pool warm (H7)' do
    options = read_by_mariadb(my_cnf)
    expect(options).to include('innodb_flush_log_at_trx_commit' => '1', 'binlog_format' => 'ROW', 'innodb_autoinc_lock_mode' => '2',
                               'innodb_buffer_pool_dump_at_shutdown' => 'ON', 'innodb_buffer_pool_load_at_startup' => 'ON', 'wsrep_on' => 'ON')
    expect(options['wsrep_provider_options']).to include('pc.recovery=true', 'gcache.recover=yes', 'gcache.size=512M')
  end

  it 'names every file with a secret as private' do
    config = member
    secret = job('mariadb').destinations.grep(/seed|member|\.key\z/).map { |f| "/var/vcap/jobs/mariadb/#{f}" }
    expect(config['paths']['private_files']).to match_array(secret)
  end

  it 'renders what galera-start accepts, in every form', :executables do
    tls = { 'tls' => { 'ca' => 'CA', 'server_name' => 'x', 'client' => { 'certificate' => 'C', 'private_key' => 'K' } } }
    users = { 'app' => { 'role' => 'schema', 'databases' => ['shop'], 'password' => Rendering::HOSTILE }, 'root2' => { 'role' => 'admin', 'password' => 'x', 'host' => 'localhost' } }
    [links, links(count: 1), links(agent: tls), links(agent: { 'password' => Rendering::HOSTILE })].each do |given|
      config = JSON.parse(render('mariadb', 'config/member.yml', links: given, index: 0))
      _out, err, status = check_config('galera-start', '') do |dir|
        File.write("#{dir}/seed.yml", render('mariadb', 'config/seed.yml', properties: { 'seeded_databases' => ['shop'], 'seeded_users' => users }))
        config['paths']['seed_file'] = "#{dir}/seed.yml"
        File.write("#{dir}/config.yml", JSON.dump(config))
      end
      expect([status.exitstatus, err]).to eq([0, ''])
    end
  end
end
