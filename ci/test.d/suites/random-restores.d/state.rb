# frozen_string_literal: true

module RandomRestores
  DATABASE = 'shop'

  # `rows` maps each primary key to a hash of the row's other columns.
  Table = Struct.new(:columns, :indexes, :rows)

  # The contents of the test database: its tables by name, and the next value of its sequence.
  State = Struct.new(:tables, :next_value) do
    # Reads the output of mariadb-dump. Supports only the values that the workload writes: integers and single words.
    def self.from_dump(sql)
      tables = sql.scan(/^CREATE TABLE `(\w+)` \($(.*?)^\)/m).to_h do |name, definition|
        columns = definition.scan(/^  `(\w+)`/).flatten - ['id']
        rows = sql.scan(/^INSERT INTO `#{name}` VALUES(.*?);$/m).join.scan(/\((.*?)\)/).flatten.to_h do |row|
          id, *values = row.split(',').map { |value| value[/\A'(.*)'\z/, 1] || Integer(value, exception: false) }
          [id, columns.zip(values).to_h]
        end
        [name, Table.new(columns, definition.scan(/^  KEY `(\w+)`/).flatten.sort, rows)]
      end
      new(tables, sql[/^DO SETVAL\(`numbers`, (\d+), 0\)/, 1]&.to_i)
    end

    def copy = Marshal.load(Marshal.dump(self))

    # Returns one line for each way in which `actual` differs from this state.
    def differences(actual)
      expected, found = facts, actual.facts
      (expected.keys | found.keys).reject { |key| expected[key] == found[key] }
        .map do |key|
        "#{key}: expected #{expected[key].inspect}, found #{found[key].inspect}"
      end
    end

    protected

    def facts
      tables.each_with_object('next value of the sequence' => next_value) do |(name, table), facts|
        facts["columns of #{name}"] = table.columns
        facts["indexes of #{name}"] = table.indexes
        table.rows.each { |id, row| facts["row #{id} of #{name}"] = row }
      end
    end
  end
end
