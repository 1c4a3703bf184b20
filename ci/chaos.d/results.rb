# frozen_string_literal: true

require 'fileutils'
require 'json'

module Chaos
  # Stores one JSON line per run, and summarizes them as Markdown tables.
  class Results
    FILE = File.join(Lab::RELEASE, 'target', 'chaos', 'results.jsonl')

    def self.add(record)
      FileUtils.mkdir_p(File.dirname(FILE))
      File.open(FILE, 'a') { |f| f.puts(JSON.dump(record)) }
    end

    def self.all = File.exist?(FILE) ? File.readlines(FILE).map { |l| JSON.parse(l) } : []

    def initialize(records = self.class.all) = @records = records

    def to_s
      <<~TEXT
        | | |
        |---|---|
        | schedules | #{@records.size}, of #{@records.map { |r| r['seed'] }.uniq.size} seeds |
        | faults injected | #{sum('faults', &:size)} |
        | writes acknowledged | #{sum('acknowledged')} |
        | transfers acknowledged | #{sum('transfers')} |
        | reads compared | #{sum('reads')} |
        | read-your-writes checks after a proxy reconnect | #{sum('reconnect_reads', &:to_i)} |
        | transactions checked, with `--transactions` | #{sum('transactions', &:to_i)} |
        | changes of writer among them | #{sum('writer_changes', &:to_i)} |
        | positions compared | #{sum('positions', &:to_i)} |
        | acknowledged writes lost, including accepted losses | #{sum('lost')} |
        | schedules that needed an operator | #{@records.count { |r| r['operator'].any? }} |
        | schedules in which a member missed a vote | #{@records.count { |r| r['missed_vote'] }} |
        | schedules that failed | #{@records.count { |r| r['failures'].any? }} |

        | time from repair until all members are Synced | schedules | median | p90 | max |
        |---|---|---|---|---|
        #{recovery_times.map { |kind, seconds| recovery_row(kind, seconds) }.join("\n")}

        | operation | outcome | schedules | median | longest outage |
        |---|---|---|---|---|
        #{operations.map { |(kind, outcome), runs| operation_row(kind, outcome, runs) }.join("\n")}

        | fault | injected | in schedules that failed |
        |---|---|---|
        #{faults.map { |name, (n, failed)| "| #{name} | #{n} | #{failed} |" }.join("\n")}
      TEXT
    end

    private

    def sum(field, &size) = @records.sum { |r| size ? size.call(r[field]) : r[field] }

    def recovery_times
      by_method = @records.select { |record| record['seconds'] }.group_by { |record| record['recovery'] }
      times = by_method.transform_values { |records| records.map { |record| record['seconds'] }.sort }
      times.sort_by { |_, seconds| -seconds.size }
    end

    def percentile(sorted, part) = sorted[[(sorted.size * part).ceil - 1, 0].max]

    def recovery_row(kind, seconds)
      percentiles = [0.5, 0.9, 1.0].map { |part| format('%.1f s', percentile(seconds, part)) }
      "| #{kind} | #{seconds.size} | #{percentiles.join(' | ')} |"
    end

    def operations = @records.filter_map { |r| r['operation'] }.group_by { |o| o.values_at('kind', 'outcome') }.sort

    def operation_row(kind, outcome, runs)
      median = percentile(runs.map { |run| run['seconds'].to_i }.sort, 0.5)
      longest_downtime = runs.map { |run| run['downtime'] }.max
      "| #{kind} | #{outcome} | #{runs.size} | #{median} s | #{longest_downtime} s |"
    end

    def faults
      outcomes = @records.flat_map { |record| record['faults'].map { |fault| [fault, record['failures'].any?] } }
      outcomes.group_by(&:first).transform_values { |of_fault| [of_fault.size, of_fault.count(&:last)] }.sort
    end
  end
end
