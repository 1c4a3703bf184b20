# frozen_string_literal: true

require 'json'
require 'open3'
require 'tempfile'
require 'tmpdir'
require 'yaml'
require_relative '../../../ci/lab.d/job_templates'
require_relative '../../../ci/lab.d/packages'

# Renders job templates as the BOSH director does, with example links.
module Rendering
  GOLDEN = File.join(RELEASE_DIR, 'spec', 'golden')
  SPECIAL_CHARS = %(it's "q" \\ `b` \#{x} <%= y %> : - # & * ! | > %s ; -- /* ü 😀\t\u2028)

  # Properties of pxc-release that the mariadb job declares only to reject them.
  REJECTED_PROPERTIES = %w[engine_config tls.galera].freeze
  # The backup job's only required property.
  BACKUP_KEY = { 'authentication' => { 'key' => 'k' * 20 } }.freeze
  LOCAL_BACKUPS = BACKUP_KEY.merge('directory' => '/var/vcap/store/backups').freeze
  JOBS = Hash.new { |jobs, name| jobs[name] = JobTemplates::Job.new(RELEASE_DIR, name) }

  def job(name) = JOBS[name]

  def members(count = 3)
    Array.new(count) do |n|
      { 'name' => 'mysql', 'index' => n, 'id' => "id-#{n}", 'az' => "z#{n + 1}", 'address' => "10.0.0.#{n + 4}",
        'bootstrap' => n.zero?, 'properties' => {} }
    end
  end

  def mariadb_link(count = 3, properties = {})
    shared = { 'cluster_name' => 'galera', 'port' => 3306, 'agent_timeout' => '3s', 'stall_timeout' => '10m',
               'stall_timeout_overrides' => {}, 'allow_plaintext' => true }
    { 'instances' => members(count), 'properties' => shared.merge(properties) }
  end

  def agent_link(properties = {})
    shared = { 'port' => 9200, 'password' => 'secret', 'tls' => { 'server_name' => 'galera-agent' } }
    { 'instances' => members, 'properties' => shared.merge(properties) }
  end

  def proxy_link(count = 2)
    instances = Array.new(count) do |n|
      { 'name' => 'proxy', 'index' => n, 'id' => "proxy-#{n}", 'az' => "z#{n + 1}", 'address' => "10.0.0.#{n + 20}",
        'bootstrap' => n.zero?, 'properties' => {} }
    end
    { 'instances' => instances, 'properties' => { 'port' => 3306 } }
  end

  def links(count: 3, mariadb: {}, agent: {})
    { 'mariadb' => mariadb_link(count, mariadb), 'galera-agent' => agent_link(agent), 'proxy' => proxy_link,
      'mariadb-11-8' => { 'instances' => members(count), 'properties' => {} } }
  end

  def instance_spec(index)
    { 'name' => 'mysql', 'index' => index, 'id' => "id-#{index}", 'address' => "10.0.0.#{index + 4}",
      'bootstrap' => index.zero?, 'persistent_disk' => 1024, 'deployment' => 'db' }
  end

  # Uses the members' instance IDs, so that `instance_spec` also identifies an arbitrator.
  def arbitrator_link = { 'instances' => members.map { |m| m.merge('name' => 'arbitrator') }, 'properties' => {} }

  # The instance spec of one of the link's instances, such as a proxy on a dedicated VM.
  def instance_spec_from(link, index)
    link['instances'].fetch(index).slice('name', 'index', 'id', 'address', 'bootstrap')
  end

  def render(name, file, properties: {}, links: self.links, index: 1, spec: nil)
    needs_arbitrator = name == 'arbitrator' && links.any? && !links.key?('arbitrator')
    links = links.merge('arbitrator' => arbitrator_link) if needs_arbitrator
    used = links.slice(*job(name).consumes)
    spec ||= name == 'proxy' && used['proxy'] ? instance_spec_from(used['proxy'], index) : instance_spec(index)
    # Most examples are not about TLS.
    properties = { 'allow_plaintext' => true, **properties } if name == 'mariadb'
    job(name).render(file, properties: properties, links: used, spec: spec)
  end

  # Renders every template of a job. Returns destination => text.
  def render_job(name, **options) = job(name).destinations.to_h { |file| [file, render(name, file, **options)] }

  # Like `render_job`, but without validation, so that placeholders can stand in for certificates and other values.
  def render_unvalidated(name, **options)
    job(name).destinations.grep_v(%r{\Avalidation/}).to_h { |file| [file, render(name, file, **options)] }
  end

  def deep_merge(one, other) = one.merge(other) { |_, a, b| a.is_a?(Hash) && b.is_a?(Hash) ? deep_merge(a, b) : b }

  # { 'a' => { 'b' => 1 } } from 'a.b' and 1
  def nested(dotted, value) = dotted.split('.').reverse.reduce(value) { |inner, key| { key => inner } }

  # Parses a my.cnf with MariaDB's own parser. Returns option => value.
  def parse_my_cnf(text, section = 'mysqld')
    Tempfile.create('my.cnf') do |file|
      file.write(text)
      file.flush
      out, status = Open3.capture2('my_print_defaults', "--defaults-file=#{file.path}", section)
      expect(status).to be_success
      out.lines.map { |l| l.chomp.delete_prefix('--').split('=', 2) }.to_h
    end
  end

  # Compares the text with a golden file. UPDATE_GOLDEN=1 regenerates the file.
  def expect_golden(text, file)
    path = File.join(GOLDEN, file)
    File.write(path, text) if ENV['UPDATE_GOLDEN']
    expect(text).to eq(File.read(path)), "differs from spec/golden/#{file}; UPDATE_GOLDEN=1 regenerates it"
  end

  # Returns the paths of all executables from the LAB_PROFILE build, or else from the most recent Cargo build.
  def self.programs
    builds = Dir[File.join(RELEASE_DIR, 'target', ENV.fetch('LAB_PROFILE', '{release,debug}'), 'mariadb-galera')]
    built = builds.max_by { |file| File.mtime(file) }
    raise 'the executables are not built: run cargo build' unless built

    Lab::Packages.link_programs(File.dirname(built)) | [File.join(File.dirname(built), 'galera-backup')]
  end

  def self.program(name) = programs.find { |path| File.basename(path) == name }

  # Runs `program --check-config` on the text, so that templates and executables cannot drift apart.
  def check_config(program, text)
    Dir.mktmpdir do |dir|
      File.write(File.join(dir, 'config.yml'), text)
      yield dir if block_given?
      Open3.capture3(Rendering.program(program), '--config', File.join(dir, 'config.yml'), '--check-config')
    end
  end
end

RSpec.configure { |c| c.include Rendering, type: :rendering }
