# frozen_string_literal: true

require 'time'
require_relative 'support/backup_helpers'

RSpec.describe 'recovery targets', type: :cluster do
  include BackupHelpers
  unscheduled = { 'backup.schedule' => '', 'backup.verify_schedule' => '' }
  ClusterSpec.with_lab(self, 'target', nodes: 1, ops: BackupHelpers::BINLOG_OPS,
                       properties: BackupHelpers::SHARE.merge(unscheduled))

  # Runs a backup command, and repeats it while an automatic backup or verification is running.
  def run(*args)
    result = nil
    wait('the backup job to be idle', 120) { (result = backup(0, *args)).status != 3 || !sleep(1) }
    result
  end

  def new_backup = expect_success(run('take')).text[/Taken: ([^,]+)/, 1]
  def transactions(*args) = backup(0, 'transactions', *args, '--json').out.lines.map { |line| JSON.parse(line) }
  def insert(ids) = rows(0, ids.map { |id| "INSERT INTO #{database}.t VALUES (#{id})" }.join('; '))
  def plan_for(*args) = JSON.parse(expect_success(run('restore', *args, '--json')).out)
  def dump(*args) = expect_success(run('dump', *args, '--database', database, '--table', 't'))
  def ids_in(dump) = dump.out.scan(/\((\d+)\)[,;]$/).flatten.map(&:to_i)

  def seqno
    value(
      0, "SELECT VARIABLE_VALUE FROM information_schema.GLOBAL_STATUS WHERE VARIABLE_NAME = 'wsrep_last_committed'"
    ).to_i
  end

  # Waits until everything is archived, without relying on GTIDs. Returns the transactions after the backup `name`.
  def archived(name)
    marker = "marker_#{SecureRandom.hex(4)}"
    rows(0, "CREATE TABLE #{database}.#{marker} (i INT PRIMARY KEY)")
    listed = []
    wait('the binlogs to be archived') do
      sleep(0.5) && (listed = transactions(name)).any? { |entry| entry['summary'].include?(marker) }
    end
    listed
  end

  def id_of(text, listed) = listed.find { |entry| entry['summary'].include?(text) }.fetch('id')

  let(:database) { "db_#{SecureRandom.hex(3)}" }
  let!(:name) do
    rows(0, "CREATE DATABASE #{database}; CREATE TABLE #{database}.t (id INT PRIMARY KEY)")
    new_backup
  end

  it 'stops at the named transaction although a client has made its GTID occur twice' do
    insert(1..10)
    reused = gtid[/\d+$/].to_i
    rows(0,
         "SET wsrep_gtid_seq_no = 18446744073709551615; INSERT INTO #{database}.t VALUES (11); " \
         "INSERT INTO #{database}.t VALUES (12)")
    rows(0, "SET wsrep_gtid_seq_no = #{reused - 1}; INSERT INTO #{database}.t VALUES (13); DROP TABLE #{database}.t")
    listed = archived(name)
    expect(listed.count { |entry| entry['gtid'] == "0-1-#{reused}" }).to eq(2)
    mistake = id_of('DROP TABLE', listed)

    before = dump(name, '--before-transaction', mistake)
    expect(ids_in(before)).to eq([*1..13])
    last = mistake[/\d+/]
    first_left_out = /First left out transaction #{mistake} at .* DROP TABLE/
    boundary = /Last applied transaction #{last} at .* INSERT #{database}.t \(1 row\) #{first_left_out}/
    expect(error_text(before)).to match(boundary)
    expect(error_text(expect_success(run('unpack', name, '--to-transaction', last)))).to match(boundary)
    lab.exec(0, 'rm', '-rf', '/var/vcap/store/mariadb/data.unpacked')
    expect(run('restore', name, '--to-transaction', last).text).to match(boundary)
    expect(status_and_error(run('restore', name, '--to-transaction', "#{last}.9")))
      .to match([1, /no transaction #{last}.9/])
  end

  it 'lists the kind of change, every table and row counts, and no values' do
    columns = {
      'TINYINT' => 1, 'SMALLINT' => 1, 'MEDIUMINT' => 1, 'BIGINT' => 1, 'FLOAT' => 1, 'DOUBLE' => 1,
      'DECIMAL(30,7)' => 1, 'BIT(11)' => 1, 'BIT(8)' => 1,
      'YEAR' => 2026, 'DATE' => 'NOW()', 'TIME(3)' => 'NOW()', 'DATETIME(6)' => 'NOW()', 'TIMESTAMP NULL' => 'NOW()',
      'INT' => 'NULL',
      'CHAR(6)' => "'secret'", 'CHAR(200) CHARSET utf8mb4' => "'secret'", 'VARCHAR(9)' => "'secret'",
      'VARCHAR(300)' => "'secret'",
      'VARCHAR(300) COMPRESSED' => "REPEAT('a', 200)", 'TEXT COMPRESSED' => "REPEAT('a', 200)",
      'LONGBLOB' => "REPEAT('a', IF(seq = 7, 200000, 9))",
      "ENUM('a')" => "'a'", "SET('a')" => "'a'", 'JSON' => "'{}'", 'POINT' => 'POINT(1, 1)', 'UUID' => 'UUID()',
      'INET6' => "'::1'"
    }
    rows(0, <<~SQL)
      USE #{database};
      CREATE TABLE parent (id INT PRIMARY KEY,
        #{columns.keys.each_with_index.map { |type, i| "c#{i} #{type}" }.join(', ')});
      CREATE TABLE child (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES parent (id) ON DELETE CASCADE);
      CREATE TRIGGER audit AFTER INSERT ON parent FOR EACH ROW INSERT INTO t VALUES (NEW.id);
      INSERT INTO parent SELECT seq, #{columns.values.join(', ')} FROM seq_1_to_300;
      UPDATE parent SET c0 = 2 WHERE id <= 20;
      DO SLEEP(1.1)
    SQL
    time = Time.now.getlocal('-09:30') - 1
    rows(0, "DELETE FROM #{database}.parent WHERE id > 100")
    rows(0, 'CREATE DATABASE scratch; USE scratch; CREATE TABLE parent (id INT PRIMARY KEY)')
    summaries = archived(name).map { |entry| entry['summary'].gsub("#{database}.", '') }
    expect(summaries).to include('INSERT parent (300 rows), INSERT t (300 rows)', 'UPDATE parent (20 rows)',
                                 'DELETE parent (200 rows)')

    kinds = lambda do |*filter|
      transactions(name, '--table', "#{database}.parent", *filter).map { |entry| entry['summary'][/\w+/] }
    end
    expect(kinds.call).to eq(%w[CREATE CREATE INSERT UPDATE DELETE])
    cascade = backup(0, 'transactions', name, '--table', 'child').text
    expect(cascade).to include("DELETE #{database}.parent (200 rows)", 'may have cascaded')
    expect(kinds.call('--until', time.iso8601(3))).to eq(%w[CREATE CREATE INSERT UPDATE])
    text = backup(0, 'transactions', name).out
    expect(text).to match(/^\d+ +\d{4}-\S+ \S+ +0-1-\d+ +DELETE #{database}.parent \(200 rows\)$/)
    expect(text).to match(/ CREATE DATABASE scratch\n.* CREATE TABLE parent \(default database scratch\)$/)
    expect(text).not_to include('secret')

    new_backup
    since = backup(0, 'transactions')
      .text[/Earlier transactions, back to .* are not shown. To list them, add `--since (\S+)`/, 1]
    expect(backup(0, 'transactions', '--since', since.to_s).text)
      .to include('Transactions after').and(satisfy { |list| !list.include?('not shown') })
  end

  it 'lists CREATE TABLE ... AS SELECT with and without rows' do
    insert(1..3)
    rows(0, "USE #{database}; CREATE TABLE copy (id INT PRIMARY KEY) AS SELECT id FROM t")
    rows(0, "USE #{database}; DROP TABLE copy; SET div_precision_increment = 9; " \
            'CREATE OR REPLACE TABLE copy (id INT PRIMARY KEY) AS SELECT id FROM t WHERE id < 0')
    archived(name)
    summaries = transactions(name, '--table', "#{database}.copy").map { |entry| entry['summary'] }
    expect(summaries)
      .to match([/^CREATE TABLE `copy`.*, INSERT #{database}.copy \(3 rows\)$/, /^DROP TABLE `copy`/,
                 /^CREATE (OR REPLACE )?TABLE `copy`/])
  end

  it 'finds a table in compressed and long statements, by any form of its name, and reports an unknown table' do
    table = "`#{database}.x`.crème"
    others = (1..400).map { |n| "#{database}.absent_#{n}" }.join(', ')
    statements = <<~SQL
      CREATE OR REPLACE TABLE #{table} (id INT PRIMARY KEY, v TEXT); INSERT INTO #{table} VALUES (1, REPEAT('a', 999));
      ALTER TABLE #{table} DROP v, #{(1..12).map { |n| "ADD another_column_#{n} INT" }.join(', ')};
      DROP TABLE IF EXISTS #{others}, #{table};
    SQL
    rows(0, "CREATE DATABASE `#{database}.x`")
    %w[ON OFF].each { |state| rows(0, "SET NAMES utf8mb4, GLOBAL log_bin_compress = #{state}; #{statements}") }
    archived(name)
    [table, table.delete('`'), '`crème`'].each do |form|
      expect(transactions(name, '--table', form).map { |entry| entry['summary'] })
        .to match([/^CREATE/, "INSERT #{table} (1 row)", /^ALTER TABLE .* DROP v/, /^DROP TABLE/] * 2)
    end
    expect_success(backup(0, 'transactions', name, '--table', "#{database}.t"))
    expect(status_and_error(backup(0, 'transactions', name, '--table', "#{database}.T")))
      .to match([2, /no such table. It has #{database}.t/])
  end

  it 'goes to the end of the archive without a target, unless only a backup is to be read' do
    insert(1..3)
    archived(name)
    expect([plan_for, plan_for(name)])
      .to all(include('transactions_applied' => be >= 3, 'confirm_command' => include('--to-end')))
    expect(plan_for(name, '--no-binlogs'))
      .to include('transactions_applied' => 0, 'confirm_command' => include('--no-binlogs'))
    expect([dump, dump(name)].map { |it| ids_in(it) }).to eq([[1, 2, 3], []])
    expect(plan_for('--to-time', "#{backup(0, 'transactions', name).out[/end at (\S+ [\d:]+)/, 1]} UTC"))
      .to include('transactions_applied' => be >= 3)
  end

  it 'archives without a gap if DDL without effect precedes or follows a log switch, a restart or a crash' do
    no_effect = "CREATE TABLE IF NOT EXISTS #{database}.t (id INT PRIMARY KEY)"
    rows(0, "FLUSH LOCAL BINARY LOGS; #{no_effect}; INSERT INTO #{database}.t VALUES (1)")
    rows(0, "#{no_effect}; FLUSH LOCAL BINARY LOGS; INSERT INTO #{database}.t VALUES (2)")
    archived(name)
    lab.monit(0, 'stop', 'backup')
    wait('the backup job to stop') { !lab.exec(0, 'pgrep', '-x', 'galera-backup').ok? }
    rows(0, no_effect)
    lab.restart(0)
    wait_healthy
    insert([3])
    archived(name)
    before = gtid
    rows(0, no_effect)
    wait('a commit that follows the unlogged GTID') { gtid != before }
    crash_all
    start_all
    wait_healthy
    insert([4])
    archived(name)
    expect(ids_in(dump(name, '--to-end'))).to eq([1, 2, 3, 4])
  end

  it 'finds a gap if a binlog file has lost its last transaction' do
    archived(name)
    lab.exec(0, 'pkill', '-STOP', '-x', 'galera-backup')
    file, length = rows(0, 'SHOW MASTER STATUS').first
    rows(0, "INSERT INTO #{database}.t VALUES (1); FLUSH LOCAL BINARY LOGS; INSERT INTO #{database}.t VALUES (2)")
    File.truncate(lab.vm(0).path(data_path(0, file)), length.to_i)
    lab.exec(0, 'pkill', '-CONT', '-x', 'galera-backup')
    wait('the archiver to report the gap') { backup_status(0).dig('archive_state', 'type') == 'binlog_gap' }
    archived(new_backup)
    expect([dump(name, '--to-end'), dump].map { |it| ids_in(it) }).to eq([[], [1, 2]])
  end

  it 'removes the last good backup only with the name of the deployment' do
    older = name
    newest = new_backup
    names = -> { JSON.parse(run('list', '--json').out).fetch('backups').map { |entry| entry['name'] } }
    refused = backup(0, 'remove', newest)
    expect([refused.status, refused.text]).to match([3, /remove #{newest} .*--confirm-data-loss mariadb-galera/])
    expect(backup(0, 'remove', newest, '--confirm-data-loss', 'galera').status).to eq(3)
    expect_success(run('verify', newest))
    expect_success(backup(0, 'remove', older))
    expect(names.call).to include(newest).and(satisfy { |all| !all.include?(older) })
    expect_success(backup(0, 'remove', newest, '--confirm-data-loss', 'mariadb-galera'))
    expect(names.call).not_to include(newest)
  end

  it 'refuses to stop at the end of an older binlog chain unless the backup is named' do
    # After a restore in another example, older chains have the same seqnos. Get past them, so that the ID is
    # unambiguous.
    insert(1..100)
    rows(0, "DELETE FROM #{database}.t")
    skip = ['--to-end', '--skip-transaction', id_of('DELETE', archived(name))]
    without_guards { rows(0, "SET wsrep_osu_method = RSU; ALTER TABLE #{database}.t COMMENT 'starts a new chain'") }
    newer = new_backup
    insert(101..103)
    archived(newer)

    expect(status_and_error(run('dump', *skip, '--database', database)))
      .to match([1, /do not reach the end of the recovery window.*`#{name} --to-end`/])
    named = dump(name, *skip)
    expect(ids_in(named)).to eq([*1..100])
    expect([named, run('unpack', name, *skip)].map { |result| error_text(result) })
      .to all(match(/NOTE backup \S+ reaches further/))

    window = plan_for('--to-end').fetch('recovery_window')
    expect_success(run('restore', '--to-time', window.fetch('from')))
    at_end = dump('--to-time', window.fetch('to'))
    expect(ids_in(at_end)).to eq([101, 102, 103])
    expect(error_text(at_end)).to include('Later commits in that second, if any, were not archived')
  ensure
    lab.exec(0, 'rm', '-rf', '/var/vcap/store/mariadb/data.unpacked')
  end

  it 'names the backup in the advice for an unreachable target, and the backup that reaches further' do
    insert(1..3)
    archived(name)
    archived(name)
    same_chain = new_backup
    archived(name)
    lab.monit(0, 'stop', 'backup')
    wait('the backup job to stop') { !lab.exec(0, 'pgrep', '-x', 'galera-backup').ok? }
    in_gap = (Time.now.utc + 1).iso8601
    rows(0, "DO SLEEP(2); DELETE FROM #{database}.t; FLUSH BINARY LOGS")
    wait('the binlogs to be purged') do
      rows(0, 'PURGE BINARY LOGS BEFORE NOW() + INTERVAL 1 HOUR; SHOW BINARY LOGS').size == 1
    end
    newer = new_backup

    advice = error_text(run('restore', '--to-time', in_gap))[/To restore up to there, \w+ `([^`]*)`/, 1]
    expect(ids_in(dump(*advice.split))).to eq([1, 2, 3])
    expect(run('restore', name, '--to-end').text).to include('recoverable from', "backup #{newer} reaches further")
    expect(run('restore', '--to-end').text)
      .to include("Backup #{newer}").and(satisfy { |text| !text.include?('reaches further') })
    expect(plan_for(name, '--to-end').dig('recovery_window', 'backup')).to eq(same_chain)

    # Delete the segment with the first INSERT after the backup.
    first = transactions(name, '--table', "#{database}.t").filter_map { |entry| entry['seqno'] }.first
    segments = Dir[File.join(lab.dir, 'share/backups/*/logs/*/*.age')].group_by { |file| File.dirname(file) }.values
    chain = segments.max_by { |files| files.map { |file| File.mtime(file) }.max }
    File.delete(chain.sort.find { |file| File.basename(file).split('-')[2].to_i >= first })
    expect(backup(0, 'transactions', name).text)
      .to include("To list later transactions: `galera-ctl backup transactions #{same_chain}`")
    expect(status_and_error(run('restore', name, '--to-end')))
      .to match([1, /segment is missing.* later point, use backup #{same_chain}/])
  ensure
    lab.monit(0, 'start', 'backup')
  end

  it 'skips a transaction, and after the restore asks for the backup only if an ID is ambiguous' do
    start = seqno
    rows(0, "CREATE USER contractor@'10.%' IDENTIFIED BY 'x'")
    insert(1..40)
    rows(0, "TRUNCATE #{database}.t")
    insert(41..42)
    listed = archived(name)
    mistake, last = id_of('TRUNCATE', listed), listed.last.fetch('id')
    archived(new_backup)
    expect(status_and_error(run('restore', name, '--before-transaction', mistake, '--skip-transaction', mistake)))
      .to match([1, /cannot skip/])

    # The newest backup contains the mistake, so the plan must use the previous one.
    target = ['--skip-transaction', mistake]
    expect(plan_for(*target))
      .to include('backup' => name, 'skipped' => [include('id' => mistake)], 'recovery_window' => include('from', 'to'))
    expect(expect_success(run(*command_from_plan(run('restore', *target)))).text)
      .to include("without transaction #{mistake}").and(match(/not in the manifest, and can log in: .*contractor@10.%/))
    wait_healthy
    expect(value(0, "SELECT COUNT(*) FROM #{database}.t")).to eq('42')

    newer = new_backup
    insert(100..(100 + [start - seqno, 0].max + 5))
    reused = archived(newer).last.fetch('id')
    expect(status_and_error(run('restore', '--before-transaction', reused))).to match([1, /ambiguous.*#{newer}/])
    expect(run('restore', newer, '--before-transaction', reused).text)
      .to include("First left out transaction #{reused} at")
    expect(run('restore', '--before-transaction', last).text).to include("Backup #{name}")

    # The restore has started a new state UUID.
    old_plan = plan_for(name, '--to-end')
    expect(old_plan).to include('backup_that_reaches_further' => nil, 'ignores_other_state_uuids' => false)
    expect(old_plan.dig('recovery_window', 'state_uuid'))
      .not_to eq(plan_for('--to-end').dig('recovery_window', 'state_uuid'))
    expect(run('restore', '--to-end').text)
      .to include('also has backups with another state UUID', 'galera-ctl backup list')
  end
end

RSpec.describe 'recovery targets if the members count GTIDs differently', type: :cluster do
  include BackupHelpers
  ClusterSpec.with_lab(self, 'target', ops: ClusterSpec::MINIMAL, rebuild_on_failure: false)

  def listed = backup(0, 'transactions', '--json').out.lines.map { |line| JSON.parse(line) }

  def find_archived(text)
    wait("#{text} to be archived") { sleep(0.5) && listed.find { |entry| entry['summary'].include?(text) } }
  end

  it 'stops at the named transaction after another member has taken over archiving' do
    rows(1, 'CREATE DATABASE shop; CREATE TABLE shop.orders (id INT PRIMARY KEY)')
    rows(1, 'CREATE DATABASE other; CREATE TABLE other.jump (id INT PRIMARY KEY)')
    # A member that counts in another domain misses a jump of the GTIDs.
    rows(1, 'SET GLOBAL wsrep_gtid_domain_id = 7')
    rows(0, "SET wsrep_gtid_seq_no = #{gtid[/\d+$/].to_i + 20}; INSERT INTO other.jump VALUES (1)")
    rows(1, 'SET wsrep_sync_wait = 1; SELECT 1; SET GLOBAL wsrep_gtid_domain_id = 0')
    lab.deploy(ops: BackupHelpers::BINLOG_OPS,
               properties: BackupHelpers::SHARE.merge('backup.schedule' => '', 'backup.verify_schedule' => ''))
    wait('mysql/2 to archive binlogs') { backup_status(2).dig('archive_state', 'type') == 'archiving' }
    rows(0,
         "#{(1..30).map { |id| "INSERT INTO shop.orders VALUES (#{id}); " }.join}CREATE TABLE shop.marker (id INT " \
         'PRIMARY KEY)')
    find_archived('shop.marker')
    [0, 2].each { |i| lab.monit(i, 'stop', 'backup') }
    wait('only mysql/1 to run the backup job') { [0, 2].none? { |i| lab.exec(i, 'pgrep', '-x', 'galera-backup').ok? } }
    rows(0, 'DROP TABLE shop.orders')
    mistake = find_archived('DROP TABLE')
    expect(listed.count { |entry| entry['gtid'] == mistake['gtid'] }).to eq(2)
    dump = wait('the backup job to be idle') do
      backup(0, 'dump', '--before-transaction', mistake.fetch('id'), '--database', 'shop').then do |result|
        result if result.status != 3
      end
    end
    expect(expect_success(dump).out.scan(/\(\d+\)[,;]$/).size).to eq(30)
  end
end
