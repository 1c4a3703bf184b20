# frozen_string_literal: true

module Statements
  module Grammar
    # Statements for accounts, roles and privileges.
    module Accounts
      TABLE_PRIVILEGES = ['SELECT', 'INSERT', 'UPDATE', 'DELETE', 'CREATE', 'DROP', 'ALTER', 'INDEX', 'REFERENCES',
                          'TRIGGER', 'CREATE VIEW', 'SHOW VIEW', 'DELETE HISTORY'].freeze
      DATABASE_PRIVILEGES = [*TABLE_PRIVILEGES, 'CREATE TEMPORARY TABLES', 'LOCK TABLES', 'EXECUTE', 'EVENT',
                             'CREATE ROUTINE', 'ALTER ROUTINE'].freeze
      GLOBAL_PRIVILEGES = ['CREATE USER', 'RELOAD', 'SET USER', 'SELECT', 'UPDATE', 'INSERT', 'PROCESS'].freeze
      LIMITS = ['WITH MAX_USER_CONNECTIONS 50', 'WITH MAX_QUERIES_PER_HOUR 9999999', 'REQUIRE NONE', 'ACCOUNT UNLOCK',
                'ACCOUNT LOCK', 'PASSWORD EXPIRE NEVER', 'PASSWORD EXPIRE INTERVAL 9 DAY', 'PASSWORD EXPIRE'].freeze
      PASSWORD_HASH = "'*#{'AB' * 20}'".freeze

      private

      # Scripts need `admin`, so they seldom change it.
      def old_user
        return pick('CURRENT_USER', 'CURRENT_USER()', 'admin', new_name('USER')) if chance?(15)

        pick(catalog.names('USER') - ['admin']) || 'app'
      end

      def new_user = "#{new_name('USER')}#{maybe(15, '@localhost')}"

      def grantee
        return pick('PUBLIC', 'CURRENT_ROLE') if chance?(6)

        exists?('ROLE') && chance?(25) ? old_name('ROLE') : old_user
      end

      def authentication
        pick("IDENTIFIED BY 'secret'", "IDENTIFIED BY 'é'", "IDENTIFIED BY ''", 'IDENTIFIED VIA unix_socket',
             "IDENTIFIED BY PASSWORD #{PASSWORD_HASH}",
             "IDENTIFIED VIA mysql_native_password USING PASSWORD('secret') ⟦OR unix_socket⟧")
      end

      def user_statement
        case weighted(create: 4, alter: 3, drop: 1, rename: 1, password: 3)
        when :create
          "#{create('USER', name: '')} #{list_of(1..2) { "#{chance?(88) ? new_user : old_user} " }} " \
          "#{maybe(50, authentication)} #{maybe(25, LIMITS)}"
        when :alter
          "ALTER USER #{maybe(20, 'IF EXISTS')} #{list_of(1..2) { "#{old_user} #{maybe(60, authentication)}" }} " \
          "#{maybe(50, LIMITS)}"
        when :drop then "DROP USER #{maybe(30, 'IF EXISTS')} #{list_of(1..2) { old_user }}"
        when :rename then "RENAME USER #{list_of(1..2) { "#{old_user} TO u#{number(1..20)}" }}"
        when :password then password_statement
        end
      end

      def password_statement
        password = pick("PASSWORD('secret')", "PASSWORD('é')", "OLD_PASSWORD('secret')", PASSWORD_HASH, "''")
        "SET #{maybe(8, '@n = 3,')} PASSWORD #{maybe(50, "FOR #{old_user}")} = #{password} #{maybe(8, ', @n = @n + 1')}"
      end

      def role_statement
        if !exists?('ROLE') || chance?(20)
          return "#{create('ROLE')} #{maybe(30, "WITH ADMIN #{pick(old_user, 'CURRENT_ROLE', old_name('ROLE'))}")}"
        end

        role = old_name('ROLE')
        holder = pick(catalog.grants.select { |_, object| object == role }.map(&:first)) || old_user
        grant = "GRANT #{role} TO #{list_of(1..2) { grantee }} #{maybe(8, authentication)} " \
                "#{maybe(35, 'WITH ADMIN OPTION')}"
        pick(grant, grant, grant, "REVOKE #{maybe(25, 'ADMIN OPTION FOR')} #{role} FROM #{holder}", drop('ROLE', 1..2),
             "SET ROLE #{role}", "SET DEFAULT ROLE #{pick(role, role, 'NONE')} #{maybe(50, "FOR #{holder}")}")
      end

      def grant_statement
        receivers = list_of(1..2) { chance?(12) ? "#{pick(new_user, old_user)} #{authentication}" : grantee }
        return "GRANT PROXY ON #{old_user} TO #{receivers} #{maybe(30, 'WITH GRANT OPTION')}" if chance?(8)

        "GRANT #{privileges_on_object} TO #{receivers} #{maybe(35, 'WITH GRANT OPTION', LIMITS.first)}"
      end

      def revoke_statement
        holder, object = catalog.grants.sample(random: @random)
        return "REVOKE ALL PRIVILEGES, GRANT OPTION FROM #{list_of(1..2) { grantee }}" if !holder || chance?(10)
        return "REVOKE #{privileges_on_object} FROM #{list_of(1..2) { grantee }}" if chance?(15)

        "REVOKE #{held_privileges(object)} FROM #{list([holder, *(grantee if chance?(15))])}"
      end

      # `object` is as in Catalog#grants.
      def held_privileges(object)
        return "PROXY ON #{object.split.last.delete_suffix('@%')}" if object.start_with?('PROXY ')
        return "EXECUTE ON #{object}" if object.match?(/\A(PROCEDURE|FUNCTION|PACKAGE) /)
        return object if catalog.names('ROLE').include?(object)

        database, table, column = object.split('.').map { |part| "`#{part}`" }
        privileges = column ? "SELECT (#{column})" : pick('ALL', 'GRANT OPTION', list(several(TABLE_PRIVILEGES, 1..3)))
        "#{privileges} ON #{database}.#{table || '*'}"
      end

      def privileges_on_object
        table, routine = old_table, pick('PROCEDURE', 'FUNCTION')
        case weighted(global: 2, database: 4, table: 3, column: 2, routine: exists?(routine) ? 4 : 0)
        when :global then "#{list(several(GLOBAL_PRIVILEGES, 1..3))} ON *.*"
        when :database
          database = pick('*', 'test.*', '`db%`.*', "#{old_name('DATABASE')}.*")
          "#{chance?(25) ? 'ALL' : list(several(DATABASE_PRIVILEGES, 1..6))} ON #{database}"
        when :table then "#{chance?(25) ? 'ALL' : list(several(TABLE_PRIVILEGES, 1..4))} ON #{table.name}"
        when :column
          "#{list_of(1..2) { "#{pick('SELECT', 'INSERT', 'UPDATE', 'REFERENCES')} (#{old_column(table)})" }} " \
          "ON #{table.name}"
        when :routine then "#{pick('EXECUTE', 'ALTER ROUTINE', 'ALL')} ON #{routine} #{old_name(routine)}"
        end
      end
    end
  end
end
