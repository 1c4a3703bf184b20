# frozen_string_literal: true

require_relative 'support/backup_helpers'
require_relative 'support/client_load'

RSpec.describe 'a member whose data differs', type: :cluster do
  include BackupHelpers
  ops = ClusterSpec::MINIMAL_WITH_PROXY + Lab::OpsFiles.named('backup', 'backup-local')
  unscheduled = { 'backup.schedule' => '', 'backup.verify_schedule' => '', 'backup.interval' => '1s' }
  ClusterSpec.with_lab(self, 'differs', rebuild_on_failure: false, ops: ops,
                       properties: ClusterSpec::CLIENT_PROPERTIES.merge(unscheduled))

  def health(instance) = http(instance, '/', auth: false)
  def has_local_table?(instance) = rows(instance, "SHOW TABLES FROM ledger LIKE 'local_only'").any?

  def writer
    connection = Lab::Connection.new(lab, lab.address('proxy/0'), user: 'client', password: 'secret', timeout: 20,
                                     connect_timeout: 20)
    connection.query("SELECT #{Lab::MEMBER_NAME}").dig(0, 0)
  rescue Lab::Connection::Lost
    nil
  ensure
    connection&.close
  end

  it 'is the backup source, donor or writer only if no better member is available' do
    wait('the proxy to choose a writer') { writer }
    expect_success(ctl(0, 'switchover', 'mysql/0', limit: 120))
    rows(1, 'SET wsrep_on = OFF; CREATE TABLE ledger.local_only (id INT PRIMARY KEY)')
    wait('mysql/1 to fail its health check', 120) { health(1) == [503, 'diverged'] }
    # An agent that first finds the difference after mysql/2 has stopped sees no majority.
    wait('every agent to record the majority') do
      lab.members.all? do |i|
        observation(i).dig('consistency', 'differences', 0, 'groups') == [%w[mysql/0 mysql/2], %w[mysql/1]]
      end
    end
    expect(ctl(0, 'switchover', limit: 120).text).to include('The writer is mysql/2')
    expect_success(ctl(0, 'switchover', 'mysql/0', limit: 120))

    rows(0, "SET GLOBAL wsrep_reject_queries = 'ALL'")
    wait('the failover to skip mysql/1') { writer == 'mysql/2' }
    rows(2, "SET GLOBAL wsrep_reject_queries = 'ALL'")
    wait('mysql/1 to serve as the last member') { writer == 'mysql/1' }
    [0, 2].each { |i| rows(i, "SET GLOBAL wsrep_reject_queries = 'NONE'") }
    wait('the other members to serve again') { [0, 2].all? { |i| health(i).first == 200 } }
    expect(writer).to eq('mysql/1')
    wait('mysql/1 to be the writer') { observation(1).dig('writer', 'phase') == 'open' }
    expect_success(ctl(0, 'switchover', 'mysql/0', limit: 120))

    # Without the difference, mysql/1 would now be the backup source, because mysql/0 is the writer.
    lab.monit(2, 'stop', 'mariadb')
    wait('mysql/2 to stop') { !lab.mariadbd(2) && !supervisor(2) }
    expect(expect_success(lab.run_errand('backup', instance: 'mysql/1').values.first).text)
      .to include('mysql/0 is assigned', 'Warning: the data of mysql/1 differs')

    remove_data_files(2, 'grastate.dat')
    start_all([2])
    wait_healthy
    expect(log(2).lines.grep(/donor\.chosen/).last).to match(%r{from="?mysql/0"?$})
    expect(has_local_table?(2)).to be(false)
  end
end
