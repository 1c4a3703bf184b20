# frozen_string_literal: true

require_relative 'support/client_load'
require_relative 'support/writer_helpers'

RSpec.describe 'the default sizes', type: :cluster do
  include WriterHelpers
  ClusterSpec.with_lab_and_client(self, 'sizing', ops: [], memory: 512)

  def wait_sizes(text) = wait("status to show #{text}") { ctl(0, 'status').text.include?("Sizes: #{text}") }
  def sst_counts = lab.members.map { |member| log(member, Lab::LogTail::SERVER).scan('Proceeding with SST').size }

  def write_mib(mib)
    rows(writer = current_writer, 'CREATE TABLE IF NOT EXISTS ledger.bulk (id INT PRIMARY KEY, content LONGBLOB)')
    (mib / 10).times do
      rows(writer,
           "INSERT INTO ledger.bulk SELECT seq, REPEAT('x', 1 << 20) FROM ledger.seq_1_to_5; DELETE FROM ledger.bulk")
    end
  end

  it 'let one proxy fill the writer, which still hands over its role' do
    wait_sizes('buffer pool 256 MiB, redo log 64 MiB, gcache 128 MiB, 128 connections, 2000 open tables')
    writer = current_writer
    100.times { connect('proxy/1') }
    expect { 30.times { connect('proxy/1') } }.to raise_error(Lab::Connection::Lost, /1040/)
    without_outage('a switchover') { expect(ctl(writer, 'switchover')).to be_ok }
    expect(current_writer).not_to eq(writer)
  end

  it 'let a full member donate an SST' do
    joiner = (lab.members - [current_writer]).last
    lab.stop(joiner)
    expect(lab.exec(joiner, 'rm', '-r', '/var/vcap/store/mariadb')).to be_ok
    (lab.members - [joiner]).each do |donor|
      expect { 130.times { connect(donor) } }.to raise_error(Lab::Connection::Lost, /1040/)
    end
    expect { lab.start(joiner) }.to change { sst_counts.sum }.by(1)
  end

  it 'grow with the VM and the disk in a rolling deploy' do
    write_mib(160)
    expect { without_outage('larger VMs') { lab.deploy(memory: 1024, disk: 4000, recreate: true) } }
      .not_to(change { sst_counts })
    wait_sizes('buffer pool 512 MiB, redo log 128 MiB, gcache 200 MiB, 256 connections')
  end

  it 'yield to properties, and shrink without an SST' do
    sizes = { 'innodb_buffer_pool_size' => '64M', 'innodb_log_file_size' => '32M', 'gcache_size' => '16M',
              'max_connections' => 70,
              'additional_my_cnf.mysqld.table_open_cache' => 500 }
    properties = lab.properties.merge(sizes.transform_keys { |name| "mariadb.#{name}" })
    expect { without_outage('smaller sizes') { lab.deploy(properties: properties) } }.not_to(change { sst_counts })
    wait_sizes('buffer pool 64 MiB, redo log 32 MiB, gcache 16 MiB, 70 connections, 500 open tables')
  end

  it 'make the drain warn if the gcache is too small for the write rate' do
    write_mib(100)
    wait('the rate to be measured') { monitoring(2).dig('capacity', 'write_rate', 'bytes').to_i > 90 << 20 }
    drain_log = Lab::LogTail.new(lab.vm(2), 'mariadb/drain.log')
    lab.restart(2)
    expect(drain_log.read).to match(/will probably need an SST, because the gcache holds about \d+ (s|min) of writes/)
  end

  it 'make status name a member whose applier throttles the writer' do
    writer = current_writer
    slow = (lab.members - [writer]).last
    rows(slow, 'SET GLOBAL slave_run_triggers_for_rbr = YES, SESSION wsrep_on = OFF; ' \
               'CREATE TRIGGER ledger.slow BEFORE INSERT ON ledger.entries FOR EACH ROW DO SLEEP(0.1)')
    expect(wait_warning('MemberTooSlow', /appliers/)).to include("the appliers of #{slow} ")
  end
end
