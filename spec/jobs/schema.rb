# frozen_string_literal: true

# A job's properties_schema.json, from its spec. It says of which kind each value is; the templates check the rest.
#
# The director validates what templates get (job_instance_renderer.rb): the declared properties only, with their defaults, and
# null for those without a value. So a schema cannot find a name that is misspelt.
module Schema
  # The director takes no other one.
  DRAFT = 'https://json-schema.org/draft/2020-12/schema'
  # YAML makes a number of 11.8, and a variable may make text of 3306.
  TEXT = { 'type' => %w[string number] }.freeze
  NUMBER = TEXT.merge('pattern' => '^([0-9.]+[KMGTkmgt]?)?$').freeze
  # YAML takes a bare on and off for true and false.
  OTHERWISE = { %w[maintenance mode] => { 'type' => %w[string boolean] },
                # The template takes one name for a list of one.
                **%w[events excluded_users].to_h { |name| [['mariadb', "audit_log.#{name}"], { 'type' => %w[array string] }] } }.freeze

  def self.of(spec)
    spec.fetch('properties').each_with_object({ '$schema' => DRAFT, **group }) do |(name, said), root|
      *parents, leaf = name.split('.')
      kind = OTHERWISE.fetch([spec['name'], name]) { like(said.fetch('default', said['example'])) }
      kind = kind.merge('type' => [*kind['type'], 'null']) if said['default'].nil?
      parents.reduce(root) { |node, key| node['properties'][key] ||= group }['properties'][leaf] = kind
    end
  end

  def self.group = { 'type' => 'object', 'properties' => {} }

  def self.like(value)
    case value
    when Numeric then NUMBER
    when String, nil then TEXT
    else { 'type' => type(value) }
    end
  end

  def self.type(value)
    { Hash => 'object', Array => 'array', String => 'string', Numeric => 'number', NilClass => 'null' }.find { |kind, _| value.is_a?(kind) }&.last || 'boolean'
  end

  # The properties that break a schema, by the three keywords that are used here.
  def self.broken(schema, value, path = [])
    fits = Array(schema['type']).include?(type(value)) && (!value.is_a?(String) || value.match?(schema.fetch('pattern', '')))
    return [path.join('.')] unless fits
    schema.fetch('properties', {}).flat_map { |name, inner| broken(inner, value[name], path + [name]) }
  end
end
