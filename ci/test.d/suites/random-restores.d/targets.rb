# frozen_string_literal: true

require 'time'
require_relative 'workload'

module RandomRestores
  # `arguments` select the target on the command line, and `state` is what the ledger expects there.
  Target = Struct.new(:arguments, :state)

  # Picks random recovery targets inside the window that `galera-ctl backup list --json` reports.
  class Targets
    # The kinds take turns, so that a short run has several of them.
    KINDS = %i[to_commit before_ddl to_time with_skipped before_commit to_ddl backup_only to_time to_commit
               before_commit to_time].freeze
    OFFSETS = %w[+00:00 +02:00 -08:00 +05:45].freeze
    MAX_ATTEMPTS = 1000

    # The ledger entries after the oldest backup in the window.
    attr_reader :entries

    def initialize(ledger, listing, random)
      @ledger, @random = ledger, random
      @from, @to = listing.fetch('recovery_window').values_at('from', 'to').map { |time| Time.iso8601(time) }
      @backups = listing.fetch('backups').select { |backup| Time.iso8601(backup['finished_at']) >= @from }
      @entries = ledger.select { |entry| entry.seqno_before >= @backups.map { |backup| backup['seqno'] }.min }
    end

    # Returns `count` different targets. If there are enough, they include both ends of the window.
    def pick(count)
      targets =
        if count > KINDS.size
          [Target.new(['--to-end'], @ledger.last.state), at_time(@from), at_time(@to)].compact
        else
          []
        end
      KINDS.cycle.first(MAX_ATTEMPTS).each do |kind|
        return targets if targets.size == count

        target = send(kind)
        targets << target if target && targets.none? { |other| other.arguments == target.arguments }
      end
      raise Lab::Error, "the recovery window has only #{targets.size} targets"
    end

    private

    def sample(list) = list.sample(random: @random)
    def state_before(entry) = state_after(@ledger.take_while { |other| !other.equal?(entry) })
    def state_after(entries) = entries.last&.state || Workload.initial_state
    def backups_before(entry) = @backups.select { |backup| backup['seqno'] <= entry.seqno_before }

    # Half of the targets leave the choice of the backup to galera-ctl. The others can have a much longer replay.
    def optional_name(backups) = @random.rand < 0.5 ? [sample(backups)&.fetch('name')].compact : []

    # Prefers transactions next to a backup, where an off-by-one error would show.
    def pick_entry(kind)
      candidates = @entries.select { |entry| entry.id && entry.change.kind == kind }
      return sample(candidates) if @random.rand < 0.7

      seqno = sample(@backups)['seqno']
      sample(candidates.min_by(3) { |entry| (entry.seqno_after - seqno).abs })
    end

    def to_commit = to_transaction(pick_entry(:commit))
    def to_ddl = to_transaction(pick_entry(:ddl))
    def before_commit = before_transaction(pick_entry(:commit))
    def before_ddl = before_transaction(pick_entry(:ddl))

    def to_transaction(entry)
      entry && Target.new([*optional_name(backups_before(entry)), '--to-transaction', entry.id_text], entry.state)
    end

    def before_transaction(entry)
      entry &&
        Target.new([*optional_name(backups_before(entry)), '--before-transaction', entry.id_text], state_before(entry))
    end

    def to_time = at_time(@from + @random.rand(0..(@to - @from).to_i))

    # A time target includes its whole second. Returns nil if a transaction was running when that second ended.
    def at_time(time)
      started = @ledger.take_while { |entry| entry.started_at < time + 1 }
      return if started.any? && started.last.finished_at >= time + 1

      older = @backups.select { |backup| Time.iso8601(backup['finished_at']) <= time }
      Target.new([*optional_name(older), '--to-time', time.getlocal(sample(OFFSETS)).iso8601], state_after(started))
    end

    # Returns nil if the ledger cannot tell whether the backup has a transaction.
    def backup_only
      backup = sample(@backups)
      started = @ledger.take_while { |entry| entry.seqno_before < backup['seqno'] }
      unless started.any? && started.last.seqno_after > backup['seqno']
        Target.new([backup['name'], '--no-binlogs'], state_after(started))
      end
    end

    def with_skipped
      last = pick_entry(:commit) or return
      skipped = @entries.select { |entry| entry.id && entry.change.appended && entry.seqno_after < last.seqno_after }
        .sample(2, random: @random)
      return if skipped.empty?

      state = last.state.copy
      skipped.each { |entry| state.tables['journal'].rows.delete(entry.change.appended) }
      backup = sample(backups_before(skipped.min_by(&:seqno_before)))
      Target.new([backup['name'], '--to-transaction', last.id_text,
                  *skipped.flat_map { |entry| ['--skip-transaction', entry.id_text] }],
                 state)
    end
  end
end
