# frozen_string_literal: true

module Statements
  # The session variables that a server has, and values that fit their types.
  class SessionVariables
    # An administrator sets these to bypass replication.
    BYPASSING = /\A(wsrep_on|wsrep_osu_method|sql_log_bin|binlog_format)\z/
    # These would end a session, or leave a transaction open while another session plays.
    UNPLAYABLE = /\A(autocommit|completion_type|max_statement_time|(wait|net_\w+|idle_\w+)_timeout|debug.*)\z/
    # Half of the choices are among these, which DDL is likely to read.
    LIKELY = /mode|default|char|collation|time|alter|versioning|check|innodb|sql_|engine|lc_|increment|read_only/
    READ_ONLY_IN_SESSION = 1621
    # Larger buffers only use up memory.
    MAX_NUMBER = 1 << 24
    CHARACTER_SETS = %w[latin1 utf8mb3 utf8mb4 binary cp1251 sjis ascii].freeze
    # Values for the variables whose type does not describe them.
    BY_NAME = {
      /\Acharacter_set_(?!collations|client)/ => [*CHARACTER_SETS, 'ucs2', 'utf16'],
      /\Acharacter_set_client/ => CHARACTER_SETS,
      /\Acharacter_set_collations/ => ["''", "'utf8mb4=utf8mb4_bin'", "'latin1=latin1_german1_ci,utf8mb3=utf8mb3_bin'"],
      /\Acollation_/ => %w[latin1_bin utf8mb4_bin utf8mb4_unicode_ci utf8mb3_general_ci utf8mb4_uca1400_ai_ci],
      /\Atime_zone/ => ["'+02:00'", "'-09:30'", "'SYSTEM'"],
      /\Atimestamp/ => %w[1 1000000000.123456 2000000000],
      /\Alc_/ => %w[de_DE ru_RU ja_JP],
      /storage_engine/ => %w[InnoDB InnoDB Aria MyISAM MEMORY],
      /\Asystem_versioning_asof/ => ["'2020-01-01 00:00:00'"]
    }.freeze

    Variable = Struct.new(:name, :type, :min, :max, :choices)

    def initialize(server)
      rows = server.query(<<~SQL).map { |row| row.map { |value| value&.encode('UTF-8') } }
        SELECT LOWER(variable_name), variable_type, numeric_min_value, numeric_max_value, enum_value_list
        FROM information_schema.system_variables WHERE variable_scope LIKE 'SESSION%' AND read_only = 'NO' ORDER BY 1
      SQL
      @all = rows.map { |row| Variable.new(*row) }.select do |it|
        has_values = it.min || it.choices || listed_values(it)
        has_values && !it.name.match?(BYPASSING) && !it.name.match?(UNPLAYABLE) && settable?(server, it)
      end
      server.reconnect
      @likely = @all.select { |it| it.name.match?(LIKELY) }
    end

    # Returns the name of a variable, and a value as SQL.
    def sample(random)
      variable = [@all, @likely].sample(random: random).sample(random: random)
      [variable.name, value(variable, random)]
    end

    def sample_value(name, random) = value(@all.find { |it| it.name == name }, random)

    private

    # Some variables have a session value that only SET GLOBAL can change.
    def settable?(server, variable)
      server.query("SET SESSION #{variable.name} = @@#{variable.name}")
    rescue Mysql2::Error => e
      e.error_number != READ_ONLY_IN_SESSION
    end

    def listed_values(variable) = BY_NAME.find { |pattern, _| variable.name.match?(pattern) }&.last

    def value(variable, random)
      return listed_values(variable).sample(random: random) if listed_values(variable)
      return number(variable, random) if variable.min

      choices = variable.choices.split(',')
      case variable.type
      when 'SET' then "'#{choices.sample(random.rand(0..3), random: random).join(',')}'"
      when 'FLAGSET' then "'#{(choices - ['default']).sample(random: random)}=#{%w[on off].sample(random: random)}'"
      else "'#{choices.sample(random: random)}'"
      end
    end

    def number(variable, random)
      min, max = variable.min.to_i, variable.max.to_f.clamp(..MAX_NUMBER).to_i
      [min, min + 1, min + random.rand(2..20), 1 << random.rand(24), max].sample(random: random).clamp(..max).to_s
    end
  end
end
