# frozen_string_literal: true

require_relative 'support/rendering'
require_relative '../../ci/lab.d/packages'
require_relative '../../ci/lab.d/manifest'

RSpec.describe 'job proxy', type: :rendering do
  def haproxy(properties = {}, **options)
    render('proxy', 'config/haproxy.cfg', properties: properties, index: 0, **options)
  end

  def galera_proxy(properties = {}, **options)
    JSON.parse(render('proxy', 'config/galera-proxy.yml', properties: properties, index: 0, **options))
  end

  it 'drains without waiting if no other proxy could take the clients' do
    timeouts = ->(count) { galera_proxy(links: links.merge('proxy' => proxy_link(count)))['timeouts'] }
    expect(timeouts.call(1)).to include('drain_delay' => '0s', 'drain' => '0s')
    expect(timeouts.call(2)).to include('drain_delay' => '30s', 'drain' => '30s')
  end

  # Generates certificates once for all examples, in the same way as the lab.
  before(:context) do
    @directory = Dir.mktmpdir
    variables = Lab::Variables.new(File.join(@directory, 'variables.yml'),
                                   [{ 'name' => 'ca', 'type' => 'certificate',
                                      'options' => { 'is_ca' => true, 'common_name' => 'ca' } },
                                    { 'name' => 'one', 'type' => 'certificate',
                                      'options' => { 'ca' => 'ca', 'common_name' => 'galera-agent' } }])
    @pem = variables.fill('((one))')
    File.chmod(0o755, @directory)
  end
  after(:context) { FileUtils.rm_rf(@directory) }

  attr_reader :pem

  def agent_tls
    {
      'tls' => { 'ca' => pem['ca'], 'server_name' => 'galera-agent',
                 'client' => pem.slice('certificate', 'private_key') }
    }
  end

  # Renders all files of the job into a temporary directory. Returns the path of haproxy.cfg.
  def install_job(properties = {}, directory: @directory, **options)
    render_job('proxy', properties: properties, **{ index: 0 }, **options).each do |file, text|
      path = File.join(directory, 'jobs/proxy', file)
      FileUtils.mkdir_p(File.dirname(path))
      File.write(path, text.gsub('/var/vcap/jobs', "#{directory}/jobs").gsub('/var/vcap/sys/run/proxy', directory))
    end
    File.join(directory, 'jobs/proxy/config/haproxy.cfg')
  end

  it 'provides a database link, and job mariadb a mysql link, each with the port for other releases' do
    { 'proxy' => 'database', 'mariadb' => 'mysql' }.each do |job, type|
      expect(YAML.load_file(File.join(RELEASE_DIR, "jobs/#{job}/spec"))['provides'])
        .to include(include('type' => type, 'properties' => ['port']))
    end
  end

  def haproxy_check(path) = Open3.capture2e(Lab::Packages.file('haproxy', 'bin/haproxy'), '-c', '-f', path)

  # Returns the warnings and errors from `haproxy -c`, or an empty string.
  def haproxy_warnings(...)
    output, status = haproxy_check(install_job(...))
    if status.success?
      output.lines.grep(/WARNING|ALERT/).grep_v(/could not resolve address '[\w.-]+.bosh'/).join
    else
      output
    end
  end

  it 'renders files that match the golden files, with default properties and with all features enabled' do
    all = { 'port' => 3316, 'inactive_port' => 3307, 'reader_port' => 3308, 'health_port' => 9209,
            'max_connections' => 500, 'idle_timeout' => '8h',
            'stats' => { 'port' => 8081, 'password' => 'p', 'tls' => pem.slice('certificate', 'private_key') },
            'healthcheck' => { 'timeout' => '3s' }, 'drain' => { 'delay' => '20s', 'timeout' => '1m' },
            'startup_delay' => '20s', 'log_level' => 'info' }
    expect_golden(haproxy, 'haproxy.cfg')
    expect_golden(JSON.pretty_generate(galera_proxy) + "\n", 'galera-proxy.json')
    expect_golden(haproxy(all, links: links(agent: agent_tls)), 'haproxy-everything.cfg')
  end

  it 'renders configurations that HAProxy accepts' do
    with_dns = links.tap do |l|
      l.slice('mariadb', 'proxy').each_value do |link|
        link['instances'].each { |i| i['address'] = "q-#{i['index']}.mysql.default.x.bosh" }
      end
    end
    ipv6 = links.tap { |l| l['mariadb']['instances'].each { |i| i['address'] = "fd00::#{i['index'] + 1}" } }
    stats = { 'stats' => { 'password' => 'x', 'tls' => pem.slice('certificate', 'private_key') },
              'inactive_port' => 3307, 'reader_port' => 3308 }
    [[{}, {}], [stats, {}], [stats, { links: links(agent: agent_tls) }], [{}, { links: links(count: 1) }],
     [stats, { links: links(count: 9) }],
     [{ 'log_level' => 'info', 'inactive_port' => 3307, 'reader_port' => 3308 }, { links: with_dns }],
     [{}, { links: ipv6 }], [{}, { links: links.merge('proxy' => proxy_link(1)) }]].each do |properties, options|
      expect(haproxy_warnings(properties, **options)).to eq('')
    end
  end

  it 'verifies the instance ID in every health check, with or without TLS' do
    [links, links(agent: agent_tls)].each do |given|
      checking = haproxy({ 'inactive_port' => 3307, 'reader_port' => 3308 }, links: given).split(/^(?=\w)/)
        .grep(/^  server .* check (port|addr) /)
      expect(checking).to match([/\Abackend members$/, /\Abackend readers$/])
        .and all(match(/http-check expect .* hdr name x-galera-instance-id /))
    end
  end

  it 'fails the HAProxy check if the configuration has an error' do
    path = install_job
    File.write(path, File.read(path).sub('default_backend mariadb', 'default_backend missing'))
    expect(haproxy_check(path).last).not_to be_success
  end

  # Covers: G15
  it 'checks the agents, using TLS and a client certificate if they require them' do
    expect(haproxy).to match(/server mysql-1 10.0.0.5:3306 check port 9200$/)
    expect(haproxy(links: links(agent: { 'port' => 9201 }))).to include('check port 9201')
    encrypted = haproxy(links: links(agent: agent_tls))
    expect(encrypted).to include('3306 check addr unix@/var/vcap/sys/run/proxy/agent-2.sock',
                                 'bind unix@/var/vcap/sys/run/proxy/agent-2.sock',
                                 'ssl sni str(galera-agent) verify required verifyhost galera-agent',
                                 'ca-file /var/vcap/jobs/proxy/config/tls/ca.pem',
                                 'crt /var/vcap/jobs/proxy/config/tls/client.pem')
    expect(haproxy(links: links(agent: { 'tls' => agent_tls['tls'].except('client') }))).not_to include('client.pem')
    # A member that has not been updated yet serves only HTTP.
    expect(haproxy(links: links(agent: { 'tls' => agent_tls['tls'].merge('mode' => 'offered') })))
      .not_to include('check addr', ' ssl ')
  end

  it 'gives a slow agent the check timeout on a reused connection, and a dead VM only the connect timeout' do
    encrypted = links(agent: agent_tls)
    expect(haproxy(links: encrypted)).to include('set-timeout server 2s ', 'tcp-ut 1s pool-max-conn 2 ')
    expect(haproxy({ 'healthcheck' => { 'timeout' => '4s' } }, links: encrypted))
      .to include('set-timeout server 4s ', 'tcp-ut 1s ')
    expect(haproxy(links: links(agent: agent_tls, mariadb: { 'network_profile' => 'fast' })))
      .to include('set-timeout server 500ms ', 'tcp-ut 200ms ')
  end

  it 'checks again before the agent closes an idle connection, in every network profile' do
    %w[lan fast wan].each do |name|
      expect(haproxy(links: links(mariadb: { 'network_profile' => name })))
        .to match(/default-server inter ([1-3]s|\d{3}ms) /)
    end
  end

  it "takes its timers from the members' network profile, unless they are set" do
    fast = links(mariadb: { 'network_profile' => 'fast' })
    expect(haproxy(links: fast))
      .to include('inter 200ms fastinter 100ms', 'timeout check 500ms', "timeout connect 100ms\n  retries 100\n")
    expect(haproxy({ 'healthcheck' => { 'timeout' => '300ms' } }, links: fast)).to include('timeout check 300ms')
  end

  it 'names servers and relays after instance indexes' do
    two = links.tap { |l| l['mariadb']['instances'].delete_at(1) }
    expect(galera_proxy(links: two)['members'])
      .to eq([{ 'name' => 'mysql/0', 'id' => 'id-0', 'server_name' => 'mysql-0', 'server_id' => 1 },
              { 'name' => 'mysql/2', 'id' => 'id-2', 'server_name' => 'mysql-2', 'server_id' => 3 }])
    expect(haproxy(links: links.tap { |l| l['mariadb']['instances'].reverse! })).to eq(haproxy)
  end

  it 'fails if its own instance is not in the proxy link' do
    expect { haproxy(spec: { 'name' => 'proxy', 'index' => 0, 'id' => 'elsewhere' }) }
      .to raise_error(/instance elsewhere is not in the proxy link/)
  end

  it "leaves room to raise the writer's limit without a deploy" do
    expect(haproxy.scan(/^frontend mariadb\n.*\n  maxconn (\d+)\n.*reject if { fe_conn gt (\d+)/).flatten)
      .to eq(%w[5016 5000])
    expect(haproxy(links: links(mariadb: { 'max_connections' => 2000 }))).to include('fe_conn gt 5000 ')
    expect(haproxy(links: links(mariadb: { 'max_connections' => 9000 }))).to include('fe_conn gt 9000 ')
    expect(haproxy({ 'max_connections' => 7 })).to include('fe_conn gt 7 ')
  end

  it 'fails without its links' do
    own = instance_spec_from(proxy_link, 0)
    %w[mariadb galera-agent proxy].each do |link|
      expect { haproxy(links: links.except(link), spec: own) }.to raise_error(JobTemplates::MissingLink, /#{link}/)
    end
  end

  it 'has no statistics page without a password' do
    expect(haproxy).not_to match(/^frontend stats/)
    expect(haproxy({ 'stats' => { 'password' => ' ' } })).not_to match(/^frontend stats/)
    expect(haproxy({ 'stats' => { 'password' => 'x' } })).to include("user 'proxy' insecure-password 'x'")
  end

  it 'protects the statistics page and metrics with exactly the configured password, whatever its characters' do
    ['$HOME "x" \\ # % %[env(HOME)] ; \'', Rendering::SPECIAL_CHARS, "'", '\\', "it's ${x}"].each do |password|
      path = install_job({ 'stats' => { 'password' => password } })
      script = <<~SH
        ip link set lo up
        haproxy -db -f "$CONFIG" >/dev/null 2>&1 & haproxy=$!
        get() { curl --silent --output /dev/null --max-time 5 --retry 20 --retry-connrefused --retry-delay 1 \\
          --write-out '%{http_code} ' "$@" "http://127.0.0.1:8080/$page"; }
        for page in '' metrics metrics/haproxy; do
          get --user "proxy:$PASSWORD"; get --user "proxy:$PASSWORD."; get
        done
        curl --silent --max-time 20 --user "proxy:$PASSWORD" http://127.0.0.1:8080/metrics/haproxy |
          grep -cF 'haproxy_backend_status{proxy="mariadb",state="UP"}'
        kill $haproxy; wait $haproxy
      SH
      output, = Open3.capture2({ 'CONFIG' => path, 'PASSWORD' => password }, 'timeout', '60', 'unshare', '--net',
                               'bash', '-c', script)
      expect(output).to eq("#{'200 401 401 ' * 3}1\n"), password
    end
  end

  it 'shows the route that galera-proxy has set on the health port and on the statistics page' do
    install_job({ 'stats' => { 'password' => 'x' } })
    script = <<~SH
      ip link set lo up
      haproxy -db -f "$0/jobs/proxy/config/haproxy.cfg" >/dev/null 2>&1 & haproxy=$!
      get() { curl --silent --max-time 5 "$@"; }
      get --retry 20 --retry-connrefused --retry-delay 1 127.0.0.1:1936/writer >/dev/null
      cli() { socat - "$0/haproxy.sock" <<<"$1" >/dev/null; }
      page() { get --user proxy:x 127.0.0.1:8080 | grep -o 'Writer: [a-z/0-9]*'; }
      show() { echo "$(get 127.0.0.1:1936/writer), $(get 127.0.0.1:1936), $(page)"; }
      routed='experimental-mode on; set var proc.routed_at_ms date(0,ms)'
      cli "$routed"
      show
      cli "set weight mariadb/mysql-1 1; $routed"
      show
      cli 'experimental-mode on; set var proc.routed_at_ms date(-3000,ms)'
      show
      cli "set weight mariadb/mysql-1 0; set server mariadb/hold state maint; $routed"
      show
      kill $haproxy; wait $haproxy
    SH
    output, = Open3.capture2('timeout', '60', 'unshare', '--net', 'bash', '-c', script, @directory)
    expect(output.lines(chomp: true))
      .to eq(['none, ok, Writer: none', 'mysql/1, ok, Writer: mysql/1', 'mysql/1, no writer, Writer: mysql/1',
              'none, no writer, Writer: none'])
  end

  it 'labels every metric with the deployment, the cluster and the proxy' do
    spec = instance_spec_from(proxy_link, 0).merge('deployment' => 'orders')
    path = install_job({ 'stats' => { 'password' => 'x' } }, links: links(mariadb: { 'cluster_name' => '100% "a"' }),
                       spec: spec)
    script = <<~SH
      ip link set lo up
      haproxy -db -f "$CONFIG" >/dev/null 2>&1 & haproxy=$!
      curl --silent --max-time 5 --retry 20 --retry-connrefused --retry-delay 1 127.0.0.1:1936 >/dev/null
      socat - "$0/haproxy.sock" <<<'experimental-mode on; set var proc.routed_at_ms date(0,ms)' >/dev/null
      curl --silent --max-time 5 --user proxy:x http://127.0.0.1:8080/metrics
      kill $haproxy; wait $haproxy
    SH
    output, = Open3.capture2({ 'CONFIG' => path }, *%w[timeout 60 unshare --net bash -c], script, @directory)
    samples = output.gsub('deployment="orders",cluster="100% \"a\"",member="proxy/0"', 'ID').lines
      .grep_v(/^# (HELP|TYPE) /)
    expect(samples).to include("mariadb_galera_proxy_connections{ID} 0\n",
                               "mariadb_galera_proxy_max_connections{ID} 5000\n",
                               "mariadb_galera_proxy_healthy{ID} 1\n")
    expect(samples.drop(3)).to all(match(%r{\Amariadb_galera_proxy_server_\w+\{ID,server="mysql/\d"\} [01]\n\z}))
      .and have_attributes(size: 6)
  end

  # Covers: C2
  it 'answers health checks while another host floods the health port and the SQL port is full' do
    path = install_job({ 'max_connections' => 5 })
    # Opens many idle connections to the health port from one address, and fills the SQL port.
    flood = 'require "socket"; k = []; 400.times { k << TCPSocket.new("127.0.0.1", 1936) rescue 0 }; ' \
            '20.times { k << TCPSocket.new("127.0.0.1", 3306) rescue 0 }; puts; $stdout.flush; sleep'
    script = <<~SH
      ip link set lo up
      haproxy -db -f "$CONFIG" >/dev/null 2>&1 & haproxy=$!
      get() { curl --silent --max-time 3 --interface "$1" --retry 20 --retry-connrefused --retry-delay 1 \\
        http://127.0.0.1:1936/writer; echo; }
      get 127.0.0.1
      coproc ruby -e '#{flood}'
      read -r _ <&"${COPROC[0]}"
      get 127.0.0.2
      kill $haproxy $COPROC_PID
    SH
    output, = Open3.capture2({ 'CONFIG' => path }, 'timeout', '60', 'unshare', '--net', 'bash', '-c', script)
    expect(output).to eq("none\nnone\n")
  end

  # Covers: D6
  it 'keeps the member addresses while DNS times out or returns errors' do
    with_dns = haproxy(links: links.tap { |l| l['mariadb']['instances'][0]['address'] = 'q-s0.mysql.bosh' })
    expect(with_dns.scan(/^  hold (\w+) (\w+)$/))
      .to eq([%w[valid 5s], *%w[nx timeout refused other].map { |w| [w, '24h'] }])
    expect(haproxy).not_to include('resolvers')
  end

  it 'lists every file that contains a secret in private_files, and keeps secrets out of galera-proxy.yml' do
    secret = {
      'stats' => { 'password' => 'top-secret', 'tls' => { 'certificate' => 'C', 'private_key' => 'top-secret' } }
    }
    shared = {
      'password' => 'top-secret',
      'tls' => { 'ca' => 'CA', 'server_name' => 'x',
                 'client' => { 'certificate' => 'C', 'private_key' => 'top-secret' } }
    }
    files = render_unvalidated('proxy', properties: secret, links: links(agent: shared), index: 0)
    expect(galera_proxy['private_files'])
      .to match_array(files
      .select { |_, text| text.include?('top-secret') }.keys
      .map { |f| "/var/vcap/jobs/proxy/#{f}" })
  end

  it 'renders configurations that galera-proxy accepts', :executables do
    [links, links(count: 1), links.merge('proxy' => proxy_link(1))].each do |given|
      _out, err, status = check_config('galera-proxy', JSON.dump(galera_proxy(links: given)))
      expect([status.exitstatus, err]).to eq([0, ''])
    end
    _out, err, status = check_config('galera-proxy', JSON.dump(galera_proxy.merge('members' => [])))
    expect([status.exitstatus, err]).to match([2, /members: expected at least one/])
  end
end
