# frozen_string_literal: true

require_relative '../lab.d/log_tail'
require_relative 'invariants'
require_relative 'triggered_fault'

module Chaos
  # The schedules of `--stale-node`: one member or arbitrator keeps running behind a partition while the other members,
  # the core, recover from two or three outages. The node returns at a random step of the last one.
  #
  # A schedule has one fault, whose variant lists the steps, such as `restart crash touch split:outage`.
  class StaleNode
    # The first outage is a crash, which resets Galera's configuration number.
    CRASHES = %w[crash power crash-half].freeze
    # `split` cuts the core in two. With `touch`, the stale node reaches one half for a moment, so that the half's view
    # numbers overtake the node's.
    OUTAGES = (CRASHES + %w[split split touch touch touch]).freeze
    LAST_OUTAGES = (CRASHES + %w[split split split]).freeze
    # The node returns during the outage, when a member of the core logs a step of the recovery, or after the recovery.
    RETURNS = %w[outage outage outage outage connects finds-peer is-primary requests-state recovered].freeze
    # Seconds that each step may take.
    STEP_LIMIT = 60

    def self.draw(seed, options)
      random = Random.new(seed)
      # Each restart raises the configuration number that the stale node takes with it.
      steps = ['restart'] * random.rand(1..2) + [CRASHES.sample(random: random)]
      steps << OUTAGES.sample(random: random) if random.rand < 0.7
      steps << "#{LAST_OUTAGES.sample(random: random)}:#{RETURNS.sample(random: random)}"
      node = options.arbitrator ? options.members : random.rand(options.members)
      Schedule.new([Schedule::Item.new(at: 1.0, fault: 'stale-node', on: [node], how: steps.join(' '), for: 0)])
    end

    # `index` counts the members first and then the arbitrators.
    def initialize(lab, index, log)
      @lab, @log, @cluster = lab, log, Invariants.new(lab, nil)
      @node = (lab.members + lab.instances_with_job('arbitrator')).fetch(index)
      @core = lab.members - [@node]
      @first_half, @second_half = @core.each_slice(@core.size / 2).to_a
    end

    # Yields a member of the core whenever the core has a primary component without the stale node.
    def run(steps, &on_primary)
      @on_primary = on_primary
      restarts, (*outages, last) = steps.partition { |step| step == 'restart' }
      restarts.each { restart_node }
      cut(node_links)
      await_core
      outages.each { |outage| recover_from(outage) }
      return_during(*last.split(':'))
    end

    private

    def node_links(members = @core) = members.product([@node])
    def core_links = @first_half.product(@second_half)
    def cut(links) = @lab.cut_only(links)
    def wait(what, &condition) = Lab.wait(what, STEP_LIMIT, pause: 0.3, &condition)
    def component_size(member) = @cluster.status(member)[1].to_i

    def restart_node
      before = configuration_number
      @lab.exec(@node, 'pkill', '-KILL', '-x', 'mariadbd|garbd')
      wait("#{@node} to restart") { configuration_number > before && @cluster.healthy? }
    end

    def configuration_number = @lab.sql(@core.first, "SHOW STATUS LIKE 'wsrep_cluster_conf_id'").out.split.last.to_i

    # The pause lets clients commit rows that the stale node lacks, and the members record their view.
    def await_core
      expected = ['Primary', @core.size.to_s, 'Synced']
      wait('the core to form a primary component') { @core.all? { |member| @cluster.status(member) == expected } }
      @on_primary&.call(@core.first)
      sleep 4
    end

    def recover_from(outage)
      begin_outage(outage)
      if outage == 'touch'
        reconnect_node_to_second_half
        cut(node_links + core_links)
        wait("#{@node} to leave again") { component_size(@second_half.first) <= @second_half.size }
      end
      cut(node_links)
      @lab.power_on(*@core)
      await_core
    end

    def return_during(outage, step)
      begin_outage(outage)
      reconnect_node_to_second_half if step == 'outage' && %w[split crash-half].include?(outage)
      logs = @core.map { |member| Lab::LogTail.new(@lab.vm(member), Lab::LogTail::SERVER) }
      cut(step == 'outage' ? [] : node_links)
      @lab.power_on(*@core)
      await_core if step == 'recovered'
      await_line(logs, TriggeredFault::TRIGGERS[step]) if TriggeredFault::TRIGGERS.key?(step)
      @log.call("#{@node} returns")
      cut([])
    end

    def begin_outage(outage)
      @log.call("outage: #{outage}")
      case outage
      when 'crash' then @lab.kill_together(*@core)
      when 'power' then @lab.power_off(*@core)
      when 'crash-half' then @lab.power_off(*@first_half)
      else cut(node_links + core_links)
      end
      wait('the core to lose quorum') { @core.none? { |member| @cluster.status(member).first == 'Primary' } }
    end

    # Galera lets the node in only if it has the group name of the core, so this does not fail if the node stays out.
    def reconnect_node_to_second_half
      cut(node_links(@first_half) + core_links)
      deadline = Time.now + 8
      sleep 0.3 until component_size(@second_half.first) > @second_half.size || Time.now > deadline
    end

    # Not every recovery has every step. After a split, for example, Galera merges the core without a start.
    def await_line(logs, line)
      deadline = Time.now + 30
      sleep 0.01 until logs.any? { |log| log.read.match?(line) } || Time.now > deadline
    end
  end
end
