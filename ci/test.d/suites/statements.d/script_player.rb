# frozen_string_literal: true

require_relative '../replay.d/player'

module Statements
  # A Player for short scripts, which end at their first finding.
  #
  # The writer gets each statement first. If the cluster refuses it, the plain server does not get it. The usual
  # comparison then shows whether the refusal has changed anything, and the script can continue.
  class ScriptPlayer < Replay::Player
    # The errors with which a cluster refuses a statement, and what tells them from the same errors of one server.
    # Only a cluster returns 4165, so any message counts. A session's character set can make it unreadable.
    REFUSALS = { 4165 => '', 1235 => 'Galera', 1148 => 'streaming replication' }.freeze
    # A wrong, old-style or expired password, an account for another user of the system, and a locked account.
    DENIED_LOGINS = [1045, 1275, 1698, 1820, 1862, 4151].freeze

    # The script's steps so far, and the writer's Outcome for each.
    attr_reader :steps, :outcomes

    def self.refusal?(outcome) = REFUSALS.key?(outcome.error) && outcome.message.include?(REFUSALS[outcome.error])

    def finding = findings.find(&:about_members?) || findings.first
    def definitions = @contents[:plain].definitions

    def reset
      @steps, @outcomes = [], []
      @sessions.each_key { |name| close(name) }
      is_usable = !%w[crash hang removed member_gtids].include?(@findings&.last&.kind) && @servers.synchronize
      is_usable ? empty : restart
      super
    end

    # Plays the steps on empty servers, and returns the first Finding.
    def play_script(steps)
      reset
      steps.each { |step| finding ? break : play_step(step) }
      finding
    end

    # Returns whether the statement succeeded.
    def play_step(step)
      session, statement = log_in(step.session), Replay::Statement.new(step.text)
      writer = session ? Replay::Outcome.of(session.writer, statement.text) : Replay::Outcome.new(1045, 'no login', [])
      @steps << step
      @outcomes << writer
      return false unless session

      note_context(session, statement)
      plain = ScriptPlayer.refusal?(writer) ? skip_refused(session, writer) : play_plain(session, step.text)
      catch(:restarted) do
        compare(session, statement, plain, writer)
        compare_gtids
      end
      !writer.failed?
    end

    private

    # A replica would skip or repeat a transaction after a switchover.
    def compare_gtids
      return unless @servers.synchronize

      gtids = @servers.members.map { |member| member.query('SELECT WSREP_LAST_SEEN_GTID()').dig(0, 0) }
      report('member_gtids', "writer: #{gtids.first}\nstandby: #{gtids.last}") if gtids.uniq.size > 1
    end

    def empty
      @servers.empty
    rescue Mysql2::Error
      restart
    end

    # Returns nil if the script has locked the account, or given it a password.
    def log_in(name)
      connect(name)
    rescue Mysql2::Error => e
      raise unless DENIED_LOGINS.include?(e.error_number)
    end

    # A server without Galera cannot set the variables of streaming replication.
    def play_plain(session, text)
      Replay::Outcome.of(session.plain, text.gsub(/wsrep_trx_fragment_\w+ = [\w']+/, 'wsrep_retry_autocommit = 1'))
    end

    # Whether DDL commits the open transaction before it is refused is left open.
    def skip_refused(session, refusal)
      [session.plain, session.writer].each { |client| Replay::Outcome.of(client, 'COMMIT') }
      refusal
    end

    # The script ends here, and `reset` restarts the servers only if it must.
    def restart_and_continue = throw(:restarted)
  end
end
