# frozen_string_literal: true

require_relative 'support/one_sided_ddl'

RSpec.describe 'a vote on DDL during a network fault', type: :cluster do
  properties = ClusterSpec::CLIENT_PROPERTIES.merge('mariadb.gcache_size' => '64M')
  insert = 'INSERT INTO ledger.orders (id, price, quantity) VALUES (100001, 999, 2)'

  def nodes = [*lab.members, *lab.instances_with_job('arbitrator')]
  def links_of(member) = (nodes - [member]).map { |other| [member, other] }

  # Sends the statements through a proxy. Table locks hold the DDL on the `held` members until the `links` are cut and
  # those members have lost contact with the others.
  def run_during_fault(statements, held:, links:)
    locks = held.map { |member| Lab::PersistentClient.new(lab.vm(member), Lab::SOCKET_CLIENT) }
    locks.each { |lock| expect(lock.query_once('LOCK TABLES ledger.orders READ')).to be_truthy }
    client = Thread.new { error_of(*statements) }
    held.each { |member| lab.wait_for_blocked_ddl(member) }
    yield -> { links.each { |one, other| lab.cut_link(one, other) } }, -> { locks.each(&:close).clear }
    expect(client.value).to be_truthy
  ensure
    locks&.each(&:close)
    lab.heal
  end

  def wait_for_log(logs, text) = logs.each { |log| wait("Galera to log #{text}") { log.read.include?(text) } }
  def server_logs(members) = members.map { |member| Lab::LogTail.new(lab.vm(member), Lab::LogTail::SERVER) }

  # The statement fails on the writer alone, whose error wins because no other member is left to vote.
  def miss_vote(links, isolated:)
    # The reference is unknown to an agent that has not compared the members since the last change of the writer.
    # Comparisons run every five seconds, and one that finds nothing leaves no trace.
    sleep 12
    logs = server_logs(isolated)
    with_compact_rows(writer) do
      run_during_fault([OneSidedDdl::ADD_DISCOUNT], held: [writer], links: links) do |cut, release|
        standbys.each do |member|
          wait('the new column') { rows(member, "SHOW COLUMNS FROM ledger.orders LIKE 'discount'").any? }
        end
        cut.call
        release.call
        wait_for_log(logs, 'New COMPONENT: primary = no')
      end
    end
    wait('status to name the table', 120) { status_text.match?(/ledger\.orders \(other columns\)/) }
    wait('every agent to know') { lab.members.all? { |member| references(member).any? } }
  end

  # The statement fails on all members, but only after the `held` ones have lost quorum. Yields before the fault.
  def interrupt_vote(statement, held:, links:)
    logs = server_logs(held)
    run_during_fault([statement], held: held, links: links) do |cut, release|
      yield if block_given?
      cut.call
      wait_for_log(logs, 'New COMPONENT: primary = no')
      release.call
      held.each { |member| wait("Galera to remove #{member}") { member_state(member).dig('data', 'inconsistency') } }
      (held & standbys).each do |member|
        wait("#{member} to name the error") { status_text(member).match?(/DDL statement.*?\(error 10(51|62)\)/) }
      end
    end
  end

  def references(member)
    definitions = observation(member).dig('consistency', 'differences').to_a.select { |it| it['kind'] == 'definition' }
    definitions.map { |difference| difference['reference'] }
  end

  def stored_order = connect('proxy/0').query('SELECT price, quantity FROM ledger.orders WHERE id = 100001')

  def expect_refused_handover(from)
    expect(ctl(from, 'switchover').text.gsub(/\s+/, ' ')).to match(/ledger\.orders .*other columns.*galera-ctl repair/)
    expect { lab.recreate(from, drain: true) }
      .to raise_error(Lab::TaskError, /ledger\.orders .*other columns.*galera-ctl repair/m)
    expect(served_by('proxy/0')).to eq(from)
  end

  def repair_all(from:)
    (lab.members - [from]).each do |member|
      expect(ctl(member, 'repair', '--from', from, '--confirm-data-loss', member, limit: 300)).to be_ok
    end
    wait_no_differences
    wait_healthy(limit: 200)
    expect_identical_orders
  end

  shared_examples 'an unfinished vote' do
    { 'DDL that fails' => 'ALTER TABLE ledger.orders ADD UNIQUE (price)',
      'DDL that fails after an effect' => 'DROP TABLE ledger.orders, ledger.missing' }.each do |what, statement|
      it "recovers without an SST after #{what} has removed every member" do
        logs = server_logs(lab.members)
        with_writes do |client|
          interrupt_vote(statement, held: lab.members, links: nodes.combination(2).to_a)
          wait_healthy(limit: 200)
          client.wait_for_writes
        end
        expect(member_state(0)['epoch_history'].last).to include('failed_ddl_seqno' => be_positive)
        expect(logs.map(&:read).join).not_to include('SST completed on joiner')
        expect_identical_orders('SHOW TABLES FROM ledger; CHECKSUM TABLE ledger.orders')
        expect(rows(0, "SHOW TABLES FROM ledger LIKE 'orders'").empty?).to eq(statement.start_with?('DROP'))
        expect(ctl(0, 'check-data', limit: 200)).to be_ok
      end
    end

    it 'recovers if a member has voted before the fault, and waits for those that are removed' do
      voter = standbys.last
      logs = server_logs([voter])
      decisions = Lab::LogTail.new(lab.vm(voter), Lab::LogTail::SUPERVISOR)
      with_writes do |client|
        interrupt_vote('ALTER TABLE ledger.orders ADD UNIQUE (price)', held: lab.members - [voter],
                       links: nodes.combination(2).to_a) { wait_for_log(logs, 'Waiting for more votes') }
        wait_healthy(limit: 200)
        client.wait_for_writes
      end
      expect(decisions.read).to include('the vote on a failed DDL statement cannot finish')
      expect_identical_orders
    end

    it 'takes back a writer that it has removed alone, with transactions queued behind the statement' do
      with_writes do
        interrupt_vote('ALTER TABLE ledger.orders ADD UNIQUE (price)', held: [writer], links: links_of(writer))
        wait_rejoined(writer)
      end
      expect_identical_orders
    end
  end

  context 'with three members' do
    include OneSidedDdl
    ClusterSpec.with_lab(self, 'unvoted', ops: ClusterSpec::DEFAULT, properties: properties)
    include_examples 'an unfinished vote'

    # An eviction closes the group layer, as does a failure to form a view, which no fault causes reliably.
    def evict_during_vote(voter)
      logs = server_logs([voter])
      uuid = wsrep(voter, 'gcomm_uuid')
      others = lab.members - [voter]
      run_during_fault(['ALTER TABLE ledger.orders ADD UNIQUE (price)'], held: others,
                       links: [others]) do |cut, release|
        wait_for_log(logs, 'Waiting for more votes')
        expect(lab.sql(writer, "SET GLOBAL wsrep_provider_options='evs.evict=#{uuid}'")).to be_ok
        wait_for_log(logs, 'backend must be restarted')
        yield cut, release
      end
    end

    it 'restarts a voter whose connection Galera has closed, while the others continue' do
      voter = standbys.last
      decisions = Lab::LogTail.new(lab.vm(voter), Lab::LogTail::SUPERVISOR)
      evict_during_vote(voter) { |_, release| release.call }
      wait('the restart') { decisions.read.include?('Galera has closed its connection') }
      wait_healthy(limit: 200)
      expect_identical_orders
    end

    it 'recovers if Galera has closed the connection of a voter, and removes the others (chaos seed 3 of --votes)' do
      logs = server_logs(lab.members - [standbys.last])
      evict_during_vote(standbys.last) do |cut, release|
        cut.call
        wait_for_log(logs, 'New COMPONENT: primary = no')
        release.call
        wait('the removal') { member_state(writer).dig('data', 'inconsistency') }
      end
      wait_healthy(limit: 200)
      expect(member_state(0)['epoch_history'].last).to include('failed_ddl_seqno' => be_positive)
      expect_identical_orders
    end

    it 'keeps the role on the only member with its columns, also while that member is down' do
      miss_vote(nodes.combination(2).to_a, isolated: lab.members)
      expect([error_of(insert), current_writer]).to eq([nil, writer])
      expect_refused_handover(writer)
      expect(stored_order).to eq([%w[999 2]])

      lab.power_off(writer)
      wait('status to explain') { status_text(standbys.first).match?(/no writer.*known to differ/) }
      lab.power_on(writer)
      wait("#{writer} to serve again", 200) { served_by('proxy/0') }
      expect([served_by('proxy/0'), stored_order]).to eq([writer, [%w[999 2]]])
      expect(lab.members.flat_map { |member| references(member) }.uniq).to eq([writer])
      repair_all(from: writer)
    end

    it 'moves the role from a writer that no proxy reaches to one that differs, if an operator confirms it' do
      rows(writer, 'CREATE VIEW ledger.one AS SELECT 1; ' \
                   'SET wsrep_on = OFF, sql_log_bin = OFF; ALTER VIEW ledger.one AS SELECT 2')
      wait('every agent to know') { lab.members.all? { |member| references(member) == [writer] } }
      proxies.each { |proxy| lab.cut_link(proxy, writer) }
      expect(ctl(writer, 'switchover', standbys.first, '--accept-differences', limit: 60)).to be_ok
      wait('a write through a proxy', 60) { standbys.include?(served_by('proxy/0')) && !error_of(insert) }
      expect(stored_order).to eq([%w[999 2]])
    ensure
      lab.heal
      rows(current_writer, 'DROP VIEW IF EXISTS ledger.one')
      wait_no_differences
    end

    it 'passes over an old writer that was cut off, unless an operator confirms it' do
      miss_vote(links_of(writer), isolated: [writer])
      successor = current_writer
      expect([error_of(insert), references(writer)]).to eq([nil, [successor]])
      lab.restart(successor)
      expect([served_by('proxy/0'), stored_order]).to eq([(standbys - [successor]).first, [%w[999 2]]])

      expect(ctl(successor, 'switchover', writer).text).to match(/Refused: table.*--accept-differences/)
      expect(ctl(successor, 'switchover', writer, '--accept-differences', limit: 60)).to be_ok
      expect(served_by('proxy/0')).to eq(writer)
      repair(writer, from: successor)
      expect(stored_order).to eq([%w[999 2]])
      expect_identical_orders
    end
  end

  context 'with two members and an arbitrator' do
    include OneSidedDdl
    ClusterSpec.with_lab(self, 'unvotarb', ops: Lab::OpsFiles.default('arbitrator'), properties: properties)
    include_examples 'an unfinished vote'

    it 'keeps the role from a standby that was cut off, but lets the deployment stop' do
      miss_vote(links_of(standbys.first), isolated: standbys)
      expect(error_of(insert)).to be_nil
      expect_refused_handover(writer)
      expect(stored_order).to eq([%w[999 2]])

      [writer, *standbys].each { |member| lab.stop(member) }
      expect(log(writer, 'mariadb/drain.log')).to match(/Could not hand over .*table ledger\.orders/)
      lab.start
      wait('the members') { lab.members.all? { |member| synced?(member) } }
      repair_all(from: writer)
      expect(stored_order).to eq([%w[999 2]])
    end
  end
end
