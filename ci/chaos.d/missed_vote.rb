# frozen_string_literal: true

module Chaos
  # Judges what a DDL statement that failed on some members has left behind, and repairs it as an operator would.
  #
  # A member that is cut off or joining can miss the vote, and stay in the cluster with other tables. That is a known
  # limitation. The status must then report the difference, a switchover must avoid the other columns, and no row may
  # lose its last correct copy.
  class MissedVote
    # Seconds from Synced until the status must name the difference.
    REPORT_LIMIT = 60

    # `outcome` is nil if no vote was missed.
    attr_reader :failures, :outcome

    def initialize(lab, transactions, operator)
      @lab, @transactions, @operator, @failures = lab, transactions, operator, []
    end

    # All members must be Synced, and the clients running. Stops the clients' orders.
    def call
      is_missed = columns.values.uniq.size > 1
      check_report_and_switchover if is_missed
      orders = @transactions.stop_orders
      wrong = @lab.members.to_h { |member| [member, orders - correct_orders(member)] }
      return judge_missed_vote(wrong) if is_missed

      wrong.each { |member, ids| fail_orders("are wrong or missing on #{member}", ids) }
    end

    private

    def check_report_and_switchover
      Lab.wait('the status to report the missed vote', REPORT_LIMIT, pause: 1) do
        @lab.exec(@lab.members.first, Faults::CTL, 'status').text.match?(/MembersDiffer|TableMissing/)
      end
      before = writer
      @lab.exec(before, Faults::CTL, 'switchover', limit: 90)
      after = writer
      layouts = columns.values_at(before, after).map { |it| it.select { |table, _| table == 'orders' } }
      @failures << "a switchover went from #{before} to #{after}, which has other columns" if layouts.uniq.size > 1
    end

    # No member has all orders if two writers with different columns have each acknowledged some.
    def judge_missed_vote(wrong)
      fail_orders('are wrong or missing on every member', wrong.values.reduce(:&))
      copy = [writer, *@lab.members].find { |member| wrong[member].empty? }
      @outcome = copy ? 'a complete copy' : 'two writers with different columns'
      repair(from: copy || writer) if @failures.empty?
    end

    def repair(from:)
      layouts = columns
      layouts.reject { |_, layout| layout == layouts[from] }.each_key do |member|
        result = @operator.repair(member, "galera-ctl repair --from #{from}")
        raise Lab::Error, "could not repair #{member}: #{result}" unless result.ok?
      end
    end

    def fail_orders(what, ids)
      @failures << "#{ids.size} acknowledged orders #{what}: #{ids.first(5).join(', ')}" if ids.any?
    end

    def writer
      count = @transactions.numbered_on.size
      Lab.wait('a write to be acknowledged', 60, pause: 0.2) { @transactions.numbered_on.size > count + 10 }
      @transactions.last_writer
    end

    def columns
      @lab.members.to_h do |member|
        [member, rows(member, 'SELECT TABLE_NAME, COLUMN_NAME FROM information_schema.COLUMNS ' \
                              "WHERE TABLE_SCHEMA = 'chaos' ORDER BY TABLE_NAME, ORDINAL_POSITION")]
      end
    end

    def correct_orders(member)
      rows(member, "SELECT id FROM chaos.orders WHERE #{Transactions::IS_CORRECT_ORDER}").flatten
    end

    def rows(member, statement)
      result = @lab.sql(member, "SET wsrep_sync_wait = 15; #{statement}", limit: 60)
      raise Lab::Error, "#{member}: #{statement}: #{result}" unless result.ok?

      result.out.lines(chomp: true).map { |line| line.split("\t") }
    end
  end
end
