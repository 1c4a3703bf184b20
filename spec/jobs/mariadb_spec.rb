# frozen_string_literal: true

require 'openssl'
require_relative 'support/rendering'

RSpec.describe 'job mariadb', type: :rendering do
  def my_cnf(properties = {}, **options) = render('mariadb', 'config/my.cnf', properties: properties, **options)

  def member(properties = {}, **options)
    JSON.parse(render('mariadb', 'config/member.yml', properties: properties, **options))
  end

  def seed(properties) = JSON.parse(render('mariadb', 'config/seed.yml', properties: properties))

  it 'renders my.cnf and member.yml that match the golden files with default properties' do
    expect_golden(my_cnf, 'my.cnf')
    expect_golden(JSON.pretty_generate(member) + "\n", 'member.json')
  end

  it 'renders a my.cnf that matches the golden file with all features enabled' do
    pem = { 'ca' => 'CA', 'certificate' => 'CERT', 'private_key' => 'KEY' }
    all = { 'tls' => { 'replication' => pem, 'server' => pem, 'required' => true },
            'provider_options' => { 'gcs.fc_limit' => 128 },
            'additional_my_cnf' => { 'mysqld' => { 'max_allowed_packet' => '256M' } } }
    expect_golden(my_cnf(all), 'my-everything.cnf')
  end

  # Covers: Q15
  it "waits for a peer for longer than Galera's inactive timeout of 15 s by default" do
    expect(member['timeouts'].values_at('drain_unhealthy_peer', 'pc_recovery').map do |timeout|
      Integer(timeout.delete_suffix('s'))
    end).to all(be > 15)
  end

  it 'finds its own instance by ID, also if the addresses are DNS names' do
    named = links
    named['mariadb']['instances'].each { |i| i['address'] = "q-#{i['index']}.bosh" }
    config = member(links: named, index: 2)
    expect(config['instance']).to eq('mysql/2')
    expect(config['cluster']['members'].map { |m| m['address'] }).to eq(%w[q-0.bosh q-1.bosh q-2.bosh])
    expect(parse_my_cnf(my_cnf(links: named))['wsrep_cluster_address'])
      .to eq('gcomm://q-0.bosh:4567,q-1.bosh:4567,q-2.bosh:4567')
  end

  let(:keys) { {} }

  # Returns a PEM certificate, self-signed or signed `by` an earlier result. As in BOSH, a rotated CA keeps its subject.
  def certificate(expiry, subject = '/CN=x', by: nil)
    cert = OpenSSL::X509::Certificate.new
    cert.subject = OpenSSL::X509::Name.parse(subject)
    cert.issuer = by ? OpenSSL::X509::Certificate.new(by).subject : cert.subject
    cert.not_before, cert.not_after = Time.at(0), Time.at(expiry)
    key = OpenSSL::PKey::EC.generate('prime256v1')
    cert.public_key = key
    cert.sign(keys.fetch(by, key), 'SHA256').to_pem.tap { |pem| keys[pem] = key }
  end

  it 'rejects a replication certificate without a common name, which would break a mariabackup SST' do
    tls = lambda do |subject|
      pem = certificate(Time.now.to_i + 3600, subject)
      { 'tls' => { 'replication' => { 'ca' => pem, 'certificate' => pem, 'private_key' => keys[pem].to_pem } } }
    end
    expect { render_job('mariadb', properties: tls['/O=x']) }
      .to raise_error(/tls.replication.certificate: must have a common name/)
    expect(member(tls['/CN=x']).dig('mariadb', 'tls'))
      .to match([include('private_key' => end_with('/replication.key'))])
  end

  it 'reports the expiry of the CA that signed the certificates in use, also during a CA rotation',
     :aggregate_failures do
    old, new = certificate(1000), certificate(8000)
    intermediate = certificate(7000, '/CN=intermediate', by: old)
    { [old + new, certificate(9000, '/CN=leaf', by: old)] => 1000,
      [old + new, certificate(9000, '/CN=leaf', by: new)] => 8000,
      [old + new + intermediate, certificate(9000, '/CN=leaf', by: intermediate)] => 1000,
      [old + new, certificate(9000, '/CN=leaf', by: intermediate) + intermediate] => 1000 }
      .each do |(ca, in_use), expiry|
      expect(member({
        'tls' => { 'replication' => { 'ca' => ca, 'certificate' => in_use, 'private_key' => 'K' } }
      })['certificate_expiries']).to include('tls.replication.ca' => expiry)
      [in_use, certificate(9000, by: new)].permutation do |server, client|
        agents = { 'ca' => ca, 'server_name' => 'x', 'server' => { 'certificate' => server },
                   'client' => { 'certificate' => client } }
        expect(member(links: links(agent: { 'tls' => agents }))['certificate_expiries'])
          .to include('tls.ca of galera-agent' => expiry)
      end
    end
  end

  it 'reports the earliest expiry in a chain, and the latest among CAs that signed no certificate in use' do
    ca_bundle = certificate(5000) + certificate(4000)
    tls = {
      'tls' => {
        'server' => { 'ca' => ca_bundle, 'certificate' => certificate(5000) + certificate(4000),
                      'private_key' => 'KEY' }
      }
    }
    expect(member(tls)['certificate_expiries']).to eq('tls.server.ca' => 5000, 'tls.server.certificate' => 4000)
    agents = links(agent: {
      'tls' => { 'ca' => ca_bundle, 'server_name' => 'x',
                 'server' => { 'certificate' => certificate(3000) } }
    })
    expect(member(links: agents)['certificate_expiries'])
      .to eq('tls.ca of galera-agent' => 5000, 'tls.server.certificate of galera-agent' => 3000)
    expect(member).not_to have_key('certificate_expiries')
  end

  # Covers: S6, Q5
  it 'lists the members from the link, so that the list follows scaling' do
    [1, 2, 5].each do |count|
      expect(member(links: links(count: count), index: 0)['cluster']['members'].size).to eq(count)
    end
  end

  it 'fails without the links' do
    expect { render('mariadb', 'config/member.yml', links: {}) }.to raise_error(JobTemplates::MissingLink)
    expect { render('mariadb', 'config/member.yml', links: { 'mariadb' => mariadb_link }) }
      .to raise_error(JobTemplates::MissingLink)
  end

  it 'passes special characters in names and passwords through unchanged' do
    users = seed('seeded_databases' => [Rendering::SPECIAL_CHARS], 'seeded_users' => {
      Rendering::SPECIAL_CHARS => { 'role' => 'minimal',
                                    'password' => "#{Rendering::SPECIAL_CHARS}\nline" }
    })
    expect(users['databases']).to eq([{ 'name' => Rendering::SPECIAL_CHARS }])
    expect(users['users'].first.values_at('name', 'password'))
      .to eq([Rendering::SPECIAL_CHARS, "#{Rendering::SPECIAL_CHARS}\nline"])
    expect(member(links: links(agent: { 'password' => Rendering::SPECIAL_CHARS }))['agents']['password'])
      .to eq(Rendering::SPECIAL_CHARS)
  end

  it 'quotes special characters in my.cnf so that MariaDB reads them unchanged' do
    value = %q(a "b" \\ c # d ; e 'f' = g)
    expect(parse_my_cnf(my_cnf({ 'cluster_name' => value }))['wsrep_cluster_name']).to eq(value)
    expect(parse_my_cnf(my_cnf({ 'additional_my_cnf' => { 'mysqld' => { 'init_connect' => value } } }))['init_connect'])
      .to eq(value)
  end

  # Covers: H7
  it 'makes commits durable and warms up the buffer pool after a restart' do
    options = parse_my_cnf(my_cnf)
    expect(options)
      .to include('innodb_flush_log_at_trx_commit' => '1', 'binlog_format' => 'ROW', 'innodb_autoinc_lock_mode' => '2',
                  'innodb_buffer_pool_dump_at_shutdown' => 'ON',
                  'innodb_buffer_pool_load_at_startup' => 'ON', 'innodb_buffer_pool_dump_pct' => '100',
                  'wsrep_on' => 'ON')
    expect(options['wsrep_provider_options']).to include('pc.recovery=true', 'gcache.recover=yes')
  end

  it 'lists every file that contains a secret in private_files' do
    config = member
    secret = job('mariadb').destinations.grep(/seed|member|\.key\z/).map { |f| "/var/vcap/jobs/mariadb/#{f}" }
    expect(config['paths']['private_files']).to match_array(secret)
  end

  it 'renders configurations that galera-start accepts', :executables do
    tls = {
      'tls' => { 'ca' => 'CA', 'server_name' => 'x', 'client' => { 'certificate' => 'C', 'private_key' => 'K' } }
    }
    users = { 'app' => { 'role' => 'schema', 'databases' => ['shop'], 'password' => Rendering::SPECIAL_CHARS },
              'root2' => { 'role' => 'admin', 'password' => 'x', 'host' => 'localhost' } }
    [links, links(count: 1), links(agent: tls), links(agent: { 'password' => Rendering::SPECIAL_CHARS })]
      .each do |given|
      config = JSON.parse(render('mariadb', 'config/member.yml', links: given, index: 0))
      _out, err, status = check_config('galera-start', '') do |dir|
        File.write(
          "#{dir}/seed.yml",
          render('mariadb', 'config/seed.yml', properties: { 'seeded_databases' => ['shop'], 'seeded_users' => users })
        )
        config['paths']['seed_file'] = "#{dir}/seed.yml"
        File.write("#{dir}/config.yml", JSON.dump(config))
      end
      expect([status.exitstatus, err]).to eq([0, ''])
    end
  end
end
