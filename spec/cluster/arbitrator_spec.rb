# frozen_string_literal: true

require_relative 'support'

# Two members with data, and one vote without.
RSpec.describe 'two members and an arbitrator', type: :cluster do
  arbiter = File.join(RELEASE_DIR, 'templates/ops/arbitrator.yml')
  ClusterSpec.with_lab(self, 'arbiter', ops: ClusterSpec::SMALL + ClusterSpec::RSYNC + [arbiter])

  third = 'arbitrator/0'
  define_method(:third) { third }
  def garbd = lab.exec(third, 'pgrep', '-x', 'garbd').out.split.first
  def health(of) = http(of, '/', from: 0)
  def voting?(limit: 60) = wait("#{third} to vote (#{health(third).last})", limit) { health(third) == [200, 'voting'] }
  def look = JSON.parse(ctl(0, 'diagnose', '--once', '--json').out).fetch('diagnosis')
  def arbitrator_log = log(third, 'arbitrator/galera-arbitrator.log')

  # Whatever an example left behind.
  def whole
    lab.power_on(*lab.instances)
    lab.members.each { |i| lab.monit(i, 'start', 'mariadb') }
    lab.monit(third, 'start', 'arbitrator')
    wait_healthy(limit: 200)
    voting?
  end

  it 'is a voter without data, and the cluster is healthy with it (Q13)' do
    voting?
    wait('two and one') { wsrep(0, 'cluster_size') == '3' }
    wait('a healthy cluster') { look['code'] == 'Healthy' }
    expect(look['warnings'].map { |w| w['code'] }).not_to include('EvenSizedCluster', 'ArbitratorAbsent')
    expect(ctl(0, 'status').status).to eq(0)
    expect(errand.values.map(&:status)).to eq([0, 0])
    word = observation(0)['arbitrators'].first
    expect(word['seen']).to include('name' => third, 'group' => 'galera', 'component' => { 'primary' => true, 'voters' => 3 })
    expect(lab.exec(0, 'curl', '-s', '-o', '/dev/null', '-w', '%{http_code}', "http://#{lab.address(third)}:9200/v1/arbitrator").out).to eq('401')
    write(0, 'with an arbitrator')
  end

  it 'the loss of one member: the other goes on, and takes it back (Q3, Q12, Q13)' do
    lab.power_off(1)
    wait('mysql/1 to be counted out') { wsrep(0, 'cluster_size') == '2' }
    write(0, 'by the one that is left')
    # For a moment the arbitrator still counts three.
    wait('the diagnosis to say so') { look.values_at('code', 'class') == %w[DegradedToOne degraded] }
    lab.power_on(1)
    whole
    expect_nothing_lost(lab.members)
  end

  it 'a mariadbd that dies beside it is back by itself, though only one member is left that counts (Q9)' do
    lab.kill(1)
    whole
    expect_nothing_lost(lab.members)
  end

  it 'kill -9 of garbd: another one votes; of its supervisor: garbd is not touched (H17)' do
    voting?
    before = garbd
    lab.exec(third, 'pkill', '-KILL', '-x', 'garbd')
    wait('another garbd') { garbd && garbd != before }
    voting?
    wait_healthy
    before = garbd
    lab.exec(third, 'pkill', '-KILL', '-x', 'galera-arbitrat')
    wait('its successor to answer') { arbitrator_log.lines.grep(/garbd.adopted/).size == 1 && health(third) == [200, 'voting'] }
    expect([garbd, wsrep(0, 'cluster_size')]).to eq([before, '3'])
  end

  it 'a garbd that hangs is replaced, and none for the words of its log alone' do
    wait_healthy
    before = garbd
    expect(lab.exec(third, 'sh', '-c', "echo 'x FATAL: y' >>/var/vcap/sys/log/arbitrator/garbd.log")).to be_ok
    lab.exec(third, 'pkill', '-STOP', '-x', 'garbd')
    wait('another garbd') { ![nil, before].include?(garbd) }
    expect(arbitrator_log.lines.grep(/garbd\.stopping/).last).to include('count no arbitrator')
    whole
  end

  it 'is stopped and started as BOSH does: its vote leaves with it, and comes back (Q4)' do
    lab.stop(third)
    expect(garbd).to be_nil
    # Where it is killed, no member commits until Galera has missed it (evs.suspect_timeout).
    expect(log(third, 'arbitrator/garbd.log').lines.last(40).join).to include('Received signal 15', 'Exiting main loop')
    wait('its vote to be gone') { wsrep(0, 'cluster_size') == '2' }
    write(1, 'without an arbitrator')
    wait('that to be told') { look['warnings'].any? { |w| w['code'] == 'ArbitratorAbsent' } }
    lab.start(third)
    whole
  end

  # It may leave at the same moment. If both left in order, the joiner would be primary without any data.
  it 'the only member with data stops beside a joiner: it does not count on the arbitrator, and leaves them first (T2)' do
    lab.stop(1)
    write(0, 'beside a joiner')
    component = -> { JSON.parse(http(third, '/v1/arbitrator', from: 0).last)['component'] }
    before_program(1, 'wsrep_sst_rsync', 'until [ -e /tmp/go-on ]; do sleep 0.2; done') do
      lab.start(1, await: false)
      wait('the joiner to be in the view') { wsrep(0, 'cluster_size') == '3' && component.call['voters'] == 3 }
      before = log(third, 'arbitrator/garbd.log').size
      lab.monit(0, 'stop', 'mariadb')
      views = wait('a view without mysql/0') { log(third, 'arbitrator/garbd.log')[before..].scan(/New COMPONENT: primary = (\w+).*memb_num = [12]/).first }
      expect(views).to eq(['no'])
      wait('it to end') { lab.mariadbd(0).nil? && supervisor(0).nil? }
    ensure
      lab.exec(1, 'touch', '/tmp/go-on')
    end
    whole
    expect_nothing_lost(lab.members)
  end

  it 'all members stop: it does not stay behind as a primary component that nobody can join, and all come back' do
    write(0, 'before all stop')
    lab.members.reverse_each { |i| lab.stop(i) }
    wait('garbd to have left') { garbd.nil? }
    expect(arbitrator_log).to include('all members have left')
    wait('it to say why it stays out') { health(third) == [503, 'not-voting: stay out: no primary component is reachable; an arbitrator joins one, and never makes one'] }
    lab.start
    whole
    expect_nothing_lost(lab.members)
  end

  it 'all members are killed: it stands in nobody\'s way, and is in again' do
    lab.members.map { |i| Thread.new { lab.kill(i) } }.each(&:join)
    whole
    expect_nothing_lost(lab.members)
  end

  it 'all members are killed, and their saved views are gone: back by a proof, and it is in again (G2)' do
    write(0, 'before they were killed')
    all_down
    forget_views
    start_all
    whole
    expect_nothing_lost(lab.members)
  end

  it 'the same, and it has ended its garbd by then: the members begin together, in one view' do
    write(0, 'before they begin together')
    begin_in_one_view { wait('garbd to be ended') { garbd.nil? } }
    voting?
  end

  it 'power loss of all three: back by itself, nothing lost (S19)' do
    write(0, 'before the power loss')
    lab.power_off(*lab.instances)
    lab.power_on(*lab.instances)
    whole
    expect_nothing_lost(lab.members)
  end

  it 'the members lose power while it is cut off, and it is heard again: nothing goes back to what it has heard of (T2)' do
    lab.cut(third)
    wait('the two to go on') { [0, 1].all? { |i| synced?(i, cluster_size: '2') && remembers_view_of(i) == 2 } }
    write(0, 'it does not know of this')
    lose_power_and_hear_late { log(0, 'mariadb/mariadb.err.log').scan(/memb_num = \d/).last == 'memb_num = 2' || garbd.nil? }
    whole
    expect_nothing_lost(lab.members)
  ensure
    lab.heal
  end

  # RSU pauses Galera: what is committed meanwhile is ordered and heard by garbd, and never acknowledged.
  it 'the members die, and garbd has heard of more than they have: it fails, lives on, and is replaced (seed 41090)' do
    write(0, 'before garbd is ahead')
    rows(0, 'CREATE TABLE ledger.held (id INT PRIMARY KEY)')
    lab.monit(1, 'unmonitor', 'mariadb')
    lab.kill(1)
    wait('mysql/1 to be counted out') { wsrep(0, 'cluster_size') == '2' }
    sessions = []
    hang = lambda do |statement|
      sessions << Thread.new { lab.sql(0, statement) }
      wait(statement) { lab.standing(0).ask('SELECT INFO FROM information_schema.PROCESSLIST').include?(statement.split('; ').last) }
    end
    hang.call('BEGIN; SELECT * FROM ledger.held; DO SLEEP(60)')
    hang.call("SET wsrep_OSU_method = 'RSU'; ALTER TABLE ledger.held FORCE")
    wait('Galera to pause') { lab.standing(0).ask('SHOW PROCESSLIST').join.include?('metadata lock') }
    sent = wsrep(0, 'replicated').to_i
    8.times { |n| hang.call("INSERT INTO ledger.entries VALUES ('never committed #{n}')") }
    wait('them to be ordered') { wsrep(0, 'replicated').to_i >= sent + 8 }
    before = garbd
    # It would end a garbd that it finds without any member.
    lab.exec(third, 'pkill', '-STOP', '-x', 'galera-arbitrat')
    all_down
    sessions.each(&:join)
    forget_views
    wait('garbd to be without quorum') { log(third, 'arbitrator/garbd.log').scan(/New COMPONENT: primary = (\w+)/).last == ['no'] }
    start_all
    wait('garbd to fail') { lab.exec(third, 'grep', '-q', 'Reversing history', '/var/vcap/sys/log/arbitrator/garbd.log').ok? }
    lab.exec(third, 'pkill', '-CONT', '-x', 'galera-arbitrat')
    wait('another garbd') { ![nil, before].include?(garbd) }
    expect(arbitrator_log.lines.grep(/garbd\.stopping/).last).to include('garbd has failed')
    expect(arbitrator_log.split('garbd has failed', 2).last).to include('garbd.killed')
    expect(lab.exec(third, 'sh', '-c', "grep -A 9999999 'Reversing history' /var/vcap/sys/log/arbitrator/garbd.log | grep -c 'Received signal'").out).to eq("0\n")
    whole
    expect_nothing_lost(lab.members)
  end

  it 'a person leaves one member out: it votes in the group that was begun, under its new name' do
    lab.monit(0, 'unmonitor', 'mariadb')
    # Of a member that is not seen it cannot know that it does not live, and waits for it.
    lab.power_off(1)
    lab.kill(0)
    wait('garbd to be without quorum') { health(third).last.include?('no quorum') }
    lab.monit(0, 'start', 'mariadb')
    wait_phase('mysql/0', 'waiting')
    forced = lab.exec(0, '/var/vcap/jobs/bootstrap/bin/run', '--node', 'mysql/0', '--accept-missing', 'mysql/1')
    expect(forced.words).to include('Recovered in part: mysql/0'), forced.to_s
    voting?(limit: 90)
    group = observation(0).dig('arbitrators', 0, 'seen', 'group')
    expect(group).to match(/\Agalera~\w{6}\z/)
    expect(arbitrator_log).to include('its group is galera')
    wait('mysql/0 to count its vote') { wsrep(0, 'cluster_size') == '2' }
  end
end
