# frozen_string_literal: true

require_relative 'support/client_load'
require_relative 'support/prometheus'

# The default manifest: two proxies, DNS addresses, TLS on all connections, and SST by mariabackup.
RSpec.describe 'the default deployment, with TLS', type: :cluster do
  ops = Lab::OpsFiles.default('admin', 'smoke-tests') + [File.join(__dir__, 'support/expiring-certificate.yml')]
  # Automatic bootstrap is off, so that the cluster waits for the errand.
  ClusterSpec.with_lab(self, 'tls', ops: ops,
                       properties: { 'mariadb.auto_recovery' => 'errand', 'proxy.healthcheck.timeout' => '10m' })

  def variable(name) = lab.variable(name)

  # Runs SQL as the admin user. By default it connects to the proxies' DNS name, and verifies the certificate and the
  # name.
  def admin_sql(statement, host: 'sql.mariadb-galera.internal',
                tls: ['--ssl-ca', agent_tls('ca.pem'), '--ssl-verify-server-cert'])
    lab.exec(0, 'mariadb', '--no-defaults', '--batch', '--skip-column-names', '-h', host, '-u', 'admin',
             "-p#{variable('admin_password')}", *tls, '-e', statement)
  end

  # Sends a request like a browser that trusts the CA and has no client certificate. Returns the status and the body.
  def browse(url, *options)
    *body, status = lab.exec(0, 'curl', '--silent', '--max-time', '15', '--cacert', agent_tls('ca.pem'), '-w',
                             '\n%{http_code}', *options, url).out.lines
    [status.to_i, body.join]
  end

  def agent_tls(name) = "/var/vcap/jobs/galera-agent/config/tls/#{name}"

  def curl(*options, path: '/')
    lab.exec(0, 'curl', '--silent', '--show-error', '--max-time', '5', '--resolve',
             "galera-agent:9200:#{lab.address(1)}", '--cacert', agent_tls('ca.pem'), *options,
             "https://galera-agent:9200#{path}")
  end

  def refusal = lab.series.name == '10.11' ? 'ERROR 1045' : 'ERROR 3159'

  it 'starts with encrypted replication and mariabackup SST' do
    expect(log(1, 'mariadb/mariadb.err.log')).to include('mariabackup SST completed on joiner')
    expect(log(0, 'mariadb/mariadb.err.log').include?('Sleeping before data transfer')).to be(!Lab::Packages.patched?)
    expect(value(0, 'SELECT @@wsrep_provider_options')).to include('socket.ssl = YES')
  end

  it 'writes TLS records only to sockets, on both sides of an IST', :patched do
    lab.stop(2)
    write(0, 'for the IST')
    decisions = Lab::LogTail.new(lab.vm(2), Lab::LogTail::SUPERVISOR)
    lab.start(2, await: false)
    wait('the joiner') { decisions.read.include?('mariadbd.started') && lab.mariadbd(2) }
    trace = File.join(lab.dir, 'writes.trace')
    servers = lab.members.flat_map { |member| lab.vm(member).processes('mariadbd') }.map { |pid| "--attach=#{pid}" }
    tracer = spawn(*%w[strace -q -f -y --detach-on=execve --trace=write --output], trace, *servers)
    wait_healthy
    Process.kill('INT', tracer)
    Process.wait(tracer)
    records = File.readlines(trace).grep(/ write\(\d+(<.*>)?, "\\27\\3\\3/)
    expect([records.size, records.grep_v(/<socket:/)]).to match([be_positive, []])
    expect_nothing_lost
  end

  it "does not fill the error log with the agents' probes of the Galera port" do
    wait('the agents to reach all ports') do
      ctl(1, 'diagnose').text.include?('reaches every other on the agent and Galera ports')
    end
    expect(log(0, 'mariadb/mariadb.err.log').scan('Failed to establish connection: unexpected eof').size).to be < 5
  end

  it 'warns about a certificate that expires soon' do
    expect(wait_warning('CertificateExpiring')).to include('tls.server.certificate expires in 9 days')
  end

  it 'is scraped with the example Prometheus configuration, which finds the writer and the expiring certificate' do
    writer = admin_sql("SELECT #{Lab::MEMBER_NAME}").out.strip
    credentials = { 'ca.pem' => variable('galera_ca')['certificate'],
                    'monitoring-password' => "#{variable('galera_monitoring_password')}\n",
                    'proxy-password' => "#{variable('proxy_stats_password')}\n" }
    Prometheus.run(lab, credentials) do |prometheus|
      wait('all targets to be scraped') { prometheus.labels('up == 1', 'instance').size == 5 }
      wait("#{writer} to be the only writer") { prometheus.labels('mariadb_galera_writer == 1', 'member') == [writer] }
      exported = '{job=~"galera-.+",__name__!~"up|scrape_.+"}'
      # A scrape that times out removes the samples of its target until the next one.
      { 'deployment' => ['mariadb-galera'], 'cluster' => ['galera'], 'member' => lab.instances.sort }
        .each do |label, values|
        wait("the label #{label} to have the values #{values}") { prometheus.labels(exported, label) == values }
      end
      wait('both proxies to report three servers up') do
        prometheus.labels('sum by (member) (mariadb_galera_proxy_server_up) == 3', 'member') == %w[proxy/0 proxy/1]
      end
      wait('all members to report the expiry') do
        prometheus.labels("mariadb_galera_certificate_remaining_seconds == #{9 * 86_400}", 'member') == lab.members
      end

      # Pending alerts count too. The lab's disks are small, and its test writes can be slow.
      alerts = 'ALERTS{alertname!~"GaleraDisk.+|GaleraClusterAtRisk"}'
      wait('only the certificate alert') { prometheus.labels(alerts, 'alertname') == ['GaleraCertificateExpiring'] }

      # This cluster has no backups and no waiting member, and the size of its IST window may be unknown.
      expected_empty = ['Backups verified up to', 'Backup age', 'Supervisor wait time', 'IST window and SST duration']
      wait('data in all dashboard panels', 30) { (prometheus.empty_dashboard_panels - expected_empty).empty? }
    end
  end

  it 'lets the admin connect by DNS name with full verification, and rejects plaintext' do
    %w[sql members].each do |name|
      result = admin_sql("SHOW GRANTS; SHOW STATUS LIKE 'Ssl_cipher'", host: "#{name}.mariadb-galera.internal")
      expect(result.out).to match(/GRANT ALL PRIVILEGES ON \*\.\*.*Ssl_cipher\s+TLS/m), result.to_s
      expect(admin_sql('SELECT 1', host: "#{name}.mariadb-galera.internal", tls: ['--skip-ssl']).err)
        .to include(refusal)
    end
    # Control case: the client does verify the name.
    expect(admin_sql('SELECT 1', host: lab.address('proxy/0')).err).to include('ERROR 2026')
  end

  it 'shows the status pages to a browser with the password, ' \
     'and requires a client certificate for all other routes but the metrics' do
    agent, password = 'https://members.mariadb-galera.internal:9200', ['--user', credentials(0).join(':')]
    expect(browse("#{agent}/page?live", *password)).to match([200, include('<!DOCTYPE html>')])
    expect(browse("#{agent}/page").first).to eq(401)
    guide = '/guide/troubleshooting/on-call.md'
    expect([browse(agent + guide, *password), browse(agent + guide)].map(&:first)).to eq([200, 401])
    paths = YAML.safe_load_file(File.join(RELEASE_DIR, 'src/guide/reference/openapi.yaml'), aliases: true)['paths']
    requests = paths.flat_map { |path, methods| (methods.keys & %w[get post]).map { |method| [method.upcase, path] } } -
               [%w[GET /page], %w[GET /workload], %w[GET /metrics], ['GET', guide]]
    expect(requests).to include(%w[POST /v1/stop], %w[GET /])
    expect(requests.map { |method, path| browse(agent + path, '-X', method, *password) })
      .to all(match([403, include('client certificate')]))

    proxy = 'https://sql.mariadb-galera.internal:8080/'
    expect(browse(proxy, '--user', "proxy:#{variable('proxy_stats_password')}")).to match([200, include('mysql-2')])
    expect(browse(proxy).first).to eq(401)
  end

  it 'marks a member down when its VM loses power, without waiting for healthcheck.timeout on the reused connection' do
    wait_sst_flushed
    haproxy_log = Lab::LogTail.new(lab.vm('proxy/0'), 'proxy/haproxy.log')
    lab.power_off(2)
    wait('proxy/0 to mark mysql/2 down') { haproxy_log.read.include?('members/mysql-2 is DOWN') }
    lab.power_on(2)
    wait_healthy
  end

  it 'stays available at its DNS name while each instance in turn is stopped' do
    write(0, 'before the restart')
    lab.instances.each do |instance|
      lab.stop(instance)
      acknowledged = wait("a write while #{instance} is stopped") do
        note = SecureRandom.hex(8)
        note if admin_sql("INSERT INTO ledger.entries VALUES ('#{note}')").ok?
      end
      ledger << acknowledged
      lab.start(instance)
    end
    wait_healthy
    expect_nothing_lost
  end

  # Covers: G15
  it 'serves the agent API over HTTPS, and only to clients with a certificate' do
    answer = curl('--cert', agent_tls('client.pem'), '--key', agent_tls('client.key'))
    expect([answer.status, answer.out]).to eq([0, 'synced'])
    expect(curl.out).to include('a client certificate is required')
    plain = lab.exec(0, 'curl', '--silent', '--max-time', '5', "http://#{lab.address(1)}:9200/")
    expect(plain.out).not_to include('synced')
  end

  it 'passes the smoke tests through both proxies, which present a client certificate to the agents' do
    result = lab.run_errand('smoke-tests', instance: 'mysql/2').values.first
    expect([result.status, result.text]).to match([0, include('wrote through 2 of 2 endpoints')])
  end

  it 'keeps private keys in files of mode 0600' do
    files = { 'mysql/0' => '{galera-agent,mariadb}/config/tls/*.key',
              'proxy/0' => 'proxy/config/tls/{client,stats}.pem' }
    modes = files.flat_map do |instance, glob|
      lab.exec(instance, 'bash', '-c', "stat -L -c '%a' /var/vcap/jobs/#{glob}").text.split
    end
    expect(modes.uniq).to eq(['600'])
  end

  # Covers: Q6
  it 'is recovered by the errand, and a member with an empty disk joins by SST' do
    write(0, 'before the outage')
    lab.monit(2, 'unmonitor', 'mariadb')
    lab.kill(2)
    # The last view of the other two proves that mysql/2 cannot be ahead.
    wait('the other members to persist a view of two') { [0, 1].all? { |i| persisted_view_size(i) == 2 } }
    crash_all
    remove_saved_views
    lab.exec(2, 'rm', '-rf', '/var/vcap/store/mariadb')
    start_all
    lab.members.each { |i| wait_phase(i, 'waiting') }
    results = nil
    modes = start_modes_during { results = errand }
    expect(results.values.map(&:status)).to eq([0, 0, 0]), errand_output(results)
    expect(results.values.map(&:text)).to all(include('Note: mysql/2 has no data'))
    expect(modes.sort).to eq(%w[Bootstrap Join Join])
    wait_healthy
    expect_nothing_lost
  end

  describe 'with colocated proxies, when certificates are replaced on the VMs' do
    before do
      next unless lab.instances.include?('proxy/0')

      lab.deploy(ops: ops + Lab::OpsFiles.named('colocated-proxy'))
      wait_healthy
    end

    let(:earlier) { YAML.load_file(File.join(lab.dir, 'variables.yml')).select { |_, it| it.is_a?(Hash) } }
    let(:later) do
      file = File.join(lab.dir, 'later.yml')
      Lab::Variables.new(
        file, JSON.parse(ClusterSpec.certificate_variables.to_json.gsub(/galera(-replication)?-ca/, 'next\1-ca'))
      )
      YAML.load_file(file)
    end

    def logs
      lab.members.product(%w[mariadb/galera-start.log galera-agent/galera-agent.log proxy/galera-proxy.log])
        .map { |source| log(*source) }
    end

    def leaves(part)
      later.except('galera_ca', 'galera_replication_ca').to_h { |name, it| [earlier[name][part], it[part]] }
    end

    def processes
      lab.vms.map do |vm|
        %w[mariadbd galera-start galera-agent galera-proxy haproxy].map { |name| vm.exec('pgrep', '-ox', name).out }
      end
    end

    # Replaces the texts in all TLS files, and waits until every program has logged the event.
    def replace(texts, event)
      event_counts = -> { logs.map { |text| text.scan("certificates.#{event}").size } }
      before = event_counts.call
      lab.vms.each do |vm|
        vm.exec('sh', '-c', 'realpath /var/vcap/jobs/*/config/tls/*').out.split
          .map { |file| vm.path(file) }
          .each do |file|
          File.write(file, File.read(file).gsub(Regexp.union(texts.keys), texts))
        end
      end
      wait("all programs to log #{event}") { event_counts.call.zip(before).all? { |now, then_| now > then_ } }
    end

    # Installs the replication certificate, key and trusted CAs of mysql/1.
    def install_replication_files(variables, trusts: [earlier])
      own = variables['galera_replication']
      { '.pem' => own['certificate'], '.key' => own['private_key'],
        '-ca.pem' => trusts.map { |it| it['galera_replication_ca']['certificate'] }.join }
        .each do |ending, text|
          lab.exec(1, 'tee', "/var/vcap/jobs/mariadb/config/tls/replication#{ending}", stdin: text)
        end
    end

    it 'serves TLS clients through the proxy on each member' do
      results = lab.run_errand('smoke-tests')
      expect(results.values.map(&:status)).to eq([0, 0, 0]), errand_output(results)
      expect(results['mysql/2'].text)
        .to include(':3316): test row written and read back on mysql/', 'wrote through 3 of 3 endpoints')
    end

    it 'rejects a certificate that its CA has not signed' do
      install_replication_files(later)
      wait('the rejection to be logged') { log(1).match?(/certificates.reload_failed .*UnknownIssuer/) }
      expect_certificates(earlier)
      install_replication_files(earlier)
      wait('the valid certificate to be reloaded') { log(1).scan(/certificates\.\w+/).last == 'certificates.reloaded' }
    end

    # Galera aborts such a start after 30 s, and every retry looks the same.
    it 'diagnoses a certificate that the peers reject, instead of advising to wait' do
      before = failed_handshakes
      lab.stop(1)
      install_replication_files(later, trusts: [earlier, later])
      lab.start(1, await: false)
      output = wait('diagnose to report the TLS failure', 25) do
        ctl(0, 'diagnose').text.then { |it| it if it.include?('mysql/1: Misconfigured: the TLS handshake') }
      end
      expect(output).to include('mysql/1: check its certificates', 'unknown ca')
      expect(failed_handshakes - before)
        .to include(/\Amysql.1 .*alert unknown ca/, /\Amysql.[02] .*certificate verify failed/)
      lab.stop(1)
      install_replication_files(earlier)
      lab.start(1)
      wait_healthy
    end

    # Covers: C3
    it 'rotates the CA under load without any restart, and rejects a key that does not match its certificate' do
      authorities = %w[galera_ca galera_replication_ca].to_h do |name|
        [earlier, later].map { |it| it[name]['certificate'] }
      end
      before = [processes, failed_handshakes]
      under_load(0) do
        replace(authorities.to_h { |old, new| [old, old + new] }, 'reloaded')
        replace(leaves('private_key'), 'reload_failed')
        expect_certificates(earlier)
        expect(logs.join).not_to include('PRIVATE KEY')
        replace(leaves('certificate'), 'reloaded')
        replace(authorities.transform_values { '' }, 'reloaded')
        written = value(0, 'SELECT COUNT(*) FROM ledger.entries')
        wait('the client to keep writing') { value(0, 'SELECT COUNT(*) FROM ledger.entries') != written }
      end
      wait('the proxies to serve') { lab.run_errand('smoke-tests').values.all?(&:ok?) }
      expect([processes, failed_handshakes]).to eq(before)
      expect_certificates(later, [%w[proxy_server 8080]])
      # The restarted member trusts only the new CA, and the others accept it.
      lab.monit(2, 'restart', 'mariadb')
      wait('mariadbd to restart') { processes.last.first != before.first.last.first }
      wait_healthy
      expect_nothing_lost
    end
  end
end
