# frozen_string_literal: true

module Statements
  module Grammar
    # Random choices, from `@random`. The results have the marks that Step describes.
    module Choices
      private

      def chance?(percent) = @random.rand(100) < percent
      def number(range) = @random.rand(range)
      def pick(*choices) = choices.flatten.sample(random: @random)
      def several(choices, count) = choices.sample(number(count), random: @random)

      # Returns a key of `weights`.
      def weighted(weights) = pick(weights.flat_map { |key, weight| [key] * weight })

      # Returns one of the clauses, or nothing.
      def maybe(percent, *clauses) = chance?(percent) ? "⟦#{pick(clauses)}⟧" : ''

      def list(items) = items.one? ? items.first : items.map { |item| "⟦#{item}⟧" }.join('¦')
      def list_of(count, &) = list(Array.new(number(count), &).uniq)
      def literal(value) = "‹#{value}›"
    end
  end
end
