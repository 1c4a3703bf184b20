# frozen_string_literal: true

require 'time'
require_relative '../lab.d/lab'
require_relative 'accepted_losses'
require_relative 'applier_load'
require_relative 'binlog_check'
require_relative 'options'
require_relative 'schedule'
require_relative 'workload'
require_relative 'faults'
require_relative 'switchovers'
require_relative 'ticket_load'
require_relative 'transactions'
require_relative 'writer_faults'
require_relative 'missed_vote'
require_relative 'operation'
require_relative 'operator'
require_relative 'invariants'
require_relative 'position_monitor'
require_relative 'backup_check'
require_relative 'results'

module Chaos
  # Runs one seed: starts a workload on a healthy cluster, performs a BOSH operation, injects the scheduled faults,
  # repairs them, waits for recovery and checks the invariants.
  class Run
    # Seconds that a fault may overrun the schedule. FAULT_LIMIT covers a drain, stop or errand; LONG_FAULT_LIMIT a
    # rolling deploy or several recoveries.
    FAULT_LIMIT = 150
    LONG_FAULT_LIMIT = 600

    attr_reader :seed, :schedule, :failures

    def initialize(lab, seed, schedule, options, within:, operation: nil, operator: true, out: $stdout)
      @lab, @seed, @schedule, @options = lab, seed, schedule, options
      @within, @use_operator, @out = within, operator, out
      @failures, @log, @started_at, @accepted_losses = [], [], Time.now, AcceptedLosses.new
      # Set here because a run can fail before the checks start.
      @workload, @invariants, @operator = Workload.new(lab, "s#{seed}"), nil, Operator.new(lab, method(:log))
      @operation = Operation.new(lab, operation, seed, method(:log)) if operation
    end

    def failed? = @failures.any?

    def call(backups: false, transactions: false, votes: false, appliers: false, shortages: false)
      await_health('the initial cluster to be healthy', 90)
      Workload.prepare(@lab)
      @workload.start
      # Most votes end in an SST or two, after which a member takes minutes to catch up with busy clients.
      is_calm = votes || appliers || shortages
      @transactions = Transactions.new(@lab, pause: is_calm ? 0.4 : 0.02).tap(&:start) if transactions
      @ticket_load = TicketLoad.new(@lab).tap(&:start) if shortages
      @binlog_check, @applier_load = BinlogCheck.new(@lab), ApplierLoad.new(@lab).tap(&:start) if appliers
      sleep 1
      perform_operation if @operation
      return self if failed?

      @initial_epochs, @backup_check = epoch_history, (BackupCheck.new(@lab) if backups)
      @positions = PositionMonitor.new(@lab).start
      @server_logs = @lab.members.to_h { |member| [member, Lab::LogTail.new(@lab.vm(member), Lab::LogTail::SERVER)] }
      inject_faults
      @invariants = Invariants.new(@lab, @workload)
      await_recovery
      redeploy if @failures.empty? && @faults.half_deployed?
      # The members' columns are read in turn, so DDL must not change them meanwhile.
      @applier_load&.stop
      check_missed_vote if transactions && @failures.empty?
      check_diagnosis if @failures.empty?
      check_writes(@repaired_at + @seconds) if @failures.empty?
      check_single_writer if @lab.instances_with_job('proxy').any? && @failures.empty?
      @workload.stop
      [@transactions, @ticket_load].compact.each(&:stop)
      may_be_read_only = @schedule.items.any? { |item| %w[full_disk disk].include?(item.how) }
      @failures.concat(@transactions.failures(may_be_read_only: may_be_read_only)) if transactions && @seconds
      accept_forced_bootstraps
      @failures.concat(@invariants.check(@accepted_losses).failures) if @seconds
      @failures.concat(@operator.refusals, @positions.failures)
      @failures.concat(@applier_load.failures(@server_logs)) if appliers
      @failures.concat(@ticket_load.failures) if shortages && @seconds
      @failures.concat(@binlog_check.failures) if appliers && @failures.empty?
      @failures.concat(@backup_check.failures) if backups && @failures.empty?
      self
    rescue Lab::Error, SystemCallError => e
      @failures << "test harness error: #{e.message}"
      self
    ensure
      @workload.stop
      @transactions&.stop
      [@applier_load, @ticket_load].compact.each(&:stop)
      @positions&.stop
      # Do not record an interrupted run as a pass.
      record_result if failed? || !$!
      save_logs if failed?
      save_server_logs if @server_logs
    end

    def log(what)
      @log << format('%s %6.1f s  %s', Time.now.utc.strftime('%T.%L'), Time.now - @started_at, what)
      @out.puts("    #{@log.last}") if ENV['CHAOS_VERBOSE']
    end

    # Directory for the logs of a failed seed.
    def log_dir
      @log_dir ||= File.join(Lab::RELEASE, 'target', 'chaos', "#{@seed}-#{Time.now.utc.strftime('%Y%m%dT%H%M%S')}")
    end

    private

    def await_health(what, limit)
      invariants = Invariants.new(@lab, nil)
      Lab.wait(what, limit, pause: 0.5) { invariants.healthy? }
    end

    def perform_operation
      @operation.call
      if @operation.failures.any?
        return @failures.concat(@operation.failures.map { |failure| "#{@operation.kind}: #{failure}" })
      end

      @invariants = Invariants.new(@lab, @workload)
      unless @lab.members.size == @options.members
        @failures << "#{@lab.members.size} members exist instead of #{@options.members}"
      end
      begin
        await_health('all members to be Synced', @within)
      rescue Lab::Error => e
        @failures << "#{e.message}: #{diagnosis_summary}"
      end
      check_diagnosis if @failures.empty?
      check_writes(Time.now) if @failures.empty?
      @failures.concat(@invariants.check_ledger.failures)
      @failures.map! { |failure| "after #{@operation.kind}: #{failure}" }
      @operation.failures.concat(@failures)
    end

    def inject_faults
      @faults, from = Faults.new(@lab, method(:log), @accepted_losses, @transactions), now
      threads = @schedule.items.map do |item|
        Thread.new do
          sleep [item.at - (now - from), 0].max
          item = WriterFaults.aim(item, @lab, @transactions&.last_writer)
          log("start #{item}")
          @faults.inject(item)
          log("end   #{item.fault} on #{item.on.join(',')}")
        rescue Lab::Error, SystemCallError => e
          log("error #{item.fault} on #{item.on.join(',')}: #{e.message.split("\n").join(' ')[0, 400]}")
          # No other fault interferes with this one, so a step that fails is a recovery that did not happen.
          @failures << e.message if item.fault == 'stale-node'
        end
      end
      ends = now + @schedule.items.map(&:ends).max
      threads.zip(@schedule.items).each do |thread, item|
        limit = %w[deploy scale replace readdress stale-node].include?(item.fault) ? LONG_FAULT_LIMIT : FAULT_LIMIT
        next if thread.join([ends + limit - now, 0.1].max)

        thread.kill
        @failures << "#{item.fault} on #{item.on.join(',')} did not end within #{limit} s"
      end
      @primary = @lab.members.any? { |m| Invariants.new(@lab, nil).status(m).first == 'Primary' }
      @faults.repair_all
      log('all faults repaired')
    end

    # Waits until all members are Synced. Each operator action restarts the timeout.
    def await_recovery
      @repaired_at = Time.now
      from, deployments = now, 0
      until @invariants.healthy? && @invariants.caught_up?
        if now - from > @within
          last_event = @operator.actions.last || 'all faults were repaired'
          @failures << "not all Synced #{@within} s after #{last_event}: #{diagnosis_summary}"
          return
        end
        from = now if @use_operator && @operator.step
        # Members disagree about the member list until the interrupted deploy is finished.
        if @faults.half_deployed? && @operator.diagnose&.fetch('code') == 'DeployIncomplete' && (deployments += 1) <= 3
          redeploy(required: false)
          from = now
        end
        sleep 0.3
      end
      @seconds = (Time.now - @repaired_at).round(1)
      log("all Synced #{@seconds} s after all faults were repaired")
    end

    # Repeats a deploy that a fault interrupted, as an operator would.
    def redeploy(required: true)
      log('repeating the deploy')
      finish_deploy
      @faults.mark_deployed
      await_health('all to be Synced after the deployment', @within)
    rescue Lab::Error => e
      # A cluster without a Primary Component may need the operator first. The deploy is repeated after that.
      if required
        @failures << "deploy failed on a healthy cluster: #{e.message}"
      else
        log("deploy failed, will retry: #{e.message.lines.first}")
      end
    end

    # Follows "A deleted member is reported as not reachable" in src/guide/troubleshooting/deploy-fails.md if it
    # applies.
    def finish_deploy
      @lab.deploy(nodes: @options.members, force: true)
    rescue Lab::Error => e
      unreachable = e.message[/cannot leave: .*not reachable: (.*?)Fix that first/, 1].to_s.scan(%r{mysql/\d+}).uniq
      raise unless @use_operator && unreachable.any? && (unreachable & @lab.members).empty? && @invariants.healthy?

      log("repeating the deploy without #{unreachable.join(', ')}, which it has deleted")
      @operator.actions << 'galera-ctl maintenance on'
      refusing = e.message[%r{(mysql/\d+) cannot leave}, 1]
      unreachable.each { |name| @lab.exec(refusing, 'galera-ctl', 'maintenance', 'on', name, '--reason', 'deleted') }
      @lab.deploy(nodes: @options.members, force: true)
    end

    def check_missed_vote
      @missed_vote = MissedVote.new(@lab, @transactions, @operator).tap(&:call)
      @failures.concat(@missed_vote.failures)
      return unless @missed_vote.outcome && @failures.empty?

      # The rows of a table stay suspect until a data check has compared them.
      Lab.wait('the repairs to end the difference', 240, pause: 1) { @operator.diagnose&.fetch('code') == 'Healthy' }
    end

    # Checks that `galera-ctl diagnose` also reports Healthy.
    def check_diagnosis
      Lab.wait('the diagnosis to be Healthy', 30, pause: 1) { @operator.diagnose&.fetch('code') == 'Healthy' }
    rescue Lab::Error
      @failures << "all members are Synced, but the diagnosis is not Healthy: #{diagnosis_summary}"
    end

    def diagnosis_summary
      diagnosis = @operator.diagnose or return 'no diagnosis'
      advice = "first: #{diagnosis.dig('advice', 'first_steps')}; automatic: #{diagnosis.dig('advice', 'automatic')}"
      members = diagnosis['members'].map { |member| "#{member['name']} #{member['code']} (#{member['message']})" }
      "#{diagnosis['code']}: #{diagnosis['message']}; #{advice}; #{members.join(', ')}"
    end

    # Checks that writes are acknowledged again.
    def check_writes(since)
      Lab.wait('writes through every proxy, or without proxies on every member, to be acknowledged', 20,
               pause: 0.3) { @workload.served?(since) }
    rescue Lab::Error => e
      @failures << "#{e.message} (#{@workload.ledger.connection_errors})"
    end

    def check_single_writer
      Lab.wait('all proxies to have the same writer', 30, pause: 0.5) { Switchovers.one_writer?(@lab) }
    rescue Lab::Error => e
      @failures << e.message
    end

    # Returns the longest epoch history of any member.
    def epoch_history
      @lab.members.map do |m|
        state = JSON.parse(@lab.exec(m, 'cat', "#{Faults::STORE}/galera/member-state.json").out)
        state.fetch('content').fetch('epoch_history')
      rescue JSON::ParserError
        []
      end.max_by(&:size)
    end

    # An epoch's time is rounded down, and precedes the start of its server.
    def accept_forced_bootstraps
      epoch_history
        .select { |epoch| epoch['proof'].start_with?('Forced') && !@initial_epochs.include?(epoch) }
        .each do |epoch|
        @accepted_losses.add_forced_bootstrap(seqno: epoch['start_seqno'], at: Time.iso8601(epoch['created_at']) + 1)
      end
    end

    def recovery_method
      if @operator.actions.any?
        commands = /rejoin|repair|switchover|galera-ctl bootstrap|errand|monit|maintenance/
        kinds = @operator.actions.map { |action| action[commands] }
        return "operator: #{kinds.uniq.join(', ').sub('galera-ctl bootstrap', 'forced bootstrap')}"
      end
      return 'never' unless @seconds

      proofs = epoch_history.drop(@initial_epochs.size).map { |epoch| epoch['proof'][/\w+/] }
      return "bootstrap: #{proofs.uniq.join(', ')}" if proofs.any?
      return 'nothing to recover' if @seconds < 0.5

      @primary ? 'members joined a primary' : 'PC recovery or re-merge'
    end

    def record_result
      Results.add('seed' => @seed, 'at' => @started_at.utc.strftime('%FT%TZ'), 'options' => @options.to_s,
                  'operation' => @operation&.to_h,
                  'faults' => @faults ? @schedule.items.map(&:fault) : [],
                  'acknowledged' => ledger.entries.size, 'transfers' => ledger.transfers.size, 'reads' => ledger.reads,
                  'lost' => @invariants&.lost || 0,
                  'gap' => ledger.longest_gap.round(1), 'seconds' => @seconds, 'recovery' => recovery_method,
                  'operator' => @operator.actions, 'missed_vote' => @missed_vote&.outcome,
                  'transactions' => @transactions&.count, 'writer_changes' => @transactions&.writer_changes,
                  'reconnect_reads' => ledger.reconnect_reads, 'positions' => @positions&.samples,
                  'failures' => @failures)
    end

    def ledger = @workload.ledger

    public

    def to_s
      if failed?
        details = [*@failures, @options.to_s, *@operation&.to_s].map { |line| "  #{line}" }
        return ["seed #{@seed}: FAILED", *details, @schedule.to_s.gsub(/^/, '    '), "  logs: #{log_dir}"].join("\n")
      end
      facts = [@operation, "#{@schedule.items.size} faults", "#{ledger.entries.size + ledger.transfers.size} writes",
               "#{recovery_method} in #{@seconds} s"]
      facts << "lost with a forced bootstrap or a destroyed disk: #{@invariants.lost}" if @invariants.lost.positive?
      if @transactions
        facts << "#{@transactions.count} transactions and #{@transactions.writer_changes} changes of writer"
      end
      facts << "a missed vote, with #{@missed_vote.outcome}" if @missed_vote&.outcome
      facts.push(@backup_check, @applier_load, @ticket_load, @binlog_check)
      "seed #{@seed}: ok, #{facts.compact.map(&:to_s).join(', ')} (#{(Time.now - @started_at).round} s total)"
    end

    private

    # Saves logs, diagnoses, state files and an incident report.
    def save_logs
      FileUtils.mkdir_p(log_dir)
      File.write(File.join(log_dir, 'schedule.json'), @schedule.dump)
      chaos_log = [@options.to_s, *@schedule.items, *@log, *@failures, *ledger.violations]
      File.write(File.join(log_dir, 'chaos.log'), chaos_log.join("\n"))
      # Includes the instances that a deploy has deleted.
      Dir[File.join(@lab.dir, 'vm', '*')].each do |root|
        FileUtils.cp_r(Dir["#{root}/vcap/sys/log/*"], FileUtils.mkdir_p(File.join(log_dir, File.basename(root))).first)
      end
      @lab.vms.select(&:up?).each do |vm|
        place = File.join(log_dir, File.basename(vm.root))
        evidence = {
          'diagnose' => "#{Faults::CTL} diagnose",
          'processes' => 'ps axfo pid,ppid,stat,etime,wchan:20,args',
          'sockets' => 'ss -tanp',
          'galera' => "cd #{Faults::STORE}; ls -la . data galera; " \
                      'cat data/grastate.dat data/gvwstate.dat galera/member-state.json galera/recovery.log',
          'journal' => "cat #{Faults::STORE}/galera/journal.jsonl"
        }
        evidence.each do |name, command|
          File.write(File.join(place, "#{name}.txt"), vm.exec('sh', '-c', command, limit: 40).to_s)
        end
      end
      save_report
    rescue Lab::Error, SystemCallError => e
      @failures << "could not save all logs: #{e.message}"
    end

    # The model's quorum rule is checked against these logs: see `src/model/quorum_traces.rs`.
    def save_server_logs
      directory = FileUtils.mkdir_p(File.join(Lab::RELEASE, 'target', 'chaos', 'server-logs')).first
      @server_logs.each do |member, log|
        File.binwrite(File.join(directory, "#{File.basename(log_dir)}-#{member.tr('/', '-')}.log"), log.read)
      end
    end

    def save_report
      first = @lab.members.find { |m| @lab.vm(m).up? } or return
      @lab.exec(first, 'sh', '-c', "#{Faults::CTL} report --last 10m --directory /var/vcap/sys/log/chaos-report",
                limit: 90)
      report_dir = @lab.vm(first).vcap('sys', 'log', 'chaos-report')
      FileUtils.cp_r(report_dir, log_dir) if Dir.exist?(report_dir)
    end

    def now = Process.clock_gettime(Process::CLOCK_MONOTONIC)
  end
end
