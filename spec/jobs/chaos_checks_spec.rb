# frozen_string_literal: true

require_relative '../../ci/chaos.d/accepted_losses'
require_relative '../../ci/chaos.d/position_monitor'
require_relative '../../ci/chaos.d/workload'

RSpec.describe 'the checks of the chaos test' do
  describe Chaos::AcceptedLosses do
    def write(at:, max_seqno: 50, member: 'mysql/0')
      Chaos::Ledger::Write.new(at: Time.at(at), max_seqno: max_seqno, member: member)
    end

    it 'accepts only the writes that a forced bootstrap left behind' do
      subject.add_forced_bootstrap(seqno: 40, at: Time.at(100))
      expect(subject).to include(write(at: 99, max_seqno: 41), write(at: 99, max_seqno: nil))
      expect(subject).not_to include(write(at: 99, max_seqno: 40), write(at: 101, max_seqno: 41))
    end

    it 'accepts only the last writes of a member whose disk was destroyed' do
      subject.add_destroyed_disk(member: 'mysql/0', at: Time.at(100))
      expect(subject).to include(write(at: 99))
      expect(subject).not_to include(write(at: 99, member: 'mysql/1'), write(at: 90), write(at: 101))
    end
  end

  describe Chaos::PositionMonitor do
    def failures_for(*samples)
      monitor = described_class.new(nil)
      samples.each do |pid, seqno|
        status = { 'position' => seqno && "uuid:#{seqno}", 'source' => 'start_argument' }
        monitor.record('mysql/0', 'process' => { 'pid' => pid }, 'position_status' => status)
      end
      monitor.failures
    end

    it 'reports a position that falls within one process' do
      expect(failures_for([7, 20], [7, nil], [7, 9]))
        .to eq(['the position of mysql/0 fell from 20 to 9 (start_argument)'])
      expect(failures_for([7, 20], [7, 20], [8, 9])).to eq([])
    end

    it 'does not pass without a sample' do
      expect(failures_for).to eq(['no agent reported the position of a running server'])
    end
  end
end
