# frozen_string_literal: true

module Chaos
  # Kills mariadbd when a given line appears in an error log. The steps of a recovery last milliseconds, so timed faults
  # rarely hit them.
  class TriggeredFault
    # Galera's log line for each trigger.
    TRIGGERS = { 'connects' => /gcomm: connecting to group/, 'finds-peer' => /declaring \S+ at \S+ stable/,
                'is-primary' => /New COMPONENT: primary = yes/, 'requests-state' => /State transfer required/,
                'donates' => %r{-> DONOR/DESYNCED}, 'joined' => /-> JOINED/ }.freeze
    VICTIMS = %w[itself next others].freeze
    VARIANTS = TRIGGERS.keys.product(VICTIMS).map { |variant| variant.join(':') }.freeze

    def initialize(lab, variant)
      @vms = lab.members.map { |member| lab.vm(member) }
      @trigger, @victim = variant.split(':')
      @offsets = @vms.map { |vm| File.size?(log(vm)).to_i }
    end

    # Waits up to `seconds` for the trigger and kills the victims. Returns a line for the log.
    def fire_within(seconds)
      deadline = Time.now + seconds
      sleep 0.01 until (first = @vms.each_index.find { |i| triggered?(i) }) || Time.now > deadline
      return "no member logged the trigger #{@trigger}" unless first
      itself, *others = @vms.rotate(first)
      victims = { 'itself' => [itself], 'next' => others.take(1), 'others' => others }.fetch(@victim).select(&:up?)
      victims.flat_map { |vm| vm.processes('mariadbd') }.each { |pid| Process.kill('KILL', pid.to_i) rescue nil }
      "#{itself.name} #{@trigger}: killed on #{victims.map(&:name).join(', ')}"
    end

    private

    def log(vm) = vm.vcap('sys', 'log', 'mariadb', 'mariadb.err.log')

    def triggered?(index)
      text = File.binread(log(@vms[index]), nil, @offsets[index])
      @offsets[index] += text.rindex("\n").to_i
      text.match?(TRIGGERS.fetch(@trigger))
    rescue Errno::ENOENT
      false
    end
  end
end
