# frozen_string_literal: true

require 'yaml'
require_relative '../../ci/lab.d/connection'
require_relative 'support/cluster_helpers'

RSpec.describe 'the agent API', type: :cluster do
  ClusterSpec.with_lab(self, 'agent', ops: ClusterSpec::MINIMAL_WITH_PROXY)

  api = YAML.safe_load(File.read(File.join(RELEASE_DIR, 'src/guide/reference/openapi.yaml')), aliases: true)
  operations = api['paths'].flat_map { |path, item| item.map { |verb, operation| [path, verb.upcase, operation] } }

  # Validates a response against its description in openapi.yaml.
  def expect_documented(api, operation, status, body)
    described = operation['responses'][status.to_s]
    expect(described).not_to be_nil, "status #{status} is not documented (#{body})"
    kind, content = described['content'].first
    schema = content['schema']
    schema = api.dig('components', 'schemas', schema['$ref'].split('/').last) if schema['$ref']
    return expect(body).to match(Regexp.new(schema.fetch('pattern', ''))) if kind.start_with?('text/')
    return body.each_line { |line| expect_schema_match(schema, JSON.parse(line)) } if kind == 'application/x-ndjson'

    expect_schema_match(schema, JSON.parse(body))
  end

  def expect_schema_match(schema, value, at = '$')
    return if value.nil? && schema['nullable']

    kinds = { 'object' => Hash, 'array' => Array, 'string' => String, 'integer' => Integer, 'boolean' => [true, false] }
    expect(Array(kinds.fetch(schema['type'])).any? { |k| k === value })
      .to be(true), "#{at}: #{value.inspect} is not of type #{schema['type']}"
    (schema['required'] || []).each { |key| expect(value).to have_key(key), "#{at} lacks #{key}" }
    (schema['properties'] || {}).each do |key, inner|
      expect_schema_match(inner, value[key], "#{at}.#{key}") if value.key?(key)
    end
    extra =
      if schema['properties'] && schema['type'] == 'object' && at == '$'
        value.keys - schema['properties'].keys
      else
        []
      end
    expect(extra).to eq([]), "#{at}: not documented: #{extra}"
    value.each { |item| expect_schema_match(schema['items'], item, "#{at}[]") } if schema['items']
  end

  operations.select { |_, verb, _| verb == 'GET' }.each do |path, verb, operation|
    it "answers #{verb} #{path} as documented" do
      status, body = http(0, path)
      expect_documented(api, operation, status, body)
    end
  end

  it 'serves exactly the documented routes' do
    files = %w[agent/server host/agent_api/routes consistency/data_check/api consistency/definitions/mod
               consistency/errand_election]
    source = files.map { |file| File.read(File.join(RELEASE_DIR, "src/#{file}.rs")) }.join
    served = source.scan(%r{"(/[a-z0-9_/-]*)"}).flatten.uniq - ['/v1/arbitrator']
    expect(served).to match_array(api['paths'].keys.map { |path| path[%r{\A/guide/}] || path })
    expect(http(0, '/no/such').first).to eq(404)
  end

  # Covers: G15
  it 'requires a password on exactly the routes that change state or reveal details' do
    operations.each do |path, verb, operation|
      status, = http(0, path, method: verb, auth: false)
      expect(status == 401).to eq(operation['security'] != []), "#{verb} #{path} answered #{status}"
    end
    wrong = lab.exec(0, 'curl', '-s', '-o', '/dev/null', '-w', '%{http_code}', '-u', 'galera-agent:wrong',
                     "http://#{lab.address(0)}:9200/v1/observation")
    expect(wrong.out).to eq('401')
  end

  it 'serves a dashboard that renders in a browser, and rejects cross-origin commands' do
    wait('the dashboard to show Healthy') do
      http(0, '/page').last.then { |it| it.include?('mariadb-galera: HEALTHY') && it.include?('<dd>3 of 3</dd>') }
    end
    wait('the dashboard to list events') { http(0, '/page').last.match?(%r{</time> <b>mysql/\d</b>}) }
    agent = "http://#{credentials(0).join(':')}@#{lab.address(0)}:9200"
    browser = ['ip', 'netns', 'exec', lab.client_namespace, 'timeout', (60 * Lab::TIMEOUT_FACTOR).to_s,
               'chromium-headless-shell', '--no-sandbox', '--disable-gpu',
               '--no-proxy-server', "--user-data-dir=#{lab.dir}/browser", '--dump-dom']
    page = wait('the browser to show Healthy') do
      Lab.run!(*browser, "#{agent}/page").then { |it| it if it.include?('<title>mariadb-galera: HEALTHY</title>') }
    end
    expect(page).to include('<th scope="row">mysql/2</th>', '<dd>3 of 3</dd>')
    pid = lab.mariadbd(0)
    sent = lab.exec(0, 'curl', '-s', '-o', '/dev/null', '-w', '%{http_code}', '-X', 'POST', '-H', 'Origin: null',
                    "#{agent}/v1/stop")
    expect([sent.out, lab.mariadbd(0)]).to eq(['403', pid])

    rows(2, 'SET GLOBAL wsrep_desync = ON')
    wait('the dashboard to show the desync') { http(0, '/page').last.include?('wsrep_desync') }
    live = wait('the browser to show Degraded') do
      Lab.run!(*browser, "#{agent}/page?live").then do |it|
        it if it.match?(%r{<title>mariadb-galera: DEGRADED</title>.*wsrep_desync}m)
      end
    rescue Lab::Error
      nil # the page reloaded before a slow browser had finished
    end
    reload = '<meta http-equiv="refresh" content="10">'
    expect([page, live].map { |it| it.include?(reload) }).to eq([false, true])
    # The Content-Security-Policy forbids other scripts, so measure a copy of the page.
    File.write("#{lab.dir}/page.html", live.sub(reload, '') + <<~HTML)
      <script>
        // A long address is cut off on purpose.
        const wide = [...document.querySelectorAll(':not(.address span)')]
          .filter(it => it.checkVisibility() && it.scrollWidth > it.clientWidth)
        document.title = `wider than ${innerWidth}: [${wide.map(it => it.tagName)}]`
      </script>
    HTML
    expect(Lab.run!(*browser, '--window-size=360,800', "file://#{lab.dir}/page.html")[/<title>([^<]*)/, 1])
      .to eq('wider than 360: []')
  ensure
    lab.sql(2, 'SET GLOBAL wsrep_desync = OFF')
    wait_healthy
  end

  # Covers: C5
  it 'returns a one-word health status without a password, and the reason only with one' do
    lab.monit(1, 'stop', 'mariadb')
    wait('the agent to report mariadbd stopped') { http(1, '/').last.start_with?('stopped: ') }
    expect([http(1, '/', auth: false), http(1, '/galera_status', auth: false), http(1, '/api/v1/status', auth: false)])
      .to eq([[503, 'stopped'], [503, 'stopped'], [500, 'stopped']])
  ensure
    start_all([1])
    wait_healthy
  end

  # Covers: D8
  it 'explains how to start galera-start when it is not running' do
    lab.monit(1, 'stop', 'mariadb')
    wait('the agent to report mariadbd stopped') { http(1, '/').last.start_with?('stopped: ') }
    expect(http(1, '/v1/stop', method: 'POST', body: { operation_id: SecureRandom.uuid }))
      .to match([
        503, a_string_including('galera-start is not running; see galera-start.log, and start it: monit start mariadb')
      ])
  ensure
    start_all([1])
    wait_healthy
  end

  # Covers: B7, D2
  it 'restarts a member that an operation has stopped once its fence expires, and reports the owner until then' do
    operation = { operation_id: SecureRandom.uuid }
    fence = lambda do |lease_secs|
      http(2, '/v1/fence', method: 'POST',
           body: { **operation, owner: 'a script', reason: 'a test', lease_secs: lease_secs }).first
    end
    expect([fence.call(600), http(2, '/v1/stop', method: 'POST', body: operation).first]).to all(be_between(200, 202))
    wait('the health check to name the owner') do
      http(2, '/').last.match?(/\Afenced: fenced by a script for at most \d+ s more/)
    end
    expect(http(2, '/mysql_status').last).to eq('stopped')
    wait('the seqno of the stopped member') { http(2, '/sequence_number').last.match?(/\A\d+\z/) }
    expect(fence.call(1)).to be_between(200, 202)
    wait_healthy
    expect(log(2)).to include('fence.expired')
    expect([http(2, '/mysql_status'), http(2, '/sequence_number')])
      .to eq([[200, 'running'], [500, "can't determine sequence number when database is running"]])
  end

  it "does not serve the routes with which Cloud Foundry's errands stop and start members" do
    statuses = %w[stop_mysql start_mysql_bootstrap start_mysql_join start_mysql_single_node].map do |route|
      http(0, "/#{route}", method: 'POST').first
    end
    expect(statuses).to all(eq(404))
  end

  it 'rejects invalid input with a clear error and changes nothing' do
    before = supervisor(0)['fence']
    bad = ['{', '[]', '{}', '{"operation_id": "x", "owner": "o", "reason": "r", "lease_secs": 5}',
           '{"operation_id": "746e46f3-8f76-11e7-9c1c-a220eabab4ba", "owner": "o", "reason": "r", "lease_secs": 5, ' \
           '"more": 1}']
    bad.each do |body|
      expect(http(0, '/v1/fence', method: 'POST', body: body)).to match([400, a_string_including('error')])
    end
    expect(http(0, '/v1/fence', method: 'POST', body: 'x' * 100_000).first).to be_between(400, 413)
    fence = { operation_id: '746e46f3-8f76-11e7-9c1c-a220eabab4ba', owner: 'o', reason: 'r', lease_secs: 0 }
    expect(http(0, '/v1/fence', method: 'POST', body: fence)).to match([409, a_string_including('1 to 3600')])
    expect(http(0, '/v1/stop', method: 'POST', body: fence.slice(:operation_id)))
      .to match([409, a_string_including('not fenced by this operation')])
    expect(supervisor(0)['fence']).to eq(before)
  end

  it 'fences a member, refuses a second operation by naming the first, and releases the fence' do
    first_fence = { operation_id: '00000000-0000-4000-8000-000000000001', owner: 'first', reason: 'test',
                    lease_secs: 60 }
    second_fence = first_fence.merge(operation_id: '00000000-0000-4000-8000-000000000002', owner: 'second')
    status, body = http(0, '/v1/fence', method: 'POST', body: first_fence)
    expect_documented(api, api['paths']['/v1/fence']['post'], status, body)
    expect(http(0, '/v1/fence', method: 'POST', body: second_fence))
      .to match([409, a_string_including('fenced by first')])
    expect(http(0, '/v1/unfence', method: 'POST', body: second_fence.slice(:operation_id)).first).to eq(409)
    expect(http(0, '/v1/unfence', method: 'POST', body: first_fence.slice(:operation_id)).first).to eq(200)
    expect(synced?(0)).to be(true), 'a fence must not stop a running server'
  end

  # Covers: H14
  it 'keeps a fenced member down across a supervisor restart until the fence expires' do
    first_fence = { operation_id: '00000000-0000-4000-8000-000000000003', owner: 'a test', reason: 'fence',
                    lease_secs: 300 }
    http(2, '/v1/fence', method: 'POST', body: first_fence)
    lab.exec(2, 'pkill', '-KILL', '-x', 'mariadbd')
    wait_phase(2, 'fenced')
    lab.exec(2, 'pkill', '-KILL', '-x', 'galera-start')
    wait_phase(2, 'fenced')
    wait('the health check to name the fence owner') { http(2, '/').last.start_with?('fenced: fenced by a test') }
    expect(lab.mariadbd(2)).to be_nil
    expect(http(2, '/v1/fence', method: 'POST', body: first_fence.merge(lease_secs: 2)).first).to eq(200)
    wait_healthy
  end

  # Covers: S2, S9
  it 'answers while mariadbd hangs, and reports it as hung instead of down' do
    lab.kill(1, 'STOP')
    wait('the health check to report hung') do
      http(1, '/') == [503, 'hung: mariadbd is running, but a new connection timed out']
    end
    expect(wait('an observation') { observation(1)['sql'] }).to eq('type' => 'timed_out')
    expect(lab.mariadbd(1)).not_to be_nil
  ensure
    lab.kill(1, 'CONT')
    wait_healthy
  end

  # Covers: S9
  it 'distinguishes "too many connections" from a dead server' do
    lab.sql(0, 'SET GLOBAL max_connections=10')
    client = 'for i in $(seq 40); do sleep 600 | setpriv --reuid=vcap --regid=vcap --init-groups mariadb ' \
             '--no-defaults --user=vcap --socket=/var/vcap/sys/run/mariadb/mysqld.sock >/dev/null 2>&1 & done; wait'
    clients = Thread.new { lab.exec(0, 'sh', '-c', client) }
    wait('the agent to report too many connections') { observation(0)['sql'] == { 'type' => 'too_many_connections' } }
    # Existing connections are still served.
    expect(http(0, '/')).to eq([200, 'synced: serving, but has no free connections (error 1040)'])
    lab.exec(0, 'pkill', '-fx', 'sleep 600')
    clients.join
    wait('a free connection') { lab.sql(0, 'SET GLOBAL max_connections=50').ok? }
    wait_healthy
  end

  it 'stays responsive while slow clients hold connections open' do
    *slow, prompt = Lab::Connection.in_namespace("/run/netns/#{lab.client_namespace}") do
      Array.new(41) { TCPSocket.new(lab.address(0), 9200, connect_timeout: 30) }
    end
    slow.each { |socket| socket.write("GET / HTTP/1.1\r\nHost:") }
    prompt.write("GET / HTTP/1.1\r\nHost: agent\r\n\r\n")
    expect(prompt.wait_readable(30)&.gets).to start_with('HTTP/1.1 200')
    expect(slow.last.wait_readable(0)).to be_nil, 'the answer came only after the slow clients had timed out'
  ensure
    [*slow, prompt].compact.each(&:close)
  end

  # Covers: G15, Q12
  it 'rotates its password in a rolling deploy while all members stay reachable' do
    old, new = credentials(0).last, 'the new one'
    status_with = lambda do |password|
      lab.exec(0, 'curl', '-s', '-o', '/dev/null', '-w', '%{http_code}', '-u', "galera-agent:#{password}",
               "http://#{lab.address(2)}:9200/v1/observation").out
    end
    lab.deploy(properties: { 'galera-agent.password' => new, 'galera-agent.previous_password' => old }, first: 1)
    expect(lab.members.map { |member| credentials(member).last }).to contain_exactly(new, old, old)
    lab.members.each do |member|
      wait("#{member} to reach all others") do
        ctl(member, 'status').then { |it| it.ok? && !it.text.include?('NetworkFault') }
      end
    end
    lab.deploy
    expect([new, old, 'neither'].map(&status_with)).to eq(%w[200 200 401])
    lab.deploy(properties: { 'galera-agent.password' => new })
    expect([new, old].map(&status_with)).to eq(%w[200 401])
    wait_healthy
    expect(ctl(0, 'status')).to be_ok
  end
