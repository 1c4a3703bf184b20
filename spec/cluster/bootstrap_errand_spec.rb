# frozen_string_literal: true

require_relative 'support/cluster_helpers'

RSpec.describe 'recovery with auto_recovery set to errand', type: :cluster do
  # Automatic bootstrap is off, so only the errand acts.
  ClusterSpec.with_lab(self, 'recover', ops: ClusterSpec::DEFAULT, properties: { 'mariadb.auto_recovery' => 'errand' })

  def fingerprint
    lab.members.to_h do |i|
      [i,
       [lab.mariadbd(i), wsrep(i, 'cluster_conf_id'), wsrep(i, 'cluster_state_uuid'), member_state(i)['epoch_history']]]
    end
  end

  # A joiner persists the epoch history only after it is Synced.
  def wait_settled
    wait('all supervisors to finish their startup tasks') do
      lab.members.all? { |i| supervisor(i)&.values_at('phase', 'pending_post_sync') == ['serving', nil] }
    end
  end

  # Takes the members down one by one. `order` lists them from least to most advanced.
  def stagger_outage(order)
    first, second, last = order
    lab.members.each { |i| lab.monit(i, 'unmonitor', 'mariadb') }
    lab.kill(first)
    wait("#{last} to be primary without #{first}") { wsrep(last, 'cluster_size') == '2' && synced?(last) }
    write(last, "without #{first} #{SecureRandom.hex(4)}")
    # This member must leave gracefully, or the last one would lose quorum.
    lab.exec(second, 'pkill', '-TERM', '-x', 'galera-start')
    wait("#{last} to be alone") { wsrep(last, 'cluster_size') == '1' && synced?(last) }
    write(last, "alone #{SecureRandom.hex(4)}")
    lab.kill(last)
    wait('all supervisors to exit') { lab.members.none? { |i| supervisor(i) } }
    remove_saved_views
    start_all
    lab.members.each { |i| wait_phase(i, 'waiting') }
  end

  it 'needs no errand after a power failure of all members' do
    write(0, 'before the power failure')
    expect_nothing_lost
    wait_sst_flushed
    lab.power_off(*lab.members)
    lab.power_on(*lab.members)
    wait_healthy
    expect_nothing_lost
  end

  # Covers: K12
  it 'prints the errand for the survivor of two crashes, and leaves that server running until then' do
    survivor = lab.mariadbd(2)
    lab.kill_together(0, 1)
    wait('status to print the errand') do
      ctl(0, 'status').text.match?(%r{bosh.* run-errand bootstrap --instance mysql/\d})
    end
    expect([lab.mariadbd(0), lab.mariadbd(1), lab.mariadbd(2)]).to eq([nil, nil, survivor])
    expect(errand('mysql/0').values.map(&:status)).to eq([0])
    wait_healthy
    expect_nothing_lost
  end

  describe 'the bootstrap errand' do
    it 'changes nothing on a healthy cluster and exits with 0', :gate do
      before = fingerprint
      results = errand
      expect(results.values.map(&:status)).to eq([0, 0, 0]), errand_output(results)
      expect(results.values.map(&:text)).to all(include('No action: all 3 members are Synced'))
      expect(fingerprint).to eq(before)
    end

    # Covers: G7
    it 'refuses while a primary component exists and one member is outside it', :gate do
      lab.drain(2)
      wait('a primary component of two') { [0, 1].all? { |i| synced?(i, cluster_size: '2') } }
      before = fingerprint
      result = errand('mysql/0')['mysql/0']
      expect([result.status, result.text])
        .to match([3, a_string_including('Refused: a primary component exists', 'mysql/2')])
      expect(fingerprint).to eq(before)
    ensure
      lab.monit(2, 'start', 'mariadb')
      wait_healthy
    end

    # Returns the start modes of the members.
    def recover_from_most_advanced(order)
      stagger_outage(order)
      seqnos = lab.members.to_h do |i|
        [i, wait("the position of #{i}") { observation(i).dig('position_status', 'position') }.split(':').last.to_i]
      end
      expect(seqnos.max_by(&:last).first).to eq(order.last), seqnos.inspect

      dry = lab.exec(1, '/var/vcap/jobs/bootstrap/bin/run', '--dry-run')
      expect([dry.status, dry.text]).to match([0, a_string_including("bootstrap #{order.last}")])
      lab.members.each { |i| expect(lab.mariadbd(i)).to be_nil }

      results = nil
      modes = start_modes_during { results = errand }
      expect(results.values.map(&:status)).to eq([0, 0, 0]), errand_output(results)
      expect(results.values.map(&:text))
        .to all(include("Recovered: #{order.last} was bootstrapped", 'a write was seen on each'))
      expect(results.values.map(&:text).grep(/is the coordinator; following it/).size).to eq(2), errand_output(results)
      wait_healthy
      wait_settled
      expect(epoch_history(0).last).to eq([order.last, 'EveryMemberSeen'])
      expect(lab.members.map { |i| member_state(i)['epoch_history'] }.uniq.size).to eq(1)
      expect(lab.members.map { |i| supervisor(i)['fence'] }).to all(be_nil)
      modes
    end

    [%w[mysql/0 mysql/1 mysql/2], %w[mysql/0 mysql/2 mysql/1], %w[mysql/2 mysql/1 mysql/0]].each do |order|
      # Covers: K7, G2, G12
      it "bootstraps from the most advanced member, #{order.last}, when run on all instances at once",
         gate: order.last == 'mysql/2' do
        expect_one_bootstrap { recover_from_most_advanced(order) }
      end
    end

    # Covers: G10, G11, K16
    it 'refuses and changes nothing while one agent is down' do
      total_outage
      lab.monit(1, 'unmonitor', 'galera-agent')
      lab.exec(1, '/var/vcap/jobs/galera-agent/bin/stop')
      before = lab.members.map { |i| [supervisor(i).values_at('phase', 'fence'), grastate(i), member_state(i)] }
      results = [0, 2].map { |i| errand("mysql/#{i}").values.first }
      expect(results.map(&:status)).to eq([3, 3])
      expect(results.map(&:text)).to all(include('Refused: MembersUnreachable',
                                                 'mysql/1 (its VM answers but its agent is not running)',
                                                 'Nothing was changed'))
      expect(lab.members.map { |i| [supervisor(i).values_at('phase', 'fence'), grastate(i), member_state(i)] })
        .to eq(before)
    ensure
      lab.monit(1, 'start', 'galera-agent')
      wait('the agent of mysql/1') { http(1, '/', auth: false).first == 503 }
    end

    # Covers: S8
    it 'refuses --accept-missing for a member whose Galera port is open' do
      recover_cluster
      lab.monit(2, 'unmonitor', 'galera-agent')
      lab.exec(2, '/var/vcap/jobs/galera-agent/bin/stop')
      [0, 1].each { |i| lab.monit(i, 'unmonitor', 'mariadb') }
      lab.kill_together(0, 1)
      wait('the supervisors to exit') { [0, 1].none? { |i| supervisor(i) } }
      remove_saved_views([0, 1])
      start_all([0, 1])
      [0, 1].each { |i| wait_phase(i, 'waiting') }
      result = lab.exec(0, '/var/vcap/jobs/bootstrap/bin/run', 'mysql/0', '--accept-missing', 'mysql/2')
      expect([result.status, result.text]).to match([3, a_string_including('mysql/2', 'Galera port')])
      expect([0, 1].map { |i| lab.mariadbd(i) }).to eq([nil, nil])
    ensure
      lab.monit(2, 'start', 'galera-agent')
    end

    it 'refuses with a wrong password, names the reason, and changes nothing', :gate do
      config = JSON.parse(lab.exec(0, 'cat', '/var/vcap/jobs/bootstrap/config/galera-bootstrap.yml').out)
      config['agents']['password'] = 'wrong'
      lab.exec(0, 'sh', '-c', 'cat > /tmp/wrong.yml', stdin: JSON.dump(config))
      result = lab.exec(0, '/var/vcap/packages/mariadb-galera/bin/galera-bootstrap', '--config', '/tmp/wrong.yml')
      expect([result.status, result.text])
        .to match([3, a_string_including('the agent rejected the user name or password (401)')])
      expect(lab.members.map { |i| supervisor(i)['fence'] }).to all(be_nil)
    end

    it 'exits with 2 and names the key when its configuration is invalid' do
      config = JSON.parse(lab.exec(0, 'cat', '/var/vcap/jobs/bootstrap/config/galera-bootstrap.yml').out)
      config['timeouts']['stop'] = '5'
      lab.exec(0, 'sh', '-c', 'cat > /tmp/wrong.yml', stdin: JSON.dump(config))
      result = lab.exec(0, '/var/vcap/packages/mariadb-galera/bin/galera-bootstrap', '--config', '/tmp/wrong.yml')
      expect([result.status, result.err])
        .to match([2, a_string_including('timeouts.stop', 'expected a duration such as 60s')])
    end

    # Recovers from whatever state the previous example left.
    def recover_cluster
      lab.members.each { |i| lab.monit(i, 'start', 'galera-agent') }
      wait('all agents to answer') { lab.members.all? { |i| http(i, '/', auth: false).first.positive? } }
      errand('mysql/0')
      wait_healthy
    end

    # Runs the errand on mysql/0. It gets the signal when it has announced this step, and before the step's first
    # command.
    def signal_errand_before(signal, step)
      run_with_signal_on_output(signal, "[#{step}/7]", 0, '/var/vcap/jobs/bootstrap/bin/run')
    end

    def kill_errand_before(step)
      signal_errand_before('KILL', step).then { |result| expect(result.status).to eq(137), result.to_s }
    end

    # Keeps a bootstrap from getting beyond step 4 while the block runs.
    def with_servers_held(&) = with_program_held(lab.members, 'mariadbd', only: Failpoints::SERVER_START, &)

    def kill_errand_while_server_starts
      with_servers_held do |held|
        run = Thread.new { errand('mysql/0') }
        wait('a server to be started') { held.call.any? }
        expect(lab.exec(0, 'pkill', '-KILL', '-x', 'galera-bootstra')).to be_ok
        run.join
      end
    end

    # The fences of the killed run expire. The next run waits for that and takes over.
    def rerun_errand
      result = errand('mysql/1').values.first
      expect(result.status).to eq(0), result.to_s
      wait_healthy
      expect_nothing_lost
    end

    { 'has fenced the members' => -> { kill_errand_before(3) },
      'has started a server' => -> { kill_errand_while_server_starts },
      'has bootstrapped one member' => -> { kill_errand_before(5) },
      'is about to verify the cluster' => -> { kill_errand_before(6) } }.each do |stage, kill_errand|
      # Covers: G9, H12
      it "can be rerun after a kill when it #{stage}, and does not bootstrap twice" do
        recover_cluster
        write(0, "before the kill #{SecureRandom.hex(4)}")
        total_outage
        before = member_state(0)['epoch_history'].size
        instance_exec(&kill_errand)
        rerun_errand
        wait_settled
        expect(member_state(0)['epoch_history'].size).to eq(before + 1)
      end
    end

    %w[bootstrap join].each do |mode|
      it "completes when a member crashes after its start in mode #{mode}" do
        recover_cluster
        total_outage
        run = Thread.new { errand('mysql/2').values.first }
        lost = wait("a start in mode #{mode}") do
          lab.members.find { |i| supervisor(i)&.dig('child', 'start_mode') == mode && lab.mariadbd(i) }
        end
        lab.kill(lost)
        expect(run.value.status).to eq(0), run.value.to_s
        wait_healthy
        expect_nothing_lost
      end
    end

    # Gives step 3 a member to stop.
    def leave_stale_member_running
      recover_cluster
      lab.isolate(0)
      wait('mysql/1 to be primary without mysql/0') { wsrep(1, 'cluster_size') == '2' && synced?(1) }
      write(1, "without mysql/0 #{SecureRandom.hex(4)}")
      [1, 2].each { |i| lab.monit(i, 'unmonitor', 'mariadb') }
      lab.kill_together(1, 2)
      wait('the supervisors to exit') { [1, 2].none? { |i| supervisor(i) } }
      remove_saved_views([1, 2])
      start_all([1, 2])
      [1, 2].each { |i| wait_phase(i, 'waiting') }
      lab.heal
    end

    # Covers: G9, Q10
    it 'can be rerun after a kill when it has stopped a running member that is behind' do
      leave_stale_member_running
      before = member_state(1)['epoch_history'].size
      kill_errand_before(4)
      rerun_errand
      wait_settled
      expect(member_state(1)['epoch_history'].size).to eq(before + 1)
    end

    it 'leaves the recovered cluster alone when it resumes after stalling in step 3 until its fences expired' do
      leave_stale_member_running
      late = Thread.new { signal_errand_before('STOP', 3) }
      wait_suspended(0, 'galera-bootstra')
      rerun_errand
      before = lab.members.map { |i| lab.mariadbd(i) }
      lab.exec(0, 'pkill', '-CONT', '-x', 'galera-bootstra')
      expect(late.value.status).to eq(0), late.value.to_s
      expect(lab.members.map { |i| lab.mariadbd(i) }).to eq(before)
      expect_nothing_lost
    end

    it 'refuses a forced run while another run coordinates, names that run, and does not disturb it' do
      recover_cluster
      total_outage
      first_run, second = with_servers_held do
        run = Thread.new { errand('mysql/0').values.first }
        wait('a coordinator to fence the members') { lab.members.all? { |i| supervisor(i)&.dig('fence') } }
        [run,
         lab.exec(1, '/var/vcap/jobs/bootstrap/bin/run', 'mysql/1', '--accept-missing', 'mysql/0', '--accept-missing',
                  'mysql/2')]
      end
      expect([second.status, second.text])
        .to match([3, a_string_including('Refused: bootstrap errand on mysql/0 is coordinating a bootstrap')])
      expect(first_run.value.status).to eq(0), first_run.value.to_s
      wait_healthy
      expect_nothing_lost
    end

    it 'lets a following run take over when the coordinator is killed' do
      total_outage
      runs = coordinator = nil
      with_servers_held do
        runs = [0, 1, 2].to_h { |i| [i, Thread.new { lab.exec(i, '/var/vcap/jobs/bootstrap/bin/run', limit: 180) }] }
        coordinator = wait('a coordinator to fence the members') { supervisor(2)&.dig('fence', 'owner') }[/\d+\z/].to_i
        expect(lab.exec(coordinator, 'pkill', '-KILL', '-x', 'galera-bootstra')).to be_ok
      end
      results = runs.transform_values(&:value)
      expect(results.except(coordinator).values.map(&:status)).to eq([0, 0]), errand_output(results)
      wait_healthy
      expect_nothing_lost
    end
  end
end
