# frozen_string_literal: true

require 'etc'
require_relative 'build'

module Mutants
  # Runs each mutant against the tests that reach its function, fastest first.
  class Runner
    Test = Struct.new(:crate_dir, :name, :seconds, :reached_functions)
    # Only deterministic tests of pure code run, which two crates mix with other code. The `model` crate is left out:
    # its tests take minutes, and every rule should be covered by a table-driven test case.
    FILTERS = { 'backup' => %w[rules:: binlog::tests], 'supervisor' => %w[deploy_checks::] }.freeze
    ENVIRONMENT = { 'PROPTEST_RNG_SEED' => '1', 'PROPTEST_CASES' => '32', 'PROPTEST_MAX_SHRINK_ITERS' => '0',
                    'PROPTEST_DISABLE_FAILURE_PERSISTENCE' => '1', 'RUST_MIN_STACK' => (64 << 20).to_s,
                    'RUST_BACKTRACE' => '0' }.freeze

    def initialize(executables)
      @executables = executables
      names = executables.keys.flat_map do |dir|
        [dir].product(run(dir, '--list', *FILTERS[File.basename(dir)]).first.scan(/^(\S+): test$/).flatten)
      end
      @tests = parallel_map(names) { |dir, name| run_baseline(dir, name) }.sort_by(&:seconds)
    end

    def survivors(mutants)
      warn "testing #{mutants.size} mutants with #{@tests.size} tests"
      parallel_map(mutants) { |mutant| mutant if survives?(mutant) }.compact.sort_by(&:number)
    end

    private

    def run_baseline(crate_dir, name)
      output, status = run(crate_dir, '--exact', '--nocapture', name)
      unless status.success?
        Mutants.fail!("#{name} fails on unmutated code:\n#{output.lines.grep_v(/\A(reached |$)/).join}")
      end
      Test.new(crate_dir, name, output[/finished in ([\d.]+)s/, 1].to_f, output.scan(/^reached (\S+)$/).flatten)
    end

    def survives?(mutant)
      function = mutant.function
      quick, slow = @tests
        .select { |test| test.reached_functions.include?(function) }
        .partition { |test| test.seconds < 0.03 }
      [*quick.group_by(&:crate_dir).values, *slow.each_slice(1)].all? do |tests|
        run(tests.first.crate_dir, '--exact', *tests.map(&:name), mutant: mutant.number,
            seconds: 3 + (5 * tests.sum(&:seconds)).ceil).last.success?
      end
    end

    # A mutant may loop or allocate endlessly, which counts as killed. The limit is on CPU time, so that other load on
    # the machine does not affect it.
    def run(crate_dir, *args, mutant: 0, seconds: 600)
      Open3.capture2e(ENVIRONMENT.merge('MUTANT' => mutant.to_s), @executables.fetch(crate_dir), '--test-threads=1',
                      *args,
                      chdir: crate_dir, rlimit_cpu: seconds, rlimit_as: 4 << 30, rlimit_core: 0)
    end

    def parallel_map(items, &block)
      queue = Queue.new(items).close
      Array.new(Etc.nprocessors) do
        Thread.new { Enumerator.produce { queue.pop }.lazy.take_while(&:itself).map(&block).to_a }
      end.flat_map(&:value)
    end
  end
end
