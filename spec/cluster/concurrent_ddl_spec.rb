# frozen_string_literal: true

require_relative '../../ci/test.d/suites/replay.d/player'

RSpec.describe 'DDL from several sessions', :gate, :patched do
  around do |example|
    @servers = Replay::Servers.new(options: %w[--lock-wait-timeout=20 --innodb-lock-wait-timeout=20])
    example.run
  ensure
    @servers&.remove
  end

  def connect = @servers.writer.connect('app', database: 'test')

  def expect_equal_members
    expect(@servers.synchronize).to be(true), @servers.standby_outcome
    writer, standby = @servers.members.map { |server| Replay::Contents.new(server) }
    expect([standby.read_definitions, standby.read_checksums]).to eq([writer.read_definitions, writer.read_checksums])
  end

  def wait_for_state(client, state)
    query = "SELECT state FROM information_schema.processlist WHERE id = #{client.thread_id}"
    Lab.wait("a session in the state #{state}", 30) { @servers.writer.query(query).dig(0, 0).to_s.match?(state) }
  end

  it 'neither hangs nor removes a member when it changes one table, its trigger and its view' do
    connect.query('CREATE TABLE orders (id INT PRIMARY KEY, total INT)')
    statements = ['ALTER TABLE orders ADD token UUID DEFAULT UUID()', 'ALTER TABLE orders DROP token',
                  'CREATE INDEX totals ON orders (total)', 'DROP INDEX totals ON orders', 'TRUNCATE orders',
                  'REPLACE INTO orders (id) VALUES (1), (2)', 'CREATE OR REPLACE TABLE archive LIKE orders',
                  'CREATE OR REPLACE TRIGGER checked BEFORE INSERT ON orders FOR EACH ROW DO 1',
                  'CREATE OR REPLACE VIEW recent AS SELECT id FROM orders', 'DROP VIEW recent']
    sessions = Array.new(4) do |seed|
      Thread.new(connect, Random.new(seed)) do |client, random|
        outcomes = (1..500).lazy.map { Replay::Outcome.of(client, statements.sample(random: random)) }
        outcomes.find(&:disconnected?)
      end
    end
    expect(sessions.filter_map(&:value).join("\n")).to eq('')
    expect_equal_members
  end

  %w[QUERY CONNECTION].each do |target|
    it "completes on all members after KILL #{target} while it waits for its turn" do
      holder, first, second = Array.new(3) { connect }
      %w[orders items].each { |table| holder.query("CREATE TABLE #{table} (id INT PRIMARY KEY)") }
      holder.query('LOCK TABLES orders READ')
      waiting = { first => ['orders', /metadata lock|Waiting to execute in isolation/],
                  second => ['items', /isolation/] }.map do |client, (table, state)|
        Thread.new { Replay::Outcome.of(client, "ALTER TABLE #{table} ADD note TEXT") }
          .tap { wait_for_state(client, state) }
      end
      killed = second.thread_id
      holder.query("KILL #{target} #{killed}")
      holder.query('UNLOCK TABLES')
      waiting.each(&:join)
      # The client of a killed connection returns before its statement has ended.
      running = "SELECT id FROM information_schema.processlist WHERE id = #{killed} AND command <> 'Sleep'"
      Lab.wait('the end of the DDL', 30) { @servers.writer.query(running).empty? }
      expect_equal_members
      expect(@servers.standby.query('SHOW COLUMNS FROM test.items').map(&:first)).to eq(%w[id note])
    end
  end
end
