# frozen_string_literal: true

require 'json'
require 'io/wait'
require 'socket'
require_relative '../../ci/lab.d/lab'

# What cluster specs say to a lab, and how they wait: for events, with a bound, naming what they wait for.
module ClusterSpec
  SMALL = [File.join(RELEASE_DIR, 'templates/ops/small-footprint.yml')].freeze
  RSYNC = [File.join(RELEASE_DIR, 'templates/ops/rsync-sst.yml')].freeze
  LEDGERS = {}
  TLS = [File.join(RELEASE_DIR, 'templates/ops/tls.yml')].freeze

  # A lab that is removed whatever happens. An example that fails may leave anything behind, so the next one gets a new lab. Not
  # where the file has made something in the first one that it needs (`anew: false`).
  def self.with_lab(context, name, anew: true, **options)
    context.before(:context) do
      @lab = Lab.new(name)
      @lab.down
      @lab.up(**options)
      wait_acquainted
    end
    context.after do |example|
      next unless anew && example.exception
      keep_logs("line-#{example.metadata[:line_number]}")
      LEDGERS.delete(lab.name)
      lab.down
      lab.up(**options)
      wait_acquainted
      write(0, 'in a lab of its own')
    end
    # No other hook is told of what `:aggregate_failures` gathers, nor of a lab that did not come up.
    context.after(:context) do
      keep_logs('end') if self.class.descendant_filtered_examples.any?(&:exception)
      @lab&.down
    end
    context.attr_reader :lab
  end

  def wait(what, limit = 90, &block) = LabParts.wait(what, limit, pause: 0.2, &block)

  def rows(instance, statement)
    result = lab.sql(instance, statement)
    raise "#{instance}: #{statement}: #{result}" unless result.ok?
    result.out.lines.map { |l| l.chomp.split("\t") }
  end

  def value(instance, statement) = rows(instance, statement).dig(0, 0)
  def wsrep(instance, name) = wsrep_status(instance, name)[name]

  # Galera's status variables of these names. Specs wait by looking at them.
  def wsrep_status(instance, *names)
    wanted = names.map { |n| "'wsrep_#{n}'" }.join(', ')
    answer = lab.standing(instance).ask("SHOW GLOBAL STATUS WHERE Variable_name IN (#{wanted})")
    answer.to_h { |line| line.delete_prefix('wsrep_').split("\t", 2) }
  end

  SYNCED = { 'local_state_comment' => 'Synced', 'cluster_status' => 'Primary' }.freeze

  def synced?(instance, **further)
    looks = SYNCED.merge(further.transform_keys(&:to_s))
    wsrep_status(instance, *looks.keys) == looks
  end

  def wait_healthy(instances = lab.members, limit: 120)
    # Galera counts arbitrators too.
    size = instances.size + lab.having('arbitrator').size
    wait("#{instances.join(', ')} to be Synced in one component of #{size}", limit) do
      instances.all? { |i| synced?(i, cluster_size: size.to_s) }
    end
    # Where one runs it has seen that too: until then it takes the server for one that hears no SIGTERM.
    wait('supervisors to have seen that') { instances.all? { |i| [nil, 'serving'].include?(supervisor(i)&.fetch('phase', '')) } }
    # The lineage is on disk once the supervisor remembers this history.
    wait('lineage on every member') { instances.all? { |i| memory(i)['incarnation'] && memory(i)['joining'].nil? } }
  end

  # A member that was Synced before another one remembers that one some seconds later. Until then other rules apply to it.
  def wait_acquainted
    wait_healthy
    wait('all to remember each other') { lab.members.all? { |i| (lab.members - memory(i)['company'].to_a.map { |it| it['name'] }).empty? } }
  end

  # A power loss before that may tear a full copy.
  def wait_on_disk = wait('all copies to be on disk') { lab.members.none? { |i| memory(i)['copied'] } }

  # Some of the members, where the others are off.
  def wait_healthy_among(of, limit: 120) = wait_healthy(of.map { |i| lab.vm(i).name }, limit: limit)

  def memory(instance)
    JSON.parse(File.read(lab.vm(instance).path('/var/vcap/store/mariadb/galera/memory.json')))['content']
  rescue Errno::ENOENT
    {}
  end

  def grastate(instance)
    lab.exec(instance, 'cat', '/var/vcap/store/mariadb/data/grastate.dat').out.scan(/^(\w+):\s*(\S+)/).to_h
  end

  def log(instance, file = 'mariadb/galera-start.log') = lab.exec(instance, 'cat', "/var/vcap/sys/log/#{file}").out

  # Lines of Galera, of the scripts of transfers and of HAProxy. An agent logs none, and Galera not all: a join that fails tells of those.
  def failed_handshakes
    lab.vms.flat_map do |vm|
      vm.exec('grep', '-rIiE', 'handshake (fail|error)|certificate verify|v[13] alert|invalid peer certificate|SSL_(connect|accept)', '/var/vcap/sys/log/').out.lines.map { |line| "#{vm.name} #{line}" }
    end
  end

  # That mysql/1 shows the certificates of these variables of tls.yml.
  def expect_shown(variables, further = [])
    [%w[galera_agent_server 9200], %w[galera_replication 4567], ['mariadb_server', '3306 -starttls mysql'], *further].each do |name, port|
      shown = lab.exec(0, 'sh', '-c', "openssl s_client -connect #{lab.address(1)}:#{port} </dev/null").out
      expect(shown).to include(variables[name]['certificate']), "port #{port} does not show #{name}"
    end
  end

  # The agent's password lies in a file that only the VM's root and vcap read.
  def credentials(instance)
    config = JSON.parse(lab.exec(instance, 'cat', '/var/vcap/jobs/galera-agent/config/galera-agent.yml').out)
    [config['username'], config['password']]
  end

  # => [status, body]
  def http(instance, path, method: 'GET', body: nil, auth: true, from: instance, limit: 10)
    command = ['curl', '--silent', '--show-error', '--max-time', (limit * LabParts::PATIENCE).to_s, '-X', method, '-w', '\n%{http_code}']
    command += ['-u', credentials(from).join(':')] if auth
    command += ['-H', 'Content-Type: application/json', '-d', body.is_a?(String) ? body : JSON.dump(body)] if body
    result = lab.exec(from, *command, "http://#{lab.address(instance)}:9200#{path}", limit: limit + 5)
    *lines, status = result.out.lines
    [status.to_i, lines.join.chomp]
  end

  def ctl(instance, *words, **options) = lab.exec(instance, '/var/vcap/packages/mariadb-galera/bin/galera-ctl', *words, **options)
  # Empty where the agent does not answer, or not yet.
  def observation(instance) = http(instance, '/v1/observation').then { |status, body| status == 200 ? JSON.parse(body) : {} }

  # Its sentence, once it is given.
  def warned(code)
    wait("the warning #{code}") { JSON.parse(ctl(0, 'status', '--json').out).dig('diagnosis', 'warnings').find { |w| w['code'] == code } }['sentence']
  end

  def supervisor(instance)
    socket = UNIXSocket.new(lab.vm(instance).path('/var/vcap/sys/run/mariadb/galera-start.sock'))
    socket.puts('{"op":"status"}')
    socket.close_write
    reply = socket.wait_readable(5 * LabParts::PATIENCE) ? socket.read : ''
    reply.empty? ? nil : JSON.parse(reply)
  rescue SystemCallError
    nil
  ensure
    socket&.close
  end

  def wait_phase(instance, phase, limit = 60)
    wait("#{instance} to be #{phase} (#{supervisor(instance)&.fetch('detail', nil)})", limit) { supervisor(instance)&.fetch('phase', nil) == phase }
  end

  def errand(instance = nil) = lab.run_errand('bootstrap', instance: instance)

  # The runs' outputs, where an expectation fails.
  def told(results) = results.map { |n, r| "#{n} (#{r.status}):\n#{r}" }.join("\n")

  # Galera forgets its view, as after a restore of disks from snapshots; no saved view can bring it back.
  def forget_views(instances = lab.members)
    instances.each { |i| lab.exec(i, 'rm', '-f', '/var/vcap/store/mariadb/data/gvwstate.dat') }
  end

  # kill -9 everywhere at the same moment.
  def kill_all
    lab.members.map { |i| Thread.new { lab.exec(i, 'pkill', '-KILL', '-x', 'mariadbd') } }.each(&:join)
  end

  # Leaves it down, with a view in its own tables that is so far beyond its position.
  def kill_with_view_ahead(instance, by)
    wait('nobody to be held any more') { lab.members.none? { |i| supervisor(i)&.dig('hold') } }
    write(0, "before the view #{SecureRandom.hex(4)}")
    expect_nothing_lost
    lab.monit(instance, 'unmonitor', 'mariadb')
    rows(instance, "SET wsrep_on = OFF; UPDATE mysql.wsrep_cluster SET view_seqno = #{wsrep(instance, 'last_committed')} + #{by}")
    lab.kill(instance)
  end

  # All killed, views gone, every supervisor back and waiting.
  def total_outage
    all_down
    forget_views
    start_all
    lab.members.each { |i| wait_phase(i, 'waiting') }
  end

  # Galera's port is closed on a VM, and everything else goes on.
  def close_group_port(instance, port = 4567)
    rules = %w[dport sport].map { |side| "add rule inet galera in tcp #{side} #{port} drop; " }.join
    table = 'add table inet galera; add chain inet galera in { type filter hook input priority 0; }; '
    expect(lab.exec(instance, 'nft', table + rules)).to be_ok
  end

  def open_group_port(instance) = lab.exec(instance, 'nft', 'delete table inet galera')

  # mysql/0 and mysql/1 lose power, and are started again. Whoever was cut off is heard before they hear each other, which the block
  # tells.
  def lose_power_and_hear_late(&heard)
    lab.power_off(0, 1)
    lab.power_on(1)
    close_group_port(1)
    lab.power_on(0)
    wait('both to be started') { [0, 1].all? { |i| lab.mariadbd(i) } }
    lab.heal
    wait('the one that was cut off to be heard', &heard)
  ensure
    open_group_port(1)
  end

  # On this VM these commands are run before this program of MariaDB's, whenever that is started in the block.
  def before_program(instance, name, commands)
    program = lab.series.program(name)
    folder = "/tmp/#{SecureRandom.hex(4)}"
    itself = "#{folder}/#{name}"
    script = "#!/bin/bash\n#{commands}\nexec -a \"$0\" #{itself} \"$@\"\n"
    # The scripts of transfers look for what they share beside themselves.
    mounts = "mkdir #{folder}; cd #{folder}; ln -s #{lab.series.program('wsrep_sst_common')}; cat >before; chmod 755 . before; touch #{itself}; " \
             "mount --bind #{program} #{itself}; mount --bind before #{program}"
    expect(lab.exec(instance, 'sh', '-ec', mounts, stdin: script)).to be_ok
    yield
  ensure
    lab.exec(instance, 'umount', '--lazy', program)
  end

  # mariadb-backup stands still on this VM while the block runs, from when its log has said this.
  def while_copy_stands(instance, log, said)
    expect(lab.exec(instance, 'sh', '-c', 'until grep -qsF "$0" "$1"; do sleep 0.1; done; pkill -STOP -x mariadb-backup', said, log)).to be_ok
    yield
  ensure
    lab.exec(instance, 'pkill', '-CONT', '-x', 'mariadb-backup')
  end

  # The others go on without it, and it lives.
  def cut_off(instance)
    lab.cut(instance)
    others = lab.members - [lab.vm(instance).name]
    wait("#{others.join(', ')} to go on alone") { others.all? { |i| synced?(i, cluster_size: others.size.to_s) } }
  end

  # These receive what is committed, and do not apply it, until they die: whoever waits for that joins the threads.
  def lag(*instances)
    locks = instances.map do |i|
      Thread.new do
        lab.sql(i, 'FLUSH TABLES WITH READ LOCK; SELECT SLEEP(60)', limit: 90)
      rescue LabParts::Failed
        # its VM lost power, as it should
      end
    end
    wait("#{instances.join(', ')} to be locked") { instances.all? { |i| lab.sql(i, 'SHOW PROCESSLIST').out.include?('SLEEP') } }
    locks
  end

  # Acknowledged writes, to be found again on every member.
  def write(instance, note)
    insert = "INSERT INTO ledger.entries VALUES ('#{note}')"
    result = lab.sql(instance, insert)
    # Only where it is missing: a member that dies while it applies a DDL has no position.
    table = 'CREATE DATABASE IF NOT EXISTS ledger; CREATE TABLE IF NOT EXISTS ledger.entries (note VARCHAR(80) PRIMARY KEY)'
    result = lab.sql(instance, "#{table}; #{insert}") if result.err.match?(/ERROR (1049|1146)/)
    raise "not acknowledged: #{note}: #{result}" unless result.ok?
    ledger << note
  end

  # A client that writes one row after the other on this instance, until it or the instance dies, while the
  # block runs. Whatever was acknowledged is in the ledger then.
  def under_load(instance)
    write(instance, "load begins #{SecureRandom.hex(4)}")
    name, acknowledged, stopping = SecureRandom.hex(4), [], false
    client = LabParts::StandingClient.new(lab.vm(instance), Lab::CLIENT)
    writer = Thread.new do
      until stopping
        note = "#{name} #{acknowledged.size}"
        client.ask_once("INSERT INTO ledger.entries VALUES ('#{note}')") or break
        acknowledged << note
        sleep 0.01
      end
    end
    wait('the load to be under way') { acknowledged.size > 20 }
    yield
    stopping = true
    writer.join
    ledger.concat(acknowledged)
    acknowledged.size
  ensure
    stopping = true
    writer&.join
    client&.hang_up
  end

  # Every mariadbd killed, every supervisor down and not restarted.
  def all_down
    lab.members.each { |i| lab.monit(i, 'unmonitor', 'mariadb') }
    kill_all
    wait('mariadbd to be gone everywhere') { lab.members.none? { |i| lab.mariadbd(i) } }
    wait('supervisors to be gone') { lab.members.none? { |i| supervisor(i) } }
  end

  def start_all(instances = lab.members) = instances.each { |i| lab.monit(i, 'start', 'mariadb') }

  # How mariadbd is started on these members meanwhile.
  def modes_of_starts(instances = lab.members)
    modes = -> { instances.to_h { |i| [i, log(i).scan(/mariadbd\.started .*mode=(\S+)/).flatten] } }
    before = modes.call
    yield
    modes.call.flat_map { |i, all| all.drop(before[i].size) }
  end

  # The block recovers the cluster, and tells how members were started: each once, with a view that was made for them. Where they do
  # not find each other in time, one begins alone: once that may be for want of processors. Tells how often it was tried.
  def in_one_view
    seen = []
    until seen.last == ['RestoreView'] * lab.members.size
      expect(seen.size).to be < 2, seen.inspect
      break if seen.size == 2 # where failures are gathered
      seen << yield
    end
    expect_nothing_lost
    seen.size
  end

  # All positions are known, and no saved view is left.
  def begin_in_one_view
    in_one_view do
      all_down
      forget_views
      yield if block_given?
      modes_of_starts do
        start_all
        wait_healthy
      end
    end
  end

  # Whatever an example left behind, the next one begins with all members up.
  def put_right
    lab.heal
    lab.power_on(*lab.instances)
    lab.members.each { |i| lab.monit(i, 'start', 'galera-agent') }
    start_all
    wait_healthy(limit: 200)
  end

  # Members that wait say for whom and why.
  def wait_saying(instance, words, limit = 60)
    wait("#{instance} to say #{words.inspect} (#{supervisor(instance)&.fetch('detail', nil)})", limit) { supervisor(instance)&.fetch('detail', '')&.match?(words) }
  end

  # How many members the view has in which the member's supervisor saw it settled.
  def remembers_view_of(instance)
    view, caught_up = memory(instance).values_at('last_view', 'caught_up')
    view['members'].size if view && caught_up && caught_up['view'] == view.slice('representative', 'seq')
  end

  def lineage(instance) = memory(instance)['lineage'].map { |i| [i['by'], i['proof'][/\w+/]] }
  def data(instance, *file) = File.join('/var/vcap/store/mariadb/data', *file)
  def upgrade_note = data(nil, lab.series.name == '10.11' ? 'mysql_upgrade_info' : 'mariadb_upgrade_info')
  def remove(instance, *files) = lab.exec(instance, 'rm', '-rf', *files.map { |f| data(instance, f) })

  # Everything that was ever acknowledged in this lab.
  def ledger = (LEDGERS[lab.name] ||= [])

  def expect_nothing_lost(instances = lab.members)
    # A client may be writing on.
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
