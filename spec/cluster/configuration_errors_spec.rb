# frozen_string_literal: true

require_relative 'support/backup_helpers'

# The lab has every job that monit runs: two members with a proxy and the backup job each, and an arbitrator.
RSpec.describe 'configuration errors and failed starts', :aggregate_failures, type: :cluster do
  include BackupHelpers

  ops = Lab::OpsFiles.minimal('backup', 'backup-local', 'arbitrator', 'colocated-proxy', proxy: true)
  properties = { 'backup.schedule' => '', 'backup.verify_schedule' => '' }
  ClusterSpec.with_lab(self, 'config', rebuild_on_failure: false, ops: ops, properties: properties)

  define_method(:deploy) { |changes = {}, options = {}| lab.deploy(properties: properties.merge(changes), **options) }
  def sh(instance, script) = lab.exec(instance, 'sh', '-ec', script)
  def running_programs(instance) = lab.exec(instance, 'pgrep', '-l', '^(galera-|mariadbd|haproxy|garbd)').out

  # Every example ends with the corrected deploy, which must go through.
  after do
    deploy
    wait_healthy
  end

  describe 'with unusable configuration files' do
    def with_files_broken(instance, files, command)
      sh(instance, "for file in /var/vcap/jobs/#{files}; do cp -p $file $file.good; #{command} $file; done")
      yield
    ensure
      sh(instance, 'for file in /var/vcap/jobs/*/config/*.good; do mv $file ${file%.good}; done')
    end

    it 'refuses to drain a running member, stops it gracefully with --skip-drain, and then passes every stop hook' do
      pid = lab.mariadbd(1)
      with_files_broken(1, '*/config/*.yml', 'echo { >') do
        expect { lab.stop(1) }.to raise_error(Lab::Error, /pre-stop.*member.yml: is not YAML.*--skip-drain/m)
        drain = lab.exec(1, '/var/vcap/jobs/mariadb/bin/drain', 'job_changed', 'hash_changed')
        expect([drain.ok?, drain.out, log(1, 'mariadb/drain.log')]).to match([false, '', /--skip-drain/])
        expect(lab.mariadbd(1)).to eq(pid)
        lab.stop(1, skip_drain: true)
        expect([running_programs(1), grastate(1)['seqno']]).to match(['', /\A\d+\z/])
        lab.stop(1)
        deleting = { 'BOSH_INSTANCE_NEXT_STATE' => 'delete', 'BOSH_DEPLOYMENT_NEXT_STATE' => 'keep' }
        refused = lab.exec(1, '/var/vcap/jobs/mariadb/bin/pre-stop', env: deleting)
        expect([refused.ok?, refused.err]).to match([false, /last copy.*--skip-drain/])
      end
      # After a reboot, the run directories do not exist until a start succeeds.
      with_files_broken(1, 'mariadb/config/seed.yml', 'echo { >') do
        sh(1, 'rm -r /var/vcap/sys/run/mariadb')
        lab.stop(1)
      end
    ensure
      lab.start(1)
    end

    it 'drains a running proxy and arbitrator' do
      { 'arbitrator/0' => 'arbitrator', 'mysql/1' => 'proxy' }.each do |instance, job|
        # BOSH unmonitors a job before the drain. Otherwise the check could find monit's restart attempt.
        lab.monit(instance, 'unmonitor', job)
        wait("monit to unmonitor the #{job}") { lab.agent(instance).process_states[job] == 'not monitored' }
        with_files_broken(instance, "#{job}/config/*.yml", 'rm') do
          expect(lab.exec(instance, "/var/vcap/jobs/#{job}/bin/drain", 'job_changed', 'hash_changed').out).to eq("0\n")
          expect(running_programs(instance)).not_to match(/proxy|arbitr|garbd/)
        end
        lab.monit(instance, 'start', job)
        wait("monit to restart the #{job}") { running_programs(instance).match?(/haproxy|garbd/) }
      end
    end
  end

  it 'reports the first error of a failed start in post-start, the log and status' do
    lab.stop(1)
    sh(1, 'socat TCP-LISTEN:4567,fork,reuseaddr /dev/null >/dev/null 2>&1 &')
    expect { lab.start(1) }.to raise_error(
      Lab::Error, /cannot start: mariadbd crashed 3 times in a row.*first error: .*Address already in use/
    )
    expect(log(1).lines.grep(/ ERROR mariadbd\.crashed /).last).to include('Address already in use')
    wait('status to name the error') { ctl(0, 'status').text.match?(/first error: .*Address already in use/) }
  ensure
    sh(1, 'pkill -x socat')
    lab.restart(1)
  end

  it 'does not count or show a clean shutdown as a crash' do
    crashes = -> { monitoring(0)['crashes'].slice('last_hour_count', 'last_exit') }
    before, pid = crashes.call, lab.mariadbd(0)
    rows(0, 'SHUTDOWN')
    wait('a new mariadbd') { ![nil, pid].include?(lab.mariadbd(0)) }
    wait_healthy
    expect(crashes.call).to eq(before)
    expect(before['last_exit']).to be_nil
  end

  it 'refuses an unknown option or an invalid value in pre-start, and names its property but not its value' do
    starts = log(0).scan('mariadbd.started').size
    {
      { 'additional_my_cnf' => { 'mariadb' => { 'character_set_filesystem' => 'hunter2' } } } =>
        'value is invalid.* additional_my_cnf.mariadb.character_set_filesystem,',
      { 'provider_options' => { 'gcs.fc_limt' => 5 } } => 'no such option.* provider_options.gcs.fc_limt,'
    }.each do |changes, message|
      expect { deploy(changes.transform_keys { |name| "mariadb.#{name}" }) }
        .to raise_error(Lab::Error, /pre-start scripts failed.*#{message}/m)
    end
    expect(log(0).scan('mariadbd.started').size).to eq(starts)
    expect(lab.exec(0, 'grep', '-rl', 'hunter2', '/var/vcap/sys/log/').out).to eq('')
  end

  it 'applies additional_my_cnf as typed, or fails the deploy while every member serves' do
    deploy_options = ->(yaml) { deploy('mariadb.additional_my_cnf.mysqld' => YAML.safe_load(yaml)) }
    pid = lab.mariadbd(0)
    expect { deploy_options.call('{wait_timeout: 10m}') }
      .to raise_error(Lab::Error, /cannot render.*wait_timeout: expected a whole number of seconds.*"10m"/m)
    expect(lab.mariadbd(0)).to eq(pid)

    expect { deploy_options.call('{innodb_io_capacity: 4000, innodb_io_capacity_max: 2000}') }
      .to raise_error(Lab::Error, /post-start.*innodb_io_capacity is 4000, but MariaDB uses 2000/m)
    expect(lab.members).to all(satisfy { |member| synced?(member) })

    expect { deploy_options.call('{transaction_read_only: ON}') }
      .to raise_error(Lab::Error, /post-start.*new sessions cannot write on this member, because \w+_read_only/m)
    expect(lab.members.map { |member| value(member, 'SELECT @@global.tx_read_only') }).to contain_exactly('0', '1')

    deploy_options.call('{query_cache_type: OFF, userstat: yes, tmp_table_size: 64MB, long_query_time: 0.5, ' \
                        'default_time_zone: "+01:00", innodb_open_files: 0, query_cache_limit: 2M, sql_mode: ansi}')
    expect(rows(1, 'SELECT @@query_cache_type, @@userstat, @@tmp_table_size, @@long_query_time, @@time_zone'))
      .to eq([%w[OFF 1 67108864 0.500000 +01:00]])
  end

  it 'refuses lower_case_table_names in pre-start if that would hide a table' do
    rows(0, 'CREATE DATABASE cased; CREATE TABLE cased.Orders (id INT PRIMARY KEY)')
    expect { deploy('mariadb.additional_my_cnf' => { 'server' => { 'loose-lower-case-table-names' => 1 } }) }
      .to raise_error(Lab::Error, /pre-start scripts failed.*would hide table cased.Orders/m)
    expect(value(1, 'SELECT COUNT(*) FROM cased.Orders')).to eq('0')
  end

  it 'refuses to create an empty data directory beside the data of pxc-release' do
    lab.stop(1)
    sh(1, 'cd /var/vcap/store; mv mariadb kept; mkdir -m 700 pxc-mysql; touch pxc-mysql/ibdata1')
    expect { lab.start(1) }.to raise_error(Lab::Error, /pre-start scripts failed.*has the data of pxc-release/m)
    expect(lab.exec(1, 'test', '-e', data_path(1))).not_to be_ok
  ensure
    sh(1, 'cd /var/vcap/store; rm -rf mariadb pxc-mysql; mv kept mariadb')
    lab.start(1)
  end

  it 'refuses a new cluster_name in pre-start while the cluster runs, and accepts it after a stop' do
    write(0, 'before the rename')
    renamed = { 'mariadb.cluster_name' => 'renamed' }
    expect { deploy(renamed) }
      .to raise_error(Lab::Error, %r{pre-start scripts failed.*mysql/1 is running in the cluster "galera".*bosh stop}m)
    lab.stop
    deploy(renamed)
    lab.start
    # Later deploys keep the new name, which saves a second restart of the cluster.
    properties.update(renamed)
    expect(value(1, 'SELECT @@wsrep_cluster_name')).to match(/\Arenamed~\h{6}\z/)
    expect_nothing_lost
  end

  it 'keeps only the newest 100 of the GRA log files that failed DDL statements leave' do
    lab.exec(0, *Lab::SOCKET_CLIENT, '--force', stdin: "CREATE DATABASE twice;\n" * 111)
    rows(1, 'SET wsrep_sync_wait = 1; SELECT 1')
    count = -> { lab.exec(1, 'ls', data_path(1)).out.scan(/^GRA_/).size }
    wait('100 files to remain') { count.call == 100 }
  end

  it 'times out the system table upgrade and a backup with their own overrides' do
    deploy({ 'mariadb.stall_timeout_overrides' => { 'upgrade' => '3s', 'backup' => '4s' } }, first: 1, start: false)
    with_program_wrapper(0, 'mariadb-upgrade', 'sleep infinity') do
      lab.start(0, await: false)
      wait('the upgrade to time out') { log(0).match?(/upgrade.failed .*no progress for \d+ s/) }
    end
    with_program_wrapper(0, 'mariadb-backup', 'sleep infinity') do
      expect(status_and_error(backup(0, 'take'))).to match([1, /no progress for 4 s/])
    end
  end
end
