# frozen_string_literal: true

# Generates a job's properties_schema.json from its spec. The schema checks only types; the templates check the rest.
#
# The director validates what the templates receive (job_instance_renderer.rb): only declared properties, with defaults
# applied and null for unset ones. A schema therefore cannot detect a misspelled property name.
module Schema
  # The only draft that the director accepts.
  DRAFT = 'https://json-schema.org/draft/2020-12/schema'
  # YAML parses 11.8 as a number, and a variable can supply 3306 as a string.
  TEXT = { 'type' => %w[string number] }.freeze
  NUMBER = TEXT.merge('pattern' => '^([0-9.]+[KMGTkmgt]?)?$').freeze
  # YAML parses unquoted on and off as true and false.
  OVERRIDES = { %w[maintenance mode] => { 'type' => %w[string boolean] },
                # The template accepts a single name in place of a list.
                **%w[events excluded_users].to_h { |name| [['mariadb', "audit_log.#{name}"], { 'type' => %w[array string] }] } }.freeze

  def self.from_spec(spec)
    spec.fetch('properties').each_with_object({ '$schema' => DRAFT, **empty_object }) do |(name, definition), root|
      *parents, leaf = name.split('.')
      kind = OVERRIDES.fetch([spec['name'], name]) { for_value(definition.fetch('default', definition['example'])) }
      kind = kind.merge('type' => [*kind['type'], 'null']) if definition['default'].nil?
      parents.reduce(root) { |node, key| node['properties'][key] ||= empty_object }['properties'][leaf] = kind
    end
  end

  def self.empty_object = { 'type' => 'object', 'properties' => {} }

  def self.for_value(value)
    case value
    when Numeric then NUMBER
    when String, nil then TEXT
    else { 'type' => type(value) }
    end
  end

  def self.type(value)
    { Hash => 'object', Array => 'array', String => 'string', Numeric => 'number', NilClass => 'null' }.find { |kind, _| value.is_a?(kind) }&.last || 'boolean'
  end

  # Returns the properties that violate a schema. Supports only `type`, `pattern` and `properties`.
  def self.violations(schema, value, path = [])
    valid = Array(schema['type']).include?(type(value)) && (!value.is_a?(String) || value.match?(schema.fetch('pattern', '')))
    return [path.join('.')] unless valid
    schema.fetch('properties', {}).flat_map { |name, inner| violations(inner, value[name], path + [name]) }
  end
end
