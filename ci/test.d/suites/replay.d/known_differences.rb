# frozen_string_literal: true

require 'yaml'
require_relative 'statement'

module Replay
  # A class of differences from one server. known_differences.yml lists them, and explains the fields.
  class KnownDifference
    FILE = File.join(__dir__, 'known_differences.yml')
    BUILDS = %w[debian-10.11 debian-11.8 shipped-10.11 shipped-11.8].freeze

    def self.all = @all ||= YAML.safe_load_file(FILE).map { |name, entry| new(name, entry) }

    def self.in_build(build) = all.select { |it| it.occurs_in?(build) }

    # Returns the class that explains a Finding on this build, or nil.
    def self.find(finding, build) = in_build(build).find { |it| it.match?(finding) }

    attr_reader :name

    def initialize(name, entry) = (@name, @entry = name, entry)

    def builds = @entry.fetch('builds', BUILDS)
    def occurs_in?(build) = builds.include?(build)
    def patterns = @entry.fetch('patterns')

    # The reduced cases, and the ways around them. Each is a list of pairs of a session's name and a Statement.
    def reduced_cases = @entry.fetch('cases').map { |script| steps(script) }
    def workarounds = @entry.fetch('instead', []).map { |script| steps(script) }

    def match?(finding) = patterns.any? { |pattern| match_pattern?(pattern, finding) }

    private

    def steps(script)
      script.lines(chomp: true).map do |line|
        session, text = line.match(/\A(\w+)> (.*)/)&.captures || ['default', line]
        [session, Statement.new(text)]
      end
    end

    def match_pattern?(pattern, finding)
      return false unless Array(pattern.fetch('kind')).include?(finding.kind)
      # Whatever a failed statement leaves on one member needs a pattern that is about just that.
      return false if finding.after_error && finding.about_members? && !pattern['after_error']

      texts = { 'statement' => finding.statements, 'last_statement' => finding.statements.last(1),
                'detail' => [finding.detail], 'schema' => [finding.schema], 'settings' => [finding.settings] }
      pattern.except('kind', 'after_error').all? do |field, source|
        texts.fetch(field).any?(Regexp.new(source, Regexp::IGNORECASE | Regexp::MULTILINE))
      end
    end
  end
end
