# frozen_string_literal: true

require_relative '../lab.d/stalls'
require_relative 'cluster'

module Bench
  # Measures the longest gap between a proxy client's acknowledged writes during an event, including the member's
  # return.
  class Pauses
    EVENTS = { 'restart' => 'Rolling restart of all members',
               'crash-other' => 'Crash of a non-writer', 'crash-writer' => 'Crash of the writer',
               'power-other' => 'Power loss of a non-writer', 'power-writer' => 'Power loss of the writer',
               'replace' => 'Replacement of a non-writer, with an SST' }.freeze
    STALLS = { 'table-lock' => 'Table lock on a standby', 'read-lock' => 'Global read lock on the writer',
               'import' => 'Import deadlock on the writer', 'hung-disk' => 'Hung disk on the writer',
               'full-disk' => 'Full disk on a standby',
               'rollback' => 'Crash of a standby in a large transaction',
               'mtu' => 'A standby drops large packets' }.freeze
    # The events that depend on the suspect timeout. By default, the fast profile runs only these.
    POWER_EVENTS = %w[power-other power-writer].freeze
    # Seconds that a measurement continues after all members are Synced, to include the proxy's reaction.
    TAIL_SECONDS = 1

    def initialize(lab, columns: Cluster::PROFILES.keys, events: nil, runs: 7, **)
      @lab, @columns, @events, @runs = lab, columns, events, runs
    end

    def run
      puts "Longest write pause in seconds: median (maximum) of #{@runs} runs"
      results = @columns.to_h { |column| [column, measure_column(column)] }
      rows = EVENTS.merge(STALLS).slice(*results.values.flat_map(&:keys)).map do |event, title|
        [title,
         *@columns.map { |column| format_cell(event, results[column][event], baseline_for(results, column, event)) }]
      end
      Bench.print_table(['Event', *@columns], rows)
    end

    private

    # A stall is compared with the loss of a VM, because Galera alone would never end it.
    def baseline_for(results, column, event)
      return results.dig(column, 'power-other') if STALLS.key?(event)

      results.dig('baseline', event) unless column == 'baseline'
    end

    # Returns the LedgerWriter::Stats of all runs, by event.
    def measure_column(column)
      events = @events || (column == 'fast' ? POWER_EVENTS : EVENTS.keys)
      Cluster.deploy(@lab, column) do |cluster|
        cluster.with_client do |client|
          events.to_h { |event| [event, measure_event(cluster, client, event, "#{column} #{event}")] }
        end
      end
    end

    def measure_event(cluster, client, event, label)
      runs = Array.new(@runs) do |index|
        started = Bench.now
        stats = client.measure("#{label} #{index + 1}/#{@runs}") do
          cause_event(cluster, client, event, index)
          cluster.wait_until_settled
          sleep TAIL_SECONDS
        end
        puts "    #{stats} (took #{(Bench.now - started).round} s)"
        stats
      end
      puts "  #{label}: #{format_cell(event, runs)}"
      runs
    end

    def cause_event(cluster, client, event, index)
      writer = client.served_by
      other = (cluster.members - [writer]).rotate(index).first
      case event
      when 'restart' then cluster.members.each { |member| @lab.restart(member) }
      when 'crash-other' then cluster.crash(other)
      when 'crash-writer' then cluster.crash(writer)
      when 'power-other' then power_cycle(cluster, client, other)
      when 'power-writer' then power_cycle(cluster, client, writer)
      when 'replace' then @lab.recreate(other, drain: true, lose_disk: true)
      else cause_stall(cluster, client, event, writer, other)
      end
    end

    # Each fault lasts until writes have resumed without the member.
    def cause_stall(cluster, client, event, writer, other)
      stalls = Lab::Stalls.new(@lab)
      without = ->(member) { proc { cluster.wait_until_settled(cluster.members - [member]) && client.wait_for_writes } }
      case event
      when 'table-lock' then stalls.table_lock(other, &without[other])
      when 'read-lock' then stalls.global_read_lock(writer, &without[writer])
      when 'import' then stalls.import_deadlock(writer, &without[writer])
      when 'hung-disk' then stalls.hung_disk(writer, &without[writer])
      when 'full-disk' then stalls.full_disk(other, &without[other])
      when 'mtu' then stalls.small_mtu(other, writer, &without[other])
      when 'rollback'
        stalls.crash_rollback(other) { |write| cluster.wait_until_settled && cluster.sql(write, on: writer) }
      end
    end

    # The VM stays off until writes resume. An earlier boot would reset TCP connections and shorten the pause.
    def power_cycle(cluster, client, member)
      @lab.power_off(member)
      cluster.wait_until_settled(cluster.members - [member])
      client.wait_for_writes
      @lab.power_on(member)
    end

    def format_cell(event, runs, baseline = nil)
      return '' unless runs

      parts = [gaps(runs).to_s]
      parts << format('ratio %.2f', gaps(runs).median / gaps(baseline).median) if baseline
      if event == 'restart'
        parts << "switchovers: #{runs.map { |stats| stats.members.size - 1 }.minmax.uniq.join(' to ')}"
      end
      parts.join(', ')
    end

    def gaps(runs) = Samples.new(runs.map(&:longest_gap))
  end
end
