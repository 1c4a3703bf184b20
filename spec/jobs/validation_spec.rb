# frozen_string_literal: true

require_relative 'support/rendering'
require_relative '../../ci/lab.d/manifest'

RSpec.describe 'Property validation', type: :rendering do
  source = File.join(RELEASE_DIR, 'src/job-templates/validation.erb')
  specs = Dir[File.join(RELEASE_DIR, 'jobs/*/spec')]
    .map { |file| YAML.load_file(file) }
    .reject { |spec| spec['properties'].empty? }
  required = { 'galera-agent' => { 'password' => 'x' }, 'smoke-tests' => { 'password' => 'x' },
               'backup' => Rendering::BACKUP_KEY }

  cert, other_cert, rotated_ca = Dir.mktmpdir do |dir|
    definitions = [{ 'name' => 'ca', 'type' => 'certificate', 'options' => { 'is_ca' => true, 'common_name' => 'ca' } },
                   { 'name' => 'leaf', 'type' => 'certificate',
                     'options' => { 'ca' => 'ca', 'common_name' => 'galera-agent',
                                    'extended_key_usage' => %w[server_auth client_auth] } }]
    definitions << definitions.first.merge('name' => 'rotated')
    Lab::Variables.new("#{dir}/variables.yml", definitions).fill(%w[((leaf)) ((ca)) ((rotated.certificate))])
  end
  pair = cert.except('ca')
  agent_tls = { 'ca' => cert['ca'], 'server' => pair }
  identity = Open3.capture3('age-keygen').first
  recipient = identity[/age1\w+/]
  mistype = lambda do |key|
    replacement = key.start_with?('age') ? 'q' : 'Q'
    key.sub(/.\Z/) { |last| last.casecmp?('q') ? '2' : last.tr('a-z0-9A-Z', replacement) }
  end

  # Returns the job's errors, one per line of the message. `given` maps dotted property names to values.
  define_method(:errors) do |name, given, **options|
    if name == 'backup' && (given.keys & %w[s3.bucket azure.container]).empty?
      given = { 'directory' => '/var/vcap/store/backups', **given }
    end
    properties = required.fetch(name, {}).merge(given)
      .map { |path, value| nested(path, value) }
      .reduce({}) { |all, one| deep_merge(all, one) }
    render(name, "validation/#{name}", properties: properties, **options)
    []
  rescue RuntimeError => e
    expect(e.message).to start_with("Invalid configuration of job #{name}:\n")
    e.message.lines.drop(1).map(&:strip)
  end

  specs.each do |spec|
    name = spec['name']
    describe "of job #{name}" do
      it 'is the first template, so that the director prints its errors first' do
        expect(spec['templates'].keys.first).to eq("validation/#{name}.erb")
        expect(File.realpath(File.join(RELEASE_DIR, 'jobs', name, 'templates', spec['templates'].keys.first)))
          .to eq(File.realpath(source))
      end

      it 'is not preceded by a schema, whose messages would hide these' do
        expect(File).not_to exist(File.join(RELEASE_DIR, 'jobs', name, 'properties_schema.json'))
      end

      it 'accepts the defaults, and has no rule for an undeclared property' do
        expect(errors(name, {})).to eq([])
        expect(
          File.read(source)[/^rules\['#{name}'\].*?^end/m].scan(/^ +property '(.+?)'/).flatten - spec['properties'].keys
        ).to eq([])
      end

      spec['properties'].except(*Rendering::REJECTED_PROPERTIES).each do |property, definition|
        it "rejects wrong types for #{property}, with the expected form and a valid example" do
          wrong = [[['top-secret']], -1.5, "top\0secret"]
          wrong << { 'password' => 'top-secret' } unless definition['default'].is_a?(Hash)
          wrong << true unless [true, false].include?(definition.fetch('default', definition['example']))
          messages = wrong.map { |value| errors(name, { property => value }).first }
          expect(messages).to all(match(/\A#{Regexp.escape(property)}(\[0\])?: expected .+, found .+\. Example: \S/)),
                              "#{property} needs a rule in src/job-templates/validation.erb; got #{messages}"
          expect(messages.join).not_to include('top-secret')

          # An example that is a ((variable)) has no value to check.
          examples = [messages[1][/Example: (.*)/, 1]].grep_v(/\A\[?\(\(/).map { |text| YAML.safe_load(text) }
          [*examples, *definition.slice('example').values].each do |example|
            expect(errors(name, { property => example }).grep(/: expected /)).to eq([])
          end
        end
      end
    end
  end

  it 'accepts the filter of a second site for one member' do
    filter = { 'additional_my_cnf' => { 'mysqld' => { 'replicate_wild_ignore_table' => 'mariadb_galera.%' } } }
    expect(errors('mariadb', filter, links: links(count: 1))).to eq([])
  end

  it 'refuses a member without a persistent disk' do
    expect { render('mariadb', 'validation/mariadb', spec: instance_spec(1).merge('persistent_disk' => 0)) }
      .to raise_error(/persistent disk: this instance group has none.*persistent_disk_type/)
  end

  user = lambda do |settings|
    { 'seeded_users' => { 'app' => { 'role' => 'minimal', 'password' => 'top-secret' }.merge(settings) } }
  end
  mysqld = ->(options) { { 'additional_my_cnf' => { 'mysqld' => options } } }
  {
    'mariadb' => [
      [{ 'stop_timeout' => 300 },
       'stop_timeout: expected a duration from 1s to 279s with a unit (ms, s, m, h or d), found 300. Example: 240s'],
      [{ 'stop_timeout' => '120' }, /\Astop_timeout: .* For seconds, write 120s\./],
      [{ 'stop_timeout' => '5m' }, /\Astop_timeout: expected a duration from 1s to 279s.* monit waits 280s/],
      [{ 'tls.galera' => cert }, /\Atls.galera: is a pxc-release property. Use tls.replication/],
      [{ 'engine_config.max_connections' => 900 }, /\Aengine_config: is a pxc-release property/],
      [{ 'provider_options' => { 'evs.suspect_timeout' => '5s' } },
       /\Aprovider_options.evs.suspect_timeout: expected an ISO 8601 duration/],
      *%w[keepalive inactive_check join_retrans].map do |name|
        [{ 'provider_options' => { "evs.#{name}_period" => 'PT3S' } }, /#{name}_period: .* network_profile/]
      end,
      *%w[PT30S PT1M PT2S].map do |value|
        [{ 'provider_options' => { 'evs.suspect_timeout' => value } }, /suspect_timeout: expected PT5S to PT13S/]
      end,
      [{ 'provider_options' => { 'evs.inactive_timeout' => 'PT20S' } }, /inactive_timeout: expected PT15S to PT19S/],
      *%w[log-bin skip-log-bin loose_disable_log_bin log_slave_updates log-slave-up].map do |name|
        [mysqld.(name => 'OFF'), /#{name}: must not be set: every member needs its complete binary log/]
      end,
      *%w[binlog_do_db binlog-ignore-db loose-binlog-ign].map do |name|
        [mysqld.(name => 'shop'), /#{name}: must not be set: Galera would not replicate/]
      end,
      [mysqld.('character-set-server' => 'utf9'), /character-set-server: expected the name of a MariaDB character set/],
      [mysqld.('collation_server' => 'latin1_bin'), /collation_server: latin1_bin is not a collation of .* utf8mb4/],
      [mysqld.('plugin-load' => 'disks'), /must not be set: .* plugin_load_add/],
      [mysqld.('maximum-alter-algorithm' => 'INSTANT'), /must not be set: DDL that it refuses/],
      [mysqld.('wsrep_forced_binlog_format' => 'STATEMENT'), /must not be set: Galera must replicate rows/],
      *%w[wsrep_auto_increment_control auto-increment-increment auto_increment_offset].map do |name|
        [mysqld.(name => 1), /#{name}: must not be set: applications rely on consecutive IDs/]
      end,
      [{ 'agent_timeout' => '0s' }, /\Aagent_timeout: expected a duration from 100ms/],
      [{ 'drain.grace' => 0 }, /\Adrain.grace: .* write 0s/],
      [{ 'stall_timeout' => '1h30m' }, /\Astall_timeout: expected a whole number with one unit/],
      [{ 'stall_timeout_overrides.join' => '10M' }, /\Astall_timeout_overrides.join: .* M means months/],
      [{ 'stall_timeout_overrides.sst' => '1h' },
       /\Astall_timeout_overrides: expected the key bootstrap, join, .* found "sst"/],
      [{ 'gcache_size' => 512 },
       /\Agcache_size: .* found 512\. A number without a unit means bytes\. For megabytes, write 512M\./],
      [{ 'gcache_size' => '512MB' }, /\Agcache_size: expected a size/],
      [{ 'gcache_size' => '1G; pc.ignore_sb=true' }, /\Agcache_size: expected a size/],
      [{ 'innodb_log_file_size' => 1024 }, /\Ainnodb_log_file_size: .* write 1024M/],
      [{ 'port' => '3306' }, /\Aport: .* Remove the quotes/],
      [{ 'port' => 80 }, /\Aport: expected a TCP port from 1024 to 65535/],
      [{ 'port' => 4568 }, /\Aport: 4568 is also the IST port/],
      [{ 'port' => 3362 }, /\Aport: 3362 is also the administrative port/],
      [{ 'port' => 4444 }, /\Aport: 4444 is also the SST port/],
      [{ 'port' => 9200 }, /\Aport: 9200 is also the port of job galera-agent/],
      [{ 'series' => '11.4' }, /\Aseries: expected 10.11 or 11.8/],
      [{ 'cluster_name' => "a\nwsrep_on=OFF" }, /\Acluster_name: expected one line/],
      [{ 'cluster_name' => 'x' * 33 }, /\Acluster_name: expected one line of at most 32 bytes/],
      [{ 'cluster_name' => 7 }, /\Acluster_name: .* Put the value in quotes/],
      [{ 'binlog.gtid_mode' => 'no' }, /\Abinlog.gtid_mode: expected true or false/],
      *%w[wsrep_sst_method loose-loose-wsrep-sst-method any.wsrep_sst_method ignore_db_dirs].map do |name|
        [mysqld.(name => 'x'), /\Aadditional_my_cnf.mysqld.#{name}: must not be set/]
      end,
      [{ 'additional_my_cnf' => { 'MYSQLD' => { 'wsrep_sst_method' => 'mysqldump' } } },
       /\Aadditional_my_cnf.MYSQLD.wsrep_sst_method: must not be set/],
      *[0, 2.0, '4; id', ''].map do |value|
        [{ 'sst_threads' => value }, /\Asst_threads: expected a whole number from 1 to 64/]
      end,
      [{ 'character_set_server' => 'utf8' },
       /\Acollation_server: utf8mb4_unicode_ci is not a collation of character set utf8\./],
      [{ 'collation_server' => 'utf8mb4_0900_ai_ci' }, /\Acollation_server: .* Write utf8mb4_unicode_520_ci/],
      [{ 'audit_log.events' => 'connect,query' }, /\Aaudit_log.events: expected a list/],
      [{ 'audit_log.events' => %w[CONNECT EVERYTHING] },
       /\Aaudit_log.events\[1\]: expected CONNECT, .* found "EVERYTHING"/],
      *['a,b', 'a b', "a\nb", "it's"].map do |name|
        [{ 'audit_log.excluded_users' => [name] }, /\Aaudit_log.excluded_users\[0\]: expected a user name/]
      end,
      [{ 'hooks.directory' => 'hooks' }, /\Ahooks.directory: expected an absolute path/],

      [{ 'seeded_databases' => [{ 'name' => 'cf', 'username' => 'cf', 'password' => 'top-secret' }] },
       /\Aseeded_databases\[0\]: .* move the user to seeded_users/],
      [{ 'seeded_databases' => [{ 'name' => 'a', 'character_set' => 'latin1', 'collation' => 'utf8mb4_bin' }] },
       /\Aseeded_databases\[0\].collation: .* not a collation/],
      [{ 'seeded_databases' => ['x' * 65] }, /\Aseeded_databases\[0\]: expected a database name/],
      [{ 'seeded_users' => { 'app' => 'top-secret' } }, /\Aseeded_users.app: expected a map of role, password/],
      [user.('role' => nil),
       /\Aseeded_users.app.role: expected admin, schema, dml, reader, monitor, replica or minimal, found nothing/],
      [user.('role' => 'reader', 'may_create' => ['views']), 'seeded_users.app.may_create: requires role schema.'],
      [user.('role' => 'schema-admin'), /\Aseeded_users.app.role: .* Write role: schema and databases/],
      [user.('schema' => 'cf'), /\Aseeded_users.app: expected the key role, .* found "schema"\. Write databases/],
      [user.('max_user_connections' => 3), /\Aseeded_users.app: .* Write max_connections/],
      [user.('host' => 'any'), /\Aseeded_users.app.host: .* Write "%"/],
      [user.('password' => ''), /\Aseeded_users.app.password: expected a non-empty string/],
      [user.('password' => 123_456), /\Aseeded_users.app.password: .* found a number\. Put the value in quotes/],
      [user.('max_connections' => 'many'), /\Aseeded_users.app.max_connections: expected a whole number/],
      [user.('role' => 'schema'), /\Aseeded_users.app.databases: must list at least one database/],
      [user.('role' => 'schema', 'databases' => 'cf'), /\Aseeded_users.app.databases: expected a list/],
      [user.('databases' => ['cf']), 'seeded_users.app.databases: requires role schema, dml or reader.'],
      [user.('role' => 'reader', 'databases' => []), /\Aseeded_users.app.databases: must list at least one database/],
      *{ '%.mariadb-galera.internal' => 'looks up no host names', '::1' => 'only IPv4', '10.0.*' => 'Write %',
         '10.0.0.1, 10.0.0.2' => 'its own user', '10.0.0.1/8' => 'first address', '10.0.0.0/33' => 'Example',
         '10.0.0' => 'Example', '10.0.0.256' => 'Example', '010.0.0.1' => 'Example', '10.0.0.0.%' => 'Example',
         '' => 'Example' }.map do |host, advice|
        [user.('host' => host), /\Aseeded_users.app.host: expected an IPv4 address, .*#{advice}/]
      end,
      *{ 'tenant_%' => 'without wildcards', '*' => 'without wildcards', '`cf`' => 'or backticks', 'a, b' => 'List each',
         'Shop' => 'case-sensitive. Write shop', 'mysql' => 'is a system database',
         'mariadb_galera' => 'is a system database' }.map do |name, advice|
        [user.('role' => 'dml', 'databases' => [name]).merge('seeded_databases' => ['shop']),
         /\Aseeded_users.app.databases: .*#{advice}/]
      end,
      *["top-secret\n", "top-secret\r\n"].map do |password|
        [user.('password' => password), /\Aseeded_users.app.password: starts or ends with a line break/]
      end,
      [{ 'seeded_users' => { 'app@%' => { 'role' => 'admin', 'password' => 'x' } } }, /Write app, with host: "%"/],
      *['app@%', "'app'@'%'", ' app', '`root`@`localhost`'].map do |entry|
        [user.({}).merge('removed_users' => [entry]), /\Aremoved_users: .* is a system user or a seeded user/]
      end,
      *%w[utf8mb4_unicode utf8mb4_unicode_cs latin1_unicode_ci utf8mb5_bin unicode].map do |name|
        [{ 'seeded_databases' => [{ 'name' => 'a', 'collation' => name }] },
         /\Aseeded_databases\[0\].collation: MariaDB 10.11 has no collation #{name}\./]
      end,
      [{ 'collation_server' => 'utf8mb4_unicode' }, /\Acollation_server: MariaDB 10.11 has no collation/],
      [{ 'seeded_databases' => [{ 'name' => 'a', 'character_set' => 'utf8mb5', 'collation' => 'utf8mb5_bin' }] },
       /\Aseeded_databases\[0\].character_set: expected the name of a MariaDB character set/],
      [user.('role' => 'dml'), /\Aseeded_users.app.databases: must list at least one database for role dml/],
      [{ 'seeded_users.vcap' => { 'role' => 'admin', 'password' => 'x', 'host' => 'localhost' } },
       /\Aseeded_users.vcap: vcap@localhost is a system account/],
      [{ 'seeded_users.vcap' => { 'role' => 'admin', 'password' => 'x', 'host' => '127.0.0.1' } },
       /\Aseeded_users.vcap: .* is the account for the administrative port/],
      *%w[app root vcap mysql mariadb.sys].map do |name|
        [user.({}).merge('removed_users' => ['old', name]),
         /\Aremoved_users: "#{name}" is a system user or a seeded user/]
      end,

      # Covers: H11, H12
      *%w[pc.bootstrap pc.ignore_quorum pc.ignore_sb pc.npvo pc.recovery pc.wait_prim pc.weight].map do |name|
        [{ 'provider_options' => { name => true } },
         /\Aprovider_options.#{name}: must not be set: it could cause a split brain/]
      end,
      [{ 'provider_options' => { 'cert.optimistic_pa' => 'yes' } }, /optimistic_pa: must not be set: parallel/],
      *[' pc.ignore_sb', "gcs.fc_limit\n", 'gcs'].map do |name|
        [{ 'provider_options' => { name => 1 } }, /\Aprovider_options: expected the name of a Galera option/]
      end,
      [{ 'provider_options' => { 'gcs.fc_limit' => '1;pc.ignore_sb=true' } },
       /\Aprovider_options.gcs.fc_limit: must not contain a semicolon/],
      [{ 'provider_options' => { 'gcache.size' => '1G' } }, /Use the property gcache_size/],
      [{ 'provider_options' => { 'gmcast.listen_addr' => 'tcp://127.0.0.1:1' } },
       /must not be set: the other members expect port 4567/],
      [{ 'provider_options' => { 'gmcast.segment' => 1 }, 'segment_by_az' => true }, /Use the property segment_by_az/],

      [{ 'additional_my_cnf' => { 'tmp_table_size' => '64M' } },
       /\Aadditional_my_cnf.tmp_table_size: .* Options belong in a section/],
      [{ 'additional_my_cnf' => { "mysqld]\n[x" => {} } }, /\Aadditional_my_cnf: expected the name of a section/],
      [mysqld.("a\nb" => 1), /\Aadditional_my_cnf.mysqld: expected the name of an option/],
      *["1\nb=2", "1\rx", nil, [1]].map do |value|
        [mysqld.('sql_mode' => value),
         /\Aadditional_my_cnf.mysqld.sql_mode: expected a number, true, false or one line/]
      end,
      [mysqld.('innodb_buffer_pool_size' => '2G'),
       /\Aadditional_my_cnf.mysqld.innodb_buffer_pool_size: must not be set/],
      *%w[binlog_ignore_db binlog-do-db replicate-do-db replicate_ignore_t loose_REPLICATE_wild_do_table
          source.replicate_ignore_db replicate_wild_ignore_table replicate_rewrite_db slave_skip_errors slave_exec_mode
          skip-wsrep-slave-FK-checks innodb_undo_directory innodb_force_recovery debug-no-sync].map do |name|
        [mysqld.(name => 'x'), /\Aadditional_my_cnf.mysqld.#{name}: must not be set: .* Remove it/]
      end,
      [mysqld.('wsrep_mode' => 'STRICT_REPLICATION,replicate_aria'), /must not include REPLICATE_ARIA: .* to InnoDB/],
      [mysqld.('loose-WSREP-mod' => '"REPLICATE_MYISAM"'), /must not include REPLICATE_MYISAM: .* to InnoDB/],
      [mysqld.('wsrep_mode' => 'BF_ABORT_MARIABACKUP'), /must not include BF_ABORT_MARIABACKUP: backups/],
      *['replicate_m', 24, 'ALL'].map { |mode| [mysqld.('wsrep_mode' => mode), /must not include \w+: use only/] },
      [mysqld.('innodb_flush_method' => 'nosync'), /must not be nosync or littlesync: a power loss/],
      [mysqld.('replicate_wild_ignore_table' => 'mariadb_galera.%'), /is only for a replica with one member/],
      # Covers: H11, G1
      *%w[wsrep_provider_options wsrep-provider-options WSREP_Provider_Options loose_wsrep-new-cluster
          wsrep_provider_opt wsrep_cluster_address
          wsrep_dirty_reads datadir datad skip-log-error log-warnings].map do |name|
            [mysqld.(name => 1), /\Aadditional_my_cnf.mysqld.#{name}: must not be set/]
          end,
      *%w[mariadb mariadbd server galera client-server mysqld-10.11 mariadb-10.11].map do |section|
        [{ 'additional_my_cnf' => { section => { 'datadir' => '/' } } },
         /\Aadditional_my_cnf.#{section}.datadir: must not be set/]
      end,

      *%w[server replication].product(cert.keys).map do |kind, leaf|
        [{ "tls.#{kind}" => cert.merge(leaf => " \n") }, /\Atls.#{kind}.#{leaf}: must be set, because/]
      end,
      [{ 'tls.server' => cert.merge('ca' => cert) }, /\Atls.server.ca: expected PEM-encoded certificates, found a map/],
      [{ 'tls.server' => cert.merge('certificate' => cert['certificate'][0, 300]) },
       /\Atls.server.certificate: expected PEM-encoded certificates/],
      [{ 'tls.server' => cert.merge('private_key' => cert['certificate']) },
       /\Atls.server.private_key: expected a PEM-encoded private key/],
      [{ 'tls.server' => cert.merge('private_key' => other_cert['private_key']) },
       /\Atls.server.private_key: does not belong to the first certificate/],
      [{ 'tls.server' => cert.merge('ca' => rotated_ca) },
       /\Atls.server.certificate: is not signed by a CA in tls.server.ca/],
      [{ 'tls.required' => true }, 'tls.required: requires tls.server.certificate.']
    ],
    # Covers: G15
    'galera-agent' => [
      *[nil, ''].map { |value| [{ 'password' => value }, /\Apassword: expected a non-empty string/] },
      [{ 'password' => nil, 'endpoint_password' => 'top-secret' },
       /\Apassword: .* endpoint_password does not replace it/],
      [{ 'port' => 4568 }, /\Aport: 4568 is also the IST port/],
      [{ 'tls.ca' => cert['ca'] }, /\Atls.server.certificate: must be set, because tls.ca is set/],
      [{ 'tls' => agent_tls.merge('client' => pair.slice('certificate')) }, /\Atls.client.private_key: must be set/],
      [{ 'tls.client' => pair }, /\Atls.client.certificate: requires tls.ca and tls.server/],
      [{ 'tls' => agent_tls.merge('ca' => rotated_ca) }, /\Atls.server.certificate: is not signed by a CA in tls.ca/],
      [{ 'tls.mode' => 'used' }, /\Atls.mode: used requires tls.ca/],
      [{ 'tls.mode' => 'on' }, /\Atls.mode: expected required, used or offered, found "on"/],
      [{ 'tls.server_name' => "x verify none\n" }, /\Atls.server_name: expected a host name/],
      [{ 'tls' => agent_tls.merge('server_name' => 'other') },
       /\Atls.server_name: tls.server.certificate is not valid for other/],
      [{ 'endpoint_password' => 'top-secret' }, /\Aendpoint_password: must equal password/],
      [{ 'endpoint_password' => 'x', 'endpoint_username' => 'me' }, /\Aendpoint_username: expected galera-agent/],
      [{ 'endpoint_password' => 'x', 'endpoint_tls.enabled' => true },
       /\Aendpoint_tls.enabled: must be true if, and only if/]
    ],
    'proxy' => [
      *['3306; x', 70_000].map { |value| [{ 'port' => value }, /\Aport: expected a TCP port/] },
      [{ 'health_port' => 3306 }, /\Ahealth_port: 3306 is also the value of port/],
      [{ 'inactive_port' => 1936 }, /\Ainactive_port: 1936 is also the value of health_port/],
      [{ 'reader_port' => 8080, 'stats.password' => 'x' }, /\Astats.port: 8080 is also the value of reader_port/],
      [{ 'max_connections' => 0 }, /\Amax_connections: expected a whole number from 1/],
      [{ 'startup_delay' => 45 }, /\Astartup_delay: .* write 45s/],
      *["5s\nuser root", '1 s', '1m30s', '0s', 5000].map do |value|
        [{ 'healthcheck.timeout' => value }, /\Ahealthcheck.timeout: expected a whole number with one unit/]
      end,
      [{ 'idle_timeout' => '30d' }, /\Aidle_timeout: .* to 24d/],
      [{ 'log_level' => 'debug' }, /\Alog_level: expected notice or info/],
      *["top-secret\nb", 'x' * 600].map do |value|
        [{ 'stats.password' => value }, /\Astats.password: expected one line of at most/]
      end,
      [{ 'stats.tls.certificate' => cert['certificate'] }, /\Astats.tls.private_key: must be set/]
    ],
    'backup' => [
      [{ 'schedule' => 'at night' }, /\Aschedule: expected a cron expression/],
      *[nil, 'top-secret'].map do |key|
        [{ 'authentication.key' => key }, /\Aauthentication.key: expected one line of at least 20 characters/]
      end,
      [{ 'authentication.old_keys' => ['top-secret'] }, /\Aauthentication.old_keys\[0\]: expected one line/],
      [{ 'keep_for' => 7 }, /\Akeep_for: .* For days, write 7d/],
      [{ 'directory' => nil }, /\Adirectory: must be set, unless s3.bucket/],
      [{ 'keep' => 0 }, /\Akeep: expected a whole number from 1/],
      [{ 'interval' => '500ms' }, /\Ainterval: expected a duration from 1s/],
      [{ 'directory' => '/var/vcap/store2' }, /\Adirectory: must be below mounted_at/],
      [{ 's3.endpoint' => 'https://s3.example.com' }, 's3.endpoint: requires s3.bucket.'],
      [{ 's3.bucket' => 'b', 's3.access_key_id' => 'a' }, /\As3.secret_access_key: must be set/],
      [{ 's3.bucket' => 'b', 's3.endpoint' => 'store:9000' }, /\As3.endpoint: expected a URL/],
      [{ 's3.bucket' => 'b', 's3.prefix' => 'my director' }, /\As3.prefix: expected letters, digits/],
      [{ 's3.bucket' => 'b', 's3.endpoint' => 'https://10.0.0.1', 's3.addressing_style' => 'virtual' },
       /\As3.addressing_style: virtual requires a host name/],
      [{ 's3.bucket' => 'b', 's3.server_side_encryption' => 'kms' },
       /\As3.server_side_encryption: expected AES256 or aws:kms/],
      [{ 's3.bucket' => 'b', 's3.kms_key_id' => 'alias/backups' },
       's3.kms_key_id: requires s3.server_side_encryption aws:kms.'],
      [{ 's3.bucket' => 'b', 's3.storage_class' => 'GLACIER' },
       /\As3.storage_class: objects in GLACIER cannot be read immediately/],
      [{ 'azure.container' => 'backups' }, /\Aazure.account: must be set/],
      [{ 'azure.account_key' => 'c2VjcmV0' }, 'azure.account_key: requires azure.container.'],
      [{ 'azure.account' => 'account', 'azure.container' => 'backups', 'azure.account_key' => 'top-secret' },
       /\Aazure.account_key: expected an access key/],
      [{ 's3.bucket' => 'b', 'azure.account' => 'account', 'azure.container' => 'backups' },
       's3.bucket: cannot be combined with azure.container. Configure only one backup storage.'],
      [{ 'azure.account' => 'account', 'azure.container' => 'backups', 'directory' => '/var/vcap/store/other' },
       /\Aazure.container: cannot be combined with directory/],
      *[identity, mistype.(recipient)].map do |key|
        [{ 'encryption.recipients' => [key] }, /\Aencryption.recipients\[0\]: expected an age public key/]
      end,
      [{ 'encryption.recipients' => [recipient], 'encryption.identity' => mistype.(identity) },
       /\Aencryption.identity: expected age private keys/],
      [{ 'encryption.identity' => identity }, /\Aencryption.identity: requires encryption.recipients/],
      [{ 'encryption.recipients' => [recipient], 'verify_schedule' => '0 5 * * *' },
       /\Averify_schedule: requires encryption.identity/]
    ],
    'report' => [[{ 'last' => 'yesterday' }, /\Alast: expected a duration/]],
    'smoke-tests' => [
      *[nil, ''].map { |value| [{ 'password' => value }, /\Apassword: expected a non-empty string/] },
      [{ 'database' => '' }, /\Adatabase: expected a database name/]
    ]
  }.each do |name, rows|
    rows.each do |given, message|
      it "of job #{name} rejects #{given.keys.join(' with ')}: #{message.inspect}" do
        found = errors(name, given)
        expect(found).to match([message])
        expect(found.join).not_to match(/top-secret|KEY-1|PRIVATE KEY/)
      end
    end
  end

  {
    'mariadb' => [
      { 'series' => 11.8, 'collation_server' => 'utf8mb4_0900_ai_ci' },
      { 'character_set_server' => 'utf8', 'collation_server' => 'utf8mb3_bin' },
      { 'gcache_size' => '1m', 'innodb_buffer_pool_size' => 2**30, 'binlog.expire_days' => 0.5, 'drain.grace' => '0s',
        'stop_timeout' => '1m 30s' },
      { 'tls.server' => cert, 'tls.replication' => cert.merge('ca' => rotated_ca + cert['ca']),
        'tls.required' => true },
      { 'tls.server.ca' => '' },
      *%w[% LOCALHOST 10.0.0.1 10.% 10.0.1_.% 10.0.0.0/8 10.0.16.0/255.255.240.0].map { |host| user.('host' => host) },
      user.('role' => 'reader', 'databases' => %w[100% my_db]).merge('seeded_databases' => ['100%']),
      user.('role' => 'dml', 'databases' => ['Shop'])
        .merge('seeded_databases' => ['shop'], **mysqld.('lower_case_table_names' => 1)),
      user.('host' => '10.%').merge('removed_users' => ['app@%', 'dana@example.com']),
      { 'seeded_databases' => %w[uca1400_ai_ci UTF8_BIN binary].map { |it| { 'name' => it, 'collation' => it } } },
      user.('password' => "#{Rendering::SPECIAL_CHARS}\nline"),
      { 'additional_my_cnf' => { 'mysqldump' => { 'user' => 'me' } } }, mysqld.('table_open_cache' => 500),
      mysqld.('character_set_server' => 'utf8mb3', 'collation_server' => 'utf8mb3_general_ci')
    ],
    'galera-agent' => [{ 'tls' => agent_tls.merge('client' => pair, 'mode' => 'offered') },
                       { 'endpoint_password' => 'x' }],
    'proxy' => [{ 'inactive_port' => '', 'reader_port' => 8080 }],
    'backup' => [{ 'encryption.recipients' => ["#{recipient}\n"], 'encryption.identity' => identity, 'schedule' => '',
                   'mounted_at' => '/' }]
  }.each do |name, rows|
    rows.each do |given|
      it("of job #{name} accepts #{given.keys.join(' with ')}") { expect(errors(name, given)).to eq([]) }
    end
  end

  it 'reports all invalid properties of a job at once' do
    found = errors('mariadb',
                   { 'port' => 'mysql', 'gcache_size' => 512, 'stop_timeout' => 300, 'tls.required' => true })
    expect(found.map { |line| line[/[^:]+/] }).to match_array(%w[port gcache_size stop_timeout tls.required])
  end

  it "rejects backups of data with MariaDB's own encryption" do
    check = lambda do |value|
      errors('backup', {},
             links: links(mariadb: { 'additional_my_cnf' => { 'mysqld' => { 'innodb-encrypt-tables' => value } } }))
    end
    expect(%w[ON OFF].map(&check)).to match([[/sets innodb-encrypt-tables/], []])
  end

  it 'rejects server options with which binary logs would be purged unarchived, or not be archived' do
    check = lambda do |option, given = {}|
      errors('backup', { 'mounted_at' => '/mnt', 'directory' => '/mnt/backups', **given },
             links: links(mariadb: { 'additional_my_cnf' => { 'mysqld' => option } }))
    end
    harmful = [{ 'expire-logs-days' => 1 }, { 'loose_max_binlog_total_size' => '1G' }, { 'binlog_checksum' => 'NONE' },
               { 'wsrep_gtid_mode' => false }, { 'gtid_domain_id' => 1 }]
    expect(harmful.map(&check)).to all(match([/\Aarchive_binlogs: cannot be combined with this \S+ in additional/]))
    expect(harmful.map { |option| check.call(option, { 'archive_binlogs' => false }) }).to all(be_empty)
    expect([{ 'expire_logs_days' => 0 }, { 'binlog_checksum' => 'CRC32' }].map(&check)).to all(be_empty)
  end

  it "rejects archive_binlogs unless the repository is outside the members' own disks" do
    with_binlogs = links(mariadb: { 'binlog' => { 'gtid_mode' => true } })
    check = ->(given) { errors('backup', { 'archive_binlogs' => true, **given }, links: with_binlogs) }
    local = [{}, { 'mounted_at' => '/' }, { 'mounted_at' => '/var/vcap/store/' },
             { 'directory' => '/var/vcap/data/backups', 'mounted_at' => '/var/vcap/data' }]
    expect(local.map(&check)).to all(match([/\Aarchive_binlogs: requires a repository that all members share/]))
    shared = [{ 's3.bucket' => 'b' },
              { 'directory' => '/var/vcap/store/nfs/backups', 'mounted_at' => '/var/vcap/store/nfs' }]
    expect(shared.map(&check)).to all(eq([]))
  end

  it 'rejects a port that another job uses on the same VM' do
    colocated = { spec: instance_spec(0), links: links.merge('proxy' => { 'instances' => members }) }
    expect(errors('proxy', {}, **colocated)).to match([/\Aport: 3306 is also the port of job mariadb on this VM/])
    expect(errors('proxy', { 'port' => 3362 }, **colocated)).to match([/\Aport: 3362 is also the administrative port/])
    expect(errors('proxy', { 'port' => 4444 }, **colocated)).to match([/\Aport: 4444 is also the SST port/])
    expect(errors('proxy', { 'port' => 3316 }, **colocated)).to eq([])
  end

  it 'rejects instance names and addresses that HAProxy would misinterpret' do
    { 'address' => "10.0.0.1:1 ssl\n", 'name' => 'a b' }.each do |field, value|
      expect(errors('proxy', {}, links: links.tap { |all| all['mariadb']['instances'][0][field] = value }))
        .to match([/\Alink mariadb: expected/])
    end
  end

  {
    'keep_for' => ['90s', '1h30m', '1h 30m', ' 5 min ', '1.5h', '0.25s', '2weeks', '1M', '1y', '366d', "7\u00b5s", '0',
                   '0s',
                   0, 300, '300', '', 's', '1h30', '-1s', '1.s', '.5s', '1.5ns', '0.0001h', '1S', '1 fortnight', '367d',
                   '1e3s', '1,5s', 'PT5S'],
    'schedule' => ['0 2 * * *', '*/15 0-6,22 1 jan-MAR Mon-Fri', '0 0 29 2 *', '0 0 30 2 1', '0 0 * * 7',
                   '0-30/10 * * * *', '@daily', '@annually',
                   '0 2 * *', '60 * * * *', '0 24 * * *', '0 0 0 * *', '0 0 30 2 *', '0 0 * 13 *', '0 0 * * 8',
                   '*/0 * * * *', '5-1 * * * *', '@reboot']
  }.each do |property, values|
    it "accepts the same values for #{property} as galera-backup", :executables do
      by_template = values.select { |value| errors('backup', { property => value }).empty? }
      by_executable = values.select do |value|
        check_config(
          'galera-backup',
          render('backup', 'config/galera-backup.yml', properties: { property => value, **Rendering::LOCAL_BACKUPS })
        ).last.success?
      end
      expect(by_template).to eq(by_executable)
      expect(by_template.size).to be_between(8, values.size - 8)
    end
  end
end
