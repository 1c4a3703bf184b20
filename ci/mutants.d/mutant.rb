# frozen_string_literal: true

require 'json'
require 'open3'

module Mutants
  OUT = File.expand_path('../../target/mutants', __dir__)

  def self.give_up(why)
    warn "ci/mutants: #{why}"
    exit 2
  end

  # One change, as cargo-mutants makes it up. Places count the characters of its file.
  class Mutant
    attr_reader :number, :name, :file, :text

    # Those of these files, or of all facts and judgement.
    def self.of(files)
      files = %w[src/galera/** src/cluster/**] if files.empty?
      list, status = Open3.capture2(*%w[cargo mutants --config ci/mutants.d/mutants.toml --list --json], *files.flat_map { |f| ['--file', f] })
      Mutants.give_up('cargo-mutants lists nothing. If it is missing: cargo install cargo-mutants --locked') unless status.success?
      texts, alike = Hash.new { |all, file| all[file] = File.read(file) }, Hash.new(0)
      # Outside of functions are the factors of constants, such as 24 * 3600: a choice, and no rule.
      JSON.parse(list).select { |told| told['function'] }.map.with_index(1) do |told, number|
        # Without its line, so that it keeps its name while the file changes around it.
        name = told.fetch('name').sub(/:\d+:\d+:/, ':').split.join(' ')
        new(told, number, (alike[name] += 1) == 1 ? name : "#{name} (#{alike[name]})", texts[told['file']])
      end
    end

    def initialize(told, number, name, text)
      @told, @number, @name, @file, @text = told, number, name, told['file'], text
    end

    # What is between the braces of its function. As rustfmt writes it, the first one ends a line.
    def body
      @body ||= places(@told['function']['span']).then do |function|
        text.index(/\{$/, text.index(/^\s*(pub\S* )?(const )?fn /, text.rindex(/^/, function.begin))) + 1...function.end - 1
      end
    end

    def function = "#{file}:#{body.begin}"
    def returns = @told['function']['return_type']

    def changed_body
      change = places(@told['span'])
      "#{text[body.begin...change.begin]} #{@told['replacement']} #{text[change.end...body.end]}"
    end

    def shown = @told['span']['start'].then { |at| "#{at['line']}:#{at['column']}: #{text.lines[at['line'] - 1].strip}" }

    private

    def places(span)
      from, to = span.values_at('start', 'end').map { |at| text.lines.take(at['line'] - 1).sum(&:size) + at['column'] - 1 }
      from...to
    end
  end
end
