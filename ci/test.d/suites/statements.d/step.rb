# frozen_string_literal: true

module Statements
  # One statement of a script, and the name of the session that sends it.
  #
  # `source` is SQL with marks: ⟦ and ⟧ enclose an optional clause, ¦ separates the items of a list, and ‹ and › enclose
  # a literal that may become a parameter. If the step runs a statement indirectly, as EXECUTE and CALL do, `direct` is
  # the source of that statement.
  Step = Struct.new(:session, :source, :direct)

  class Step
    CLAUSE = /(?<clause>⟦(?:[^⟦⟧]|\g<clause>)*⟧)/
    LITERAL = /‹(.*?)›/
    # The statements that take locks, and those that release them.
    LOCKING = /\A(LOCK TABLES|BEGIN\z|SET autocommit = 0)/
    RELEASING = /\A(UNLOCK TABLES|COMMIT|ROLLBACK|SET autocommit = 1)\z/

    # Whether a session sends more than an INSERT while another may hold locks. One thread plays all sessions, so that
    # statement could wait forever.
    def self.overlap?(steps)
      holders = []
      steps.any? do |step|
        holders |= [step.session] if step.text.match?(LOCKING)
        holders -= [step.session] if step.text.match?(RELEASING)
        (holders - [step.session]).any? && !step.text.start_with?('INSERT')
      end
    end

    def text = source.delete('⟦⟧‹›').gsub('¦', ', ').squeeze(' ').gsub(/ (?=[,)])/, '').strip

    # The step as a line of a reduced case.
    def to_s = session == 'default' ? text : "#{session}> #{text}"

    # The first words of the statement that the step runs, such as "ALTER TABLE".
    def topic
      words = (direct || source).gsub(CLAUSE, '').scan(/\b[A-Z]{2,}\b/)
      words.first(%w[CREATE ALTER DROP RENAME SET].include?(words.first) ? 2 : 1).join(' ')
    end

    # Returns the steps that lack one optional clause, the longest clause first.
    def without_one_clause
      starts = (0...source.size).select { |index| source[index] == '⟦' }
      shorter = starts.map do |start|
        before, after = source[...start], source[start..].sub(CLAUSE, '')
        after.start_with?('¦') ? before + after[1..] : before.chomp('¦') + after
      end
      shorter.uniq.sort_by(&:size).map { |it| Step.new(session, it, direct) }
    end
  end
end
