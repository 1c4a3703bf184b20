# frozen_string_literal: true

require_relative 'state'

module RandomRestores
  # One transaction, and the state that it leaves. `kind` is :commit, :ddl, :failing_ddl or :sequence. `appended` is the
  # ID of the journal row if the transaction writes nothing else.
  Change = Struct.new(:kind, :statements, :state, :error, :appended, keyword_init: true)

  # Generates random transactions, and computes their results without asking a server.
  class Workload
    MAX_TABLES = 5
    MAX_ROWS = 20
    MAX_COLUMNS = 5
    COLUMNS = 'id INT PRIMARY KEY, note VARCHAR(20), amount INT'
    SCHEMA = ["CREATE DATABASE #{DATABASE}", "CREATE SEQUENCE #{DATABASE}.numbers NOCACHE",
              "CREATE TABLE #{DATABASE}.journal (#{COLUMNS})", "CREATE TABLE #{DATABASE}.t0 (#{COLUMNS})"].freeze
    WEIGHTS = { append: 12, single_statement: 40, transaction: 20, draw: 4, append_drawn: 3, create_table: 3,
                copy_table: 2, drop_table: 2,
                rename_table: 2, truncate_table: 1, add_column: 2, drop_column: 2, toggle_index: 2,
                failing_ddl: 4 }.freeze

    def self.empty_table = Table.new(%w[note amount], [], {})
    def self.initial_state = State.new({ 'journal' => empty_table, 't0' => empty_table }, 1)

    def initialize(random)
      @random, @counter = random, 0
      @generators = WEIGHTS.flat_map { |name, weight| [name] * weight }
    end

    # Returns a change to `state`. `generator` is one of the keys of WEIGHTS.
    def next_change(state, generator = nil)
      loop do
        @state = state.copy
        # A generator returns nil if the state does not allow its change.
        change = send(generator || pick(@generators)) and return change
      end
    end

    private

    def pick(list) = list.sample(random: @random)
    def unique_number = @counter += 1
    def change(kind, *statements, **details) = Change.new(kind: kind, statements: statements, state: @state, **details)

    # Rows are only ever added to the journal, so a restore can skip any of them.
    def table_names = @state.tables.keys - ['journal']
    def pick_table = pick(table_names).then { |name| [name, @state.tables[name]] }

    def insert_row(name, table)
      id = unique_number
      table.rows[id] = table.columns.to_h do |column|
        [column, column == 'note' ? "n#{@random.rand(10**6)}" : @random.rand(1000)]
      end
      "INSERT INTO #{name} VALUES (#{[id, *table.rows[id].values].map { |value| "'#{value}'" }.join(', ')})"
    end

    # Returns a statement that changes at least one row.
    def write_rows
      name, table = pick_table
      return insert_row(name, table) if table.rows.empty? || (table.rows.size < MAX_ROWS && @random.rand < 0.55)

      ids = table.rows.keys.sample(@random.rand(1..3), random: @random)
      if @random.rand < 0.3
        ids.each { |id| table.rows.delete(id) }
        "DELETE FROM #{name} WHERE id IN (#{ids.join(', ')})"
      else
        column, step = pick(table.columns - ['note']), @random.rand(1..9)
        ids.each { |id| table.rows[id][column] += step }
        "UPDATE #{name} SET #{column} = #{column} + #{step} WHERE id IN (#{ids.join(', ')})"
      end
    end

    def append = change(:commit, insert_row('journal', @state.tables['journal']), appended: @counter)
    def single_statement = change(:commit, write_rows)

    def transaction
      writes = Array.new(@random.rand(2..5)) { write_rows } << insert_row('journal', @state.tables['journal'])
      undone = @random.rand < 0.3 ? ['SAVEPOINT s', "DELETE FROM #{pick(table_names)}", 'ROLLBACK TO SAVEPOINT s'] : []
      change(:commit, 'BEGIN', *writes, *undone, 'COMMIT')
    end

    def draw
      @state.next_value += 1
      change(:sequence, 'SELECT NEXTVAL(numbers)')
    end

    def append_drawn
      id = unique_number
      @state.tables['journal'].rows[id] = { 'note' => 'drawn', 'amount' => @state.next_value }
      @state.next_value += 1
      change(:sequence, "INSERT INTO journal VALUES (#{id}, 'drawn', NEXTVAL(numbers))")
    end

    def create_table
      return if table_names.size >= MAX_TABLES

      name = "t#{unique_number}"
      @state.tables[name] = Workload.empty_table
      change(:ddl, "CREATE TABLE #{name} (#{COLUMNS})")
    end

    # Galera replicates CREATE TABLE ... SELECT as an ordinary commit.
    def copy_table
      source, table = pick_table
      return if table_names.size >= MAX_TABLES || table.rows.empty?

      name = "t#{unique_number}"
      @state.tables[name] =
        Table.new(%w[note amount], [], table.rows.transform_values { |row| row.slice('note', 'amount') })
      change(:commit, "CREATE TABLE #{name} (#{COLUMNS}) SELECT id, note, amount FROM #{source}")
    end

    def drop_table
      return if table_names.size <= 2

      name = pick(table_names)
      @state.tables.delete(name)
      change(:ddl, "DROP TABLE #{name}")
    end

    def rename_table
      old_name, new_name = pick(table_names), "t#{unique_number}"
      @state.tables[new_name] = @state.tables.delete(old_name)
      change(:ddl, "RENAME TABLE #{old_name} TO #{new_name}")
    end

    def truncate_table
      name, table = pick_table
      table.rows.clear
      change(:ddl, "TRUNCATE TABLE #{name}")
    end

    def add_column
      name, table = pick_table
      return if table.columns.size >= MAX_COLUMNS

      column, default = "c#{unique_number}", @random.rand(1000)
      table.columns << column
      table.rows.each_value { |row| row[column] = default }
      change(:ddl, "ALTER TABLE #{name} ADD #{column} INT DEFAULT #{default}")
    end

    def drop_column
      name, table = pick_table
      column = pick(table.columns - %w[note amount]) or return
      table.columns.delete(column)
      table.rows.each_value { |row| row.delete(column) }
      change(:ddl, "ALTER TABLE #{name} DROP #{column}")
    end

    def toggle_index
      name, table = pick_table
      return change(:ddl, "DROP INDEX #{table.indexes.pop} ON #{name}") if table.indexes.any?

      table.indexes << "i#{unique_number}"
      change(:ddl, "CREATE INDEX #{table.indexes.last} ON #{name} (amount)")
    end

    def failing_ddl
      name = pick(table_names)
      statement, error = pick([["CREATE TABLE #{name} (#{COLUMNS})", 1050], ['DROP TABLE missing', 1051],
                               ["ALTER TABLE #{name} ADD amount INT", 1060], ["RENAME TABLE #{name} TO journal", 1050]])
      change(:failing_ddl, statement, error: error)
    end
  end
end
