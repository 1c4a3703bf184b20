# frozen_string_literal: true

require_relative 'support/cluster_helpers'

RSpec.describe 'members with diverged data', type: :cluster do
  ClusterSpec.with_lab(self, 'fork', ops: ClusterSpec::MINIMAL_WITH_PROXY)

  after do |example|
    next if example.exception

    lab.members.each { |i| lab.exec(i, 'nft', 'add table inet galera; delete table inet galera') if lab.vm(i).up? }
    reset_cluster
  end

  def position(instance) = grastate(instance).values_at('uuid', 'seqno').join(':')

  # Starts mariadbd as an operator would, without the supervisor.
  def start_mariadbd_manually(instance, *options)
    lab.exec(instance, 'sh', '-c',
             "setsid setpriv --reuid=vcap --regid=vcap --init-groups #{lab.series.program('mariadbd')} " \
                                   "--defaults-file=/var/vcap/jobs/mariadb/config/my.cnf #{options.join(' ')} " \
                                   '>/dev/null 2>&1 </dev/null &')
  end

  # Adds a partition that `lab.heal` does not remove.
  def drop_from(from, at:)
    expect(lab.exec(at, 'nft',
                    'add table inet galera; add chain inet galera in { type filter hook input priority 0; }; ' \
                               "add rule inet galera in ip saddr #{lab.address(from)} drop")).to be_ok
  end

  # Commits the rows on mysql/2 only, and leaves all members stopped.
  def commit_only_on_mysql2(*notes)
    write(0, "on all members #{SecureRandom.hex(4)}")
    [0, 1].each { |i| lab.stop(i) }
    notes.each { |note| expect(lab.sql(2, "INSERT INTO ledger.entries VALUES ('#{note}')")).to be_ok }
    lab.stop(2)
  end

  def expect_refused(pattern, times: 3)
    times.times do
      wait_detail('mysql/2', pattern)
      lab.exec(2, 'pkill', '-KILL', '-x', 'galera-start')
      wait('a new supervisor') { supervisor(2) }
    end
    wait_detail('mysql/2', pattern)
    expect(lab.mariadbd(2)).to be_nil
  end

  def entries(instance) = rows(instance, 'SELECT note FROM ledger.entries').flatten

  # Covers: Q10, Q11, H13, G14
  it 'never wipes or admits by IST a member that is ahead, across restarts, until the operator abandons its data' do
    commit_only_on_mysql2('lost 1', 'lost 2', 'lost 3')
    lab.power_off(2)
    before = offline_position(2)
    [0, 1].each { |i| lab.start(i, await: false) }
    # Choose mysql/1: mysql/0 left earlier, and a view change consumes a seqno like a transaction.
    forced = lab.exec(0, '/var/vcap/jobs/bootstrap/bin/run', 'mysql/1', '--accept-missing', 'mysql/2')
    expect(forced.text).to include('Recovered: mysql/1', 'Not joined'), forced.to_s
    lab.power_on(2)
    lab.start(2, await: false)
    # Plain Galera would abort with "Reversing history", zero grastate.dat, and request an SST at the next start.
    ahead = /AheadOfCluster: .*its last \d+ transactions/
    expect_refused(ahead)
    number = supervisor(2)['detail'][/its last \d+ transactions/]
    # Once the cluster has passed that seqno, plain Galera would admit the member by IST, report Synced, and stay
    # diverged.
    40.times { |n| write(0, "onward #{SecureRandom.hex(4)} #{n}") }
    expect_refused(/AheadOfCluster: .*#{number}/)
    expect(position(2)).to eq(before)
    expect(lab.exec(2, 'ls', data_path(2, 'ledger')).out).to include('entries.ibd')

    plan = ctl(2, 'rejoin')
    expect([plan.status, plan.text])
      .to match([
        0,
        a_string_matching(
          /At stake: \d+ transactions that the cluster lacks.*MiB.*rejoin \\\s+--abandon-data=/m
        )
      ])
    expect(lab.mariadbd(2)).to be_nil
    decision = plan.out[/--abandon-data=\S+/]
    # A position that belongs to another member is refused.
    elsewhere = ctl(2, 'rejoin', decision.sub(/\d+\z/, '7'))
    expect([elsewhere.status, elsewhere.text])
      .to match([3, a_string_including('meant for another member', 'Nothing was changed')])
    abandoned = ctl(2, 'rejoin', decision)
    expect([abandoned.status, abandoned.text])
      .to match([0, a_string_matching(%r{Abandoned: kept in /var/vcap/store/mariadb/data.abandoned-\S+})]),
          abandoned.to_s
    wait_healthy
    expect_nothing_lost
    expect(entries(2)).not_to include('lost 1')
    kept = abandoned.out[%r{/var/vcap/store/mariadb/data.abandoned-[^. ]+}]
    expect(lab.exec(2, 'cat', "#{kept}/grastate.dat").out).to include(before.split(':').first, before.split(':').last)
    lab.exec(2, 'rm', '-rf', kept)
  end

  # Covers: Q11
  it 'lets the operator bootstrap the member that is ahead; the others keep their data until it is abandoned' do
    commit_only_on_mysql2('now kept 1', 'now kept 2')
    lab.power_off(2)
    [0, 1].each { |i| lab.start(i, await: false) }
    # Choose mysql/1: mysql/0 left earlier, and a view change consumes a seqno like a transaction.
    forced = lab.exec(0, '/var/vcap/jobs/bootstrap/bin/run', 'mysql/1', '--accept-missing', 'mysql/2')
    expect(forced.text).to include('Recovered: mysql/1', 'Not joined'), forced.to_s
    expect(lab.sql(1, "INSERT INTO ledger.entries VALUES ('on the other side')")).to be_ok
    lab.power_on(2)
    lab.start(2, await: false)
    wait_detail('mysql/2', /AheadOfCluster/)
    [0, 1].each { |i| lab.stop(i, skip_drain: true) }
    wait_detail(
      'mysql/2',
      /MembersUnreachable: mysql\/0 .*galera-ctl bootstrap mysql\/2 --accept-missing mysql\/0 --accept-missing mysql\/1/
    )
    result = lab.exec(2, '/var/vcap/jobs/bootstrap/bin/run', 'mysql/2', '--accept-missing', 'mysql/0',
                      '--accept-missing', 'mysql/1')
    expect(result.text)
      .to include('Recovered: mysql/2 was bootstrapped', 'Not joined', 'Excluded: mysql/1'), result.to_s
    [0, 1].each { |i| lab.start(i, await: false) }
    [0, 1].each do |i|
      wait_detail("mysql/#{i}", /AheadOfCluster/)
      expect(ctl(i, 'rejoin', '--abandon-data')).to be_ok
    end
    ledger.concat(['now kept 1', 'now kept 2'])
    wait_healthy
    expect_nothing_lost
    expect(entries(0)).not_to include('on the other side')
    [0, 1].each { |i| lab.exec(i, 'sh', '-c', 'rm -rf /var/vcap/store/mariadb/data.abandoned-*') }
  end

  # Covers: Q10, H13, G14
  it 'keeps the data of running, partitioned members that a forced bootstrap excluded, when the network heals' do
    lab.isolate(2)
    wait('a primary component without mysql/2') { [0, 1].all? { |i| wsrep(i, 'cluster_size') == '2' && synced?(i) } }
    expect(lab.sql(0, "INSERT INTO ledger.entries VALUES ('only on the two')")).to be_ok
    wait('mysql/1 to apply the row') { entries(1).include?('only on the two') }
    # Heal this link last: together the two would regain quorum before they learn of the forced bootstrap.
    [[0, 1], [1, 0]].each { |at, from| drop_from(from, at: at) }
    wait('all members to be non-Primary') { lab.members.none? { |i| wsrep(i, 'cluster_status') == 'Primary' } }
    forced = lab.exec(2, '/var/vcap/jobs/bootstrap/bin/run', 'mysql/2', '--accept-missing', 'mysql/0',
                      '--accept-missing', 'mysql/1')
    expect(forced.text).to include('Recovered: mysql/2 was bootstrapped', 'Not joined'), forced.to_s
    40.times { |n| write(2, "onward #{SecureRandom.hex(4)} #{n}") }
    expect([0, 1].all? { |i| lab.mariadbd(i) }).to be(true)
    # Plain Galera would merge them by IST, report Synced, and stay diverged.
    lab.heal
    [0, 1].each { |i| wait_detail("mysql/#{i}", /AheadOfCluster: .*its last \d+ transactions/) }
    [0, 1].each { |i| open_group_port(i) }
    expect([0, 1].map do |i|
      log(i).scan('formed a primary component without this member, under a new group name').size
    end).to all(be >= 1)
    [0, 1].each { |i| expect(ctl(i, 'rejoin', '--abandon-data')).to be_ok }
    wait_healthy
    expect_nothing_lost
    [0, 1].each do |i|
      expect(lab.exec(i, 'sh', '-c', 'ls /var/vcap/store/mariadb/data.abandoned-*/ledger').out)
        .to include('entries.ibd')
      lab.exec(i, 'sh', '-c', 'rm -rf /var/vcap/store/mariadb/data.abandoned-*')
    end
  end

  # Covers: Q10, H13
  it 'refuses to join a member that is ahead of a manually bootstrapped cluster' do
    commit_only_on_mysql2('before the manual bootstrap')
    before = position(2)
    # mysql/1 is the more advanced of the two, because a view change consumes a seqno like a transaction.
    lab.exec(1, 'sed', '-i', 's/safe_to_bootstrap: 0/safe_to_bootstrap: 1/', data_path(1, 'grastate.dat'))
    start_mariadbd_manually(1, '--wsrep-new-cluster')
    wait('mysql/1 to be primary') { synced?(1) }
    30.times { |n| write(1, "fork #{SecureRandom.hex(4)} #{n}") }
    [1, 0, 2].each { |i| lab.start(i, await: false) }
    expect_refused(/AheadOfCluster/, times: 1)
    expect(position(2)).to eq(before)
    wait_healthy_among([0, 1])
    expect(ctl(2, 'rejoin', '--abandon-data', '--delete')).to be_ok
    wait_healthy
    expect_nothing_lost
    expect(lab.exec(2, 'sh', '-c', 'ls /var/vcap/store/mariadb').out).not_to include('abandoned')
  end

  # Covers: H13, H17
  it 'adopts a mariadbd that was bootstrapped manually while the supervisor waited, and records the epoch' do
    commit_only_on_mysql2('before the adopted bootstrap')
    lab.start(1, await: false)
    wait_phase(1, 'waiting')
    lab.exec(1, 'sed', '-i', 's/safe_to_bootstrap: 0/safe_to_bootstrap: 1/', data_path(1, 'grastate.dat'))
    wait('the supervisor to re-read the data directory') do
      log(1).include?('data.changed') && supervisor(1)['phase'] == 'waiting'
    end
    expect(lab.mariadbd(1)).to be_nil
    start_mariadbd_manually(1, '--wsrep-new-cluster')
    wait('mariadbd to be adopted') { supervisor(1)&.dig('child', 'start_mode') == 'adopted' }
    wait('the bootstrap to be recorded') { epoch_history(1).last == %w[mysql/1 manual] }
    [0, 2].each { |i| lab.start(i, await: false) }
    expect_refused(/AheadOfCluster/, times: 1)
    wait_healthy_among([0, 1])
    expect(ctl(2, 'rejoin', '--abandon-data', '--delete')).to be_ok
    wait_healthy
    expect_nothing_lost
  end

  # Covers: H10, H12, S4, Q20, D4
  it 'reports a split brain after a manual pc.bootstrap, changes nothing, and refuses to rejoin the losing side' do
    write(0, "before the split #{SecureRandom.hex(4)}")
    # Block Galera only; the agents stay reachable.
    close_group_port(2)
    wait('mysql/2 to lose quorum') { wsrep(2, 'cluster_status') == 'non-Primary' }
    expect(lab.sql(2, "SET GLOBAL wsrep_provider_options='pc.bootstrap=YES'")).to be_ok
    wait('two primaries') { [0, 1].all? { |i| synced?(i, cluster_size: '2') } && synced?(2) }
    expect(lab.sql(2, "INSERT INTO ledger.entries VALUES ('other side')")).to be_ok
    pids = lab.members.map { |i| lab.mariadbd(i) }
    expect([ctl(0, 'status').status, ctl(0, 'status').text])
      .to match([12, a_string_matching(%r{Split brain: .*mysql/0, mysql/1 \| mysql/2.*galera-ctl runbook SplitBrain})])
    refused = errand
    expect(refused.values.map(&:status)).to eq([3, 3, 3]), errand_output(refused)
    expect(refused.values.map(&:out)).to all(include('SplitBrain'))
    expect(lab.members.map { |i| lab.mariadbd(i) }).to eq(pids)
    wait('the manual promotion to be recorded') { epoch_history(2).last == %w[mysql/2 manual] }
    # A member that starts during the split brain joins neither side.
    lab.stop(1)
    lab.start(1, await: false)
    wait_detail('mysql/1', /SplitBrain/)
    lab.stop(2)
    wait_healthy_among([0, 1])
    40.times { |n| write(0, "the side that stays #{SecureRandom.hex(4)} #{n}") }
    open_group_port(2)
    lab.start(2, await: false)
    expect_refused(/AheadOfCluster: .*its last \d+ transactions/, times: 1)
    expect(ctl(2, 'rejoin', '--abandon-data', '--delete')).to be_ok
    wait_healthy
    expect_nothing_lost
  end

  # Covers: G12
  it 'refuses to join with the data of another cluster, and keeps that data' do
    write(0, "not of the other cluster #{SecureRandom.hex(4)}")
    lab.stop(2)
    remove_data_files(2, 'grastate.dat', 'galera.cache', 'gvwstate.dat')
    start_mariadbd_manually(2, '--wsrep-cluster-address=gcomm://', '--wsrep-new-cluster')
    wait('a cluster with a new state UUID') { synced?(2) }
    expect(lab.sql(2, 'CREATE DATABASE elsewhere')).to be_ok
    lab.kill(2, 'TERM')
    wait('mariadbd to exit') { lab.mariadbd(2).nil? }
    before = position(2)
    lab.start(2, await: false)
    expect_refused(/JoinRefused: this member's state UUID/)
    expect(position(2)).to eq(before)
    expect(lab.exec(2, 'ls', data_path(2)).out).to include('elsewhere')
    expect(ctl(2, 'rejoin', '--abandon-data', '--delete')).to be_ok
    wait_healthy
    expect_nothing_lost
  end

  it 'does not trust the position of an older copy of the data directory that was put back manually' do
    write(0, "on both #{SecureRandom.hex(4)}")
    lab.stop(2)
    expect(lab.exec(2, 'cp', '-a', data_path(2), '/var/vcap/store/mariadb/older-copy')).to be_ok
    lab.start(2)
    wait_healthy
    write(0, "not in the copy #{SecureRandom.hex(4)}")
    lab.stop(2)
    expect(lab.exec(2, 'sh', '-c', "rm -rf #{data_path(2)}; mv /var/vcap/store/mariadb/older-copy #{data_path(2)}"))
      .to be_ok
    lab.start(2)
    wait_healthy
    expect(log(2)).to match(/data.quarantined .*the data directory was replaced/)
    lab.exec(2, 'sh', '-c', 'rm -rf /var/vcap/store/mariadb/data.quarantined-*')
    expect_nothing_lost
  end

  it 'rejects the same conflicts as its peers on a member that restarts at once after a kill' do
    rows(0,
         'CREATE DATABASE stale; CREATE TABLE stale.gate (a INT PRIMARY KEY); ' \
         'CREATE TABLE stale.t (a INT PRIMARY KEY, n INT); ' \
            'INSERT INTO stale.t VALUES (1, 0)')
    # A longer timeout lets mysql/0 return within the view change, even on a busy machine.
    suspect_after = lambda do |seconds|
      [1, 2].each { |i| rows(i, "SET GLOBAL wsrep_provider_options = 'evs.suspect_timeout=PT#{seconds}S'") }
    end
    suspect_after.call(14)
    # Make mysql/1 lag: one applier loops in a trigger while a variable is set, and the others wait for their turn to
    # commit.
    rows(1,
         'SET wsrep_sync_wait = 1; SELECT * FROM stale.t; ' \
         "SET GLOBAL slave_run_triggers_for_rbr = YES, GLOBAL max_error_count = 7, SESSION wsrep_on = OFF;\n" \
            "DELIMITER //\nCREATE TRIGGER stale.blocker BEFORE INSERT ON stale.gate FOR EACH ROW WHILE " \
            '@@global.max_error_count = 7 DO DO SLEEP(0.1); END WHILE//')
    rows(0, [*(1..12).map { |a| "INSERT INTO stale.gate VALUES (#{a})" }, 'UPDATE stale.t SET n = n + 1'].join('; '))
    wait('mysql/2 to apply the update') { value(2, 'SELECT n FROM stale.t') == '1' }
    view = wsrep(2, 'cluster_conf_id')
    # The supervisor dies first, so that the server is not evicted.
    %w[galera-start mariadbd].each { |program| lab.exec(0, 'pkill', '-KILL', '-x', program) }
    wait('mysql/0 to be in the group again') do
      wsrep_status(2, 'cluster_conf_id', 'cluster_size').then do |it|
        it['cluster_conf_id'] != view && it['cluster_size'] == '3'
      end
    end
    sent = wsrep(1, 'replicated')
    stale = Thread.new { lab.sql(1, 'SET wsrep_retry_autocommit = 0; UPDATE stale.t SET n = n + 10', limit: 120) }
    wait('the conflict to be sent') { wsrep(1, 'replicated') != sent }
    rows(1, 'SET GLOBAL max_error_count = DEFAULT, GLOBAL slave_run_triggers_for_rbr = NO')
    expect(stale.value.err).to include('Deadlock')
    wait_healthy
    expect(lab.members.map { |i| value(i, 'SET wsrep_sync_wait = 1; SELECT n FROM stale.t') }).to eq(%w[1 1 1])
    rows(0, 'DROP DATABASE stale')
    suspect_after.call(5)
  end

  # Reads grastate.dat of a VM that is powered off.
  def offline_position(instance)
    lab.vm(instance).with_disk { |disk| File.read("#{disk}/mariadb/data/grastate.dat") }.scan(/^(\w+):\s*(\S+)/).to_h
      .values_at('uuid', 'seqno').join(':')
  end
end
