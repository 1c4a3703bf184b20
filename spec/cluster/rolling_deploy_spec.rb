# frozen_string_literal: true

require_relative 'support/client_load'

# A client writes through the proxy throughout. Every acknowledged write is then checked on every member.
RSpec.describe 'rolling deploys under load', :aggregate_failures, type: :cluster do
  # Not with rsync: if Galera picks the writer as donor, an rsync SST blocks all writes for as long as it takes.
  ClusterSpec.with_lab_and_client(self, 'cycle', nodes: 1, ops: ClusterSpec::SMALL_WITH_PROXY)

  # Covers: Q5, Q6, S6
  it 'scales from 1 to 3 to 5 members, updates and jointly bootstraps the 5, and scales in to 3' do
    with_client_load('1 to 3') { lab.deploy(nodes: 3) }
    # mysql/0 was the whole cluster, so it does not wait for the members that are deployed after it.
    expect(log(0)).to include('LastToLeave')
    stats = with_client_load('3 to 5') { lab.deploy(nodes: 5) }
    expect(stats.longest_gap).to be < ClusterSpec::MAX_FAILOVER_SECONDS
    expect(lab.members.map { |i| wsrep(i, 'cluster_size') }).to eq(%w[5 5 5 5 5])
    stats = with_client_load('a rolling update of 5') { lab.deploy(properties: lab.properties.merge('mariadb.max_connections' => 55)) }
    expect(stats.longest_gap).to be < ClusterSpec::MAX_FAILOVER_SECONDS
    with_client_load('all 5 are killed') { crash_and_bootstrap_jointly }
    stats = with_client_load('5 to 3') { lab.deploy(nodes: 3) }
    expect(stats.longest_gap).to be < ClusterSpec::MAX_FAILOVER_SECONDS
  end

  it 'rejects a timeout without a unit before it stops any member' do
    valid = lab.properties
    pids = lab.members.map { |i| lab.mariadbd(i) }
    expect { lab.deploy(properties: valid.merge('mariadb.stop_timeout' => 300)) }.to raise_error(/stop_timeout: expected a duration .* found 300\. Example: 240s/)
    expect(lab.members.map { |i| lab.mariadbd(i) }).to eq(pids).and all(be_truthy)
    lab.deploy(properties: valid)
    expect(lab.members.map { |i| lab.mariadbd(i) }).to eq(pids)
  end

  # Covers: K15, Q8, Q9
  it 'rolls out a configuration change and the mariadb-upgrade step one member at a time' do
    before = lab.members.to_h { |i| [i, log(i).lines.size] }
    # Pretend that an older server wrote the data.
    lab.members.each { |i| lab.exec(i, 'sh', '-c', "echo 10.6.1-MariaDB >#{upgrade_info_file}") }
    stats = with_client_load('a rolling update of 3') { lab.deploy(properties: lab.properties.merge('mariadb.max_connections' => 66)) }
    expect(stats.longest_gap).to be < ClusterSpec::MAX_FAILOVER_SECONDS
    lab.members.each do |i|
      expect(value(i, 'SELECT @@max_connections')).to eq('66')
      now = log(i).lines.drop(before[i]).join
      expect(now.scan(/view.changed .*primary=true size=1/)).to eq([]), "the cluster shrank to #{i} alone"
      expect(now).to match(/view.changed .*primary=true size=3/)
      expect(lab.exec(i, 'cat', '/var/vcap/store/mariadb/galera/journal.jsonl').out).to match(/view.changed/)
      expect(now).to include('upgrade.done')
      expect(lab.exec(i, 'cat', upgrade_info_file).out).not_to include('10.6.1')
      expect(log(i, 'mariadb/mariadb-upgrade.log')).to include('Phase')
    end
  end

  it 'interrupts mariadb-upgrade when it deadlocks with a DROP DATABASE on another member and blocks all writes' do
    client = '/var/vcap/packages/mariadb/bin/mariadb --no-defaults --socket=/var/vcap/sys/run/mariadb/mysqld.sock --user=vcap'
    statements = 'DROP DATABASE IF EXISTS passing; CREATE DATABASE passing; CREATE TABLE passing.t (id INT PRIMARY KEY); INSERT INTO passing.t VALUES (1);'
    # One client runs DDL continuously, so that it collides with the upgrade within a few attempts.
    churn = "while echo '#{statements}'; do :; done | #{client} --force"
    before = log('mysql/1').lines.size
    new_log = -> { log('mysql/1').lines.drop(before).join }
    busy = Thread.new { lab.exec('mysql/0', 'setpriv', '--reuid=vcap', '--regid=vcap', '--clear-groups', 'sh', '-c', churn, limit: 240) }
    stats = with_client_load('an upgrade during concurrent DDL') do
      wait('the upgrade to collide with a DROP DATABASE', 120) do
        lab.exec('mysql/1', 'sh', '-c', "echo 10.6.1-MariaDB >#{upgrade_info_file}")
        seen = new_log.call.scan('upgrade.').size
        lab.exec('mysql/1', 'pkill', '-KILL', '-x', 'galera-start')
        wait('the upgrade to finish or yield') { new_log.call.scan('upgrade.').size > seen }
        new_log.call.include?('upgrade.yielded_to_applier')
      end
      lab.exec('mysql/0', 'pkill', '-KILL', '-x', 'mariadb')
      wait('the upgrade to finish') { new_log.call.split('upgrade.yielded_to_applier').last.include?('upgrade.done') }
    end
    expect(stats.longest_gap).to be < 15
  ensure
    lab.exec('mysql/0', 'pkill', '-KILL', '-x', 'mariadb')
    busy&.join
  end

  it 'recreates one member on its disk, and one that lost both VM and disk' do
    expect(with_client_load('bosh recreate of one') { lab.recreate(1, drain: true) }.longest_gap).to be < ClusterSpec::MAX_FAILOVER_SECONDS
    expect(with_client_load('a VM and its disk lost, and recreated') { lab.recreate(2, lose_disk: true) }.longest_gap).to be < 25
  end

  # Covers: H17
  it 'replaces the agent and supervisor executables without restarting mariadbd' do
    pids = lab.members.map { |i| lab.mariadbd(i) }
    stats = with_client_load('supervisors and agents replaced') do
      lab.members.each do |i|
        lab.exec(i, 'sh', '-c', 'cd /var/vcap/packages/mariadb-galera/bin && cp mariadb-galera .next && mv .next mariadb-galera')
        lab.exec(i, 'pkill', '-KILL', '-x', 'galera-start|galera-agent')
        wait('the supervisor to have adopted mariadbd') { supervisor(i)&.dig('child', 'start_mode') == 'adopted' }
        wait('the agent to be back') { http(i, '/', auth: false).first == 200 }
      end
    end
    expect(lab.members.map { |i| lab.mariadbd(i) }).to eq(pids)
    expect(stats.longest_gap).to be < ClusterSpec::MAX_FAILOVER_SECONDS
  end

  # Covers: Q4, Q7
  it 'scales in to one member, which keeps serving' do
    with_client_load('3 to 1') { lab.deploy(nodes: 1) }
    expect(lab.members).to eq(%w[mysql/0])
  end
end
