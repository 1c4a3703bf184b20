# frozen_string_literal: true

require 'set'

module Appliers
  # Compares the members after the load has stopped. Each check raises Lab::Error for the first difference.
  class Comparison
    DATA = '/var/vcap/store/mariadb/data'
    TABLE = /`\w+`\.`\w+`$/
    GTID = /\tGTID \d+-\d+-(\d+)/

    # The number of transactions whose binlog events were equal on several members.
    attr_reader :logged

    def initialize(lab) = (@lab, @logged, @compared = lab, 0, Set.new)

    def call(ledger)
      compare_tables
      @lab.members.each do |member|
        lost = ledger - sql(member, 'SELECT id FROM ledger').split
        raise Lab::Error, "#{member} lacks #{lost.size} acknowledged rows" if lost.any?
      end
      compare_binlogs
    end

    private

    def sql(member, statement)
      result = @lab.sql(member, "SET wsrep_sync_wait = 15; USE shop; #{statement}", limit: 120)
      result.ok? ? result.out : raise(Lab::Error, "#{member}: #{statement}: #{result}")
    end

    def compare_tables
      contents = @lab.members.to_h do |member|
        tables = sql(member, "SHOW FULL TABLES WHERE table_type <> 'VIEW'").lines.map { |line| line.split.first }
        dump = tables.map { |name| "SHOW CREATE TABLE #{name}; SELECT '#{name}', t.* FROM #{name} t;" }.join
        [member, sql(member, dump).lines.tally.to_a]
      end
      (first, expected), *others = contents.to_a
      others.each do |member, found|
        next if found.sort == expected.sort

        raise Lab::Error, "only #{first} has #{(expected - found).first(5)}, " \
                          "and only #{member} has #{(found - expected).first(5)}"
      end
    end

    # A log that begins with an SST lacks the earlier transactions, but none may have a gap, a duplicate or other rows.
    def compare_binlogs
      logs = @lab.members.to_h { |member| [member, take_binlog(member)] }
      logs.each do |member, transactions|
        gap = transactions.map(&:first).each_cons(2).find { |before, after| after != before + 1 }
        raise Lab::Error, "the binary log of #{member} continues after GTID #{gap.first} with #{gap.last}" if gap
      end
      ends = logs.transform_values { |transactions| transactions.last&.first }.compact
      raise Lab::Error, "the binary logs end at different GTIDs: #{ends}" if ends.values.uniq.size > 1

      logs.values.flatten(1).group_by(&:first).each do |number, copies|
        raise Lab::Error, "the binary logs differ at GTID #{number}: #{copies.map(&:last)}" if copies.uniq.size > 1

        @logged += 1 if copies.size > 1
      end
    end

    # Returns the GTID's sequence number and the changed rows of each transaction since the last call.
    def take_binlog(member)
      files = sql(member, 'FLUSH LOCAL BINARY LOGS; SHOW BINARY LOGS').lines.map { |line| line.split.first }[..-2]
      fresh = files.select { |name| @compared.add?([member, name, checksum(member, name)]) }
      decode(member, fresh).split(GTID).drop(1).each_slice(2).map do |number, events|
        rows = events.lines.grep(/\A### /).slice_before(TABLE).map(&:join)
        # A sequence only advances, so an applier that another has overtaken logs nothing for it.
        [Integer(number), rows.grep_v(/`numbers`$/).join]
      end
    end

    # An SST starts new files, which can reuse the names.
    def checksum(member, name) = @lab.exec(member, 'cksum', "#{DATA}/#{name}").out

    def decode(member, files)
      result = @lab.exec(member, '/usr/bin/mariadb-binlog', '--no-defaults', '--verbose', '--skip-gtid-strict-mode',
                         '--base64-output=decode-rows', *files, chdir: DATA, limit: 120)
      result.ok? ? result.out.b : raise(Lab::Error, "#{member}: cannot read #{files.join(', ')}: #{result.err}")
    end
  end
end
