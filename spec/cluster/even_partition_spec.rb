# frozen_string_literal: true

require_relative 'support/cluster_helpers'

# Exactly half is not a majority: no action is allowed during the partition, and none is needed after it.
# With four members, the keepalives of the `lan` profile would saturate the slow link of the first example.
{ 'quad' => [4, [0, 1], [2, 3], 'wan'], 'pair' => [2, [0], [1], 'lan'] }.each do |name, (nodes, left, right, profile)|
  RSpec.describe "a cluster of #{nodes} partitioned into equal halves", type: :cluster do
    properties = { 'mariadb.segment_by_az' => true, 'mariadb.network_profile' => profile }
    ClusterSpec.with_lab(self, name, nodes: nodes, ops: ClusterSpec::MINIMAL_WITH_PROXY, properties: properties)

    it 'has one segment per AZ, and replicates over a slow link to one of them' do
      segments = lab.members.map { |i| value(i, 'SELECT @@wsrep_provider_options')[/gmcast.segment = (\d+)/, 1] }
      expect(segments).to eq(%w[1 2 3 1].take(nodes))
      expect(wait_warning('WeakTopology', /even split/)).to start_with("#{nodes} votes")
      expect(lab.exec(1, *%w[tc qdisc add dev eth0 root tbf rate 256kbit burst 16kb latency 1s])).to be_ok
      under_load(1) { write(0, 'over a slow link') }
      expect_nothing_lost
    ensure
      lab.exec(1, *%w[tc qdisc del dev eth0 root])
    end

    # The default is longer than any member waits before it acts automatically.
    def expect_no_action(seconds: 30)
      before = lab.members.map { |i| [lab.mariadbd(i), member_state(i)['epoch_history'].size] }
      (seconds * 2).times do
        expect(lab.members.map { |i| wsrep(i, 'cluster_status') }).not_to include('Primary')
        sleep 0.5
      end
      expect(lab.members.map { |i| [lab.mariadbd(i), member_state(i)['epoch_history'].size] }).to eq(before)
    end

    # Covers: Q1, Q2, Q12, Q13, H11
    it 'takes no action during the partition, reports why, and merges automatically once it heals' do
      write(0, 'before the partition')
      left.product(right).each { |a, b| lab.cut_link(a, b) }
      wait('all members to be non-Primary') { lab.members.all? { |i| wsrep(i, 'cluster_status') == 'non-Primary' } }
      expect(lab.sql(0, "INSERT INTO ledger.entries VALUES ('without quorum')").err)
        .to include('WSREP has not yet prepared node for application use')
      wait_detail('mysql/0', %r{no quorum.*MembersUnreachable: .*mysql/#{right.last}})
      expect_no_action
      logs = log(0) + log(0, 'galera-agent/galera-agent.log')
      expect(logs).to match(%r{ ERROR quorum\.lost .*unreachable=.*mysql/#{right.last}})
        .and match(/ ERROR diagnosis\.changed .*code=MembersUnreachable .*is running without quorum/)
      expect(logs).not_to include('--accept-missing')
      lab.heal
      wait_healthy
      expect_nothing_lost
    ensure
      lab.heal
    end

    # Covers: Q3
    it 'does not restart the half that survives a power loss, and recovers when the other half returns' do
      write(0, 'before the power loss')
      lab.power_off(*right)
      wait('the survivors to lose quorum') { left.all? { |i| wsrep(i, 'cluster_status') == 'non-Primary' } }
      before = left.map { |i| lab.mariadbd(i) }
      sleep 25
      expect(left.map { |i| [lab.mariadbd(i), wsrep(i, 'cluster_status')] })
        .to eq(before.map { |pid| [pid, 'non-Primary'] })
      lab.power_on(*right)
      wait_healthy
      expect_nothing_lost
    ensure
      lab.power_on(*right)
    end

    # Covers: G2
    it 'bootstraps when all members crash and lose their saved views' do
      write(0, 'before all were killed')
      crash_and_bootstrap
    end
  end
end
