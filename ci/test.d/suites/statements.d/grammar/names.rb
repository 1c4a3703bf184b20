# frozen_string_literal: true

require_relative '../catalog'

module Statements
  module Grammar
    # Names of objects. Most names fit the statement, according to `catalog`, and a few do not.
    module Names
      PREFIXES = { 'TABLE' => 't', 'SEQUENCE' => 's', 'VIEW' => 'v', 'TRIGGER' => 'g', 'PROCEDURE' => 'p',
                   'FUNCTION' => 'f', 'PACKAGE' => 'k', 'EVENT' => 'e', 'DATABASE' => 'db', 'USER' => 'u',
                   'ROLE' => 'r' }.freeze
      UNUSUAL = ['`café`', '`a b`', '`order`', '`x``y`', '`T1`', '`表`'].freeze
      # What a script assumes about a table that the catalog does not show.
      ASSUMED = "  `id` int(11) NOT NULL,\n  `c1` int(11)"

      private

      def exists?(kind) = catalog.names(kind).any?

      def new_name(kind)
        return pick(UNUSUAL) if kind != 'DATABASE' && chance?(5)

        is_qualified = !%w[DATABASE USER ROLE TRIGGER].include?(kind) && chance?(10)
        prefix = "#{"#{pick(catalog.names('DATABASE')) || 'test'}." if is_qualified}#{PREFIXES.fetch(kind)}"
        names, taken = (1..9).map { |index| "#{prefix}#{index}" }, catalog.names(kind)
        names.find { |name| !taken.include?(name.delete_prefix('test.')) } || names.first
      end

      def old_name(kind)
        return pick(catalog.names(pick('TABLE', 'VIEW', 'SEQUENCE'))) || 'missing' if chance?(3)

        names = catalog.names(kind)
        own = names.grep_v(/\Avault\b/)
        pick(own.any? && chance?(88) ? own : names) || new_name(kind)
      end

      # Returns a Catalog::Table. Under LOCK TABLES, or with temporary tables, it is mostly one of those.
      def old_table
        name = @focus.any? && chance?(70) ? pick(@focus) : old_name('TABLE')
        catalog.tables.find { |it| it.name == name } || Catalog::Table.new(name, ASSUMED)
      end

      def old_column(table) = pick(table.columns)&.name || 'id'

      # Returns the start of a CREATE statement, up to the name. `options` precede the kind.
      def create(kind, options = '', name: nil)
        variant = weighted(plain: 7, replace: 2, conditional: 1)
        is_taken = chance?(variant == :plain ? 3 : 60)
        name ||= is_taken ? old_name(kind) : new_name(kind)
        replace = variant == :replace ? '⟦OR REPLACE⟧' : ''
        "CREATE #{replace} #{options} #{kind} #{'⟦IF NOT EXISTS⟧' if variant == :conditional} #{name}"
      end

      def drop(kind, count = 1..1)
        "DROP #{kind} #{maybe(35, 'IF EXISTS')} #{list_of(count) { chance?(8) ? new_name(kind) : old_name(kind) }}"
      end

      def definer
        account = pick('CURRENT_USER', 'CURRENT_USER()', 'CURRENT_ROLE', 'app', 'nobody@localhost', old_name('USER'),
                       old_name('ROLE'))
        maybe(20, "DEFINER = #{account}")
      end
    end
  end
end
