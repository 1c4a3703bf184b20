# frozen_string_literal: true

require_relative 'support/cluster_helpers'

RSpec.describe 'the BOSH lifecycle hooks', type: :cluster do
  ClusterSpec.with_lab(self, 'hook', ops: ClusterSpec::DEFAULT, properties: { 'mariadb.drain.grace' => '20s' })

  after { |example| reset_cluster unless example.exception || example.metadata[:last] }

  def hook(instance, name, env: {}, limit: 120)
    lab.exec(instance, "/var/vcap/jobs/mariadb/bin/#{name}", env: env, limit: limit)
  end

  def crash(instance)
    lab.monit(instance, 'unmonitor', 'mariadb')
    lab.kill(instance)
    wait('the supervisor to exit') { supervisor(instance).nil? }
  end

  def expect_stop_refused(instance, pattern)
    pid = lab.mariadbd(instance)
    expect { lab.stop(instance) }.to raise_error(Lab::Error, pattern)
    expect([lab.mariadbd(instance), lab.agent(instance).running?])
      .to eq([pid, true]), 'mariadbd must keep running and stay monitored'
    drain = lab.exec(instance, '/var/vcap/jobs/mariadb/bin/drain', 'job_shutdown', 'hash_unchanged')
    expect([drain.status, drain.out, drain.err]).to match([3, '', pattern])
    expect(lab.mariadbd(instance)).to eq(pid)
  end

  describe 'pre-stop and drain' do
    # Covers: Q12, S1
    it 'refuse when the remaining members would lose quorum, and say what to do', :gate do
      lab.power_off(2)
      wait_healthy_among([0, 1])
      expect_stop_refused(
        1, %r{mysql/1 cannot leave: it would leave 1 serving; .*not reachable: mysql/2: .*maintenance on MEMBER}
      )
      expect { lab.stop(0) }.to raise_error(Lab::Error, %r{mysql/0 cannot leave})
    end

    it 'refuse while another member is down; --skip-drain still stops gracefully', :gate do
      crash(2)
      wait_healthy_among([0, 1])
      expect_stop_refused(
        1, %r{it would leave 1 serving; .*unhealthy: mysql/2: neither mariadbd nor galera-start is running}
      )
      lab.stop(1, skip_drain: true)
      expect(grastate(1)['seqno']).to match(/\A\d+\z/)
      expect([wsrep(0, 'cluster_size'), synced?(0)]).to eq(['1', true])
      lab.start(1, await: false)
    end

    # Covers: Q6
    it 'wait for a member that is receiving a state transfer', :gate do
      lab.power_off(2)
      wait_healthy_among([0, 1])
      lab.vm(2).remove_disk
      with_program_held([0, 1], 'wsrep_sst_mariabackup') do
        lab.recreate(2, await: false)
        wait('mysql/2 to start its SST') { observation(2).dig('process', 'has_sst_script') }
        @leaving = Thread.new { lab.drain(0) }
        wait('drain to log which member it waits for') do
          log(0, 'mariadb/drain.log').match?(/waiting.*receiving state: mysql.2/)
        end
        expect(synced?(0) || wsrep(0, 'local_state_comment') == 'Donor/Desynced').to be(true)
      end
      @leaving.join
      wait_healthy_among([1, 2])
      lab.start(0)
    end

    it 'fail the health check at once, and close client connections only after the grace period' do
      # The writer closes its sessions when it hands over, and earlier examples can leave the role on any member.
      expect(ctl(0, 'switchover')).to be_ok if value(1, 'SELECT @@read_only') == '0'
      expect(lab.sql(1, "CREATE USER IF NOT EXISTS client IDENTIFIED BY 'x'")).to be_ok
      client = "mariadb --no-defaults -h #{lab.address(1)} -u client -px --batch -N -e"
      expect_disconnects = lambda do |expected|
        events = log(1).lines.grep(/ (leave|mariadbd.stopping)/)
        expect(events.grep(/leave.clients_disconnected/).map { |line| line[/connections=.*/] })
          .to eq(expected), events.last(3).join
      end
      # The query waits for a lock. The block runs once the member is leaving, and may release the lock.
      stop_during_query = lambda do |&block|
        holder = Lab::PersistentClient.new(lab.vm(1), Lab::SOCKET_CLIENT)
        expect(holder.query("SELECT GET_LOCK('query', 0)")).to eq(['1'])
        busy = Thread.new { lab.exec(0, 'sh', '-c', "exec #{client} 'SELECT GET_LOCK(\"query\", 3600)'") }
        wait('the client to connect') do
          value(1, "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE USER='client'") == '1'
        end
        stopping = Thread.new { lab.stop(1) }
        wait('the health check to report leaving') do
          http(1, '/', auth: false).then { |status, body| status == 503 && body.start_with?('leaving') }
        end
        block&.call(holder)
        stopping.join
        lab.start(1)
        busy.value
      ensure
        holder&.close
      end
      expect(stop_during_query.call(&:close).out).to eq("1\n"), 'the query must be allowed to finish'
      expect_disconnects.call([])
      # A connection that has not logged in is not a client. Each of the agent's probes is briefly in that state.
      rows(1, 'SET GLOBAL connect_timeout = 600')
      pending_login = UNIXSocket.new(lab.vm(1).path(Lab::SOCKET))
      interrupted = stop_during_query.call
      pending_login.close
      expect(interrupted).not_to be_ok
      expect_disconnects.call(['connections=1 after_seconds=20'])
    end

    it 'do not wait for the grace period when no client is connected' do
      config = '/var/vcap/jobs/mariadb/config/member.yml'
      original = lab.exec(1, 'cat', config).out
      longer = JSON.parse(original).tap { |it| it['timeouts'].update('drain_grace' => '1h') }
      expect(lab.exec(1, 'tee', config, stdin: JSON.dump(longer))).to be_ok
      lab.exec(1, 'pkill', '-KILL', '-x', 'galera-start')
      wait('a new supervisor to adopt mariadbd') { supervisor(1)&.dig('child', 'start_mode') == 'adopted' }
      wait_healthy
      drain = Thread.new { lab.drain(1) }
      wait('mariadbd to exit') { lab.mariadbd(1).nil? }
      drain.join
    ensure
      lab.exec(1, 'tee', config, stdin: original) if original
    end
  end

  describe 'stopping and starting all members' do
    # Covers: K10
    it "works in BOSH's order without an errand, and post-start of the first member does not wait" do
      write(0, 'before bosh stop')
      lab.stop
      expect(lab.members.map { |i| lab.mariadbd(i) }).to eq([nil, nil, nil])
      expect(log(2, 'mariadb/drain.log').lines.last(3).join).to include('all others have left gracefully')
      lab.start
      expect(log(0, 'mariadb/post-start.stdout.log'))
        .to match(%r{mysql/0 is NOT SERVING YET: it waits for members that BOSH has not started \(mysql/1, mysql/2\)})
      expect(log(2, 'mariadb/post-deploy.stdout.log').lines.last).to include('mysql/2 is serving')
      wait_healthy
      expect_nothing_lost
    end

    it 'works with --hard after a plain stop, and in parallel' do
      write(0, 'before bosh stop --hard')
      lab.stop
      lab.stop(nil, hard: true)
      lab.start(nil, parallel: true)
      wait_healthy
      lab.stop(nil, parallel: true)
      lab.start(nil, parallel: true)
      wait_healthy
      expect_nothing_lost
    end

    # Covers: K9, K10, K11
    it 'stops a member that is stuck before SQL opens without waiting for a timeout, ' \
       'and recovers after a restart of all' do
      write(0, 'before the outage')
      lab.isolate(2)
      wait_healthy_among([0, 1])
      write(0, 'while mysql/2 is away')
      lab.cut_link(0, 1)
      crash_all
      start_all
      lab.members.each do |i|
        wait("#{i} to wait") { supervisor(i)&.then { |s| %w[waiting starting].include?(s['phase']) } }
      end
      expect { lab.stop(1) }.not_to(change { log(1).scan('mariadbd.killed').size })
      lab.heal
      lab.start(1, await: false)
      # `bosh restart` is refused while a member is still joining.
      wait_healthy
      lab.restart
      wait_healthy
      expect_nothing_lost
    end
  end

  describe 'post-start' do
    # Covers: Q10
    it 'fails at once with the reason when an operator decision is needed' do
      write(0, 'common')
      [0, 1].each { |i| lab.stop(i) }
      commit_only_on_mysql2
      lab.power_off(2)
      [0, 1].each { |i| lab.start(i, await: false) }
      forced = lab.exec(0, '/var/vcap/jobs/bootstrap/bin/run', 'mysql/1', '--accept-missing', 'mysql/2')
      expect(forced.text).to include('Recovered:', 'Not joined'), forced.to_s
      lab.power_on(2)
      # A timeout would be reported with another reason.
      expect { lab.start(2) }.to raise_error(
        Lab::Error, %r{post-start scripts failed. Failed Jobs: mariadb.*mysql/2 cannot start: AheadOfCluster}m
      )
      expect(ctl(2, 'rejoin', '--abandon-data', '--delete')).to be_ok
      wait_healthy
    end

    def commit_only_on_mysql2
      expect(lab.sql(2, "INSERT INTO ledger.entries VALUES ('only here')")).to be_ok
      lab.stop(2)
    end
  end

  describe 'pre-start' do
    it 'creates no database when the persistent disk is unmounted or too small, and never waits for the cluster' do
      lab.stop(2)
      lab.exec(2, 'umount', '/var/vcap/store')
      unmounted = hook(2, 'pre-start')
      expect([unmounted.status, unmounted.err])
        .to match([1, a_string_including('no disk is mounted at /var/vcap/store')])
      lab.exec(2, 'mount', '-t', 'tmpfs', '-o', 'size=16m', 'tmpfs', '/var/vcap/store')
      small = hook(2, 'pre-start')
      expect([small.status, small.err])
        .to match([1, a_string_including('MiB free, but the redo log and gcache alone need 32 MiB')])
      lab.exec(2, 'umount', '/var/vcap/store')
      lab.vm(2).mount_disk
      lab.power_off(0, 1)
      expect(hook(2, 'pre-start')).to be_ok
    end

    it 'recovers from an interrupted initialization' do
      lab.stop(2)
      remove_data_files(2, '')
      lab.exec(2, 'setpriv', '--reuid=vcap', '--regid=vcap', '--init-groups', 'sh', '-c',
               'cd /var/vcap/store/mariadb && mkdir -p data.initializing/mysql && touch data.initializing/ibdata1')
      expect(hook(2, 'pre-start')).to be_ok
      expect(lab.exec(2, 'ls', '/var/vcap/store/mariadb').out).not_to include('initializing')
      lab.start(2)
      wait_healthy
    end
  end

  describe 'the runbook' do
    # Expects the block to fail with an error that the runbook lists. Returns where the runbook says the reason is.
    def runbook_source_for(&task)
      shown = nil
      expect(&task).to raise_error(Lab::TaskError) { |error| shown = error.task_output }
      table = File.read(File.join(RELEASE_DIR, 'src/guide/troubleshooting/deploy-fails.md'),
                        encoding: 'UTF-8')[/^## Find the reason.*?^## /m].to_s.scan(/^\| `(.+?)` \| `(.+?)` \|/)
      table.find { |text, _| shown.include?(text) }&.last or raise "the runbook does not list: #{shown}"
    end

    def logged_reason(instance, hook)
      file = runbook_source_for { hook == 'drain' ? lab.drain(instance) : lab.agent(instance).run_script(hook) }
      lab.exec(instance, 'tail', '-n', '1', file).out
    end

    it "lists BOSH's error texts, and the log that has the reason for each" do
      config = '/var/vcap/jobs/mariadb/config/member.yml'
      expect(lab.exec(2, 'sed', '-E', '-i.saved', 's/"(post_start|post_deploy)":"[^"]*"/"\1":"2s"/g', config)).to be_ok
      expect(logged_reason(2, 'post-stop')).to include('still running on mysql/2')
      lab.stop(2)
      expect(runbook_source_for { lab.run_errand('diagnose') }).to eq('bosh instances')
      expect(logged_reason(2, 'post-start')).to match(%r{mysql/2 (cannot start|did not start serving)})
      expect(logged_reason(2, 'post-deploy')).to include('the cluster is incomplete')
      lab.exec(2, 'mv', "#{config}.saved", config)
      lab.exec(2, 'umount', '/var/vcap/store')
      expect(logged_reason(2, 'pre-start')).to include('no disk is mounted')
      lab.vm(2).mount_disk
      lab.start(2)
      wait('mysql/1 to persist that mysql/2 is back') { member_state(1).dig('peers', 'gracefully_departed').empty? }
      lab.power_off(2)
      wait_healthy_among([0, 1])
      expect(runbook_source_for { lab.run_errand('diagnose') }).to eq('bosh instances')
      reasons = %w[pre-stop drain].map { |hook| logged_reason(1, hook) }
      expect(reasons).to all(include('mysql/1 cannot leave'))
      expect(lab.run_errand('diagnose', instance: reasons.first[/run-errand diagnose --instance ([^)]+)/, 1]).values
               .map(&:status)).to eq([10])
      expect(lab.monit(1, 'monitor', 'all')).to be_ok
    end
  end

  it 'fails post-stop while the server runs, so that BOSH does not detach the disk', :gate do
    alive = hook(2, 'post-stop')
    processes = /galera-start \(process \d+\) and mariadbd \(process \d+\)/
    expect([alive.status, alive.err])
      .to match([1, %r{still running on mysql/2: #{processes}\. The disk must not be detached}])
    expect(synced?(2)).to be(true)
  end

  describe 'delete-deployment' do
    it 'completes although a member has crashed', :last do
      crash(2)
      lab.delete
      expect(lab.vms.map(&:up?)).to all(be(false))
    end
  end
end
