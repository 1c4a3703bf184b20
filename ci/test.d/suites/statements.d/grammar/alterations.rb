# frozen_string_literal: true

module Statements
  module Grammar
    # ALTER TABLE, and the statements for indexes.
    module Alterations
      CLAUSES = { add_column: 10, change_column: 6, drop_column: 2, change_key: 6, change_table: 5,
                  number_rows: 1 }.freeze
      METHODS = [*%w[COPY COPY INPLACE NOCOPY INSTANT].map { |it| "ALGORITHM = #{it}" },
                 *%w[NONE SHARED EXCLUSIVE].map { |it| "LOCK = #{it}" }].freeze

      private

      def alter_table
        table = old_table
        head = "ALTER #{maybe(3, 'ONLINE')} #{maybe(8, 'IGNORE')} TABLE #{maybe(5, 'IF EXISTS')} #{table.name}"
        return "#{head} #{change_partitions(table)}" if chance?(table.partitioning ? 55 : 4)

        clauses = Array.new(pick(1, 1, 1, 2, 2, 3)) { send(weighted(CLAUSES), table) }
        "#{head} #{list([*clauses, *(pick(METHODS) if chance?(18))])}"
      end

      def new_column(table) = pick((2..30).map { |index| "c#{index}" } - table.columns.map(&:name))

      # Scripts rely on `id`, so they seldom change it.
      def other_column(table)
        others = table.columns.reject { |it| it.name == 'id' }
        (pick(others) if chance?(90)) || Tables::ID
      end

      def add_column(table)
        name = chance?(4) ? old_column(table) : new_column(table)
        "ADD #{maybe(10, 'IF NOT EXISTS')} #{column_definition(name, table.columns)} " \
          "#{maybe(15, 'FIRST', "AFTER #{old_column(table)}")}"
      end

      def change_column(table)
        column = other_column(table)
        family = chance?(80) ? family_of(column) : any_family
        others = table.columns - [column]
        pick("MODIFY #{column_definition(column.name, others, family)}",
             "MODIFY #{column_definition(column.name, others, family)} #{maybe(30, 'FIRST')}",
             "CHANGE #{column.name} #{column_definition(new_column(table), others, family)}",
             "RENAME COLUMN #{column.name} TO #{new_column(table)}", "ALTER #{column.name} DROP DEFAULT",
             "ALTER #{column.name} SET DEFAULT #{default_value(family_of(column), others)}")
      end

      def drop_column(table) = chance?(20) ? "DROP IF EXISTS #{new_column(table)}" : "DROP #{other_column(table).name}"

      def number_rows(table)
        pick("⟦DROP PRIMARY KEY,⟧ ADD #{new_column(table)} INT AUTO_INCREMENT PRIMARY KEY",
             "ADD #{new_column(table)} SERIAL", 'MODIFY id BIGINT NOT NULL AUTO_INCREMENT',
             "MODIFY #{other_column(table).name} INT AUTO_INCREMENT UNIQUE")
      end

      def change_key(table)
        column, index, constraint = old_column(table), pick(table.indexes), pick(table.constraints)
        has_key = table.definition.include?('PRIMARY KEY')
        pick("ADD #{index_kind(table, column)} KEY (#{column} #{maybe(15, 'DESC')})", "ADD UNIQUE (id, #{column})",
             "ADD #{foreign_key(pick('c1', 'id'))}", has_key ? 'DROP PRIMARY KEY' : "ADD PRIMARY KEY (#{column})",
             "ADD CHECK (#{pick("#{column} IS NOT NULL", 'id > 1', "id <> #{expression(:number)}")})",
             *(["DROP KEY #{index}", "RENAME KEY #{index} TO i9", "ALTER KEY #{index} IGNORED"] if index),
             *("DROP CONSTRAINT #{constraint}" if constraint))
      end

      def index_kind(table, name)
        column = table.columns.find { |it| it.name == name } || Tables::ID
        maybe(40, { text: %w[FULLTEXT UNIQUE], point: 'SPATIAL' }.fetch(family_of(column), 'UNIQUE'))
      end

      def change_table(table)
        versioning = "#{table.versioned? ? 'DROP' : 'ADD'} SYSTEM VERSIONING"
        pick(pick(Tables::OPTIONS), pick(Tables::OPTIONS), 'FORCE', versioning, versioning,
             "RENAME TO #{new_name('TABLE')}", "CONVERT TO CHARSET #{pick('utf8', 'utf8mb4', 'latin1', 'DEFAULT')}",
             pick('DISABLE KEYS', 'ENABLE KEYS', "ORDER BY #{old_column(table)}", 'DISCARD TABLESPACE'))
      end

      def change_partitions(table)
        return partitioning(table.versioned?) if !table.partitioning || chance?(8)

        name, fresh, limit = pick(table.partitions) || 'p0', "p#{number(2..9)}", number(101..999)
        bound = table.partitioning == 'LIST' ? "VALUES IN (#{limit})" : "VALUES LESS THAN (#{limit})"
        common = ['REMOVE PARTITIONING', "TRUNCATE PARTITION #{pick(name, 'ALL')}",
                  "#{pick('ANALYZE', 'OPTIMIZE', 'REBUILD', 'REPAIR')} PARTITION #{name}",
                  "EXCHANGE PARTITION #{name} WITH TABLE #{old_table.name}"]
        return pick(common, 'ADD PARTITION PARTITIONS 1', 'COALESCE PARTITION 1') if table.partitions.empty?

        pick(common, "ADD PARTITION (PARTITION #{fresh} #{bound})", "DROP PARTITION #{maybe(20, 'IF EXISTS')} #{name}",
             "REORGANIZE PARTITION #{table.partitions.last} INTO (PARTITION #{fresh} #{bound})",
             "CONVERT PARTITION #{name} TO TABLE #{new_name('TABLE')}",
             "CONVERT TABLE #{old_table.name} TO PARTITION #{fresh} #{bound}")
      end

      def index_statement
        table = old_table
        column, index = old_column(table), pick(table.indexes)
        return "DROP INDEX #{maybe(30, 'IF EXISTS')} #{index} ON #{table.name}" if index && chance?(40)

        "CREATE #{maybe(15, 'OR REPLACE')} #{index_kind(table, column)} INDEX i#{number(1..9)} ON #{table.name} " \
          "(#{column}) #{maybe(15, METHODS)}"
      end
    end
  end
end
