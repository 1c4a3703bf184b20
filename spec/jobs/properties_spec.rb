# frozen_string_literal: true

require_relative 'support/rendering'

RSpec.describe 'properties', type: :rendering do
  jobs = Dir.children(File.join(RELEASE_DIR, 'jobs')).sort
  required = { 'mariadb' => {}, 'galera-agent' => { 'password' => 'x' }, 'bootstrap' => {},
               'proxy' => { 'stats' => { 'password' => 'x' } }, 'smoke-tests' => { 'password' => 'x' },
               'diagnose' => {},
               'arbitrator' => {}, 'report' => {},
               'backup' => {} }
  tls = { 'replication' => { 'ca' => 'CA', 'certificate' => 'C', 'private_key' => 'K' },
          'server' => { 'ca' => 'CA', 'certificate' => 'C', 'private_key' => 'K' } }
  agent_tls = { 'ca' => 'CA', 'server' => { 'certificate' => 'C', 'private_key' => 'K' },
                'client' => { 'certificate' => 'C', 'private_key' => 'K' } }
  # Other properties that must be set for a property to take effect.
  prerequisites = lambda do |job, property|
    if property.start_with?('stats.tls.')
      next { 'stats' => { 'password' => 'x', 'tls' => { 'certificate' => 'C', 'private_key' => 'K' } } }
    end
    next { 's3' => { 'bucket' => 'b' } } if property.start_with?('s3.')
    next { 'azure' => { 'container' => 'b' } } if property.start_with?('azure.')
    if property.start_with?('audit_log.') && property != 'audit_log.enabled'
      next { 'audit_log' => { 'enabled' => true } }
    end
    next { 'hooks' => { 'directory' => '/hooks' } } if property == 'hooks.timeout'
    next {} unless property.start_with?('tls.') && property != 'tls.server_name'

    { 'tls' => job == 'mariadb' ? tls : agent_tls }
  end
  values = {
    'gcache_size' => '1G', 'sst_threads' => 4, 'innodb_buffer_pool_size_percent' => 60, 'innodb_log_file_size' => '1G',
    'series' => '11.8', 'network_profile' => 'fast', 'tls.mode' => 'used', 'tls.required' => true,
    'stall_timeout_overrides' => { 'join' => '1h' },
    'auto_recovery' => 'errand', 'seeded_databases' => ['shop'], 'provider_options' => { 'gcs.fc_limit' => 5 },
    'hooks.directory' => '/hooks', 'seeded_users' => { 'app' => { 'role' => 'minimal', 'password' => 'x' } },
    'additional_my_cnf' => { 'mysqld' => { 'max_allowed_packet' => 1 } }
  }
  values.update('removed_users' => ['old'], 'databases' => ['shop'], 'tables' => ['shop.orders'],
                'audit_log.events' => ['CONNECT'], 'audit_log.excluded_users' => ['bot'])
  durations = %w[idle_timeout healthcheck.timeout startup_delay drain.delay drain.timeout]
  values.update(durations.to_h { |name| [name, '77s'] }, 'inactive_port' => 3307, 'reader_port' => 3308,
                'max_connections' => 77, 'log_level' => 'info')
  # Properties that are only exposed through the link.
  link_only = {
    'mariadb' => %w[allow_plaintext],
    'galera-agent' => %w[tls.server_name endpoint_username endpoint_password endpoint_tls.enabled endpoint_tls.ca
                         endpoint_tls.server_name]
  }

  jobs.each do |job|
    spec = YAML.load_file(File.join(RELEASE_DIR, 'jobs', job, 'spec'))
    spec.fetch('properties').except(*Rendering::REJECTED_PROPERTIES).each do |property, definition|
      it "#{property} of #{job} is used" do
        default = definition['default']
        other = values.fetch(property) do
          case default
          when true, false then !default
          when Integer then default + 1
          else 'other'
          end
        end
        if link_only.fetch(job, []).include?(property)
          expect(spec['provides'].flat_map { |l| l['properties'] }).to include(property)
          next
        end
        base = deep_merge(required.fetch(job, {}), prerequisites.(job, property))
        expect(render_unvalidated(job, properties: deep_merge(base, nested(property, other))))
          .not_to eq(render_unvalidated(job, properties: base))
      end
    end
  end

  {
    'max_open_files' => [9, %w[max_open_files]], 'cluster_name' => ['big', %w[cluster name]],
    'port' => [13_306, %w[mariadb port]],
    'agent_timeout' => ['1s', %w[timeouts agent]], 'pc_recovery_timeout' => ['2m', %w[timeouts pc_recovery]],
    'stop_timeout' => ['9s', %w[timeouts stop]],
    'drain.grace' => ['0s', %w[timeouts drain_grace]],
    'drain.unhealthy_peer_timeout' => ['1m', %w[timeouts drain_unhealthy_peer]],
    'post_start_timeout' => ['5h', %w[timeouts post_start]],
    'auto_recovery' => ['errand', %w[auto_recovery]]
  }.each do |property, (value, path)|
    # Covers: H6
    it "#{property} of mariadb becomes #{path.join('.')} of member.yml" do
      expect(JSON.parse(render('mariadb', 'config/member.yml', properties: nested(property, value))).dig(*path))
        .to eq(value)
    end
  end

  # Covers: H6
  it 'agent_timeout of mariadb also applies to the bootstrap errand' do
    given = links(mariadb: { 'agent_timeout' => '7s' })
    expect(JSON.parse(render('bootstrap', 'config/galera-bootstrap.yml', links: given)).dig('timeouts', 'agent'))
      .to eq('7s')
  end

  # Covers: H6
  describe 'stall_timeout of mariadb' do
    settings = {
      'bootstrap' => %w[member.bootstrap_stall errand.bootstrap_stall],
      'join' => %w[member.join_stall errand.join_stall],
      'wsrep_recover' => %w[member.wsrep_recover_stall errand.stop], 'upgrade' => %w[member.upgrade_stall],
      'drain' => %w[member.drain],
      'post_deploy' => %w[member.post_deploy], 'backup' => %w[backup.stall_timeout],
      'backup_storage' => %w[backup.store_timeout]
    }

    # The rendered settings of the three jobs, which share the properties through the mariadb link.
    def rendered(properties)
      given = links(mariadb: job('mariadb').shared(job('mariadb').provides['mariadb'], properties))
      { 'member' => JSON.parse(render('mariadb', 'config/member.yml', properties: properties))['timeouts'],
        'errand' => JSON.parse(render('bootstrap', 'config/galera-bootstrap.yml', links: given))['timeouts'],
        'backup' => JSON.parse(render('backup', 'config/galera-backup.yml', links: given)) }
        .flat_map { |name, config| config.map { |key, value| ["#{name}.#{key}", value] } }.to_h
    end

    { nil => %w[10m 5m 2m], '1h' => %w[1h 30m 12m], '3m' => %w[3m 90s 36s], '75s' => %w[75s 37s 15s] }
      .each do |value, (whole, half, fifth)|
      it "sets the timeout of every operation from #{value || 'its default'}" do
        expected = settings.values.flatten
          .to_h { |name| [name, whole] }.merge('member.post_deploy' => half, 'backup.store_timeout' => fifth)
        expect(rendered('stall_timeout' => value)).to eq(rendered({}).merge(expected))
      end
    end

    settings.each do |operation, names|
      it "can be overridden for #{operation} alone" do
        properties = { 'stall_timeout_overrides' => { operation => '77s' } }
        expect { render('mariadb', 'validation/mariadb', properties: properties) }.not_to raise_error
        expect(rendered(properties)).to eq(rendered({}).merge(names.to_h { |name| [name, '77s'] }))
      end
    end
  end

  { 'port' => [9201, %w[listen port]], 'password' => ['other', %w[password]],
    'previous_password' => ['old', %w[previous_password]],
    'available_when_read_only' => [true, %w[available_when_read_only]] }.each do |property, (value, path)|
    it "#{property} of galera-agent becomes #{path.join('.')} of galera-agent.yml" do
      given = { 'password' => 'x' }.merge(property => value)
      expect(JSON.parse(render('galera-agent', 'config/galera-agent.yml', properties: given)).dig(*path)).to eq(value)
    end
  end

  { ['mariadb', 'config/member.yml'] => '/var/vcap/jobs/galera-agent/config/tls',
    ['bootstrap', 'config/galera-bootstrap.yml'] => '/var/vcap/jobs/bootstrap/config/tls' }
    .each do |(job, file), directory|
    describe "the agents section of #{File.basename(file)}" do
      define_method(:agents) { |shared| JSON.parse(render(job, file, links: links(agent: shared)))['agents'] }

      it 'comes from the link' do
        expect(agents({ 'port' => 9201, 'password' => Rendering::SPECIAL_CHARS }))
          .to eq('port' => 9201, 'username' => 'galera-agent', 'password' => Rendering::SPECIAL_CHARS)
        expect(agents({ 'previous_password' => Rendering::SPECIAL_CHARS })['previous_password'])
          .to eq(Rendering::SPECIAL_CHARS)
      end

      it 'enables TLS if the agents have a CA, with a client certificate if one is set' do
        shared = { 'ca' => 'CA', 'server_name' => 'agents.internal' }
        ca = { 'ca' => "#{directory}/ca.pem", 'server_name' => 'agents.internal' }
        expect(agents({ 'tls' => { 'ca' => ' ', 'server_name' => 'x' } })).not_to have_key('tls')
        expect(agents({ 'tls' => shared })['tls']).to eq(ca)
        expect(agents({ 'tls' => shared.merge('client' => { 'certificate' => 'C', 'private_key' => 'K' }) })['tls'])
          .to eq(ca.merge('certificate' => "#{directory}/client.pem", 'private_key' => "#{directory}/client.key"))
      end
    end
  end

  it 'writes the agent TLS properties to files, which are empty by default' do
    files = { 'ca.pem' => 'ca', 'client.pem' => 'client.certificate', 'client.key' => 'client.private_key' }
    marked = files.values.map { |path| nested(path, "#{path}\nline") }.reduce { |a, b| deep_merge(a, b) }
    files.each do |file, text|
      expect(render('galera-agent', "config/tls/#{file}", properties: { 'password' => 'x', 'tls' => marked }))
        .to eq("#{text}\nline\n")
      expect(render('bootstrap', "config/tls/#{file}", links: links(agent: { 'tls' => marked })))
        .to eq("#{text}\nline\n")
      expect(render('bootstrap', "config/tls/#{file}").strip).to eq('')
    end
    %w[certificate private_key].zip(%w[server.pem server.key]).each do |leaf, file|
      expect(render('galera-agent', "config/tls/#{file}", properties: { 'tls' => { 'server' => { leaf => 'text' } } }))
        .to eq("text\n")
    end
  end

  describe 'seeded users' do
    def seed(user)
      JSON.parse(render('mariadb', 'config/seed.yml', properties: { 'seeded_users' => { 'app' => user } }))['users']
    end

    it 'can connect from any host by default, and have databases with role schema' do
      expect(seed({ 'role' => 'admin', 'password' => 'x' }))
        .to eq([{ 'name' => 'app', 'host' => '%', 'password' => 'x', 'role' => 'admin' }])
      expect(seed({ 'role' => 'schema', 'password' => 'x', 'host' => 'localhost', 'databases' => %w[a b] }))
        .to eq([{ 'name' => 'app', 'host' => 'localhost', 'password' => 'x', 'role' => 'schema', 'databases' => %w[a b],
                  'may_create' => [] }])
    end

    it 'have a host in the form that MariaDB matches' do
      hosts = { '10.0.16.0/20' => '10.0.16.0/255.255.240.0', '10.0.0.0/255.0.0.0' => '10.0.0.0/255.0.0.0',
                '0.0.0.0/0' => '%', 'LocalHost' => 'localhost', '10.0.%' => '10.0.%' }
      expect(hosts.keys.map { |host| seed({ 'role' => 'admin', 'password' => 'x', 'host' => host }).first['host'] })
        .to eq(hosts.values)
    end

    it 'can have a connection limit, and can be removed' do
      expect(seed({ 'role' => 'reader', 'password' => 'x', 'max_connections' => 3 }).first)
        .to include('role' => 'reader', 'max_connections' => 3)
      remove = lambda do |*names|
        render('mariadb', 'config/seed.yml', properties: {
          'removed_users' => names, 'seeded_users' => { 'app' => { 'role' => 'reader', 'password' => 'x' } }
        })
      end
      expect(JSON.parse(remove.('old', Rendering::SPECIAL_CHARS))['removed_users'])
        .to eq(['old', Rendering::SPECIAL_CHARS])
    end
  end
end
