# frozen_string_literal: true

require_relative 'case'
require_relative 'step'

module Statements
  # Shortens a Case for as long as it keeps its symptom, or until the time is up.
  #
  # An attempt that removes a member costs a restart, and any other costs little. So the boldest attempts come first.
  class Reducer
    NAME = /\b(?:[tsvgpfkeur]\d+|db\d|vault|dev|runner|prepared)\b|`[^`]+`/

    def initialize(player, found, seconds:) = (@player, @best, @deadline = player, found, Time.now + seconds)

    def call
      keep_related_steps
      drop_steps
      simplify_steps
      drop_steps
      @best
    end

    private

    def steps = @best.steps

    # Tries the last few steps, with the earlier ones that define a name in them.
    def keep_related_steps
      [1, 2, 3, 5, 8].take_while { |count| count < steps.size }.any? do |count|
        names = steps.last(count).flat_map { |step| [step.session, *step.text.scan(NAME)] }
        related = steps[...-count].reverse.select do |step|
          own = step.text.scan(NAME)
          names |= own if step.text.match?(/\A(CREATE|INSERT|PREPARE|GRANT)/) && names.include?(own.first)
        end
        attempt(related.reverse + steps.last(count))
      end
    end

    def drop_steps
      size = steps.size
      until size == 1
        size = (size + 1) / 2
        (steps.size - 1 - size).step(0, -size) { |start| attempt(steps.take(start) + steps.drop(start + size)) }
      end
    end

    def simplify_steps
      (steps.size - 1).downto(0) do |index|
        step = steps[index] or next
        replace(index, Step.new(step.session, step.direct)) if step.direct
        nil while steps[index]&.without_one_clause&.any? { |shorter| replace(index, shorter) }
      end
    end

    def replace(index, step) = attempt(steps.dup.tap { |it| it[index] = step })

    # Returns whether the steps show the symptom, and keeps them if so.
    def attempt(candidate)
      @rejected ||= {}
      lines = candidate.map(&:to_s)
      return false if Time.now > @deadline || @rejected[lines] || Step.overlap?(candidate)

      finding = @player.play_script(candidate)
      found = finding && Case.new(@best.seed, @player.steps, finding)
      is_kept = found&.symptom == @best.symptom
      is_kept ? @best = found : @rejected[lines] = true
      is_kept
    end
  end
end
