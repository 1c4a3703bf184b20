# frozen_string_literal: true

require 'strscan'

module Replay
  # Parses the language of MariaDB's test driver into a tree of commands.
  module TestFile
    # `name` is `query` for SQL. `body` holds the commands of an `if` or `while`, or the text of a `write_file`.
    Command = Struct.new(:name, :argument, :body)

    NAMES = %w[
      append_file cat_file change_user character_set chmod connect connection copy_file dec delimiter die diff_files
      dirty_close (?:dis|en)able_\w+ disconnect echo end_timer error evalp? exec(?:_in_background|w)? exit file_exists
      horizontal_results inc let list_files\w* lowercase_result mkdir move_file perl ping query\w* real_sleep reap
      remove_file\w* replace_(?:column|regex|result) require reset_connection result\w* rmdir save_master_pos send\w*
      shutdown_server skip sleep sorted_result source start_timer sync_\w+ system vertical_results write_file write_line
    ].freeze
    COMMAND = /\A(#{NAMES.join('|')})\b\s*(.*)/mi
    BLOCK_START = /(?:--\s*)?(if|while)\s*\(((?:`[^`]*+`|[^{`;])*?)\)\s*(?:#.*\s*)*(?:--\s*)?\{/i
    QUOTED = /'(?:\\.|[^'\\])*+'|"(?:\\.|[^"\\])*+"|`[^`]*+`/m

    def self.parse(source)
      scanner, delimiter, blocks = StringScanner.new(source.b), ';', [[]]
      until scanner.skip(/(?:\s+|#.*)*+/) && scanner.eos?
        if scanner.skip(/(?:--\s*)?\}/)
          blocks.pop if blocks.size > 1
        elsif scanner.scan(BLOCK_START)
          blocks.last << Command.new(scanner[1].downcase, scanner[2], [])
          blocks << blocks.last.last.body
        else
          blocks.last << (command = read_command(scanner, delimiter))
          delimiter = command.argument if command.name == 'delimiter' && !command.argument.empty?
        end
      end
      blocks.first
    end

    # A command that starts with two dashes ends with its line, and is a comment if its name is unknown.
    def self.read_command(scanner, delimiter)
      line = scanner.scan(/--[ \t]*(.*)/) && scanner[1].strip
      text = line || read_until(scanner, delimiter)
      name, argument = text.match(COMMAND)&.captures || [line ? 'echo' : 'query', text]
      command = Command.new(name.downcase, argument.strip)
      command.body = read_here_document(scanner, command) if %w[perl write_file append_file].include?(command.name)
      command
    end

    def self.read_until(scanner, delimiter)
      start, ending = scanner.pos, Regexp.new(Regexp.escape(delimiter))
      unquoted = /[^'"`#{Regexp.escape(delimiter[0])}]+/
      scanner.skip(unquoted) || scanner.skip(QUOTED) || scanner.getch until scanner.eos? || scanner.match?(ending)
      scanner.string[start...scanner.pos].strip.tap { scanner.skip(ending) }
    end

    def self.read_here_document(scanner, command)
      ending = command.argument.split[command.name == 'perl' ? 0 : 1] || 'EOF'
      scanner.scan_until(/^#{Regexp.escape(ending)}/n).to_s.delete_suffix(ending).sub(/\A.*\n/, '')
    end
    private_class_method :read_command, :read_until, :read_here_document
  end
end
