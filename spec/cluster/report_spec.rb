# frozen_string_literal: true

require 'time'
require 'tmpdir'
require 'yaml'
require_relative 'support/cluster_helpers'

RSpec.describe 'incident reports, operator hooks, metrics and events', type: :cluster do
  hooks = '/var/vcap/store/hooks'
  # Secrets that must be masked everywhere, whether recognized by key name, by format or by known value.
  planted = { user: 'planted-user-1', log: 'planted-log-2', command: 'planted-command-3', key: 'planted+key/4',
              config: 'planted-config-5', url: 'planted-url-6' }
  properties = { 'mariadb.seeded_users' => { 'app' => { 'role' => 'minimal', 'password' => planted[:user] } },
                 'mariadb.hooks.directory' => '/var/vcap/*/hooks', 'mariadb.hooks.timeout' => '2s' }
  ClusterSpec.with_lab(self, 'report', ops: ClusterSpec::MINIMAL_WITH_PROXY, properties: properties)

  def ctl(instance, *args, limit: 90)
    lab.exec(instance, '/var/vcap/packages/mariadb-galera/bin/galera-ctl', '--config',
             '/var/vcap/jobs/mariadb/config/member.yml', *args, limit: limit)
  end

  # Unpacks the bundle and returns { path => content }.
  def unpacked(instance, bundle)
    Dir.mktmpdir do |dir|
      system('tar', 'xzf', lab.vm(instance).path(bundle), '-C', dir, exception: true)
      base = File.join(dir, Dir.children(dir).first)
      Dir.glob('**/*', base: base)
        .select { |f| File.file?(File.join(base, f)) }
        .to_h { |f| [f, File.read(File.join(base, f))] }
    end
  end

  def bundle_of(text) = text[%r{/var/vcap/\S+/bundle\.tar\.gz}] || raise("no bundle in:\n#{text}")

  # Flushed, because a later example cuts the power, which would leave an empty file.
  define_method(:hook) do |kind, script, on: lab.members, name: '10-test'|
    on.each do |i|
      lab.exec(i, 'sh', '-c',
               "mkdir -p #{hooks}/#{kind} && cat > #{hooks}/#{kind}/.new && chmod 755 #{hooks}/#{kind}/.new && mv " \
               "#{hooks}/#{kind}/.new #{hooks}/#{kind}/#{name} && sync -f #{hooks}",
               stdin: "#!/bin/sh\n#{script}\n")
    end
  end

  # Covers: H15, K16
  it 'collects the documented files from all members, masks secrets, and prints the bundle path' do
    lines = ["[ERROR] password=#{planted[:log]}", "[Note] the user's #{planted[:user]} in plain text",
             "[Note] http://me:#{planted[:url]}@host/"]
    lines.each do |line|
      lab.exec(1, 'sh', '-c',
               "echo \"$(date -u '+%Y-%m-%d %H:%M:%S') 0 $0\" >> /var/vcap/sys/log/mariadb/mariadb.err.log", line)
    end
    key = "-----BEGIN PRIVATE KEY-----\n#{planted[:key]}\n-----END PRIVATE KEY-----\n"
    lab.exec(1, 'sh', '-c',
             'cat > /var/vcap/jobs/mariadb/config/extra.pem; chmod 644 /var/vcap/jobs/mariadb/config/extra.pem',
             stdin: key)
    lab.exec(1, 'sh', '-c',
             "echo 'some_token = #{planted[:config]} and more' > /var/vcap/jobs/mariadb/config/extra.cnf; " \
             'chmod 644 /var/vcap/jobs/mariadb/config/extra.cnf')
    Thread.new { lab.exec(1, 'sh', '-c', 'sleep 60; true', 'x', "--password=#{planted[:command]}", limit: 90) }
    wait('the command to run') { lab.exec(1, 'pgrep', '-f', planted[:command]).ok? }
    result = lab.run_errand('report', instance: 'mysql/0').fetch('mysql/0')
    expect(result).to be_ok, result.to_s
    expect(result.out.lines.size).to be < 45
    expect(result.out)
      .to start_with('Last events').and include('Healthy: ', "bosh logs mysql/0 --only 'mariadb/reports/")
    expect(bundle_of(result.out)).to start_with('/var/vcap/sys/log/mariadb/reports/')
    files = unpacked(0, bundle_of(result.out))
    expect(files['report.txt']).to include('Current state', 'Connectivity', 'mysql/1 open/open')
    %w[observation.json journal.jsonl member-state.json grastate.dat mariadb.err.log galera-start.log galera-agent.log
       processes.txt sockets.txt disks.txt
       data-directory.txt kernel.txt versions.txt sql/status.txt sql/variables.txt sql/provider-options.txt
       sql/connections.txt config/mariadb/my.cnf].each do |name|
      3.times do |n|
        expect(files["mysql-#{n}/#{name}"].to_s.strip).not_to be_empty, "mysql-#{n}/#{name}: #{files['missing.txt']}"
      end
    end
    expect(files['mysql-1/mariadb.err.log'])
      .to include('password=(masked)', "the user's (masked) in plain text", 'http://me:(masked)@host/')
    expect(files['mysql-1/config/mariadb/extra.pem']).to include('masked')
    expect(files['mysql-1/processes.txt']).to include('--password=(masked)')
    secrets = planted.values + [credentials(0).last]
    files.each { |name, text| secrets.each { |s| expect(text).not_to include(s), "#{name} has #{s}" } }
    secrets.each { |s| expect(result.to_s).not_to include(s) }
    expect(files['sql/connections.txt'].to_s).not_to include('SELECT')
    expect(files['report.txt'])
      .to match(%r{mysql/2 +start +started mariadbd: join}).and match(%r{mysql/2 +view +wsrep state: Synced})
    expect(files['timeline.html']).to include('<svg', 'mysql/1')
    expect(files.keys.grep(/\.(ibd|frm|MYD)\z|ibdata/)).to eq([])
    lab.exec(1, 'rm', '-f', '/var/vcap/jobs/mariadb/config/extra.pem', '/var/vcap/jobs/mariadb/config/extra.cnf')
    lab.exec(1, 'pkill', '-f', planted[:command])
  end

  it 'produces a report when SQL hangs or an agent is down, even the local one, and lists what is missing' do
    lab.monit(2, 'stop', 'galera-agent')
    wait('the agent to exit') { !lab.exec(2, 'pgrep', '-x', 'galera-agent').ok? }
    lab.kill(1, 'STOP')
    wait('the health check to report hung') { http(1, '/', auth: false).last.start_with?('hung') }
    via_agent, without_agent = [0, 2].map { |i| Thread.new { ctl(i, 'report', '--last', '1h') } }.map(&:value)
    expect([via_agent, without_agent]).to all(be_ok)
    missing = unpacked(0, bundle_of(via_agent.out))['missing.txt']
    expect(missing).to match(%r{mysql/2: files from the agent: its agent does not answer.*refused}i)
      .and match(%r{mysql/1: sql: cannot query the server})
    files = unpacked(2, bundle_of(without_agent.out))
    expect(files['missing.txt']).to include("mysql/2: this member's files were collected directly on this VM instead")
    expect(files['mysql-2/mariadb.err.log'].to_s + files['mysql-2/sql/status.txt'].to_s)
      .to include('wsrep_cluster_status')
  ensure
    lab.kill(1, 'CONT')
    lab.monit(2, 'start', 'galera-agent')
    wait_healthy
  end

  # Covers: G15
  it 'serves valid Prometheus metrics behind the password' do
    expect(http(0, '/metrics', auth: false).first).to eq(401)
    text = ''
    wait('the agent to poll all members') do
      (text = metrics(0)).include?('mariadb_galera_diagnosis{code="Healthy",verdict="HEALTHY"} 1')
    end
    output, status = Open3.capture2e('promtool', 'check', 'metrics', stdin_data: "#{http(0, '/metrics').last}\n")
    expect(status).to be_success, output
    expect(text.scan(/^mysql_\w+/))
      .to match_array(
        File.read(File.join(RELEASE_DIR, 'src/guide/reference/metrics.md')).scan(/^\| `(mysql_\w+)`/).flatten
      )
    expect(text).to include("mysql_up 1\n", "mysql_global_variables_max_connections 50\n")
    seqno = value(0, "SHOW STATUS LIKE 'wsrep_last_committed'") && wsrep(0, 'last_committed').to_i
    expect(text[/^mariadb_galera_seqno (\d+)/, 1].to_i).to be_between(1, seqno)
    expect(text).to include('mariadb_galera_members_reachable 3',
                            'mariadb_galera_bootstraps_total{proof="FirstDeploy"} 1',
                            'mariadb_galera_peer_reachable{peer="mysql/2",port="galera"} 1')
    wait('a replication latency') do
      write(0, SecureRandom.hex(4))
      metrics(0).match?(/^mariadb_galera_replication_latency_seconds 0\.\d/)
    end
    expect(http(0, '/v1/report?from=x').first).to eq(400)
  end

  # Covers: S20
  it 'saves an incident report before automatic recovery, and obeys a veto of the pre-bootstrap hook' do
    wait('the agent to have settled on Healthy') do
      lab.exec(0, 'cat', '/var/vcap/store/mariadb/galera/diagnosis.jsonl').out.lines.last.to_s
        .include?('"code":"Healthy"')
    end
    hook('pre-bootstrap', 'echo "not today: $GALERA_MEMBER"; exit 3')
    hook('on-diagnosis', 'cat >> /var/vcap/store/hooks/diagnoses; echo >> /var/vcap/store/hooks/diagnoses')
    lab.members.each { |i| lab.exec(i, 'chown', 'vcap:vcap', hooks) }
    total_outage
    vetoed = wait('the hook to prevent a recovery') do
      lab.members.find { |i| log(i).include?('Refused by a pre-bootstrap hook') }
    end
    expect(log(vetoed)).to match(/not today: mysql\/\d/)
    # Keep the outage going until two polls have confirmed it.
    wait('the on-diagnosis hook to receive the outage') do
      lab.exec(0, 'cat', "#{hooks}/diagnoses").out.include?('"previous_code":"Healthy"')
    end
    expect(lab.members.none? { |i| lab.mariadbd(i) }).to be(true)
    expect(log(vetoed)).to match(/incident report (collected in \S+ \(\d+ ms\)|is incomplete after \d+ ms)/)
    parent = '/var/vcap/store/mariadb/galera/incidents'
    bundle = wait('the incident report to be packed') do
      lab.exec(vetoed, 'sh', '-c', "ls #{parent}/*/bundle.tar.gz").out.lines.first&.chomp
    end
    files = unpacked(vetoed, bundle)
    expect(JSON.parse(files['diagnosis.json'])['diagnosis'])
      .to include('code' => 'NoQuorum', 'message' => /all 3 members are down/)
    expect(files['report.txt']).to include('requested by automatic recovery by')
    expect(files.keys.grep(/mariadb\.err\.log/).size + files['missing.txt'].to_s.scan('files from the agent').size)
      .to be >= 3
    expect(ctl(vetoed, 'events').text).to include('incident report saved in', 'Refused by a pre-bootstrap hook')
  end

  # Covers: S20
  it 'kills a hook at its timeout and refuses the bootstrap' do
    hook('pre-bootstrap', 'sleep 77')
    results = errand('mysql/0')
    expect(results['mysql/0'].status).to eq(3), errand_output(results)
    expect(results['mysql/0'].text).to match(/Refused by a pre-bootstrap hook|finished: Refused/)
    wait('all hook processes to exit') { lab.members.none? { |i| lab.exec(i, 'pgrep', '-fx', 'sleep 77').ok? } }
    expect(lab.members.none? { |i| lab.mariadbd(i) }).to be(true)
  end

  it 'recovers even if the incident report cannot be saved, and runs the post-bootstrap hook' do
    lab.members.each do |i|
      lab.exec(i, 'sh', '-c',
               'rm -rf /var/vcap/store/mariadb/galera/incidents; echo x > /var/vcap/store/mariadb/galera/incidents')
    end
    hook('post-bootstrap', 'cat > /var/vcap/store/hooks/after')
    hook('pre-bootstrap', 'exit 0')
    # A member retries automatically every minute. The errand would follow such an attempt, which still runs the
    # previous hook.
    wait('all fences to be released') { lab.members.all? { |i| supervisor(i)&.slice('fence') == { 'fence' => nil } } }
    results = errand('mysql/0')
    expect(results['mysql/0'].status).to eq(0), errand_output(results)
    wait_healthy
    coordinator = wait('the post-bootstrap hook to run') do
      lab.members.find { |i| lab.exec(i, 'test', '-s', "#{hooks}/after").ok? }
    end
    facts = JSON.parse(lab.exec(coordinator, 'cat', "#{hooks}/after").out)
    expect(facts).to include('proof' => a_string_starting_with('EveryMemberSeen'),
                             'result' => a_string_including('all 3 members are Synced'))
    logs = log(coordinator) + log(0, 'bootstrap/galera-bootstrap.log')
    expect(logs).to include('could not save an incident report, continuing')
    lab.members.each { |i| lab.exec(i, 'rm', '-f', '/var/vcap/store/mariadb/galera/incidents') }
  end

  # Covers: S21
  it 'publishes a change of diagnosis to the hook, journal, metrics and events, and reports a power loss' do
    changes = wait('the on-diagnosis hook to receive Healthy') do
      found = lab.exec(0, 'cat', "#{hooks}/diagnoses").out.lines.map(&:strip).reject(&:empty?).map { |l| JSON.parse(l) }
      found if found.last && found.last['code'] == 'Healthy'
    end
    expect(changes.map { |c| c['previous_code'] }).to include('Healthy')
    expect(changes.last).to include('verdict' => 'HEALTHY')
    lines = ctl(0, 'events', '--since', '1h', '--json').out.lines.map { |l| JSON.parse(l) }
    expect(lines.map { |l| l['at'] }).to eq(lines.map { |l| l['at'] }.sort)
    expect(lines.map { |l| l['event'] }).to include('diagnosis.changed', 'mariadbd.crashed', 'synced')
    expect(ctl(0, 'events').out).to match(/diagnosis +Healthy: /)
    expect(metrics(0)).to include('mariadb_galera_bootstraps_total{proof="EveryMemberSeen"} 1')

    wait_sst_flushed
    window_start = Time.now.utc
    lab.power_off(1, 2)
    wait('mysql/0 to lose quorum') { wsrep(0, 'cluster_status') == 'non-Primary' }
    lab.power_on(1, 2)
    wait_healthy
    # The window contains no start of mysql/0, as on a cluster that has run for months.
    report = JSON.parse(ctl(0, 'report', '--from', window_start.iso8601(3), '--json').out)
    events = report.dig('summary', 'events')
      .group_by { |event| event['kind'] }
      .transform_values { |all| all.map { |event| event['member'] }.uniq.sort }
    expect(events).to include('crash' => %w[mysql/1 mysql/2], 'no quorum' => include('mysql/0'))
    lanes = File.read(lab.vm(0).path("#{report['directory']}/timeline.html")).split('<text class="name"').drop(1)
    expect(lanes.map { |lane| lane.scan(/<g class="band (\w+)"/).flatten.values_at(0, -1) })
      .to eq([%w[primary primary], %w[unknown primary], %w[unknown primary]])
  end
end
