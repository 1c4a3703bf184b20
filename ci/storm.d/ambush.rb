# frozen_string_literal: true

module Storm
  # A fault that waits for its moment. A recovery takes seconds, and its steps milliseconds: what goes by the clock seldom meets one.
  class Ambush
    # What Galera says at that moment.
    MOMENTS = { 'connects' => /gcomm: connecting to group/, 'meets' => /declaring \S+ at \S+ stable/,
                'is-primary' => /New COMPONENT: primary = yes/, 'asks' => /State transfer required/,
                'gives' => %r{-> DONOR/DESYNCED}, 'has-state' => /-> JOINED/ }.freeze
    VICTIMS = %w[itself next others].freeze
    WAYS = MOMENTS.keys.product(VICTIMS).map { |way| way.join(':') }.freeze

    def initialize(lab, way)
      @vms = lab.members.map { |member| lab.vm(member) }
      @moment, @victim = way.split(':')
      @read = @vms.map { |vm| File.size?(log(vm)).to_i }
    end

    # Kills mariadbd where the moment comes within so many seconds, and tells what it did.
    def lie(seconds)
      ends = Time.now + seconds
      sleep 0.01 until (first = @vms.each_index.find { |i| says_it?(i) }) || Time.now > ends
      return "nobody #{@moment}" unless first
      itself, *others = @vms.rotate(first)
      victims = { 'itself' => [itself], 'next' => others.take(1), 'others' => others }.fetch(@victim).select(&:up?)
      victims.flat_map { |vm| vm.processes('mariadbd') }.each { |pid| Process.kill('KILL', pid.to_i) rescue nil }
      "#{itself.name} #{@moment}: killed on #{victims.map(&:name).join(', ')}"
    end

    private

    def log(vm) = vm.vcap('sys', 'log', 'mariadb', 'mariadb.err.log')

    def says_it?(index)
      said = File.binread(log(@vms[index]), nil, @read[index])
      @read[index] += said.rindex("\n").to_i
      said.match?(MOMENTS.fetch(@moment))
    rescue Errno::ENOENT
      false
    end
  end
end
