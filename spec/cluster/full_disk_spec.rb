# frozen_string_literal: true

require_relative '../../ci/lab.d/stalls'
require_relative 'support/client_load'
require_relative 'support/writer_helpers'

RSpec.describe 'the reserve on a full disk', type: :cluster do
  include WriterHelpers
  properties = { 'mariadb.gcache_size' => '64M', 'proxy.drain.delay' => '0s' }
  ClusterSpec.with_lab(self, 'reserve', ops: ClusterSpec::DEFAULT, disk: 600,
                       properties: ClusterSpec::CLIENT_PROPERTIES.merge(properties))

  before { write(current_writer, "before #{SecureRandom.hex(4)}") }

  def stalls = Lab::Stalls.new(lab)

  # Returns the error of a write through a proxy, or nil.
  def write_error
    note, session = SecureRandom.hex(6), connect('proxy/0')
    session.query("INSERT INTO ledger.entries VALUES ('#{note}')")
    ledger << note
    nil
  rescue Lab::Connection::Lost => e
    e.message
  ensure
    session&.close
  end

  def expect_full_service
    wait_healthy
    wait('writes to resume') { write_error.nil? }
    wait('the reserves to be back') do
      lab.members.all? { |member| lab.exec(member, 'test', '-s', '/var/vcap/store/mariadb/galera/disk-reserve').ok? }
    end
    expect_nothing_lost
  end

  def wait_suspended
    wait('writes to be refused') { write_error == 'ERROR 1290' }
    expect(connect('proxy/0').query('SELECT COUNT(*) > 0 FROM ledger.entries')).to eq([['1']])
  end

  def wait_removed(member)
    wait("#{member} to leave") { wsrep(member, 'cluster_status') == 'non-Primary' && write_error.nil? }
  end

  def expect_rolling_resize(mib)
    logs = lab.members.map { |member| Lab::LogTail.new(lab.vm(member), Lab::LogTail::SUPERVISOR) }
    epochs = epoch_history(0)
    lab.deploy(disk: mib)
    expect_full_service
    expect([epoch_history(0), logs.flat_map { |it| it.read.lines }.grep(/mariadbd\.(killed|crashed)|mode=PcRecovery/)])
      .to eq([epochs, []])
  end

  { 'one disk is' => %w[mysql/2], 'all disks are' => %w[mysql/0 mysql/1 mysql/2] }.each do |which, members|
    it "lets a rolling deploy enlarge the disks when #{which} full" do
      stalls.full_disk(*members) do
        members.one? ? wait_removed(members.first) : wait_suspended
        expect_rolling_resize(members.one? ? 800 : 1000)
      end
    end
  end
end
