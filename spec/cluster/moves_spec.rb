# frozen_string_literal: true

require_relative 'client'

RSpec.describe 'planned moves', type: :cluster do
  ops = ClusterSpec::SMALL + ClusterSpec::RSYNC + [File.join(RELEASE_DIR, 'templates/ops/proxy.yml')]
  ClusterSpec.with_lab(self, 'moves', anew: false, ops: ops,
                                      properties: ClusterSpec::LOADED.merge('mariadb.drain.grace' => '60s', 'proxy.healthcheck.timeout' => '10s'))
  before(:context) { rows(0, LabParts::Client::OWN_TABLE) }

  def proxies = %w[proxy/0 proxy/1]
  def connect(proxy) = LabParts::Connection.new(lab, lab.address(proxy), user: 'client', password: 'secret', patience: 20, connects_within: 20)
  def writers = proxies.map { |p| connect(p).then { |c| c.ask('SELECT @@wsrep_node_name').dig(0, 0).tap { c.close } } }.uniq
  def heard(member) = wait("the agent of #{member}") { http(member, '/v1/proxies').then { |status, body| JSON.parse(body) if status == 200 } }
  def wait_avoided(member, so) = wait("proxies to avoid #{member}: #{so}") { heard(member).map { |p| p['avoids'] } == [so, so] }
  def said(result) = [result.status, result.to_s.split.join(' ')]
  def run(member, *words) = said(ctl(member, *words, limit: 200))

  # Once the members have heard of it.
  def the_writer(members = lab.members)
    wait('one writer, of which the members know') do
      name, *others = writers
      name if others.empty? && members.all? { |m| heard(m).map { |p| "mysql/#{p['writer']}" } == [name, name] }
    rescue LabParts::Connection::Gone
      nil
    end
  end

  # Through each proxy a client that connects for each write meets no error. One that stays is closed at most once a move.
  def without_errors(...) = expect(with_clients(...)).to(match([[], [], have_attributes(size: 1)]))

  # => the errors of each, once all are served again
  def with_clients(what, &block)
    given = { user: 'client', password: 'secret', ledger: ledger }
    clients = [*proxies.map { |p| LabParts::Client.new(lab, p, stays: false, **given) }, LabParts::Client.new(lab, 'proxy/0', **given)].each(&:start)
    figures = []
    clients.reduce(block) { |inner, client| -> { figures << client.during(what, &inner) } }.call
    figures.zip(%w[short short staying]) { |f, kind| RSpec.configuration.reporter.message("    #{kind} session, #{f}") }
    figures.map(&:errors)
  ensure
    clients&.each(&:stop)
  end

  # A transaction is open until the move in the block has closed an idle session, and commits then.
  def across_a_transaction(&block)
    from, open, idle = the_writer, connect('proxy/1'), connect('proxy/1')
    note, id = SecureRandom.hex(4), idle.ask('SELECT CONNECTION_ID()').dig(0, 0)
    open.ask('BEGIN', "INSERT INTO ledger.entries VALUES ('#{note}')")
    move = Thread.new(&block)
    wait('the idle session to be closed', 20) { !move.alive? || lab.standing(from).ask("SELECT ID FROM information_schema.PROCESSLIST WHERE ID = #{id}").empty? }
    expect(writers).not_to include(from)
    open.ask('COMMIT')
    ledger << note
  ensure
    move&.join
    [open, idle].compact.each(&:close)
  end

  it 'moves the writer to a named member, and lets a transaction end' do
    without_errors('writer move') do
      across_a_transaction { expect(run(1, *%w[writer move --to mysql/2])).to match([0, /All sessions have ended. The writer is mysql.2/]) }
    end
    expect(writers).to eq(['mysql/2'])
  end

  it 'moves it while no client connects, and cuts a transaction that takes too long' do
    from, open = the_writer, connect('proxy/0')
    open.ask('BEGIN', "INSERT INTO ledger.entries VALUES ('too long')")
    expect(run(0, *%w[writer move --wait 1s])).to match([0, /still at work: 1/])
    expect { wait('the cut', 20) { open.ask('SELECT 1').empty? } }.to raise_error(LabParts::Connection::Gone)
    expect(writers).not_to include(from)
  end

  # MariaDB forgets a KILL that meets a commit, now and then. Such a session writes on, and a schema change waits for its lock.
  it 'takes a session for ended when it is gone, and not when it was closed' do
    idle = connect(0)
    id = Integer(idle.ask('SELECT CONNECTION_ID()').dig(0, 0))
    listed = ->(up_to) { JSON.parse(http(0, '/v1/close', method: 'POST', body: { up_to: up_to }).last).include?(id) }
    wait('it to be idle') { value(0, "SELECT COMMAND FROM information_schema.PROCESSLIST WHERE ID = #{id}") == 'Sleep' }
    expect(listed.call(id)).to be(true)
    wait('it to be gone', 10) { !listed.call(0) }
  ensure
    idle&.close
  end

  it 'serves while all members stand aside, which ends by itself' do
    # Asked again and again, as a move does: it ends after ten seconds.
    wait('all to be avoided') do
      lab.members.each { |m| http(m, '/v1/aside', method: 'POST', body: { on: true }) }
      lab.members.all? { |m| heard(m).map { |p| p['avoids'] } == [true, true] }
    end
    expect(writers.size).to eq(1)
    lab.members.each { |m| wait_avoided(m, false) }
  end

  it 'keeps clients from a member that is Synced and rejects them' do
    rows(1, 'SET GLOBAL wsrep_reject_queries = ALL')
    wait('health to say so', 10) { http(1, '/', auth: false) == [503, 'rejecting'] }
  ensure
    rows(1, 'SET GLOBAL wsrep_reject_queries = NONE')
  end

  it 'takes members out and in, and never the last one' do
    [1, 0].each { |m| expect(run(m, 'member', 'out')).to match([0, /is out/]) }
    wait('health to say so') { http(0, '/', auth: false) == [503, 'out'] }
    wait('both to be warned of') { warned('MemberOut').match?(%r{clients: mysql/0.*mysql/1\. }) }
    expect(run(2, 'member', 'out')).to match([3, /no other member can take/])
    expect(writers).to eq(['mysql/2'])
    [0, 1].each { |m| expect(run(m, 'member', 'in')).to match([0, /is in/]) }
    [0, 1].each { |m| wait_avoided(m, false) }
    expect(writers).to eq(['mysql/2'])
  end

  it 'ends with 2 for a member that does not exist, and for a table without its database' do
    expect(run(0, *%w[writer move --to mysql/9]).first).to eq(2)
    expect(run(0, 'schema', 'change', '--compatible', 'CREATE INDEX again ON entries (note(9))').first).to eq(2)
  end

  def change(member, *options) = run(member, 'schema', 'change', *options, 'CREATE INDEX again ON ledger.entries (note(9))')
  def changed = lab.members.select { |m| rows(m, 'SHOW INDEX FROM ledger.entries').flatten.include?('again') }
  def servers = lab.members.map { |m| observation(m).fetch('process').values_at('pid', 'started') }

  it 'changes no table under a session that is still at work' do
    member = (lab.members - [the_writer]).first
    open = connect(member).tap { |c| c.ask('BEGIN', 'SELECT COUNT(*) FROM ledger.entries') }
    expect(change(member, '--compatible', '--wait', '1s')).to match([1, /still at work: 1.*the table is not changed/])
    wait_avoided(member, false)
  ensure
    open&.close
  end

  # No move closes a session of the socket.
  it 'tries again where a session holds the table, and gives up after three tries' do
    holder = LabParts::StandingClient.new(lab.vm(0), Lab::CLIENT)
    holder.ask_once('BEGIN; SELECT COUNT(*) FROM ledger.entries')
    comment = -> { run(0, 'schema', 'change', '--compatible', "ALTER TABLE ledger.entries COMMENT 'held'") }
    has_it = -> { rows(0, 'SHOW CREATE TABLE ledger.entries').join.include?('held') }
    expect(comment.call).to match([1, /held it in each of 3 tries/])
    expect(has_it.call).to be(false)
    wait_healthy
    again = Thread.new(&comment)
    tries = []
    wait('its second try') { (tries |= lab.standing(0).ask("SELECT ID FROM information_schema.PROCESSLIST WHERE STATE LIKE '%metadata lock'")).size > 1 }
    holder.hang_up
    expect(again.value).to match([0, /has held the table for 5 s.*The table is changed/])
    expect(has_it.call).to be(true)
    wait_avoided(0, false)
  ensure
    holder&.hang_up
  end

  it 'changes a table on one member at a time' do
    first = the_writer
    expect(change(first)).to match([3, /add --compatible/])
    without_errors('schema change') { expect(change(first, '--compatible')).to match([0, /is Synced again/]) }
    expect(changed).to eq([first])
    expect(change(first, '--compatible')).to match([1, /did not end well on #{first}.*error 1061/])
    expect(supervisor(first)['hold']).to be_nil
    wait_healthy
    (lab.members - [first]).each { |m| expect(change(m, '--compatible')).to match([0, /is Synced again/]) }
    expect(changed).to eq(lab.members)
  end

  it 'stops a restart at a doubt that comes up while clients are moved' do
    before, first = servers, (lab.members - [the_writer]).first
    open = connect(first).tap { |c| c.ask('BEGIN', 'SELECT COUNT(*) FROM ledger.entries') }
    restart = Thread.new { run(0, 'restart') }
    wait('its turn') { supervisor(first)['hold'] || (raise "it has ended: #{restart.value}" unless restart.alive?) }
    wait_avoided(first, true)
    expect(run(1, 'restart')).to match([3, /is held by galera-ctl on mysql.0/])
    rows(2, 'SET GLOBAL wsrep_desync = ON')
    open.close
    expect(restart.value).to match([1, /ends at #{first} .*mysql.2 is not fit/])
    expect(servers).to eq(before)
  ensure
    lab.sql(2, 'SET GLOBAL wsrep_desync = OFF')
    wait_healthy
  end

  it 'restarts all members, the writer last' do
    before, last = servers, the_writer
    without_errors('restart') { expect(run(0, 'restart')).to match([0, /#{last} is Synced again. All members were restarted/]) }
    expect(servers & before).to eq([])
  end

  it 'keeps a writer that is not the first member, while many clients connect at once' do
    the_writer
    expect(run(0, 'writer', 'move', '--to', 'mysql/2').first).to eq(0)
    ask = "mariadb --no-defaults -h #{lab.address('proxy/0')} -u client -psecret -Nse 'SELECT @@wsrep_node_name'"
    # They wait in the queue of a stopped HAProxy, which then takes them in one go.
    at_once = "pkill -STOP -x haproxy; for n in {1..12}; do #{ask} & done; sleep 0.3; pkill -CONT -x haproxy; wait"
    expect(lab.exec('proxy/0', 'bash', '-c', "for round in {1..6}; do #{at_once}; done").out.split.tally).to eq('mysql/2' => 72)
  end

  it 'takes no stranger for a proxy, and changes no table without one' do
    proxies.each { |p| lab.exec(p, 'pkill', '-STOP', '-x', 'haproxy') }
    wait('the proxies to be forgotten') { heard(0).empty? }
    lab.exec(1, 'curl', '-H', 'X-Galera-Proxy: proxy-0,1,1', '-H', 'X-Galera-Proxy-Key: guessed', "http://#{lab.address(0)}:9200/")
    expect(heard(0)).to eq([])
    expect(change(0, '--compatible')).to match([3, /no proxy of this release checks mysql.0/])
  ensure
    proxies.each { |p| lab.exec(p, 'pkill', '-CONT', '-x', 'haproxy') }
    lab.members.each { |m| wait_avoided(m, false) }
  end

  { 'the command' => ['galera-ctl'], "the writer's agent" => ['galera-agent'], 'a proxy' => ['haproxy|galera-proxy', 'proxy/0'] }.each do |whom, (programs, on)|
    it "has one writer again where #{whom} is killed in the middle of a move" do
      from = the_writer
      # It keeps the move from ending.
      open = connect(from).tap { |c| c.ask('BEGIN', 'SELECT COUNT(*) FROM ledger.entries') }
      with_clients("#{whom} killed") do
        move = Thread.new { run(from, 'writer', 'move') }
        wait('the move to begin') { heard(from).any? { |p| p['avoids'] } }
        expect(lab.exec(on || from, 'pkill', '-KILL', '-x', programs)).to be_ok
        open.close
        move.join
        wait('the agent to answer') { observation(from).any? }
        lab.members.each { |m| wait_avoided(m, false) }
      end
      the_writer
    end
  end

  it 'moves the writer before a drain stops it' do
    drained = the_writer
    without_errors('drain') { across_a_transaction { lab.stop(drained) } }
    expect_nothing_lost(lab.members - [drained])
  end

  it 'moves it to a member that is out, where a drain leaves no other one' do
    running = lab.members.select { |m| lab.vm(m).processes('mariadbd').any? }
    drained = the_writer(running)
    (running - [drained]).each { |m| expect(run(m, 'member', 'out')).to match([0, /is out/]) }
    with_clients('drain beside a member that is out') { lab.stop(drained) }
    expect(log(drained, 'mariadb/drain.log')).to match(/All sessions have ended|Sessions still at work/)
    expect_nothing_lost(running - [drained])
    # It is alone: an agent that begins anew waits for no word of the others.
    last, = running - [drained]
    agent = -> { log(last, 'galera-agent/galera-agent.log') }
    wait('it to serve') { http(last, '/', auth: false) == [200, 'out'] }
    lab.exec(last, 'pkill', '-STOP', '-x', 'galera-agent')
    before = agent.call.size
    lab.exec(last, 'pkill', '-KILL', '-x', 'galera-agent')
    # That comes ten seconds after its start. Its first word says nothing: it has asked nobody then.
    told = wait('the next agent to have a diagnosis') { agent.call[before..].then { |it| it if it.include?('diagnosis.changed') } }
    expect(told.lines.grep(/health\.changed.*word=out\b/)).to include(/fit=true/).and all(include('fit=true'))
  end
end
