# frozen_string_literal: true

require_relative 'server'

module Replay
  # Reads what one server stores: definitions, accounts and committed rows.
  class Contents
    # A session holds a table lock, so the contents cannot be read now.
    class Locked < StandardError; end

    LOCK_WAIT_TIMEOUT = 1205
    SYSTEM_DATABASES = %w[mysql sys performance_schema].freeze
    # Lines of view and trigger files that an applier writes differently, without any effect.
    IGNORED_LINE = /^(timestamp|created|source|md5)=.*\n/
    # The objects that have no file. An event is disabled on the members that did not create it, by design.
    OBJECT_QUERIES = [
      "SELECT CONCAT(type, ' ', db, '.', name), param_list, returns, body, definer, security_type, sql_mode, comment,
       is_deterministic, sql_data_access, db_collation FROM mysql.proc WHERE db NOT IN ('mysql', 'sys')",
      "SELECT CONCAT('EVENT ', db, '.', name), body, definer, execute_at, interval_value, interval_field, starts, ends,
       on_completion, sql_mode, comment, time_zone FROM mysql.event",
      "SELECT CONCAT('ACCOUNT ', user, '@', host), JSON_REMOVE(priv, '$.password_last_changed') FROM mysql.global_priv",
      "SELECT CONCAT('GRANT ', user, '@', host, ' ', db), d.* FROM mysql.db d",
      "SELECT CONCAT('GRANT ', user, '@', host, ' ', db, '.', table_name), table_priv FROM mysql.tables_priv",
      "SELECT CONCAT('GRANT ', user, '@', host, ' ', db, '.', table_name, '.', column_name), column_priv
       FROM mysql.columns_priv",
      "SELECT CONCAT('GRANT ', user, '@', host, ' ', routine_type, ' ', db, '.', routine_name), proc_priv
       FROM mysql.procs_priv",
      "SELECT CONCAT('GRANT ', user, '@', host, ' PROXY ', proxied_user, '@', proxied_host), with_grant
       FROM mysql.proxies_priv",
      "SELECT CONCAT('GRANT ', user, '@', host, ' ', role), admin_option FROM mysql.roles_mapping"
    ].freeze
    MAX_ROWS = 20_000

    # Maps a name such as "TABLE `test`.`t`" to the definition, as of the last `read_definitions`.
    attr_reader :definitions
    # Maps the quoted name of each table to its checksum, as of the last `read_checksums`.
    attr_reader :checksums

    def initialize(server) = (@server, @definitions, @files, @rows, @checksums = server, {}, {}, {}, {})

    def read_definitions
      databases = Dir.glob('*/', base: @server.data_dir).map(&:chop) - SYSTEM_DATABASES
      paths = databases.flat_map { |name| Dir.glob("#{name}/{*.frm,*.TRG,db.opt}", base: @server.data_dir) }
      keys = paths.grep_v(/#/).map do |path|
        [path, File.stat(File.join(@server.data_dir, path)).then { |stat| [stat.ino, stat.ctime, stat.size] }]
      end
      # DDL on a parent changes its children's foreign keys, but not their files.
      @files.delete_if { |_, (_, text)| text.include?('FOREIGN KEY') } if keys != @files.keys
      @files = keys.to_h { |key| [key, @files[key] || read_file(key.first)] }
      objects = read_objects.to_h { |name, *rest| [name, rest.join("\n")] }
      @definitions = @files.values.to_h.merge(objects)
    end

    def read_checksums
      names = definitions.keys.filter_map { |name| name[/\ATABLE (.*)/m, 1] }
      sums = names.empty? ? [] : query("CHECKSUM TABLE #{names.join(', ')}").map(&:last)
      raise Locked if sums.include?(nil) && query('SHOW WARNINGS').any? { |_, code| code.to_i == LOCK_WAIT_TIMEOUT }

      @checksums = names.zip(sums).to_h
    end

    # Returns the rows of a table as lines, with its invisible columns and its history.
    def rows(table)
      definition = definitions.fetch("TABLE #{table}")
      key = [definition, @checksums.fetch(table)]
      @rows[table] = [key, read_rows(table, definition)] unless @rows[table]&.first == key
      @rows[table].last
    end

    def function_names = definitions.keys.filter_map { |name| name[/\A(?:FUNCTION|PACKAGE) .*?\.(.*)/m, 1] }

    private

    # Returns any other error as a row, so that it is compared too.
    def query(statement)
      @server.query(statement)
    rescue Mysql2::Error => e
      raise Locked if e.error_number == LOCK_WAIT_TIMEOUT
      raise if Server::CONNECTION_ERRORS.include?(e.error_number)

      # For a sequence without its tablespace, CHECKSUM TABLE sends more packets after its error.
      @server.reconnect
      [["error #{e.error_number}"] * 2]
    end

    def read_objects
      @server.query(OBJECT_QUERIES.join(';'))
    rescue Mysql2::Error => e
      raise e.error_number == LOCK_WAIT_TIMEOUT ? Locked : e
    end

    def read_file(path)
      return ["DATABASE #{quote(File.dirname(path))}", file_text(path)] if path.end_with?('/db.opt')

      name = path.sub(/\.\w+\z/, '').split('/').map { |part| quote(part) }.join('.')
      text = file_text(path).gsub(IGNORED_LINE, '')
      return ["TRIGGERS #{name}", text] if path.end_with?('.TRG')
      # An applier is told the default SQL SECURITY explicitly.
      return ["VIEW #{name}", text.sub("\nsuid=2\n", "\nsuid=1\n")] if text.start_with?('TYPE=VIEW')

      ["TABLE #{name}", query("SHOW CREATE TABLE #{name}").dig(0, 1).sub(/ AUTO_INCREMENT=\d+/, '')]
    end

    def file_text(path) = File.binread(File.join(@server.data_dir, path))

    def quote(file_name)
      decode = "SELECT CONVERT(CONVERT(BINARY '#{file_name.delete_suffix('@@@')}' USING filename) USING utf8mb4)"
      name = file_name.include?('@') ? query(decode).dig(0, 0).to_s : file_name
      "`#{name.gsub('`', '``')}`".b
    end

    def read_rows(table, definition)
      is_versioned = definition.match?(/^\).* WITH SYSTEM VERSIONING/)
      hidden = definition.scan(/^  (`.*?`) .* INVISIBLE/).flatten
      hidden += %w[row_start row_end] if is_versioned && !definition.include?('AS ROW START')
      select = "SELECT #{['*', *hidden].join(', ')} FROM #{table} #{'FOR SYSTEM_TIME ALL' if is_versioned}"
      count = query(select.sub(/SELECT .*? FROM/m, 'SELECT COUNT(*) FROM')).dig(0, 0)
      ["#{count} rows", *query("#{select} LIMIT #{MAX_ROWS}").map { |row| row.map { |v| v || 'NULL' }.join('|') }]
    end
  end
end
