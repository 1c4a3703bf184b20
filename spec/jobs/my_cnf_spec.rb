# frozen_string_literal: true

require_relative 'support/rendering'

RSpec.describe 'job mariadb: my.cnf', type: :rendering do
  def my_cnf(properties = {}, **options) = render('mariadb', 'config/my.cnf', properties: properties, **options)
  def mysqld(properties = {}, **options) = parse_my_cnf(my_cnf(properties, **options))

  def provider(properties = {})
    mysqld(properties).fetch('wsrep_provider_options').split(';').to_h { |o| o.split('=', 2) }
  end

  def links_with(members) = links.merge('mariadb' => mariadb_link.merge('instances' => members))

  pem = '/var/vcap/jobs/mariadb/config/tls'
  tls = { 'replication' => { 'ca' => 'CA', 'certificate' => 'C', 'private_key' => 'K' },
          'server' => { 'ca' => 'CA', 'certificate' => 'C', 'private_key' => 'K' } }
  stream = '/var/vcap/packages/mariadb-galera/bin/galera-stream'
  mariabackup_options = { 'sst-initial-timeout' => '0', 'sst-log-archive' => '0',
                          'decompressor' => "#{stream} unpack --config /var/vcap/jobs/mariadb/config/member.yml" }
  sst_files = { 'ssl-mode' => 'VERIFY_CA', 'tca' => "#{pem}/replication-ca.pem", 'tcert' => "#{pem}/replication.pem",
                'tkey' => "#{pem}/replication.key" }

  it 'matches the golden files for a single node and for TLS' do
    expect_golden(my_cnf(links: links(count: 1), index: 0), 'my-single-node.cnf')
    expect_golden(my_cnf({ 'tls' => tls }), 'my-tls.cnf')
  end

  it 'derives the gcache from the disk, and gives the space checks the same size' do
    { 0 => 128, 20_480 => 1024, 1_048_576 => 8192 }.each do |disk, mib|
      instance = { 'name' => 'mysql', 'index' => 1, 'id' => 'id-1', 'persistent_disk' => disk }
      expect(render('mariadb', 'config/my.cnf', spec: instance)).to include("gcache.size=#{mib}M")
      expect(JSON.parse(render('mariadb', 'config/member.yml', spec: instance)).dig('mariadb', 'sizing', 'gcache_mib'))
        .to eq(mib)
    end
  end

  it 'delays the successor of a lost writer by the network profile, unless reads are strict' do
    delay = lambda do |properties|
      JSON.parse(render('mariadb', 'config/member.yml', properties: properties)).dig('timeouts', 'lost_writer')
    end
    expect([{}, { 'network_profile' => 'wan' }, { 'strict_reads' => true }].map(&delay)).to eq(['750ms', '3s', nil])
    expect(provider('strict_reads' => true)).to include('repl.causal_read_timeout' => 'PT10S')
  end

  it "keeps Galera's steps between generated IDs only if all members accept writes" do
    settings = [links, links.except('proxy')].map { |it| parse_my_cnf(my_cnf(links: it)) }
    expect(settings.map { |it| it['wsrep_auto_increment_control'] }).to eq(['OFF', nil])
  end

  describe 'each property' do
    {
      'port' => [13_306, 'port' => '13306', 'wsrep_node_incoming_address' => '10.0.0.5:13306'],
      'strict_reads' => [true, 'wsrep_sync_wait' => '7'],
      'cluster_name' => ['big', 'wsrep_cluster_name' => 'big'],
      'applier_threads' => [32, 'wsrep_slave_threads' => '32'],
      'innodb_buffer_pool_size' => ['48G', 'innodb_buffer_pool_size' => '48G'],
      'innodb_log_file_size' => ['2G', 'innodb_log_file_size' => '2G'],
      'max_connections' => [2000, 'max_connections' => '2000'],
      'max_open_files' => [100_000, 'open_files_limit' => '100000'],
      'character_set_server' => ['latin1', 'character_set_server' => 'latin1'],
      'collation_server' => ['latin1_swedish_ci', 'collation_server' => 'latin1_swedish_ci'],
      'audit_log.enabled' => [true,
                              'server_audit_logging' => 'ON', 'server_audit_events' => 'QUERY_DDL,QUERY_DCL',
                              'server_audit_excl_users' => 'vcap',
                              'server_audit_file_rotate_size' => '100000000', 'server_audit_file_rotations' => '9'],
      'additional_my_cnf' => [{ 'mysqld' => { 'wait_timeout' => 7 } }, 'wait_timeout' => '7']
    }.each do |property, (value, expected)|
      it "#{property} = #{value.inspect} becomes #{expected.map { |k, v| "#{k}=#{v}" }.join(', ')}" do
        defaults = mysqld
        expect(mysqld(nested(property, value)).values_at(*expected.keys)).to eq(expected.values)
        expect(expected.keys.select { |name| defaults[name] == expected[name] }).to eq([])
      end
    end

    it 'audit_log.* apply if the audit log is enabled' do
      audit = { 'enabled' => true, 'events' => %w[CONNECT QUERY_DML_NO_SELECT], 'excluded_users' => %w[bot é] }
      expect(mysqld({ 'audit_log' => audit }))
        .to include('server_audit_events' => 'CONNECT,QUERY_DML_NO_SELECT', 'server_audit_excl_users' => 'vcap,bot,é')
    end

    it "additional_my_cnf overrides the job's settings that have no property" do
      options = { 'max_allowed_packet' => '1G', 'wait_timeout' => '600', 'local_infile' => 'OFF',
                  'innodb_flush_log_at_trx_commit' => '2',
                  'slow_query_log' => 'ON', 'long_query_time' => '0.5', 'server_audit_file_rotate_size' => '5M',
                  'server_audit_file_rotations' => '2', 'performance_schema' => 'OFF' }
      properties = { 'audit_log' => { 'enabled' => true }, 'additional_my_cnf' => { 'mysqld' => options } }
      expect(parse_my_cnf(render_job('mariadb', properties: properties)['config/my.cnf'])).to include(options)
    end

    it 'gcache_size and provider_options become provider options' do
      expect(provider({ 'gcache_size' => '4G', 'provider_options' => { 'gcs.fc_limit' => 128 } }))
        .to include('gcache.size' => '4G', 'gmcast.listen_addr' => 'tcp://0.0.0.0:4567', 'gcs.fc_limit' => '128')
    end

    it 'tls.server.* enable TLS for clients, and tls.required enforces it' do
      expect(mysqld).not_to include('ssl_ca', 'ssl_cert', 'ssl_key', 'require_secure_transport')
      expect(mysqld({ 'tls' => tls }))
        .to include('ssl_ca' => "#{pem}/server-ca.pem", 'ssl_cert' => "#{pem}/server.pem",
                    'ssl_key' => "#{pem}/server.key",
                    'require_secure_transport' => 'OFF')
      expect(mysqld({ 'tls' => tls.merge('required' => true) })['require_secure_transport']).to eq('ON')
    end

    it 'tls.replication.* enable TLS for replication and state transfers' do
      expect(provider.keys.grep(/ssl/)).to eq([])
      # Covers: D1
      # Donor and joiner must use the same mode, and one of them may not have been updated yet.
      during_migration = my_cnf({ 'tls' => tls, 'provider_options' => { 'socket.dynamic' => true } })
      expect(during_migration[/^\[sst\].*/m]).to include('ssl-mode = DISABLED')
      expect(my_cnf({ 'tls' => tls })[/^\[sst\].*/m]).to include('ssl-mode = VERIFY_CA')
      expect(provider({ 'tls' => tls }))
        .to include('socket.ssl' => 'yes', 'socket.ssl_ca' => "#{pem}/replication-ca.pem",
                    'socket.ssl_cert' => "#{pem}/replication.pem",
                    'socket.ssl_key' => "#{pem}/replication.key")
      expect(parse_my_cnf(my_cnf({ 'tls' => tls }), 'sst'))
        .to eq(sst_files.merge(mariabackup_options, 'encrypt' => '3'))
    end

    it 'sst_compression and sst_threads are passed to the SST script' do
      expect(parse_my_cnf(my_cnf({ 'sst_compression' => true, 'sst_threads' => 4 }), 'sst'))
        .to include('compressor' => "#{stream} pack", 'backup-threads' => '4')
    end

    it 'tls.server.* alone do not enable TLS for state transfers' do
      expect(parse_my_cnf(my_cnf({ 'tls' => tls.slice('server') }), 'sst'))
        .to eq('ssl-mode' => 'DISABLED', **mariabackup_options)
    end

    it 'tls.* are written to the TLS files, which are empty by default' do
      marked = tls.to_h { |kind, files| [kind, files.to_h { |leaf, _| [leaf, "#{kind} #{leaf}\nline"] }] }
      { 'replication-ca.pem' => 'replication ca', 'replication.pem' => 'replication certificate',
        'replication.key' => 'replication private_key',
        'server-ca.pem' => 'server ca', 'server.pem' => 'server certificate', 'server.key' => 'server private_key' }
        .each do |file, text|
        expect(render('mariadb', "config/tls/#{file}", properties: { 'tls' => marked })).to eq("#{text}\nline\n")
        expect(render('mariadb', "config/tls/#{file}").strip).to eq('')
      end
    end
  end

  it 'keeps clients from setting the time of a transaction only if a backup job archives the binary log' do
    local = { 'mounted_at' => '/var/vcap/store' }
    backups = [local, { 'mounted_at' => '/mnt/share', 'archive_binlogs' => false }, { 'mounted_at' => '/mnt/share' },
               local.merge('s3' => { 'bucket' => 'b' })]
    with_backup = backups.map { |it| links.merge('backup' => { 'instances' => members, 'properties' => it }) }
    expect([links, *with_backup].map { |it| mysqld({}, links: it)['secure_timestamp'] })
      .to eq([nil, nil, nil, 'SUPER', 'SUPER'])
  end

  describe 'members' do
    it 'find their own instance by ID, not by address or index' do
      same_address = members.map { |m| m.merge('address' => '10.0.0.9') }
      expect(mysqld(links: links_with(same_address), index: 2))
        .to include('wsrep_node_name' => 'mysql-2', 'wsrep_node_address' => '10.0.0.9:4567')
      reindexed = members.each { |m| m['index'] += 7 }
      expect(mysqld(links: links_with(reindexed), index: 2)['wsrep_node_name']).to eq('mysql-9')
    end

    it 'fail to render if the link does not list them, naming the instance' do
      expect { my_cnf(index: 3) }.to raise_error(/instance id-3 is not in the mariadb link/)
      expect { render('mariadb', 'config/member.yml', index: 3) }
        .to raise_error(/instance id-3 is not in the mariadb link/)
      expect { my_cnf(links: links.except('mariadb')) }.to raise_error(JobTemplates::MissingLink, /mariadb/)
    end

    # Covers: Q2
    it 'list the addresses of all members, so that a partitioned member can reconnect' do
      (0..4).each do |i|
        expect(mysqld(links: links(count: 5), index: i)['wsrep_cluster_address'].scan(/10\.0\.0\.\d+:4567/).size)
          .to eq(5)
      end
    end

    # Covers: G1, Q17
    it 'never bootstrap because of a setting in my.cnf' do
      [my_cnf(index: 0), my_cnf(links: links(count: 1), index: 0)].each do |text|
        expect(text).not_to match(/new.cluster/)
        expect(text).not_to match(%r{gcomm://\s*$})
      end
    end
  end

  it 'is consistent with member.yml' do
    member = JSON.parse(render('mariadb', 'config/member.yml'))
    expect(mysqld).to include('log_error' => member['mariadb']['error_log'], 'socket' => member['mariadb']['socket'],
                              'datadir' => member['mariadb']['data_dir'],
                              'tmpdir' => member['paths']['tmp_dir'], 'secure_file_priv' => member['paths']['tmp_dir'],
                              'pid_file' => "#{member['paths']['run_dir']}/mariadbd.pid",
                              'wsrep_sst_auth' => "#{member['mariadb']['admin_user']}:",
                              'wsrep_node_name' => member['instance'].tr('/', '-'))
    expect(mysqld).not_to include('user')
    expect(parse_my_cnf(my_cnf, 'client')).to eq('port' => '3306', 'socket' => member['mariadb']['socket'])
  end

  it 'treats blank TLS properties as unset' do
    expect(my_cnf({ 'tls' => tls.transform_values { |files| files.transform_values { " \n" } } })).to eq(my_cnf)
  end

  it 'passes additional options to the section that they are given in' do
    expect(parse_my_cnf(my_cnf({ 'additional_my_cnf' => { 'mysqldump' => { 'user' => 'me' } } }), 'mysqldump'))
      .to eq('user' => 'me')
  end

  it 'contains no secrets' do
    secret = { 'seeded_users' => { 'app' => { 'role' => 'admin', 'password' => 'top-secret' } },
               'tls' => tls.transform_values { |f| f.merge('private_key' => 'top-secret') } }
    expect(my_cnf(secret, links: links(agent: { 'password' => 'top-secret' }))).not_to include('top-secret')
  end

  describe 'values with special characters' do
    it 'reach MariaDB unchanged' do
      ['', ' ', '#', '"', "'", '\\', 'a\\nb', '\\"', '[mysqld]', '!include /etc/passwd', "it's",
       Rendering::SPECIAL_CHARS].each do |text|
        settings = mysqld({ 'cluster_name' => text, 'additional_my_cnf' => { 'mysqld' => { 'init_connect' => text } } })
        expect(settings.values_at('wsrep_cluster_name', 'init_connect')).to eq([text, text])
      end
    end
  end
end
