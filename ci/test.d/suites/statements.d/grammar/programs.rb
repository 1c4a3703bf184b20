# frozen_string_literal: true

module Statements
  module Grammar
    # Statements for views, triggers, routines, packages and events.
    module Programs
      SECURITY = ['SQL SECURITY INVOKER', 'SQL SECURITY DEFINER'].freeze
      CHARACTERISTICS = [*SECURITY, "COMMENT 'é'", "COMMENT 'it''s'", 'READS SQL DATA', 'MODIFIES SQL DATA'].freeze

      private

      def view_statement
        options = "#{maybe(20, 'ALGORITHM = MERGE', 'ALGORITHM = TEMPTABLE')} #{definer} #{maybe(30, SECURITY)}"
        select = chance?(6) ? 'SELECT 1 AS id FROM information_schema.engines' : query
        body = "#{maybe(5, '(id, c1)')} AS #{select} #{maybe(8, 'WITH CHECK OPTION', 'WITH LOCAL CHECK OPTION')}"
        return "#{create('VIEW', options)} #{body}" if !exists?('VIEW') || chance?(40)

        chance?(65) ? "ALTER #{options} VIEW #{old_name('VIEW')} #{body}" : drop('VIEW', 1..2)
      end

      def trigger_statement
        return drop('TRIGGER') if exists?('TRIGGER') && chance?(30)

        order = exists?('TRIGGER') ? maybe(8, "#{pick('FOLLOWS', 'PRECEDES')} #{old_name('TRIGGER')}") : ''
        timing, body = "#{pick('BEFORE', 'AFTER')} #{pick('INSERT', 'UPDATE', 'DELETE')}", program_body
        timing, body = 'BEFORE INSERT', "SET NEW.c1 = #{expression(:number)}" if chance?(20)
        "#{create('TRIGGER', definer)} #{timing} ON #{old_table.name} FOR EACH ROW #{order} #{body}"
      end

      def program_body
        pick('DO 1', "SET @s = 'é'", 'BEGIN DO 1; /* a comment */ DO 2; END', 'SET @s = "quoted"', "DO 'a\\\\b'",
             'DO 1 /*!50001 + 1 */ /*!999999 + 2 */', "DELETE FROM #{old_table.name} WHERE id = 2",
             "INSERT IGNORE INTO #{old_table.name} (id) VALUES (#{number(1..60)})")
      end

      def routine_statement
        kind = pick('PROCEDURE', 'FUNCTION')
        return create_routine(kind) if !exists?(kind) || chance?(35)

        name = old_name(kind)
        argument = exists?('FUNCTION') && chance?(40) ? "#{old_name('FUNCTION')}(2)" : '1'
        call = "#{kind == 'FUNCTION' ? 'SELECT' : 'CALL'} #{name}(#{argument})"
        pick("ALTER #{kind} #{name} #{pick(CHARACTERISTICS)} #{maybe(30, CHARACTERISTICS)}", drop(kind), call)
      end

      def create_routine(kind)
        type = pick('INT', 'INT', 'VARCHAR(20)', 'TEXT CHARSET utf8', 'REAL')
        parameter = chance?(8) ? "TYPE OF #{old_table.name}.id" : type
        head = "#{create(kind, definer)}(a #{parameter})"
        options = "#{maybe(40, CHARACTERISTICS)} #{maybe(20, 'DETERMINISTIC')}"
        return "#{head} #{options} #{program_body}" if kind == 'PROCEDURE'

        "#{head} RETURNS #{type} #{options} BEGIN ⟦#{program_body};⟧ RETURN 1; END"
      end

      # These need sql_mode ORACLE.
      def oracle_statement
        name = exists?('PACKAGE') ? old_name('PACKAGE') : new_name('PACKAGE')
        specification = "#{create('PACKAGE', definer)} #{maybe(30, SECURITY)} AS PROCEDURE p; END"
        procedure = new_name('PROCEDURE')
        routine = "CREATE #{definer} PROCEDURE #{procedure}(a NUMBER) AS BEGIN NULL; END #{maybe(50, procedure)}"
        return pick(specification, specification, routine) unless exists?('PACKAGE')

        body = "#{create('PACKAGE BODY', definer, name: name)} AS PROCEDURE p AS BEGIN NULL; END; " \
               "END #{maybe(30, name)}"
        pick(specification, routine, body, body, drop('PACKAGE'), "DROP PACKAGE BODY #{maybe(50, 'IF EXISTS')} #{name}",
             "GRANT EXECUTE ON PACKAGE #{name} TO #{grantee}")
      end

      def event_statement
        options = "#{maybe(25, 'ON COMPLETION PRESERVE', 'ON COMPLETION NOT PRESERVE')} %s " \
                  "#{maybe(30, 'ENABLE', 'DISABLE', 'DISABLE ON SLAVE')}"
        if !exists?('EVENT') || chance?(35)
          return "#{create('EVENT', definer)} #{schedule} #{format(options, '')} DO #{program_body}"
        end
        return drop('EVENT') if chance?(25)

        "ALTER #{definer} EVENT #{old_name('EVENT')} #{maybe(40, schedule)} " \
          "#{format(options, maybe(25, "RENAME TO #{new_name('EVENT')}"))} COMMENT 'é' " \
          "#{maybe(30, "DO #{program_body}")}"
      end

      # No event is due while a script plays.
      def schedule
        time = pick(literal("'2037-01-01 10:00:00'"), literal("'2037-01-01'"), 'CURRENT_DATE + INTERVAL 3 YEAR',
                    "'2036-01-01' + INTERVAL #{literal(2)} DAY", '@later', "'2036-01-01' + INTERVAL LENGTH(USER()) DAY")
        interval = "#{pick(literal(2), literal(5), '@n', '1 + 1')} #{pick('DAY', 'HOUR', 'MONTH')}"
        "ON SCHEDULE #{pick("AT #{time}", "EVERY #{interval} STARTS #{time} #{maybe(20, "ENDS '2037-12-01'")}")}"
      end
    end
  end
end
