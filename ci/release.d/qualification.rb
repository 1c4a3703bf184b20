# frozen_string_literal: true

require 'fileutils'
require 'json'
require 'open3'
require 'timeout'

module Release
  # One row of the qualification.
  #
  # - `command`: a Bash script, which runs in the root of the checkout.
  # - `counts`: maps a unit to a pattern in the output. The pattern's numbers are added up, or else its matches counted.
  # - `versions`: a command that prints what was tested.
  # - `needs`: maps a tool's name to a command that succeeds if this machine has it.
  Check = Struct.new(:name, :command, :counts, :versions, :needs, keyword_init: true)

  # Runs checks on the commit of a checkout, and keeps their results between runs.
  class Qualification
    class Refused < StandardError; end

    # What a suite prints about a part that it has left out, although it exits with 0.
    OMISSION = /^WARNING: .*(not tested|skipped).*|\b[1-9]\d* pending\b/

    # `time_limit` is in seconds, and applies to each check.
    def initialize(root, checks, mix_commits: false, time_limit: 3 * 3600)
      @root = root
      @checks = checks
      @dir = File.join(root, 'target/qualify')
      @commit = clean_commit
      @results = File.exist?(results_file) ? JSON.parse(File.read(results_file)) : {}
      @mix_commits = mix_commits
      @time_limit = time_limit
    end

    # Runs the named checks, or else all that have not passed.
    def run(names = [])
      unknown = names - @checks.map(&:name)
      raise Refused, "unknown check #{unknown.join(', ')}; see --help" if unknown.any?

      FileUtils.mkdir_p(@dir)
      selected = @checks.select { |check| names.any? ? names.include?(check.name) : outcome(check) != 'passed' }
      selected.each do |check|
        # An interrupted check must not keep its earlier result.
        record(check, nil)
        record(check, perform(check))
      end
    end

    def table
      rows = @checks.map do |check|
        result = result_of(check) || { 'outcome' => 'not run' }
        outcome = result.values_at('outcome', 'reason').compact.join(': ')
        [check.name, result['commit']&.slice(0, 8), result['count'], outcome, result['versions']]
      end
      lines = [%w[Check Commit Count Result Versions], %w[---] * 5, *rows].map { |row| "| #{row.join(' | ')} |" }
      commits = @checks.filter_map { |check| result_of(check)&.fetch('commit') }.uniq
      lines << '' << '**These results are from different commits.**' if commits.size > 1
      lines.join("\n")
    end

    def exit_code
      outcomes = @checks.map { |check| outcome(check) }
      return 1 if outcomes.include?('failed')

      outcomes.all?('passed') ? 0 : 3
    end

    private

    def results_file = File.join(@dir, 'results.json')
    def outcome(check) = result_of(check)&.fetch('outcome')
    def result_of(check) = @results[check.name]&.then { |it| it if @mix_commits || it['commit'] == @commit }
    def shell(script) = Open3.capture2e('bash', '-euo', 'pipefail', '-c', script, chdir: @root)

    def output_of(script)
      output, status = shell(script)
      status.success? ? output.strip : raise(Refused, "`#{script}` failed: #{output}")
    end

    def clean_commit
      changes = output_of('git status --porcelain')
      raise Refused, "the checkout has changes; commit or remove them:\n#{changes}" unless changes.empty?

      output_of('git rev-parse HEAD')
    end

    def perform(check)
      missing = check.needs.to_h.reject { |_, probe| shell(probe).last.success? }.keys
      return { 'outcome' => 'not run', 'reason' => "needs #{missing.join(' and ')}" } if missing.any?

      log = File.join(@dir, "#{check.name}-#{Time.now.utc.strftime('%Y%m%dT%H%M%S')}.log")
      warn "#{check.name}: running; the output is in #{log}"
      has_passed = execute(check.command, log)
      raise Refused, "the commit changed while #{check.name} ran" unless clean_commit == @commit

      judge(check, has_passed, File.read(log, encoding: 'UTF-8').scrub)
    rescue Timeout::Error
      { 'outcome' => 'failed', 'reason' => "stopped after #{@time_limit} s" }
    end

    # Returns whether the script succeeded. A timeout or an interruption also ends the processes that it has started.
    def execute(script, log)
      # The lab's variables would change what is tested.
      env = ENV.keys.grep(/\A(LAB|LAB_.*|UPDATE_GOLDEN|GOLDEN)\z/).to_h { |name| [name, nil] }
      pid = spawn(env, 'bash', '-euo', 'pipefail', '-c', script,
                  chdir: @root, pgroup: true, in: File::NULL, %i[out err] => log)
      status = Timeout.timeout(@time_limit) { Process.wait2(pid).last }
      status.success?
    ensure
      if pid && !status
        Process.kill('TERM', -pid)
        Process.wait(pid)
      end
    end

    def judge(check, has_passed, output)
      count = check.counts.to_h.filter_map do |unit, pattern|
        total = output.scan(pattern).sum { |match| match.is_a?(Array) ? Integer(match.first) : 1 }
        "#{total} #{unit}" if total.positive?
      end
      result = { 'count' => count.join(', '), 'versions' => check.versions && shell(check.versions).first.strip }
      return result.merge('outcome' => 'failed') unless has_passed
      return result.merge('outcome' => 'not run', 'reason' => "in part (#{output[OMISSION]})") if output[OMISSION]
      return result.merge('outcome' => 'failed', 'reason' => 'it tested nothing') if check.counts && count.empty?

      result.merge('outcome' => 'passed')
    end

    def record(check, result)
      @results[check.name] = result&.merge('commit' => @commit)
      warn "#{check.name}: #{result['outcome']}" if result
      File.write("#{results_file}.new", JSON.pretty_generate(@results))
      File.rename("#{results_file}.new", results_file)
      File.write(File.join(@dir, 'table.md'), "#{table}\n")
    end
  end
end
