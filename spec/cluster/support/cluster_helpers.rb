# frozen_string_literal: true

require 'time'
require 'json'
require 'io/wait'
require 'socket'
require 'yaml'
require_relative '../../../ci/lab.d/lab'
require_relative '../../../ci/lab.d/log_tail'
require_relative 'failpoints'

# Helpers for specs that run against a lab cluster. Every wait has a timeout and a label that names the awaited event.
module ClusterSpec
  include Failpoints

  DEFAULT = Lab::OpsFiles.default.freeze
  MINIMAL = Lab::OpsFiles.minimal.freeze
  MINIMAL_WITH_PROXY = [*Lab::OpsFiles.minimal(proxy: true), File.join(__dir__, 'no-drain-delay.yml')].freeze
  MINIMAL_WITH_TLS = Lab::OpsFiles.minimal(tls: true).freeze
  # Properties of a cluster whose operator has turned the guard settings off.
  UNGUARDED = { 'mariadb.additional_my_cnf.mysqld.wsrep_mode' => '' }.freeze
  LEDGERS = {}
  # The agent requires every field of a request. `http` adds these, unless the example gives them.
  REQUEST_DEFAULTS = { '/v1/fence' => { is_coordinator: false, is_renewal: false }, '/v1/unfence' => { outcome: nil },
                       '/v1/drain-clients' => { successor: nil },
                       '/v1/maintenance' => { replace_unreadable: false } }.freeze

  # Creates a lab for the example group and always removes it afterwards. A failed example can leave the cluster in any
  # state, so the lab is rebuilt for the next one. Pass `rebuild_on_failure: false` if the group depends on its own
  # setup of the lab.
  def self.with_lab(context, name, rebuild_on_failure: true, **options)
    context.before(:context) do
      has_gate_example = self.class.descendant_filtered_examples.any? { |it| it.metadata[:gate] }
      ClusterSpec.require_default_manifest(options) if has_gate_example
      @lab = Lab.new(name)
      @lab.down
      @lab.up(**options)
      wait_peers_known
      wait_post_sync_done
    end
    context.after do |example|
      next unless rebuild_on_failure && example.exception

      keep_logs("line-#{example.metadata[:line_number]}")
      LEDGERS.delete(lab.name)
      lab.down
      lab.up(**options)
      wait_peers_known
      wait_post_sync_done
      write(0, 'after the lab was rebuilt')
    end
    # Only this hook sees failures collected by `:aggregate_failures`, or a lab that failed to start.
    context.after(:context) do
      keep_logs('end') if self.class.descendant_filtered_examples.any?(&:exception)
      @lab&.down
    end
    context.attr_reader :lab
  end

  # The gate tests what the release ships. Its labs may add jobs to the default manifest, but not take anything away.
  def self.require_default_manifest(options)
    removals = options.fetch(:ops) - Lab::OpsFiles.default('backup', 'backup-local', 'backup-binlogs', 'smoke-tests')
    return if removals.empty? && !options[:nodes]

    raise "examples tagged :gate need the default manifest, not #{removals} or nodes: #{options[:nodes].inspect}"
  end

  def wait(what, limit = 90, &block) = Lab.wait(what, limit, pause: 0.2, &block)

  def rows(instance, statement)
    result = lab.sql(instance, statement)
    raise "#{instance}: #{statement}: #{result}" unless result.ok?

    result.out.lines.map { |l| l.chomp.split("\t") }
  end

  # Turns the guard settings off, except the flags in `keep`, while the block sets up something that they refuse.
  def without_guards(members = lab.members, keep: '')
    mode = value(members.first, 'SELECT @@wsrep_mode')
    members.each { |i| rows(i, "SET GLOBAL wsrep_mode = '#{keep}'") }
    yield.tap { members.each { |i| rows(i, "SET wsrep_sync_wait = 1; SELECT 1; SET GLOBAL wsrep_mode = '#{mode}'") } }
  end

  def value(instance, statement) = rows(instance, statement).dig(0, 0)
  def wsrep(instance, name) = wsrep_status(instance, name)[name]

  # Returns the named `wsrep_` status variables. Uses a persistent connection, because specs poll them.
  def wsrep_status(instance, *names)
    wanted = names.map { |n| "'wsrep_#{n}'" }.join(', ')
    answer = lab.persistent_client(instance).query("SHOW GLOBAL STATUS WHERE Variable_name IN (#{wanted})")
    answer.to_h { |line| line.delete_prefix('wsrep_').split("\t", 2) }
  end

  SYNCED = { 'local_state_comment' => 'Synced', 'cluster_status' => 'Primary' }.freeze

  def synced?(instance, **extra)
    expected = SYNCED.merge(extra.transform_keys(&:to_s))
    wsrep_status(instance, *expected.keys) == expected
  end

  def wait_healthy(instances = lab.members, limit: 120)
    # wsrep_cluster_size includes arbitrators.
    size = instances.size + lab.instances_with_job('arbitrator').size
    with_supervisor_status_on_timeout(instances) do
      wait("#{instances.join(', ')} to be Synced in one component of #{size}", limit) do
        instances.all? { |i| synced?(i, cluster_size: size.to_s) }
      end
    end
    # Until a supervisor has seen Synced, it treats mariadbd as still starting and unable to handle SIGTERM.
    wait('the supervisors to report serving') do
      instances.all? { |i| [nil, 'serving'].include?(supervisor(i)&.fetch('phase', '')) }
    end
    # The epoch history is on disk once the member state names the current epoch.
    wait('every member to persist its epoch') do
      instances.all? { |i| member_state(i).dig('data', 'epoch_id') && member_state(i).dig('join', 'pending').nil? }
    end
  end

  # Adds each supervisor's status to the error, because a CI system may keep nothing but the failure message.
  def with_supervisor_status_on_timeout(instances)
    yield
  rescue Lab::Error => e
    statuses = instances.map do |i|
      phase_and_detail = supervisor(i)&.values_at('phase', 'detail')&.join(': ')
      "#{i}: #{phase_and_detail || 'no supervisor'}"
    end
    raise e.exception([e.message, *statuses].join("\n"))
  end

  # A member persists a peer that became Synced after it only some seconds later. Until then different rules apply to
  # the member.
  def wait_peers_known
    wait_healthy
    known_members = ->(i) { member_state(i).dig('peers', 'known_members').to_a.map { |peer| peer['name'] } }
    wait('every member to persist all its peers') do
      lab.members.all? { |i| (lab.members - known_members.call(i)).empty? }
    end
  end

  # A first deploy can finish while the last joiner still runs mariadb-upgrade.
  def wait_post_sync_done
    wait('every member to finish its post-sync steps') do
      lab.members.all? { |i| supervisor(i)&.then { |it| it['pending_post_sync'].nil? } }
    end
  end

  # A power loss before the SST is flushed can leave torn files.
  def wait_sst_flushed
    wait('all SSTs to be flushed to disk') { lab.members.none? { |i| member_state(i).dig('data', 'unsynced_sst') } }
  end

  def wait_no_differences
    wait('the agents to know of no difference') do
      lab.members.all? { |i| observation(i).dig('consistency', 'differences').to_a.empty? }
    end
  end

  # Like `wait_healthy`, for the given members while the others are down.
  def wait_healthy_among(indexes, limit: 120) = wait_healthy(indexes.map { |i| lab.vm(i).name }, limit: limit)

  def state_path(instance, name) = lab.vm(instance).path("/var/vcap/store/mariadb/galera/#{name}.json")
  def read_state(instance, name) = JSON.parse(File.read(state_path(instance, name))).fetch('content')

  def write_state(instance, name, content)
    File.write(state_path(instance, name), JSON.dump(version: 1, release: '0.9.0', content: content))
  end

  def member_state(instance)
    read_state(instance, 'member-state')
  rescue Errno::ENOENT
    {}
  end

  def grastate(instance)
    lab.exec(instance, 'cat', '/var/vcap/store/mariadb/data/grastate.dat').out.scan(/^(\w+):\s*(\S+)/).to_h
  end

  # MariaDB's error log can contain binary data.
  def log(instance, file = 'mariadb/galera-start.log')
    lab.exec(instance, 'cat', "/var/vcap/sys/log/#{file}").out.scrub
  end

  # Returns TLS handshake errors logged by Galera, the SST scripts and HAProxy. Agents log none and Galera only some;
  # those show up as a failed join instead.
  def failed_handshakes
    lab.vms.flat_map do |vm|
      failure = 'handshake (fail|error)|certificate verify|v[13] alert|invalid peer certificate|SSL_(connect|accept)'
      vm.exec('grep', '-rIiE', failure, '/var/vcap/sys/log/').out.lines.map { |line| "#{vm.name} #{line}" }
    end.reject { |line| reset_by_agent_restart?(line) }
  end

  # Returns whether a log line is about a health check that was still connecting when a deploy stopped the member's
  # agent.
  def reset_by_agent_restart?(line)
    member = line[/Server \w+\/mysql-(\d+) is DOWN.*SSL handshake failure"/, 1] or return false
    # haproxy.err.log repeats these lines of haproxy.log, without a time.
    time = line[/haproxy\.log:(\S+)/, 1] or return true
    starts = log(Integer(member), 'galera-agent/galera-agent.log').scan(/^(\S+) INFO agent\.started/).flatten
    starts.any? { |start| (Time.iso8601(start) - Time.iso8601(time)).between?(0, 20 * Lab::TIMEOUT_FACTOR) }
  end

  # The definitions of the certificate variables in deployment.yml.
  def self.certificate_variables
    manifest = YAML.load_file(File.join(RELEASE_DIR, 'templates/deployment.yml'), aliases: true)
    manifest['variables'].select { |variable| variable['type'] == 'certificate' }
  end

  # Expects mysql/1 to present the certificates of the given manifest variables.
  def expect_certificates(variables, extra = [])
    ports = [%w[galera_agent_server 9200], %w[galera_replication 4567], ['mariadb_server', '3306 -starttls mysql']]
    (ports + extra).each do |name, port|
      presented = lab.exec(0, 'sh', '-c', "openssl s_client -connect #{lab.address(1)}:#{port} </dev/null").out
      expect(presented).to include(variables[name]['certificate']), "port #{port} does not present #{name}"
    end
  end

  def agent_config(instance)
    JSON.parse(File.read(lab.vm(instance).job_file('galera-agent', 'config/galera-agent.yml')))
  end

  def credentials(instance) = agent_config(instance).values_at('username', 'password')

  # Calls the agent's API, over TLS if the agent requires it, and returns [status, body].
  def http(instance, path, method: 'GET', body: nil, auth: true, from: instance, limit: 10)
    max_time = (limit * Lab::TIMEOUT_FACTOR).to_s
    command = ['curl', '--silent', '--show-error', '--max-time', max_time, '-X', method, '-w', '\n%{http_code}']
    command += ['-u', credentials(from).join(':')] if auth
    if body
      json = body.is_a?(String) ? body : JSON.dump(REQUEST_DEFAULTS.fetch(path, {}).merge(body))
      command += ['-H', 'Content-Type: application/json', '-d', json]
    end
    result = lab.exec(from, *command, *agent_url(instance, path, from), limit: limit + 5)
    *lines, status = result.out.lines
    [status.to_i, lines.join.chomp]
  end

  # Returns curl's arguments for a path on the agent or arbitrator, with the TLS files of the member `from`.
  def agent_url(instance, path, from)
    tls = agent_config(from)['tls']
    return ["http://#{lab.address(instance)}:9200#{path}"] if tls.nil? || tls['allow_plaintext']

    dir = File.dirname(tls.fetch('certificate'))
    client = tls['client_ca'] ? %W[--cert #{dir}/client.pem --key #{dir}/client.key] : []
    [*client, '--cacert', "#{dir}/ca.pem", '--resolve', "galera-agent:9200:#{lab.address(instance)}",
     "https://galera-agent:9200#{path}"]
  end

  # Returns the agent's metrics without the labels that every sample has.
  def metrics(instance, **options)
    http(instance, '/metrics', **options).last.gsub(/deployment="[^"]+",cluster="[^"]+",member="[^"]+",?/, '')
      .gsub('{}', '')
  end

  def ctl(instance, *args, **options)
    lab.exec(instance, '/var/vcap/packages/mariadb-galera/bin/galera-ctl', *args, **options)
  end

  # Returns {} if the agent does not answer.
  def observation(instance)
    status, body = http(instance, '/v1/observation')
    status == 200 ? JSON.parse(body) : {}
  end

  def monitoring(instance) = observation(instance).fetch('monitoring', {})

  # Returns each warning as "Code: message". Several warnings can have the same code.
  def warnings
    diagnosis = JSON.parse(ctl(0, 'status', '--json').out)['diagnosis']
    diagnosis['warnings'].map { |warning| warning.values_at('code', 'message').join(': ') }
  end

  # Waits for a warning with this code whose message matches `pattern`, and returns the message.
  def wait_warning(code, pattern = //)
    wait("the warning #{code} #{pattern.source}".strip) do
      warnings.filter_map { |it| it[/\A#{code}: (.*)/m, 1] }.grep(pattern).first
    end
  end

  def supervisor(instance)
    socket = UNIXSocket.new(lab.vm(instance).path('/var/vcap/sys/run/mariadb/galera-start.sock'))
    socket.puts('{"op":"status"}')
    socket.close_write
    reply = socket.wait_readable(5 * Lab::TIMEOUT_FACTOR) ? socket.read : ''
    reply.empty? ? nil : JSON.parse(reply)
  rescue SystemCallError
    nil
  ensure
    socket&.close
  end

  def wait_phase(instance, phase, limit = 60)
    with_supervisor_status_on_timeout([instance]) do
      wait("#{instance} to be #{phase}", limit) { supervisor(instance)&.fetch('phase', nil) == phase }
    end
  end

  def errand(instance = nil) = lab.run_errand('bootstrap', instance: instance)

  # Formats the output of an errand's runs for a failure message.
  def errand_output(results) = results.map { |n, r| "#{n} (#{r.status}):\n#{r}" }.join("\n")

  # Removes gvwstate.dat, as after restoring disks from snapshots, so that PC recovery is impossible.
  def remove_saved_views(instances = lab.members)
    instances.each { |i| lab.vm(i).with_disk { |disk| FileUtils.rm_f("#{disk}/mariadb/data/gvwstate.dat") } }
  end

  # Sends SIGKILL to mariadbd on all members at once.
  def kill_all
    lab.kill_together(*lab.members)
  end

  # Kills the member and leaves it down, with the view seqno in mysql.wsrep_cluster `by` ahead of its position.
  def kill_with_view_ahead(instance, by)
    wait('all fences to be released') { lab.members.none? { |i| supervisor(i)&.dig('fence') } }
    write(0, "before the view #{SecureRandom.hex(4)}")
    expect_nothing_lost
    lab.monit(instance, 'unmonitor', 'mariadb')
    move_view = "UPDATE mysql.wsrep_cluster SET view_seqno = #{wsrep(instance, 'last_committed')} + #{by}"
    rows(instance, "SET wsrep_on = OFF, sql_log_bin = OFF; #{move_view}")
    lab.kill(instance)
  end

  # Crashes all members, removes their saved views, and waits until every restarted supervisor is waiting.
  def total_outage
    crash_all
    remove_saved_views
    start_all
    lab.members.each { |i| wait_phase(i, 'waiting') }
  end

  # Blocks one Galera port on a VM. Other traffic still passes.
  def close_group_port(instance, port = 4567)
    rules = %w[dport sport].map { |side| "add rule inet galera in tcp #{side} #{port} drop; " }.join
    table = 'add table inet galera; add chain inet galera in { type filter hook input priority 0; }; '
    expect(lab.exec(instance, 'nft', table + rules)).to be_ok
  end

  def open_group_port(instance) = lab.exec(instance, 'nft', 'delete table inet galera')

  # Returns the members that Galera has found to be ahead of their primary component.
  def reversed_history
    lab.members.select do |i|
      File.binread(lab.vm(i).vcap('sys', 'log', Lab::LogTail::SERVER)).include?('Reversing history')
    end
  end

  def with_program_wrapper(...) = lab.with_program_wrapper(...)

  # Partitions a running member from the others and waits until they form a primary component without it.
  def isolate_and_wait(instance)
    lab.isolate(instance)
    others = lab.members - [lab.vm(instance).name]
    wait("#{others.join(', ')} to form a primary component") do
      others.all? { |i| synced?(i, cluster_size: others.size.to_s) }
    end
  end

  # Takes a global read lock, so that these members receive write-sets but do not apply them until they crash. Returns
  # the threads that hold the locks; join them after the crash.
  def block_appliers(*instances)
    locks = instances.map do |i|
      Thread.new do
        lab.sql(i, 'FLUSH TABLES WITH READ LOCK; SELECT SLEEP(3600)', limit: 300)
      rescue Lab::Error
        # Expected: the VM lost power.
      end
    end
    wait("#{instances.join(', ')} to be locked") do
      instances.all? { |i| lab.sql(i, 'SHOW PROCESSLIST').out.include?('SLEEP') }
    end
    locks
  end

  # Inserts a row and records it in the ledger, which `expect_nothing_lost` checks on every member.
  def write(instance, note)
    insert = "INSERT INTO ledger.entries VALUES ('#{note}')"
    result = lab.sql(instance, insert)
    # Create the table only if it is missing: a member that crashes while applying DDL has no position.
    table =
      'CREATE DATABASE IF NOT EXISTS ledger; CREATE TABLE IF NOT EXISTS ledger.entries (note VARCHAR(80) PRIMARY KEY)'
    result = lab.sql(instance, "#{table}; #{insert}") if result.err.match?(/ERROR (1049|1146)/)
    raise "not acknowledged: #{note}: #{result}" unless result.ok?

    ledger << note
  end

  # Inserts rows continuously on this instance while the block runs, or until the connection fails. Adds the
  # acknowledged rows to the ledger and returns their number.
  def under_load(instance)
    write(instance, "load starts #{SecureRandom.hex(4)}")
    name, acknowledged, stopping = SecureRandom.hex(4), [], false
    client = Lab::PersistentClient.new(lab.vm(instance), Lab::SOCKET_CLIENT)
    writer = Thread.new do
      until stopping
        note = "#{name} #{acknowledged.size}"
        client.query_once("INSERT INTO ledger.entries VALUES ('#{note}')") or break
        acknowledged << note
        sleep 0.01
      end
    end
    wait('the first 20 writes') { acknowledged.size > 20 }
    yield
    stopping = true
    writer.join
    ledger.concat(acknowledged)
    acknowledged.size
  ensure
    stopping = true
    writer&.join
    client&.close
  end

  # Kills mariadbd on all members and keeps monit from restarting the supervisors.
  def crash_all
    lab.members.each { |i| lab.monit(i, 'unmonitor', 'mariadb') }
    kill_all
    wait('mariadbd to exit on all members') { lab.members.none? { |i| lab.mariadbd(i) } }
    wait('the supervisors to exit') { lab.members.none? { |i| supervisor(i) } }
  end

  # Suspends the agent until `resume_agent`. Its watchdog is suspended too, or it would have the agent restarted.
  def suspend_agent(instance) = lab.exec(instance, 'pkill', '-STOP', '-x', 'galera-(agent|watchdog)')
  def resume_agent(instance) = lab.exec(instance, 'pkill', '-CONT', '-x', 'galera-(agent|watchdog)')

  def start_all(instances = lab.members) = instances.each { |i| lab.monit(i, 'start', 'mariadb') }

  # Returns the mode of each mariadbd start on these members while the block runs.
  def start_modes_during(instances = lab.members)
    modes = -> { instances.to_h { |i| [i, log(i).scan(/mariadbd\.started .*mode=(\S+)/).flatten] } }
    before = modes.call
    yield
    modes.call.flat_map { |i, all| all.drop(before[i].size) }
  end

  # Expects that each member starts exactly once: one bootstraps, and the others join it. The block recovers the cluster
  # and returns the start modes.
  #
  # One defect of Galera costs another start: a donor that has received the last view in its own IST ends the IST that
  # it sends at an earlier view, and the joiner rejects that.
  def expect_one_bootstrap
    logs = lab.members.map { |i| Lab::LogTail.new(lab.vm(i), Lab::LogTail::SUPERVISOR) }
    modes = yield
    short_ists = logs.sum { |it| it.read.scan(/mariadbd\.stopping .*IST didn't contain all write sets/).size }
    expect(modes).to match_array(['Bootstrap'] + ['Join'] * (lab.members.size - 1 + short_ists))
    expect_nothing_lost
  end

  # Crashes all members and removes their saved views. All positions stay known, so a bootstrap must follow.
  def crash_and_bootstrap
    expect_one_bootstrap do
      crash_all
      remove_saved_views
      yield if block_given?
      start_modes_during do
        start_all
        wait_healthy
      end
    end
  end

  # Heals the network and starts all members, so that the next example finds a healthy cluster.
  def reset_cluster
    lab.heal
    lab.power_on(*lab.instances)
    lab.members.each { |i| lab.monit(i, 'start', 'galera-agent') }
    start_all
    wait_healthy(limit: 200)
  end

  # Waits until the supervisor's status detail, which says what it waits for and why, matches `pattern`.
  def wait_detail(instance, pattern, limit = 60)
    with_supervisor_status_on_timeout([instance]) do
      wait("the status of #{instance} to match #{pattern.inspect}", limit) do
        supervisor(instance)&.fetch('detail', '')&.match?(pattern)
      end
    end
  end

  # Returns the size of the member's persisted last view, or nil if the supervisor has not seen the member catch up in
  # that view.
  def persisted_view_size(instance)
    view, checkpoint = member_state(instance)['last_view'].to_h.values_at('view', 'apply_checkpoint')
    view['members'].size if view && checkpoint && checkpoint['view'] == view.slice('representative', 'seq')
  end

  def epoch_history(instance)
    member_state(instance)['epoch_history'].map { |epoch| [epoch['bootstrapped_member'], epoch['proof'][/\w+/]] }
  end

  def data_path(_instance, *file) = File.join('/var/vcap/store/mariadb/data', *file)
  def upgrade_info_file = data_path(nil, lab.series.name == '10.11' ? 'mysql_upgrade_info' : 'mariadb_upgrade_info')
  def remove_data_files(instance, *files) = lab.exec(instance, 'rm', '-rf', *files.map { |f| data_path(instance, f) })

  # All rows acknowledged in this lab so far.
  def ledger = (LEDGERS[lab.name] ||= [])

  def expect_nothing_lost(instances = lab.members)
    # Copy the ledger, because a client may still be writing.
    acknowledged = ledger.dup
    instances.each do |i|
      found = rows(i, 'SET SESSION wsrep_sync_wait=1; SELECT note FROM ledger.entries').flatten
      expect(acknowledged - found).to eq([]), "lost on #{i}"
    end
  end

  def keep_logs(part)
    target = File.join(RELEASE_DIR, 'target', 'lab-logs', lab.name, part)
    lab.vms.each do |v|
      FileUtils.mkdir_p(File.join(target, v.name.tr('/', '-')))
      FileUtils.cp_r(Dir[v.vcap('sys', 'log', '*')], File.join(target, v.name.tr('/', '-')))
    end
    warn "logs of the failed lab: #{target}"
  end
end

RSpec.configure { |c| c.include ClusterSpec, type: :cluster }
