# frozen_string_literal: true

require_relative 'support/cluster_helpers'

RSpec.describe 'parallel appliers', :gate, :patched, type: :cluster do
  ClusterSpec.with_lab(self, 'parallel', rebuild_on_failure: false, ops: ClusterSpec::DEFAULT,
                       properties: { 'mariadb.stalled_member_timeout' => 'never' })

  def writer = @writer ||= lab.members.find { |member| value(member, 'SELECT @@read_only').match?(/0|OFF/) }

  def with_session(member)
    session = Lab::PersistentClient.new(lab.vm(member), Lab::SOCKET_CLIENT)
    yield session
  ensure
    session.close
  end

  def run(session, statement) = session.query_once(statement) || raise("#{statement} has failed or hangs")

  # The DDL aborts some of these statements.
  def write_chains(member, first_id)
    with_session(member) do |session|
      (first_id..).each do |id|
        inserts = (1..4).map { |n| "INSERT INTO shop.t#{n} VALUES (#{id}, 0)" }
        [*inserts, "UPDATE shop.t1 SET v = v + 1 WHERE id = #{id}", "DELETE FROM shop.t1 WHERE id = #{id - 3}"]
          .all? { |statement| session.query_once(statement) }
        break if @is_done
      end
    end
  end

  # This deadlocks on Debian's Galera.
  it 'apply index DDL on tables with foreign keys, under writes' do
    children = (2..4).map do |n|
      "CREATE TABLE t#{n} (id INT PRIMARY KEY, v INT, FOREIGN KEY (id) REFERENCES t#{n - 1} (id) ON DELETE CASCADE);"
    end
    rows(writer, "CREATE DATABASE shop; USE shop; CREATE TABLE t1 (id INT PRIMARY KEY, v INT); #{children.join}")
    clients = [0, 1_000_000].map { |first_id| Thread.new { write_chains(writer, first_id) } }
    with_session(writer) do |session|
      statements = ['CREATE INDEX i ON shop.t3 (v)', 'DROP INDEX i ON shop.t3', 'OPTIMIZE TABLE shop.t3']
      statements.cycle(30) { |statement| run(session, "#{statement}; DO SLEEP(0.1)") }
    end
    @is_done = true
    clients.each(&:join)

    contents = lab.members.map do |member|
      rows(member, "SET wsrep_sync_wait = 1; #{(1..4).map { |n| "SELECT * FROM shop.t#{n};" }.join}")
    end
    expect(contents.first).not_to be_empty
    expect(contents).to all(eq(contents.first))
  ensure
    @is_done = true
  end

  # With Galera's default for cert.optimistic_pa, the standby leaves as inconsistent.
  it 'keep the order of changes to unique values that have no common certification key' do
    standby = (lab.members - [writer]).last
    rows(writer, 'CREATE DATABASE web; CREATE TABLE web.long (id SERIAL PRIMARY KEY, name TEXT UNIQUE); ' \
                 'CREATE TABLE web.padded (id SERIAL PRIMARY KEY, name VARCHAR(9) UNIQUE)')
    changes = ["INSERT INTO web.long (name) VALUES ('a')", 'DELETE FROM web.long',
               "INSERT INTO web.padded (name) VALUES ('a')", 'DELETE FROM web.padded',
               "INSERT INTO web.padded (name) VALUES ('a ')", 'DELETE FROM web.padded']
    # The lock builds up a backlog, for which the appliers then race.
    with_session(standby) do |session|
      run(session, 'SET wsrep_sync_wait = 1; SELECT COUNT(*) FROM web.padded; FLUSH TABLES WITH READ LOCK')
      rows(writer, [*(changes * 50), changes.first].join('; '))
    end
    expect(rows(standby, 'SET wsrep_sync_wait = 1; SELECT name FROM web.long')).to eq([['a']])
  end

  # On Debian's server, the standby leaves as inconsistent.
  { 'a hash index' => 'TEXT', 'trailing spaces' => 'VARCHAR(9)' }.each do |cause, type|
    it "keep the order of changes to a unique value by certification alone, despite #{cause}" do
      standby = (lab.members - [writer]).last
      rows(writer, "CREATE OR REPLACE DATABASE web; CREATE TABLE web.t (id SERIAL PRIMARY KEY, name #{type} UNIQUE)")
      # With this option, only the certification keys order the write sets. Without it, the race is rare.
      rows(standby, "SET GLOBAL wsrep_provider_options = 'cert.optimistic_pa=yes'")
      changes = ['a', 'a '].flat_map { |name| ["INSERT INTO web.t (name) VALUES ('#{name}')", 'DELETE FROM web.t'] }
      with_session(standby) do |session|
        run(session, 'SET wsrep_sync_wait = 1; SELECT COUNT(*) FROM web.t; FLUSH TABLES WITH READ LOCK')
        rows(writer, [*(changes * 50), changes.first].join('; '))
      end
      expect(rows(standby, 'SET wsrep_sync_wait = 1; SELECT name FROM web.t')).to eq([['a']])
    end
  end

  # Debian's 10.11.19 fails this, and allocates gigabytes until it is stopped.
  it 'keep purging a table with an indexed virtual column after DDL has met the purge' do
    rows(writer, <<~SQL)
      CREATE DATABASE purged; USE purged;
      CREATE TABLE t (id INT PRIMARY KEY, v INT, g INT AS (v) VIRTUAL, KEY (g));
      INSERT INTO t (id, v) SELECT seq, seq FROM seq_1_to_3000
    SQL
    10.times do
      rows(writer, 'UPDATE purged.t SET v = v + 1; DO SLEEP(RAND() / 20); ALTER TABLE purged.t COMMENT = "again";' * 10)
    end
    backlog = "SHOW GLOBAL STATUS LIKE 'innodb_history_list_length'"
    wait('the history to be purged', 15) { lab.members.all? { |member| rows(member, backlog).dig(0, 1).to_i < 10 } }
  end
end
