# frozen_string_literal: true

require 'json'
require_relative 'triggered_fault'

module Chaos
  # A list of timed faults, derived deterministically from a seed.
  class Schedule
    # `at` is the start and `for` the duration, in seconds. `on` holds member indexes, and `how` the variant of the
    # fault.
    Item = Struct.new(:at, :fault, :on, :for, :how, keyword_init: true) do
      def to_s
        variant = how ? " #{how}" : ''
        duration = self.for&.positive? ? " for #{self.for} s" : ''
        format('%5.1f s  %-10s on %-9s%s%s', at, fault, on.join(','), variant, duration)
      end

      def ends = at + (self.for || 0)
    end

    # fault => [weight, targets, variants, duration in seconds]. `:few` usually picks one member. Changing weights or
    # order changes the schedule of every seed.
    KINDS = {
      'kill' => [14, :few, %w[mariadbd mariadbd galera-start galera-agent], 0],
      'terminate' => [4, :few, %w[mariadbd galera-start galera-agent], 0],
      'kill-both' => [4, :few, %w[mariadbd+galera-start mariadbd+galera-agent all-three], 0],
      'freeze' => [8, :one, %w[mariadbd mariadbd galera-start galera-agent transfer], 2..12],
      'power' => [9, :few, nil, 1..10],
      'power-all' => [4, :all, %w[together staggered], 1..5],
      'isolate' => [8, :one, nil, 2..14],
      'one-way' => [6, :pair, %w[all agents group], 2..14],
      'link' => [5, :pair, %w[all agents group], 2..14],
      'split' => [5, :half, %w[all agents group], 3..14],
      'lossy' => [5, :one, %w[10 30], 3..12],
      'slow' => [4, :one, %w[300kbit 2mbit], 3..12],
      'reorder' => [4, :one, %w[20 50], 3..12],
      'disk-full' => [4, :one, nil, 3..10],
      'disk-broken' => [3, :one, nil, 1..5],
      'disk-hangs' => [3, :one, nil, 2..10],
      'disk-slow' => [3, :one, nil, 3..12],
      'memory' => [3, :one, %w[4096 65536], 2..8],
      'clock' => [3, :one, %w[+40d -40d +3s -70s], 2..8],
      'no-view' => [5, :few, %w[removed emptied], 0],
      'no-member-state' => [4, :one, %w[torn emptied removed], 0],
      'old-disk' => [3, :one, %w[disk data], 2..8],
      'new-disk' => [3, :one, nil, 1..4],
      'monit' => [6, :one, %w[stop restart unmonitor], 1..8],
      'stop' => [5, :one, %w[drain drain skip-drain], 1..6],
      'restart-all' => [2, :all, %w[serial parallel], 0],
      'deploy' => [2, :all, nil, 0],
      'scale' => [2, :all, %w[out in], 0],
      'errand' => [4, :one, %w[one two], 0],
      'maintenance' => [2, :one, %w[cluster member], 2..6],
      'ddl' => [6, :one, %w[create alter drop], 0],
      'bulk' => [5, :one, %w[insert update delete], 0],
      'out-of-memory' => [4, :few, nil, 2..6]
    }.freeze
    # Faults that take away a member's disk or VM. They must not overlap on one member.
    EXCLUSIVE = %w[power power-all disk-full disk-broken disk-hangs disk-slow old-disk new-disk clock stop restart-all
                   deploy scale
                   replace readdress].freeze
    # Faults that destroy data. At most one per schedule, because two could destroy every copy.
    DESTRUCTIVE = %w[old-disk new-disk replace].freeze
    MAX_CONCURRENT = 3

    attr_reader :items

    def initialize(items) = @items = items.sort_by(&:at)

    def self.draw(seed, options)
      random = Random.new(seed)
      items, at = [], 1.0
      count = 3 + random.rand(5)
      100.times do
        break if items.size == count

        item = item(random, KINDS, options.members, at)
        next unless fits?(item, items)

        items << item
        at = (at + [0.1, 0.3, 1.0, 2.5, 5.0].sample(random: random)).round(1)
      end
      items += triggered_outage(random, options.members, items.map(&:ends).max) if random.rand < 0.75
      items += topology_fault(random, options, items) if random.rand < 0.3
      items << eviction_fault(random, options.members) if random.rand < 0.5
      new(items)
    end

    def self.load(text) = new(JSON.parse(text).map { |i| Item.new(**i.transform_keys(&:to_sym)) })
    def dump = JSON.pretty_generate(items.map(&:to_h))
    def without(*removed) = Schedule.new(items - removed)
    def to_s = items.join("\n")

    class << self
      private

      def item(random, kinds, members, at)
        fault = draw_fault(random, kinds)
        _, targets, how, seconds = KINDS.fetch(fault)
        Item.new(at: at, fault: fault, on: targets(random, targets, members), how: how&.sample(random: random),
                 for: seconds.is_a?(Range) ? random.rand(seconds) : seconds)
      end

      # Returns one more outage, and a TriggeredFault that hits the recovery from it.
      def triggered_outage(random, members, at)
        fault, how = [%w[kill mariadbd], %w[no-view removed]].sample(random: random)
        on = targets(random, %i[one few all all].sample(random: random), members).sort
        [Item.new(at: at, fault: fault, on: on, how: how, for: 0),
         Item.new(at: (at + 0.3).round(1), fault: 'triggered', on: [*0...members],
                  how: TriggeredFault::VARIANTS.sample(random: random), for: 15)]
      end

      # Returns a crash whose eviction is interrupted. It precedes the other faults, which could prevent the eviction.
      def eviction_fault(random, members)
        Item.new(at: 0.0, fault: 'eviction', on: targets(random, :one, members),
                 how: TriggeredFault::EVICTION_VARIANTS.sample(random: random), for: 3)
      end

      # Returns at most one deploy that replaces a member or changes its address, starting just before another fault.
      # Only clusters on which that deploy cannot be refused get one; Operation covers the refusals.
      def topology_fault(random, options, items)
        possible = [('replace' if options.members > 2), ('readdress' if options.links == 'DNS')].compact
        fault = possible.sample(random: random) or return []
        on = targets(random, :all, options.members)
        candidates = items.map { |other| Item.new(at: (other.at - 0.5).round(1), fault: fault, on: on, for: 0) }
        candidates.select { |item| fits?(item, items) }.sample(1, random: random)
      end

      def draw_fault(random, kinds)
        at = random.rand(kinds.values.sum(&:first))
        kinds.find { |_, (weight)| (at -= weight).negative? }.first
      end

      def targets(random, targets, members)
        all = (0...members).to_a.shuffle(random: random)
        case targets
        when :one then all.take(1)
        when :few then all.take([1, 1, 1, 2, members].sample(random: random)).sort
        when :pair then all.take(2)
        when :half then all.take([members / 2, 1].max).sort
        else all
        end
      end

      def fits?(item, others)
        overlapping = others.select { |o| o.ends + 2 > item.at && o.at < item.ends + 2 }
        return false if DESTRUCTIVE.include?(item.fault) && others.any? { |o| DESTRUCTIVE.include?(o.fault) }

        excludes_item = ->(other) { EXCLUSIVE.include?(other.fault) && (other.on & item.on).any? }
        return false if EXCLUSIVE.include?(item.fault) && overlapping.any?(&excludes_item)

        overlapping.count { |o| o.for.positive? } < MAX_CONCURRENT
      end
    end
  end
end
