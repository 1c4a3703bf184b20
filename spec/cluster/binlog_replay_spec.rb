# frozen_string_literal: true

require_relative 'support/backup_helpers'

RSpec.describe 'replay of archived binlogs', type: :cluster do
  include BackupHelpers
  attr_reader :lab

  before(:context) do
    @lab = Lab.new('replay')
    lab.down
    settings = { 'innodb_ft_min_token_size' => 2, 'innodb_ft_enable_stopword' => 'OFF', 'old_mode' => '' }
    properties = { 'mariadb.additional_my_cnf' => { 'mysqld' => settings }, 'backup.schedule' => '',
                   'backup.verify_schedule' => '' }
    lab.up(ops: BackupHelpers::BINLOG_OPS, properties: BackupHelpers::SHARE.merge(properties))
    wait_peers_known
    wait('the first backup', 180) { manifests.any? }
  end

  after { |example| keep_logs("line-#{example.metadata[:line_number]}") if example.exception }
  after(:context) { @lab&.down }

  def manifests
    Dir[File.join(lab.dir, 'share/backups/*/full/*/backup.json')].sort.map do |file|
      JSON.parse(File.read(file)).fetch('content')
    end
  end

  def dump(database, *args) = backup(1, 'dump', '--to-end', '--database', database, *args)
  def gtid_sequence(instance = 0) = gtid(instance).split('-').last.to_i

  # Takes a backup, so that the example does not replay the transactions of earlier ones.
  def start_from_new_backup
    wait('mysql/2 to take a backup', 180) { backup(2, 'take').ok? }
    wait('mysql/2 to archive binlogs') { backup_status(2).dig('archive_state', 'type') == 'archiving' }
  end

  # Waits until the repository has everything that has been committed, without relying on GTIDs.
  def archive_everything
    rows(0, 'CREATE DATABASE IF NOT EXISTS marks; CREATE TABLE IF NOT EXISTS marks.t (id SERIAL PRIMARY KEY)')
    seqno = rows(0, "INSERT INTO marks.t VALUES (); SHOW STATUS LIKE 'wsrep_last_committed'").last.last.to_i
    wait("seqno #{seqno} to be archived") do
      Dir[File.join(lab.dir, 'share/backups/*/logs', manifests.last.dig('chain_position', 'chain'), '*.age')]
        .any? do |file|
        File.basename(file).split('-')[2].to_i >= seqno
      end
    end
  end

  it 'applies several relay logs on one server, and includes their time in the plan' do
    rows(0,
         'CREATE DATABASE batches; CREATE TABLE batches.t (id INT PRIMARY KEY, n INT); ' \
         'INSERT INTO batches.t VALUES (1, 0); ' \
            'CREATE TABLE batches.wide (id INT PRIMARY KEY, n INT, content LONGBLOB); ' \
            "INSERT INTO batches.wide VALUES (1, 0, REPEAT('x', 2 << 20))")
    start_from_new_backup
    70.times { rows(0, 'UPDATE batches.wide SET n = n + 1; UPDATE batches.t SET n = n + 1') }
    archive_everything
    expect(expect_success(backup(1, 'verify', manifests.last['name'])).text)
      .to match(/Applied its binlogs: 14\d transactions/)
    expect(log(1, 'backup/scratch-server.log').scan(/ready for connections|Slave SQL thread initialized/).tally.values)
      .to eq([1, 3])
    expect(expect_success(dump('batches', '--table', 't')).out).to include('(1,70)')
    expect(backup(1, 'restore', '--to-end').text).to match(/takes about .*, including .* for the binlogs/)
  end

  it 'applies DDL from a session whose stopword table was dropped', :patched do
    rows(0, 'CREATE DATABASE texts; CREATE TABLE texts.words (value VARCHAR(30) PRIMARY KEY)')
    start_from_new_backup
    rows(0, "SET innodb_ft_user_stopword_table = 'texts/words'; DROP TABLE texts.words; " \
            "CREATE TABLE texts.copied (PRIMARY KEY (id)) SELECT 1 AS id, 'kept' AS body")
    archive_everything
    expect(expect_success(dump('texts')).out).to include("(1,'kept')")
  end

  it 'merges small transactions, with their cascades and history, and still ends at an exact one' do
    rows(0, 'CREATE DATABASE small; USE small; ' \
            'CREATE TABLE parent (id INT PRIMARY KEY, name VARCHAR(20) UNIQUE, FULLTEXT (name)); ' \
            'CREATE TABLE child (id INT PRIMARY KEY REFERENCES parent (id) ON DELETE CASCADE); ' \
            'CREATE TABLE price (id INT PRIMARY KEY, n INT) WITH SYSTEM VERSIONING; INSERT INTO price VALUES (1, 0)')
    start_from_new_backup
    changes = lambda do |range|
      statements = range.map do |n|
        "INSERT INTO parent VALUES (#{n}, 'name#{n % 3}'); INSERT INTO child VALUES (#{n}); " \
          "UPDATE price SET n = #{n}; DELETE FROM parent WHERE id = #{n - 2};"
      end
      rows(0, "USE small; #{statements.join}")
    end
    changes.call(1..130)
    expected, last = ctl(0, 'dump', '--database', 'small').out, gtid
    changes.call(131..140)
    archive_everything
    restored = expect_success(backup(1, 'dump', '--database', 'small', '--to-transaction', wait_archived(last))).out
    expect(restored.scan(/^\(.*/)).to eq(expected.scan(/^\(.*/)).and have_attributes(size: 135)
  end

  it "restores with the cluster's settings, and continues GTIDs above the restored ones on all members" do
    rows(0,
         'CREATE DATABASE search; CREATE TABLE search.t (id INT PRIMARY KEY, body TEXT, FULLTEXT (body)); ' \
         "INSERT INTO search.t VALUES (1, 'tv before')")
    start_from_new_backup
    rows(0,
         "INSERT INTO search.t VALUES (2, 'tv after'), (3, 'tv later'); " \
         'CREATE TABLE search.u (id INT PRIMARY KEY, body TEXT) CHARSET utf8')
    rows(0, (10..60).map { |id| "INSERT INTO search.u VALUES (#{id}, '')" }.join(';'))
    archive_everything
    restored = gtid_sequence
    expect_success(backup(1, *command_from_plan(backup(1, 'restore', manifests.last['name'], '--to-end'))))
    wait_healthy
    rows(0, "INSERT INTO search.u VALUES (1, 'after the restore')")
    aggregate_failures do
      expect(value(0, "SELECT COUNT(*) FROM search.t WHERE MATCH (body) AGAINST ('tv' IN BOOLEAN MODE)")).to eq('3')
      expect(value(
               0,
               "SELECT table_collation FROM information_schema.tables WHERE table_schema = 'search' " \
               "AND table_name = 'u'"
             )).to start_with('utf8mb4')
      expect(lab.members.map { |i| gtid_sequence(i) }).to all(be > restored)
      expect(value(0, 'SELECT COUNT(*) FROM mysql.gtid_slave_pos')).to eq('0')
    end
    wait('all members to report the same GTID') { lab.members.map { |i| gtid(i) }.uniq.size == 1 }
  end

  it 'takes a new backup when a recorded setting changes' do
    start_from_new_backup
    precision = value(0, 'SELECT @@div_precision_increment').to_i + 1
    lab.members.each { |i| rows(i, "SET GLOBAL div_precision_increment = #{precision}") }
    wait('a backup with the new value', 30) do
      manifests.last.dig('server_settings', 'div_precision_increment') == precision.to_s
    end
  end

  it 'replays past a client that makes the GTID counter wrap around' do
    start_from_new_backup
    rows(0, 'CREATE DATABASE jump; CREATE TABLE jump.t (id INT PRIMARY KEY); INSERT INTO jump.t VALUES (1)')
    rows(0,
         'SET wsrep_gtid_seq_no = 18446744073709551615; INSERT INTO jump.t VALUES (2); ' \
         'INSERT INTO jump.t VALUES (3); INSERT INTO jump.t VALUES (4)')
    archive_everything
    expect(expect_success(dump('jump')).out.scan(/^\((\d)\)/).flatten).to eq(%w[1 2 3 4])
  end

  it 'replays the revocation of a role from its creator' do
    start_from_new_backup
    rows(0, 'CREATE ROLE reporting; REVOKE reporting FROM vcap@localhost')
    rows(0, 'CREATE DATABASE sales; CREATE TABLE sales.t (id INT PRIMARY KEY); INSERT INTO sales.t VALUES (4711)')
    archive_everything
    expect(expect_success(dump('sales')).out).to include('(4711)')
  end

  it 'names a transaction that cannot be replayed, without its values, and skips it on request' do
    start_from_new_backup
    # The archiving member does not log the row, so the replay cannot update it.
    rows(2, 'CREATE DATABASE shop; CREATE TABLE shop.t (id INT PRIMARY KEY, note TEXT)')
    without_guards do
      lab.members.each do |i|
        rows(
          i,
          "SET wsrep_sync_wait = 1; SELECT 1 FROM shop.t; SET wsrep_on = OFF; INSERT INTO shop.t VALUES (1, 'private')"
        )
      end
    end
    rows(0,
         "INSERT INTO shop.t VALUES (2, 'before'); UPDATE shop.t SET note = 'secret' WHERE id = 1; " \
         "INSERT INTO shop.t VALUES (3, 'after')")
    archive_everything
    failed = dump('shop')
    expect(status_and_error(failed))
      .to match([1, /shop\.t.*error 1032 \(a row .* does not exist\).*scratch-server\.log/])
    expect(failed.to_s).not_to match(/private|secret/)
    advice = error_text(failed).match(/specify backup (\S+) and add `(--skip-transaction) ([\d.]+)`/).captures
    expect(expect_success(dump('shop', *advice)).out.scan(/^\(\d,'(\w+)'\)/).flatten).to eq(%w[before after])
    unpacked = expect_success(backup(1, 'unpack', '--to-end', *advice))
    expect(unpacked.text).not_to include('gtid_slave_pos')
  end
end
