# frozen_string_literal: true

module Chaos
  # The acknowledged writes that a run may lose: those beyond the position from which an operator forced a bootstrap,
  # and the last ones of a member whose disk was destroyed. No other action of the operator excuses a loss.
  class AcceptedLosses
    # Seconds for which a commit may be on the writer's disk only, because the other members have not applied it yet.
    MAX_APPLY_LAG = 5

    def initialize = (@bootstraps, @destroyed_disks = [], [])

    # The cluster continued from `seqno`. Writes acknowledged after the time `at` belong to the new epoch.
    def add_forced_bootstrap(seqno:, at:) = @bootstraps << [seqno, at]

    # `at` is the time at which the member last ran with that disk.
    def add_destroyed_disk(member:, at:) = @destroyed_disks << [member, at]

    # `write` is a Ledger::Write.
    def include?(write)
      @bootstraps.any? { |seqno, at| write.at < at && (write.max_seqno.nil? || write.max_seqno > seqno) } ||
        @destroyed_disks.any? { |member, at| write.member == member && write.at.between?(at - MAX_APPLY_LAG, at) }
    end
  end
end
