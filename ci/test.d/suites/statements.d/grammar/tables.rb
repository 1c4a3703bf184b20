# frozen_string_literal: true

module Statements
  module Grammar
    # Statements that create, rename and drop tables and sequences.
    module Tables
      OPTIONS = ['ENGINE = InnoDB', 'ROW_FORMAT = COMPACT', 'ROW_FORMAT = REDUNDANT', 'ROW_FORMAT = FIXED',
                 'ROW_FORMAT = COMPRESSED', 'KEY_BLOCK_SIZE = 4', 'PAGE_COMPRESSED = 1', 'AUTO_INCREMENT = 50',
                 'CHARSET latin1', 'CHARSET utf8', 'CHARSET utf8mb4', 'COLLATE utf8mb4_bin', 'CHARSET DEFAULT',
                 "COMMENT 'é'", 'STATS_PERSISTENT = 0', 'CHECKSUM = 1', 'UNKNOWN_OPTION = 1', 'ENGINE = Aria',
                 'ENGINE = MyISAM', 'ENGINE = Missing'].freeze
      ACTIONS = ['CASCADE', 'CASCADE', 'SET NULL', 'RESTRICT'].freeze
      ID = Catalog::Column.new('id', 'int')

      private

      def create_table(head = create('TABLE'))
        key = weighted('PRIMARY KEY' => 12, 'AUTO_INCREMENT PRIMARY KEY' => 5, 'NOT NULL UNIQUE' => 1, '' => 3)
        columns = Array.new(number(0..3)) { |index| column_definition("c#{index + 2}", [ID]) }
        is_versioned, is_partitioned = chance?(12), !head.include?('TEMPORARY') && chance?(18)
        extras = ['KEY i1 (c1)', 'CONSTRAINT n1 CHECK (id > 0)', 'd1 DATE, d2 DATE, PERIOD FOR valid (d1, d2)']
        extras += ['UNIQUE i2 (c1)', foreign_key('c1'), foreign_key('c1')] unless is_partitioned
        items = ["id INT ⟦#{key}⟧", 'c1 INT', *columns, *(system_period if is_versioned && chance?(40)),
                 *several(extras, 0..1)]
        "#{head} (#{list(items)}) #{maybe(25, OPTIONS)} #{'⟦WITH SYSTEM VERSIONING⟧' if is_versioned} " \
          "#{"⟦#{partitioning(is_versioned)}⟧" if is_partitioned}"
      end

      def system_period
        type = pick('TIMESTAMP(6)', 'TIMESTAMP(6)', 'BIGINT UNSIGNED')
        "rs #{type} AS ROW START, re #{type} AS ROW END, PERIOD FOR SYSTEM_TIME (rs, re)"
      end

      def foreign_key(column)
        return "KEY (#{column})" unless exists?('TABLE')

        "#{maybe(30, "CONSTRAINT n#{number(2..9)}")} FOREIGN KEY (#{column}) REFERENCES #{old_name('TABLE')} (id) " \
          "#{maybe(50, "ON DELETE #{pick(ACTIONS)}")} #{maybe(30, "ON UPDATE #{pick(ACTIONS)}")}"
      end

      def partitioning(is_versioned)
        if is_versioned && chance?(70)
          limit = pick('INTERVAL 1 HOUR', "INTERVAL 1 DAY STARTS '2020-01-01'", 'LIMIT 1')
          return "PARTITION BY SYSTEM_TIME #{maybe(75, "#{limit} #{maybe(30, 'AUTO')}")} PARTITIONS 3"
        end

        range = 'PARTITION p0 VALUES LESS THAN (5), PARTITION p1 VALUES LESS THAN (100)'
        "PARTITION BY #{pick("RANGE (id) (#{range})", "RANGE COLUMNS (id) (#{range})", 'HASH (id) PARTITIONS 2',
                             "RANGE (id) SUBPARTITION BY HASH (id) SUBPARTITIONS 2 (#{range})", 'KEY (id) PARTITIONS 3',
                             'LIST (id) (PARTITION p0 VALUES IN (1, 2), PARTITION p1 DEFAULT)')}"
      end

      def copy_definition(head = create('TABLE')) = "#{head} LIKE #{old_table.name}"

      def copy_rows(head = create('TABLE'))
        "#{head} #{maybe(60, '(PRIMARY KEY (id))', '(id INT PRIMARY KEY, c9 DATETIME(6) DEFAULT NOW(6))',
                         '(c9 INT AUTO_INCREMENT PRIMARY KEY)')} #{maybe(15, OPTIONS)} " \
          "#{maybe(6, partitioning(false))} #{maybe(10, 'IGNORE', 'REPLACE')} #{query}"
      end

      # Returns a SELECT whose first column is `id`.
      def query
        table, family = old_table, any_family
        extra = pick(literal(value(family)), expression(family, table.columns), old_column(table), 'NULL')
        extra = "#{old_name('FUNCTION')}(1)" if exists?('FUNCTION') && chance?(25)
        source = exists?('VIEW') && chance?(15) ? old_name('VIEW') : table.name
        aggregate = "#{pick('MAX', 'COUNT', 'GROUP_CONCAT')}(#{old_column(table)})"
        pick("SELECT * FROM #{source}", "SELECT id ⟦, #{extra} AS c1⟧ FROM #{source} #{maybe(30, 'WHERE id > 1')}",
             "SELECT id ⟦, #{extra} AS c1⟧ FROM #{table.name}", "SELECT 1 AS id ⟦, #{extra} AS c1⟧ FROM #{table.name}",
             "SELECT id, #{aggregate} AS c1 FROM #{table.name} GROUP BY id",
             "SELECT a.id, b.id AS c1 FROM #{source} a LEFT JOIN #{old_table.name} b ON a.id = b.id + 1",
             "SELECT 1 AS id, #{literal(value(family))} AS c1 ⟦UNION ALL SELECT #{number(1..4)}, NULL⟧",
             "WITH w AS (SELECT id FROM #{source}) SELECT id FROM w")
      end

      def rename_tables
        one, other, spare = old_table.name, old_name(pick('TABLE', 'TABLE', 'VIEW')), new_name('TABLE')
        moves = pick([{ one => spare }, { one => spare }, { one => spare, other => one },
                      { one => spare, other => one, spare => other }])
        "RENAME TABLE #{maybe(15, 'IF EXISTS')} #{list(moves.map { |pair| pair.join(' TO ') })}"
      end

      def truncate_table = "TRUNCATE #{maybe(50, 'TABLE')} #{old_table.name} #{maybe(10, 'NOWAIT', 'WAIT 1')}"

      def drop_tables
        names = list_of(1..2) { chance?(12) ? new_name('TABLE') : old_table.name }
        "DROP #{maybe(6, 'TEMPORARY')} TABLE #{maybe(40, 'IF EXISTS')} #{names}"
      end

      def maintain_tables
        names = list_of(1..2) { chance?(85) ? old_table.name : old_name('VIEW') }
        verb = pick('ANALYZE', 'OPTIMIZE', 'REPAIR')
        "#{verb} #{maybe(15, 'LOCAL')} TABLE #{names} #{maybe(30, 'PERSISTENT FOR ALL') if verb == 'ANALYZE'}"
      end

      def sequence_statement
        options = "#{maybe(30, 'MAXVALUE 900', 'INCREMENT BY 3', 'INCREMENT BY 0', 'START WITH 5', 'CYCLE')} " \
                  "#{maybe(92, 'NOCACHE')}"
        return "#{create('SEQUENCE', maybe(8, 'TEMPORARY'))} #{options}" if !exists?('SEQUENCE') || chance?(35)

        name = old_name('SEQUENCE')
        pick("ALTER SEQUENCE #{maybe(20, 'IF EXISTS')} #{name} #{maybe(50, 'RESTART', 'RESTART 40')} #{options}",
             "ALTER SEQUENCE #{name} ⟦MINVALUE 0⟧ #{options}", drop('SEQUENCE', 1..2), "SELECT NEXTVAL(#{name})",
             "SELECT SETVAL(#{name}, 70)", "RENAME TABLE #{name} TO #{new_name('SEQUENCE')}",
             "CREATE TABLE #{new_name('SEQUENCE')} LIKE #{name}")
      end
    end
  end
end
