# frozen_string_literal: true

require 'etc'
require_relative 'build'

module Mutants
  # Tries each change with the tests that reach its function, the quick ones first.
  class Trial
    Test = Struct.new(:name, :seconds, :reaches)
    # Tests of what is pure, which say the same each time. Those that search take minutes, and a rule is to have a row in a table.
    TESTS = %w[galera:: cluster:: words:: timeline:: --skip cluster::model --skip cluster::anything].freeze
    ENVIRONMENT = { 'PROPTEST_RNG_SEED' => '1', 'PROPTEST_CASES' => '32', 'PROPTEST_MAX_SHRINK_ITERS' => '0',
                    'PROPTEST_DISABLE_FAILURE_PERSISTENCE' => '1', 'RUST_MIN_STACK' => (64 << 20).to_s, 'RUST_BACKTRACE' => '0' }.freeze

    def initialize(executable)
      @executable = executable
      names = run('--list', *TESTS).first.scan(/^(\S+): test$/).flatten
      @tests = beside_each_other(names) { |name| unchanged(name) }.sort_by(&:seconds)
    end

    def survivors(mutants)
      warn "trying #{mutants.size} changes with #{@tests.size} tests"
      beside_each_other(mutants) { |mutant| mutant if lives?(mutant) }.compact.sort_by(&:number)
    end

    private

    def unchanged(name)
      said, status = run('--exact', '--nocapture', name)
      Mutants.give_up("#{name} fails without any change:\n#{said.lines.grep_v(/\A(reached |$)/).join}") unless status.success?
      Test.new(name, said[/finished in ([\d.]+)s/, 1].to_f, said.scan(/^reached (\S+)$/).flatten)
    end

    def lives?(mutant)
      function = mutant.function
      quick, slow = @tests.select { |test| test.reaches.include?(function) }.partition { |test| test.seconds < 0.03 }
      [quick, *slow.each_slice(1)].reject(&:empty?).all? do |tests|
        run('--exact', *tests.map(&:name), mutant: mutant.number, seconds: 3 + (5 * tests.sum(&:seconds)).ceil).last.success?
      end
    end

    # A change may compute, or take memory, without end: that is noticed too. By the processor's time, which other work does not stretch.
    def run(*words, mutant: 0, seconds: 600)
      Open3.capture2e(ENVIRONMENT.merge('MUTANT' => mutant.to_s), @executable, '--test-threads=1', *words,
                      chdir: File.join(Build::TREE, 'src'), rlimit_cpu: seconds, rlimit_as: 4 << 30, rlimit_core: 0)
    end

    def beside_each_other(items, &block)
      queue = Queue.new(items).close
      Array.new(Etc.nprocessors) { Thread.new { Enumerator.produce { queue.pop }.lazy.take_while(&:itself).map(&block).to_a } }.flat_map(&:value)
    end
  end
end
