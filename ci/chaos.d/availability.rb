# frozen_string_literal: true

module Chaos
  # Samples whether any member is in a primary component with complete data.
  class Availability
    INTERVAL = 0.2
    COMPLETE_STATES = %w[Synced Donor/Desynced Joined].freeze
    # What drain logs before the only accepted outage.
    SOLE_MEMBER = 'no other member remains'
    Outage = Struct.new(:from, :to, :sole_member) do
      def seconds = ((to || Time.now) - from).round(1)
    end

    def initialize(lab, log) = (@lab, @log, @invariants, @outages = lab, log, Invariants.new(lab, nil), [])

    # Samples while the block runs.
    def watch
      sampler = Thread.new { sample until @stopping }
      yield
    ensure
      @stopping = true
      sampler.join
    end

    # Members are polled one after the other, so a single round can miss the primary component.
    def available? = 2.times.any? { @lab.members.any? { |member| serves?(member) } }

    def downtime = @outages.sum(&:seconds).round(1)

    def failures
      @outages.reject(&:sole_member).map do |outage|
        "no member was in a primary component for #{outage.seconds} s from #{outage.from.utc.strftime('%T')}"
      end
    end

    private

    def sample
      current = @outages.last unless @outages.last&.to
      if available?
        current&.to = Time.now
      elsif !current
        @outages << Outage.new(Time.now, nil, sole_member_restarts?)
        @log.call(
          @outages.last.sole_member ? 'the only remaining member restarts' : 'no member is in a primary component'
        )
      end
      sleep INTERVAL
    end

    def serves?(member)
      component, _, state = @invariants.status(member)
      component == 'Primary' && COMPLETE_STATES.include?(state)
    rescue Lab::Error
      # The deploy has just deleted the instance.
      false
    end

    def sole_member_restarts?
      member, *others = @invariants.deployed
      return false if member.nil? || others.any?

      log = @lab.vm(member).vcap('sys', 'log', 'mariadb', 'drain.log')
      File.exist?(log) && File.read(log).scan(/may leave: .*/).last.to_s.include?(SOLE_MEMBER)
    end
  end
end
