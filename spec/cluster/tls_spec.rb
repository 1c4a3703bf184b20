# frozen_string_literal: true

require_relative 'support/cluster_helpers'

# TLS on all connections, with the default SST method, mariabackup.
RSpec.describe 'a cluster with TLS', type: :cluster do
  proxies = %w[colocated-proxy smoke-tests].map { |o| File.join(RELEASE_DIR, "templates/ops/#{o}.yml") }
  # Automatic bootstrap is off, so that the cluster waits for the errand.
  ClusterSpec.with_lab(self, 'tls', ops: ClusterSpec::SMALL + proxies + ClusterSpec::TLS + [File.join(__dir__, 'support/expiring-certificate.yml')],
                                    properties: { 'mariadb.tls.required' => true, 'mariadb.auto_recovery' => 'errand',
                                                  'proxy.healthcheck.timeout' => '10s' })

  def agent_tls(name) = "/var/vcap/jobs/galera-agent/config/tls/#{name}"

  def curl(*options, path: '/')
    lab.exec(0, 'curl', '--silent', '--show-error', '--max-time', '5', '--resolve', "galera-agent:9200:#{lab.address(1)}", '--cacert', agent_tls('ca.pem'), *options, "https://galera-agent:9200#{path}")
  end

  def refusal = lab.series.name == '10.11' ? 'ERROR 1045' : 'ERROR 3159'

  it 'starts with encrypted replication and mariabackup SST' do
    expect(log(1, 'mariadb/mariadb.err.log')).to include('mariabackup SST completed on joiner')
    expect(value(0, 'SELECT @@wsrep_provider_options')).to include('socket.ssl = YES')
  end

  it "does not fill the error log with the agents' probes of the Galera port" do
    expect(ctl(1, 'diagnose').text).to include('reaches every other on the agent and Galera ports')
    expect(log(0, 'mariadb/mariadb.err.log').scan('Failed to establish connection: unexpected eof').size).to be < 5
  end

  it 'warns about a certificate that expires soon' do
    expect(wait_warning('CertificateExpiring')).to include('tls.server.certificate expires in 9 days')
    metrics = curl('--cert', agent_tls('client.pem'), '--key', agent_tls('client.key'), '--user', credentials(0).join(':'), path: '/metrics')
    expect(metrics.out).to match(/^mariadb_galera_certificate_days 9$/)
  end

  it 'rejects clients without TLS when TLS is required' do
    lab.sql(0, "CREATE USER tester@'%' IDENTIFIED BY 'x'")
    connect = ['mariadb', '--no-defaults', '-h', lab.address(0), '-u', 'tester', '-px', '-e', "SHOW STATUS LIKE 'Ssl_cipher'"]
    expect(lab.exec(1, *connect, '--ssl').out).to match(/Ssl_cipher\s+TLS/)
    expect(lab.exec(1, *connect, '--skip-ssl').err).to include(refusal)
  end

  # Covers: G15
  it 'serves the agent API over HTTPS, and only to clients with a certificate' do
    answer = curl('--cert', agent_tls('client.pem'), '--key', agent_tls('client.key'))
    expect([answer.status, answer.out]).to eq([0, 'synced'])
    expect(curl.status).not_to eq(0)
    plain = lab.exec(0, 'curl', '--silent', '--max-time', '5', "http://#{lab.address(1)}:9200/")
    expect(plain.out).not_to include('synced')
  end

  it 'serves TLS clients through colocated proxies, which present a client certificate to the agents' do
    results = lab.run_errand('smoke-tests')
    expect(results.values.map(&:status)).to eq([0, 0, 0]), errand_output(results)
    expect(results['mysql/2'].text).to include("mysql/1 (#{lab.address(1)}:3316): test row written and read back on mysql/0", 'wrote through 3 of 3 endpoints')
    plain = lab.exec(1, 'mariadb', '--no-defaults', '-h', lab.address(0), '-P', '3316', '-u', 'smoke-tests', '-px', '--skip-ssl', '-e', 'SELECT 1')
    expect(plain.err).to include(refusal)
  end

  it 'keeps private keys in files of mode 0600' do
    files = %w[galera-agent mariadb].map { |job| "/var/vcap/jobs/#{job}/config/tls/*.key" } + ['/var/vcap/jobs/proxy/config/tls/client.pem']
    modes = lab.exec(0, 'sh', '-c', "stat -L -c '%a' #{files.join(' ')}").out
    expect(modes.split.uniq).to eq(['600'])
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
    lab.instances.each { |i| wait_phase(i, 'waiting') }
    results = nil
    modes = start_modes_during { results = errand }
    expect(results.values.map(&:status)).to eq([0, 0, 0]), errand_output(results)
    expect(results.values.map(&:text)).to all(include('Note: mysql/2 has no data'))
    expect(modes).to eq(%w[JointBootstrap JointBootstrap Join])
    wait_healthy
    expect_nothing_lost
  end

  describe 'when certificates are replaced on the VMs' do
    let(:earlier) { YAML.load_file(File.join(lab.dir, 'variables.yml')).select { |_, it| it.is_a?(Hash) } }
    let(:later) do
      file = File.join(lab.dir, 'later.yml')
      Lab::Variables.new(file, YAML.load(File.read(ClusterSpec::TLS.first).sub('galera-ca', 'next-ca')).map { |op| op['value'] }.select { |it| it['type'] })
      YAML.load_file(file)
    end

    def logs = lab.members.product(%w[mariadb/galera-start.log galera-agent/galera-agent.log proxy/galera-proxy.log]).map { |source| log(*source) }
    def leaves(part) = later.except('galera_ca').to_h { |name, it| [earlier[name][part], it[part]] }
    def processes = lab.vms.map { |vm| %w[mariadbd galera-start galera-agent galera-proxy haproxy].map { |name| vm.exec('pgrep', '-ox', name).out } }

    # Replaces the texts in all TLS files, and waits until every program has logged the event.
    def replace(texts, event)
      event_counts = -> { logs.map { |text| text.scan("certificates.#{event}").size } }
      before = event_counts.call
      lab.vms.each do |vm|
        vm.exec('sh', '-c', 'realpath /var/vcap/jobs/*/config/tls/*').out.split.map { |file| vm.path(file) }.each do |file|
          File.write(file, File.read(file).gsub(Regexp.union(texts.keys), texts))
        end
      end
      wait("all programs to log #{event}") { event_counts.call.zip(before).all? { |now, then_| now > then_ } }
    end

    # Installs the replication certificate, key and trusted CAs of mysql/1.
    def install_replication_files(variables, trusts: [earlier])
      own = variables['galera_replication']
      { '.pem' => own['certificate'], '.key' => own['private_key'], '-ca.pem' => trusts.map { |it| it['galera_ca']['certificate'] }.join }
        .each { |ending, text| lab.exec(1, 'tee', "/var/vcap/jobs/mariadb/config/tls/replication#{ending}", stdin: text) }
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
      output = wait('diagnose to report TlsFailure', 25) { ctl(0, 'diagnose').text.then { |it| it if it.include?('mysql/1: TlsFailure') } }
      expect(output).to include('mysql/1: check its certificates', 'unknown ca')
      expect(failed_handshakes - before).to include(/\Amysql.1 .*alert unknown ca/, /\Amysql.[02] .*certificate verify failed/)
      lab.stop(1)
      install_replication_files(earlier)
      lab.start(1)
      wait_healthy
    end

    # Covers: C3
    it 'rotates the CA under load without any restart, and rejects a key that does not match its certificate' do
      old, new = [earlier, later].map { |it| it['galera_ca']['certificate'] }
      before = [processes, failed_handshakes]
      under_load(0) do
        replace({ old => old + new }, 'reloaded')
        replace(leaves('private_key'), 'reload_failed')
        expect_certificates(earlier)
        expect(logs.join).not_to include('PRIVATE KEY')
        replace(leaves('certificate'), 'reloaded')
        replace({ old => '' }, 'reloaded')
        written = value(0, 'SELECT COUNT(*) FROM ledger.entries')
        wait('the client to keep writing') { value(0, 'SELECT COUNT(*) FROM ledger.entries') != written }
      end
      wait('the proxies to serve') { lab.run_errand('smoke-tests').values.all?(&:ok?) }
      expect([processes, failed_handshakes]).to eq(before)
      expect_certificates(later, [%w[galera_agent_server 8080]])
      # The restarted member trusts only the new CA, and the others accept it.
      lab.monit(2, 'restart', 'mariadb')
      wait('mariadbd to restart') { processes.last.first != before.first.last.first }
      wait_healthy
      expect_nothing_lost
    end
  end
end
