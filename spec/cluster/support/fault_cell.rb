# frozen_string_literal: true

require_relative '../../../ci/chaos.d/options'
require_relative '../../../ci/chaos.d/transactions'
require_relative '../../../ci/lab.d/resource_faults'
require_relative 'client_load'
require_relative 'writer_helpers'

# Asks each proxy for service several times a second, as a new client that needs a lock, a temporary file and a commit.
class ServiceProbe
  TIMEOUT = 3

  def self.now = Process.clock_gettime(Process::CLOCK_MONOTONIC)

  def initialize(lab, ledger)
    @lab, @ledger, @served_at = lab, ledger, [ServiceProbe.now]
    addresses = lab.instances_with_job('proxy').map { |proxy| lab.address(proxy) }
    @threads = addresses.map { |address| Thread.new { probe(address) until @stopping } }
  end

  # The member that served the last probe.
  attr_reader :served_by

  def stop
    @stopping = true
    @threads.each(&:join)
  end

  def served_since?(time) = @served_at.count { |at| at > time } >= 4

  # Returns the periods without service since `time`, including one that has not ended, as ranges of monotonic time.
  def pauses_since(time)
    [time, *@served_at.select { |at| at > time }.sort, ServiceProbe.now].each_cons(2).map { |from, to| from..to }
  end

  private

  def probe(address)
    session = Lab::Connection.new(@lab, address, user: 'chaos', password: Chaos::PASSWORD, timeout: TIMEOUT,
                                  connect_timeout: TIMEOUT)
    note = SecureRandom.hex(8)
    member = session.query("SELECT #{Lab::MEMBER_NAME}", 'SHOW COLUMNS FROM ledger.entries').dig(0, 0)
    session.query("SET innodb_lock_wait_timeout = #{TIMEOUT - 1}", 'BEGIN', 'SELECT id FROM ledger.shared FOR UPDATE')
    session.query("INSERT INTO ledger.entries VALUES ('#{note}')", 'COMMIT')
    @ledger << note
    @served_at << ServiceProbe.now
    @served_by = member
  rescue Lab::Connection::Lost
    # The gap between two successes is the measurement.
  ensure
    session&.close
    sleep 0.4
  end
end

