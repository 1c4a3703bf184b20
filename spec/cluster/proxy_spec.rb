# frozen_string_literal: true

require_relative '../../ci/lab.d/connection'
require_relative 'support/client_load'

RSpec.shared_context 'with probes of the proxies' do
  # Opens a new connection through the proxy. The output is the name of the member that serves it.
  def new_client(proxy, port = 3306)
    command = ['mariadb', '--no-defaults', '-h', lab.address(proxy), '-P', port.to_s, '-u', 'client',
               '--password=secret', '--connect-timeout=10', '-BNe', "SELECT #{Lab::MEMBER_NAME}"]
    lab.exec('proxy/1', *command)
  end

  # With `ci/test stemcell`, the only socat is that of the package.
  def haproxy(proxy, command)
    lab.exec(proxy, 'socat', '-t', '5', '-', 'UNIX-CONNECT:/var/vcap/sys/run/proxy/haproxy.sock',
             stdin: "#{command}\n", env: { 'PATH' => '/usr/bin:/var/vcap/packages/socat/bin' }).out
  end

  def health(proxy)
    lab.exec(proxy, 'curl', '--silent', '--max-time', '5', '-w', ' %{http_code}', 'http://127.0.0.1:1936/').out
  end

  # BOSH DNS runs the health script as vcap.
  def dns_healthy(instance, job)
    lab.exec(instance, *%w[setpriv --reuid=vcap --regid=vcap --init-groups], "/var/vcap/jobs/#{job}/bin/dns/healthy")
  end
end

