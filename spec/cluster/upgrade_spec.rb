# frozen_string_literal: true

require_relative 'support/client_load'
require_relative 'support/guide_page'

# The examples are consecutive steps of one upgrade. A client writes through the proxy throughout.
RSpec.describe 'the upgrade from MariaDB 10.11 to 11.8', :mariadb_11_8, :aggregate_failures, order: :defined,
               type: :cluster do
  ClusterSpec.with_lab_and_client(self, 'upgrade', series: '10.11', ops: ClusterSpec::MINIMAL_WITH_PROXY)

  def check(instance) = ctl(instance, 'upgrade-check').then { |result| [result.status, result.text] }
  def series = lab.members.map { |i| value(i, 'SELECT VERSION()')[/\d+\.\d+/] }
  def files = lab.exec(0, 'find', data_path(0), '-type', 'f', '-printf', '%p %C@\n').out

  def guide_sql = GuidePage.new('how-to/operate/upgrade-to-11.8.md').blocks('System-versioned tables').map(&:code)

  it 'reports blockers, and rejects an unsupported option before any member stops' do
    wait('upgrade-check to report ready') { check(1) in [0, /Ready for MariaDB 11.8/] }
    removed = lab.properties.merge('mariadb.additional_my_cnf' => { 'mysqld' => { 'max_tmp_tables' => 5 } })
    expect { lab.deploy(series: '11.8', properties: removed) }
      .to raise_error(/cannot render.*max_tmp_tables: MariaDB 11.8 does not have this option/m)
    rows(1, 'SET GLOBAL innodb_fast_shutdown = 2')
    expect(check(1)).to match([3, /innodb_fast_shutdown is 2/])
    rows(1, 'SET GLOBAL innodb_fast_shutdown = 1')
  end

  it 'refuses system-versioned tables in drain, and in pre-start if drain is skipped' do
    rows(0, 'CREATE TABLE ledger.prices (id INT PRIMARY KEY) WITH SYSTEM VERSIONING; ' \
            'INSERT INTO ledger.prices VALUES (6); UPDATE ledger.prices SET id = 7')
    blocker = /These tables have system versioning: ledger.prices/
    expect(check(0)).to match([3, blocker])
    pid = lab.mariadbd(0)
    expect { lab.deploy(series: '11.8', properties: ClusterSpec::CLIENT_PROPERTIES) }
      .to raise_error(/drain scripts failed.*#{blocker}/m)
    expect([lab.mariadbd(0), synced?(0)]).to eq([pid, true])
    expect { lab.deploy(skip_drain: true) }.to raise_error(/pre-start scripts failed.*#{blocker}/m)
    expect(files).not_to include('opened-by')
    lab.deploy(series: '10.11')
    rows(0, "USE ledger; #{guide_sql.first}")
    expect(rows(0, 'SELECT id FROM ledger.prices_history ORDER BY id')).to eq([['6'], ['7']])
    wait('upgrade-check to report ready') { check(1) in [0, /Ready for MariaDB 11.8/] }
  end

  it 'refuses to start 10.11 on data that 11.8 has merely opened, and rolls that member back by SST' do
    lab.deploy(series: '11.8', properties: ClusterSpec::CLIENT_PROPERTIES, first: 1, start: false)
    # This makes 11.8 run position recovery and nothing else.
    lab.exec(0, 'sed', '-i', 's/^seqno:.*/seqno: -1/', data_path(0, 'grastate.dat'))
    expect(ctl(0, 'seqno').out.to_i).to be_positive
    opened = files
    expect(opened).not_to include('mariadb_upgrade_info')
    expect { lab.deploy(series: '10.11') }.to raise_error(/pre-start.*written by MariaDB 11.8/m)
    expect(files).to eq(opened)
    lab.exec(0, 'mv', '-T', data_path(0), "#{data_path(0)}.abandoned-11.8")
    without_outage('one member back to 10.11') { lab.start(0) }
  end

  it 'upgrades member by member with one rollback, replicates DDL identically across series, ' \
     'and never sends 11.8 data to 10.11' do
    without_outage('two members to 11.8') { lab.deploy(series: '11.8', first: 2) }
    expect(series).to eq(%w[11.8 11.8 10.11])
    [0, 2].each do |on|
      rows(on, "CREATE TABLE ledger.t#{on} (name VARCHAR(9) PRIMARY KEY) CHARACTER SET utf8mb4")
      expect(lab.members.map { |i| rows(i, "SET wsrep_sync_wait = 15; SHOW CREATE TABLE ledger.t#{on}") }.uniq.size)
        .to eq(1)
      write(on, "on mysql/#{on}, between the series")
    end
    without_outage('a member that served on 11.8 rolls back by SST from the last 10.11 member') do
      expect { lab.deploy(series: '10.11') }.to raise_error(/pre-start.*written by MariaDB 11.8/m)
      lab.exec(0, 'mv', '-T', data_path(0), "#{data_path(0)}.abandoned-served")
      lab.start(0)
      expect(series).to eq(%w[10.11 11.8 10.11])
    end
    lab.deploy(series: '11.8', first: 2)
    without_outage('the last member is restarted and upgraded to 11.8') do
      lab.restart(2, await: false)
      wait_detail(2, /all donors run MariaDB 11.8/)
      lab.deploy
    end
    expect(series).to eq(%w[11.8] * 3)
    expect(lab.members.map { |i| lab.exec(i, 'cat', upgrade_info_file).out }).to all(start_with('11.8.'))
    rows(0, "USE ledger; #{guide_sql.last}")
    expect(lab.members.map { |i| value(i, 'SELECT id FROM ledger.prices') }).to all(eq('7'))
    # Eviction and the removal of a stalled member set provider options at runtime.
    expect(lab.sql(0, "SET GLOBAL wsrep_provider_options = 'gmcast.isolate=0'")).to be_ok
    expect(check(2)).to eq([0, 'All members run MariaDB 11.8.'])
  end

  it 'loses no update at REPEATABLE READ, and the members stay identical' do
    writer = lab.members.find { |i| value(i, 'SELECT @@read_only + 0') == '0' }
    rows(writer, 'CREATE TABLE ledger.counter (id INT PRIMARY KEY, n INT); INSERT INTO ledger.counter VALUES (1, 0)')
    increment = "DELIMITER //\n" + ('BEGIN NOT ATOMIC START TRANSACTION; SELECT n INTO @n FROM ledger.counter; ' \
                                    "DO SLEEP(0.005); UPDATE ledger.counter SET n = @n + 1; COMMIT; END//\n" * 100)
    errors = [writer, writer, writer, *lab.members]
      .map { |i| Thread.new { lab.exec(i, *Lab::SOCKET_CLIENT, '--force', stdin: increment).err } }
      .flat_map { |thread| thread.value.scan(/^ERROR (\d+)/).flatten }
    expect(errors).to include('1020').and all(match(/1020|1213/))
    expect(lab.members.map { |i| value(i, 'SET wsrep_sync_wait = 1; SELECT n FROM ledger.counter').to_i })
      .to all(eq(600 - errors.size))
    expect(ctl(0, 'check-data')).to be_ok
  end

  it 'replaces a lost disk by SST between 11.8 members, which still reserve the names of their files' do
    without_outage('one member loses its disk') { lab.recreate(2, lose_disk: true) }
    expect(log(2, 'mariadb/mariadb.err.log')).to include('mariabackup SST completed on joiner')
    expect(value(2, 'SELECT id FROM ledger.prices')).to eq('7')
    expect(lab.sql(2, 'CREATE DATABASE undo001').err).to include('Incorrect database name')
  end
end
