# frozen_string_literal: true

require 'fileutils'
require 'json'
require 'openssl'
require 'securerandom'
require 'yaml'

class Lab
  # A deployment manifest with ops files applied and variables interpolated, as by the BOSH CLI and director.
  class Manifest
    class Invalid < StandardError; end

    # `deployment_name` is what an operator passes as `-v deployment_name=NAME`.
    def initialize(path, ops: [], variables_file:, deployment_name: 'mariadb-galera')
      @deployment_name = deployment_name
      @tree = load(path)
      ops.each { |file| load(file).each { |op| apply(op, file) } }
      @variables = Variables.new(variables_file, @tree['variables'] || [])
    end

    def deployment = @tree.fetch('name')
    def groups = @variables.fill(@tree.fetch('instance_groups'))
    def update = @tree.fetch('update', {})
    def stemcell = @tree.dig('stemcells', 0, 'os')
    def to_yaml = YAML.dump(@tree)
    def dns_addresses? = @tree.dig('features', 'use_dns_addresses') == true

    # Maps the name of an instance group to the DNS aliases of the links that its jobs provide.
    def aliases
      domains = lambda do |job|
        links = job.fetch('provides', {}).values.grep(Hash)
        links.flat_map { |link| link.fetch('aliases', []) }.map { |it| it.fetch('domain') }
      end
      groups.to_h { |group| [group['name'], group['jobs'].flat_map(&domains)] }.reject { |_, names| names.empty? }
    end

    private

    def load(path)
      YAML.safe_load(File.read(path).gsub('((deployment_name))', @deployment_name), aliases: true)
    rescue SystemCallError, Psych::Exception => e
      raise Invalid, "#{path}: #{e.message}"
    end

    # Applies a `replace` or `remove` operation with a path such as /instance_groups/name=mysql/jobs/-. As in the BOSH
    # CLI, every step of the path must exist, except a step that ends in `?` and the steps after it.
    def apply(operation, file)
      steps = operation.fetch('path').split('/').drop(1)
      required = steps.take_while { |step| !step.end_with?('?') }.size
      steps = steps.map { |step| step.delete_suffix('?') }
      if operation['type'] == 'remove'
        remove(@tree, steps, required)
      else
        replace(@tree, steps, required, operation['value'])
      end
    rescue KeyError, Invalid => e
      raise Invalid, "#{file}: #{operation['path']}: #{e.message}"
    end

    # `required` is the number of leading steps that must exist.
    def replace(node, (step, *rest), required, value)
      return node << value if step == '-'
      if step.end_with?(':after')
        return node.insert(find(node, step.delete_suffix(':after'), required: true) + 1, value)
      end

      key = find(node, step, required: required.positive? || node.is_a?(Array)) || step
      return node[key] = value if rest.empty?

      replace(node[key] ||= rest.first == '-' ? [] : {}, rest, required - 1, value)
    end

    def remove(node, (step, *rest), required)
      key = find(node, step, required: required.positive?) or return
      return remove(node[key], rest, required - 1) if rest.any?

      node.is_a?(Array) ? node.delete_at(key) : node.delete(key)
    end

    # Returns the hash key or array index that a step selects, or nil.
    def find(node, step, required:)
      found = node.is_a?(Array) ? index_of(node, step) : (step if node.key?(step))
      found.nil? && required ? raise(Invalid, "nothing matches #{step}") : found
    end

    def index_of(list, step)
      return Integer(step) if step.match?(/\A-?\d+\z/)

      key, value = step.split('=', 2)
      list.index { |item| item[key] == value }
    end
  end

  # The ((variables)) of a manifest: passwords and certificates, generated once and stored in a file.
  class Variables
    def initialize(file, definitions)
      @file = file
      @values = File.exist?(file) ? YAML.safe_load(File.read(file)) : {}
      generated = definitions.reject { |d| @values[d['name']] }.each { |d| @values[d['name']] = generate(d) }
      # Write only after a change, because several Director objects may use one lab concurrently.
      File.write(file, YAML.dump(@values), perm: 0o600) if generated.any?
    end

    def fill(node)
      case node
      when Hash then node.transform_values { |v| fill(v) }
      when Array then node.map { |v| fill(v) }
      when /\A\(\(([^)]+)\)\)\z/ then value(Regexp.last_match(1))
      when String then node.gsub(/\(\(([^)]+)\)\)/) { value(Regexp.last_match(1)) }
      else node
      end
    end

    private

    def value(path)
      found = path.split('.').reduce(@values) { |node, key| node.is_a?(Hash) ? node[key] : nil }
      found.nil? ? raise(Manifest::Invalid, "variable ((#{path})) is not defined") : found
    end

    def generate(definition)
      case definition['type']
      when 'password' then SecureRandom.alphanumeric(24)
      when 'certificate' then certificate(definition['options'] || {})
      else raise Manifest::Invalid, "variable #{definition['name']}: unsupported type #{definition['type']}"
      end
    end

    def certificate(options)
      key = OpenSSL::PKey::RSA.new(2048)
      signer = options['ca'] && @values.fetch(options['ca'])
      cert = unsigned_certificate(options, key, signer)
      cert.sign(signer ? OpenSSL::PKey.read(signer['private_key']) : key, OpenSSL::Digest.new('SHA256'))
      { 'ca' => signer ? signer['certificate'] : cert.to_pem, 'certificate' => cert.to_pem,
        'private_key' => key.to_pem }
    end

    def unsigned_certificate(options, key, signer)
      cert = OpenSSL::X509::Certificate.new
      cert.version = 2
      cert.serial = SecureRandom.random_number(1 << 60)
      cert.subject = OpenSSL::X509::Name.parse("/CN=#{options.fetch('common_name')}")
      cert.issuer = signer ? OpenSSL::X509::Certificate.new(signer['certificate']).subject : cert.subject
      cert.public_key = key.public_key
      cert.not_before = Time.now - 3600
      cert.not_after = Time.now + (options.fetch('duration', 365) * 24 * 3600)
      add_extensions(cert, options, signer ? OpenSSL::X509::Certificate.new(signer['certificate']) : cert)
      cert
    end

    def add_extensions(cert, options, issuer)
      factory = OpenSSL::X509::ExtensionFactory.new(issuer, cert)
      add = ->(*extension) { cert.add_extension(factory.create_extension(*extension)) }
      # Like BOSH's config-server, add key identifiers. OpenSSL needs them to distinguish two CAs with the same name
      # during a rotation.
      add.call('subjectKeyIdentifier', 'hash')
      add.call('authorityKeyIdentifier', 'keyid:always')
      return add.call('basicConstraints', 'CA:TRUE', true) if options['is_ca']

      names = options.fetch('alternative_names', [options.fetch('common_name')])
      add.call('subjectAltName', names.map { |n| n.match?(/\A[\d.]+\z/) ? "IP:#{n}" : "DNS:#{n}" }.join(','))
      usages = options.fetch('extended_key_usage', ['server_auth'])
      add.call('extendedKeyUsage', usages.map { |usage| usage.sub('_auth', 'Auth') }.join(','))
    end
  end
end
