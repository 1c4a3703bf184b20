# frozen_string_literal: true

module Replay
  # One way in which the cluster did not behave like the plain server.
  #
  # `kind` is one of KINDS. `statements` are those of the transaction up to the one that showed it, and `after_error`
  # tells whether one of them failed inside that transaction. `detail` says what differed. `schema` has the definitions
  # of all objects, with the session's last temporary tables and prepared statements, and the last changes of a
  # database's collation. `settings` has the session's SET statements. `position` counts the statements of the test.
  Finding = Struct.new(:kind, :position, :statements, :after_error, :detail, :schema, :settings, keyword_init: true)

  class Finding
    KINDS = {
      'crash' => 'a member crashes',
      'hang' => 'a member does not answer',
      'removed' => 'a member leaves the cluster',
      'member_rows' => 'the members have different rows',
      'member_definitions' => 'the members have different definitions',
      'error' => 'the client gets another error, or none',
      'member_gtids' => 'the members count GTIDs differently',
      'result' => 'the client gets another result',
      'rows' => 'the cluster stores other rows than one server',
      'definitions' => 'the cluster stores other definitions than one server'
    }.freeze

    # Otherwise it compares the writer with the plain server, and can come from a random value or the time of day.
    def about_members? = !%w[error result rows definitions].include?(kind)

    def to_s
      lines = [*statements.last(4), detail].map { |text| text[0, 700].gsub(/^/, '    ') }
      ["#{kind}: #{KINDS.fetch(kind)}#{', after an error in the transaction' if after_error}", *lines].join("\n")
    end
  end
end
