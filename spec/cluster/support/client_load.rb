# frozen_string_literal: true

require_relative '../../../ci/lab.d/ledger_writer'
require_relative 'cluster_helpers'

module ClusterSpec
  CLIENT_PROPERTIES = {
    'mariadb.seeded_databases' => ['ledger'],
    'mariadb.seeded_users' => { 'client' => { 'role' => 'schema', 'databases' => ['ledger'], 'password' => 'secret' } }
  }.freeze

  # Like `with_lab`, plus one client that writes continuously through proxy/0.
  def self.with_lab_and_client(context, name, **options)
    with_lab(context, name, rebuild_on_failure: false, properties: CLIENT_PROPERTIES, **options)
    context.before(:context) do
      rows(0, Lab::LedgerWriter::CREATE_TABLE)
      @client = Lab::LedgerWriter.new(lab, 'proxy/0', user: 'client', password: 'secret', ledger: ledger).start
    end
    context.after(:context) { @client&.stop }
    context.attr_reader :client
  end

  # Returns the client's statistics for the block, and checks that no acknowledged write was lost.
  def with_client_load(what, &block)
    stats = client.measure(what, &block)
    RSpec.configuration.reporter.message("    #{stats}")
    wait_healthy
    expect_nothing_lost
    stats
  end

  # Like `with_client_load`, and checks for the events that make clients wait for a timeout or a restart: a member that
  # stops other than gracefully or loses quorum, and a proxy that rejects clients. `ci/bench pauses` measures how long
  # clients do wait.
  def without_outage(what, &block)
    tails = ->(job, file) { lab.instances_with_job(job).map { |i| Lab::LogTail.new(lab.vm(i), file) } }
    logs = tails.call('mariadb', Lab::LogTail::SUPERVISOR) + tails.call('proxy', 'proxy/galera-proxy.log')
    with_client_load(what, &block)
    outage_event = / (mariadbd\.crashed|mariadbd\.killed|leave\.isolated|quorum\.lost|proxy\.no_writer) /
    outages = logs.flat_map { |it| it.read.lines }.grep(outage_event)
    expect(outages).to eq([]), "#{what}:\n#{outages.join}"
  end

  # Deploys, and checks that there is no outage, the cluster never shrinks to one member, and no TLS handshake fails.
  def deploy_under_load(what, ops)
    before, handshakes = lab.members.to_h { |i| [i, log(i).lines.size] }, failed_handshakes
    without_outage(what) { lab.deploy(ops: ops) }
    lab.members.each do |i|
      lone_views = log(i).lines.drop(before[i]).join.scan(/view.changed .*primary=true size=1/)
      expect(lone_views).to eq([]), "#{what}: the cluster shrank to #{i} alone"
    end
    expect(failed_handshakes - handshakes).to eq([]), "#{what}: #{(failed_handshakes - handshakes).join}"
  end
end
