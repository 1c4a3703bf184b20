# frozen_string_literal: true

require_relative 'contents'
require_relative 'finding'
require_relative 'outcome'
require_relative 'servers'
require_relative 'statement'

module Replay
  # Sends each statement to the plain server and to the writer, and compares their answers. After each transaction, it
  # also compares what the three servers store.
  #
  # A difference that may have changed data would cause others. So the player then empties all servers, and continues
  # with the next statement. MariaDB's tests create new tables every few statements.
  class Player
    # A client of the plain server and one of the writer. `pending` are the statements of the open transaction, and
    # `declarations` those that made a temporary table or a prepared statement.
    Session = Struct.new(:plain, :writer, :settings, :declarations, :pending, :has_error, keyword_init: true)

    # Seconds after which the plain server ends a statement. The cluster then does not get it.
    SLOW_STATEMENT = 3
    CLEAR_WARNINGS = 'SELECT * FROM (SELECT 1) AS any_table'

    attr_reader :findings, :count

    def initialize(servers)
      @servers, @sessions = servers, {}
      attach
      @empty = @contents.transform_values(&:definitions)
    end

    # Empties the servers, and forgets the last test.
    def reset
      @sessions.each_key { |name| close(name) }
      is_empty = @servers.synchronize && @contents.transform_values(&:read_definitions) == @empty
      restart unless is_empty
    rescue Mysql2::Error, Contents::Locked
      restart
    ensure
      @findings, @count, @database_options = [], 0, []
    end

    def close(name) = @sessions.delete(name)&.then { |session| disconnect(session) }

    # Plays a Statement in the named session, and returns the plain server's Outcome. A session that is named after an
    # account, such as `admin`, belongs to that account, and any other to an application.
    def play(name, statement)
      session, started = connect(name), Time.now
      plain = Outcome.of(session.plain, statement.text)
      return plain if skip?(session, statement, plain, Time.now - started)

      @count += 1
      note_context(session, statement)
      catch(:restarted) { compare(session, statement, plain, Outcome.of(session.writer, statement.text)) }
      plain
    end

    private

    # Keeps the statements that a later finding needs for its `schema`.
    def note_context(session, statement)
      session.declarations << statement.text if statement.declaration?
      @database_options << statement.text if statement.database_options?
    end

    def attach = @contents = @servers.all.to_h { |it| [it.name, Contents.new(it).tap(&:read_definitions)] }

    # The sessions keep their settings.
    def restart
      @sessions.each_value { |session| disconnect(session) }
      @servers.restart
      attach
    end

    def disconnect(session)
      [session.plain, session.writer].compact.each(&:close)
      session.plain = session.writer = nil
    end

    def connect(name)
      session = @sessions[name] ||= Session.new(settings: [])
      return session if session.plain

      session.declarations, session.pending, session.has_error = [], [], false
      account = @servers.plain.account?(name) ? name : 'app'
      session.plain, session.writer = [@servers.plain, @servers.writer].map do |server|
        limit = server == @servers.plain ? SLOW_STATEMENT : 0
        setup = ["SET rand_seed1 = 1, rand_seed2 = 2, max_statement_time = #{limit}", 'USE test', *session.settings]
        server.connect(account).tap { |it| setup.each { |text| Outcome.of(it, text) } }
      end
      session
    end

    # Returns whether the cluster must not get the statement, because the plain server could not finish it.
    def skip?(session, statement, plain, seconds)
      # OPTIMIZE TABLE and its like return their errors as rows.
      is_blocked = plain.error == Contents::LOCK_WAIT_TIMEOUT || plain.lines.any?(/\|error\|Lock wait timeout/)
      # Not every statement that times out returns an error.
      is_slow = seconds >= SLOW_STATEMENT
      if plain.disconnected? || (is_slow && (statement.setting? || !read_only?(statement)))
        restart
      elsif is_blocked && !statement.transactional?
        # DDL does not wait for other sessions on a cluster. The plain server has committed before it waited.
        [session.plain, session.writer].product(['COMMIT', CLEAR_WARNINGS]) { |client, text| Outcome.of(client, text) }
      elsif is_slow
        [session.plain, session.writer].each { |client| Outcome.of(client, CLEAR_WARNINGS) }
      else
        return false
      end
      true
    end

    def read_only?(statement) = statement.read_only?(@contents[:plain].function_names)

    def compare(session, statement, plain, writer)
      is_read = read_only?(statement)
      @session, @statements = session, [*session.pending, statement.text]
      session.settings = [*session.settings.last(49), statement.text] if statement.setting? && !plain.failed? && is_read
      check_members(writer) if writer.disconnected?
      return compare_outcomes(statement, plain, writer) if is_read

      is_open = [session.plain, session.writer].map { |it| in_transaction?(it) }.any?
      check_members(writer) unless is_open
      is_compared = !is_open && compare_contents(:standby)
      restart_and_continue if compare_outcomes(statement, plain, writer)
      compare_contents(:plain) if is_compared
      session.pending = is_compared ? [] : @statements.last(200)
      session.has_error = !is_compared && (session.has_error || (is_open && writer.failed?))
    rescue Mysql2::Error => e
      check_members(writer)
      report_and_restart('hang', e.message)
    end

    def in_transaction?(client)
      Outcome.of(client, 'SELECT @@in_transaction LIMIT 1').lines.any? { |line| line.include?('1') }
    end

    # Reports a member that has crashed or left.
    def check_members(writer)
      return if @servers.synchronize && !writer.disconnected?

      # A server takes a moment to log why it stops.
      20.times { @servers.members.any? { |it| it.crashed? || it.inconsistent? } ? break : sleep(0.05) }
      crashed = @servers.members.find(&:crashed?)
      report_and_restart('crash', "#{crashed.name}: #{crashed.error_log[/got signal \d+|Assertion.*/]}") if crashed
      has_left = @servers.members.any?(&:inconsistent?)
      report_and_restart('removed', "writer: #{writer}\nstandby: #{@servers.standby_outcome}") if has_left
      report_and_restart('error', "writer: #{writer}") if writer.disconnected? && @servers.synchronize
      report_and_restart('hang', "writer: #{writer}\nstandby: #{@servers.synchronize_error}")
    end

    # Returns whether the client's answers differ.
    def compare_outcomes(statement, plain, writer)
      if plain.error != writer.error
        report('error', "plain: #{plain}\nwriter: #{writer}")
      elsif plain.lines != writer.lines && !statement.describes_server?
        report('result', describe(plain: plain.lines, writer: writer.lines))
      end
    end

    # Compares the writer with the server named `other`. Returns false if a table lock prevents that. The standby comes
    # first, so the writer's contents need not be read again for the plain server.
    def compare_contents(other)
      is_plain = other == :plain
      contents, prefix = @contents.slice(other, :writer), is_plain ? '' : 'member_'
      unread = is_plain ? [contents[:plain]] : contents.values
      normalize = ->(text) { is_plain ? Replay.mask(text) : text }

      unread.each(&:read_definitions) unless @statements.all? { |text| Statement.new(text).changes_only_rows? }
      detail = find_difference(contents.transform_values(&:definitions)) do |side, name|
        normalize.call(contents[side].definitions.fetch(name, 'missing')).lines(chomp: true)
      end
      report_and_restart("#{prefix}definitions", detail) if detail

      unread.each(&:read_checksums)
      detail = find_difference(contents.transform_values(&:checksums)) do |side, table|
        contents[side].rows(table).map(&normalize).sort
      end
      report_and_restart("#{prefix}rows", detail) if detail
      true
    rescue Contents::Locked
      false
    end

    # `summaries` has a map for each of two servers. Describes the first key whose values differ, and for which the
    # block also returns different lines.
    def find_difference(summaries)
      one, other = summaries.values
      (one.keys | other.keys).reject { |key| one[key] == other[key] }.each do |key|
        lines = summaries.keys.to_h { |side| [side, yield(side, key)] }
        return "#{key}\n#{describe(lines)}" if lines.values.uniq.size > 1
      end
      nil
    end

    # Shows the first lines that only one of two servers has.
    def describe(lines)
      lines.map do |side, own|
        others = lines.except(side).values.first.tally
        surplus = own.reject { |line| (others[line] = others.fetch(line, 0) - 1) >= 0 }
        "#{side}: #{surplus.first(3).map { |line| line[0, 300] }.join(' / ')}"
      end.join("\n")
    end

    def report(kind, detail)
      text = ->(bytes) { bytes.dup.force_encoding('UTF-8').scrub }
      objects = @contents[:writer].definitions.to_a - @empty[:writer].to_a
      declarations = [*@session.declarations.last(10), *@database_options.last(3)]
      schema = [declarations.map { |it| it[0, 500] }, objects].join("\n")
      @findings << Finding.new(kind: kind, position: @count, statements: @statements.map { |it| text[it[0, 2000]] },
                               after_error: @session.has_error, detail: text[detail], schema: text[schema[0, 20_000]],
                               settings: text[@session.settings.join("\n")])
    end

    def report_and_restart(kind, detail) = report(kind, detail).then { restart_and_continue }

    def restart_and_continue
      restart
      throw :restarted
    end
  end
end
