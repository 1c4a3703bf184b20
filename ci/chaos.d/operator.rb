# frozen_string_literal: true

require 'json'

module Chaos
  # A simulated operator who runs exactly the commands that `galera-ctl diagnose` recommends, and nothing else.
  class Operator
    FORCING_OPTION = %r{ --new-state-uuid| --during-maintenance| --accept-(?:missing|alive) [\w/-]+}
    FORCED_BOOTSTRAP = %r{galera-ctl bootstrap ([\w/-]+)(#{FORCING_OPTION}*)}
    REJOIN_CODES = %w[AheadOfCluster JoinRefused Inconsistent].freeze
    REJOINS_AUTOMATICALLY = 'quarantines its data and rejoins by SST'
    # Matches the messages about a missing writer or donor, and captures the members that could be confirmed.
    DIFFERING = /the data of (.*) is known to differ/
    # With these codes the cluster can be DOWN, but has a primary component to join.
    BLOCKED_WRITES_CODES = %w[NoWriter WritesStalled].freeze
    # The operator acts after this many consecutive diagnoses, INTERVAL seconds apart, recommend the same command.
    CONFIRMATIONS = 4
    INTERVAL = 4
    # If this many actions have not helped, the advice is wrong.
    MAX_ACTIONS = 4
    # The bootstrap errand's exit code for a refusal.
    REFUSED = 3

    attr_reader :actions, :excluded, :refusals

    def initialize(lab, log, confirmations: CONFIRMATIONS, interval: INTERVAL)
      @lab, @log, @confirmations, @interval = lab, log, confirmations, interval
      @actions, @excluded, @refusals, @recent_advice = [], [], [], []
    end

    def diagnose
      vm = @lab.members.find { |m| @lab.vm(m).up? && File.symlink?(@lab.vm(m).vcap('jobs', 'mariadb')) } or return nil
      result = @lab.exec(vm, Faults::CTL, 'diagnose', '--json', limit: 40)
      report = JSON.parse(result.out)
      report['diagnosis']&.merge('writer' => report.dig('overview', 'writer'))
    rescue JSON::ParserError
      @log.call("diagnose on #{vm}: #{result.status}: #{result}"[0, 400])
      nil
    end

    # Runs one diagnosis, and acts if the recent ones agree. Returns true if it acted.
    def step
      return false if @actions.size >= MAX_ACTIONS || (@last && now - @last < @interval)

      @last = now
      diagnosis = diagnose
      @recent_advice = (@recent_advice + [diagnosis && recommended_action(diagnosis)]).last(@confirmations)
      return false unless @recent_advice.size == @confirmations && @recent_advice.uniq.size == 1 && @recent_advice.first

      @recent_advice = []
      perform(*recommended_action(diagnosis))
      true
    end

    # Runs a `galera-ctl repair` command on the member, and returns its result.
    def repair(member, command)
      result = @lab.exec(member, *command.split, '--confirm-data-loss', member, limit: 300)
      record_action("#{command} on #{member}", result)
      record_refusal("#{member}: #{command}", result) if refused?(result)
      result
    end

    private

    def now = Process.clock_gettime(Process::CLOCK_MONOTONIC)

    # Returns the recommended action as [name, *arguments], or nil to wait.
    def recommended_action(diagnosis)
      commands = diagnosis.dig('advice', 'commands')
      # Try `monit start` first, once per member. If it does not help, move on to the other advice.
      was_started = ->(member) { @actions.any? { |action| action.end_with?("mariadb on #{member}") } }
      idle = commands.find { |c| c['command'] == 'monit start mariadb' && !was_started.call(c['member']) }
      return [:start, idle['member']] if idle

      if diagnosis['class'].start_with?('down')
        force = commands.find { |c| c['last_resort'] }
        if diagnosis['class'] == 'down_needs_operator' && force
          return [:forced, *force['command'].match(FORCED_BOOTSTRAP).captures]
        end

        advised = commands.find { |c| c['command'].start_with?('bosh run-errand bootstrap') }
        return [:errand, advised['command'][/--instance (\S+)/, 1]] if advised
      end
      if diagnosis['class'] == 'degraded' || BLOCKED_WRITES_CODES.include?(diagnosis['code'])
        confirmation(diagnosis, commands) || member_action(diagnosis, commands)
      end
    end

    # Confirms a differing member as the writer, and then the writer as the donor. As "NoWriter" in
    # src/guide/troubleshooting/writes-hang.md says, that is only for when no member can return with the correct data.
    def confirmation(diagnosis, commands)
      joiners, others = diagnosis['members'].partition { |member| member['message'].match?(DIFFERING) }
      message = [diagnosis, *joiners].map { |it| it['message'] }.grep(DIFFERING).first or return
      differing = message[DIFFERING, 1].scan(%r{[\w-]+/\d+})
      return unless others.all? { |member| differing.include?(member['name']) }

      chosen = differing.include?(diagnosis['writer']) ? diagnosis['writer'] : differing.first
      switchover = diagnosis.dig('advice', 'first_steps')[/galera-ctl switchover MEMBER --accept-differences/]
      return [:confirm_writer, chosen, switchover.sub('MEMBER', chosen)] if switchover

      repair = commands.find { |c| c['command'] == 'galera-ctl repair --from MEMBER' }
      [:repair, repair['member'], repair['command'].sub('MEMBER', chosen)] if repair
    end

    def member_action(diagnosis, commands)
      waits = ->(m) { REJOIN_CODES.include?(m['code']) && !m['message'].include?(REJOINS_AUTOMATICALLY) }
      member = diagnosis['members'].find(&waits)
      return [:rejoin, member['name']] if member

      # The repairs for MembersDiffer are alternatives, between which this operator cannot choose.
      repair = commands.find { |c| c['command'].start_with?('galera-ctl repair') }
      is_table_missing = diagnosis['members'].any? { |it| it['code'] == 'TableMissing' } if repair
      [:repair, repair['member'], repair['command']] if is_table_missing
    end

    def perform(what, *arguments)
      case what
      when :forced then force_bootstrap(*arguments)
      when :errand then errand(*arguments)
      when :rejoin then abandon_data(*arguments)
      when :confirm_writer then confirm_writer(*arguments)
      when :repair then repair(*arguments)
      when :start
        record_action("monit start mariadb on #{arguments.first}", @lab.monit(arguments.first, 'start', 'mariadb'))
      end
    end

    def force_bootstrap(node, accepted)
      @excluded.concat(accepted.split.grep_v(/\A--/))
      result = @lab.exec(node, Faults::CTL, 'bootstrap', node, *accepted.split, limit: 300)
      record_action("galera-ctl bootstrap #{node}#{accepted}", result)
      record_refusal("galera-ctl bootstrap #{node}#{accepted}", result) if refused?(result)
    end

    def confirm_writer(member, command)
      result = @lab.exec(member, *command.split, limit: 120)
      record_action(command, result)
      record_refusal(command, result) if refused?(result)
    end

    def errand(instance)
      command = "bosh run-errand bootstrap --instance #{instance}"
      result = @lab.run_errand('bootstrap', instance: instance).values.first
      record_action(command, result)
      record_refusal(command, result) if refused?(result)
    end

    # A recommended command that is then refused counts as a bug in the diagnosis.
    def abandon_data(member)
      result = @lab.exec(member, Faults::CTL, 'rejoin', '--abandon-data', limit: 90)
      # Another member has started an SST since the diagnosis.
      if result.text.include?('no member of the primary component can be a donor yet')
        return @log.call("#{member}: #{result.text}")
      end

      record_action("galera-ctl rejoin --abandon-data on #{member}", result)
      return if result.ok?

      record_refusal("#{member}: galera-ctl rejoin --abandon-data", result)
      record_action("monit restart mariadb on #{member}", @lab.monit(member, 'restart', 'mariadb'))
    end

    # The cluster may have recovered automatically between the diagnosis and the command.
    def refused?(result) = result.status == REFUSED && !result.text.include?('a primary component exists')
    def record_refusal(what, result) = @refusals << "#{what} was refused: #{result.text[/Refused.*/]}#{result.err}"

    def record_action(what, result)
      @actions << what
      @log.call("operator runs: #{what}\n#{result.to_s.gsub(/^/, '    ')}")
    end
  end
end
