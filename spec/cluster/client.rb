# frozen_string_literal: true

require_relative '../../ci/lab.d/client'
require_relative 'support'

module ClusterSpec
  # The longest that a client may wait where a member takes over: its proxy notices, and it connects again.
  TAKE_OVER = 12
  LOADED = { 'mariadb.seeded_databases' => ['ledger'],
             'mariadb.seeded_users' => { 'client' => { 'role' => 'schema', 'databases' => ['ledger'], 'password' => 'secret' } } }.freeze

  # A lab with a proxy, through which one client writes all the while.
  def self.with_lab_under_load(context, name, **options)
    with_lab(context, name, anew: false, properties: LOADED, **options)
    context.before(:context) do
      rows(0, LabParts::Client::OWN_TABLE)
      @client = LabParts::Client.new(lab, 'proxy/0', user: 'client', password: 'secret', ledger: ledger).start
    end
    context.after(:context) { @client&.stop }
    context.attr_reader :client
  end

  # What the client met while the block ran; and nothing that it was told is lost.
  def under_load_of_client(what, &block)
    figures = client.during(what, &block)
    RSpec.configuration.reporter.message("    #{figures}")
    wait_healthy
    expect_nothing_lost
    figures
  end

  # In which no client waits long, no member is left alone, and no handshake fails.
  def deploy_under_load(what, ops)
    before, handshakes = lab.members.to_h { |i| [i, log(i).lines.size] }, failed_handshakes
    expect(under_load_of_client(what) { lab.deploy(ops: ops) }.longest).to be < TAKE_OVER
    lab.members.each { |i| expect(log(i).lines.drop(before[i]).join.scan(/view.changed .*primary=true size=1/)).to eq([]), "#{what}: #{i} was left alone" }
    expect(failed_handshakes - handshakes).to eq([]), "#{what}: #{(failed_handshakes - handshakes).join}"
  end
end
