# frozen_string_literal: true

require_relative 'support/backup_helpers'
require_relative 'support/extreme_values'

RSpec.describe 'dumps, progress and error messages of the backup commands', type: :cluster do
  include BackupHelpers
  unscheduled = { 'backup.schedule' => '', 'backup.verify_schedule' => '' }
  ClusterSpec.with_lab(self, 'bkdump', rebuild_on_failure: false, nodes: 1, ops: BackupHelpers::BINLOG_OPS_WITH_PROXY,
                       properties: BackupHelpers::SHARE.merge(unscheduled, ClusterSpec::UNGUARDED))

  # Trigger and routine headers as mariadb-dump writes them. In a row, they must survive the dump unchanged.
  lookalike =
    "\nDELIMITER ;;\nCREATE DEFINER=`vcap`@`localhost` x\n/*!50003 CREATE*/ /*!50017 DEFINER=`vcap`@`localhost`*/"

  before(:context) do
    rows(0, <<~SQL)
      CREATE USER owner IDENTIFIED BY 'x'; GRANT ALL ON rescue.* TO owner;
      CREATE DATABASE shop CHARACTER SET latin1; USE shop;
      CREATE TABLE orders (id INT PRIMARY KEY, note TEXT); INSERT INTO orders VALUES (1, X'#{lookalike.unpack1('H*')}');
      CREATE TABLE prices (id INT PRIMARY KEY, cents INT) WITH SYSTEM VERSIONING;
      INSERT INTO prices VALUES (1, 1); UPDATE prices SET cents = 2; UPDATE prices SET cents = 3;
      CREATE TRIGGER checked BEFORE INSERT ON orders FOR EACH ROW SET NEW.note = 'checked';
      CREATE VIEW recent AS SELECT id FROM orders;
      CREATE FUNCTION answer() RETURNS INT RETURN 42;
      CREATE EVENT nightly ON SCHEDULE EVERY 1 DAY DO DO 1;
      ALTER DATABASE shop CHARACTER SET utf8mb4;
      CREATE DATABASE store; USE store; GRANT ALL ON store.* TO owner;
      CREATE TABLE carts (id INT PRIMARY KEY); INSERT INTO carts VALUES (1), (2);
      CREATE TABLE items (id INT PRIMARY KEY, cart_id INT,
        FOREIGN KEY (cart_id) REFERENCES carts (id) ON DELETE CASCADE);
      INSERT INTO items VALUES (10, 1), (20, 2);
      CREATE TRIGGER store.qualified BEFORE INSERT ON store.carts FOR EACH ROW SET @inserted = NEW.id;
      CREATE DATABASE legacy; CREATE TABLE legacy.`page-visits` (id INT PRIMARY KEY) ENGINE = Aria
    SQL
    @backup = run_when_idle('take').then { |taken| expect_success(taken).text[/Taken: ([^,]+)/, 1] }
  end

  before { rows(0, 'DROP DATABASE IF EXISTS rescue; CREATE DATABASE rescue') }

  # The job takes and verifies its first backup automatically, and meanwhile refuses other commands.
  def when_idle = wait('the backup job to be idle', 120) { yield.then { |result| result unless result.status == 3 } }
  def run_when_idle(*args) = when_idle { backup(0, *args) }
  def dump(*args) = run_when_idle('dump', @backup, *args)

  def as_owner(database, sql, *options)
    lab.exec(0, *%w[mariadb --no-defaults -h 127.0.0.1 -u owner -px --binary-mode -N], *options, database,
             stdin: sql, limit: 240)
  end

  def load_as_owner(dump, *options) = as_owner('rescue', expect_success(dump).out, *options)

  def with_history_privilege
    rows(0, 'GRANT BINLOG REPLAY ON *.* TO owner')
    yield
  ensure
    lab.sql(0, 'REVOKE BINLOG REPLAY ON *.* FROM owner')
  end

  def with_backup_config(**changes)
    defaults = JSON.parse(lab.exec(0, 'cat', '/var/vcap/jobs/backup/config/galera-backup.yml').out)
      .transform_keys(&:to_sym)
    configure_backup(**changes)
    yield
  ensure
    configure_backup(**defaults.slice(*changes.keys))
  end

  # Runs the block while `take` is in the middle of its copy, and returns the result of `take`.
  def during_backup(&) = with_backup_held(0, take: -> { run_when_idle('take') }, &)

  it 'writes a refusal to stderr, and nothing into the dump' do
    during_backup do
      refused = backup(0, 'dump', @backup, '--database', 'shop')
      expect([refused.status, refused.out, refused.err]).to match([3, '', /Refused/])
    end
  end

  it 'writes a dump that the owner of another database can load, whoever defined its objects' do
    dumped = dump('--database', 'shop', '--skip-history')
    expect_success(load_as_owner(dumped))
    definers = %w[TRIGGERS.TRIGGER VIEWS.TABLE ROUTINES.ROUTINE EVENTS.EVENT].map do |names|
      table, prefix = names.split('.')
      value(0, "SELECT DEFINER FROM information_schema.#{table} WHERE #{prefix}_SCHEMA = 'rescue'")
    end
    expect(definers).to eq(['owner@%'] * 4)
    expect(value(0, 'SELECT HEX(note) FROM rescue.orders')).to eq(lookalike.unpack1('H*').upcase)
    expect(error_text(dumped)).to include('becomes the definer')

    # The steps of "Undo a mistaken DELETE" in the user guide.
    rows(0, 'DELETE FROM store.carts WHERE id = 2')
    expect_success(load_as_owner(dump(*%w[--database store --table store.carts --table items --skip-triggers])))
    expect_success(lab.exec(0, *%w[mariadb --no-defaults -h 127.0.0.1 -u owner -px], stdin: <<~SQL))
      START TRANSACTION;
      INSERT INTO store.carts SELECT * FROM rescue.carts WHERE id NOT IN (SELECT id FROM store.carts);
      INSERT INTO store.items SELECT * FROM rescue.items WHERE id NOT IN (SELECT id FROM store.items);
      COMMIT;
    SQL
    expect(rows(0, 'SELECT id FROM store.items ORDER BY id').flatten).to eq(%w[10 20])
  end

  it 'makes the file that receives the dump private' do
    script = "umask 022; #{BackupHelpers::RUN} dump --database store >/tmp/store.sql && stat -c %a /tmp/store.sql"
    expect(when_idle { lab.exec(0, 'sh', '-c', script, limit: 240) }.out).to eq("600\n")
  end

  it 'restores every value, default, label, old row version and sequence exactly', :patched do
    version = value(0, 'SELECT VERSION()')
    rows(0, 'CREATE DATABASE extremes CHARACTER SET utf8mb4; GRANT ALL ON extremes.* TO owner')
    expect_success(as_owner('extremes', ExtremeValues.create_sql(version), '--default-character-set=utf8mb4'))
    dumped = run_when_idle('dump', run_when_idle('take').text[/Taken: ([^,]+)/, 1], '--database', 'extremes')
    session = "--init-command=SET time_zone = '-09:30', sql_mode = 'TRADITIONAL,EMPTY_STRING_IS_NULL', autocommit = 0"
    with_history_privilege { expect_success(load_as_owner(dumped, session, '--default-character-set=latin1')) }
    original, restored = %w[extremes rescue].map do |database|
      printed = as_owner(database, ExtremeValues.fingerprint_sql(version), '--default-character-set=utf8mb4')
      expect_success(printed).out.gsub(/^#{database}\./, '').lines
    end
    expect(original.size).to be > 2 * ExtremeValues::BY_TYPE.size
    expect(restored - original).to be_empty
    expect(restored).to eq(original)
  ensure
    lab.sql(0, 'DROP DATABASE extremes')
  end

  it 'loads a value of more than half of max_allowed_packet, and fails if the value does not fit' do
    rows(0, 'CREATE TABLE store.large (id INT PRIMARY KEY, v LONGBLOB)')
    rows(0, "INSERT INTO store.large VALUES (1, REPEAT('a', 4e6))")
    dumped = run_when_idle('dump', run_when_idle('take').text[/Taken: ([^,]+)/, 1], *%w[--database store --table large])
    rows(0, 'SET GLOBAL max_allowed_packet = 3 << 20')
    expect(status_and_error(load_as_owner(dumped))).to match([1, /needs max_allowed_packet >= 4000000/])
    rows(0, 'DROP TABLE rescue.large; SET GLOBAL max_allowed_packet = 4 << 20')
    expect_success(load_as_owner(dumped))
    expect(value(0, 'SELECT r.v = s.v FROM rescue.large r JOIN store.large s')).to eq('1')
  ensure
    lab.sql(0, 'SET GLOBAL max_allowed_packet = 256 << 20; DROP TABLE store.large')
  end

  it 'loads nothing if the user may not insert old row versions, unless the dump leaves them out' do
    dumped = dump('--database', 'shop')
    expect(error_text(dumped)).to match(/system-versioned tables: prices.*BINLOG REPLAY.*--skip-history/)
    expect(status_and_error(load_as_owner(dumped))).to match([1, /BINLOG REPLAY/])
    expect(rows(0, 'SHOW TABLES FROM rescue')).to be_empty
    expect_success(load_as_owner(dump(*%w[--database `shop` --table `shop`.`prices` --skip-history])))
    expect(rows(0, 'SELECT cents FROM rescue.prices FOR SYSTEM_TIME ALL')).to eq([['3']])
  end

  it 'warns about tables that do not use InnoDB, in the restore plan and in their dump' do
    expect(expect_success(backup(0, 'restore', @backup)).text).to match(/not use InnoDB.*legacy\.page-visits/)
    expect(error_text(expect_success(dump('--database', 'legacy')))).to match(/not use InnoDB.*legacy\.page-visits/)
  end

  it 'explains that the redo log was overwritten during a backup' do
    taken = during_backup do
      # Another thread of mariadb-backup keeps copying the redo log while the stream is held.
      expect_success(lab.exec(0, 'pkill', '-STOP', '-x', 'mariadb-backup'))
      # Three times the size of the redo log.
      rows(0, 'SET wsrep_on = OFF, sql_log_bin = 0; CREATE TABLE rescue.busy (id INT PRIMARY KEY, b BLOB); ' \
              "INSERT INTO rescue.busy SELECT seq, '' FROM rescue.seq_1_to_1000; " \
              "#{(1..12).map { |n| "UPDATE rescue.busy SET b = REPEAT('#{n % 10}a', 2000 + #{n})" }.join('; ')}")
    ensure
      lab.exec(0, 'pkill', '-CONT', '-x', 'mariadb-backup')
    end
    expect(status_and_error(taken)).to match([1, /overwrote its redo log.*innodb_log_file_size.*speed_limit/])
  end

  it 'quotes the errors of mbstream, the temporary server and mariadb-dump', :aggregate_failures do
    last_error = ->(result) { error_text(result)[/galera-ctl: .*/] }
    with_program_wrapper(0, 'mbstream', "trap '' XFSZ; ulimit -f 100") do
      expect(last_error.call(dump('--database', 'shop'))).to match(/mbstream.*File too large/)
    end
    with_backup_config(server_options: ['--no-such-option']) do
      expect(last_error.call(dump('--database', 'shop'))).to match(/cannot start a server.*no.such.option/)
    end
    with_program_wrapper(0, 'mariadb-dump', 'set -- "$@" missing') do
      expect(last_error.call(dump('--database', 'shop'))).to match(/mariadb-dump.*find table: "missing"/)
    end
    expect(last_error.call(dump('--database', 'missing'))).to include("Unknown database 'missing'")
    expect(last_error.call(dump(*%w[--database shop --table Orders]))).to include('shop has no table Orders')
  end

  it 'says what take is waiting for while writes are stalled' do
    holder = "SELECT ID FROM information_schema.PROCESSLIST WHERE INFO = 'SELECT SLEEP(60)'"
    rows(0,
         "CREATE TABLE rescue.locked (id INT PRIMARY KEY); CREATE USER locker IDENTIFIED BY 'p'; " \
         'GRANT ALL ON rescue.* TO locker')
    client = %W[mariadb --no-defaults --socket=#{Lab::SOCKET} --user=locker --password=p]
    sessions = [
      Thread.new { lab.exec(0, *client, '-e', 'LOCK TABLES rescue.locked READ; SELECT SLEEP(60)', limit: 90) }
    ]
    session = wait('the lock to be taken') { value(0, holder) }
    sessions << Thread.new { lab.sql(0, 'ALTER TABLE rescue.locked ADD b INT', limit: 90) }
    lab.wait_for_blocked_ddl(0)
    output = lab.vm(0).path('/tmp/take.err')
    File.write(output, '')
    taking = Thread.new do
      when_idle { lab.exec(0, 'sh', '-c', "#{BackupHelpers::RUN} take 2>/tmp/take.err", limit: 240) }
    end
    wait('take to name the blocked statement', 30) do
      File.read(output).split.join(' ').match?(/Waiting for the server.*writes have been blocked.*ALTER TABLE/)
    end
    rows(0, "KILL #{session}")
    expect_success(taking.value)
  ensure
    lab.sql(0, "KILL #{session}") if session
    [*sessions, taking].compact.each(&:join)
  end

  it 'estimates the remaining time of a backup on a terminal' do
    # The copy takes about 6 s. Earlier examples may have enlarged the system tablespace.
    with_backup_config(speed_limit: (File.size(lab.vm(0).path(data_path(0, 'ibdata1'))) >> 20) / 6) do
      taken = when_idle { lab.exec(0, 'script', '-qec', "#{BackupHelpers::RUN} take", '/dev/null', limit: 240) }
      expect(expect_success(taken).out).to match(/Copying: \d+ MiB of \d+ MiB, \d+%, about \d+ s left/)
    end
  end
end
