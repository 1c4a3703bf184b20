# frozen_string_literal: true

require 'tsort'

module Chaos
  # One attempt at a transaction. `began` and `ended` are on one monotonic clock. `outcome` is :committed, :aborted or
  # :unknown. `reads` maps keys to the lists that were read, and `appends` maps other keys to the appended element.
  Transaction = Struct.new(:id, :began, :ended, :outcome, :member, :reads, :appends, keyword_init: true)

  # Finds what one server at SERIALIZABLE cannot show in a list-append history. Elements are unique, so each key's final
  # list gives the order of its writes, and each read must be a prefix of it.
  class HistoryCheck
    def initialize(history, final_lists)
      @history, @final = history, Hash.new([]).merge(final_lists)
      @appender = history.flat_map { |t| t.appends.map { |write| [write, t] } }.to_h
      @position = final_lists
        .flat_map { |key, list| list.each_with_index.map { |element, at| [[key, element], at] } }.to_h
    end

    # Returns the anomalies by name, each with a list of examples.
    def anomalies
      @found = Hash.new { |all, name| all[name] = [] }
      check_writes
      reads = check_reads
      check_cycles(reads)
      @found
    end

    private

    def committed = @history.select { |t| t.outcome == :committed }
    def appender_at(key, at) = @appender[[key, @final[key][at]]]

    def check_writes
      @final.each do |key, list|
        @found['duplicate write'] << "key #{key}" if list.uniq.size < list.size
        aborted = list.select { |element| [nil, :aborted].include?(@appender[[key, element]]&.outcome) }
        aborted.each { |element| @found['aborted write'] << "#{element} in key #{key}" }
      end
      @history.each do |t|
        missing = t.appends.reject { |key, element| @position.key?([key, element]) }
        @found['lost write'] << "#{t.id} on #{t.member}" if t.outcome == :committed && missing.any?
        @found['partial commit'] << "#{t.id} on #{t.member}" if missing.size.between?(1, t.appends.size - 1)
      end
    end

    # Returns [transaction, key, length] for each read that is a prefix of the final list.
    def check_reads
      committed.flat_map do |t|
        t.reads.filter_map do |key, list|
          unless @final[key].first(list.size) == list
            has_unknown_element = list.any? { |element| !@position.key?([key, element]) }
            @found[has_unknown_element ? 'aborted read' : 'incompatible order'] << "#{t.id} on #{t.member}, key #{key}"
            next
          end
          unseen = (list.size...@final[key].size).filter_map { |at| appender_at(key, at) }
          missed = unseen.find { |appender| appender.outcome == :committed && appender.ended < t.began }
          @found['stale read'] << "#{t.id} on #{t.member} missed #{missed.id} on #{missed.member}" if missed
          [t, key, list.size]
        end
      end
    end

    # A transaction must follow those whose writes it read or overwrote, and precede the one that overwrote what it
    # read.
    def check_cycles(reads)
      edges = @final.flat_map do |key, list|
        (1...list.size).map { |at| [appender_at(key, at - 1), appender_at(key, at)] }
      end
      edges += reads.flat_map do |reader, key, length|
        last_seen = appender_at(key, length - 1) if length.positive?
        [[last_seen, reader], [reader, appender_at(key, length)]]
      end
      edges_by_start = edges.select(&:all?).group_by { |before, _| before.id }
      later = edges_by_start.transform_values { |pairs| pairs.map { |_, after| after.id } }
      # TSort recurses along the dependencies. In this order, it has already seen most successors of a transaction.
      ids = @history.sort_by(&:began).reverse.map(&:id)
      each_later = ->(id, &block) { later.fetch(id, []).each(&block) }
      components = TSort.strongly_connected_components(ids.method(:each), each_later)
      components.each { |cycle| @found['cycle'] << cycle.first(6).join(', ') if cycle.size > 1 }
    end
  end
end
