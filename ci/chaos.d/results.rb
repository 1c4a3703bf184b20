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
        | schedules that failed | #{@records.count { |r| r['failures'].any? }} |

        | time from repair until all members are Synced | schedules | median | p90 | max |
        |---|---|---|---|---|
        #{recovery_times.map { |kind, seconds| "| #{kind} | #{seconds.size} | #{[0.5, 0.9, 1.0].map { |p| format('%.1f s', percentile(seconds, p)) }.join(' | ')} |" }.join("\n")}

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

    def recovery_times = @records.select { |r| r['seconds'] }.group_by { |r| r['recovery'] }.transform_values { |rs| rs.map { |r| r['seconds'] }.sort }.sort_by { |_, s| -s.size }
    def percentile(sorted, part) = sorted[[(sorted.size * part).ceil - 1, 0].max]

    def operations = @records.filter_map { |r| r['operation'] }.group_by { |o| o.values_at('kind', 'outcome') }.sort

    def operation_row(kind, outcome, runs)
      "| #{kind} | #{outcome} | #{runs.size} | #{percentile(runs.map { |o| o['seconds'].to_i }.sort, 0.5)} s | #{runs.map { |o| o['downtime'] }.max} s |"
    end

    def faults
      @records.flat_map { |r| r['faults'].map { |f| [f, r['failures'].any?] } }.group_by(&:first).transform_values { |fs| [fs.size, fs.count(&:last)] }.sort
    end
  end
end
