# frozen_string_literal: true

module Statements
  module Grammar
    # The ways to run a statement. Each method takes the source of the statement, and plays one or more steps.
    module Executions
      WAYS = { as_text: 55, with_statement_settings: 8, prepared: 8, immediately: 7, in_procedure: 8, in_block: 3,
               in_batch: 4, with_comments: 7 }.freeze
      # A handler must not hide a refusal, because the plain server would then get the statement.
      HANDLERS = 'DECLARE EXIT HANDLER FOR 4165, 1235, 1148 RESIGNAL; DECLARE CONTINUE HANDLER FOR %s BEGIN END;'

      private

      def execute(source) = send(weighted(WAYS), source)

      def as_text(source) = play(source)

      def with_statement_settings(source)
        play("SET STATEMENT #{list(assignments.map { |pair| pair.join(' = ') })} FOR #{source}", direct: source)
      end

      def prepared(source)
        text, values = with_parameters(source) { '?' }
        return unless play("PREPARE prepared FROM #{quoted(text)}", direct: source)

        repeat { play("EXECUTE prepared #{using(values)}", direct: source) }
      end

      def immediately(source)
        text, values = with_parameters(source) { '?' }
        play("EXECUTE IMMEDIATE #{quoted(text)} #{using(values)}", direct: source)
      end

      def in_procedure(source)
        text, values = with_parameters(source) { |index| "a#{index}" }
        parameters = values.each_index.map { |index| "a#{index} TEXT" }.join(', ')
        head = "CREATE OR REPLACE PROCEDURE test.runner(#{parameters}) #{maybe(25, 'SQL SECURITY INVOKER')}"
        # The definer of the procedure may have more privileges than its caller.
        owner = @holds_locks || chance?(80) ? @session : 'admin'
        return unless as(owner) { play("#{head} #{compound(text)}", direct: source) }

        repeat { play("CALL test.runner(#{values.join(', ')})", direct: source) }
      end

      def in_block(source) = play(compound(source).sub('BEGIN', 'BEGIN NOT ATOMIC'), direct: source)

      def compound(source)
        # A program cannot contain some statements, such as those that define other programs.
        is_dynamic = source.match?(/\b(PROCEDURE|FUNCTION|TRIGGER|EVENT|USE)\b|\AALTER.* VIEW /) || chance?(15)
        body = is_dynamic ? "EXECUTE IMMEDIATE #{quoted(source)}" : source
        handlers = maybe(35, format(HANDLERS, pick('SQLEXCEPTION', 'SQLWARNING')))
        "BEGIN #{handlers} #{maybe(20, 'DO 1 / 0;')} #{body}; END"
      end

      def in_batch(source)
        play("#{maybe(60, 'DO 1;', 'DO 1 / 0;')} #{source}; #{maybe(70, 'DO 2', 'DO @n := 4', '-- end')}",
             direct: source)
      end

      def with_comments(source)
        first, rest = source.split(' ', 2)
        whole = ["/*!50003 #{source} */", "/*M!100100 #{source}*/", "/*!50003 #{first}*/ /*!50003 #{rest} */"]
        play(pick(*(whole unless source.include?('/*')), "/* é */ #{source} -- end", "#{source} # end", "#{source};",
                  "#{first} /*!999999 skipped */ #{rest}", "/*!#{first}*/#{rest}", "#{source} /*!80000 skipped */"),
             direct: source)
      end

      # Runs the block once or twice. Between two runs, a table or a setting may change.
      def repeat
        change_settings if chance?(15)
        yield
        return if chance?(40)

        play(send(pick(:alter_table, :drop_tables, :view_statement))) if chance?(50)
        yield
      end

      # Replaces some literals with what the block returns for their index. Returns the source and those literals.
      def with_parameters(source)
        values = []
        text = source.gsub(Step::LITERAL) do |marked|
          chance?(60) ? yield(values.push(marked).size - 1) : marked
        end
        [text, values]
      end

      def using(values)
        arguments = values.map { |it| chance?(12) ? pick('@n', '@s', 'NULL', 'DEFAULT') : it }
        "USING #{arguments.join(', ')}" if arguments.any?
      end

      def quoted(source) = "'#{source.gsub(/['\\]/) { |character| character * 2 }}'"
    end
  end
end
