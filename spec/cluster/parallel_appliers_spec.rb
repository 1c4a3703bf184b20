# frozen_string_literal: true

require_relative 'support/cluster_helpers'

# With LAB_COMPILED set to nothing, this example deadlocks on Debian's Galera.
RSpec.describe 'eight appliers', :packages, type: :cluster do
  ClusterSpec.with_lab(self, 'parallel', rebuild_on_failure: false, ops: ClusterSpec::DEFAULT,
                       properties: { 'mariadb.applier_threads' => 8, 'mariadb.stalled_member_timeout' => 'never' })

  def with_session(member)
    session = Lab::PersistentClient.new(lab.vm(member), Lab::SOCKET_CLIENT)
    yield ->(statement) { session.query_once(statement) or raise "#{statement} has failed or hangs" }
  ensure
    session.close
  end

  def write_chains(member, first_id)
    with_session(member) do |run|
      (first_id..).each do |id|
        break if @is_done

        (1..4).each { |n| run.call("INSERT INTO shop.t#{n} VALUES (#{id}, 0)") }
        run.call("UPDATE shop.t1 SET v = v + 1 WHERE id = #{id}")
        run.call("DELETE FROM shop.t1 WHERE id = #{id - 3}")
      end
    end
  end

  it 'apply index DDL on tables with foreign keys, under writes' do
    children = (2..4).map do |n|
      "CREATE TABLE t#{n} (id INT PRIMARY KEY, v INT, FOREIGN KEY (id) REFERENCES t#{n - 1} (id) ON DELETE CASCADE);"
    end
    writer = lab.members.find { |member| value(member, 'SELECT @@read_only').match?(/0|OFF/) }
    rows(writer, "CREATE DATABASE shop; USE shop; CREATE TABLE t1 (id INT PRIMARY KEY, v INT); #{children.join}")
    clients = [0, 1_000_000].map { |first_id| Thread.new { write_chains(writer, first_id) } }
    with_session(writer) do |run|
      statements = ['CREATE INDEX i ON shop.t3 (v)', 'DROP INDEX i ON shop.t3', 'OPTIMIZE TABLE shop.t3']
      statements.cycle(30) { |statement| run.call("#{statement}; DO SLEEP(0.1)") }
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
end
