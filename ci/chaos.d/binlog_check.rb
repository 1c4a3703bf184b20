# frozen_string_literal: true

module Chaos
  # Checks that all members have logged the same transactions in the same order since the check was created.
  class BinlogCheck
    DATA = '/var/vcap/store/mariadb/data'
    TABLE = /`\w+`\.`\w+`$/
    GTID = /\tGTID (\d+)-\d+-(\d+)/
    REPLICATED_DOMAIN = '0'

    def initialize(lab)
      @lab, @compared, @local_writes = lab, 0, []
      @earlier_files = lab.members.to_h { |member| [member, closed_files(member)] }
    end

    # A log that begins with an SST lacks the earlier transactions, but none may have a gap, a duplicate or other rows.
    # The clients must have stopped.
    def failures
      logs = @lab.members.to_h { |member| [member, transactions(member)] }
      gaps = logs.filter_map do |member, transactions|
        gap = transactions.map(&:first).each_cons(2).find { |before, after| !follows?(before, after) }
        "the binary log of #{member} continues after GTID #{gap.first} with #{gap.last}" if gap
      end
      ends = logs.transform_values { |transactions| transactions.last&.first }.compact
      shared = logs.values.flatten(1).group_by(&:first).values.select { |copies| copies.size > 1 }
      @compared, differing = shared.size, shared.find { |copies| copies.uniq.size > 1 }
      [*gaps, *@local_writes,
       *("the binary logs end at different GTIDs: #{ends}" if ends.values.uniq.size > 1),
       *("the binary logs differ: #{differing}" if differing), *('no binary logs overlap' if shared.empty?)]
    end

    def to_s = "#{@compared} transactions compared in the binary logs"

    private

    def output_of(member, result) = result.ok? ? result.out.b : raise(Lab::Error, "#{member}: #{result}")

    # Returns the name and the checksum of each file, because an SST starts new files that can reuse the names.
    def closed_files(member)
      listed = @lab.sql(member, 'SET wsrep_sync_wait = 15; SELECT 1 INTO @a; FLUSH LOCAL BINARY LOGS; SHOW BINARY LOGS')
      names = output_of(member, listed).lines.map { |line| line.split.first }[..-2]
      names.zip(output_of(member, @lab.exec(member, 'cksum', *names, chdir: DATA)).lines)
    end

    # After a bootstrap, the GTIDs jump to the first number of a second.
    def follows?(before, after) = after == before + 1 || (after > before && (after % 1_000_000).zero?)

    # Returns the GTID's sequence number and the changed rows of each transaction.
    def transactions(member)
      files = (closed_files(member) - @earlier_files.fetch(member)).map(&:first)
      decoded = @lab.exec(member, @lab.series.program('mariadb-binlog'), '--no-defaults', '--verbose',
                          '--skip-gtid-strict-mode', '--base64-output=decode-rows', *files, chdir: DATA, limit: 120)
      output_of(member, decoded).split(GTID).drop(1).each_slice(3).filter_map do |domain, number, events|
        rows = events.lines.grep(/\A### /).slice_before(TABLE).map(&:join)
        # A sequence only advances, so an applier that another has overtaken logs nothing for it.
        changes = rows.grep_v(/`applier_numbers`$/).join
        next [Integer(number), changes] if domain == REPLICATED_DOMAIN

        # The writer logs the sequence of an aborted statement locally. Nothing else may stay on one member.
        is_sequence_only = rows.any? && changes.empty?
        @local_writes << "#{member} has logged a local write: #{events[0, 2000].inspect}" unless is_sequence_only
        nil
      end
    end
  end
end
