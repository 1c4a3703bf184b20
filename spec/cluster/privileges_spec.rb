# frozen_string_literal: true

require_relative 'support/cluster_helpers'

# Checks what runs as root, which user runs everything else, and that errors are logged where monit discards stderr.
RSpec.describe 'privilege separation', type: :cluster do
  ClusterSpec.with_lab(self, 'root', nodes: 1, ops: ClusterSpec::MINIMAL_WITH_PROXY,
                                     properties: { 'mariadb.hooks.directory' => '/var/vcap/hooks' })

  let(:start) { '/var/vcap/jobs/mariadb/bin/start' }
  let(:member) { '/var/vcap/jobs/mariadb/config/member.yml' }

  def sh(script) = lab.exec(0, 'sh', '-c', script)
  def as_vcap(*command) = lab.exec(0, 'setpriv', '--reuid=vcap', '--regid=vcap', '--init-groups', *command)
  def stat(path) = lab.exec(0, 'stat', '-L', '-c', '%a %U', path).out.chomp

  # Stops the database, lets the block tamper with it, and starts it again as root.
  def with_mariadb_stopped
    lab.monit(0, 'unmonitor', 'mariadb')
    expect(sh('/var/vcap/jobs/mariadb/bin/stop')).to be_ok
    yield
  ensure
    sh('/var/vcap/jobs/mariadb/bin/stop')
    if sh('test -e /var/vcap/store/mariadb/galera.own').ok?
      sh('rm -f /var/vcap/store/mariadb/galera && mv -n /var/vcap/store/mariadb/galera.own ' \
         '/var/vcap/store/mariadb/galera')
    end
    sh('/var/vcap/jobs/mariadb/bin/start')
    lab.monit(0, 'monitor', 'mariadb')
    wait_healthy
  end

  before do
    sh('mkdir -p -m 0700 /var/vcap/secret && echo root >/var/vcap/secret/file && chmod 600 /var/vcap/secret/file')
  end

  # Covers: C1
  it 'neither changes ownership nor writes through a symlink planted by vcap' do
    with_mariadb_stopped do
      expect(as_vcap('sh', '-c', 'cd /var/vcap/store/mariadb && mv galera galera.own && ln -s /var/vcap/secret galera'))
        .to be_ok
      expect(as_vcap(
               'sh', '-c', 'cd /var/vcap/sys/log/mariadb && rm -f drain.log && ln -s /var/vcap/secret/file drain.log'
             )).to be_ok
      sh("#{start}; /var/vcap/jobs/mariadb/bin/drain job_shutdown hash_unchanged; /var/vcap/jobs/mariadb/bin/pre-start")
      expect([stat('/var/vcap/secret'), stat('/var/vcap/secret/file')]).to eq(['700 root', '600 root'])
      expect(sh('ls /var/vcap/secret; cat /var/vcap/secret/file').out).to eq("file\nroot\n")
      sh('rm /var/vcap/sys/log/mariadb/drain.log')
    end
  end

  # Covers: C1
  it 'does not signal a root process whose PID vcap wrote into the lock file' do
    lock_script = <<~PYTHON
      import fcntl, sys, time
      lock = open('/var/vcap/sys/run/mariadb/galera-start.lock', 'w')
      fcntl.lockf(lock, fcntl.LOCK_EX)
      lock.write(sys.argv[1]); lock.flush()
      print('held', flush=True)
      time.sleep(60)
    PYTHON
    with_mariadb_stopped do
      pid = sh('sleep 300 >/dev/null 2>&1 & echo $!').out.strip
      holder = Thread.new { as_vcap('python3', '-c', lock_script, pid) }
      wait('the lock file to contain the PID') { sh('cat /var/vcap/sys/run/mariadb/galera-start.lock').out == pid }
      stopped = sh('/var/vcap/jobs/mariadb/bin/stop')
      expect([stopped.status, stopped.err]).to match([1, /EPERM/])
      expect(sh("kill -0 #{pid}")).to be_ok
      sh("kill #{pid}; pkill -f fcntl.lockf")
      holder.join
    end
  end

  # Covers: C1
  it 'rejects a configuration file that a non-root user can write' do
    with_mariadb_stopped do
      sh("chown vcap #{member}")
      expect([sh(start).status, sh(start).err])
        .to match([2, /member.yml: unsafe to use as root: .*member.yml is owned by another user, not root/])
      expect(stat('/var/vcap/store/mariadb')).to eq('750 vcap')
    ensure
      sh("chown root:vcap #{member}")
    end
  end

  # Covers: C1
  it 'runs errands and operator hooks as vcap' do
    sh('mkdir -p /var/vcap/hooks/post-bootstrap && echo "#!/bin/sh\nid -un >/tmp/who" ' \
       '>/var/vcap/hooks/post-bootstrap/who && chmod 755 /var/vcap/hooks/post-bootstrap/who')
    with_mariadb_stopped { remove_saved_views }
    lab.monit(0, 'unmonitor', 'mariadb')
    lab.kill(0)
    wait('the supervisor to exit') { supervisor(0).nil? }
    remove_saved_views
    sh("#{start} && cat /dev/null")
    lab.monit(0, 'monitor', 'mariadb')
    wait_healthy
    results = errand
    expect(results.values).to all(be_ok)
    expect(lab.exec(0, 'stat', '-c', '%U', '/var/vcap/sys/log/bootstrap/galera-bootstrap.log').out).to eq("vcap\n")
    wait('the hook to have run') { sh('cat /tmp/who').out == "vcap\n" }
  end

  # Covers: C4
  it 'does not let a client create a table in the directory of PID files and sockets' do
    elsewhere = "DATA DIRECTORY='/var/vcap/sys/run/mariadb'"
    lab.sql(0, 'CREATE DATABASE IF NOT EXISTS far')
    without_guards do
      %w[InnoDB Aria].each do |engine|
        expect(lab.sql(0, "CREATE TABLE far.#{engine} (id INT PRIMARY KEY) ENGINE=#{engine} #{elsewhere}")).to be_ok
      end
    end
    expect(sh('find /var/vcap/sys/run/mariadb -path "*far*"').out).to eq('')
  end

  it 'does not let a client name a database after an InnoDB, backup or SST file' do
    expect(%w[ib_logfile1 xtrabackup_checkpoints].map { |name| lab.sql(0, "CREATE DATABASE #{name}").err })
      .to all(include('Incorrect database name'))
  end

  it 'detaches daemons from the terminal that started them' do
    with_mariadb_stopped do
      result = lab.exec(0, 'script', '-qec', "#{start} 2>/dev/null && ps -o tty= -C galera-start", '/dev/null')
      expect(result.out.split.uniq).to eq(['?']), result.to_s
    end
  end

  # Covers: D7
  it "does not pass monit's raised priority on to the daemons" do
    expect(sh('ps -o ni= -C monit').out.split.uniq).to eq(['-10'])
    expect(sh('ps -o ni= -C galera-start,galera-agent,mariadbd').out.split).to eq(%w[0 0 0])
  end

  # Covers: D5
  describe 'a failure before the log is opened, whose stderr monit discards' do
    def log_tail(file) = -> { log(0, file).lines.last(5).join }

    it 'is logged for an invalid configuration' do
      with_mariadb_stopped do
        sh("cp -p #{member} #{member}.own && echo '{' >#{member}")
        lab.monit(0, 'start', 'mariadb')
        wait('the error in the log') do
          log_tail('mariadb/galera-start.log').call.match?(/ERROR start.failed .*member.yml: is not YAML/)
        end
      ensure
        sh("mv #{member}.own #{member}")
      end
    end

    it 'is logged for an unmounted disk' do
      with_mariadb_stopped do
        sh('monit -c /var/vcap/monit/monitrc unmonitor galera-agent; /var/vcap/jobs/galera-agent/bin/stop; ' \
           'umount /var/vcap/store')
        %w[mariadb galera-agent].each { |service| lab.monit(0, 'start', service) }
        { 'mariadb/galera-start.log' => 'start', 'galera-agent/galera-agent.log' => 'agent' }.each do |file, name|
          wait("the error in #{file}", 60) { log_tail(file).call.match?(/ERROR #{name}.failed .*no disk is mounted/) }
        end
        lab.vm(0).mount_disk
      end
    end
  end
end
