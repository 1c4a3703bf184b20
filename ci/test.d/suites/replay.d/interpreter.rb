# frozen_string_literal: true

require_relative 'statement'
require_relative 'test_file'

module Replay
  # Runs one of MariaDB's tests, and passes its SQL to a player.
  #
  # It ignores the expected results and errors, runs no shell or Perl code, restarts no server, and leaves out what a
  # test sends to a replica. A statement that the test sends in the background runs when the test collects its answer.
  class Interpreter
    # Included files that check for features, wait for a state, restart servers or set up replication.
    IGNORED_FILES = /\A(have_|not_|no_|wait_|restart|start_mysqld|shutdown|kill|expect_crash|count_sessions|
                      search_pattern|show_binlog|show_events|.*_charset|.*purge|master-slave|\w*_slave\w*\.inc|sync_|
                      diff_|assert|
                      rpl_(init|end|sync|reset|connect|change|restart|start|stop|gen|reconnect|for_each|diff))/x
    MAX_ITERATIONS = 20
    MAX_DEPTH = 12

    # `suite` is the directory of the tests. `deadline` is the Time after which no statement starts.
    def initialize(player, suite:, scratch_dir:, deadline:)
      @player, @suite, @scratch_dir, @deadline = player, suite, scratch_dir, deadline
      @session, @sent, @paths = 'default', {}, []
      @variables = { 'MYSQL_TEST_DIR' => suite, 'MYSQLTEST_VARDIR' => scratch_dir,
                     'MYSQL_TMP_DIR' => "#{scratch_dir}/tmp", 'MTR_COMBINATION_TIMESTAMP' => '1' }
    end

    # Returns whether the test reached its end before the deadline.
    def call(path) = catch(:deadline) { run_file(path) || true }

    private

    def run_file(path)
      @paths.push(path)
      run(TestFile.parse(File.binread(path))) if @paths.size <= MAX_DEPTH
      @paths.pop
    end

    def run(commands)
      commands.each do |command|
        name, argument, body = *command
        case name
        when 'if' then run(body) if true?(argument)
        when 'while' then MAX_ITERATIONS.times { true?(argument) ? run(body) : break }
        when 'let' then argument.match(/\A\$?(\w+)\s*=(.*)/m) { |it| @variables[it[1]] = evaluate(it[2]) }
        when 'inc', 'dec' then add(argument[/\w+/], name == 'inc' ? 1 : -1)
        when /\Aquery/ then play(argument)
        when /\Aeval/ then play(expand(argument))
        when 'send' then @sent[@session] = argument
        when 'send_eval' then @sent[@session] = expand(argument)
        when 'reap' then play(@sent.delete(@session).to_s)
        when 'connect' then @player.close(@session = session_name(argument))
        when 'connection' then @session = session_name(argument)
        when 'disconnect', 'dirty_close' then @player.close(session_name(argument))
        when 'change_user', 'reset_connection' then @player.close(@session)
        when 'sync_slave_with_master' then @session = 'slave'
        when 'write_file', 'append_file' then write_file(argument, body, name == 'write_file' ? 'wb' : 'ab')
        when 'source' then include_file(expand(argument).delete(%(;"')).strip)
        end
      end
    end

    # The player gives the session `admin` all privileges.
    def session_name(argument) = expand(argument)[/\w+/].to_s.sub(/\Aadmin\z/, 'not-admin')
    def expand(text) = text.gsub(/\\[$\\"]|\$\w+/) { |word| word[0] == '$' ? @variables[word[1..]].to_s.b : word[1] }
    def add(variable, number) = @variables[variable] = (@variables[variable].to_i + number).to_s

    # Returns the statement's first result, or nil.
    def play(text)
      throw :deadline, false if Time.now > @deadline
      statement = Statement.new(text)
      return if !statement.playable? || @session.match?(/slave|server_[2-9]/)

      outcome = @player.play(@session, statement.adapt(@suite))
      @variables['mysql_errno'] = outcome.error.to_s
      outcome.first_result
    end

    def evaluate(expression)
      case expression.strip
      when /\A`(.*)`\z/m then play(expand(Regexp.last_match(1)))&.first.to_a.map { |it| it.to_s.b }.join("\t")
      when /\Aquery_get_value\s*\(\s*"?(.*?)"?\s*,\s*([^,]+?)\s*,\s*(\d+)\s*\)\z/m
        query, column, row = Regexp.last_match.captures
        result = play(expand(query)) or return ''
        result.fields.zip(result.to_a[row.to_i - 1].to_a).to_h[column].to_s.b
      else expand(expression.strip)
      end
    end

    def true?(condition)
      return !true?(condition.sub('!', '')) if condition.lstrip.start_with?('!')

      comparison = condition.match(/\A\s*(\$\w+)\s*(==|!=|<=|>=|<|>)\s*['"]?(.*?)['"]?\s*\z/m)
      return !evaluate(condition).match?(/\A\s*(0|\z)/) unless comparison

      left, right = comparison.values_at(1, 3).map { |it| evaluate(it) }
      comparison[2].match?(/[<>]/) ? left.to_i.send(comparison[2], right.to_i) : left.send(comparison[2], right)
    end

    def write_file(argument, text, mode)
      path = File.expand_path(expand(argument).split.first.to_s)
      File.write(path, text, mode: mode) if File.dirname(path) == "#{@scratch_dir}/tmp"
    end

    def include_file(name)
      @session = 'slave' if name.include?('sync_slave')
      return if File.basename(name).match?(IGNORED_FILES)

      directories = [File.dirname(@paths.last), File.dirname(@paths.last, 2), @suite]
      path = directories.map { |directory| File.expand_path(name, directory) }.find { |it| File.file?(it) }
      run_file(path) if path
    end
  end
end
