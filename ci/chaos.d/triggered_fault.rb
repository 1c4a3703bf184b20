# frozen_string_literal: true

require_relative '../lab.d/log_tail'

module Chaos
  # Kills a process when a given line appears in a log. The steps of a recovery or an eviction last milliseconds, so
  # timed faults rarely hit them.
  #
  # A variant is TRIGGER:VICTIM or TRIGGER:VICTIM:PROGRAM. The victim is relative to the member that logged the trigger,
  # and the default program is mariadbd.
  class TriggeredFault
    # Galera's log line for each trigger.
    TRIGGERS = { 'connects' => /gcomm: connecting to group/, 'finds-peer' => /declaring \S+ at \S+ stable/,
                 'is-primary' => /New COMPONENT: primary = yes/, 'requests-state' => /State transfer required/,
                 'donates' => %r{-> DONOR/DESYNCED}, 'joined' => /-> JOINED/ }.freeze
    VICTIMS = %w[itself next others].freeze
    VARIANTS = TRIGGERS.keys.product(VICTIMS).map { |variant| variant.join(':') }.freeze
    # The log that contains each event of an eviction.
    EVICTION_EVENTS = { 'mariadbd.crashed' => Lab::LogTail::SUPERVISOR, 'eviction.prepared' => Lab::LogTail::AGENT,
                        'eviction.applied' => Lab::LogTail::AGENT }.freeze
    EVICTION_VARIANTS = [
      *%w[mariadbd.crashed].product(%w[itself:galera-start next:galera-agent next:mariadbd others:mariadbd]),
      *%w[eviction.prepared eviction.applied].product(%w[itself:galera-agent itself:mariadbd others:galera-agent
                                                         others:galera-start all:mariadbd])
    ].map { |variant| variant.join(':') }.freeze

    def initialize(lab, variant)
      @vms = lab.members.map { |member| lab.vm(member) }
      @trigger, @victim, @program = variant.split(':')
      @program ||= 'mariadbd'
      @line = EVICTION_EVENTS.key?(@trigger) ? / #{Regexp.escape(@trigger)}\s/ : TRIGGERS.fetch(@trigger)
      @logs = @vms.map { |vm| Lab::LogTail.new(vm, EVICTION_EVENTS.fetch(@trigger, Lab::LogTail::SERVER)) }
      # Scanning /proc can take longer than a step of an eviction, so its victims are looked up in advance.
      @pids = EVICTION_EVENTS.key?(@trigger) ? @vms.select(&:up?).to_h { |vm| [vm, vm.processes(@program)] } : {}
    end

    # Waits up to `seconds` for the trigger and kills the victims. Returns a line for the log.
    def fire_within(seconds, interval: 0.01)
      deadline = Time.now + seconds
      sleep interval until (first = @logs.index { |log| log.read.match?(@line) }) || Time.now > deadline
      return "no member logged the trigger #{@trigger}" unless first

      itself, *others = @vms.rotate(first)
      groups = { 'itself' => [itself], 'next' => others.take(1), 'others' => others, 'all' => @vms }
      victims = groups.fetch(@victim).select(&:up?)
      victims.flat_map { |vm| @pids[vm] || vm.processes(@program) }.each { |pid| kill(pid) }
      "#{itself.name} #{@trigger}: killed #{@program} on #{victims.map(&:name).join(', ')}"
    end

    private

    def kill(pid)
      Process.kill('KILL', pid.to_i) if File.read("/proc/#{pid}/comm").chomp == @program
    rescue Errno::ENOENT, Errno::ESRCH
      nil
    end
  end
end
