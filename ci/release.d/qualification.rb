# frozen_string_literal: true

require 'fileutils'
require 'json'
require 'open3'

module Release
  # One command of the qualification.
  #
  # - `name`: a row of the table, or `ROW/PART`. The parts of a row run and are resumed separately.
  # - `command`: a Bash script, which runs in the root of the checkout.
  # - `counts`: maps a unit to a pattern in the output. The pattern's numbers are added up, or else its matches counted.
  # - `versions`: a command that prints what was tested.
  # - `needs`: maps a tool's name to a command that succeeds if this machine has it.
  # - `labs`: how many labs the check runs, if others may run beside it. Otherwise it has the machine to itself.
  Check = Struct.new(:name, :command, :counts, :versions, :needs, :labs, keyword_init: true) do
    def row = name.split('/').first
  end

  # Runs checks on the commit of a checkout, and keeps their results between runs.
  class Qualification
    class Refused < StandardError; end

    # What a suite prints about a part that it has left out, although it exits with 0.
    OMISSION = /^WARNING: .*(not tested|skipped).*|\b[1-9]\d* pending\b/
    MAX_LABS = 3
    RunningCheck = Struct.new(:check, :pid, :log, :deadline)

    # `time_limit` is in seconds, and applies to each check.
    def initialize(root, checks, mix_commits: false, time_limit: 3 * 3600)
      @root = root
      @checks = checks
      @dir = File.join(root, 'target/qualify')
      @commit = clean_commit
      @results = File.exist?(results_file) ? JSON.parse(File.read(results_file)) : {}
      @mix_commits = mix_commits
      @time_limit = time_limit
      @running = []
    end

    # Runs the named rows and parts, or else all checks that have not passed.
    def run(names = [])
      selected = names.empty? ? @checks.reject { |check| outcome(check) == 'passed' } : checks_named(names)
      FileUtils.mkdir_p(@dir)
      selected.each do |check|
        collect_results until room_for?(check)
        start(check)
      end
      collect_results until @running.empty?
    ensure
      stop(@running)
    end

    def table
      rows = @checks.group_by(&:row).map do |row, parts|
        results = parts.filter_map { |part| result_of(part) }
        commits = results.map { |result| result['commit'][0, 8] }.uniq
        counts = counts_of(parts).map { |unit, total| "#{total} #{unit}" }
        versions = results.filter_map { |result| result['versions'] }.uniq
        [row, commits.join(', '), counts.join(', '), verdict(parts), versions.join('; ')]
      end
      lines = [%w[Check Commit Count Result Versions], %w[---] * 5, *rows].map { |row| "| #{row.join(' | ')} |" }
      commits = @checks.filter_map { |check| result_of(check)&.fetch('commit') }.uniq
      lines << '' << '**These results are from different commits.**' if commits.size > 1
      lines.join("\n")
    end

    def exit_code
      verdicts = @checks.group_by(&:row).values.map { |parts| verdict(parts) }
      return 1 if verdicts.any?(/\Afailed/)

      verdicts.all?('passed') ? 0 : 3
    end

    private

    def results_file = File.join(@dir, 'results.json')
    def outcome(check) = result_of(check)&.fetch('outcome')
    def result_of(check) = @results[check.name]&.then { |it| it if @mix_commits || it['commit'] == @commit }
    def now = Process.clock_gettime(Process::CLOCK_MONOTONIC)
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

    def checks_named(names)
      named = names.flat_map do |name|
        checks = @checks.select { |check| [check.name, check.row].include?(name) }
        checks.any? ? checks : raise(Refused, "unknown check #{name}; see --help")
      end
      @checks & named
    end

    def room_for?(check) = [check, *@running.map(&:check)].sum { |it| it.labs || MAX_LABS } <= MAX_LABS

    def start(check)
      missing = check.needs.to_h.reject { |_, probe| shell(probe).last.success? }.keys
      return record(check, 'outcome' => 'not run', 'reason' => "needs #{missing.join(' and ')}") if missing.any?

      # An interrupted check must not keep its earlier result.
      record(check, nil)
      log = File.join(@dir, "#{check.name.tr('/', '-')}-#{Time.now.utc.strftime('%Y%m%dT%H%M%S')}.log")
      warn "#{check.name}: running; the output is in #{log}"
      # The lab's variables would change what is tested.
      env = ENV.keys.grep(/\A(LAB|LAB_.*|UPDATE_GOLDEN|GOLDEN)\z/).to_h { |name| [name, nil] }
      pid = spawn(env, 'bash', '-euo', 'pipefail', '-c', check.command,
                  chdir: @root, pgroup: true, in: File::NULL, %i[out err] => log)
      @running << RunningCheck.new(check, pid, log, now + @time_limit)
    end

    # Also ends the processes that the checks have started.
    def stop(running_checks)
      running_checks.each { |running| Process.kill('TERM', -running.pid) }
      running_checks.each { |running| Process.wait(running.pid) }
      @running -= running_checks
    end

    # Records each check that has ended or run out of time.
    def collect_results
      sleep 0.2
      @running.dup.each do |running|
        _, status = Process.wait2(running.pid, Process::WNOHANG)
        if status
          @running.delete(running)
          raise Refused, "the commit changed while #{running.check.name} ran" unless clean_commit == @commit

          record(running.check, judge(running.check, status.success?, File.read(running.log, encoding: 'UTF-8').scrub))
        elsif now > running.deadline
          stop([running])
          record(running.check, 'outcome' => 'failed', 'reason' => "stopped after #{@time_limit} s")
        end
      end
    end

    def judge(check, has_passed, output)
      counts = check.counts.to_h.transform_values do |pattern|
        output.scan(pattern).sum { |match| match.is_a?(Array) ? Integer(match.first) : 1 }
      end
      result = { 'counts' => counts, 'versions' => check.versions && shell(check.versions).first.strip }
      return result.merge('outcome' => 'failed') unless has_passed
      return result.merge('outcome' => 'not run', 'reason' => "in part (#{output[OMISSION]})") if output[OMISSION]

      result.merge('outcome' => 'passed')
    end

    # Returns the total for each unit of which the parts have tested any.
    def counts_of(parts)
      counts = parts.filter_map { |part| result_of(part)&.[]('counts') }
      {}.merge(*counts) { |_, total, count| total + count }.select { |_, total| total.positive? }
    end

    # Returns the result of a row. One part may be empty, such as a spec file whose examples are all in the gate.
    def verdict(parts)
      open = parts.reject { |part| outcome(part) == 'passed' }
      is_empty = parts.any?(&:counts) && counts_of(parts).empty?
      return is_empty ? 'failed: it tested nothing' : 'passed' if open.empty?
      return result_of(open.first)&.values_at('outcome', 'reason')&.compact&.join(': ') || 'not run' if parts.one?

      failed = open.select { |part| outcome(part) == 'failed' }
      failed.any? ? "failed: #{failed.map(&:name).join(', ')}" : "not run: #{open.size} of #{parts.size} parts"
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
