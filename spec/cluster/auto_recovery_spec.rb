# frozen_string_literal: true

require_relative '../../ci/chaos.d/stale_node'
require_relative 'support/cluster_helpers'

RSpec.describe 'automatic recovery', type: :cluster do
  ClusterSpec.with_lab(self, 'auto', ops: ClusterSpec::DEFAULT)

  # A power loss before the SST is flushed leaves that member without a position.
  before { wait_sst_flushed }
  # The previous example's coordinator releases its fences only after all members are Synced.
  before { wait('all fences to be released') { lab.members.none? { |i| supervisor(i)&.dig('fence') } } }
  after { |example| reset_cluster unless example.exception }

  describe 'by PC recovery, without a new epoch' do
    it 'recovers when all members are killed at once', :gate do
      before = epoch_history(0)
      write(1, 'before all were killed')
      # Wait until all have applied the write: a member that crashes in its DDL has no position and cannot do PC
      # recovery.
      expect_nothing_lost
      rows(1, "INSERT INTO ledger.entries VALUES ('at the last moment')")
      ledger << 'at the last moment'
      kill_all
      wait_healthy
      expect_nothing_lost
      expect(epoch_history(0)).to eq(before)
    end

    # Covers: K1, K2, K12, K13, K17, K14
    it 'recovers from stale views: members partitioned one by one, all killed, network healed', :gate do
      isolate_and_wait(2)
      write(0, 'while mysql/2 was cut off')
      lab.cut_link(0, 1)
      wait('all members to be non-Primary') { lab.members.none? { |i| wsrep(i, 'cluster_status') == 'Primary' } }
      wait('the health checks to report non-primary') do
        lab.members.all? { |i| http(i, '/').last.start_with?('non-primary:') }
      end
      modes = start_modes_during([2]) do
        kill_all
        lab.members.each { |i| wait_phase(i, 'waiting') }
        wait_detail('mysql/0', %r{MembersUnreachable: mysql/1 \(.*mysql/2 \(})
        lab.heal
        wait_healthy(limit: 180)
      end
      expect_nothing_lost
      # mysql/2 joins, because its saved view is older.
      expect(modes.uniq).to eq(['Join'])
    ensure
      lab.heal
    end

    # Covers: T2
    it 'waits for the most advanced member when it is lost before donating, and recovers once it returns' do
      locks = block_appliers(1, 2)
      write(0, 'only one of them has applied this')
      lab.power_off(0, 1, 2)
      locks.each(&:join)
      lab.power_on(1, 2)
      # Block IST before PC recovery can start.
      [1, 2].each { |i| close_group_port(i, 4568) }
      lab.power_on(0)
      wait('PC recovery to complete') { wsrep(0, 'cluster_status') == 'Primary' }
      lab.power_off(0)
      [1, 2].each { |i| open_group_port(i) }
      [1, 2].each { |i| wait_phase(i, 'waiting') }
      expect([1, 2].map { |i| log(i) }).to all(include('Failed to establish quorum'))
      lab.power_on(0)
      wait_healthy
      expect_nothing_lost
    end

    # Covers: S19
    it 'recovers from a power loss of all VMs under write load', :gate do
      before = epoch_history(0)
      written = under_load(1) { lab.power_off(0, 1, 2) }
      lab.power_on(0, 1, 2)
      wait_healthy
      expect(written).to be > 20
      expect_nothing_lost
      expect(epoch_history(0)).to eq(before)
    end

    it 'keeps the collation of a new database in a power loss', :gate, :patched do
      rows(1, 'CREATE DATABASE latin COLLATE latin1_german1_ci')
      write(1, 'after CREATE DATABASE')
      expect_nothing_lost
      lab.power_off(0, 1, 2)
      lab.power_on(0, 1, 2)
      wait_healthy
      expect(lab.members.map { |i| value(i, 'USE latin; SELECT @@collation_database') }).to all(eq('latin1_german1_ci'))
    end

    it 'recovers when a survivor without quorum is stopped with SIGTERM before all restart' do
      before = epoch_history(0)
      lab.power_off(0, 1)
      wait('mysql/2 to lose quorum') { wsrep(2, 'cluster_status') == 'non-Primary' }
      lab.monit(2, 'unmonitor', 'mariadb')
      lab.exec(2, 'pkill', '-TERM', '-x', 'galera-start')
      wait('mariadbd to exit') { lab.mariadbd(2).nil? }
      wait('the supervisor to rewrite gvwstate.dat, which Galera removes on shutdown') do
        lab.exec(2, 'test', '-s', data_path(2, 'gvwstate.dat')).ok?
      end
      lab.power_on(0, 1)
      lab.monit(2, 'start', 'mariadb')
      wait_healthy
      expect_nothing_lost
      expect(epoch_history(0)).to eq(before)
    end
  end

  describe 'by a bootstrap with a proof' do
    # Covers: G7, G8, G16, Q4
    it "bootstraps the last member to leave after a graceful stop and start in BOSH's order", :gate do
      write(0, 'before the full stop')
      lab.stop
      expect(grastate(2)['safe_to_bootstrap']).to eq('1')
      lab.start
      wait_healthy
      expect_nothing_lost
      # All agents are up by then, so either proof may hold first.
      expect(epoch_history(0).last).to eq(['mysql/2', 'LastToLeave']).or eq(['mysql/2', 'EveryMemberSeen'])
    end

    it 'recovers after all members stop simultaneously and none is safe_to_bootstrap' do
      lab.stop(nil, parallel: true)
      lab.start(nil, parallel: true)
      wait_healthy
      expect_nothing_lost
    end

    # Covers: A3
    it 'uses LastToLeave only once a majority confirms that no later epoch exists', :gate do
      [0, 1].each { |i| lab.stop(i) }
      write(2, 'alone')
      lab.stop(2)
      lab.start(2, await: false)
      wait_detail('mysql/2', /MembersUnreachable: mysql\/0/)
      expect(lab.mariadbd(2)).to be_nil
      lab.start(1, await: false)
      wait_healthy_among([1, 2])
      expect(member_state(2)['epoch_history'].last)
        .to include('bootstrapped_member' => 'mysql/2', 'proof' => a_string_starting_with('LastToLeave'))
      lab.start(0, await: false)
      wait_healthy
      expect_nothing_lost
    end

    # Covers: G2, G9, G13, H12
    it 'bootstraps under one coordinator when all members crashed and lost their saved views', :gate do
      before = member_state(0)['epoch_history'].size
      crash_and_bootstrap
      expect(lab.members.map { |i| member_state(i)['epoch_history'].size }).to eq([before + 1] * 3)
      wait('the coordinator to log completion') { lab.members.any? { |i| log(i).include?('auto_bootstrap.succeeded') } }
      wait('all fences to be released') { lab.members.all? { |i| supervisor(i)['fence'].nil? } }
    end

    # PC recovery takes over if mysql/0 is back before the other two have a proof.
    # Covers: K8, K17
    it 'recovers from a staggered crash: one member first, the other two later, all restarted at once', :gate do
      lab.power_off(0)
      wait('a primary component of two') { [1, 2].all? { |i| wsrep(i, 'cluster_size') == '2' && synced?(i) } }
      written = under_load(2) { lab.power_off(1, 2) }
      lab.power_on(0, 1, 2)
      wait_healthy
      expect(written).to be > 20
      expect_nothing_lost
    end

    it 'uses LastViewComplete when the missing member left before the others lost power', :gate do
      lab.power_off(2)
      wait('a primary component of two') { [0, 1].all? { |i| wsrep(i, 'cluster_size') == '2' && synced?(i) } }
      write(0, 'without mysql/2')
      wait('both members to persist their view') { [0, 1].all? { |i| persisted_view_size(i) == 2 } }
      lab.power_off(0, 1)
      # Simulate a torn write of gvwstate.dat on one member. Its member state still has the last view.
      lab.vm(1).with_disk { |disk| File.write("#{disk}/mariadb/data/gvwstate.dat", '') }
      lab.power_on(0, 1)
      wait_healthy_among([0, 1])
      expect(epoch_history(0).last.last).to eq('LastViewComplete')
      expect_nothing_lost(%w[mysql/0 mysql/1])
      lab.power_on(2)
      wait_healthy
      expect_nothing_lost
    end

    it 'restarts a component without quorum if one of its members is behind' do
      lagging_server = lab.mariadbd(1)
      lab.isolate(1)
      wait('mysql/1 to lose quorum') { wsrep(1, 'cluster_status') == 'non-Primary' && synced?(2, cluster_size: '2') }
      write(2, 'while mysql/1 was cut off')
      lab.vm(0).power_off
      wait('mysql/2 to lose quorum') { wsrep(2, 'cluster_status') == 'non-Primary' }
      lab.heal
      wait('the survivors to form a component') { wsrep(2, 'cluster_size') == '2' }
      lab.power_on(0)
      wait_healthy(limit: 120)
      expect(lab.mariadbd(1)).not_to eq(lagging_server)
      expect_nothing_lost
    end

    # Covers: H7, S4
    it 'restarts the survivor of two crashes first, and lets the other two join by IST', :gate do
      write(2, 'before two were killed')
      expect_nothing_lost
      logs = [0, 1].map { |i| Lab::LogTail.new(lab.vm(i), Lab::LogTail::SERVER) }
      modes = start_modes_during do
        crash_and_restart_two
        wait_healthy
      end
      expect(modes).to eq(%w[Join Join Bootstrap])
      expect(logs.map(&:read)).to all(include('IST received'))
      expect_nothing_lost
    end

    # Covers: R3
    it 'recovers although the view of the survivor changes at the same time' do
      lab.monit(1, 'unmonitor', 'mariadb')
      # The supervisor dies first, so that the server is not evicted.
      %w[galera-start mariadbd].each { |program| lab.exec(2, 'pkill', '-KILL', '-x', program) }
      wait('mysql/2 to join again') { supervisor(2)&.dig('child', 'start_mode') == 'join' }
      lab.kill(1)
      remove_saved_views([1])
      wait('the supervisor of mysql/1 to exit') { supervisor(1).nil? }
      lab.monit(1, 'start', 'mariadb')
      wait_healthy
      expect_nothing_lost
    end

    # mysql/2 keeps running without quorum.
    def crash_and_restart_two
      [0, 1].each { |i| lab.monit(i, 'unmonitor', 'mariadb') }
      lab.kill_together(0, 1)
      wait('mysql/2 to lose quorum') { wsrep(2, 'cluster_status') == 'non-Primary' }
      wait('both supervisors to exit') { [0, 1].none? { |i| supervisor(i) } }
      remove_saved_views([0, 1])
      start_all([0, 1])
    end

    # Covers: H13
    it 'prefers a stopped member that is ahead to a running member that is behind', :gate do
      lab.isolate(2)
      wait('mysql/2 to lose quorum') { wsrep(2, 'cluster_status') == 'non-Primary' }
      write(0, 'the running member does not have this')
      [0, 1].each { |i| lab.monit(i, 'unmonitor', 'mariadb') }
      lab.kill_together(0, 1)
      wait('both supervisors to exit') { [0, 1].none? { |i| supervisor(i) } }
      remove_saved_views([0, 1])
      lab.heal
      start_all([0, 1])
      wait_healthy
      expect(epoch_history(0).last).to match([%r{mysql/[01]}, 'EveryMemberSeen'])
      expect_nothing_lost
    ensure
      lab.heal
    end
  end

  describe 'while a stale member keeps running' do
    # Covers: T2
    it 'does not recover from that member after the other two lose power', :gate do
      isolate_and_wait(2)
      write(0, 'the partitioned member does not have this')
      lab.power_off(0, 1)
      lab.heal
      lab.power_on(0, 1)
      wait_healthy
      expect_nothing_lost
    ensure
      lab.heal
    end

    # Covers: T2
    it 'keeps that member out of the recovered cluster until it has restarted' do
      isolate_and_wait(2)
      wait('both members to persist their view') { [0, 1].all? { |i| persisted_view_size(i) == 2 } }
      stale_server = lab.mariadbd(2)
      lab.kill_together(0, 1)
      wait('a bootstrap') { member_state(0)['epoch_history'].size > member_state(2)['epoch_history'].size }
      wait_healthy_among([0, 1])
      write(0, 'the rejected member does not have this')
      server_log = Lab::LogTail.new(lab.vm(0), Lab::LogTail::SERVER)
      # The supervisor restarts the server as soon as it reaches an agent.
      close_group_port(2, 9200)
      lab.heal
      wait('Galera to reject the member') { server_log.read.include?('handshake failed, my group') }
      expect([lab.mariadbd(2), wsrep(2, 'cluster_status')]).to eq([stale_server, 'non-Primary'])
      open_group_port(2)
      wait_healthy
      expect(lab.mariadbd(2)).not_to eq(stale_server)
      expect_nothing_lost
    ensure
      open_group_port(2)
    end

    it 'recovers from a power loss between choosing the group name and using it' do
      isolate_and_wait(2)
      write(0, 'before the name is chosen')
      wait('both members to persist their view') { [0, 1].all? { |i| persisted_view_size(i) == 2 } }
      unused_name = with_program_held([0, 1], 'mariadbd', only: Failpoints::SERVER_START) do |held|
        lab.kill_together(0, 1)
        chosen = wait('a member to be bootstrapped') { held.call.first }
        member_state(chosen).dig('bootstrap', 'progress', 'epoch_started', 'epoch', 'group_name')
          .tap { lab.power_off(0, 1) }
      end
      lab.heal
      lab.power_on(0, 1)
      wait_healthy
      names = lab.members.map { |i| value(i, 'SELECT @@wsrep_cluster_name') }
      expect([unused_name, *names].uniq).to match([/~/, /~/])
      expect_nothing_lost
    end

    # When nodes without quorum merge, Galera prefers the highest configuration number, and a recovery resets it.
    # Covers: H13, T2
    it 'does not continue from that member, however often the others lose quorum', :gate do
      scenario = Chaos::StaleNode.new(lab, 2, ->(_) {})
      scenario.run(%w[restart restart crash touch split:outage]) do |member|
        write(member, "without mysql/2 #{SecureRandom.hex(4)}")
      end
      wait('a primary component of three, or a rollback') do
        reversed_history.any? || lab.members.all? { |i| synced?(i) }
      end
      expect(reversed_history).to eq([])
      wait_healthy
      expect_nothing_lost
    end
  end

  describe 'if Galera rolls the cluster back' do
    keep_group_name = 'for a; do shift; [[ $a == --wsrep?cluster?name=* ]] || set -- "$@" "$a"; done'

    # The wrapper defeats the new group name, as a manual start could.
    it 'elects no writer, reports the missing commits, and restores them by the printed steps' do
      with_program_wrappers([0, 1, 2], 'mariadbd', keep_group_name) do
        write(0, 'before the rollback')
        expect_nothing_lost
        crash_and_bootstrap
        # The splits raise the view number of the two above that of mysql/2, but not their configuration number.
        steps = %w[restart restart restart crash split split split split split split:outage]
        Chaos::StaleNode.new(lab, 2, ->(_) {}).run(steps) do |member|
          write(member, "rolled back #{SecureRandom.hex(4)}")
        end
        wait('the rollback') { reversed_history == %w[mysql/0 mysql/1] }
      end
      status = wait('the diagnosis') do
        ctl(0, 'status').then { |result| result if result.text.include?('CommitsMissing') }
      end
      expect(ctl(0, 'rejoin').text).to include('a rejoin would discard them')
      expect([status.status, status.text]).to match([12, a_string_matching(/commits are missing/)])
      expect(status.text).not_to match(/vote|abandon-data/)
      10.times do
        expect(observation(2).dig('writer', 'phase')).to eq('closed')
        sleep 0.3
      end
      lab.monit(2, 'stop', 'mariadb')
      wait('mysql/2 to stop') { lab.mariadbd(2).nil? }
      source = status.text[%r{galera-ctl bootstrap (mysql/\d)}, 1]
      others = lab.members - [source]
      options = ctl(source, 'bootstrap', source).text.scan(%r{--accept-missing mysql/\d}).uniq.flat_map(&:split)
      forced = ctl(source, 'bootstrap', source, *options)
      expect(forced.text).to include("#{source} was bootstrapped"), forced.to_s
      start_all
      # mysql/2 has counted views under the seqnos of the missing commits, so an IST would leave those out.
      others.each { |member| wait_detail(member, /refuse|AheadOfCluster|JoinRefused/) }
      expect_nothing_lost([source])
      expect(ctl(source, 'status').text).not_to include('CommitsMissing')
      others.each { |member| expect(ctl(member, 'rejoin', '--abandon-data')).to be_ok }
      wait_healthy
      expect_nothing_lost
    end
  end

  describe 'without a proof' do
    # Covers: H13, G10
    it 'waits for a crashed member whose commits the other two had received but not applied', :gate do
      locks = block_appliers(1, 2)
      write(0, 'acknowledged, but not applied on two members')
      lab.power_off(0)
      wait('both members to save a view of two') do
        [1, 2].all? { |i| lab.exec(i, 'grep', '-c', '^member:', data_path(i, 'gvwstate.dat')).out.to_i == 2 }
      end
      # Galera renames the file into place without syncing the directory.
      [1, 2].each { |i| expect(lab.exec(i, 'sync', data_path(i))).to be_ok }
      lab.power_off(1, 2)
      locks.each(&:join)
      lab.power_on(1, 2)
      # Plain Galera would recover the view of the two, and later admit mysql/0 by IST.
      unapplied = /may have transactions that the members of that view had not applied/
      [1, 2].each { |i| wait_detail("mysql/#{i}", %r{MembersUnreachable: the state of mysql/0 .*#{unapplied}}) }
      10.times do
        expect([1, 2].map { |i| lab.mariadbd(i) }).to eq([nil, nil])
        sleep 0.3
      end
      lab.power_on(0)
      wait_healthy
      expect_nothing_lost
    end

    # Covers: G10, G11
    it 'does not bootstrap a stale member that starts first, and prints the command to force it', :gate do
      lab.power_off(0)
      wait('a primary component of two') { [1, 2].all? { |i| wsrep(i, 'cluster_size') == '2' && synced?(i) } }
      write(1, 'the stale member does not have this')
      lab.power_off(1, 2)
      lab.power_on(0)
      wait_detail(
        'mysql/0',
        %r{MembersUnreachable: mysql/1 .*galera-ctl bootstrap mysql/0 --accept-missing mysql/1 --accept-missing mysql/2}
      )
      10.times do
        expect(lab.mariadbd(0)).to be_nil
        sleep 0.3
      end
      lab.power_on(1, 2)
      wait_healthy
      expect_nothing_lost
    end

    # Covers: Q3
    it 'waits for a lost member of the last view until the operator excludes it, and lets it rejoin with its disk',
       :gate do
      write(0, 'all three have this')
      lab.power_off(0, 1, 2)
      lab.power_on(0, 1)
      pattern = %r{MembersUnreachable: mysql/2 .*galera-ctl bootstrap mysql/\d --accept-missing mysql/2}
      [0, 1].each { |i| wait_detail("mysql/#{i}", pattern) }
      sleep 3
      expect([0, 1].map { |i| lab.mariadbd(i) }).to eq([nil, nil])
      refused = lab.exec(0, '/var/vcap/jobs/bootstrap/bin/run')
      expect([refused.status, refused.text]).to match([3, a_string_matching(pattern)])
      unnamed = lab.exec(0, '/var/vcap/jobs/bootstrap/bin/run', 'mysql/0')
      expect([unnamed.status, unnamed.text])
        .to match([3, a_string_including('could lose transactions of mysql/2', '--accept-missing mysql/2')])
      forced = lab.exec(0, *%w[galera-ctl bootstrap mysql/0 --accept-missing mysql/2])
      expect([forced.status, forced.out.scan(%r{^\[(\d)/7\]}).join.squeeze]).to match([0, /1234567\z/]), forced.to_s
      expect(forced.text).to include('Recovered: mysql/0 was bootstrapped', 'Not joined',
                                     'Excluded: mysql/2: it may have unreplicated commits'),
                             forced.to_s
      wait_healthy_among([0, 1])
      expect(member_state(1)['epoch_history'].last)
        .to include('bootstrapped_member' => 'mysql/0', 'excluded' => [a_string_starting_with('mysql/2:')])
      write(1, 'the excluded member does not have this')
      # mysql/2 has no commits that the others lack, so it may join.
      lab.power_on(2)
      wait_healthy
      expect_nothing_lost
    end

    it 'still requires --accept-missing when the lost member returns with an empty disk' do
      lab.power_off(0, 1, 2)
      lab.vm(2).remove_disk
      lab.power_on(0, 1)
      wait_detail('mysql/0', /--accept-missing mysql\/2/)
      lab.recreate(2, await: false)
      wait_detail('mysql/0',
                  %r{mysql/2 is empty now, and may have been the most advanced member.*--accept-missing mysql/2})
      expect(lab.members.map { |i| lab.mariadbd(i) }).to eq([nil, nil, nil])
      forced = lab.exec(1, '/var/vcap/jobs/bootstrap/bin/run', 'mysql/1', '--accept-missing', 'mysql/2')
      expect([forced.status, forced.text])
        .to match([
          0,
          a_string_including('Recovered: mysql/1 was bootstrapped', 'a write was seen on each',
                             'Excluded: mysql/2')
        ]),
            forced.to_s
      wait_healthy
      expect_nothing_lost
    end

    # Covers: Q17, G11
    it 'does not create an empty cluster when the bootstrap instance lost its disk during a full stop' do
      lab.stop
      lab.vm(0).remove_disk
      lab.start
      wait_healthy
      expect(epoch_history(0).last.first).not_to eq('mysql/0')
      expect_nothing_lost
    end

    # Covers: G15
    it 'waits while the agent of one member is down' do
      crash_all
      remove_saved_views
      lab.monit(1, 'unmonitor', 'galera-agent')
      lab.exec(1, '/var/vcap/jobs/galera-agent/bin/stop')
      start_all
      [0, 2].each do |i|
        wait_detail("mysql/#{i}", %r{MembersUnreachable: mysql/1 \(its VM answers but its agent is not running\)})
      end
      sleep 3
      expect(lab.members.map { |i| lab.mariadbd(i) }).to eq([nil, nil, nil])
      lab.monit(1, 'start', 'galera-agent')
      wait_healthy
      expect_nothing_lost
    end
  end
end
