# frozen_string_literal: true

require_relative 'support'

# With TLS everywhere and the default state transfer, mariabackup.
RSpec.describe 'a cluster with TLS', type: :cluster do
  proxies = %w[colocated-proxy smoke-tests].map { |o| File.join(RELEASE_DIR, "templates/ops/#{o}.yml") }
  # The errand is to find a cluster that waits for it.
  ClusterSpec.with_lab(self, 'tls', ops: ClusterSpec::SMALL + proxies + ClusterSpec::TLS + [File.join(__dir__, 'certificates.yml')],
                                    properties: { 'mariadb.tls.required' => true, 'mariadb.auto_recovery' => 'errand',
                                                  'proxy.healthcheck.timeout' => '10s' })

  def agent_tls(name) = "/var/vcap/jobs/galera-agent/config/tls/#{name}"

  def curl(*options, path: '/')
    lab.exec(0, 'curl', '--silent', '--show-error', '--max-time', '5', '--resolve', "galera-agent:9200:#{lab.address(1)}", '--cacert', agent_tls('ca.pem'), *options, "https://galera-agent:9200#{path}")
  end

  def refusal = lab.series.name == '10.11' ? 'ERROR 1045' : 'ERROR 3159'

  it 'came up with encrypted replication and full copies by mariabackup' do
    expect(log(1, 'mariadb/mariadb.err.log')).to include('mariabackup SST completed on joiner')
    expect(value(0, 'SELECT @@wsrep_provider_options')).to include('socket.ssl = YES')
  end

  it "has a Galera that does not log the agents' tries of its port" do
    expect(ctl(1, 'diagnose').words).to include('reaches every other, agent and group port')
    expect(log(0, 'mariadb/mariadb.err.log').scan('Failed to establish connection: unexpected eof').size).to be < 5
  end

  it 'warns of the certificate that ends soon' do
    expect(warned('CertificateEnds')).to include('tls.server.certificate ends in 9 days')
    metrics = curl('--cert', agent_tls('client.pem'), '--key', agent_tls('client.key'), '--user', credentials(0).join(':'), path: '/metrics')
    expect(metrics.out).to match(/^mariadb_galera_certificate_days 9$/)
  end

  it 'refuses clients without TLS where it is required' do
    lab.sql(0, "CREATE USER tester@'%' IDENTIFIED BY 'x'")
    connect = ['mariadb', '--no-defaults', '-h', lab.address(0), '-u', 'tester', '-px', '-e', "SHOW STATUS LIKE 'Ssl_cipher'"]
    expect(lab.exec(1, *connect, '--ssl').out).to match(/Ssl_cipher\s+TLS/)
    expect(lab.exec(1, *connect, '--skip-ssl').err).to include(refusal)
  end

  it 'has agents that answer HTTPS, and only clients with a certificate (G15)' do
    answer = curl('--cert', agent_tls('client.pem'), '--key', agent_tls('client.key'))
    expect([answer.status, answer.out]).to eq([0, 'synced'])
    expect(curl.status).not_to eq(0)
    plain = lab.exec(0, 'curl', '--silent', '--max-time', '5', "http://#{lab.address(1)}:9200/")
    expect(plain.out).not_to include('synced')
  end

  it 'is served by proxies on the members\' VMs, which show the agents a certificate; clients have TLS through them' do
    results = lab.run_errand('smoke-tests')
    expect(results.values.map(&:status)).to eq([0, 0, 0]), told(results)
    expect(results['mysql/2'].out).to include("mysql/1 (#{lab.address(1)}:3316): written and read back on mysql/0", 'written through 3 of 3')
    plain = lab.exec(1, 'mariadb', '--no-defaults', '-h', lab.address(0), '-P', '3316', '-u', 'smoke-tests', '-px', '--skip-ssl', '-e', 'SELECT 1')
    expect(plain.err).to include(refusal)
  end

  it 'keeps private keys in files of mode 0600' do
    files = %w[galera-agent mariadb].map { |job| "/var/vcap/jobs/#{job}/config/tls/*.key" } + ['/var/vcap/jobs/proxy/config/tls/client.pem']
    modes = lab.exec(0, 'sh', '-c', "stat -L -c '%a' #{files.join(' ')}").out
    expect(modes.split.uniq).to eq(['600'])
  end

  it 'is recovered by the errand, and a member with an empty disk gets a full copy (Q6)' do
    write(0, 'before the outage')
    lab.monit(2, 'unmonitor', 'mariadb')
    lab.kill(2)
    # The last view of the others tells that mysql/2 cannot have had more.
    wait('the others to go on, and to remember it') { [0, 1].all? { |i| remembers_view_of(i) == 2 } }
    all_down
    forget_views
    lab.exec(2, 'rm', '-rf', '/var/vcap/store/mariadb')
    start_all
    lab.instances.each { |i| wait_phase(i, 'waiting') }
    results = nil
    modes = modes_of_starts { results = errand }
    expect(results.values.map(&:status)).to eq([0, 0, 0]), told(results)
    expect(results.values.map(&:words)).to all(include('Note: mysql/2 has no data'))
    expect(modes).to eq(%w[RestoreView RestoreView Join])
    wait_healthy
    expect_nothing_lost
  end

  describe 'whose certificates are replaced on its VMs' do
    let(:earlier) { YAML.load_file(File.join(lab.dir, 'variables.yml')).select { |_, it| it.is_a?(Hash) } }
    let(:later) do
      file = File.join(lab.dir, 'later.yml')
      LabParts::Variables.new(file, YAML.load(File.read(ClusterSpec::TLS.first).sub('galera-ca', 'next-ca')).map { |op| op['value'] }.select { |it| it['type'] })
      YAML.load_file(file)
    end

    def logs = lab.members.product(%w[mariadb/galera-start.log galera-agent/galera-agent.log proxy/galera-proxy.log]).map { |of| log(*of) }
    def leaves(part) = later.except('galera_ca').to_h { |name, it| [earlier[name][part], it[part]] }
    def processes = lab.vms.map { |vm| %w[mariadbd galera-start galera-agent galera-proxy haproxy].map { |name| vm.exec('pgrep', '-ox', name).out } }

    # In all files, until each program has told of it.
    def replace(texts, event)
      told = -> { logs.map { |said| said.scan("certificates.#{event}").size } }
      before = told.call
      lab.vms.each do |vm|
        vm.exec('sh', '-c', 'realpath /var/vcap/jobs/*/config/tls/*').out.split.map { |file| vm.path(file) }.each do |file|
          File.write(file, File.read(file).gsub(Regexp.union(texts.keys), texts))
        end
      end
      wait("all to say #{event}") { told.call.zip(before).all? { |now, then_| now > then_ } }
    end

    # What mysql/1 shows to other members, and whom it trusts.
    def put(variables, trusts: [earlier])
      own = variables['galera_replication']
      { '.pem' => own['certificate'], '.key' => own['private_key'], '-ca.pem' => trusts.map { |it| it['galera_ca']['certificate'] }.join }
        .each { |ending, text| lab.exec(1, 'tee', "/var/vcap/jobs/mariadb/config/tls/replication#{ending}", stdin: text) }
    end

    it 'takes none that its authority has not signed' do
      put(later)
      wait('it to say why') { log(1).match?(/certificates.not_renewed .*UnknownIssuer/) }
      expect_shown(earlier)
      put(earlier)
      wait('it to be content') { log(1).scan(/certificates\.\w+/).last == 'certificates.renewed' }
    end

    # Galera ends such a start after 30 s, and the next one looks the same.
    it 'says of a member whose certificate the others refuse that it is the certificate, and not to wait' do
      before = failed_handshakes
      lab.stop(1)
      put(later, trusts: [earlier, later])
      lab.start(1, await: false)
      page = wait('the page to say so', 25) { ctl(0, 'diagnose').words.then { |it| it if it.include?('mysql/1: TlsFailure') } }
      expect(page).to include('mysql/1: check its certificates', 'unknown ca')
      expect(failed_handshakes - before).to include(/\Amysql.1 .*alert unknown ca/, /\Amysql.[02] .*certificate verify failed/)
      lab.stop(1)
      put(earlier)
      lab.start(1)
      wait_healthy
    end

    it 'goes to another authority under load without any restart, and takes no key that does not fit (C3)' do
      old, new = [earlier, later].map { |it| it['galera_ca']['certificate'] }
      before = [processes, failed_handshakes]
      under_load(0) do
        replace({ old => old + new }, 'renewed')
        replace(leaves('private_key'), 'not_renewed')
        expect_shown(earlier)
        expect(logs.join).not_to include('PRIVATE KEY')
        replace(leaves('certificate'), 'renewed')
        replace({ old => '' }, 'renewed')
        written = value(0, 'SELECT COUNT(*) FROM ledger.entries')
        wait('the client to write still') { value(0, 'SELECT COUNT(*) FROM ledger.entries') != written }
      end
      wait('the proxies to serve') { lab.run_errand('smoke-tests').values.all?(&:ok?) }
      expect([processes, failed_handshakes]).to eq(before)
      expect_shown(later, [%w[galera_agent_server 8080]])
      # It knows the new authority alone, and the others let it in.
      lab.monit(2, 'restart', 'mariadb')
      wait('it to be restarted') { processes.last.first != before.first.last.first }
      wait_healthy
      expect_nothing_lost
    end
  end
end
