# frozen_string_literal: true

module Statements
  module Grammar
    # Column definitions, and values and expressions for each family of types.
    module Columns
      TYPES = {
        number: ['INT', 'INT', 'BIGINT UNSIGNED', 'SMALLINT', 'DECIMAL(12, 4)', 'DOUBLE', 'FLOAT', 'REAL', 'BIT(16)'],
        text: ['VARCHAR(100)', 'VARCHAR(100)', 'CHAR(80)', 'TEXT', 'BLOB', 'VARBINARY(100)', 'NATIONAL VARCHAR(90)',
               'VARCHAR(90) CHARSET utf8', 'VARCHAR(90) CHARSET latin1', 'VARCHAR(90) COLLATE utf8mb4_bin',
               'TEXT COMPRESSED', 'VARCHAR(20000)'],
        time: ['DATETIME', 'DATETIME(6)', 'TIMESTAMP', 'TIMESTAMP(6)', 'DATE', 'TIME(3)'],
        choice: ["ENUM('a', 'b', 'é')", "SET('a', 'b')"], json: ['JSON'], uuid: ['UUID'], address: ['INET6'],
        point: ['POINT']
      }.freeze
      FAMILIES = { /\A(point|geom)/ => :point, /\A(enum|set)/ => :choice, /\Auuid/ => :uuid, /\Ainet/ => :address,
                   /\Alongtext/ => :json, /char|text|blob|binary/ => :text, /date|time/ => :time }.freeze
      # Expressions that depend on the time, the server, the session or its settings.
      EXPRESSIONS = {
        number: ['RAND() * 99', 'RAND(7) * 99', 'UNIX_TIMESTAMP() % 2', 'CONNECTION_ID() * 0', '@n', '1 / 3', '1 / 0',
                 '@@auto_increment_increment', "WEEK('2021-01-01')", "UNIX_TIMESTAMP('2001-01-01') % 9973",
                 'LAST_INSERT_ID()', 'ROW_COUNT()', 'LENGTH(USER())', 'NOT 1 BETWEEN 2 AND 3', '1 || 0'],
        text: ['UUID()', 'USER()', 'CURRENT_USER()', 'CURRENT_ROLE()', 'DATABASE()', 'VERSION()', '@s', '@@time_zone',
               "DAYNAME('2020-02-02')", "DATE_FORMAT(NOW(), '%Y %M')", "CONCAT('é', 1 / 3)", "CHARSET('a')",
               "COLLATION(CONVERT('a' USING utf8mb4))", "HEX(AES_ENCRYPT('a', 'b'))", 'FORMAT(1234.5, 1)', 'NOW(6)',
               "REGEXP_REPLACE('a b', 'A.', 'c')", 'CAST(1 AS CHAR)', "LENGTH(REPEAT('x', 2000))", "X'FF00'"],
        time: ['NOW()', 'NOW(6)', 'CURRENT_TIMESTAMP(3)', 'SYSDATE(6)', 'UTC_TIMESTAMP(6)', 'CURDATE()', 'CURTIME(6)',
               'FROM_UNIXTIME(86400)', 'NOW(6) + INTERVAL 1 SECOND', "'2001-01-01 10:00:00.9999999'"],
        json: ['JSON_ARRAY()', "JSON_OBJECT('at', NOW(6))"], uuid: ['UUID()', 'SYS_GUID()']
      }.freeze

      private

      def family_of(column) = FAMILIES.find { |pattern, _| column.type.match?(pattern) }&.last || :number
      def any_family = weighted(number: 8, text: 7, time: 5, choice: 1, json: 1, uuid: 1, address: 1, point: 1)

      # Different values of `index` mostly give different values.
      def value(family, index = number(1..9))
        case family
        when :number then index.to_s
        when :text then "'#{pick('', '', '', 'é', '😀', 'A', "it''s", '\\\\')}#{index}'"
        when :time then "'#{2000 + (index % 30)}-03-04 05:06:07#{pick('', '.654321')}'"
        when :choice then pick("'a'", "'b'")
        when :json then "'[#{index}]'"
        when :uuid then "'#{format('123e4567-e89b-12d3-a456-%012d', index)}'"
        when :address then "'::#{index}'"
        when :point then "POINT(#{index}, 1)"
        end
      end

      # `others` are the columns that the expression may read.
      def expression(family, others = [])
        column = pick(others.select { |it| family_of(it) == family })&.name
        return "NEXTVAL(#{old_name('SEQUENCE')})" if family == :number && exists?('SEQUENCE') && chance?(25)
        return "DEFAULT(#{column})" if column && chance?(8)
        return column_expression(family, column) if column && chance?(40)

        pick(EXPRESSIONS.fetch(family) { value(family) })
      end

      def column_expression(family, column)
        case family
        when :number then pick("#{column} + 1", "#{column} / 3", "#{column} - 5", "IFNULL(#{column}, 0)")
        when :text then pick("UPPER(#{column})", "CONCAT(#{column}, 'é')", "RTRIM(#{column})", "HEX(#{column})")
        when :time then pick("#{column} + INTERVAL 1 DAY", "DATE(#{column})", "CAST(#{column} AS DATETIME)")
        else column
        end
      end

      def default_value(family, others = [])
        chance?(50) ? "(#{expression(family, others)})" : literal(value(family))
      end

      def column_definition(name, others, family = any_family)
        type, source = pick(TYPES.fetch(family)), pick(others.select { |it| family_of(it) == family })
        if source && chance?(20)
          return "#{name} #{type} AS (#{column_expression(family, source.name)}) #{pick('VIRTUAL', 'STORED')}"
        end

        rare = ['INVISIBLE', 'UNIQUE', "COMMENT 'é'", "CHECK (#{name} IS NOT NULL)",
                *('ON UPDATE CURRENT_TIMESTAMP' if type.match?(/DATETIME|TIMESTAMP/))]
        "#{name} #{type} #{maybe(25, 'NOT NULL', 'NULL')} #{maybe(55, "DEFAULT #{default_value(family, others)}")} " \
          "#{maybe(15, rare)}"
      end
    end
  end
end
