# frozen_string_literal: true

require 'fileutils'
require_relative 'support/rendering'
require_relative '../../ci/lab.d/manifest'
require_relative '../../ci/lab.d/packages'

# Starts a real mariadbd with the rendered my.cnf, in its own network namespace.
RSpec.describe 'job mariadb: starting mariadbd with the rendered my.cnf', type: :rendering do
  around do |example|
    Dir.mktmpdir do |directory|
      @directory = directory
      File.chmod(0o755, directory)
      example.run
    end
  end

  # Installs the job's files, rewritten to use a temporary directory and a loopback address.
  def install(properties)
    Lab::Packages.new(File.join(@directory, 'packages'), RELEASE_DIR).install_third_party(Lab::Series::ALL.first)
    single_node = links(count: 1)
    single_node['mariadb']['instances'].first['address'] = '127.0.0.1'
    render_job('mariadb', properties: properties, links: single_node, index: 0).each do |file, text|
      path = File.join(@directory, 'jobs/mariadb', file)
      FileUtils.mkdir_p(File.dirname(path))
      File.write(path, with_paths(text), perm: file.start_with?('bin/') ? 0o755 : 0o644)
    end
    %w[store/mariadb data/mariadb/tmp sys/run/mariadb sys/log/mariadb].each do |d|
      FileUtils.mkdir_p(File.join(@directory, d))
    end
    FileUtils.chown_R('vcap', 'vcap', %w[jobs store data sys].map { |name| File.join(@directory, name) })
    File.join(@directory, 'jobs/mariadb/config/my.cnf')
  end

  def with_paths(text) = text.gsub('/var/vcap', @directory)
  def server_package = File.join(@directory, 'packages/mariadb')
  def as_vcap = %w[setpriv --reuid=vcap --regid=vcap --init-groups]

  # Bootstraps a single member, runs `statement`, and stops it. Returns the rows and the error log.
  def bootstrap_and_query(properties, statement)
    my_cnf = install(properties)
    output, status = Open3.capture2e(*as_vcap, "#{server_package}/bin/mariadb-install-db",
                                     "--defaults-file=#{my_cnf}", "--basedir=#{server_package}",
                                     '--auth-root-authentication-method=socket', '--auth-root-socket-user=vcap',
                                     '--skip-test-db')
    raise output unless status.success?

    script = <<~SH
      ip link set lo up
      #{as_vcap.join(' ')} #{server_package}/bin/mariadbd --defaults-file=#{my_cnf} --wsrep-new-cluster & server=$!
      trap 'kill $server; wait $server' EXIT
      for _ in $(seq 300); do
        result=$(#{as_vcap.join(' ')} mariadb --defaults-file=#{my_cnf} --batch --skip-column-names \\
          --execute="$STATEMENT" 2>&1) && grep -q Synced <<<"$result" && break
        kill -0 $server || break
        sleep 0.1
      done
      echo "$result"
    SH
    output, = Open3.capture2e({ 'STATEMENT' => statement }, 'timeout', '90', 'unshare', '--net', 'bash', '-c', script)
    log = File.read(File.join(@directory, 'sys/log/mariadb/mariadb.err.log'))
    [output.lines.map { |l| l.chomp.split("\t") }.select { |pair| pair.size == 2 }.to_h, log]
  end

  # The server is stopped at once, so an applier may start only after the provider has closed. It says so, and exits.
  def complaints(log)
    log.lines.grep(/\[ERROR\]|unknown (option|variable)|deprecated/)
      .grep_v(/async recv cannot start, provider in CLOSED/)
  end

  define_method(:pem) do |name|
    variables = Lab::Variables.new(File.join(@directory, 'variables.yml'), [
      { 'name' => 'ca', 'type' => 'certificate',
        'options' => { 'is_ca' => true, 'common_name' => 'ca' } },
      { 'name' => name, 'type' => 'certificate',
        'options' => { 'ca' => 'ca', 'common_name' => name, 'extended_key_usage' => %w[server_auth client_auth] } }
    ])
    variables.fill("((#{name}))")
  end

  status_query = 'SELECT VARIABLE_NAME, VARIABLE_VALUE FROM information_schema.GLOBAL_STATUS ' \
                 "WHERE VARIABLE_NAME IN ('WSREP_LOCAL_STATE_COMMENT', 'WSREP_CLUSTER_STATUS') " \
          'UNION SELECT VARIABLE_NAME, VARIABLE_VALUE FROM information_schema.GLOBAL_VARIABLES ' \
          "WHERE VARIABLE_NAME IN ('WSREP_NODE_NAME', 'HAVE_SSL', " \
          "'WSREP_CLUSTER_NAME', 'INNODB_FLUSH_LOG_AT_TRX_COMMIT', 'REQUIRE_SECURE_TRANSPORT', 'LOG_BIN', " \
          "'INIT_CONNECT', 'WSREP_PROVIDER_OPTIONS')"
  small = { 'innodb_buffer_pool_size' => '16M', 'innodb_log_file_size' => '8M', 'gcache_size' => '8M',
            'max_open_files' => 1024 }

  it 'accepts every option and reaches Synced with default properties' do
    result, log = bootstrap_and_query(small, status_query)
    expect(result).to include('WSREP_LOCAL_STATE_COMMENT' => 'Synced', 'WSREP_CLUSTER_STATUS' => 'Primary',
                              'WSREP_NODE_NAME' => 'mysql-0',
                              'INNODB_FLUSH_LOG_AT_TRX_COMMIT' => '1', 'LOG_BIN' => 'ON',
                              'HAVE_SSL' => 'DISABLED'), log
    expect(result['WSREP_PROVIDER_OPTIONS'])
      .to include('gcache.size = 8M', 'pc.recovery = true', 'pc.weight = 1', 'pc.ignore_sb = false')
    expect(complaints(log)).to eq([])
  end

  it 'accepts every option and reaches Synced with TLS and special characters' do
    result, log = bootstrap_and_query(small.merge('tls' => { 'replication' => pem('replication'),
                                                             'server' => pem('server'), 'required' => true },
                                                  'cluster_name' => %q(it's "1" \\ # ;),
                                                  'provider_options' => { 'gcs.fc_limit' => 77 },
                                                  'additional_my_cnf' => {
                                                    'mysqld' => { 'long_query_time' => 0.5,
                                                                  'init_connect' => %q(SET @a = "x # \\\\ y") }
                                                  }), status_query)
    expect(result).to include('WSREP_LOCAL_STATE_COMMENT' => 'Synced', 'HAVE_SSL' => 'YES',
                              'REQUIRE_SECURE_TRANSPORT' => 'ON',
                              'WSREP_CLUSTER_NAME' => %q(it's "1" \\\\ # ;),
                              'INIT_CONNECT' => %q(SET @a = "x # \\\\\\\\ y")), log
    expect(result['WSREP_PROVIDER_OPTIONS']).to include('gcs.fc_limit = 77', 'socket.ssl = YES')
    expect(log).to include('listening at ssl://0.0.0.0:4567')
    expect(complaints(log)).to eq([])
  end
end
