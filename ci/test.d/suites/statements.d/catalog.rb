# frozen_string_literal: true

module Statements
  # The objects that exist, parsed from `Replay::Contents#definitions`. All names are quoted, and qualified unless they
  # are in the database `test`.
  class Catalog
    Column = Struct.new(:name, :type, :is_generated)

    Table = Struct.new(:name, :definition) do
      def columns
        definition.scan(/^  (`.+?`) (\S+)(.*)/).map do |name, type, rest|
          Column.new(Catalog.shorten(name), type, rest.include?('GENERATED'))
        end
      end

      def indexes = definition.scan(/KEY (`.+?`) \(/).flatten
      def constraints = definition.scan(/CONSTRAINT (`.+?`)/).flatten
      def partitioning = definition[/PARTITION BY (?:LINEAR )?(\w+)/, 1]
      def partitions = definition.scan(/\bPARTITION `(\w+)`/).flatten
      def versioned? = definition.include?('WITH SYSTEM VERSIONING')
      def sequence? = definition.include?('SEQUENCE=1')
    end

    # Removes the default database, and the quotes that a name does not need.
    def self.shorten(name) = name.delete_prefix('`test`.').gsub(/`([a-z]\d*|[a-z]+\d+|id|vault|test)`/, '\1')

    def initialize(definitions)
      @definitions = definitions.sort.to_h { |pair| pair.map { |it| it.dup.force_encoding('UTF-8').scrub } }
    end

    def tables = tables_and_sequences.reject(&:sequence?)

    # `kind` is TABLE, SEQUENCE, VIEW, TRIGGER, PROCEDURE, FUNCTION, PACKAGE, EVENT, DATABASE, USER or ROLE.
    def names(kind)
      case kind
      when 'TABLE' then tables.map(&:name)
      when 'SEQUENCE' then tables_and_sequences.select(&:sequence?).map(&:name)
      when 'TRIGGER' then entries('TRIGGERS').values.flat_map { |text| text.scan(/TRIGGER .*?\b(g\d)\b/).flatten }
      when 'VIEW', 'DATABASE' then entries(kind).keys.map { |name| Catalog.shorten(name) }
      when 'USER', 'ROLE' then accounts(kind)
      else entries(kind).keys.grep_v(/\ABODY /).map { |name| Catalog.shorten(name.gsub(/[^.]+/, '`\0`')) }
      end
    end

    # Pairs of an account and the object on which it has privileges.
    def grants
      entries('GRANT').keys.filter_map do |key|
        user, host, object = key.match(/\A(.*?)@(\S*) (.*)/).captures
        [account(user, host), object] unless system_account?(user)
      end
    end

    private

    def entries(kind)
      @definitions.select { |key, _| key.start_with?("#{kind} ") }.transform_keys { |key| key[(kind.size + 1)..] }
    end

    def tables_and_sequences = entries('TABLE').map { |name, definition| Table.new(Catalog.shorten(name), definition) }

    # A role has no host.
    def accounts(kind)
      entries('ACCOUNT').keys.map { |key| key.split('@', 2) }
        .select { |user, host| !system_account?(user) && user != 'PUBLIC' && host.empty? == (kind == 'ROLE') }
        .map { |user, host| account(user, host) }
    end

    def account(user, host) = [user.match?(/\A\w+\z/) ? user : "`#{user}`", *([host] - ['', '%'])].join('@')
    def system_account?(user) = %w[root mysql mariadb.sys].include?(user)
  end
end