# Two proxies on their own VMs, with a client writing continuously through each.
RSpec.describe 'the proxy', :gate, type: :cluster do
  include_context 'with probes of the proxies'
  ops = ClusterSpec::DEFAULT + Lab::OpsFiles.named('smoke-tests')
  drain_seconds = 10 * Lab::TIMEOUT_FACTOR
  seeded = { 'role' => 'schema', 'databases' => ['ledger'], 'password' => 'secret' }
  ClusterSpec.with_lab(self, 'proxy', rebuild_on_failure: false, ops: ops,
                       properties: { 'mariadb.seeded_users.client' => seeded, 'proxy.inactive_port' => 3307,
                                     'proxy.reader_port' => 3308, 'proxy.drain.timeout' => "#{drain_seconds}s",
                                     'proxy.drain.delay' => '0s' })

  before(:context) do
    lab.sql(0, 'CREATE DATABASE IF NOT EXISTS ledger')
    lab.sql(0, Lab::LedgerWriter::CREATE_TABLE)
    @clients = %w[proxy/0 proxy/1].map do |p|
      Lab::LedgerWriter.new(lab, p, user: 'client', password: 'secret', ledger: ledger).start
    end
  end
  after(:context) { @clients&.each(&:stop) }

  attr_reader :clients

  def first_client = clients.first

  # Measures both clients during the block and prints their statistics.
  def during(what, &block)
    other = nil
    stats = first_client.measure(what) { other = clients.last.measure(what, &block) }
    [stats, other].each { |f| RSpec.configuration.reporter.message("  #{f}") }
  end

  def writers = clients.map(&:served_by)
  def current_writer = writers.first
  def others = lab.members - [current_writer]

  def up?(proxy, member)
    haproxy(proxy, 'show stat').lines.any? do |l|
      l.start_with?("members,#{member.tr('/', '-')},") && l.split(',')[17].start_with?('UP')
    end
  end

  def wait_up(member) = wait("both proxies to mark #{member} up") { %w[proxy/0 proxy/1].all? { |p| up?(p, member) } }

  def wait_writer(*members)
    wait("the writer to be one of #{members.join(', ')}, for all clients") do
      writers.uniq.size == 1 && members.include?(current_writer)
    end
  end

  def dns_name(instance) = Lab::Dns.name_of(lab.vm(instance).instance)
  def proxy_log(proxy) = log(proxy, 'proxy/galera-proxy.log')

  # Expects existing and new connections through both proxies to stay on this member.
  def expect_writer_to_stay(member)
    wait_up(lab.members.find { |m| m != member })
    clients.each(&:wait_for_writes)
    expect(writers.uniq).to eq([member])
    expect(%w[proxy/0 proxy/1].map { |p| new_client(p).out.chomp }.uniq).to eq([member])
  end

  it 'routes all clients to one member, and inactive_port clients to another' do
    expect(writers.uniq).to eq(['mysql/0'])
    expect(%w[proxy/0 proxy/1].map { |p| new_client(p, 3307).out.chomp }).to eq(%w[mysql/2 mysql/2])
    expect(health('proxy/0')).to eq('ok 200')
  end

  it 'balances readers over the non-writers, skips a lagging member, and falls back to the writer' do
    readers_at = lambda do |*members|
      wait("readers at #{members.join(', ')}") do
        Array.new(4) { new_client('proxy/0', 3308).out.chomp }.uniq.sort == members
      end
    end
    locks = [2, 1].map { |i| Lab::PersistentClient.new(lab.vm(i), Lab::SOCKET_CLIENT) }
    readers_at.call('mysql/1', 'mysql/2')
    locks.first.query('FLUSH TABLES WITH READ LOCK')
    readers_at.call('mysql/1')
    wait('mysql/2 to be healthy but lagging') do
      %w[/ /?current].map { |path| http(2, path, auth: false) } == [[200, 'synced'], [503, 'behind']]
    end
    locks.last.query('FLUSH TABLES WITH READ LOCK')
    readers_at.call('mysql/0')
    locks.each(&:close)
    readers_at.call('mysql/1', 'mysql/2')
  ensure
    locks&.each(&:close)
    wait_healthy
  end

  it 'reports an unhealthy member to BOSH DNS' do
    healthy = ->(instance, job) { dns_healthy(instance, job).then { |result| [result.status, result.out.chomp] } }
    wait('the agent to see mysql/2 catch up') { observation(2).dig('wsrep', 'local_state_comment') == 'Synced' }
    expect([healthy.call('proxy/0', 'proxy'), healthy.call('mysql/2', 'mariadb')]).to match([[0, ''], [0, /\Asynced/]])
    lab.monit(2, 'stop', 'mariadb')
    wait('the DNS health check of mysql/2 to fail') { healthy.call('mysql/2', 'mariadb') in [1, /\Astopped/] }
    expect(healthy.call('proxy/0', 'proxy')).to eq([0, ''])
    lab.monit(2, 'start', 'mariadb')
    wait_healthy
  end

  it 'serves a password-protected statistics page' do
    user = lab.exec(
      'proxy/0', 'sh', '-c',
      %q{sed -n "s/ *user '\(.*\)' insecure-password '\(.*\)'/\1:\2/p" /var/vcap/jobs/proxy/config/haproxy.cfg}
    ).out.chomp
    page = lambda do |*options|
      lab.exec('proxy/0', 'curl', '--silent', *options, '--insecure', "https://#{lab.address('proxy/0')}:8080/").out
    end
    expect(page.('-u', user)).to include('mysql-0', 'Statistics Report').and match(%r{Writer: mysql/\d})
    expect(page.()).not_to include('mysql-0')
    expect(lab.exec('proxy/0', 'stat', '-L', '-c', '%a %U', '/var/vcap/jobs/proxy/config/haproxy.cfg').out)
      .to eq("600 vcap\n")
  end

  # Covers: Q8, H8
  it 'fails over when the writer is killed, and does not fail back' do
    during('writer killed -9') do
      lab.monit('mysql/0', 'unmonitor', 'mariadb')
      lab.kill('mysql/0')
      wait_writer('mysql/1', 'mysql/2')
    end
    moved_to = current_writer
    during('the killed member rejoins') do
      start_all(['mysql/0'])
      wait_healthy
      wait_up('mysql/0')
    end
    expect_writer_to_stay(moved_to)
    expect(proxy_log('proxy/0')).to match(%r{proxy.writer .*from=mysql/0 to=#{moved_to}})
  end

  it 'keeps the writer and all connections across a reload' do
    writer = current_writer
    stats = first_client.measure('a reload') do
      expect(lab.exec('proxy/0', '/var/vcap/jobs/proxy/bin/reload').out).to eq("reloaded\n")
    end
    RSpec.configuration.reporter.message("  #{stats}")
    # Connections from before the reload are closed only after drain.timeout.
    expect(stats.errors).to eq([])
    expect_writer_to_stay(writer)
  end

  it 'keeps the writer across a restart of one proxy or of all proxies' do
    writer = current_writer
    expect(writer).not_to eq('mysql/0')
    during('proxy/0 restarted') { lab.restart('proxy/0') }
    expect_writer_to_stay(writer)
    during('both proxies stopped at once and restarted by monit') do
      seen = %w[proxy/0 proxy/1].to_h { |p| [p, proxy_log(p).size] }
      seen.keys.map { |p| Thread.new { lab.exec(p, 'pkill', '-TERM', '-x', 'galera-proxy') } }.each(&:join)
      wait('both proxies to be back') do
        seen.all? { |p, size| proxy_log(p)[size..].include?("from=none to=#{writer}") && health(p) == 'ok 200' }
      end
    end
    expect_writer_to_stay(writer)
  end

  # Covers: H17
  it 'keeps HAProxy running when galera-proxy is killed, and adopts it again' do
    pid = -> { lab.exec('proxy/0', 'pgrep', '-o', '-x', 'haproxy').out }
    before = pid.call
    stats = first_client.measure('galera-proxy killed -9') do
      lab.exec('proxy/0', 'pkill', '-KILL', '-x', 'galera-proxy')
      wait('galera-proxy to be back') { proxy_log('proxy/0').include?('proxy.adopted') }
    end
    expect([pid.call, stats.errors]).to eq([before, []])
  end

  it 'switches over when the writer is drained, and does not switch back' do
    drained = current_writer
    during("#{drained} drained by bosh stop") do
      lab.stop(drained)
      wait_writer(*members_except(drained))
    end
    moved_to = current_writer
    during("#{drained} started again") do
      lab.start(drained)
      wait_healthy
      wait_up(drained)
    end
    expect_writer_to_stay(moved_to)
  end

  # Covers: Q1, Q8, Q16
  it 'fails over when the writer is partitioned from the cluster but still reachable' do
    cut = current_writer
    during("#{cut} partitioned from the members: non-primary") do
      members_except(cut).each { |other| lab.cut_link(cut, other) }
      wait_writer(*members_except(cut))
    end
    wait("#{cut} to lose quorum") { wsrep(cut, 'cluster_status') == 'non-Primary' }
    moved_to = current_writer
    during('the partition is healed') do
      lab.heal
      wait_healthy
      wait_up(cut)
    end
    expect_writer_to_stay(moved_to)
  end

  it 'closes the health port first on drain, then each connection when it is idle, and the rest at drain.timeout' do
    idle, finishing, stuck = Array.new(3) do
      Lab::Connection.new(lab, lab.address('proxy/0'), user: 'client', password: 'secret', timeout: 30)
    end
    finishing.query('BEGIN', "INSERT INTO ledger.entries VALUES ('during a drain')")
    stuck.query("DO GET_LOCK('stuck', 0)")
    stats = first_client.measure('proxy/0 drained and started') do
      drain = Thread.new { lab.drain('proxy/0') }
      wait('the health port to be closed') { health('proxy/0') == ' 000' }
      wait('new clients to be refused') { !new_client('proxy/0').ok? }
      expect(idle.wait_for_disconnect(drain_seconds)).to be_truthy
      finishing.query('COMMIT')
      ledger << 'during a drain'
      expect(finishing.wait_for_disconnect(drain_seconds)).to be_truthy
      expect(stuck.query('SELECT 1')).to eq([['1']])
      expect(lab.exec('proxy/0', '/var/vcap/jobs/proxy/bin/reload').to_s)
        .to match(/this proxy is draining|HAProxy is not running/)
      expect(drain.value).to eq("0\n")
      lab.start('proxy/0')
    end
    RSpec.configuration.reporter.message("  #{stats}")
    expect(log('proxy/0', 'proxy/drain.log')).to include('job_shutdown', 'refusing new', 'remaining connections')
    expect(log('proxy/0', 'proxy/drain.log').scan(/HAProxy exited after (\d+)/).flatten.last.to_i)
      .to be >= drain_seconds - 1
  end

  it 'passes the smoke tests through each proxy and on each member' do
    results = lab.run_errand('smoke-tests')
    expect(results.keys).to eq(lab.members)
    expect(results.values.map(&:status)).to eq([0, 0, 0]), errand_output(results)
    expect(results['mysql/0'].text)
      .to include("proxy/1 (#{dns_name('proxy/1')}:3306): test row written and read back on #{current_writer}",
                  "mysql/2 (#{dns_name('mysql/2')}:3306): replicated")
    expect(results['mysql/0'].text)
      .to include('The cluster is serving: wrote through 2 of 2 endpoints, and read each write on 3 of 3 members.')
    wait('the smoke test tables to be dropped') do
      value(0, "SELECT COUNT(*) FROM information_schema.TABLES WHERE TABLE_SCHEMA = 'smoke_tests'") == '0'
    end
  end

  it 'fails the smoke tests when a member or a proxy is down' do
    gone = others.last
    lab.monit(gone, 'unmonitor', 'mariadb')
    lab.kill(gone)
    wait('the others to commit again') { members_except(gone).all? { |i| synced?(i, cluster_size: '2') } }
    lab.monit('proxy/1', 'stop', 'proxy')
    wait('proxy/1 to be down') { health('proxy/1') == ' 000' }
    result = lab.run_errand('smoke-tests', instance: current_writer).values.first
    expect(result.status).to eq(1)
    expect(result.text).to match(/#{gone} \(\S+\): FAILED: could not connect/)
      .and match(%r{proxy/1 \(\S+\): FAILED: could not connect}).and include(
        "proxy/0 (#{dns_name('proxy/0')}:3306): test row written"
      )
    expect(result.err).to match(/5 of 8 checks failed.*bosh run-errand diagnose --instance #{current_writer}/)
    lab.monit('proxy/1', 'start', 'proxy')
    start_all([gone])
    wait_healthy
    clients.each(&:wait_for_writes)
  end

  # Covers: Q8
  it 'rejects clients at once while no member is healthy, and resumes automatically' do
    during('all members killed and started again') do
      crash_all
      wait('the proxies to report no writer') { %w[proxy/0 proxy/1].all? { |p| health(p) == 'no writer 503' } }
      expect(dns_healthy('proxy/0', 'proxy').status).to eq(1)
      # Clients are held in the backend, so a rejected one must not get there. Column 7 is the total number of sessions.
      backend_sessions = lambda do
        Integer(haproxy('proxy/0', 'show stat').lines.grep(/\Amariadb,BACKEND,/).first.split(',')[7])
      end
      expect { expect(new_client('proxy/0')).not_to be_ok }.not_to change(&backend_sessions)
      start_all
      wait_healthy
    end
    wait('the proxies to serve') { %w[proxy/0 proxy/1].all? { |p| health(p) == 'ok 200' } }
  end

  it 'has lost no acknowledged write' do
    clients.each(&:stop)
    if expect_nothing_lost
      RSpec.configuration.reporter.message("  #{ledger.size} writes were acknowledged in total, 0 of them lost")
    end
  end

  def members_except(member) = lab.members - [member]
end

# With DNS names, a new instance never has the address of an old one.
RSpec.describe 'a proxy that reaches the members by IP address', type: :cluster do
  include_context 'with probes of the proxies'
  ClusterSpec.with_lab(self, 'proxy', rebuild_on_failure: false, ops: ClusterSpec::MINIMAL_WITH_PROXY,
                                      properties: ClusterSpec::CLIENT_PROPERTIES.merge(
                                        'proxy.inactive_port' => 3307, 'proxy.reader_port' => 3308
                                      ))

  it 'does not route to another cluster that has taken over the address of a member' do
    address = lab.address('mysql/0')
    lab.members.each { |i| lab.vm(i).remove.then { lab.vm(i).remove_disk } }
    lab.change_instances { |all| all.reject { |it| it['group'] == 'mysql' } }
    # The new cluster even has the same passwords. The deploy ends before it updates the proxies.
    lab.deploy(nodes: 1, first: 1)
    wait('the new member to be healthy') { http(0, '/', auth: false).first == 200 }
    expect(lab.address('mysql/0')).to eq(address)
    wait('proxy/0 to check the new member') do
      haproxy('proxy/0', 'show stat').lines.grep(/\A(members|readers),mysql-0,/).all?(/,UP,|another instance answers/)
    end
    expect([3306, 3307, 3308].map { |port| new_client('proxy/0', port).out }).to all(eq(''))
    wait('the health checks to fail') do
      [health('proxy/0'), dns_healthy('proxy/0', 'proxy').status] == ['no writer 503', 1]
    end

    lab.restart('proxy/0', skip_drain: true)
    expect(new_client('proxy/0').out).to eq('')
    expect(log('proxy/0', 'proxy/haproxy.log')).to include('another instance answers at this address')
    lab.stop('proxy/0', skip_drain: true, hard: true)
    lab.start('proxy/0')
    wait('the updated proxy to serve') { new_client('proxy/0').out == "mysql/0\n" }
  end
end
