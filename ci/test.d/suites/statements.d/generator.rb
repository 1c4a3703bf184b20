# frozen_string_literal: true

require_relative 'catalog'
require_relative 'session_variables'
require_relative 'step'
Dir[File.join(__dir__, 'grammar', '*.rb')].each { |file| require file }

module Statements
  # Writes the script of one seed while a ScriptPlayer plays it. Each statement is chosen for the objects that exist at
  # that point, so that most succeed. The same seed therefore gives the same script only on the same build.
  class Generator
    Grammar.constants.each { |name| include Grammar.const_get(name) }

    STATEMENTS = { create_table: 7, copy_definition: 2, copy_rows: 5, alter_table: 22, index_statement: 3,
                   rename_tables: 3, truncate_table: 2, drop_tables: 3, maintain_tables: 3, sequence_statement: 4,
                   insert_rows: 5, change_rows: 4, view_statement: 7, trigger_statement: 5, routine_statement: 7,
                   event_statement: 5, database_statement: 3, flush: 2, user_statement: 7, role_statement: 6,
                   grant_statement: 7, revoke_statement: 4 }.freeze
    ADMINISTRATIVE = %i[flush user_statement role_statement grant_statement revoke_statement].freeze
    LENGTH = 10..35
    # The database of another owner.
    VAULT = ['CREATE DATABASE vault', 'CREATE TABLE vault.t1 (id INT PRIMARY KEY, c1 INT)',
             'INSERT INTO vault.t1 VALUES (1, 1), (2, 2)', 'CREATE SEQUENCE vault.s1 NOCACHE',
             'CREATE FUNCTION vault.f1(a INT) RETURNS INT RETURN 1'].freeze

    def initialize(seed, variables, player)
      @random, @variables, @player, @focus = Random.new(seed), variables, player, []
    end

    # Plays the script to its end, or to its first finding.
    def call
      catch(:found) do
        sessions = as('admin') { create_accounts }
        as('default') { create_tables }
        sessions.uniq.each { |name| as(name) { play("SET @n = 2, @s = 'text', @later = '2037-02-03'") } }
        length = @player.steps.size + number(LENGTH)
        as(pick(sessions)) { any_situation } while @player.steps.size < length
      end
    end

    private

    # Returns the names of the script's sessions, repeated by their weight. The account `dev` has partial privileges.
    def create_accounts
      VAULT.each { |source| play(source) } if chance?(40)
      play("GRANT #{partial_privileges} TO app #{maybe(50, 'WITH GRANT OPTION')}") if chance?(40)
      return %w[default default default admin] if chance?(60)

      play('CREATE USER dev')
      holder = chance?(25) ? create_default_role : 'dev'
      privileges = list(several(Grammar::Accounts::DATABASE_PRIVILEGES, 12..18))
      play("GRANT #{privileges} ON test.* TO #{holder} #{maybe(50, 'WITH GRANT OPTION')}")
      number(0..2).times { play("GRANT #{partial_privileges} TO #{holder} #{maybe(50, 'WITH GRANT OPTION')}") }
      %w[dev dev dev default admin]
    end

    def create_default_role
      ['CREATE ROLE r1', "GRANT r1 TO dev #{maybe(50, 'WITH ADMIN OPTION')}", 'SET DEFAULT ROLE r1 FOR dev']
        .each { |source| play(source) }
      'r1'
    end

    def partial_privileges
      general = ["#{list(several(Grammar::Accounts::GLOBAL_PRIVILEGES, 1..3))} ON *.*",
                 "#{pick('SELECT', 'INSERT', 'UPDATE', 'DELETE')} ON mysql.*", 'SELECT ON test.*']
      return pick(general) if !exists?('TABLE') || chance?(40)

      pick("#{list(several(Grammar::Accounts::DATABASE_PRIVILEGES, 1..9))} ON vault.*", 'SELECT (id) ON vault.t1',
           "#{list(several(Grammar::Accounts::TABLE_PRIVILEGES, 1..6))} ON vault.t1",
           "#{pick('SELECT', 'INSERT', 'SELECT, INSERT')} ON vault.s1", 'EXECUTE ON FUNCTION vault.f1')
    end

    def create_tables
      number(1..3).times do
        name = new_name('TABLE')
        play(create_table("CREATE TABLE #{name}")) or play("CREATE TABLE #{name} (id INT PRIMARY KEY, c1 INT)")
        table = catalog.tables.find { |it| it.name == name }
        play(insert_rows(table, 1)) if table && chance?(85)
      end
    end

    def catalog = @catalog ||= Catalog.new(@player.definitions)

    def as(session)
      previous, @session = @session, session
      yield.tap { @session = previous }
    end

    # Returns whether the statement succeeded.
    def play(source, direct: nil)
      @catalog = nil
      @player.play_step(Step.new(@session, source, direct)).tap { throw :found if @player.finding }
    end
  end
end
