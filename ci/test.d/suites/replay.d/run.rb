# frozen_string_literal: true

require 'json'
require_relative 'corpus'
require_relative 'interpreter'
require_relative 'known_differences'
require_relative 'player'
require_relative 'transaction_player'

module Replay
  # Replays a list of tests, and appends the result of each to a file, from which an interrupted run can continue.
  class Run
    PASSES = %w[autocommit transactions].freeze
    SECONDS_PER_TEST = 40 * Lab::TIMEOUT_FACTOR

    # `tests` are pairs of a pass and a test's name.
    def initialize(tests, results_file) = (@tests, @results_file, @build = tests, results_file, Servers.build)

    # Replays the tests that have no result yet, and starts none after `deadline`.
    def replay(deadline:)
      remaining = @tests - results.map { |result| result.values_at(:pass, :test) }
      return if remaining.empty?

      @servers = Servers.new
      @player = Player.new(@servers)
      remaining.each do |pass, name|
        break if deadline && Time.now > deadline

        result = replay_test(pass, name)
        File.write(@results_file, "#{JSON.generate(result)}\n", mode: 'a')
        puts "#{pass} #{name}: #{result[:statements]} statements, #{result[:findings].size} findings"
      end
    ensure
      @servers&.remove
    end

    # Prints the counts, and each finding that is not in the list of known differences. Returns whether there is none.
    def report
      all = results
      findings = all.flat_map { |result| result[:findings].map { |fields| [result, Finding.new(**fields)] } }
      classes = findings.group_by { |_, finding| KnownDifference.find(finding, @build)&.name }
      unknown = classes.delete(nil) || []
      unknown.each { |result, finding| puts "UNKNOWN in #{result[:pass]} #{result[:test]}: #{finding}" }
      classes.sort.each do |name, list|
        puts "known: #{name}, #{list.size} times in #{list.map { |result, _| result[:test] }.uniq.size} tests"
      end
      puts "#{@build}: #{all.size} of #{@tests.size} tests replayed, #{all.count { |it| !it[:complete] }} of them in " \
           "part; #{all.sum { |it| it[:statements] }} statements, #{findings.size} findings, #{unknown.size} unknown"
      unknown.empty?
    end

    private

    def results
      lines = File.exist?(@results_file) ? File.readlines(@results_file, encoding: 'UTF-8') : []
      lines.map { |line| JSON.parse(line, symbolize_names: true) }
    end

    def replay_test(pass, name)
      started = Time.now
      is_complete, count, findings = play(pass, name)
      # A difference from the plain server counts only if it is the same in a second run.
      doubtful = findings.reject { |it| it.about_members? || KnownDifference.find(it, @build) }
      if doubtful.any?
        repeated = play(pass, name).last.map { |it| [it.statements.last, it.detail] }
        findings -= doubtful.reject { |it| repeated.include?([it.statements.last, it.detail]) }
      end
      { pass: pass, test: name, complete: is_complete, statements: count, seconds: (Time.now - started).round(1),
        findings: findings.map(&:to_h) }
    end

    def play(pass, name)
      @player.reset
      player = pass == 'transactions' ? TransactionPlayer.new(@player) : @player
      interpreter = Interpreter.new(player, suite: Corpus::DIRECTORY, scratch_dir: @servers.scratch_dir,
                                            deadline: Time.now + SECONDS_PER_TEST)
      is_complete = interpreter.call(Corpus.path(name))
      player.close('default')
      [is_complete, @player.count, @player.findings]
    end
  end
end