# What every cell of the fault matrix checks and measures. Needs WriterHelpers.
module FaultCell
  # One run of `galera-ctl status`, which lasted for the range `period` of monotonic time.
  Status = Struct.new(:period, :overview) do
    def text = JSON.dump(overview.slice('code', 'summary', 'members', 'warnings', 'writer_note', 'automatic_recovery'))
    def promises_service? = %w[HEALTHY DEGRADED].include?(overview['verdict'])
    def first_step = overview['next_steps'].first
  end

  USERS = { 'client' => 'secret', 'chaos' => Chaos::PASSWORD }.transform_values do |password|
    { 'role' => 'schema', 'databases' => %w[ledger chaos], 'password' => password }
  end
  # Abandoned probes keep their sessions during a stall.
  PROPERTIES = { 'mariadb.seeded_databases' => %w[ledger chaos], 'mariadb.seeded_users' => USERS,
                 'mariadb.max_connections' => 150,
                 'proxy.drain.delay' => '0s' }.freeze

  attr_reader :writer, :standby, :observer, :probe

  def faults = Lab::ResourceFaults.new(lab)
  def now = ServiceProbe.now

  # Starts from a healthy cluster without back-offs, and starts the clients.
  def begin_cell
    reset_backoffs
    wait('the status to be healthy', 180) { ctl(0, 'status').ok? }
    rows(0, <<~SQL)
      #{Lab::LedgerWriter::CREATE_TABLE};
      CREATE TABLE IF NOT EXISTS ledger.shared (id INT PRIMARY KEY) IGNORE SELECT 1 AS id;
      DROP TABLE IF EXISTS chaos.lists, chaos.mutex, chaos.numbers, chaos.orders, ledger.wide
    SQL
    lab.members.each do |member|
      rows(member, 'FLUSH LOCAL BINARY LOGS; PURGE BINARY LOGS BEFORE NOW() + INTERVAL 1 DAY')
    end
    @writer = current_writer
    @observer, @standby = lab.members - [writer]
    # At full speed, these clients keep a joiner from catching up on a busy machine.
    @transactions = Chaos::Transactions.new(lab, pause: 0.2).tap(&:start)
    @probe, @statuses = ServiceProbe.new(lab, ledger), []
    wait('lasting contact with the proxies') do
      lab.members.all? { |member| writer_status(member)['proxy_contact'] == 'lasting' }
    end
  end

  def stop_clients = [@probe, @transactions].compact.each(&:stop)

  # Checks that the cluster heals, that nothing was lost, and that no lock or read showed a second writer.
  def end_cell(may_be_read_only:)
    # A member that is being removed still reports Synced for some seconds.
    wait('the status to be healthy', 240) { ctl(observer, 'status').ok? }
    wait_healthy
    wait_service
    stop_clients
    expect_nothing_lost
    expect(@transactions.failures(may_be_read_only: may_be_read_only)).to eq([])
    expect(@transactions.count).to be_positive
    expect(open_members.size).to eq(1)
  end

  # Marks the moment from which the times are measured.
  def fault_begins = @fault_at = now

  # Polls the status until it names the cause.
  def wait_cause(pattern, on: observer)
    @named = wait("the status to match #{pattern.inspect}", 120) do
      status = poll_status(on)
      status if status.text.match?(pattern)
    end
  rescue Lab::Error => e
    raise e.exception("#{e.message}; the last status was: #{@statuses.last.text}")
  end

  # Runs the command of that status's first step as root on a VM, and returns its output. A step without a command only
  # has its text.
  def run_first_step(matching:, on:)
    step = @named.first_step
    expect(step&.values&.join(' ')).to match(matching)
    return unless step['command'] && on

    # A stemcell's monit finds its configuration without an option.
    script = %(monit() { command #{Lab::BoshAgent::MONIT.join(' ')} "$@"; }\n#{step['command']})
    lab.exec(on, 'bash', '-c', script).tap { |result| expect(result).to be_ok }.out
  end

  def wait_service
    from = now
    wait('clients to be served', 120) { probe.served_since?(from) }
  end

  # Waits, and keeps polling the status, until clients are served by a member other than the writer.
  def wait_failover
    from = now
    wait("another member than #{writer} to serve", 120) do
      poll_status(observer) && probe.served_since?(from) && probe.served_by != writer
    end
  end

  # Keeps the fault for longer than any timer that could move the role, and expects that the same writer serves.
  def expect_same_writer(seconds: 25)
    poll_status(observer) while now < @fault_at + seconds
    wait_service
    expect(probe.served_by).to eq(writer)
  end

  # Prints the cell's row of the table. The status misleads while it promises service during a pause.
  def report_times(name, lasting: false)
    pauses = probe.pauses_since(@fault_at)
    misled = @statuses.select(&:promises_service?).filter_map do |status|
      pauses.find { |pause| pause.cover?(status.period) }&.then { |pause| status.period.begin - pause.begin }
    end
    seconds = ->(value) { value ? format('%.1f s', value) : '-' }
    longest = lasting ? 'until repaired' : seconds.call(pauses.map { |pause| pause.end - pause.begin }.max)
    named_after = @named && (@named.period.end - @fault_at)
    cells = [name, "pause #{longest}", "cause named after #{seconds.call(named_after)}",
             "misled for #{seconds.call(misled.max)}"]
    RSpec.configuration.reporter.message("    | #{cells.join(' | ')} |")
  end

  private

  def poll_status(member)
    from = now
    overview = JSON.parse(ctl(member, 'status', '--json').out).fetch('overview')
    sleep 1
    Status.new(from..(now - 1), overview).tap { |status| @statuses << status }
  end

  # An agent keeps its back-off in memory, and it would double from one cell to the next.
  def reset_backoffs
    log_since_start = ->(member) { log(member, Lab::LogTail::AGENT).split('agent.started').last }
    removed = lab.members.select { |member| log_since_start.call(member).include?('stall.removed') }
    removed.each { |member| lab.exec(member, 'pkill', '-KILL', '-x', 'galera-agent') }
    wait('the agents to answer') { lab.members.all? { |member| writer_status(member).any? } }
  end
end
