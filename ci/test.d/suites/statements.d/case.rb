# frozen_string_literal: true

module Statements
  # A Finding, and the steps that lead to it.
  Case = Struct.new(:seed, :steps, :finding) do
    # What stays the same while a case is reduced: the kind, the error numbers, and the type of the object that differs.
    def symptom
      detail = finding.detail
      [finding.kind, *detail[/\A[A-Z]+(?= )/], *detail.scan(/^\w+: (?:OK\b|error \d+|got signal \d+|missing)/)]
    end

    # Cases with the same key count as one.
    def key = [*symptom, steps.last.topic]

    # The format of a reduced case, with the finding as comments.
    def to_s
      detail = finding.detail.lines(chomp: true).first(6).map { |line| "# #{line[0, 300]}" }
      ["== seed #{seed}, #{finding.kind}: #{Replay::Finding::KINDS.fetch(finding.kind)}", *steps, *detail].join("\n")
    end
  end
end
