# frozen_string_literal: true

require_relative '../../ci/test.d/suites/replay.d/known_differences'
require_relative '../../ci/test.d/suites/replay.d/player'

# Plays reduced cases on a plain server and on a cluster. `ci/test replay` does so with MariaDB's own tests.
RSpec.describe 'the differences from one server', :gate do
  build = Replay::Servers.build

  def self.with_servers(**options)
    before(:context) { @player = Replay::Player.new(@servers = Replay::Servers.new(**options)) }
    after(:context) { @servers&.remove }
  end

  def findings_of(steps)
    @player.reset
    steps.each { |session, statement| @player.play(session, statement) }
    @player.findings
  end

  # What the binary log prevents.
  failed_statements = Replay::KnownDifference.new('failed statements', 'cases' => [<<~BATCH, <<~TRIGGER]).reduced_cases
    CREATE TABLE stock (id INT PRIMARY KEY, amount INT CHECK (amount >= 0), note TEXT)
    INSERT INTO stock SELECT seq, 100 - seq, REPEAT('x', 100) FROM seq_1_to_100
    BEGIN
    UPDATE stock SET amount = amount - 1
    COMMIT
  BATCH
    CREATE TABLE orders (id INT PRIMARY KEY)
    CREATE TABLE audit (id INT AUTO_INCREMENT PRIMARY KEY, order_id INT)
    CREATE TRIGGER audited AFTER INSERT ON orders FOR EACH ROW INSERT INTO audit (order_id) VALUES (NEW.id)
    SET autocommit = 0
    INSERT INTO orders VALUES (1), (1)
    COMMIT
  TRIGGER
  call_with_sequence = Replay::KnownDifference.new('call', 'cases' => [<<~CALL]).reduced_cases.first
    CREATE TABLE notes (id INT PRIMARY KEY)
    CREATE SEQUENCE tickets NOCACHE
    CREATE PROCEDURE note(n INT) INSERT INTO notes VALUES (n)
    CALL note(NEXTVAL(tickets))
  CALL
  session_algorithm = Replay::KnownDifference.new('algorithm', 'cases' => [<<~ALTER]).reduced_cases.first
    CREATE TABLE orders (id INT PRIMARY KEY, total INT)
    SET alter_algorithm = INSTANT
    ALTER TABLE orders ADD KEY (total)
  ALTER

  context "with the release's settings on #{build}" do
    with_servers

    it 'do not include failed statements, or a crash in CALL' do
      expect([*failed_statements, call_with_sequence].flat_map { |steps| findings_of(steps) }.join("\n")).to eq('')
    end

    it "do not include DDL that the session's alter_algorithm refuses" do
      expect(findings_of(session_algorithm).join("\n")).to eq('')
    end

    # Galera spills a write set of more than 4 MiB to a file.
    it 'do not include a commit whose write set could not be stored', :patched do
      @player.reset
      client = @servers.writer.connect('app', database: 'test')
      ['CREATE TABLE blobs (id INT PRIMARY KEY, content LONGBLOB)', 'BEGIN',
       "INSERT INTO blobs SELECT seq, REPEAT('x', 1 << 20) FROM seq_1_to_6"].each { |text| client.query(text) }
      outcome = @servers.writer.without_file_descriptors { Replay::Outcome.of(client, 'COMMIT') }
      expect([outcome.failed?, @servers.synchronize]).to eq([true, true])
      expect(@servers.members.map { |it| it.query('SELECT COUNT(*) FROM test.blobs') }).to all(eq([['0']]))
    ensure
      client&.close
    end

    it 'do not include a timeout that ends DDL on the standby', :patched do
      @player.reset
      client = @servers.writer.connect('app', database: 'test')
      ['CREATE TABLE orders (id INT PRIMARY KEY)', 'INSERT INTO orders SELECT seq FROM seq_1_to_50000']
        .each { |text| client.query(text) }
      timed = ->(text) { Replay::Outcome.of(client, "SET STATEMENT max_statement_time = 0.02 FOR #{text}").error }
      expect(timed.call("ALTER TABLE orders ADD note CHAR(200) DEFAULT 'none', ALGORITHM = COPY")).to eq(0)
      expect([@servers.synchronize, @servers.standby.query('SHOW COLUMNS FROM test.orders').size]).to eq([true, 2])
      expect(timed.call('SELECT COUNT(*) FROM orders a, orders b WHERE a.id + b.id = 7')).to eq(1969)
    ensure
      client&.close
    end

    Replay::KnownDifference.all.each do |known|
      it "#{known.occurs_in?(build) ? 'include' : 'do not include'} #{known.name}" do
        known.reduced_cases.each.with_index(1) do |steps, number|
          findings = findings_of(steps)
          # Where a patch has ended the class, another class may describe what the server does now.
          explaining = known.occurs_in?(build) ? [known] : Replay::KnownDifference.in_build(build)
          unexplained = findings.reject { |finding| explaining.any? { |it| it.match?(finding) } }
          expect(unexplained.join("\n")).to eq(''), "case #{number}: #{unexplained.join("\n")}"
          expect(findings).not_to be_empty, "case #{number} shows no difference" if known.occurs_in?(build)
        end
        expect(known.workarounds.flat_map { |steps| findings_of(steps) }.join("\n")).to eq('')
      end
    end
  end

  context 'without the binary log' do
    with_servers(options: %w[--skip-log-bin])

    it 'include failed statements, which no known class explains' do
      findings = failed_statements.map { |steps| findings_of(steps) }
      expect(findings).to all(match([have_attributes(kind: 'member_rows', after_error: true)]))
      expect(findings.flatten.product(Replay::KnownDifference.all).select { |it, known| known.match?(it) }).to eq([])
    end
  end
end
