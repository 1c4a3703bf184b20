# frozen_string_literal: true

module Statements
  module Grammar
    # The states of a session in which statements run. Each method plays the steps that enter the state, some
    # statements, and mostly the steps that leave it.
    module Situations
      SITUATIONS = { ordinarily: 50, with_settings: 22, under_table_locks: 9, with_temporary_table: 9,
                     in_transaction: 5, with_interleaved_rows: 3, in_oracle_mode: 4 }.freeze

      private

      def any_situation = send(weighted(SITUATIONS))

      def ordinarily
        kind = weighted(Generator::STATEMENTS)
        is_administrative = Generator::ADMINISTRATIVE.include?(kind)
        as(is_administrative && chance?(70) ? 'admin' : @session) { execute(send(kind)) }
      end

      def some_statements(count)
        kinds = Generator::STATEMENTS.reject do |kind, _|
          Generator::ADMINISTRATIVE.include?(kind) && @session != 'admin' && chance?(80)
        end
        number(count).times { execute(send(weighted(kinds))) }
      end

      # Returns pairs of a variable and its value.
      def assignments
        pairs = Array.new(number(1..4)) { @variables.sample(@random) }
        pairs << ['sql_mode', @variables.sample_value('sql_mode', @random)] if chance?(25)
        pairs.uniq(&:first)
      end

      # Returns the names of the variables.
      def change_settings
        if chance?(15)
          play("SET NAMES #{pick(SessionVariables::CHARACTER_SETS)}")
          return %w[character_set_client character_set_results collation_connection]
        end

        assignments.tap { |pairs| play("SET #{list(pairs.map { |pair| pair.join(' = ') })}") }.map(&:first)
      end

      def with_settings
        names = change_settings
        some_statements(1..4)
        play("SET #{list(names.map { |name| "#{name} = DEFAULT" })}") if chance?(85)
      end

      def under_table_locks
        names = Array.new(number(1..3)) { old_table.name }.uniq
        locks = names.map { |name| "#{name} #{weighted('WRITE' => 8, 'READ' => 2, 'AS a WRITE' => 1)}" }
        holding_locks("LOCK TABLES #{list(locks)}", 'UNLOCK TABLES') { focusing_on(names) { some_statements(1..3) } }
      end

      def in_transaction
        first, last = chance?(70) ? ['BEGIN', pick('COMMIT', 'ROLLBACK')] : ['SET autocommit = 0', 'SET autocommit = 1']
        holding_locks(first, last) do
          play(insert_rows)
          some_statements(1..2)
        end
      end

      # Without a primary key, the writer stores these rows in the order of insertion, and the standby as they commit.
      def with_interleaved_rows
        name = new_name('TABLE')
        return unless play("CREATE TABLE #{name} (id INT, c1 INT, c2 VARCHAR(20) COLLATE utf8mb4_bin ⟦UNIQUE⟧)")

        play('BEGIN')
        play("INSERT INTO #{name} VALUES (1, 1000, 'a')")
        as('other') { play("INSERT INTO #{name} VALUES (#{number(1..2)}, NULL, 'A')") }
        play('COMMIT')
        focusing_on([name]) { number(1..2).times { execute(alter_table) } }
      end

      def with_temporary_table
        name = chance?(60) ? old_name(pick('TABLE', 'TABLE', 'TABLE', 'VIEW', 'SEQUENCE')) : new_name('TABLE')
        head = create('TABLE', 'TEMPORARY', name: name)
        play(pick("#{head} (id INT PRIMARY KEY, c1 INT)", create_table(head), copy_definition(head), copy_rows(head)))
        focusing_on([name]) { chance?(15) ? under_table_locks : some_statements(1..4) }
        play("DROP TEMPORARY TABLE IF EXISTS #{name}") if chance?(60)
      end

      def in_oracle_mode
        play('SET sql_mode = ORACLE')
        number(1..3).times { chance?(70) ? play(oracle_statement) : some_statements(1..1) }
        play('SET sql_mode = DEFAULT')
      end

      def holding_locks(first, last)
        @holds_locks = true
        play(first)
        yield
        play(last)
        @holds_locks = false
      end

      def focusing_on(names)
        previous, @focus = @focus, @focus | names
        yield
        @focus = previous
      end
    end
  end
end
