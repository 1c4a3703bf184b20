# frozen_string_literal: true

require_relative '../replay.d/known_differences'
require_relative 'generator'
require_relative 'reducer'
require_relative 'script_player'

module Statements
  # Plays the scripts of some seeds, and reduces what they find.
  class Run
    SECONDS_PER_REDUCTION = 30

    # `counts` has the numbers of scripts and statements. `refusals` has the steps that each message refused.
    attr_reader :counts, :refusals

    def initialize(servers)
      @player, @variables = ScriptPlayer.new(servers), SessionVariables.new(servers.plain)
      @counts, @known, @refusals, @cases = Hash.new(0), Hash.new(0), Hash.new { |all, key| all[key] = [] }, []
    end

    def play(seed)
      @player.reset
      Generator.new(seed, @variables, @player).call
      count_outcomes
      yield @player.steps.zip(@player.outcomes) if block_given?
      keep(Case.new(seed, @player.steps, @player.finding)) if @player.finding
    end

    # Yields and returns one reduced Case for each finding that fails the run. Those about members come first. The cases
    # that remain after `seconds` are not reduced.
    def failures(seconds:)
      deadline, reduced = Time.now + seconds, {}
      distinct = distinct_cases
      distinct.each_with_index do |found, index|
        share = 2 * (deadline - Time.now) / (distinct.size - index + 1)
        found = Reducer.new(@player, found, seconds: share.clamp(..SECONDS_PER_REDUCTION)).call
        next if reduced.key?(found.key) || explain(found.finding)

        reduced[found.key] = found
        yield found if block_given?
      end
      reduced.values
    end

    def summary
      refused = refusals.sort.map { |message, steps| "refused #{steps.size} times: #{message}" }
      known = @known.sort.map { |name, count| "known: #{name}, #{count} times" }
      total = "#{Replay::Servers.build}: #{counts[:scripts]} scripts, #{counts[:statements]} statements, of which " \
              "#{counts[:succeeded]} succeeded and #{refusals.values.sum(&:size)} were refused"
      [*refused, *known, total].join("\n")
    end

    private

    def count_outcomes
      counts[:scripts] += 1
      @player.steps.zip(@player.outcomes) do |step, outcome|
        counts[:statements] += 1
        counts[:succeeded] += 1 unless outcome.failed?
        refusals[without_names(outcome.message)] << step if ScriptPlayer.refusal?(outcome)
      end
    end

    def without_names(message)
      message.dup.force_encoding('UTF-8').scrub.gsub(/#{Reducer::NAME}|'[^' ]+'|\b(c\d+|id|test)\b/, '_')
    end

    # A difference from the plain server can come from a random value. It counts only if a second run repeats it.
    def keep(found)
      return if explain(found.finding)

      is_certain = found.finding.about_members? || @player.play_script(found.steps)&.detail == found.finding.detail
      @cases << found if is_certain
    end

    # Counts and returns the KnownDifference that explains the finding. Nothing excuses a difference between members.
    def explain(finding)
      return if finding.about_members?

      Replay::KnownDifference.find(finding, Replay::Servers.build)&.tap { |known| @known[known.name] += 1 }
    end

    def distinct_cases
      shortest = @cases.group_by(&:key).values.map { |alike| alike.min_by { |it| it.steps.size } }
      shortest.partition { |it| it.finding.about_members? }.flatten(1)
    end
  end
end
