# frozen_string_literal: true

require_relative '../../ci/test.d/suites/statements.d/run'

RSpec.describe 'the outcome of a statement', :gate, :patched do
  scripts = YAML.safe_load_file(File.join(__dir__, 'support/statement_cases.yml'))

  def self.with_servers(**options)
    before(:context) { @player = Statements::ScriptPlayer.new(@servers = Replay::Servers.new(**options)) }
    after(:context) { @servers&.remove }
    before { @player.reset }
  end

  def self.it_plays(scripts)
    scripts.each do |topic, script|
      it("is the same on all members for #{topic}") { script.each_line(chomp: true) { |line| play(line) } }
    end
  end

  # statement_cases.yml explains the syntax of a line.
  def play(line)
    session, text, expected = line.match(/\A(?:(\w+)> )?(.*?)(?: --> (.*))?\z/).captures
    @player.play_step(Statements::Step.new(session || 'default', text))
    outcome, finding = @player.outcomes.last, @player.finding
    known = finding && Replay::KnownDifference.find(finding, Replay::Servers.build)
    expect(finding && (known&.name || finding.to_s)).to eq(expected.to_s[/differs (.*)/, 1]), "#{line}\n#{finding}"

    cause = expected.to_s[/\Arefused (.*)/, 1]
    expect(outcome.error).to eq(cause ? 4165 : expected.to_i), "#{line}\n#{outcome}"
    expect(outcome.message).to match(/\AGalera cannot replicate .*#{Regexp.escape(cause)}.*\. [A-Z].+\.\z/) if cause
  end

  context 'with optional primary keys' do
    with_servers
    it_plays scripts.fetch('optional primary keys')

    it 'leaves a table in InnoDB if a session that enforces another engine optimizes it' do
      ['CREATE TABLE t (id INT PRIMARY KEY)', "admin> SET sql_mode = '', enforce_storage_engine = MEMORY"]
        .each { |line| play(line) }
      @player.play_step(Statements::Step.new('admin', 'OPTIMIZE TABLE t'))
      expect(@servers.members.map { |it| it.query('SHOW CREATE TABLE test.t').join }).to all(include('ENGINE=InnoDB'))
    end
  end

  context 'with the default guard settings' do
    with_servers(options: %w[--wsrep-mode=STRICT_REPLICATION,REQUIRED_PRIMARY_KEY,DISALLOW_LOCAL_GTID])
    it_plays scripts.fetch('the default guard settings')

    it 'leaves no password in an error log or a saved write set if the statement fails' do
      ['admin> CREATE USER present', "admin> CREATE USER present IDENTIFIED BY 'hunter2' --> 1396",
       "admin> ALTER USER missing IDENTIFIED BY 'hunter2' --> 1396",
       "admin> GRANT SELECT ON test.missing TO present IDENTIFIED BY 'hunter2' --> 1146"].each { |line| play(line) }
      expect(@servers.standby.error_log(0)).to include('Operation ALTER USER failed')
      expect(@servers.members.map { |it| it.error_log(0).lines.grep(/hunter2/) }).to all(be_empty)
      saved = Dir[File.join(@servers.standby.data_dir, 'GRA_*')].map { |file| File.binread(file) }
      expect(saved.size).to be >= 2
      expect(saved.grep(/hunter2/)).to be_empty
    end

    { "old_mode = ''" => 'CREATE TABLE u (id INT PRIMARY KEY) CHARSET utf8 --> refused the name utf8',
      "note_verbosity = ''" => 'ALTER TABLE t DROP IF EXISTS missing, ADD UNIQUE (v) --> 1062',
      'max_error_count = 1' => 'ALTER TABLE t DROP IF EXISTS missing, ADD UNIQUE (v) --> 1062' }.each do |setting, ddl|
      it "is the same on all members after each has set the global #{setting}" do
        ['CREATE TABLE t (id INT PRIMARY KEY, v INT)', 'INSERT INTO t VALUES (1, 0), (2, 0)'].each { |line| play(line) }
        @servers.members.each { |member| member.query("SET GLOBAL #{setting}") }
        ["other> #{ddl}", 'INSERT INTO t VALUES (3, 0)'].each { |line| play(line) }
      ensure
        @servers.members.each { |member| member.query("SET GLOBAL #{setting[/\w+/]} = DEFAULT") }
      end
    end

    it 'logs the creator of a role, who must get it in a replay too' do
      ['admin> CREATE ROLE first', 'admin> CREATE ROLE `sec ond` ; -- a comment',
       'admin> /*!100000 CREATE ROLE third */', 'admin> CREATE ROLE fourth WITH ADMIN first'].each { |line| play(line) }
      logged = @servers.members.map do |member|
        events = member.query("SHOW BINLOG EVENTS IN '#{member.query('SHOW MASTER STATUS').dig(0, 0)}'")
        events.filter_map { |event| event.last[/CREATE ROLE .*WITH ADMIN (\S+)/, 1] }
      end
      expect(logged).to all(eq([*['`admin`@`%`'] * 3, 'first']))
    end

    # These servers cannot copy their files, so only an IST can bring the standby up to date.
    it 'reaches a member that was down, even if the statement failed after an effect' do
      ['CREATE TABLE dropped (id INT PRIMARY KEY)', 'CREATE TABLE replaced (id INT PRIMARY KEY)',
       'admin> CREATE USER present'].each { |line| play(line) }
      expect(@servers.synchronize).to be(true)
      @servers.standby.stop('TERM')
      client = @servers.writer.connect('admin', database: 'test')
      errors = ['DROP TABLE dropped, missing', 'CREATE USER added, present', 'ALTER TABLE missing FORCE',
                'CREATE OR REPLACE TABLE replaced (id INT PRIMARY KEY REFERENCES missing (id))',
                'CREATE TABLE later (id INT PRIMARY KEY)'].map { |text| Replay::Outcome.of(client, text).error }
      expect(errors).to eq([1051, 1396, 1146, 1005, 0])

      @servers.standby.start
      @servers.standby.wait_until_ready
      expect(@servers.synchronize).to be(true)
      expect(@servers.members.map { |it| it.query('SHOW TABLES FROM test') }).to all(eq([['later']]))
      expect(@servers.members.map { |it| it.account?('added') }).to eq([true, true])
    ensure
      client&.close
    end

    # The IST reaches to the latest change of the view, so the joiner gets these statements twice.
    it 'does not stop a joiner if it failed while the joiner waited for a donor' do
      ['CREATE TABLE t (id INT PRIMARY KEY, v INT)', 'INSERT INTO t VALUES (1, 0), (2, 0)'].each { |line| play(line) }
      writer, joiner = @servers.members
      joiner.stop('TERM')
      writer.query('SET GLOBAL wsrep_desync = ON')
      joiner.start
      Lab.wait('the request for an IST', 30) { writer.error_log.include?('impossible to select State Transfer donor') }
      client = writer.connect('admin', database: 'test')
      statements = ['ALTER TABLE t ADD UNIQUE (v)', 'INSERT INTO t VALUES (3, 0)']
      expect(statements.map { |text| Replay::Outcome.of(client, text).error }).to eq([1062, 0])
      @servers.with_arbitrator do
        writer.query('SET GLOBAL wsrep_desync = OFF')
        joiner.wait_until_ready
      end

      expect(@servers.synchronize).to be(true)
      expect(joiner.query('SELECT id FROM test.t').flatten).to eq(%w[1 2 3])
    ensure
      client&.close
    end
  end
end
