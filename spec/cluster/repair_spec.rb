# frozen_string_literal: true

require_relative 'support/cluster_helpers'

RSpec.describe 'repairing a member whose data differs', type: :cluster do
  ClusterSpec.with_lab(self, 'repair', ops: ClusterSpec::MINIMAL_WITH_PROXY)

  def old_data_dirs(instance) = monitoring(instance).fetch('quarantined_dirs')
  def accounts(instance) = rows(instance, 'SELECT User, Host FROM mysql.global_priv ORDER BY 1, 2')
  def wait_status_healthy = wait('the status to be Healthy', 120) { ctl(0, 'status').ok? }

  def repair(instance)
    result = ctl(instance, 'repair', '--from', 'mysql/0', '--confirm-data-loss', "mysql/#{instance}")
    expect(result).to be_ok, result.to_s
    wait_healthy
  end

  # Makes an IST to the stopped mysql/2 impossible.
  def wrap_gcaches
    stopped_at = Integer(wsrep(0, 'last_committed'))
    rows(0, 'CREATE OR REPLACE TABLE ledger.filler (id SERIAL PRIMARY KEY, data LONGBLOB)')
    # A burst of large write-sets would overflow into a gcache page, which still allows an IST.
    wait('the gcaches to wrap', 120) do
      rows(0, "INSERT INTO ledger.filler (data) VALUES (REPEAT('x', 1 << 16));" * 32)
      [0, 1].all? { |i| Integer(wsrep(i, 'local_cached_downto')) > stopped_at + 1 }
    end
  end

  it 'names a corrupt table on the writer, and repairs it with the steps of the runbook' do
    writer = lab.members.find { |member| value(member, 'SELECT @@read_only') == '0' }
    rows(writer, 'CREATE DATABASE damaged; CREATE TABLE damaged.docs (id INT PRIMARY KEY, v BLOB); ' \
                 "INSERT INTO damaged.docs SELECT seq, REPEAT('x', 3500) FROM damaged.seq_1_to_200")
    # The server must read the page from the disk.
    rows(writer, 'SET GLOBAL innodb_buffer_pool_dump_at_shutdown = OFF')
    lab.stop(writer)
    lab.exec(writer, 'rm', '-f', "#{data_path(writer)}/ib_buffer_pool")
    lab.exec(writer, 'dd', "of=#{data_path(writer)}/damaged/docs.ibd", 'bs=1', "seek=#{(20 << 14) + 5000}",
             'conv=notrunc', stdin: 'damaged')
    lab.start(writer)
    expect(ctl(writer, 'switchover', writer, limit: 200)).to be_ok
    scan = 'SELECT SUM(LENGTH(v)) FROM damaged.docs'
    expect(lab.sql(writer, scan).err).to match(/ERROR (1034|1877)/)
    status = wait('the status to name the table') do
      ctl(0, 'status').text.gsub(/\s+/, ' ').then { |text| text if text.include?('damaged.docs') }
    end
    expect(status).to match(/#{writer}.*missing or corrupt/)
    expect(ctl(writer, 'switchover', limit: 200)).to be_ok
    source = status[%r{repair --from (mysql/\d)}, 1]
    expect(ctl(writer, 'repair', '--from', source, '--confirm-data-loss', writer, limit: 200)).to be_ok
    wait_status_healthy
    expect(lab.members.map { |member| value(member, scan) }).to all(eq('700000'))
  end

  it 'restores the accounts that an administrator has deleted on the other members' do
    expected, before = accounts(0), old_data_dirs(1)
    [1, 2].each { |i| rows(i, 'SET wsrep_on = OFF, sql_log_bin = OFF; DELETE FROM mysql.global_priv') }
    expect([accounts(1), accounts(2)]).to all(be_empty)
    wait('the status to name the source') do
      ctl(0, 'status').then { |status| !status.ok? && status.out.include?('repair --from mysql/0') }
    end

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
    rows(2,
         'SET wsrep_on = OFF, sql_log_bin = OFF; CREATE DATABASE only_here; ' \
         'CREATE TABLE only_here.t (id INT PRIMARY KEY) SELECT 7 AS id')
    # A member that has just received an SST has an almost empty gcache.
    write(0, 'before the restart')
    wait('mysql/2 to know the difference', 120) do
      observation(2).dig('consistency', 'differences').to_s.include?('only_here')
    end
    expect(ctl(1, 'repair', '--from', 'mysql/0').out).to include('No difference between mysql/1 and mysql/0 is known')
    lab.restart(2)
    expect([rows(2, 'SHOW DATABASES').flatten, old_data_dirs(2)]).to match([include('only_here'), before])

    lab.stop(2)
    wrap_gcaches
    lab.start(2)
    expect(rows(2, 'SHOW DATABASES').flatten).not_to include('only_here')
    expect(old_data_dirs(2) - before).to match([/data\.quarantined-/])
    server = %W[#{lab.series.program('mariadbd')} --no-defaults --user=vcap --bootstrap --innodb-log-file-size=16M
                --datadir=#{(old_data_dirs(2) - before).first}]
    expect(lab.exec(2, *server, stdin: "SELECT * FROM only_here.t INTO OUTFILE '/tmp/kept';\n")).to be_ok
    expect(lab.exec(2, 'cat', '/tmp/kept').out).to eq("7\n")
    wait_status_healthy
  end

  it 'keeps the data of a member of the majority too, and waits if the SST does not fit next to it' do
    before = old_data_dirs(2)
    write(0, 'before the difference')
    rows(1, 'SET wsrep_on = OFF; CREATE DATABASE elsewhere')
    wait('mysql/2 to know the difference', 120) do
      observation(2).dig('consistency', 'differences').to_s.include?('elsewhere')
    end
    lab.stop(2)
    wrap_gcaches
    # A sparse file counts with its full size.
    expect(lab.exec(2, 'truncate', '-s', '3G', data_path(2, 'ledger/large'))).to be_ok
    lab.start(2, await: false)
    wait_detail('mysql/2', /must be quarantined before an SST/, 120)
    expect(lab.exec(2, 'rm', data_path(2, 'ledger/large'))).to be_ok
    wait_healthy(limit: 200)
    expect(old_data_dirs(2) - before).to match([/data\.quarantined-/])
    rows(0, 'DROP DATABASE IF EXISTS elsewhere')
  end
end
