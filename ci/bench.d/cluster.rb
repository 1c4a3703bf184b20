# frozen_string_literal: true

require_relative '../lab.d/ledger_writer'
require_relative '../lab.d/log_tail'
require_relative 'samples'

module Bench
  # A cluster from the default manifest (TLS, DNS names, two proxies), in one of the configurations that the benchmarks
  # compare.
  class Cluster
    # The network profile of each column. The baseline has Galera's default timers and no immediate eviction.
    PROFILES = { 'baseline' => 'wan', 'lan' => 'lan', 'fast' => 'fast' }.freeze
    PROXY = 'proxy/0'
    CREDENTIALS = { user: 'client', password: 'secret' }.freeze

    attr_reader :lab

    # Deploys a cluster for the duration of the block.
    def self.deploy(lab, column, members: 3, properties: {}, ops: Lab::OpsFiles.default, **vm)
      lab.down
      user = { 'role' => 'schema', 'databases' => ['ledger'], 'password' => CREDENTIALS[:password] }
      lab.up(nodes: members, ops: ops, **vm,
             properties: { 'mariadb.network_profile' => PROFILES.fetch(column),
                           'mariadb.seeded_databases' => ['ledger'],
                           "mariadb.seeded_users.#{CREDENTIALS[:user]}" => user, **properties })
      cluster = new(lab, column)
      cluster.wait_until_settled
      cluster.sql(Lab::LedgerWriter::CREATE_TABLE)
      yield cluster
    ensure
      lab.down
    end

    def initialize(lab, column) = (@lab, @column = lab, column)

    def members = lab.members

    def sql(statement, on: members.first)
      result = lab.sql(on, statement)
      result.ok? ? result.out : raise(Lab::Error, "#{on}: #{statement}: #{result}")
    end

    # Yields a LedgerWriter that writes through the proxies. Raises Lab::Error if an acknowledged write is lost.
    def with_client
      ledger = []
      client = Lab::LedgerWriter.new(lab, lab.instances_with_job('proxy'), ledger: ledger, **CREDENTIALS)
      result = yield client.start
      client.stop
      verify_ledger(ledger)
      result
    ensure
      client&.stop
    end

    def change_profile(column)
      @column = column
      deploy_in_child("properties: lab.properties.merge('mariadb.network_profile' => '#{PROFILES.fetch(column)}')")
    end

    # Rendering templates in this process would hold Ruby's global lock and stall the client. `arguments` is Ruby code.
    def deploy_in_child(arguments)
      Lab.run!('ruby', '-r', File.expand_path('../lab.d/lab', __dir__), '-e',
               "lab = Lab.new(ARGV[0]); lab.deploy(#{arguments})", lab.name)
    end

    # Kills mariadbd. The baseline kills the supervisor first, so that the supervisor cannot request an eviction.
    def crash(member)
      pids = [*('galera-start' if @column == 'baseline'), 'mariadbd'].flat_map do |program|
        lab.vm(member).processes(program)
      end
      Process.kill('KILL', *pids.map(&:to_i))
      Lab.wait("mariadbd on #{member} to exit", 30) { (lab.vm(member).processes('mariadbd') & pids).empty? }
    end

    # Waits until exactly `group` forms the primary component, with every member Synced and no eviction in progress.
    def wait_until_settled(group = members)
      expected = { 'wsrep_cluster_status' => 'Primary', 'wsrep_cluster_size' => group.size.to_s,
                   'wsrep_local_state_comment' => 'Synced', 'wsrep_evs_evict_list' => '' }
      Lab.wait("#{group.join(', ')} to report #{expected}", 180, pause: 0.2) do
        group.all? { |member| status(member, expected.keys) == expected }
      end
    end

    def verify_ledger(ledger)
      wait_until_settled
      members.each do |member|
        lost = ledger - sql('SET SESSION wsrep_sync_wait = 1; SELECT note FROM ledger.entries', on: member).split("\n")
        raise Lab::Error, "#{member} lacks #{lost.size} acknowledged writes: #{lost.first(10).join(', ')}" if lost.any?
      end
      puts "  #{@column}: all #{ledger.size} acknowledged writes are on every member"
    end

    private

    def status(member, names)
      lab.persistent_client(member).query("SHOW GLOBAL STATUS WHERE Variable_name IN ('#{names.join("', '")}')")
        .to_h { |row| row.split("\t", 2) }
    end
  end
end
