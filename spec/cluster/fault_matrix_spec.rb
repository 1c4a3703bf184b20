# frozen_string_literal: true

require_relative '../../ci/lab.d/stalls'
require_relative 'support/fault_cell'
require_relative 'support/guide_page'

# Takes each resource away from a member or a proxy. `docs/development/testing.md` explains the cells and their times.
RSpec.describe 'the fault matrix', type: :cluster do
  include FaultCell
  include WriterHelpers
  ClusterSpec.with_lab(self, 'matrix', ops: ClusterSpec::DEFAULT, disk: 1024, properties: FaultCell::PROPERTIES)

  after { stop_clients }

  # Defines a cell. `fault` runs in the example, and calls its argument while the fault is in place. Most faults are in
  # Lab::ResourceFaults. The members `writer`, `standby` and `observer`, which is the other standby, are chosen before.
  #
  # - `outcome`: :failover, :same_writer, :service (from any member), or :outage, which awaits nothing.
  # - `cause`: what the status must say, on the VM `seen_from`. nil if the status cannot tell.
  # - `step`: what the first step of that status must say. Its command runs on the VM `step_on`. It must either print
  #   `shows` or, with `cures`, make the cluster healthy although the fault is not removed.
  # - `read_only`: whether clients may get error 1290.
  def self.cell(name, outcome:, cause:, seen_from: :observer, step: nil, step_on: :writer, shows: //, cures: false,
                read_only: false, &fault)
    it name, caller: caller do
      begin_cell
      while_in_place = lambda do
        fault_begins
        wait_cause(cause, on: send(seen_from)) if cause
        output = run_first_step(matching: step, on: send(step_on)) if step && !cures
        expect(output.to_s).to match(shows)
        wait_outcome(outcome)
        report_times(name, lasting: outcome == :outage)
        apply_cure(step, step_on) if cures
      end
      instance_exec(while_in_place, &fault)
      raise 'the fault did not call its argument' unless @fault_at

      end_cell(may_be_read_only: read_only)
    end
  end

  def wait_outcome(outcome)
    case outcome
    when :failover then wait_failover
    when :same_writer then expect_same_writer
    when :service then wait_service
    when :outage then nil
    else raise ArgumentError, "unknown outcome #{outcome}"
    end
  end

  def apply_cure(step, step_on)
    Array(send(step_on)).each { |member| run_first_step(matching: step, on: member) }
    wait('the step to make the cluster healthy', 180) { ctl(observer, 'status').ok? }
  end

  def members = lab.members

  # For a step whose command needs a real director, or is meant for another situation.
  def nowhere = nil

  # Rewrites a row of 1 MB until the cluster refuses, or `times` times. Each time adds 2 MB to the binary logs and the
  # gcache.
  def rewrite_wide_row(times)
    session = connect('proxy/0')
    session.query(
      "CREATE TABLE IF NOT EXISTS ledger.wide (id INT PRIMARY KEY, v LONGBLOB) IGNORE SELECT 1 AS id, '' AS v"
    )
    times.times { |n| session.query("UPDATE ledger.wide SET v = REPEAT('#{n % 10}', 1000000)") && sleep(0.2) }
  rescue Lab::Connection::Lost
    nil
  end

  def crashes = members.sum { |member| log(member).scan('mariadbd.crashed').size }

  describe 'the persistent disk' do
    cell 'other files fill the disk of the writer', outcome: :failover, cause: /disk is full: .*other files/,
                                                    step: /remove large files/, shows: /filler/,
         read_only: true do |checks|
      faults.little_space([writer], free_mib: 20, file: '/var/vcap/store/filler', &checks)
    end

    cell 'data fills all disks', outcome: :outage, cause: /WritesStalled.*disk is full: .*; data/,
                                 step: /larger persistent disks/, shows: /persistent_disk/, read_only: true do |checks|
      faults.little_space(members, free_mib: 20, &checks)
    end

    # The supervisor purges one file every five seconds, and only until the member has left.
    cell 'binary logs fill the disk of a standby', outcome: :same_writer,
         cause: /disk is full: .*binary logs.*has left/,
                                                   step: /PURGE BINARY LOGS/, step_on: :standby, cures: true do |checks|
      15.times do
        rewrite_wide_row(4)
        rows(standby, 'FLUSH LOCAL BINARY LOGS')
      end
      faults.little_space([standby], free_mib: 140, &checks)
    end

    cell 'binary logs fill all disks', outcome: :service, cause: nil, read_only: true do |checks|
      rewrite_wide_row(60)
      faults.little_space(members, free_mib: 140) do
        wait('the disks to be full') { members.all? { |member| disk_full?(member) } }
        checks.call
        wait('the supervisors to purge enough', 120) { members.none? { |member| disk_full?(member) } }
      end
    end

    cell 'writes outrun the gcache on disks that are nearly full', outcome: :service, cause: nil,
         read_only: true do |checks|
      faults.little_space(members, free_mib: 240) do
        expect { rewrite_wide_row(100) }.not_to(change { crashes })
        checks.call
      end
    end

    cell 'temporary tables fill the disk of the writer', outcome: :failover, cause: /disk is full: .*temporary tables/,
                                                         step: /restarts automatically/, step_on: :nowhere,
         read_only: true do |checks|
      faults.little_space([writer], free_mib: 260) do
        report = connect('proxy/0').tap do |it|
          it.query('CREATE TEMPORARY TABLE ledger.report (id SERIAL PRIMARY KEY, v LONGBLOB)')
        end
        # The default step of 64 MiB can exceed what is left of this small disk, which only fails the statement.
        rows(writer, 'SET GLOBAL innodb_autoextend_increment = 8')
        until disk_full?(writer)
          report.query("INSERT INTO ledger.report (v) SELECT REPEAT('x', 500000) FROM ledger.seq_1_to_8") && sleep(0.3)
        end
        report.close
        checks.call
        wait('the member to restart and return', 180) { ctl(observer, 'status').ok? }
      end
    end

    cell 'undo logs fill the disk of a standby', outcome: :same_writer, cause: /disk is full: .*undo logs/,
         step: /oldest transaction/, step_on: :standby do |checks|
      rows(writer, 'CREATE OR REPLACE TABLE ledger.undone (id INT PRIMARY KEY, v BLOB) ' \
                   "SELECT seq AS id, '' AS v FROM ledger.seq_1_to_100")
      report = connect(standby).tap { |it| it.query('BEGIN', 'SELECT COUNT(*) FROM ledger.entries') }
      100.times do |n|
        rows(writer, "SET binlog_row_image = MINIMAL; UPDATE ledger.undone SET v = REPEAT('#{n % 10}', 7000)")
        sleep 0.3
      end
      # The status spares a transaction that was younger at the agent's last measurement.
      wait('the agent to see an old transaction') do
        monitoring(standby).dig('host', 'disk_usage', 'oldest_transaction', 'age_secs').to_i >= 30
      end
      faults.little_space([standby], free_mib: 20, &checks)
      expect { report.query('SELECT 1') }.to raise_error(Lab::Connection::Lost)
    end

    def disk_full?(member) = log(member).scan(/disk_reserve\.(released|allocated)/).last == ['released']

    cell 'the disk of the writer has no inodes', outcome: :failover, cause: /No space left on device/,
                                                 step: /df -i/, shows: %r{ 0 +100% /var/vcap/store} do |checks|
      faults.no_inodes(writer, &checks)
    end

    cell 'the disk of the writer hangs', outcome: :failover, cause: /has been hanging/,
         step: /repair the storage/ do |checks|
      Lab::Stalls.new(lab).hung_disk(writer, &checks)
    end

    cell 'the file system of the writer fails, and then a standby crashes', outcome: :failover,
         cause: %r{Input/output error} do |checks|
      # Afterwards, each member has maintenance records to read.
      expect([ctl(writer, 'maintenance', 'on', '--reason', 'once'), ctl(writer, 'maintenance', 'off')]).to all(be_ok)
      faults.failed_file_system(writer) do
        checks.call
        lab.kill(standby)
        wait_service
      end
    end

    # Covers: S19
    cell 'the disk of a standby hangs', outcome: :service, cause: /has been hanging.*has left/,
         step: /repair the storage/, step_on: :standby do |checks|
      expect { Lab::Stalls.new(lab).hung_disk(standby, &checks) }.not_to(change { lab.mariadbd(standby) })
    end
  end

  describe 'the ephemeral disk' do
    full = { cause: %r{mariadb/tmp: a test write failed: No space left}, step: /free space/ }

    cell 'the temporary directory of the writer is full', outcome: :failover,
         shows: %r{100% /var/vcap/data/mariadb/tmp}, **full do |checks|
      faults.full_tmp_dir([writer], &checks)
    end

    cell 'the temporary directory of the writer has no inodes', outcome: :failover,
         shows: %r{100% /var/vcap/data/mariadb/tmp}, **full do |checks|
      faults.tmp_dir_without_inodes([writer], &checks)
    end

    # Covers: T13
    cell 'all temporary directories are full', outcome: :outage, **full do |checks|
      faults.full_tmp_dir(members) do
        checks.call
        wait('every member to pass its health check as the last resort') do
          members.all? { |member| http(member, '/', auth: false) == [200, 'disk-fault'] }
        end
        expect(proxies.map { |proxy| served_by(proxy) }).to all(eq(writer))
      end
    end

    cell 'a sort fills the temporary directory of the writer', outcome: :same_writer, cause: nil do |checks|
      faults.small_tmp_dir([writer]) do
        sort = "SELECT COUNT(DISTINCT CONCAT(seq, REPEAT('x', 2000))) FROM ledger.seq_1_to_100000"
        expect { connect('proxy/0').query(sort) }.to raise_error(Lab::Connection::Lost, /ERROR (3|126|1021|1114)\z/)
        checks.call
      end
    end

    cell 'logs fill the ephemeral disk of the writer', outcome: :failover, shows: %r{100% /var/vcap/sys/log},
         **full do |checks|
      faults.small_ephemeral_disk(writer) do
        wait('the role to return') { ctl(observer, 'switchover', writer).ok? }
        faults.full_tmpfs(writer, Lab::ResourceFaults::LOG_DIR, &checks)
      end
    end

    cell 'the run directory of the next writer is full, and the writer crashes', outcome: :failover,
         cause: nil do |checks|
      faults.full_tmpfs(observer, Lab::ResourceFaults::RUN_DIR) do
        lab.kill(writer)
        checks.call
      end
    end
  end

  describe 'file descriptors and memory' do
    cell 'the server of the writer has no file descriptors', outcome: :failover, cause: /logins have been hanging/,
                                                             step: /mariadb.err.log/,
         shows: /Too many open files/ do |checks|
      faults.no_file_descriptors(writer, 'mariadbd', &checks)
    end

    cell 'the agent of the writer has no file descriptors', outcome: :service, cause: /agent is not responding/,
                                                            step: /monit restart galera-agent/, cures: true do |checks|
      faults.no_file_descriptors(writer, 'galera-agent', &checks)
    end

    cell 'the server of the writer has no memory', outcome: :service, cause: nil do |checks|
      faults.no_memory(writer) do
        expect { connect('proxy/0').query("SELECT MD5(REPEAT('x', 200000000))") }.to raise_error(Lab::Connection::Lost)
        checks.call
      end
    end
  end

  describe 'connections' do
    unreached = { cause: /new connections do not reach the writer/, step: /firewall/ }

    cell 'the writer accepts no new connections', outcome: :failover, **unreached do |checks|
      faults.no_new_connections(writer) do
        # Otherwise a standby could hear of the handover over a connection that it has kept.
        [observer, standby].each { |member| lab.exec(member, 'ss', '--kill', "dst #{lab.address(writer)}:9200") }
        checks.call
        # Longer than the back-off. The former writer could not receive an IST.
        expect { sleep 20 }.not_to(change { wsrep(observer, 'cluster_conf_id') })
      end
    end

    cell 'the writer accepts no new connections, and a standby is stopped', outcome: :outage,
         cause: /stays in the cluster because .*quorum/,
                                                                            seen_from: :writer,
         step: /firewall/ do |checks|
      lab.stop(standby)
      faults.no_new_connections(writer) do
        lab.exec(observer, 'ss', '--kill', "dst #{lab.address(writer)}:9200")
        checks.call
        wait('the writer to be open again') { writer_status(writer)['phase'] == 'open' }
      end
    ensure
      lab.start(standby)
    end

    # Covers: S9
    cell 'clients take all connections of the writer', outcome: :outage, cause: /too many connections/,
                                                       step: /stop the client/,
         shows: /## TooManyConnections/ do |checks|
      leak = Thread.new { loop { connect(writer) rescue sleep(0.02) } }
      checks.call
      expect(writer_status(writer)['phase']).to eq('open')
    ensure
      leak&.kill&.join
      @sessions.each(&:close)
    end

    cell('port 3306 of the writer is blocked', outcome: :failover, **unreached) do |checks|
      faults.blocked_port(writer, 3306, &checks)
    end

    cell 'port 9200 of the writer is blocked', outcome: :failover, cause: /agent is not responding/, step: /port 9200/,
         step_on: :nowhere, read_only: true do |checks|
      lab.close_port(writer, 9200)
      checks.call
    ensure
      lab.heal
    end

    cell 'port 4567 of the writer is blocked', outcome: :failover, cause: /partitioned from the primary/,
         step: /port 4567/ do |checks|
      faults.blocked_port(writer, 4567, &checks)
    end

    cell 'port 4568 of a member that needs an IST is blocked', outcome: :same_writer, cause: /port 4568/ do |checks|
      lab.stop(standby)
      faults.blocked_port(standby, 4568) do
        lab.start(standby, await: false)
        checks.call
      end
      run_first_step(matching: /monit restart mariadb/, on: standby)
    end

    cell 'port 4444 of a member that needs an SST is blocked', outcome: :same_writer, cause: /port 4444 timed out/,
         step: /find the cause/, step_on: :observer do |checks|
      faults.blocked_port(standby, 4444) do
        lab.recreate(standby, drain: true, lose_disk: true, await: false)
        checks.call
      end
    end

    cell 'the link of a standby flaps', outcome: :same_writer, cause: /link keeps failing/,
         step: /repair the network/ do |checks|
      faults.flapping_link(standby) do
        checks.call
        expect { sleep 20 }.not_to(change { wsrep(writer, 'cluster_conf_id') })
      end
      # The member returns before its delay has passed, because the writer would otherwise stay without quorum.
      lab.kill(observer)
      wait_service
    end

    cell 'DNS is down, and the writer crashes', outcome: :failover, cause: /DNS does not resolve/, step: /bosh-dns/,
         step_on: :nowhere do |checks|
      faults.no_dns do
        lab.kill(writer)
        checks.call
      end
    end

    cell 'the VM of a proxy is lost while its clients hold locks', outcome: :service, cause: nil do |checks|
      idle, busy = Array.new(2) { connect('proxy/1') }
      idle.query("DO GET_LOCK('idle', 0)")
      busy.query('BEGIN', 'SELECT id FROM ledger.shared FOR UPDATE')
      statement = Thread.new { busy.query('SELECT SLEEP(2)') rescue Lab::Connection::Lost }
      wait('the statement to run') { lab.persistent_client(writer).query('SHOW PROCESSLIST').any?(/User sleep/) }
      faults.powered_off('proxy/1') do
        checks.call
        wait('the idle session to end', 30) { value(writer, "SELECT IS_FREE_LOCK('idle')") == '1' }
      end
      statement.join
    end
  end

  describe "the release's processes" do
    # Covers: S9, H6
    cell 'the server of the writer hangs', outcome: :failover, cause: /queries time out/,
         step: /mariadb.err.log/ do |checks|
      expect { faults.hung_process(writer, 'mariadbd', &checks) }.not_to(change { lab.mariadbd(writer) })
    end

    cell 'the agent of the writer is stopped', outcome: :same_writer, cause: /cannot hand over until its agent is back/,
                                               step: /monit restart galera-agent/, cures: true do |checks|
      faults.stopped_service([writer], 'galera-agent', &checks)
    end

    # Covers: H17
    cell 'the agent of the writer hangs during a handover', outcome: :service, cause: nil do |checks|
      server = lab.mariadbd(writer)
      earlier_kills = watchdog_kills
      wait('the agent to be suspended before it has handed over') do
        try_hung_handover do
          checks.call
          wait('the watchdog to kill the agent') { watchdog_kills > earlier_kills }
        end
      end
      expect(lab.mariadbd(writer)).to eq(server)
    end

    def watchdog_kills = log(writer, Lab::LogTail::AGENT).scan('watchdog.killed').size

    # Yields while the writer's agent is suspended in the part of a handover in which the proxies hold new clients. That
    # part lasts one second. Returns nil without yielding if the signal came too late, as it can on a busy machine.
    def try_hung_handover
      wait('the role to return') { current_writer == writer || ctl(observer, 'switchover', writer).ok? }
      blocker = connect(writer).tap { |it| it.query('BEGIN', "INSERT INTO ledger.entries VALUES ('open')") }
      switchover = Thread.new { ctl(observer, 'switchover', '--wait', '1s', limit: 200) }
      Lab.wait('the handover', 60, pause: 0) { %w[closing closed].include?(writer_status(writer)['phase']) }
      faults.hung_process(writer, 'galera-agent') do
        yield if lab.persistent_client(writer).query('SELECT @@read_only') == ['0']
      end
    ensure
      blocker&.close
      switchover&.join
    end

    cell 'all agents are stopped, and the proxies reload', outcome: :service, cause: /no agent is running/,
         step: /bosh instances/, step_on: :nowhere do |checks|
      faults.stopped_service(members, 'galera-agent') do
        proxies.each { |proxy| expect(lab.exec(proxy, '/var/vcap/jobs/proxy/bin/reload')).to be_ok }
        checks.call
        expect(proxies.map { |proxy| served_by(proxy) }).to all(eq(writer))
      end
    end

    cell 'the supervisor of the writer hangs', outcome: :same_writer,
         cause: /supervisor does not respond.*`pkill -KILL -x galera-start`/ do |checks|
      faults.hung_process(writer, 'galera-start') do
        checks.call
        expect { lab.exec(writer, 'pkill', '-KILL', '-x', 'galera-start') && wait_phase(writer, 'serving') }
          .not_to(change { lab.mariadbd(writer) })
      end
    end

    cell 'the writer loses quorum while its agent is stopped and member.yml is unreadable', outcome: :failover,
         cause: nil do |checks|
      server, file = lab.mariadbd(writer), '/var/vcap/jobs/mariadb/config/member.yml'
      faults.stopped_service([writer], 'galera-agent') do
        lab.exec(writer, 'mv', file, "#{file}.moved")
        faults.blocked_port(writer, 4567, &checks)
        wait('the former writer to be killed') { lab.mariadbd(writer) != server }
      ensure
        lab.exec(writer, 'mv', "#{file}.moved", file)
      end
    end

    # Covers: H17
    cell 'galera-proxy hangs on both proxies, and the writer crashes', outcome: :failover, cause: nil,
         read_only: true do |checks|
      haproxies = -> { proxies.map { |proxy| lab.vm(proxy).processes('haproxy') } }
      expect do
        faults.hung_process('proxy/0', 'galera-proxy') do
          faults.hung_process('proxy/1', 'galera-proxy') { lab.kill(writer) && checks.call }
        end
      end.not_to(change(&haproxies))
    end

    cell 'HAProxy hangs on one proxy while its clients hold locks', outcome: :same_writer, cause: nil do |checks|
      connect('proxy/1').query('BEGIN', 'SELECT id FROM ledger.shared FOR UPDATE')
      faults.hung_process('proxy/1', 'haproxy') do
        expect(lab.exec('proxy/1', '/var/vcap/jobs/proxy/bin/dns/healthy')).not_to be_ok
        checks.call
        wait('the proxy to serve again') { served_by('proxy/1') == writer }
      end
    end
  end

  describe 'certificates' do
    # The clients verify the server, so they have no service until they have the new CA.
    cell 'all certificates have expired', outcome: :outage, cause: /certificates have expired/, step: /runbook/,
         shows: /## Replace expired certificates/ do |checks|
      faults.expire_certificates
      checks.call
      expect(GuidePage.new('how-to/secure/rotate-certificates.md').blocks('Replace expired certificates').map(&:code))
        .to eq(["bosh stop --no-converge --skip-drain GROUP/ID\n", "bosh start\n"])
      lab.stop(skip_drain: true)
      variables = File.join(lab.dir, 'variables.yml')
      File.write(
        variables,
        YAML.dump(YAML.load_file(variables).except(*ClusterSpec.certificate_variables.map { |it| it['name'] }))
      )
      lab.deploy
      lab.start
    end
  end
end
