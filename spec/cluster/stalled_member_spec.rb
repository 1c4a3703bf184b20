# frozen_string_literal: true

require_relative '../../ci/lab.d/stalls'
require_relative 'support/client_load'
require_relative 'support/writer_helpers'

RSpec.describe 'a member that blocks the others', type: :cluster do
  include WriterHelpers
  ClusterSpec.with_lab(self, 'stall', ops: ClusterSpec::DEFAULT, properties: ClusterSpec::CLIENT_PROPERTIES)

  attr_reader :writer, :standby, :client

  before do
    rows(0, Lab::LedgerWriter::CREATE_TABLE)
    @writer = current_writer
    @standby = (lab.members - [writer]).last
    @client = Lab::LedgerWriter.new(lab, proxies, user: 'client', password: 'secret', ledger: ledger).start
    @log_sizes = lab.members.to_h { |member| [member, log(member, Lab::LogTail::AGENT).size] }
  end
  after { client&.stop }

  def stalls = Lab::Stalls.new(lab)

  def removals
    @log_sizes.to_h do |member, from|
      [member, log(member, Lab::LogTail::AGENT)[from..].scan(/stall\.removed .*cause=(\w+)/).flatten]
    end.reject { |_, causes| causes.empty? }
  end

  def status_text = ctl((lab.members - [writer, standby]).first, 'status').text.split.join(' ')

  def expect_writes_without(member)
    wait("the others to continue without #{member}") do
      (lab.members - [member]).all? { |other| synced?(other, cluster_size: '2') }
    end
    client.wait_for_writes
  end

  def expect_removal(member, cause)
    wait("#{member} to leave") { removals.any? }
    expect_writes_without(member)
    expect(removals).to eq(member => [cause])
  end

  # Covers: T6
  it 'leaves while a table lock blocks its applier, and returns without a restart', :gate do
    server = lab.mariadbd(standby)
    with_client_load('a table lock') { stalls.table_lock(standby) { expect_removal(standby, 'lock') && wait_healthy } }
    expect([lab.mariadbd(standby), current_writer]).to eq([server, writer])
    expect(metrics(standby)).to include('mariadb_galera_recent_removal{cause="lock"} 1')
    expect(ctl(standby, 'events').text).to match(/left the cluster because it blocked writes: .*metadata lock/)
  end

  # Covers: S9
  it 'gives up the writer role while a dump holds a global read lock', :gate do
    with_client_load('a global read lock') do
      stalls.global_read_lock(writer) { expect_removal(writer, 'global_read_lock') && wait_healthy }
    end
    expect(open_members).to eq([current_writer] - [writer])
  end

  it 'does not block the recovery from a crash while it is out for a full disk', :gate do
    other = (lab.members - [writer, standby]).first
    with_client_load('a crash beside a full disk') do
      stalls.full_disk(standby) do
        expect_removal(standby, 'disk_full')
        wait('both members to persist their view') do
          [writer, other].all? { |member| persisted_view_size(member) == 2 }
        end
        lab.kill(other)
        wait('the writer to lose quorum') { !synced?(writer) }
        expect_writes_without(standby)
      end
    end
  end

  it 'leaves while its disk is full, and returns with its reserve, also after a restart of its agent' do
    with_client_load('a full disk') do
      stalls.full_disk(standby) do
        expect_removal(standby, 'disk_full')
        lab.exec(standby, 'pkill', '-KILL', '-x', 'galera-agent')
        wait('status to name the cause') { status_text.match?(/DEGRADED.*#{standby}: DiskFull/) }
      end
    end
    expect(log(standby)).to match(/disk_reserve\.released.*disk_reserve\.allocated/m)
  end

  it 'is restarted if an import has deadlocked with a schema change' do
    # Idle appliers poll while one applier waits to apply a view. A lab on Debian's Galera has only one.
    rows(writer, 'SET GLOBAL wsrep_slave_threads = 128')
    with_client_load('an import deadlock') do
      stalls.import_deadlock(writer) do
        expect_removal(writer, 'lock')
        wait('status to name the cause') do
          status_text.match?(/DEGRADED.*#{writer}: WritesStalled: left the cluster .*CREATE DATABASE/)
        end
      end
    end
  end

  it 'finishes its crash rollback before it joins, and deletes its old gcache pages' do
    page = data_path(standby, 'gcache.page.000007')
    expect(lab.exec(standby, 'touch', page)).to be_ok
    with_client_load('a crash rollback') do
      stalls.crash_rollback(standby) do |conflicting_write|
        wait('status to show the rollback') { status_text.match?(/#{standby}: .*rolling back .* \d{5,} rows are left/) }
        wait_healthy
        rows(writer, conflicting_write)
      end
    end
    expect(log(standby, 'mariadb/mariadb.err.log').split('Starting MariaDB').last)
      .not_to match(/\d{4,} row operations to undo/)
    expect([removals, lab.exec(standby, 'test', '-e', page).ok?]).to eq([{}, false])
  end

  # Covers: H14
  it 'is left behind if it drops large packets' do
    with_client_load('a small MTU') { stalls.small_mtu(standby, writer) { expect_writes_without(standby) } }
  end

  # Covers: S14, H1
  it 'stays while another member is blocked too, and in maintenance mode' do
    refusal = lambda do |reason|
      wait("the refusal #{reason}") { observation(standby).dig('write_stall', 'removal', 'reason') == reason }
    end
    client.stop
    stalls.table_lock(standby) do
      stalls.table_lock((lab.members - [writer, standby]).first) do
        @writes = Thread.new { 100.times { |n| write(writer, "blocked #{n}") } }
        refusal.call('peers_unhealthy')
        expect(ctl(writer, 'maintenance', 'on', '--reason', 'test')).to be_ok
      end
      refusal.call('maintenance')
    end
    @writes.join
    expect(removals).to eq({})
  ensure
    ctl(writer, 'maintenance', 'off', '--force')
  end

  it 'is named when it fails as a donor, and the joiner then uses the writer' do
    donor = (lab.members - [writer, standby]).first
    rows(donor, 'CREATE TABLE ledger.unreadable (id INT PRIMARY KEY)')
    file = data_path(donor, 'ledger/unreadable.ibd')
    expect(lab.exec(donor, 'chmod', '0', file)).to be_ok
    with_client_load('a failed SST') do
      # Holds the second attempt, so that the first can be diagnosed.
      with_program_wrapper(writer, 'mariadb-backup', 'until [ -e /tmp/diagnosed ]; do sleep 0.2; done') do
        lab.recreate(standby, drain: true, lose_disk: true, await: false)
        wait('status to name the donor') do
          status_text.match?(/#{donor}: TransferStuck: could not send an SST: .*(error number 13|unreadable)/)
        end
        lab.exec(writer, 'touch', '/tmp/diagnosed')
      end
    end
    expect(log(standby).scan(%r{donor\.preferred .*from="?(mysql/\d)}).flatten.last(2)).to eq([donor, writer])
  ensure
    lab.exec(donor, 'chmod', '660', file)
  end
end
