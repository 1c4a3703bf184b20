# frozen_string_literal: true

require_relative 'support/rendering'
require_relative '../cluster/support/guide_page'
require_relative '../../ci/lab.d/manifest'

RSpec.describe 'templates/', type: :rendering do
  directory = File.join(RELEASE_DIR, 'templates')
  ops = Dir[File.join(directory, 'ops', '*.yml')].to_h { |f| [File.basename(f, '.yml'), f] }
  deployment = File.join(directory, 'deployment.yml')

  define_method(:manifest_with) do |*names|
    manifest = Lab::Manifest.new(deployment, ops: ops.values_at(*names),
                                 variables_file: File.join(@directory, 'variables.yml'))
    manifest.instance_variable_get(:@tree)
  end
  define_method(:interpolated_groups) do |*names|
    Lab::Manifest
      .new(deployment, ops: ops.values_at(*names), variables_file: File.join(@directory, 'variables.yml')).groups
  end

  # Generating keys is slow, so all examples share one variables file.
  before(:context) { @directory = Dir.mktmpdir }
  after(:context) { FileUtils.rm_rf(@directory) }

  def undeclared(...) = JobTemplates.undeclared(...)

  def strings(node)
    if node.is_a?(Hash)
      node.flat_map { |pair| strings(pair) }
    else
      node.is_a?(Array) ? node.flat_map { |n| strings(n) } : [node.to_s]
    end
  end

  def mariadb(*names) = interpolated_groups(*names).first['jobs'].find { |j| j['name'] == 'mariadb' }['properties']

  Dir.glob('{tutorials,how-to/{deploy,use,operate,secure,back-up}}/*.md', base: File.join(RELEASE_DIR, 'src/guide'))
    .each do |page|
    GuidePage.new(page).blocks.select { |block| block.code.start_with?('- type:') }.each do |block|
      it "accepts the ops file under \"#{block.heading}\" in #{page}" do
        # The operator fills in these values.
        File.write(file = File.join(@directory, 'guide.yml'),
                   block.code.sub('((galera_agent_previous_password))', 'previous').sub('OLD_KEY', 'k' * 32))
        names = ['backup', 'backup-local', *block.intro[/single-node(?=\.yml)/]]
        groups = Lab::Manifest.new(deployment, ops: [*ops.values_at(*names), file],
                                   variables_file: File.join(@directory, 'variables.yml')).groups
        groups.flat_map { |group| group['jobs'] }.each do |job|
          declared = YAML.load_file(File.join(RELEASE_DIR, 'jobs', job['name'], 'spec'))['properties'].keys
          expect(undeclared(declared, job['properties'] || {})).to eq([])
        end
        render_all(groups)
      end
    end
  end

  # Pairs that contradict each other.
  exclusive = [%w[backup-binlogs backup-local], %w[colocated-proxy no-proxy],
               *ops.keys.grep(/\Atls-/).map { |name| ['no-tls', name] }]
  # No ops file, each one, each pair, and the largest sets. Conflicts show up in pairs, and all subsets would be
  # thousands.
  combinations = (0..2).flat_map { |n| ops.keys.sort.combination(n).to_a }
  combinations += %w[colocated-proxy no-proxy].product([['no-tls'], ops.keys.grep(/\Atls-/)]).map do |excluded|
    ops.keys.sort - excluded.flatten - ['backup-local']
  end
  combinations.reject! { |names| exclusive.any? { |pair| (pair - names).empty? } }
  combinations.reject! { |names| names.any?(/\Abackup-/) && !names.include?('backup') }
  combinations.each do |names|
    describe "deployment.yml with #{names.empty? ? 'no ops file' : names.join(', ')}" do
      it 'uses only jobs of this release and properties that they declare' do
        manifest_with(*names)['instance_groups'].flat_map { |g| g['jobs'] }.each do |job|
          spec = YAML.load_file(File.join(RELEASE_DIR, 'jobs', job['name'], 'spec'))
          expect(job['release']).to eq(YAML.load_file(File.join(RELEASE_DIR, 'config/final.yml'))['name'])
          expect(undeclared(spec['properties'].keys, job['properties'] || {})).to eq([]), job['name']
        end
      end

      it 'defines exactly the variables that it uses, with each CA before the certificates that it signs' do
        tree = manifest_with(*names)
        defined = tree['variables'].map { |v| v['name'] }
        used = strings(tree['instance_groups']).flat_map { |s| s.scan(/\(\(([^.)]+)/) }.flatten.uniq
        signed_by = tree['variables'].to_h { |v| [v['name'], v.dig('options', 'ca')] }.compact
        expect(used - defined).to eq([])
        expect(defined - used - signed_by.values).to eq([])
        expect(signed_by.select { |name, ca| defined.index(ca).nil? || defined.index(ca) > defined.index(name) })
          .to eq({})
      end

      it 'renders' do
        groups = interpolated_groups(*names)
        # backup.yml leaves the choice of storage to the operator.
        backup = groups.flat_map { |group| group['jobs'] }.find { |job| job['name'] == 'backup' }
        backup['properties']['s3'] = { 'bucket' => 'backups' } if backup && !names.include?('backup-local')
        render_all(groups)
      end
    end
  end

  # Renders each job for the first instance of its group, with the links that the other jobs provide.
  def render_all(groups)
    instances_of = lambda do |group|
      Array.new(group['instances']) do |n|
        { 'name' => group['name'], 'index' => n, 'id' => "#{group['name']}-#{n}", 'address' => "10.0.0.#{n}" }
      end
    end
    links = groups.flat_map { |g| g['jobs'].map { |j| [g, j] } }.flat_map do |group, given|
      provider = job(given['name'])
      provider.provides.map do |link, declared|
        [link,
         { 'instances' => instances_of.(group), 'properties' => provider.shared(declared, given['properties'] || {}) }]
      end
    end
    groups.flat_map do |group|
      spec = instances_of.(group).first.merge('persistent_disk' => group['persistent_disk_type'] ? 1024 : 0)
      group['jobs'].map do |j|
        [j['name'], render_job(j['name'], properties: j['properties'] || {}, links: links.to_h, spec: spec)]
      end
    end.to_h
  end

  it 'cf-deployment.yml replaces the database jobs of cf-deployment and renders' do
    databases = %w[cc credhub diego locket network_connectivity network_policy routing_api uaa].map do |name|
      "#{name}_database_password"
    end
    pxc_passwords = %w[admin cluster_health galera_healthcheck_endpoint galera_healthcheck].map do |name|
      "cf_mysql_mysql_#{name}_password"
    end
    certificates = %w[galera_server_certificate mysql_server_certificate].map do |name|
      usages = ['server_auth', *('client_auth' if name.start_with?('galera'))]
      { 'name' => name, 'type' => 'certificate',
        'options' => { 'ca' => 'pxc_galera_ca', 'common_name' => name, 'extended_key_usage' => usages } }
    end
    controllers = { 'api' => %w[cloud_controller_ng], 'cc-worker' => %w[cloud_controller_worker],
                    'scheduler' => %w[cloud_controller_clock cc_deployment_updater] }
    controller_groups = controllers.map do |group, jobs|
      { 'name' => group, 'jobs' => jobs.map { |job| { 'name' => job, 'properties' => { 'ccdb' => {} } } } }
    end
    stub = {
      'name' => 'cf', 'releases' => [{ 'name' => 'pxc' }],
      'instance_groups' => [
        { 'name' => 'database', 'persistent_disk_type' => '10GB',
          'instances' => 3, 'jobs' => [{ 'name' => 'pxc-mysql', 'release' => 'pxc' }] },
        *controller_groups
      ],
      'variables' => [*databases, *pxc_passwords, 'cf_mysql_proxy_api_password'].map do |name|
        { 'name' => name, 'type' => 'password' }
      end +
                     %w[pxc_galera_ca metric_scraper_ca].map do |name|
                       { 'name' => name, 'type' => 'certificate',
                         'options' => { 'is_ca' => true, 'common_name' => name } }
                     end +
                     certificates
    }
    File.write(manifest = File.join(@directory, 'cf.yml'), stub.to_yaml)
    cf = Lab::Manifest.new(manifest, ops: [File.join(directory, 'cf-deployment.yml')],
                           variables_file: File.join(@directory, 'cf-variables.yml'))
    database, *others = cf.groups
    expect(others
             .flat_map { |group| group['jobs'] }
             .map { |job| job.dig('properties', 'ccdb', 'connection_validation_timeout') }).to eq([-1] * 4)
    database['jobs'].each do |job|
      declared = YAML.load_file(File.join(RELEASE_DIR, 'jobs', job['name'], 'spec'))['properties'].keys
      expect([job['release'], undeclared(declared, job['properties'] || {})]).to eq(['mariadb-galera', []]), job['name']
    end
    files = render_all([database])
    expect(files['proxy']['config/haproxy.cfg']).to match(/bind \*:3306\n.*10.0.0.0:13306 /m)
    seeded = JSON.parse(files['mariadb']['config/seed.yml'])
    expect(seeded['users'].map { |user| user['databases'] }.flatten)
      .to match_array(seeded['databases'].map { |it| it['name'] })
    # The prom_scraper addon trusts only this CA, not a job's own.
    trusted = OpenSSL::X509::Certificate.new(YAML.load_file(File.join(@directory, 'cf-variables.yml'))
                                               .dig('metric_scraper_ca', 'certificate'))
    server_cert, scraper = files['galera-agent'].values_at('config/tls/server.pem', 'config/prom_scraper_config.yml')
    server_cert = OpenSSL::X509::Certificate.new(server_cert)
    expect([
      server_cert.verify(trusted.public_key),
      OpenSSL::SSL.verify_certificate_identity(server_cert, JSON.parse(scraper)['server_name'])
    ]).to eq([true, true])
  end

  it 'detects a property that no job declares' do
    expect(undeclared(%w[a.b c], { 'a' => { 'b' => { 'any' => 1 }, 'x' => 1 }, 'c' => 1, 'd' => {} })).to eq(%w[a.x d])
  end

  it 'updates one member at a time, with watch times long enough for monit' do
    update = manifest_with['update']
    expect(update.values_at('canaries', 'max_in_flight', 'serial')).to eq([1, 1, true])
    expect(update.values_at('canary_watch_time', 'update_watch_time')).to all(match(/\A[1-3]0000-[6-9]00000\z/))
  end

  it 'has three members in three AZs, each with a persistent disk and all jobs' do
    group = manifest_with['instance_groups'].first
    expect(group['instances']).to eq(3)
    expect(group['azs'].size).to eq(3)
    expect(group['persistent_disk_type']).not_to be_nil
    expect(group['jobs'].map { |j| j['name'] }).to include('mariadb', 'galera-agent', 'bootstrap', 'diagnose', 'report')
  end

  it 'has two proxies, TLS on every connection, a buffer pool sized to the VM and one user, with its own database' do
    expect(manifest_with['instance_groups'].to_h { |g| g.values_at('name', 'instances') })
      .to eq('mysql' => 3, 'proxy' => 2)
    expect(manifest_with['features']).to eq('use_dns_addresses' => true)
    files = render_all(interpolated_groups)
    expect(files['mariadb']['config/my.cnf'])
      .to include('socket.ssl=yes', 'encrypt = 3', 'require_secure_transport = ON')
    expect(JSON.parse(files['galera-agent']['config/galera-agent.yml'])['tls'].keys)
      .to eq(%w[certificate private_key client_ca])
    expect(files['proxy']['config/haproxy.cfg']).to include('verifyhost galera-agent', 'bind *:8080 ssl')
    expect(JSON.parse(files['mariadb']['config/member.yml']).dig('mariadb', 'sizing', 'buffer_pool_percent')).to eq(50)
    expect(JSON.parse(files['mariadb']['config/seed.yml']))
      .to include('users' => [include('name' => 'application', 'role' => 'schema', 'databases' => ['application'])],
                  'databases' => [{ 'name' => 'application' }])
  end

  it 'gives each deployment its own DNS aliases, and certificates for only those' do
    [[], ['colocated-proxy']].product(%w[mariadb-galera staging]).each do |names, name|
      file = File.join(@directory, "#{name}.yml")
      manifest = Lab::Manifest.new(deployment, ops: ops.values_at(*names), variables_file: file, deployment_name: name)
      aliases = ["members.#{name}.internal", "sql.#{name}.internal"]
      covered = YAML.load_file(file).values_at('mariadb_server', 'galera_agent_server', 'proxy_server').map do |pair|
        OpenSSL::X509::Certificate.new(pair['certificate']).to_text.scan(/DNS:(\S+\.internal)/).flatten.sort
      end
      expect([manifest.deployment, manifest.aliases.values.flatten, covered])
        .to eq([name, aliases, [aliases, [aliases.first], [aliases.last]]])
    end
  end

  it 'has DNS aliases for provided links, which the server certificate covers' do
    [[], ['colocated-proxy']].each do |names|
      links = interpolated_groups(*names).flat_map { |g| g['jobs'] }.flat_map do |given|
        expect(job(given['name']).provides.keys).to include(*given['provides'].keys) if given['provides']
        given.fetch('provides', {}).values
      end
      certificate = OpenSSL::X509::Certificate.new(mariadb(*names).dig('tls', 'server', 'certificate'))
      domains = links.flat_map { |link| link['aliases'] }.map { |a| a['domain'] }
      expect(domains.map { |domain| OpenSSL::SSL.verify_certificate_identity(certificate, domain) }).to eq([true, true])
    end
  end

  it 'rejects an ops file whose path does not exist' do
    expect { manifest_with('no-tls', 'tls-offered') }.to raise_error(Lab::Manifest::Invalid, /nothing matches tls/)
    expect { manifest_with('no-proxy', 'no-proxy') }.to raise_error(Lab::Manifest::Invalid, /matches name=proxy/)
  end

  it 'uses the noble stemcell, or jammy with its ops file' do
    expect([manifest_with, manifest_with('jammy')].map { |tree| tree['stemcells'].map { |s| s['os'] } })
      .to eq([['ubuntu-noble'], ['ubuntu-jammy']])
  end

  it 'contains no secrets: passwords and keys are variables' do
    Dir[File.join(directory, '**/*.yml')].each do |f|
      expect(File.read(f)).not_to match(/password: (?!\(\()|BEGIN|private_key: (?!\(\()/), f
    end
  end

  it 'applies the change that each ops file is named after' do
    expect(manifest_with('single-node')['instance_groups'].first.values_at('instances', 'azs')).to eq([1, ['z1']])
    expect(mariadb('small-footprint').select { |name, _| name.start_with?('innodb_buffer_pool') })
      .to eq('innodb_buffer_pool_size' => '16M')
    expect(%w[tls-optional tls-offered tls-used tls-dynamic].map { |name| mariadb(name).dig('tls', 'required') })
      .to eq([false, false, false, true])
    expect(mariadb('no-application')).to include('seeded_users' => {}, 'seeded_databases' => [])
    expect(mariadb('admin')['seeded_users']).to match('admin' => include('role' => 'admin'), 'application' => anything)
    expect(%w[no-proxy colocated-proxy arbitrator].map do |name|
      manifest_with(name)['instance_groups'].map { |g| g['name'] }
    end)
      .to eq([%w[mysql], %w[mysql], %w[mysql arbitrator proxy]])
    [[], ['colocated-proxy']].each do |proxy|
      expect(strings(manifest_with(*proxy, 'no-tls')).grep(/tls|certificate/)).to eq([])
      expect(manifest_with(*proxy, 'ip-addresses').then { |tree| [tree['features'], strings(tree).grep(/aliases/)] })
        .to eq([{ 'use_dns_addresses' => false }, []])
    end
  end

  it 'generates certificates that are signed by the CA and match the agent server name' do
    agent = interpolated_groups.first['jobs'].find { |j| j['name'] == 'galera-agent' }['properties']['tls']
    ca = OpenSSL::X509::Certificate.new(agent['ca'])
    server_cert = OpenSSL::X509::Certificate.new(agent.dig('server', 'certificate'))
    expect(OpenSSL::SSL.verify_certificate_identity(server_cert, agent['server_name'])).to be(true)
    [server_cert, OpenSSL::X509::Certificate.new(agent.dig('client', 'certificate')),
     OpenSSL::X509::Certificate.new(mariadb.dig('tls', 'server', 'certificate'))]
      .each { |certificate| expect(certificate.verify(ca.public_key)).to be(true) }
  end

  it 'trusts only the replication certificate for replication' do
    ca, *leaves = [%w[replication ca], %w[replication certificate], %w[server certificate]].map do |path|
      OpenSSL::X509::Certificate.new(mariadb.dig('tls', *path))
    end
    expect(leaves.map { |leaf| leaf.verify(ca.public_key) }).to eq([true, false])
  end
end
