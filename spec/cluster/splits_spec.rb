# frozen_string_literal: true

require_relative 'support'

# Exactly half is no majority: nothing may be done while the network is cut, and nothing needs to be after.
{ 'quad' => [4, [0, 1], [2, 3]], 'pair' => [2, [0], [1]] }.each do |name, (nodes, left, right)|
  RSpec.describe "a cluster of #{nodes}, cut in halves", type: :cluster do
    ClusterSpec.with_lab(self, name, nodes: nodes, ops: ClusterSpec::SMALL + ClusterSpec::RSYNC, properties: { 'mariadb.segment_by_az' => true })

    it 'has a segment for each AZ, and replicates over a slow link to one of them' do
      segments = lab.members.map { |i| value(i, 'SELECT @@wsrep_provider_options')[/gmcast.segment = (\d+)/, 1] }
      expect(segments).to eq(%w[1 2 3 1].take(nodes))
      expect(warned('EvenSizedCluster')).to start_with("#{nodes} votes")
      expect(lab.exec(1, *%w[tc qdisc add dev eth0 root tbf rate 256kbit burst 16kb latency 1s])).to be_ok
      under_load(1) { write(0, 'beside a slow link') }
      expect_nothing_lost
    ensure
      lab.exec(1, *%w[tc qdisc del dev eth0 root])
    end

    # Longer than any member waits before it acts by itself.
    def stand_still(seconds: 30)
      before = lab.instances.map { |i| [lab.mariadbd(i), memory(i)['lineage'].size] }
      (seconds * 2).times do
        expect(lab.instances.map { |i| wsrep(i, 'cluster_status') }).not_to include('Primary')
        sleep 0.5
      end
      expect(lab.instances.map { |i| [lab.mariadbd(i), memory(i)['lineage'].size] }).to eq(before)
    end

    it 'does nothing while it is cut, says why, and merges by itself once healed (Q1, Q2, Q12, Q13, H11)' do
      write(0, 'before the cut')
      left.product(right).each { |a, b| lab.cut_link(a, b) }
      wait('nobody to be primary') { lab.instances.all? { |i| wsrep(i, 'cluster_status') == 'non-Primary' } }
      expect(lab.sql(0, "INSERT INTO ledger.entries VALUES ('without quorum')").err).to include('WSREP has not yet prepared node for application use')
      wait_saying('mysql/0', %r{no quorum.*not reachable: .*mysql/#{right.last}})
      stand_still
      lab.heal
      wait_healthy
      expect_nothing_lost
    ensure
      lab.heal
    end

    it 'does nothing for the half that survives a power loss of the other; back once that is back (Q3)' do
      write(0, 'before the power loss')
      lab.power_off(*right)
      wait('the rest to be without quorum') { left.all? { |i| wsrep(i, 'cluster_status') == 'non-Primary' } }
      before = left.map { |i| lab.mariadbd(i) }
      sleep 25
      expect(left.map { |i| [lab.mariadbd(i), wsrep(i, 'cluster_status')] }).to eq(before.map { |pid| [pid, 'non-Primary'] })
      lab.power_on(*right)
      wait_healthy
      expect(left.map { |i| lab.mariadbd(i) }).to eq(before)
      expect_nothing_lost
    ensure
      lab.power_on(*right)
    end

    it 'all are killed, and the saved views are gone: all begin in one view (G2)' do
      write(0, 'before all were killed')
      begin_in_one_view
    end
  end
end
