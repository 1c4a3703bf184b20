# frozen_string_literal: true

module Chaos
  # The schedules of `--transactions`: faults that move the writer role, or hit a member while it moves. None discards
  # data.
  module WriterFaults
    # fault => [weight, variants, duration in seconds]
    MOVES = { 'move' => [10, %w[next next killed], 0],
              'kill' => [4, %w[mariadbd], 0],
              'kill-both' => [2, %w[mariadbd+galera-agent], 0],
              'terminate' => [1, %w[mariadbd galera-start], 0],
              'stop' => [2, %w[drain], 1..2],
              'power' => [1, nil, 1..3],
              'freeze' => [2, ['mariadbd', "'mariadbd|galera-agent'"], 6..9],
              'split' => [3, %w[all group], 6..10] }.freeze
    DISTURBANCES = { 'kill' => [3, %w[galera-agent], 0], 'freeze' => [2, %w[galera-agent], 2..12],
                     'table-lock' => [4, nil, 3..8],
                     'proxy-link' => [6, %w[peer one one-and-peer cross both], 3..24] }.freeze

    STALL_KINDS = %w[table_lock global_read_lock import_deadlock crash_rollback full_disk hung_disk small_mtu].freeze
    SHORTAGES = %w[disk inodes tmp descriptors memory].freeze
    STALLS = { 'stall' => [1, STALL_KINDS, 25..35] }.freeze

    # The schedules of `--stalls`: a member blocks the others, and another fault strikes at about the time when it
    # leaves.
    def self.draw_stall(seed)
      random = Random.new(seed)
      target = -> { %w[writer standby].sample(random: random) }
      stall = item(random, STALLS, 1, target.call)
      stall.on = ['standby'] if stall.how == 'small_mtu'
      Schedule.new([stall,
                    item(random, MOVES.slice('move', 'kill', 'split').merge(DISTURBANCES.except('kill')),
                         random.rand(10..28), target.call),
                    item(random, DISTURBANCES.slice('kill'), random.rand(17..35), target.call)])
    end

    # The schedules of `--votes`: a table lock delays DDL on some members, and the network fails before they vote.
    def self.draw_vote(seed)
      random = Random.new(seed)
      everyone = ['writer', 'standby', 'last standby']
      targets = -> { [%w[writer], %w[standby], everyone].sample(random: random) }
      Schedule.new([Schedule::Item.new(at: 1, fault: 'held-ddl', on: targets.call,
                                       how: %w[everywhere row-format].sample(random: random), for: random.rand(2..11)),
                    Schedule::Item.new(at: random.rand(2.5..4.0).round(1), fault: 'cut', on: targets.call,
                                       for: random.rand(5..12))])
    end

    # The schedules of `--appliers`: members crash or restart, far enough apart that each catches up under load.
    def self.draw_outages(seed)
      random = Random.new(seed)
      outages = MOVES.slice('kill', 'stop', 'power').merge('power-all' => [1, %w[together], 1..5])
      Schedule.new([20, 60].map do |at|
        outage = item(random, outages, at, %w[writer standby standby].sample(random: random))
        outage.tap { |it| it.on = [0, 1, 2] if it.fault == 'power-all' }
      end)
    end

    # The schedules of `--shortages`: a shortage on the writer or on both standbys, and then a change of the writer. Any
    # ten consecutive seeds have each combination.
    def self.draw_shortage(seed)
      random = Random.new(seed)
      kind, targets = SHORTAGES.product([%w[writer], ['standby', 'other standby']]).rotate(seed).first
      shortage = Schedule::Item.new(at: 2, fault: 'shortage', on: targets, how: kind, for: random.rand(3..12))
      Schedule.new([shortage, item(random, MOVES.slice('move', 'kill'), shortage.ends + random.rand(-2..8), 'writer')])
    end

    def self.draw(seed)
      random = Random.new(seed)
      moves = Array.new(5) { |n| item(random, MOVES, 1 + 8 * n + random.rand(3), 'writer') }
      disturbances = moves.sample(3, random: random).map do |move|
        begins_at = (move.at + [-0.9, 0.1, 0.3].sample(random: random)).round(1)
        disturbance = item(random, DISTURBANCES, begins_at, %w[writer standby].sample(random: random))
        # The next writer is usually the first standby, which must be able to catch up.
        disturbance.tap { |it| it.on = ['last standby'] if it.fault == 'table-lock' }
      end
      Schedule.new([*moves, *disturbances, one_sided_ddl(random)])
    end

    # Returns DDL that fails on one member, at any time during the moves.
    def self.one_sided_ddl(random)
      target = %w[writer writer standby].sample(random: random)
      Schedule::Item.new(at: random.rand(2..36), fault: 'one-sided-ddl', on: [target],
                         how: target == 'writer' ? 'row-format' : 'file', for: 0)
    end

    def self.item(random, kinds, at, target)
      fault = kinds.flat_map { |name, (weight)| [name] * weight }.sample(random: random)
      _, variants, seconds = kinds.fetch(fault)
      Schedule::Item.new(at: at, fault: fault, on: [target], how: variants&.sample(random: random),
                         for: seconds.is_a?(Range) ? random.rand(seconds) : seconds)
    end

    # Replaces the target `writer`, or a kind of `standby`, with the index that such a member has now.
    def self.aim(item, lab, writer)
      index = lab.members.index(writer) || 0
      targets = { 'writer' => index, 'standby' => (index + 1) % lab.members.size,
                  'other standby' => (index + 2) % lab.members.size,
                  'last standby' => (lab.members.each_index.to_a - [index]).last }
      item.dup.tap { |aimed| aimed.on = item.on.map { |target| targets.fetch(target, target) }.uniq }
    end
  end
end
