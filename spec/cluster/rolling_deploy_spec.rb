# frozen_string_literal: true

require_relative 'support/client_load'

# A client writes through the proxy throughout. Every acknowledged write is then checked on every member.
RSpec.describe 'rolling deploys under load', :aggregate_failures, :gate, type: :cluster do
  ClusterSpec.with_lab_and_client(self, 'cycle', ops: ClusterSpec::DEFAULT)

  it 'rejects a timeout without a unit before it stops any member' do
    valid = lab.properties
    pids = lab.members.map { |i| lab.mariadbd(i) }
    expect { lab.deploy(properties: valid.merge('mariadb.stop_timeout' => 300)) }
      .to raise_error(/stop_timeout: expected a duration .* found 300\. Example: 240s/)
    expect(lab.members.map { |i| lab.mariadbd(i) }).to eq(pids).and all(be_truthy)
    lab.deploy(properties: valid)
    expect(lab.members.map { |i| lab.mariadbd(i) }).to eq(pids)
  end

  # Covers: K15, Q8, Q9
  it 'rolls out a configuration change and the mariadb-upgrade step one member at a time' do
    before = lab.members.to_h { |i| [i, log(i).lines.size] }
    # Pretend that an older server wrote the data.
    lab.members.each { |i| lab.exec(i, 'sh', '-c', "echo 10.6.1-MariaDB >#{upgrade_info_file}") }
    without_outage('a rolling update of 3') do
      deploy = nil
      # Writes must resume on another member, without waiting for the old writer to return.
      with_program_held([client.served_by], 'mariadbd', only: Failpoints::SERVER_START) do |held|
        deploy = Thread.new { lab.deploy(properties: lab.properties.merge('mariadb.max_connections' => 66)) }
        wait('the old writer to be about to start again', 240) { held.call.any? || deploy.join(0) }
        expect(held.call).not_to be_empty
        client.wait_for_writes
      end
      deploy.join
    end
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
    client =
      '/var/vcap/packages/mariadb/bin/mariadb --no-defaults --socket=/var/vcap/sys/run/mariadb/mysqld.sock --user=vcap'
    rows(0, 'CREATE DATABASE passing')
    lab.exec(1, 'sh', '-c', "echo 10.6.1-MariaDB >#{upgrade_info_file}")
    supervisor_log = Lab::LogTail.new(lab.vm(1), Lab::LogTail::SUPERVISOR)
    # The real upgrade locks mysql.proc for milliseconds. Here its first attempt keeps the lock until it is killed.
    keep_lock = "mkdir /tmp/first-upgrade && { echo 'SET wsrep_on = OFF; LOCK TABLES mysql.proc WRITE;'; " \
                "sleep infinity; } | #{client}"
    without_outage('an upgrade during concurrent DDL') do
      with_program_wrapper(1, 'mariadb-upgrade', keep_lock) do
        lab.exec(1, 'pkill', '-KILL', '-x', 'galera-start')
        wait('the upgrade to lock mysql.proc') do
          rows(1, "SHOW OPEN TABLES FROM mysql WHERE `Table` = 'proc' AND In_use > 0").any? &&
            lab.exec(1, 'test', '-d', '/tmp/first-upgrade').ok?
        end
        rows(0, 'DROP DATABASE passing')
        events = +''
        wait('the upgrade to finish') { (events << supervisor_log.read).include?('upgrade.done') }
        expect(events).to match(/upgrade.yielded .*upgrade.done/m)
      end
    end
  end

  it 'recreates one member on its disk, and one that lost both VM and disk' do
    without_outage('bosh recreate of one') { lab.recreate(1, drain: true) }
    without_outage('a VM and its disk lost, and recreated') do
      with_backup_stream_held([0, 1], 'ibdata1') do |held|
        lab.recreate(2, lose_disk: true, await: false)
        wait('the donor to stream its data') { held.call.any? }
        client.wait_for_writes
      end
      wait_healthy
    end
  end

  # Covers: H17
  it 'replaces the agent and supervisor executables without restarting mariadbd' do
    pids = lab.members.map { |i| lab.mariadbd(i) }
    without_outage('supervisors and agents replaced') do
      lab.members.each do |i|
        lab.exec(i, 'sh', '-c',
                 'cd /var/vcap/packages/mariadb-galera/bin && cp mariadb-galera .next && mv .next mariadb-galera')
        lab.exec(i, 'pkill', '-KILL', '-x', 'galera-start|galera-agent')
        wait('the supervisor to have adopted mariadbd') { supervisor(i)&.dig('child', 'start_mode') == 'adopted' }
        wait('the agent to be back') { http(i, '/', auth: false).first == 200 }
      end
    end
    expect(lab.members.map { |i| lab.mariadbd(i) }).to eq(pids)
  end
end

RSpec.describe 'scaling under load', :aggregate_failures, type: :cluster do
  ClusterSpec.with_lab_and_client(self, 'cycle', nodes: 1, ops: ClusterSpec::MINIMAL_WITH_PROXY)

  # Covers: Q5, Q6, S6
  it 'scales from 1 to 3 to 5 members, updates and bootstraps the 5, and scales in to 3' do
    with_client_load('1 to 3') { lab.deploy(nodes: 3) }
    # mysql/0 was the whole cluster, so it does not wait for the members that are deployed after it.
    expect(log(0)).to include('LastToLeave')
    without_outage('3 to 5') { lab.deploy(nodes: 5) }
    expect(lab.members.map { |i| wsrep(i, 'cluster_size') }).to eq(%w[5 5 5 5 5])
    without_outage('a rolling update of 5') do
      lab.deploy(properties: lab.properties.merge('mariadb.max_connections' => 55))
    end
    with_client_load('all 5 are killed') { crash_and_bootstrap }
    without_outage('5 to 3') { lab.deploy(nodes: 3) }
  end

  # Covers: Q4, Q7
  it 'scales in to one member, which keeps serving' do
    with_client_load('3 to 1') { lab.deploy(nodes: 1) }
    expect(lab.members).to eq(%w[mysql/0])
  end
end
