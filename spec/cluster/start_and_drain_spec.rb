# frozen_string_literal: true

require_relative 'support/cluster_helpers'

RSpec.describe 'starting and stopping a member', type: :cluster do
  ClusterSpec.with_lab(self, 'start', ops: ClusterSpec::DEFAULT,
                       properties: { 'mariadb.seeded_databases' => ['shop'],
                                     'mariadb.seeded_users' => {
                                       'app' => { 'role' => 'schema', 'databases' => ['shop'],
                                                  'password' => %q(it's "se\\cret"), 'host' => '%' }
                                     } })

  # Covers: Q17, Q18, G1
  describe 'the first deploy' do
    it 'bootstraps only the bootstrap instance, and the others join', :gate do
      modes = lab.members.to_h { |i| [i, log(i).scan(/mariadbd.started .*mode=(\w+)/).flatten] }
      expect(modes).to eq('mysql/0' => ['Bootstrap'], 'mysql/1' => ['Join'], 'mysql/2' => ['Join'])
      histories = lab.members.map { |i| member_state(i)['epoch_history'] }
      expect(histories.uniq.size).to eq(1)
      expect(histories.first.map { |epoch| epoch.values_at('number', 'bootstrapped_member', 'proof') })
        .to eq([[1, 'mysql/0', 'FirstDeploy']])
    end

    it 'does not upgrade the system tables that a member has received by SST', :gate do
      expect([1, 2].map { |i| log(i, 'mariadb/mariadb-upgrade.log') }).to all(include('already upgraded'))
    end

    it 'runs the servers that the release ships', :gate, :patched do
      expect(lab.exec(0, 'cat', "/proc/#{lab.mariadbd(0)}/maps").out)
        .to include(*Lab::Packages.servers.map { |name| Lab::Packages.compiled_dir(name) })
      # Galera may omit the leading 26, which is the wsrep API version.
      shipped = Release::Package.new('galera-4').pins.keys.join[/galera-4-26\.([\d.]+)\.tar/, 1]
      expect(log(0, 'mariadb/mariadb.err.log')).to match(/wsrep_load\(\): Galera (26\.)?#{Regexp.escape(shipped)}\(/)
    end

    # Covers: Q1
    it 'replicates a write on one member to all', :gate do
      write(0, 'first')
      expect_nothing_lost
    end

    it 'seeds databases and users, who can log in remotely', :gate do
      address = lab.address(0)
      login = lab.exec(1, 'mariadb', '--no-defaults', '-h', address, '-u', 'app', %q(-pit's "se\\cret"), '-e',
                       'CREATE TABLE shop.t (a INT PRIMARY KEY); SELECT CURRENT_USER()')
      expect(login.out).to include('app@%'), login.to_s
      other = lab.exec(1, 'mariadb', '--no-defaults', '-h', address, '-u', 'app', %q(-pit's "se\\cret"), '-e',
                       'CREATE DATABASE other')
      expect(other.err).to include('Access denied')
    end

    # Covers: C1
    it 'keeps secrets out of logs and command lines, and in files that other users cannot read', :gate do
      secrets = [credentials(0).last, %q(it's "se\\cret")]
      exposed = lab.exec(0, 'sh', '-c', 'cat /var/vcap/sys/log/*/*; cat /proc/[0-9]*/cmdline').out
      secrets.each { |s| expect(exposed).not_to include(s) }
      modes = lab.exec(0, 'sh', '-c',
                       'stat -L -c "%a %U:%G" /var/vcap/jobs/mariadb/config/member.yml ' \
                       '/var/vcap/jobs/mariadb/config/seed.yml /var/vcap/jobs/galera-agent/config/galera-agent.yml').out
      # These files control what root does, so root owns them and vcap has only group read access.
      expect(modes.lines.map(&:chomp).uniq).to eq(['640 root:vcap'])
    end

    it 'runs the server, supervisor and agent as vcap', :gate do
      users = lab.exec(0, 'sh', '-c', 'ps -o user= -C mariadbd,galera-start,galera-agent').out.split.uniq
      expect(users).to eq(['vcap'])
    end
  end

  describe 'after a crash' do
    before { write(0, "before #{SecureRandom.hex(4)}") }

    # Covers: Q9, Q19
    it 'monit restarts the member, which rejoins by IST instead of SST', :gate do
      before = lab.mariadbd(1)
      log_offset = log(1, 'mariadb/mariadb.err.log').size
      lab.kill(1)
      write(0, 'during the crash')
      wait('a new mariadbd on mysql/1') { (now = lab.mariadbd(1)) && now != before }
      wait_healthy
      new_log = log(1, 'mariadb/mariadb.err.log')[log_offset..]
      expect(new_log).to include('mariabackup IST completed on joiner').and(not_include('SST completed on joiner'))
      expect_nothing_lost
    end

    # Covers: G8
    it 'a server that cannot start is retried with back-off and reported, and a restart retries at once' do
      config = '/var/vcap/jobs/mariadb/config/my.cnf'
      lab.exec(1, 'cp', '-p', config, '/tmp/my.cnf')
      lab.exec(1, 'sh', '-c', "printf '[mysqld]\\nno-such-option=1\\n' >> #{config}")
      lab.kill(1)
      wait_detail('mysql/1', /wait [12]0s: mariadbd crashed [34] times in a row .*mariadb.err.log; then join/, 120)
      lab.exec(1, 'sh', '-c', "cat /tmp/my.cnf > #{config}")
      lab.monit(1, 'restart', 'mariadb')
      wait_healthy
      expect_nothing_lost
    end

    # Covers: G8
    it 'a failed position recovery is retried until it succeeds' do
      config = '/var/vcap/jobs/mariadb/config/my.cnf'
      lab.exec(2, 'cp', '-p', config, '/tmp/my.cnf')
      lab.exec(2, 'sh', '-c', "printf '[mysqld]\\ninnodb_page_size=4096\\n' >> #{config}")
      lab.kill(2)
      wait_detail('mysql/2', /JoinRefused: .*page size/)
      lab.exec(2, 'sh', '-c', "cat /tmp/my.cnf > #{config}")
      wait_healthy
      expect_nothing_lost
    end

    # Covers: Q19, K3, K14
    it 'an unmonitored member stays down, and its health check reports that' do
      lab.monit(2, 'unmonitor', 'mariadb')
      lab.kill(2)
      wait('the supervisor to exit with mariadbd') { supervisor(2).nil? }
      wait('the health check to report stopped') do
        http(2, '/').then { |status, body| status == 503 && body.start_with?('stopped:') }
      end
      # Wait for several monit cycles.
      10.times do
        expect(lab.mariadbd(2)).to be_nil
        sleep 0.5
      end
    ensure
      lab.monit(2, 'start', 'mariadb')
      wait_healthy
    end

    # Covers: H17
    it 'a new supervisor adopts the running mariadbd', :gate do
      before = lab.mariadbd(0)
      lab.exec(0, 'pkill', '-KILL', '-x', 'galera-start')
      wait('a new supervisor to adopt mariadbd') { supervisor(0)&.dig('child', 'start_mode') == 'adopted' }
      lab.exec(0, 'pkill', '-KILL', '-x', 'galera-agent')
      wait('the agent to be back') { http(0, '/', auth: false).first == 200 }
      expect(lab.mariadbd(0)).to eq(before)
      wait('the adopted member to be settled') { log(0).lines.last(5).any? { |l| l.include?(' synced ') } }
    end
  end

  describe 'leaving the cluster' do
    # Covers: Q4
    it 'by drain leaves a primary component of two and a clean grastate.dat', :gate do
      expect(lab.drain(2).strip).to end_with('0')
      wait('a primary component of two') { [0, 1].all? { |i| wsrep(i, 'cluster_size') == '2' && synced?(i) } }
      expect(grastate(2)).to include('seqno' => a_string_matching(/\A\d+\z/), 'uuid' => a_string_matching(/[1-9a-f]/))
      expect(supervisor(2)).to be_nil
      expect(lab.exec(2, 'pgrep', '-x', 'galera-start').ok?).to be(false)
      expect(lab.drain(2).strip).to end_with('0')
      expect(log(2, 'mariadb/drain.log').lines.last).to match(/done after \d+\.\d s: nothing is running/)
    ensure
      lab.monit(2, 'start', 'mariadb')
      wait_healthy
    end

    it 'by SIGTERM alone, as with --skip-drain, is graceful too', :gate do
      lab.monit(2, 'unmonitor', 'mariadb')
      lab.exec(2, 'pkill', '-TERM', '-x', 'galera-start')
      wait('mariadbd to exit') { lab.mariadbd(2).nil? }
      expect(grastate(2)['seqno']).to match(/\A\d+\z/)
    ensure
      lab.monit(2, 'start', 'mariadb')
      wait_healthy
    end

    # Covers: K2, K5, K9, K11
    it 'before SQL opens kills mariadbd at once, because it ignores SIGTERM in that phase', :gate do
      # The agents can reach each other but Galera cannot, so all members wait in PC recovery.
      lab.members.each { |i| close_group_port(i) }
      kill_all
      wait('mysql/1 to wait in PC recovery') do
        supervisor(1)&.then { |s| s['phase'] == 'starting' && s.dig('child', 'start_mode') == 'pc_recovery' }
      end
      wait('the health check to report port 4567 open and 3306 closed') do
        http(1, '/').last.start_with?('waiting-for-primary:')
      end
      pid = lab.mariadbd(1)
      lab.kill(1, 'TERM')
      sleep 3
      expect(lab.mariadbd(1)).to eq(pid), 'mariadbd obeyed SIGTERM, so this example proves nothing'
      expect(lab.drain(1).strip).to end_with('0')
      expect(log(1).lines.grep(/ mariadbd\.(stopping|killed) /).last).to match(/mariadbd.stopping .*signal=SIGKILL/)
      expect(lab.exec(1, 'sh', '-c', 'pgrep -x mariadbd; pgrep wsrep_sst').out).to eq('')
    ensure
      lab.members.each { |i| open_group_port(i) }
      lab.monit(1, 'start', 'mariadb')
      wait_healthy(limit: 180)
    end
  end

  describe 'with invalid input' do
    def start(*arguments) = lab.exec(2, '/var/vcap/packages/mariadb-galera/bin/galera-start', *arguments)

    def changed_config(&change)
      config = JSON.parse(lab.exec(2, 'cat', '/var/vcap/jobs/mariadb/config/member.yml').out)
      change.call(config)
      lab.exec(2, 'sh', '-c', 'cat > /tmp/member.yml', stdin: JSON.dump(config))
      '/tmp/member.yml'
    end

    it 'names an unknown configuration key with its path', :gate do
      result = start('--config', changed_config { |c| c['timeouts']['stopp'] = '1s' }, '--detach')
      expect([result.status, result.err]).to match([2, a_string_including('timeouts', 'stopp', 'expected')])
    end

    it 'exits with 2 for an unknown argument' do
      result = start('--config', '/var/vcap/jobs/mariadb/config/member.yml', '--no-such-thing')
      expect([result.status, result.err]).to match([2, a_string_including('--no-such-thing')])
    end

    it 'prints nothing on stdout when drain fails, because BOSH takes an integer there as success', :gate do
      result = lab.exec(2, '/var/vcap/packages/mariadb-galera/bin/galera-drain', '--config',
                        changed_config { |c| c.delete('agents') }, 'job_shutdown', 'hash_unchanged')
      expect([result.status, result.out, result.err]).to match([2, '', a_string_including('agents')])
      expect(synced?(2)).to be(true)
    end

    it 'ignores a second start', :gate do
      before = lab.mariadbd(2)
      result = start('--config', '/var/vcap/jobs/mariadb/config/member.yml', '--detach')
      expect([result.status, lab.mariadbd(2)]).to eq([0, before])
    end

    # Covers: B6
    it 'starts nothing on an unreadable data directory, reports the error, and retries' do
      lab.drain(2)
      lab.exec(2, 'chmod', '0', '/var/vcap/store/mariadb/data')
      before = lab.exec(2, 'sh', '-c', 'find /var/vcap/store/mariadb/data -type f | sort | xargs md5sum').out
      lab.monit(2, 'start', 'mariadb')
      wait_detail('mysql/2', %r{Permission denied})
      expect(lab.mariadbd(2)).to be_nil
      expect(lab.exec(2, 'sh', '-c', 'find /var/vcap/store/mariadb/data -type f | sort | xargs md5sum').out)
        .to eq(before)
    ensure
      lab.exec(2, 'chmod', '750', '/var/vcap/store/mariadb/data')
      wait_healthy
    end

    it 'exits the agent and names the address when its port is in use' do
      suspend_agent(2)
      config = JSON.parse(lab.exec(2, 'cat', '/var/vcap/jobs/galera-agent/config/galera-agent.yml').out)
      lab.exec(2, 'sh', '-c', 'cat > /tmp/agent.yml', stdin: JSON.dump(config.merge('run_dir' => '/tmp/agent')))
      result = lab.exec(2, '/var/vcap/packages/mariadb-galera/bin/galera-agent', '--config', '/tmp/agent.yml')
      expect([result.status, result.err])
        .to match([1, a_string_including('could not listen on 0.0.0.0:9200', 'in use')])
    ensure
      resume_agent(2)
    end
  end
end

RSpec::Matchers.define_negated_matcher :not_include, :include
