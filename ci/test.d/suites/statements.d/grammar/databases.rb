# frozen_string_literal: true

module Statements
  module Grammar
    # Statements for whole databases, and FLUSH.
    module Databases
      OPTIONS = ['CHARSET latin1', 'CHARSET utf8', 'CHARSET utf8mb4', 'COLLATE utf8mb4_bin', 'CHARSET DEFAULT',
                 'COLLATE uca1400_ai_ci', "COMMENT 'é'"].freeze
      FLUSHED = ['PRIVILEGES', 'STATUS', 'HOSTS', 'USER_RESOURCES', 'QUERY CACHE', 'ENGINE LOGS',
                 'BINARY LOGS', 'TABLE_STATISTICS'].freeze

      private

      def database_statement
        other = pick(catalog.names('DATABASE') - ['test']) || 'db1'
        case weighted(create: 5, alter: 3, drop: 2, use: 1)
        when :create then "#{create('DATABASE', name: pick(new_name('DATABASE'), 'db1'))} #{maybe(50, OPTIONS)}"
        when :alter then "ALTER DATABASE #{pick('', 'test', other)} #{pick(OPTIONS)}"
        when :drop then "DROP DATABASE #{maybe(50, 'IF EXISTS')} #{chance?(8) ? 'test' : other}"
        when :use then "USE #{pick('test', other)}"
        end
      end

      def flush
        flushed = chance?(35) ? "TABLES #{maybe(60, old_table.name)}" : list(several(FLUSHED, 1..2))
        "FLUSH #{maybe(15, 'LOCAL')} #{flushed}"
      end
    end
  end
end
