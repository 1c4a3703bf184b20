# frozen_string_literal: true

require_relative 'client'
require_relative 'cluster'
require_relative 'targets'

module RandomRestores
  # One run of `ci/test random-restores`, from creating the lab to removing it.
  class Run
    TRANSACTIONS_BETWEEN_EVENTS = 20
    MAX_PAUSE = 0.3
    LOG_DIR = File.join(Lab::RELEASE, 'target', 'lab-logs', 'random-restores')

    def initialize(lab, seed:, targets:, rounds:, keep: false)
      @lab, @seed, @target_count, @rounds, @keep = lab, seed, targets, rounds, keep
      # Separate generators, so that the number of transactions, which depends on timing, does not change the events.
      @workload_random, @event_random, @target_random, @pause_random = Array.new(4) { |n| Random.new((seed * 4) + n) }
      @started_at, @failures = Time.now, 0
    end

    # Returns true if every restore matched the ledger.
    def call
      log("seed #{@seed}")
      @lab.down
      @cluster = Cluster.new(@lab)
      @client = Client.new(@cluster, @workload_random)
      run_workload
      targets = Targets.new(@client.ledger, wait_until_archived, @target_random)
      log("#{targets.entries.size} of #{@client.ledger.size} transactions are in the window; " \
          "not acknowledged: #{@client.unacknowledged.tally}")
      check_dumps(targets.pick(@target_count))
      check_cluster_restore(targets.pick(Targets::KINDS.size).sample(random: @target_random))
      log(@failures.zero? ? "PASSED: #{@target_count} dumps and one restore match " \
                            'the ledger' : "FAILED: #{@failures} checks, with seed #{@seed}")
      passed = @failures.zero?
    ensure
      save_logs unless passed
      @lab.down if passed || !@keep
    end

    private

    def log(message) = puts(format('%4d s  %s', Time.now - @started_at, message))

    def run_workload
      @cluster.take_backup(Cluster::ARCHIVER)
      # The job may have taken a backup before the database existed, which the ledger does not describe.
      @cluster.remove_older_backups
      @rounds.times do |round|
        Cluster::EVENTS.shuffle(random: @event_random).each do |event|
          run_during_workload(event, round.zero? ? Cluster::ARCHIVER : Cluster::MEMBERS.sample(random: @event_random))
        end
      end
      # Binlogs are archived up to a commit.
      TRANSACTIONS_BETWEEN_EVENTS.times { run_transaction }
      @client.run_transaction(:append)
      Cluster::MEMBERS.each do |member|
        compare("mysql/#{member} after the workload", @client.state, @cluster.live_state(member))
      end
    end

    def run_during_workload(event, member)
      TRANSACTIONS_BETWEEN_EVENTS.times { run_transaction }
      log("#{event} on mysql/#{member}")
      acting = Thread.new { @cluster.public_send(event, member) }
      # Keeps the member busy, so that the crash is likely to interrupt a transaction.
      @client.run_transaction(member: member) { acting.join } while event == :crash && acting.alive?
      running = Thread.new do
        acting.join
        @cluster.wait_healthy
      end
      run_transaction { running.join } while running.alive?
      running.join
    end

    def run_transaction(&wait_for_event)
      @client.run_transaction(&wait_for_event)
      sleep(@pause_random.rand * MAX_PAUSE)
    end

    # Returns the list of backups once its recovery window includes the last transaction.
    def wait_until_archived
      last = @client.ledger.last
      listing = Lab.wait('the last transaction to be archived', 90, pause: 1) do
        listing = @cluster.list_backups
        window = listing['recovery_window']
        next unless window && Time.iso8601(window['to']) >= last.started_at.floor

        # Several transactions can have the same time.
        archived = @cluster.backup(0, 'transactions', window['backup'], '--json').out.lines.map do |line|
          JSON.parse(line)['seqno']
        end
        newest_backup = listing['backups'].map { |backup| backup['seqno'] }.max
        listing if [*archived.compact, newest_backup].max > last.seqno_before
      end
      log("#{listing['backups'].size} backups; window: #{JSON.generate(listing['recovery_window'])}")
      listing
    end

    # Each member dumps one target at a time.
    def check_dumps(targets)
      queue = Queue.new(targets).close
      workers = Cluster::MEMBERS.map do |member|
        Thread.new do
          while (target = queue.pop)
            label = "dump #{target.arguments.join(' ')}"
            result = @cluster.backup(member, 'dump', *target.arguments, '--database', DATABASE)
            if result.ok?
              compare(label, target.state, State.from_dump(result.out), result.err)
            else
              report_failure(label, [result.err])
            end
          end
        end
      end
      workers.each(&:join)
    end

    def check_cluster_restore(target)
      @cluster.restore(Cluster::MEMBERS.sample(random: @target_random), target.arguments)
      Cluster::MEMBERS.each do |member|
        compare("mysql/#{member} after restore #{target.arguments.join(' ')}", target.state,
                @cluster.live_state(member))
      end
    end

    def compare(label, expected, actual, messages = nil)
      differences = expected.differences(actual)
      differences.empty? ? log("ok      #{label}") : report_failure(label, [*differences.first(10), *messages])
    end

    def report_failure(label, details)
      @failures += 1
      log("FAILED  #{label}\n#{details.join("\n").gsub(/^/, ' ' * 16)}")
    end

    def save_logs
      FileUtils.rm_rf(LOG_DIR)
      FileUtils.mkdir_p(LOG_DIR)
      lines = (@client&.ledger || []).map do |entry|
        [entry.started_at.utc.iso8601(3), "#{entry.seqno_before}..#{entry.seqno_after}", entry.id ? entry.id_text : '-',
         entry.change.statements.join('; ')].join("\t")
      end
      File.write(File.join(LOG_DIR, 'ledger.txt'), lines.join("\n"))
      @lab.vms.each { |vm| FileUtils.cp_r(vm.vcap('sys', 'log'), File.join(LOG_DIR, vm.name.tr('/', '-'))) }
      log("logs and ledger: #{LOG_DIR}")
    rescue SystemCallError => e
      warn "cannot save the logs: #{e.message}"
    end
  end
end
