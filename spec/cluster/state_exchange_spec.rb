# frozen_string_literal: true

require_relative 'support/one_sided_ddl'

RSpec.describe 'a vote during the state exchange', :gate, :patched, type: :cluster do
  include OneSidedDdl
  ClusterSpec.with_lab(self, 'exchange', ops: ClusterSpec::DEFAULT, properties: ClusterSpec::CLIENT_PROPERTIES)

  # Like a slow disk, a FIFO blocks the member while it saves its next view. Yields once that has begun.
  def while_saving_view(member, cause)
    log = Lab::LogTail.new(lab.vm(member), Lab::LogTail::SERVER)
    file = "#{data_path(member)}/gvwstate.dat.tmp"
    expect(lab.exec(member, 'mkfifo', '-m', '666', file)).to be_ok
    cause.call
    wait('the new view') { log.read.include?('save pc into disk') }
    yield
  ensure
    lab.exec(member, 'sh', '-c', 'mv "$0" "$0.fifo" && timeout 10 cat "$0.fifo"; rm -f "$0.fifo"', file)
  end

  # On Debian's Galera, the members wait forever.
  it 'is counted, so that DDL can fail on the members that remain' do
    remaining, lost = [writer, standbys.first], standbys.last
    # The member with the lowest index starts the exchange, so its own vote would precede that.
    voter = remaining.max_by { |member| Integer(wsrep(member, 'local_index')) }
    locks = lab.members.map { |member| Lab::PersistentClient.new(lab.vm(member), Lab::SOCKET_CLIENT) }
    locks.each { |lock| expect(lock.query_once('LOCK TABLES ledger.orders READ')).to be_truthy }
    client = Thread.new { error_of('ALTER TABLE ledger.orders ADD UNIQUE (price)') }
    lab.members.each { |member| lab.wait_for_blocked_ddl(member) }
    while_saving_view(voter, -> { lab.power_off(lost) }) do
      locks.each(&:close)
      sleep 2
    end
    expect(client.join(30 * Lab::TIMEOUT_FACTOR)&.value).to eq('ERROR 1062')

    expect(error_of('INSERT INTO ledger.orders VALUES (100001, 999, 2)')).to be_nil
    lab.power_on(lost)
    wait_healthy(limit: 200)
    expect(rows(lost, 'SET wsrep_sync_wait = 1; SELECT price FROM ledger.orders WHERE id = 100001').join).to eq('999')
    expect_identical_orders
  ensure
    locks&.each(&:close)
  end
end
