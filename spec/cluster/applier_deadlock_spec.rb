# frozen_string_literal: true

require_relative '../../ci/lab.d/stalls'
require_relative 'support/client_load'
require_relative 'support/writer_helpers'

# The release's patch removes the known cause, so these examples use Debian's Galera.
unpatched = Lab::Packages.compiled - ['galera-4']

RSpec.describe 'a standby whose appliers have deadlocked', type: :cluster do
  include WriterHelpers
  ClusterSpec.with_lab_and_client(self, 'stuck', ops: ClusterSpec::DEFAULT, compiled: unpatched)

  def removals
    causes = lab.members.to_h { |i| [i, log(i, Lab::LogTail::AGENT).scan(/stall\.removed .*cause=(\w+)/).flatten] }
    causes.reject { |_, found| found.empty? }
  end

  it 'leaves, and is restarted' do
    writer = current_writer
    standby = (lab.members - [writer]).last
    with_client_load('an applier deadlock') do
      Lab::Stalls.new(lab).applier_deadlock(standby, writer) do
        wait("#{standby} to leave") { removals.any? }
        wait('the others to continue') { (lab.members - [standby]).all? { |other| synced?(other, cluster_size: '2') } }
        client.wait_for_writes
        expect(removals).to eq(standby => ['lock'])
      end
    end
  end
end

RSpec.describe 'an applier deadlock on members that cannot leave', type: :cluster do
  properties = { 'mariadb.applier_threads' => 4, 'mariadb.stalled_member_timeout' => 'never' }
  ClusterSpec.with_lab(self, 'deadlock', rebuild_on_failure: false, ops: ClusterSpec::MINIMAL_WITH_PROXY,
                       properties: properties, compiled: unpatched)

  # The conflict is also logged, but resolves itself, if the later transaction is the one that requests the lock.
  def deadlocked?(instance)
    log(instance, 'mariadb/mariadb.err.log').match?(/^request: \(\d+\s+seqno \d+\s+wsrep \(toi/)
  end

  def diagnosis = JSON.parse(ctl(0, 'status', '--json').out)['diagnosis']

  # Runs the statements on mysql/0 again and again, until mysql/1 or mysql/2 has deadlocked.
  def repeat_until_deadlock
    Thread.new do
      client = Lab::PersistentClient.new(lab.vm(0), Lab::SOCKET_CLIENT)
      (1..).each { |n| @deadlocked ? break : yield(client, n) }
    ensure
      client&.close
    end
  end

  it 'is diagnosed, and the printed commands end it without losing a commit' do
    child = lambda do |n|
      "CREATE TABLE f#{n} (id INT PRIMARY KEY, v INT, " \
      "FOREIGN KEY (id) REFERENCES f#{n - 1} (id) ON DELETE CASCADE ON UPDATE CASCADE);"
    end
    rows(0, "CREATE DATABASE shop; USE shop; CREATE TABLE f1 (id INT PRIMARY KEY, v INT); #{(2..4).map(&child).join}")
    write(0, 'before the deadlock')
    writer = repeat_until_deadlock do |client, n|
      inserts = (1..4).map { |t| "INSERT INTO shop.f#{t} VALUES (#{n}, 0)" }
      [*inserts, 'UPDATE shop.f1 SET v = v + 1', "DELETE FROM shop.f1 WHERE id = #{n - 3}"].each do |statement|
        client.query_once(statement)
      end
      ledger << "row #{n}" if client.query_once("INSERT INTO ledger.entries VALUES ('row #{n}')")
    end
    optimizer = repeat_until_deadlock { |client| client.query_once('OPTIMIZE TABLE shop.f3; DO SLEEP(0.1)') }
    @deadlocked = wait('a conflict between appliers') { [1, 2].any? { |i| deadlocked?(i) } }

    # Opening the table changes the state that the process list shows for the deadlocked applier.
    lab.sql(1, 'SET lock_wait_timeout = 0; SHOW CREATE TABLE shop.f3')
    wait('the diagnosis') do
      diagnosis['code'] == 'ApplierDeadlock' &&
        [1, 2].all? { |i| !deadlocked?(i) || diagnosis['message'].include?("mysql/#{i}") }
    end
    text = ctl(0, 'diagnose').out
    expect(text.split.join(' ')).to include('does not end on its own', 'MDL BF-BF conflict', 'OPTIMIZE TABLE')
    expect(text).not_to match(/of (vcap|event_scheduler|system user)/)

    steps = text.scan(%r{On (mysql/\d),.*?^ +((?:galera-ctl sql|pkill) [^\n]*)}m)
    expect(steps.size).to be >= 3, text
    run = lambda do |(member, command)|
      expect(lab.exec(member, 'sh', '-c', "PATH=/var/vcap/packages/mariadb-galera/bin:$PATH; #{command}")).to be_ok
    end
    view = wsrep(0, 'cluster_conf_id').to_i
    steps[..-2].each(&run)
    # A killed member can leave and return in one view change, so the size may never drop.
    wait('the killed members to leave') { wsrep(0, 'cluster_conf_id').to_i > view }
    wait_healthy
    wait_warning('UnsafeSetting', /pc\.weight=1/)
    run.call(steps.last)

    [writer, optimizer].each(&:join)
    write(1, 'after the deadlock')
    expect_nothing_lost
    expect(wsrep(0, 'cluster_weight')).to eq('3')
  ensure
    @deadlocked = true
  end
end