end

RSpec.describe 'the agent API without proxies', type: :cluster do
  ClusterSpec.with_lab(self, 'agent', nodes: 1, ops: ClusterSpec::MINIMAL)

  it 'reports read_only in the health check while it is set' do
    lab.sql(0, 'SET GLOBAL read_only=ON')
    wait('the health check to report read-only') { http(0, '/').last.start_with?('read-only:') }
    lab.sql(0, 'SET GLOBAL read_only=OFF')
    wait('the health check to report synced') { http(0, '/', auth: false) == [200, 'synced'] }
  end

  it 'is restarted if its observer hangs' do
    file, server = '/var/vcap/store/mariadb/data/gvwstate.dat', lab.mariadbd(0)
    # Opening a pipe blocks until it has a writer.
    lab.exec(0, 'sh', '-c', "mv #{file} #{file}.moved && mkfifo -m 644 #{file}")
    wait('the watchdog', 100) { log(0, Lab::LogTail::AGENT).match?(/watchdog\.killed.*thread=observer/) }
    lab.exec(0, 'sh', '-c', "exec 3<>#{file}; mv #{file}.moved #{file}")
    wait('the health check to report synced') { http(0, '/', auth: false) == [200, 'synced'] }
    expect(lab.mariadbd(0)).to eq(server)
  end
end
