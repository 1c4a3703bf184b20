# frozen_string_literal: true

require_relative 'support/cluster_helpers'

RSpec.describe 'eight appliers', :packages, type: :cluster do
  ClusterSpec.with_lab(self, 'parallel', rebuild_on_failure: false, ops: ClusterSpec::DEFAULT,
                       properties: { 'mariadb.applier_threads' => 8, 'mariadb.stalled_member_timeout' => 'never' })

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

  # With LAB_COMPILED set to nothing, this deadlocks on Debian's Galera.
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
end
