# frozen_string_literal: true

require_relative 'support/client_load'
require_relative 'support/writer_helpers'

RSpec.describe 'a change of the writer while members lag', type: :cluster do
  include WriterHelpers
  properties = ClusterSpec::CLIENT_PROPERTIES.merge('proxy.drain.delay' => '0s', 'proxy.healthcheck.timeout' => '10s',
                                                    'mariadb.network_profile' => 'wan')
  ClusterSpec.with_lab(self, 'catchup', ops: ClusterSpec::MINIMAL_WITH_PROXY, properties: properties)

  let(:locks) { Hash.new { |all, member| all[member] = Lab::PersistentClient.new(lab.vm(member), Lab::SOCKET_CLIENT) } }
  let(:note) { SecureRandom.hex(4) }

  before do
    write(0, "before #{note}")
    expect_nothing_lost
    @writer = current_writer
  end
  after { locks.each_value(&:close) }

  attr_reader :writer

  def others = lab.members - [writer]

  # Returns the member that serves a new client, and how often it has the note. Returns nil if the client is not served.
  def read_note
    connection = connect('proxy/0')
    connection.query("SELECT #{Lab::MEMBER_NAME}, COUNT(*) FROM ledger.entries WHERE note = '#{note}'").first
  rescue Lab::Connection::Lost
    nil
  ensure
    connection&.close
  end

  def drain_log(from = 0) = log(writer, 'mariadb/drain.log')[from..]

  # Commits the note while a read lock keeps the other members from applying it. They still pass their health checks.
  def commit_on_writer_only
    others.each { |member| locks[member].query('FLUSH TABLES WITH READ LOCK') }
    write(writer, note)
  end

  it 'keeps the clients on a writer that BOSH drains until a successor has caught up' do
    session = connect('proxy/0')
    commit_on_writer_only
    stop = Thread.new { lab.agent(writer).drain }
    wait('drain to report its wait') do
      log(writer, 'mariadb/drain.log').match?(/Waiting for \S+ to catch up with #{writer}/)
    end
    expect([read_note, session.query('SELECT 1')]).to eq([[writer, '1'], [['1']]])
    locks.each_value(&:close)
    stop.join
    expect(read_note).to match([satisfy { |member| others.include?(member) }, '1'])
    lab.start(writer)
    wait_healthy
  ensure
    session&.close
  end

  it 'opens the old writer again if the other members fall behind during the handover' do
    term, session = writer_status(writer)['term'], connect('proxy/0')
    session.query('BEGIN', "INSERT INTO ledger.entries VALUES ('open #{note}')")
    stop = Thread.new { lab.agent(writer).drain }
    wait('the handover to begin') { writer_status(writer)['successor'] }
    commit_on_writer_only
    session.query('COMMIT')
    wait('the old writer to open again') do
      writer_status(writer).then { |status| status['phase'] == 'open' && status['term'] > term }
    end
    expect(wait('the proxy to serve') { read_note }).to eq([writer, '1'])
    expect(connect('proxy/0').query('SELECT SLEEP(2)')).to eq([['0']])
    locks.each_value(&:close)
    stop.join
    expect(wait('a new writer') { read_note }).to match([satisfy { |member| others.include?(member) }, '1'])
    lab.start(writer)
    wait_healthy
  end

  it 'waits for a successor although the writer stalls when the drain begins' do
    seen = drain_log.size
    commit_on_writer_only
    lab.kill(writer, 'STOP')
    stop = Thread.new { lab.agent(writer).drain }
    wait('the drain to begin') { drain_log(seen).include?('started:') }
    # Long enough for the probes of both the leave check and the first poll to time out.
    sleep 6
    lab.kill(writer, 'CONT')
    wait('drain to report its wait, or to end') { !stop.alive? || drain_log(seen).include?('to catch up') }
    expect(drain_log(seen)).to match(/Waiting for \S+ to catch up with #{writer}/)
    locks.each_value(&:close)
    stop.join
    lab.start(writer)
    wait_healthy
  end

  it 'releases the connection of an idle client whose session was killed' do
    session = connect('proxy/0')
    rows(writer, "KILL #{session.query('SELECT CONNECTION_ID()').dig(0, 0)}")
    wait('HAProxy to close its socket') { !lab.exec('proxy/0', 'ss', '-Htnp', 'sport = :3306').out.include?('haproxy') }
  ensure
    session&.close
  end

  it 'refuses a drain and a switchover, and keeps the writer, if no member catches up' do
    # The drain script reads the timeout when it starts, so no deploy is needed.
    file = '/var/vcap/jobs/mariadb/config/member.yml'
    original = lab.exec(writer, 'cat', file).out
    lab.exec(writer, 'tee', file, stdin: original.sub(/"join_stall":"\K\w+/, '3s'))
    commit_on_writer_only
    drain = lab.exec(writer, '/var/vcap/jobs/mariadb/bin/drain', 'job_shutdown', 'hash_unchanged')
    expect([drain.out, log(writer, 'mariadb/drain.log')]).to match(['', /cannot become the writer/])
    # The read lock also desyncs the members, so a switchover is refused before it waits.
    switchover = ctl(writer, 'switchover')
    expect([switchover.ok?, switchover.to_s]).to match([false, /no other member can take the clients/])
    expect(read_note).to eq([writer, '1'])
  ensure
    lab.exec(writer, 'tee', file, stdin: original) if original
  end

  it 'holds clients after a crash, and sends them to the member that catches up first' do
    commit_on_writer_only
    lab.monit(writer, 'unmonitor', 'mariadb')
    seen = log(others.last, 'galera-agent/galera-agent.log').size
    lab.kill(writer)
    reader = Thread.new { wait('a new writer') { read_note } }
    wait('the member to report its lag') do
      !reader.alive? ||
        log(others.last, 'galera-agent/galera-agent.log')[seen..].match?(/writer.step_failed.*not applied all commits/)
    end
    locks[others.last].close
    expect(reader.value).to eq([others.last, '1'])
    locks.each_value(&:close)
    reset_cluster
  end

  it 'changes the network profile in a rolling deploy' do
    periods = lambda do
      lab.members.map { |i| value(i, 'SELECT @@wsrep_provider_options')[/evs.keepalive_period = (\S+);/, 1] }.uniq
    end
    expect(periods.call).to eq(['PT1S'])
    client = Lab::LedgerWriter.new(lab, 'proxy/0', user: 'client', password: 'secret', ledger: ledger).start
    lab.deploy(properties: properties.merge('mariadb.network_profile' => 'lan'), first: 3)
    client.wait_for_writes
    expect(periods.call).to eq(['PT0.1S'])
    expect_nothing_lost
  ensure
    client&.stop
  end
end
