# frozen_string_literal: true

require_relative '../../ci/bench.d/sysbench'
require_relative 'support/backup_helpers'
require_relative 'support/client_load'
require_relative 'support/writer_helpers'

# Covers: H6
RSpec.describe 'a busy cluster with the default timeouts', type: :cluster do
  include BackupHelpers
  include WriterHelpers
  properties = { 'mariadb.max_connections' => 2500, 'proxy.max_connections' => 1010, 'backup.schedule' => '',
                 'backup.verify_schedule' => '' }
  ClusterSpec.with_lab(self, 'busy', ops: Lab::OpsFiles.default('backup', 'backup-local'),
                       properties: ClusterSpec::CLIENT_PROPERTIES.merge(properties))

  attr_reader :writer, :standby, :client

  before do
    rows(0, Lab::LedgerWriter::CREATE_TABLE)
    @writer = current_writer
    @standby = (lab.members - [writer]).last
    @client = Lab::LedgerWriter.new(lab, proxies, user: 'client', password: 'secret', ledger: ledger).start
  end
  after { client&.stop }

  def expect_no_removal_or_failover(what, &block)
    logs = lab.members.map { |member| Lab::LogTail.new(lab.vm(member), Lab::LogTail::AGENT) }
    session = connect('proxy/0')
    with_client_load(what, &block)
    expect(logs.flat_map { |it| it.read.lines }.grep(/stall\.removed|writer\.closed/)).to eq([])
    expect(session.query("SELECT #{Lab::MEMBER_NAME}")).to eq([[writer]])
  end

  # Each row costs the member a few milliseconds of work.
  def slow_alter = "ALTER TABLE ledger.slow ADD CHECK (SHA2(REPEAT(id, 200000), 512) <> ''), ALGORITHM = COPY"

  %i[standby writer].each do |role|
    it "waits for an ALTER TABLE that takes the #{role} much longer than the others" do
      member = send(role)
      rows(member, 'CREATE OR REPLACE TABLE ledger.slow (id INT PRIMARY KEY)')
      started = Time.now
      rows(member, 'SELECT COUNT(SHA2(REPEAT(seq, 200000), 512)) FROM ledger.seq_10001_to_10500')
      count = (500 * 60 / (Time.now - started)).round
      rows(member,
           'SET wsrep_on = OFF, sql_log_bin = OFF; ' \
           "INSERT INTO ledger.slow SELECT seq FROM ledger.seq_10001_to_#{10_000 + count}")
      expect_no_removal_or_failover('a long ALTER') do
        alter = Thread.new { lab.sql(writer, slow_alter, limit: 300) }
        wait('the statement to outlast the timeout') do
          observation(member).dig('write_stall', 'cause', 'type') == 'long_statement'
        end
        expect(alter.value).to be_ok
      end
    ensure
      lab.sql(writer, 'DROP TABLE ledger.slow', limit: 300)
    end
  end

  it 'keeps its members under sysbench at saturation, with busy CPUs' do
    sysbench = Bench::Sysbench.new(Bench::Cluster.new(lab, 'lan')).prepare
    loops = Array.new(2) { Process.spawn('timeout', '45', 'sh', '-c', 'while :; do :; done') }
    expect_no_removal_or_failover('sysbench') { sysbench.measure_throughput('proxy/0', 45) }
  ensure
    loops&.each { |pid| Process.wait(pid) }
  end

  it 'keeps its members during backups and an SST' do
    expect_no_removal_or_failover('backups and an SST') do
      [standby, writer].each { |member| take_backup(member) }
      lab.recreate(standby, drain: true, lose_disk: true)
    end
  end

  it 'keeps its sessions during a burst of 2,000 TLS connections, and rejects those beyond the limit' do
    Process.setrlimit(:NOFILE, Process.getrlimit(:NOFILE).last)
    # All clients are threads of this process. Beside other labs, some need more than 10 s to start their handshake.
    rows(writer, "SET GLOBAL connect_timeout = @@connect_timeout * #{Lab::TIMEOUT_FACTOR}")
    expect_no_removal_or_failover('a burst of connections') do
      Array.new(100) { |n| Thread.new { 20.times { connect(proxies[n % 2]) } } }.each(&:join)
      expect { 11.times { connect('proxy/0') } }.to raise_error(Lab::Connection::Lost)
      # A client that is left waiting would get a timeout instead of the end of the stream.
      expect(lab.exec(writer, 'timeout', '20', 'socat', '-u', "TCP:#{lab.address('proxy/0')}:3306", '-').status)
        .not_to eq(124)
    end
  end

  # Covers: S2
  it 'keeps a writer whose logins hang, until none has succeeded for a minute' do
    session, socket = connect('proxy/0'), Lab::SOCKET
    agent_log = Lab::LogTail.new(lab.vm(writer), Lab::LogTail::AGENT)
    expect(lab.exec(writer, 'sh', '-c', "ln #{socket} #{socket}.real")).to be_ok
    silent = UNIXServer.new(lab.vm(writer).path("#{socket}.new"))
    expect(lab.exec(writer, 'sh', '-c', "chmod 777 #{socket}.new && mv #{socket}.new #{socket}")).to be_ok
    wait('logins to have hung for a while') { observation(writer).dig('sql', 'latency_ms').to_i > 30_000 }
    expect([session.query('SELECT 1'), agent_log.read.lines.grep(/healthy=false/)]).to eq([[['1']], []])
    wait('another writer') { ![writer, nil].include?(served_by('proxy/0')) }
  ensure
    lab.exec(writer, 'mv', "#{socket}.real", socket)
    silent&.close
  end
end
