# frozen_string_literal: true

module Statements
  module Grammar
    # Statements that change rows. They give DDL something to convert, and run triggers, cascades and defaults.
    module Rows
      private

      def insert_rows(table = old_table, first = number(1..30))
        columns = table.columns.reject(&:is_generated).select { |it| it.name == 'id' || chance?(80) }
        rows = Array.new(number(1..4)) do |offset|
          "(#{columns.map { |it| value(family_of(it), it.name == 'c1' ? offset + 1 : first + offset) }.join(', ')})"
        end
        "INSERT #{maybe(60, 'IGNORE')} INTO #{table.name} (#{columns.map(&:name).join(', ')}) " \
          "VALUES #{list(rows.shuffle(random: @random))}"
      end

      def change_rows
        table = old_table
        column = pick(table.columns.reject(&:is_generated)) || Tables::ID
        pick("UPDATE #{table.name} SET #{column.name} = #{value(family_of(column))} WHERE id = #{number(1..3)}",
             "UPDATE #{table.name} SET id = id + 40", "DELETE FROM #{table.name} #{maybe(70, 'WHERE id < 3')}",
             "REPLACE INTO #{table.name} (id) VALUES (#{number(1..5)})",
             *(["DELETE HISTORY FROM #{table.name}"] * 2 if table.versioned?))
      end
    end
  end
end
