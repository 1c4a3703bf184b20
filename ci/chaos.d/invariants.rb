# frozen_string_literal: true

require_relative 'accepted_losses'
require_relative 'failing_statements'

module Chaos
  # Checks the invariants that must hold after all faults are repaired.
  class Invariants
    # Processes that may remain on a VM: its init, the lab's helpers and this release's daemons.
    EXPECTED_PROCESSES = %w[init.sh sleep monit galera-start galera-agent galera-backup galera-proxy galera-watchdog
                            galera-arbitrat haproxy garbd mariadbd timeout ps].freeze

    attr_reader :failures

    def initialize(lab, workload) = (@lab, @workload, @failures = lab, workload, [])

    def healthy?
      size = (deployed.size + @lab.instances_with_job('arbitrator').size).to_s
      deployed.any? && deployed.all? { |m| status(m) == ['Primary', size, 'Synced'] }
    end

    # A member reports Synced while its appliers wait, as they do for up to a minute after a full disk.
    def caught_up? = deployed.all? { |member| @lab.sql(member, 'SET wsrep_sync_wait = 1; SELECT 1', limit: 3).ok? }

    # Members that have their jobs installed. An interrupted deploy may leave an empty VM.
    def deployed
      @lab.members.select { |m| Dir.exist?(@lab.vm(m).vcap('jobs')) && @lab.agent(m).jobs.include?('mariadb') }
    end

    # Returns [cluster_status, cluster_size, local_state_comment], or [] if the member is unreachable.
    def status(member)
      return [] unless @lab.vm(member).up?

      names = %w[cluster_status cluster_size local_state_comment].map { |n| "'wsrep_#{n}'" }.join(', ')
      query = "SELECT VARIABLE_VALUE FROM information_schema.GLOBAL_STATUS WHERE VARIABLE_NAME IN (#{names}) " \
              "ORDER BY VARIABLE_NAME = 'wsrep_local_state_comment', VARIABLE_NAME DESC"
      @lab.persistent_client(member).query(query)
    end

    # Runs all checks. The workload must have stopped.
    def check(accepted_losses)
      check_ledger(accepted_losses)
      check_tables_match
      check_failed_statements
      check_balances
      check_evict_lists_empty
      check_no_leftover_processes
      self
    end

    # Checks for lost writes and read anomalies. The workload may be running.
    def check_ledger(accepted_losses = AcceptedLosses.new)
      missing = missing_writes
      @lost = missing.size
      excused, lost = missing.partition { |write| accepted_losses.include?(write) }
      if lost.any?
        fail_check(
          "#{lost.size} acknowledged writes are missing on some member: #{lost.first(10).map(&:id).join(', ')}"
        )
      end
      violations = @workload.ledger.violations.reject { |violation| excused.include?(violation.write) }
      violations.first(5).each { |violation| fail_check("reader: #{violation}") }
      self
    end

    def lost = @lost || 0

    private

    def fail_check(what) = @failures << what

    def rows(member, statement)
      result = @lab.sql(member, "SET SESSION wsrep_sync_wait = 1; #{statement}", limit: 60)
      return fail_check("#{member}: #{statement}: #{result}") && [] unless result.ok?

      result.out.lines.map { |l| l.chomp.split("\t") }
    end

    # Returns the acknowledged writes that any reachable member lacks. `check_tables_match` reports unreachable members.
    def missing_writes
      written, transferred = @workload.ledger.entries.dup, @workload.ledger.transfers.dup
      reachable = @lab.members.select { |m| @lab.sql(m, 'SELECT 1 FROM chaos.entries LIMIT 1').ok? }
      missing = reachable.map do |member|
        entries = rows(member, 'SELECT writer, n FROM chaos.entries').to_h { |w, n| ["#{w}-#{n}", true] }
        transfers = rows(member, 'SELECT id FROM chaos.transfers').to_h { |id,| [id, true] }
        written.reject { |write| entries[write.id] } + transferred.reject { |write| transfers[write.id] }
      end
      missing.reduce([], :|)
    end

    def check_tables_match
      tables = rows(@lab.members.first,
                    "SELECT TABLE_NAME FROM information_schema.TABLES WHERE TABLE_SCHEMA = 'chaos' ORDER BY 1").flatten
      sums = @lab.members.to_h do |member|
        in_chaos = "WHERE TABLE_SCHEMA = 'chaos'"
        columns = "SELECT TABLE_NAME, COLUMN_NAME, COLUMN_TYPE FROM information_schema.COLUMNS #{in_chaos}"
        indexes = "SELECT TABLE_NAME, INDEX_NAME, COLUMN_NAME FROM information_schema.STATISTICS #{in_chaos}"
        shape = rows(member, "#{columns} ORDER BY 1, 2") + rows(member, "#{indexes} ORDER BY 1, 2, 3")
        [member, shape + rows(member, "CHECKSUM TABLE #{tables.map { |t| "chaos.#{t}" }.join(', ')} EXTENDED")]
      end
      first, *others = sums.to_a
      others.each do |name, sum|
        difference = (sum - first.last) | (first.last - sum)
        fail_check("#{name} differs from #{first.first}: #{difference.first(6)}") if sum != first.last
      end
    end

    def check_failed_statements
      fail_check('no transfer was committed after its failing statement') if @workload.ledger.transfers.empty?
      @lab.members.product(FailingStatements::TABLES).each do |member, table|
        count = rows(member, "SELECT COUNT(*) FROM #{table}").dig(0, 0).to_i
        fail_check("#{member}: #{table} has #{count} rows of statements that failed") if count.positive?
      end
    end

    # Each account's balance must match its transfers.
    def check_balances
      paid, received = %w[payer payee].map do |side|
        "(SELECT COALESCE(SUM(amount), 0) FROM chaos.transfers WHERE #{side} = a.id)"
      end
      balance = "#{Workload::INITIAL_BALANCE} - #{paid} + #{received}"
      statement = "SELECT a.id FROM chaos.accounts a WHERE a.balance <> #{balance}"
      @lab.members.each do |member|
        mismatched = rows(member, statement).flatten
        fail_check("#{member}: accounts #{mismatched.join(', ')} do not match their transfers") if mismatched.any?
      end
    end

    # A stale evict list stalls the next join. The timeout allows a restarted agent to clear the list.
    def check_evict_lists_empty
      stale = {}
      Lab.wait('the evict lists to be empty', 15, pause: 0.5) do
        lists = @lab.members.to_h do |member|
          [member, rows(member, "SHOW GLOBAL STATUS LIKE 'wsrep_evs_evict_list'").dig(0, 1)]
        end
        (stale = lists.compact).empty?
      end
    rescue Lab::Error
      fail_check("wsrep_evs_evict_list is not empty: #{stale.map { |member, list| "#{list} on #{member}" }.join('; ')}")
    end

    # No SST process may remain. The timeout allows for work that follows Synced, such as mariadb-upgrade.
    def check_no_leftover_processes
      seen = {}
      @lab.close_clients
      Lab.wait('leftover processes to exit', 90, pause: 1) do
        processes = ->(vm) { vm.exec('ps', '-eo', 'comm=').out.split("\n").map(&:strip) }
        unexpected = @lab.vms.to_h { |vm| [vm.name, processes.call(vm) - EXPECTED_PROCESSES] }
        seen = unexpected.reject { |_, names| names.empty? }
        seen.empty?
      end
    rescue Lab::Error
      fail_check("leftover processes: #{seen.map { |name, names| "#{names.join(', ')} on #{name}" }.join('; ')}")
    end
  end
end
