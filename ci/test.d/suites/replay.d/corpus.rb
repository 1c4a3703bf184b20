# frozen_string_literal: true

module Replay
  # MariaDB's regression tests, from Debian's package mariadb-test-data. A test is named by its path, as in main/insert.
  module Corpus
    DIRECTORY = '/usr/share/mysql/mysql-test'
    SUITES = %w[sql_sequence main innodb rpl versioning gcol vcol json compat binlog parts].freeze
    # What applications do most comes first. A test ranks by the first of these that its name matches.
    TOPICS = [
      /insert|update|delete|replace|load|auto_?inc|foreign|fk|cascade|trigger|trans|savepoint|commit|rollback|sequence/,
      /create|alter|drop|rename|truncate|view|default|constraint|check|temp|lock|unique|key/,
      %r{\bsp\b|sp[-_]|\bps\b|proc|function|event|type_|json|strict|versioning/|col/},
      %r{\A(?!main/(ctype|func|subselect|select|join|range|order|group|derived|opt|win|stat|mysql))}
    ].freeze
    # Tests that need another platform or page size, or hours.
    EXCLUDED = %r{source\s+include/(big_test|windows|is_embedded|have_innodb_(4|8|32|64)k)\.inc}
    # Tests whose routines measure the server's own process.
    MEASURING = %w[main/plugin_vars main/profiling main/stack].freeze

    # Returns the names of all tests, in the order in which they are replayed.
    def self.names
      ranked = SUITES.flat_map.with_index do |suite, suite_rank|
        paths = Dir.glob("{,suite/}#{suite}/**/*.test", base: DIRECTORY).grep_v(%r{/include/})
        paths.reject { |path| File.binread(File.join(DIRECTORY, path)).match?(EXCLUDED) }.map do |path|
          name = path.delete_prefix('suite/').delete_suffix('.test').sub('/t/', '/')
          [TOPICS.index { |topic| name.downcase.match?(topic) } || TOPICS.size, suite_rank, name]
        end
      end
      ranked.sort.map(&:last) - MEASURING
    end

    # Returns the file of a test, or nil.
    def self.path(name)
      candidates = ["#{name}.test", "suite/#{File.dirname(name)}/t/#{File.basename(name)}.test", "suite/#{name}.test"]
      candidates.map { |it| File.join(DIRECTORY, it) }.find { |it| File.file?(it) }
    end
  end
end
