# frozen_string_literal: true

require_relative 'support/client_load'
require_relative 'support/writer_helpers'

RSpec.describe 'planned switchover', type: :cluster do
  include WriterHelpers
  ops = ClusterSpec::MINIMAL_WITH_PROXY
  ClusterSpec.with_lab(self, 'switch', rebuild_on_failure: false, ops: ops,
                                      properties: ClusterSpec::CLIENT_PROPERTIES.merge(
                                        'mariadb.drain.grace' => '60s', 'proxy.healthcheck.timeout' => '10s'
                                      ))
  before(:context) { rows(0, Lab::LedgerWriter::CREATE_TABLE) }

  def writers = proxies.map { |proxy| served_by(proxy) }.uniq

  def wait_draining(member, draining)
    wait("#{member} to report draining=#{draining}") do
      writer_status(member).dig('candidacy', 'is_draining') == draining
    end
  end

  def wait_handover(member) = wait("#{member} to begin its handover") { writer_status(member)['successor'] }
  def status_and_text(result) = [result.status, result.to_s.split.join(' ')]
  def run_ctl(member, *args) = status_and_text(ctl(member, *args, limit: 200))

  # Expects no errors for a client on each proxy that reconnects for every write. A persistent client is disconnected at
  # most once per switchover.
  def without_errors(...) = expect(with_clients(...)).to(match([[], [], have_attributes(size: 1)]))

  # Runs three clients during the block, and returns the errors of each once all are served again.
  def with_clients(what, &block)
    options = { user: 'client', password: 'secret', ledger: ledger }
    clients = [*proxies.map { |p| Lab::LedgerWriter.new(lab, p, persistent: false, **options) },
               Lab::LedgerWriter.new(lab, 'proxy/0', **options)].each(&:start)
    stats = []
    clients.reduce(block) { |inner, client| -> { stats << client.measure(what, &inner) } }.call
    stats.zip(%w[short short persistent]) do |f, kind|
      RSpec.configuration.reporter.message("    #{kind} session, #{f}")
    end
    stats.map(&:errors)
  ensure
    clients&.each(&:stop)
  end

  # Keeps a transaction open until the switchover in the block waits for it, then commits it.
  def with_open_transaction(&block)
    from, open, note = current_writer, connect('proxy/1'), SecureRandom.hex(4)
    open.query('BEGIN', "INSERT INTO ledger.entries VALUES ('#{note}')")
    move = Thread.new(&block)
    wait_handover(from)
    expect(writers).to eq([from])
    open.query('COMMIT')
    ledger << note
  ensure
    move&.join
  end

  it 'switches to a named member and lets an open transaction finish' do
    without_errors('switchover') do
      with_open_transaction { expect(run_ctl(1, *%w[switchover mysql/2])).to match([0, /The writer is mysql.2/]) }
    end
    expect(writers).to eq(['mysql/2'])
    wait('status to show the new writer') do
      ctl(0, 'status').text.match?(%r{mysql/0 \S+ z1 standby .* mysql/2 \S+ z3 writer })
    end
    expect(JSON.parse(ctl(0, 'status', '--json').out).dig('overview', 'writer')).to eq('mysql/2')
  end

  it 'switches while no client is connecting, and kills a transaction that exceeds --wait' do
    from, open = current_writer, connect('proxy/0')
    open.query('BEGIN', "INSERT INTO ledger.entries VALUES ('too long')")
    expect(run_ctl(0, *%w[switchover --wait 1s])).to match([0, /The writer is/])
    expect { wait('the session to be killed') { open.query('SELECT 1').empty? } }.to raise_error(Lab::Connection::Lost)
    expect(writers).not_to include(from)
  end

  it 'ends an idle session before those with a lock or a transaction' do
    current_writer
    rows(0, 'CREATE TABLE IF NOT EXISTS ledger.locked (id INT PRIMARY KEY)')
    statements = { idle: ['DO 1'], named_lock: ["DO GET_LOCK('job', 0)"],
                   table_lock: ['LOCK TABLES ledger.locked READ'],
                   transaction: ['BEGIN', "INSERT INTO ledger.entries VALUES ('never committed')"] }
    watchers = statements.transform_values do |sql|
      session = connect('proxy/0').tap { |it| it.query(*sql) }
      Thread.new { session.wait_for_disconnect(200) && Time.now }
    end
    expect(run_ctl(0, *%w[switchover --wait 1s])).to match([0, /The writer is/])
    ended_at = watchers.transform_values(&:value)
    # The open transaction delays the closing by a second.
    expect(ended_at.except(:idle).values).to all(be > ended_at[:idle] + 0.2)
  end

  it 'keeps serving while all members are draining, and draining expires automatically' do
    writer = current_writer
    [*(lab.members - [writer]), writer].each do |member|
      http(member, '/v1/drain-clients', method: 'POST',
           body: { draining: true, operation_id: SecureRandom.uuid, grace_ms: 0 })
      wait_draining(member, true)
    end
    expect(writers).to eq([writer])
    lab.members.each { |m| wait_draining(m, false) }
  end

  it 'fails the health check of a Synced member that rejects queries' do
    rows(1, 'SET GLOBAL wsrep_reject_queries = ALL')
    wait('the health check to report rejecting') { http(1, '/', auth: false) == [503, 'rejecting'] }
  ensure
    rows(1, 'SET GLOBAL wsrep_reject_queries = NONE')
  end

  it 'refuses a switchover to a member whose new sessions cannot write, and prints the statement that fixes it' do
    standby = (lab.members - [current_writer]).first
    settings = ['tx_read_only = 1', 'autocommit = 0', "init_connect = 'SET NAMES utf8mb4; SET no_such_variable = 1'",
                'max_statement_time = 0.000001', 'sql_select_limit = 0', 'default_storage_engine = MyISAM',
                'enforce_storage_engine = Aria', 'max_join_size = 1', 'wsrep_max_ws_rows = 1',
                'max_prepared_stmt_count = 0', 'max_allowed_packet = 1024', 'max_binlog_cache_size = 4096',
                'max_session_mem_used = 500000', 'wsrep_max_ws_size = 1024', 'wsrep_OSU_method = RSU']
    settings.each do |setting|
      rows(standby, "SET GLOBAL #{setting}")
      expect(run_ctl(standby, 'switchover', standby)).to match([3, /new sessions cannot write: #{setting[/\w+/]}/])
      status, text = run_ctl(standby, 'status')
      expect([status, text]).to match([10, include('Misconfigured')])
      expect(ctl(standby, 'sql', '--local', '-e', text[/galera-ctl sql --local -e '(.*?)'/, 1])).to be_ok
    end
    rows(standby, "SET GLOBAL init_connect = 'SET NAMES utf8mb4', GLOBAL max_statement_time = 1")
    expect(run_ctl(standby, 'status').first).to eq(0)
    rows(standby, 'SET GLOBAL init_connect = DEFAULT, GLOBAL max_statement_time = DEFAULT')
  end

  it 'moves the role away from a writer whose new sessions cannot write' do
    writer = current_writer
    rows(writer, 'SET GLOBAL tx_read_only = 1')
    wait('another writer') { (writers - [writer, nil]).any? }
    expect(connect('proxy/0').query('SELECT @@tx_read_only')).to eq([['0']])
  ensure
    rows(writer, 'SET GLOBAL tx_read_only = 0')
    expect(ctl(writer, 'switchover', writer, limit: 200)).to be_ok
  end

  it 'takes members out of rotation and back in, but never the last one' do
    [1, 0].each { |m| expect(run_ctl(m, 'member', 'out')).to match([0, /is out of rotation/]) }
    wait('the health check to report out-of-rotation') { http(0, '/', auth: false) == [503, 'out-of-rotation'] }
    wait_warning('Maintenance', %r{out of service for clients: mysql/0.*mysql/1\. })
    expect(run_ctl(2, 'member', 'out')).to match([3, /no other member can take/])
    expect(writers).to eq(['mysql/2'])
    [0, 1].each { |m| expect(run_ctl(m, 'member', 'in')).to match([0, /is in rotation/]) }
    [0, 1].each { |m| wait_draining(m, false) }
    expect(writers).to eq(['mysql/2'])
  end

  it 'exits with 2 for an unknown member' do
    [%w[switchover], %w[restart], %w[bootstrap], %w[rejoin], %w[member out], %w[maintenance start]].each do |command|
      expect(run_ctl(0, *command, 'mysql/9'))
        .to match([2, %r{mysql/9 is not a member; members are mysql/0, mysql/1, mysql/2}])
    end
    expect(run_ctl(0, *%w[member out mysql/1])).to match([2, %r{bosh ssh mysql/1}])
  end

  it 'has galera-ctl on the PATH with completions, and explains a wrong VM, user or job' do
    expect(lab.exec(1, 'galera-ctl', 'sql', '--local', '-e', 'SELECT @@wsrep_node_name, DATABASE()', 'ledger').out)
      .to end_with("mysql-1\tledger\n")
    expect(lab.exec(0, 'bash', '-lc', 'complete -p galera-ctl').out).to include('_galera')
    expect(lab.exec(0, 'sh', '-lc', 'true').err).to eq('')
    expect(status_and_text(lab.exec('proxy/0', 'galera-ctl', 'status'))).to match([2, /not a cluster member.*bosh ssh/])
    expect(status_and_text(lab.exec(0, *%w[setpriv --reuid=nobody --clear-groups galera-ctl backup list])))
      .to match([2, /needs root.*sudo/])
    expect(run_ctl(0, 'backup', 'list')).to match([2, /no backup job/])
  end

  it 'prints JSON for the commands that report' do
    json = ->(*command) { JSON.parse(ctl(0, *command, '--json').out) }
    expect(json.call('state')).to eq('member' => 'mysql/0', 'state' => 'running')
    expect(json.call('seqno')).to include('seqno' => be_positive)
    expect(json.call('upgrade-check').keys).to include('ready', 'blockers')
    expect(json.call('maintenance', 'status')['members'].map { |member| member['in_maintenance'] }).to eq([false] * 3)
    expect(lab.exec(0, 'test', '-f', json.call('report', '--last', '1m')['bundle'])).to be_ok
  end

  def server_processes
    lab.members.map { |m| wait("the agent of #{m}") { observation(m)['process'] }.values_at('pid', 'start_ticks') }
  end

  it 'aborts a rolling restart when a member becomes unhealthy while clients are drained' do
    before, first = server_processes, current_writer
    open = connect(first).tap { |c| c.query('BEGIN', "INSERT INTO ledger.entries VALUES ('never committed')") }
    restart = Thread.new { run_ctl(0, 'restart', first) }
    wait_handover(first)
    expect(run_ctl(1, 'restart')).to match([3, /is fenced by galera-ctl on mysql.0/])
    other = (lab.members - [first]).last
    rows(other, 'SET GLOBAL wsrep_desync = ON')
    open.close
    expect(restart.value).to match([1, /aborted at #{first}.*#{other} cannot serve clients/])
    expect(server_processes).to eq(before)
  ensure
    lab.members.each { |member| lab.sql(member, 'SET GLOBAL wsrep_desync = OFF') }
    wait_healthy
  end

  it 'restarts all members, the writer last' do
    before, last = server_processes, current_writer
    without_errors('restart') do
      expect(run_ctl(0, 'restart')).to match([0, /#{last} is Synced again. All members were restarted/])
    end
    expect(server_processes & before).to eq([])
    expect(run_ctl(0, *%w[restart mysql/1 --dry-run])).to match([0, %r{Restart order: mysql/1\.}])
  end

  it 'keeps a writer other than the first member when many clients connect at once' do
    current_writer
    expect(run_ctl(0, 'switchover', 'mysql/2').first).to eq(0)
    ask = "mariadb --no-defaults -h #{lab.address('proxy/0')} -u client -psecret -Nse 'SELECT @@wsrep_node_name'"
    # The clients queue up while HAProxy is suspended, so that it accepts them all at once.
    queued = "until ss -Hltn 'sport = :3306' | awk '{ n += $2 } END { exit n < 12 }'; do sleep 0.02; done"
    at_once = "pkill -STOP -x haproxy; for n in {1..12}; do #{ask} & done; #{queued}; pkill -CONT -x haproxy; wait"
    expect(lab.exec('proxy/0', 'bash', '-c', "for round in {1..6}; do #{at_once}; done").out.split.tally)
      .to eq('mysql-2' => 72)
  end

  it 'ignores an unauthenticated proxy' do
    proxies.each { |p| lab.exec(p, 'pkill', '-STOP', '-x', 'haproxy') }
    wait('the contact with the proxies to expire') { writer_status(0)['proxy_contact'].end_with?('lost') }
    request = lab.exec(1, 'curl', '-sw', ' %{http_code}', '-H', 'X-Galera-Proxy-Key: guessed',
                       "http://#{lab.address(0)}:9200/v1/writer?reaches_sql=true")
    expect([request.out, writer_status(0)['proxy_contact']]).to match([/ 401\z/, /lost\z/])
  ensure
    proxies.each { |p| lab.exec(p, 'pkill', '-CONT', '-x', 'haproxy') }
    lab.members.each { |m| wait_draining(m, false) }
  end

  { 'the command' => ['galera-ctl'], "the writer's agent" => ['galera-agent'],
    'a proxy' => ['haproxy|galera-proxy', 'proxy/0'] }.each do |victim, (programs, on)|
    it "returns to a single writer when #{victim} is killed during a switchover" do
      from = current_writer
      # The open transaction keeps the switchover from finishing.
      open = connect(from).tap { |c| c.query('BEGIN', "INSERT INTO ledger.entries VALUES ('#{victim.size}')") }
      with_clients("#{victim} killed") do
        move = Thread.new { run_ctl(from, 'switchover') }
        wait_handover(from)
        expect(lab.exec(on || from, 'pkill', '-KILL', '-x', programs)).to be_ok
        open.close
        move.join
        wait('the agent to answer') { observation(from).any? }
        lab.members.each { |m| wait_draining(m, false) }
      end
      current_writer
    end
  end

  it 'switches the writer before drain stops it' do
    drained = current_writer
    without_errors('drain') { with_open_transaction { lab.stop(drained) } }
    expect_nothing_lost(lab.members - [drained])
  end

  it 'switches to a member that is out of rotation when drain leaves no other' do
    running = lab.members.select { |m| lab.vm(m).processes('mariadbd').any? }
    drained = current_writer(running)
    (running - [drained]).each { |m| expect(run_ctl(m, 'member', 'out')).to match([0, /is out of rotation/]) }
    with_clients('drain while the other member is out of rotation') { lab.stop(drained) }
    expect(log(drained, 'mariadb/drain.log')).to include('The writer is')
    expect_nothing_lost(running - [drained])
    # The last member is alone, so a restarted agent must not wait for its peers before it reports healthy.
    last, = running - [drained]
    agent = -> { log(last, 'galera-agent/galera-agent.log') }
    wait('the last member to serve') { http(last, '/', auth: false) == [200, 'out-of-rotation'] }
    lab.exec(last, 'pkill', '-STOP', '-x', 'galera-agent')
    before = agent.call.size
    lab.exec(last, 'pkill', '-KILL', '-x', 'galera-agent')
    # The first diagnosis comes ten seconds after the start. The very first health result means nothing, because no peer
    # was polled yet.
    new_log = wait('the new agent to log a diagnosis') do
      agent.call[before..].then { |it| it if it.include?('diagnosis.changed') }
    end
    expect(new_log.lines.grep(/health\.changed.*code=out-of-rotation\b/))
      .to include(/healthy=true/).and all(include('healthy=true'))
  end
end
