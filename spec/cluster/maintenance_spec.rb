# frozen_string_literal: true

require 'time'
require_relative 'support/cluster_helpers'

RSpec.describe 'maintenance mode', type: :cluster do
  ClusterSpec.with_lab(self, 'maint', ops: ClusterSpec::MINIMAL_WITH_PROXY)

  # Runs the command as an operator would over `bosh ssh`, and joins the line-wrapped output into one line.
  def maintenance(*arguments, on: 0)
    result = ctl(on, 'maintenance', *arguments, limit: 60)
    Lab::Result.new(result.out.gsub(/\s+/, ' '), result.err, result.status)
  end

  def switch_on(*arguments, owner: 'alice', on: 0)
    result = maintenance('on', '--owner', owner, '--reason', 'a new switch', *arguments, on: on)
    expect(result).to be_ok, result.to_s
    result.out
  end

  def switch_off(*arguments)
    result = maintenance('off', *arguments)
    expect(result).to be_ok, result.to_s
    result.out
  end

  def status(instance = 0) = ctl(instance, 'status').out.gsub(/\s+/, ' ')

  def events(instance, name)
    lab.exec(instance, 'grep', '-c', "\"event\":\"#{name}\"", '/var/vcap/store/mariadb/galera/journal.jsonl').out.to_i
  end

  # Returns { scope => state }, or {} if the agent does not answer.
  def maintenance_states(instance)
    http_status, body = http(instance, '/v1/maintenance')
    http_status == 200 ? JSON.parse(body)['records'].to_h { |record| record.values_at('scope', 'type') } : {}
  end

  def pids = lab.members.to_h { |i| [i, lab.mariadbd(i)] }

  def expect_result(result, status, *texts)
    expect([result.status, result.text]).to match([status, a_string_including(*texts)])
  end

  def be_refused_for_maintenance = match([409, a_string_including('maintenance of the whole cluster is on')])

  # Expects no mariadbd start during the block or for several monit cycles and peer polls after it. Counts journal
  # events, because the process list would also show a mariadbd that only runs position recovery.
  def expect_no_start(*instances)
    starts = -> { instances.to_h { |i| [i, events(i, 'mariadbd.started')] } }
    before = starts.call
    yield
    10.times do
      expect(starts.call).to eq(before)
      sleep 0.5
    end
  end

  # The supervisor clears a used override at its next probe. An unused one lasts for an hour.
  def wait_override_used(instance)
    wait('the maintenance override to be consumed') do
      supervisor(instance)&.then { |it| it.dig('maintenance_gate', 'override_owner').nil? }
    end
  end

  def adopted?(instance, pid) = supervisor(instance)&.dig('child')&.values_at('pid', 'start_mode') == [pid, 'adopted']

  describe 'for the whole cluster' do
    # Covers: H1, H3, H18
    it 'is enabled by one command, acknowledged by each member, and shown everywhere' do
      output = switch_on('--for', '1h', on: 1)
      expect(output).to include('maintenance of the whole cluster is on, by alice: a new switch')
      expect(output).to include(*lab.members.map { |i| "#{i} acknowledged" })
      expect(lab.members.map { |i| maintenance_states(i) }).to all(eq('cluster' => 'on'))
      expect(lab.members.map { |i| events(i, 'maintenance.on') }).to eq([1, 1, 1])
      # The health check answers from the last probe.
      wait('the health check to show maintenance') do
        JSON.parse(http(0, '/api/v1/status', auth: false).last).values_at('healthy', 'maintenance') == [true, true]
      end
      expect(http(0, '/', auth: false)).to eq([200, 'synced'])
      expect(status(2)).to start_with('Cluster:').and include(
        'Status: HEALTHY.', 'warning Maintenance: maintenance of the whole cluster is on, by alice'
      )
    end

    it 'refuses a second owner without --replace, and names the first' do
      refused = maintenance('on', '--owner', 'bob', '--reason', 'mine', on: 2)
      expect_result(refused, 3, 'Refused: maintenance of the whole cluster is on, by alice', '--replace')
      taken = maintenance('on', '--owner', 'bob', '--reason', 'mine', '--replace', on: 2)
      expect([taken.status, taken.out]).to match([0, a_string_including('by bob: mine')])
      switch_on('--replace')
    end

    # Covers: H17
    it 'survives restarts of the agent and supervisor, which leave mariadbd running' do
      before = pids
      lab.members.each { |i| lab.exec(i, 'pkill', '-KILL', '-x', 'galera-agent') }
      lab.members.each { |i| lab.exec(i, 'pkill', '-KILL', '-x', 'galera-start') }
      wait('every mariadbd to be adopted') { lab.members.all? { |i| adopted?(i, before[i]) } }
      wait('every agent to report maintenance again') do
        lab.members.all? do |i|
          http(i, '/', auth: false).first == 200 && maintenance_states(i) == { 'cluster' => 'on' }
        end
      end
      expect(pids).to eq(before)
    end

    # Covers: Q21, H1, H19
    it 'keeps a killed mariadbd down across supervisor restarts, and reports why' do
      expect_no_start(2) do
        lab.kill(2)
        consequence = /nothing is started or recovered automatically; otherwise: join/
        wait_detail('mysql/2', /maintenance of the whole cluster is on, by alice: a new switch .*#{consequence}/)
        lab.exec(2, 'pkill', '-KILL', '-x', 'galera-start')
        wait_detail('mysql/2', /maintenance of the whole cluster is on/)
        lab.monit(2, 'restart', 'mariadb')
        # A refused errand must not leave an override behind.
        forced = lab.exec(2, '/var/vcap/jobs/bootstrap/bin/run', 'mysql/2', '--during-maintenance')
        expect_result(forced, 3, 'Refused: a primary component exists')
      end
      wait_detail('mysql/2', /maintenance of the whole cluster is on/)
      expect(supervisor(2).dig('maintenance_gate', 'override_owner')).to be_nil
      # The health check reports the real state, and adds that maintenance is on.
      wait('the health check to report stopped and maintenance') do
        http(2, '/') in [503, /\Astopped: .*; maintenance is on\z/]
      end
      expect(status).to include('Status: DEGRADED', 'galera-ctl runbook MemberDown',
                                'Maintenance is on, so nothing is started or recovered automatically',
                                'galera-ctl maintenance start mysql/2',
                                'warning Maintenance: maintenance of the whole cluster is on, by')
      expect(errand('mysql/0')['mysql/0'])
        .to have_attributes(status: 3, out: a_string_including('Refused: maintenance of the whole cluster is on'))
    end

    it 'lets the operator start one named member once' do
      allowed = maintenance('start', 'mysql/2')
      expect([allowed.status, allowed.out]).to match([0, a_string_including('mysql/2 may start once')])
      wait_healthy
      expect(events(2, 'maintenance.override')).to eq(1)
      wait_override_used(2)
    end

    # Covers: H4
    it 'lets BOSH stop and start a member, which rejoins' do
      expect(lab.drain(1).strip).to end_with('0')
      expect(grastate(1)['seqno']).to match(/\A\d+\z/)
      expect_no_start(1) { lab.stop(1) }
      lab.start(1)
      wait_healthy
      wait_override_used(1)
    end

    # Covers: H5, H9, H16
    it 'keeps all members down after a power loss until the operator ends it with --force' do
      write(0, 'before the power loss in maintenance')
      before = epoch_history(0)
      expect_no_start(*lab.members) do
        lab.power_off(*lab.instances)
        lab.power_on(*lab.instances)
        lab.members.each { |i| wait_detail(i, /maintenance of the whole cluster is on.*otherwise: PC recovery/) }
      end
      refused = maintenance('off', '--owner', 'alice')
      expect_result(refused, 3, 'If maintenance ended now, this would happen automatically:',
                    'mysql/1 would run PC recovery', 'Refused: the cluster is not healthy')
      expect(lab.members.map { |i| lab.mariadbd(i) }).to all(be_nil)
      output = switch_off('--owner', 'alice', '--force')
      expect(output).to include('mysql/2 acknowledged', 'Automatic recovery resumes after 3 more checks')
      wait_healthy
      expect(log(0)).to include('automatic recovery resumes after 3 more')
      expect_nothing_lost
      expect(epoch_history(0)).to eq(before)
      expect(lab.members.map { |i| maintenance_states(i) }).to all(eq('cluster' => 'off'))
    end

    # Covers: H9, H16
    it 'allows a bootstrap from a named member, and ends without --force once the cluster is healthy' do
      write(0, 'before all were killed in maintenance')
      # mysql/1 must have applied the write, because a member that is behind is refused.
      expect_nothing_lost
      switch_on
      kill_all
      lab.members.each { |i| wait_detail(i, /maintenance of the whole cluster is on/) }
      remove_saved_views
      refused = lab.exec(1, '/var/vcap/jobs/bootstrap/bin/run')
      expect_result(refused, 3, 'Refused: maintenance of the whole cluster is on', '--during-maintenance')
      expect(lab.exec(1, '/var/vcap/jobs/bootstrap/bin/run', '--during-maintenance').status).to eq(2)
      forced = lab.exec(1, '/var/vcap/jobs/bootstrap/bin/run', 'mysql/1', '--during-maintenance')
      expect([forced.status, forced.text])
        .to match([0, a_string_including('Recovered: mysql/1 was bootstrapped', 'a write was seen on each')]),
            forced.to_s
      wait_healthy
      expect_nothing_lost
      expect(switch_off('--owner', 'alice'))
        .to include('Healthy:', 'nothing would be started or recovered automatically', 'mysql/2 acknowledged')
    end

    it 'passes the newer state, on or off, to a member that was down' do
      switch_on
      lab.power_off(2)
      wait('a primary component of two') { [0, 1].all? { |i| wsrep(i, 'cluster_size') == '2' } }
      partial = maintenance('off', '--force')
      expect_result(partial, 1, 'mysql/1 acknowledged', 'mysql/2 NOT acknowledged',
                    'copies the change as soon as its agent reaches another member')
      lab.power_on(2)
      wait('mysql/2 to adopt the newer record') { maintenance_states(2) == { 'cluster' => 'off' } }
      wait_healthy
      lab.power_off(2)
      partial = maintenance('on', '--owner', 'alice', '--reason', 'r')
      expect(partial.status).to eq(1), partial.to_s
      lab.power_on(2)
      # The supervisor learns of maintenance from its peers before its own agent does.
      wait_detail('mysql/2', /maintenance of the whole cluster is on/)
      wait('mysql/2 to adopt the newer record') { maintenance_states(2) == { 'cluster' => 'on' } }
      expect(supervisor(2)['phase']).to eq('waiting')
      switch_off('--force')
      wait_healthy
    end
  end

  describe 'for one member' do
    # Covers: H2
    it 'keeps only that member down' do
      switch_on('mysql/1')
      before = lab.mariadbd(2)
      lab.kill(2)
      wait('a new mariadbd on mysql/2') { (now = lab.mariadbd(2)) && now != before }
      wait_healthy
      expect_no_start(1) do
        lab.kill(1)
        wait_detail('mysql/1', %r{maintenance of mysql/1 is on, by alice})
      end
      expect_result(maintenance('off'), 0, 'nothing to end', 'galera-ctl maintenance off mysql/1')
      refused = maintenance('off', 'mysql/1')
      expect_result(refused, 3, 'mysql/1 would join', 'mysql/1: MemberDown')
      switch_off('mysql/1', '--force')
      wait_healthy
    end

    it 'stays off while a maintenance file is unreadable, and reports that file until the operator replaces it' do
      file = '/var/vcap/store/mariadb/galera/maintenance.json'
      lab.exec(1, 'sh', '-c', "echo '{' > #{file}")
      wait('status to report the unreadable file') do
        status.include?('warning Maintenance: the maintenance state of mysql/1 is unreadable')
      end
      [2, 1].each do |member|
        crashed = lab.mariadbd(member)
        lab.kill(member)
        wait('the server to restart') { ![nil, crashed].include?(lab.mariadbd(member)) }
        wait_healthy
      end
      refused = maintenance('on', '--owner', 'alice', '--reason', 'r')
      expect_result(refused, 3, 'the maintenance records of mysql/1 are unreadable')
      switch_off('--force')
      expect(lab.exec(1, 'test', '-e', "#{file}.corrupt")).to be_ok
      wait_healthy
    end
  end

  describe 'enabling and ending' do
    def cluster_record
      wait('the agent of mysql/0') { observation(0).dig('maintenance', 'records') }
        .find { |it| it['scope'] == 'cluster' }
    end

    # Covers: H4, H5
    it 'refuses to start during an operation, and keeps reporting that operation when forced' do
      fence = { operation_id: '00000000-0000-4000-8000-00000000000a', owner: 'a slow errand', reason: 'test',
                lease_secs: 300 }
      http(2, '/v1/fence', method: 'POST', body: fence)
      refused = maintenance('on', '--owner', 'alice', '--reason', 'r')
      expect_result(refused, 3, 'Operations in progress:', 'mysql/2: fenced by a slow errand: test', '--force')
      expect(maintenance_states(0)['cluster']).not_to eq('on')
      forced = switch_on('--force')
      expect(forced).to include('Finish these operations manually', 'mysql/2: fenced by a slow errand')
      expect(status(1)).to include('warning Maintenance: mysql/2: fenced by a slow errand: test')
      expect(http(2, '/v1/stop', method: 'POST', body: fence.slice(:operation_id))).to be_refused_for_maintenance
      expect(http(2, '/v1/unfence', method: 'POST', body: fence.slice(:operation_id)).first).to eq(200)
      wait('the warning about the operation to clear') { !status(1).include?('warning Maintenance: mysql/') }
      expect(http(2, '/v1/fence', method: 'POST', body: fence)).to be_refused_for_maintenance
      switch_off
    end

    it 'warns after its planned end, and stays on' do
      switch_on('--for', '3s')
      wait('status to report the expiry') { status.include?('warning MaintenanceExpired:') }
      wait('the reminder') { log(0, Lab::LogTail::AGENT).include?('maintenance.expired') }
      expect(lab.members.map { |i| maintenance_states(i)['cluster'] }).to all(eq('on'))
      switch_off
    end

    # Covers: H3
    it 'can be switched on all instances at once' do
      on_all = ->(*arguments) { lab.members.map { |i| Thread.new { maintenance(*arguments, on: i) } }.map(&:value) }
      expect(on_all.call).to all(be_ok)
      expect(on_all.call(*%w[on --owner alice --reason r]))
        .to all(have_attributes(status: 0, out: include('is on, by alice: r')))
      expect(on_all.call('off')).to all(be_ok)
      expect(lab.members.map { |i| maintenance_states(i)['cluster'] }).to all(eq('off'))
      # Each command reads its own clock, and the record with the earlier time can arrive last.
      earlier = cluster_record.then { |it| it.merge('ended_at' => it['ended_at'] - 1) }
      expect(http(0, '/v1/maintenance', method: 'POST', body: { records: [earlier] }).first).to eq(200)
    end

    it 'stays off if an agent updates the record at the same time' do
      switch_on
      # An agent writes such a record when it drops an unfinished operation.
      concurrent = cluster_record.then { |it| it.merge('revision' => it['revision'] + 1) }
      switch_off
      expect(http(0, '/v1/maintenance', method: 'POST', body: { records: [concurrent] }).first).to eq(409)
    end

    it 'rejects invalid input with a clear error and changes nothing' do
      before = lab.members.map { |i| observation(i)['maintenance']['records'] }
      [
        [%w[on], /--reason/],
        [%w[on --reason r --for soon], /for/],
        [%w[on --reason r --for 90d], /until: .*31 days/],
        [%w[on --reason r --until yesterday], /until/],
        [['on', '--reason', "two\nlines"], /reason: expected one line/],
        [%w[on --reason r mysql/9], %r{mysql/9 is not a member; members are mysql/0, mysql/1}],
        [%w[maybe], /maybe/]
      ].each do |arguments, error|
        result = maintenance(*arguments)
        expect([result.status, result.err]).to match([2, error])
      end
      bad = {
        records: [
          { scope: 'cluster', revision: 99, type: 'on', owner: ' ', reason: 'r', since: 1, until: 2, unfinished: [] }
        ]
      }
      [bad, { records: [{ scope: 'mysql/9', revision: 99, type: 'off', ended_by: 'x', ended_at: 1, unfinished: [] }] },
       { record: [] }, '{'].each do |body|
        expect(http(0, '/v1/maintenance', method: 'POST', body: body)).to match([400, a_string_including('error')])
      end
      old = { records: [{ scope: 'cluster', revision: 1, type: 'off', ended_by: 'x', ended_at: 1, unfinished: [] }] }
      expect(http(0, '/v1/maintenance', method: 'POST', body: old))
        .to match([409, a_string_including('a newer maintenance record exists')])
      expect(http(0, '/v1/maintenance/override', method: 'POST', body: { owner: '', reason: 'r', lease_secs: 5 }).first)
        .to eq(409)
      expect(lab.members.map { |i| observation(i)['maintenance']['records'] }).to eq(before)
    end
  end
end
