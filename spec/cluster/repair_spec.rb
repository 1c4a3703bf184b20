# frozen_string_literal: true

require_relative 'support/cluster_helpers'

RSpec.describe 'repairing a member whose data differs', type: :cluster do
  ClusterSpec.with_lab(self, 'repair', ops: ClusterSpec::MINIMAL)

  def old_data_dirs(instance) = observation(instance).fetch('quarantined_dirs')
  def accounts(instance) = rows(instance, "SELECT User, Host FROM mysql.global_priv ORDER BY 1, 2")
  def wait_status_healthy = wait('the status to be Healthy', 120) { ctl(0, 'status').ok? }

  def repair(instance)
    result = ctl(instance, 'repair', '--from', 'mysql/0', '--confirm-data-loss', "mysql/#{instance}")
    expect(result).to be_ok, result.to_s
    wait_healthy
  end

  it 'restores the accounts that a dump of all databases has emptied on the other members' do
    expected, before = accounts(0), old_data_dirs(1)
    login = "--no-defaults --socket=#{Lab::SOCKET}"
    lab.exec(0, 'sh', '-c', "mariadb-dump #{login} --single-transaction --all-databases >/tmp/all.sql; mariadb #{login} </tmp/all.sql")
    wait('the accounts to be gone') { [1, 2].all? { |i| accounts(i).empty? } }
    wait('the status to name the source') { ctl(0, 'status').then { |status| !status.ok? && status.out.include?('repair --from mysql/0') } }

    lab.restart(1, await: false)
    wait_healthy
    wait('mysql/1 to report its lost accounts') { observation(1).dig('consistency', 'admin_account_missing') }
    refused = ctl(0, 'repair', '--from', 'mysql/1', '--confirm-data-loss', 'mysql/0')
    expect([refused.status, refused.out]).to match([3, /lost\s+its\s+accounts/])
    expect(ctl(1, 'repair', '--from', 'mysql/0').out).to include('Nothing was changed')
    expect(old_data_dirs(1)).to eq(before)

    [1, 2].each { |i| repair(i) }
    expect([accounts(1), accounts(2)]).to all(eq(expected))
    expect(old_data_dirs(1) - before).to match([/data\.abandoned-/])
    wait_status_healthy
  end

  it 'repairs a member that denies logins, and waits for the named source after a power loss' do
    rows(2, 'SET wsrep_on = OFF; DROP USER vcap@localhost')
    command = Thread.new { ctl(2, 'repair', '--from', 'mysql/0', '--confirm-data-loss', 'mysql/2') }
    # The source stays in the member state until the SST has finished, which takes several seconds.
    wait('the source to be saved') { member_state(2).dig('join', 'repair_source') }
    lab.power_off(2)
    command.join
    lab.monit(0, 'stop', 'galera-agent')
    wait('the agent to stop') { !lab.exec(0, 'pgrep', '-x', 'galera-agent').ok? }
    lab.power_on(2)
    wait_detail('mysql/2', %r{mysql/0 cannot be the source of the repair})
    lab.monit(0, 'start', 'galera-agent')
    wait_healthy
    expect(log(2, 'mariadb/mariadb.err.log').scan(/requested state transfer from '(.*?)'/).last).to eq(['mysql-0'])
    wait_status_healthy
  end

  it 'keeps the data of a differing member over an IST, and quarantines it before an SST' do
    before = old_data_dirs(2)
    rows(2, 'SET wsrep_on = OFF; CREATE DATABASE only_here')
    # A member that has just received an SST has an almost empty gcache.
    write(0, 'before the restart')
    wait('mysql/2 to know the difference', 120) { observation(2).dig('consistency', 'differences').to_s.include?('only_here') }
    expect(ctl(1, 'repair', '--from', 'mysql/0').out).to include('No difference between mysql/1 and mysql/0 is known')
    lab.restart(2)
    expect([rows(2, 'SHOW DATABASES').flatten, old_data_dirs(2)]).to match([include('only_here'), before])

    lab.stop(2)
    stopped_at = Integer(rows(0, "SHOW STATUS LIKE 'wsrep_last_committed'").dig(0, 1))
    rows(0, 'CREATE TABLE ledger.filler (id SERIAL, data LONGBLOB)')
    # A burst of large write-sets would overflow into a gcache page, which still allows an IST.
    wait('the gcaches to wrap', 120) do
      rows(0, "INSERT INTO ledger.filler (data) VALUES (REPEAT('x', 1 << 16));" * 32)
      [0, 1].all? { |i| Integer(rows(i, "SHOW STATUS LIKE 'wsrep_local_cached_downto'").dig(0, 1)) > stopped_at + 1 }
    end
    lab.start(2)
    expect(rows(2, 'SHOW DATABASES').flatten).not_to include('only_here')
    expect(old_data_dirs(2) - before).to match([/data\.quarantined-/])
    expect(lab.exec(2, 'test', '-d', "#{(old_data_dirs(2) - before).first}/only_here")).to be_ok
    wait_status_healthy
  end
end
