# frozen_string_literal: true

require 'etc'
require_relative 'build'

module Mutants
  # Runs each mutant against the tests that reach its function, fastest first.
  class Runner
    Test = Struct.new(:name, :seconds, :reached_functions)
    # Only deterministic tests of pure code. The model and property tests take minutes, and every rule should be covered
    # by a table-driven test case.
    TESTS = %w[galera:: cluster:: words:: timeline:: --skip cluster::model --skip cluster::anything].freeze
    ENVIRONMENT = { 'PROPTEST_RNG_SEED' => '1', 'PROPTEST_CASES' => '32', 'PROPTEST_MAX_SHRINK_ITERS' => '0',
                    'PROPTEST_DISABLE_FAILURE_PERSISTENCE' => '1', 'RUST_MIN_STACK' => (64 << 20).to_s, 'RUST_BACKTRACE' => '0' }.freeze

    def initialize(executable)
      @executable = executable
      names = run('--list', *TESTS).first.scan(/^(\S+): test$/).flatten
      @tests = parallel_map(names) { |name| run_baseline(name) }.sort_by(&:seconds)
    end

    def survivors(mutants)
      warn "testing #{mutants.size} mutants with #{@tests.size} tests"
      parallel_map(mutants) { |mutant| mutant if survives?(mutant) }.compact.sort_by(&:number)
    end

    private

    def run_baseline(name)
      output, status = run('--exact', '--nocapture', name)
      Mutants.fail!("#{name} fails on unmutated code:\n#{output.lines.grep_v(/\A(reached |$)/).join}") unless status.success?
      Test.new(name, output[/finished in ([\d.]+)s/, 1].to_f, output.scan(/^reached (\S+)$/).flatten)
    end

    def survives?(mutant)
      function = mutant.function
      quick, slow = @tests.select { |test| test.reached_functions.include?(function) }.partition { |test| test.seconds < 0.03 }
      [quick, *slow.each_slice(1)].reject(&:empty?).all? do |tests|
        run('--exact', *tests.map(&:name), mutant: mutant.number, seconds: 3 + (5 * tests.sum(&:seconds)).ceil).last.success?
      end
    end

    # A mutant may loop or allocate endlessly, which counts as killed. The limit is on CPU time, so that other load on the
    # machine does not affect it.
    def run(*args, mutant: 0, seconds: 600)
      Open3.capture2e(ENVIRONMENT.merge('MUTANT' => mutant.to_s), @executable, '--test-threads=1', *args,
                      chdir: File.join(Build::TREE, 'src'), rlimit_cpu: seconds, rlimit_as: 4 << 30, rlimit_core: 0)
    end

    def parallel_map(items, &block)
      queue = Queue.new(items).close
      Array.new(Etc.nprocessors) { Thread.new { Enumerator.produce { queue.pop }.lazy.take_while(&:itself).map(&block).to_a } }.flat_map(&:value)
    end
  end
end
