# frozen_string_literal: true

module Chaos
  # `--switchovers`: adds planned switchovers and member drains to a schedule.
  module Switchovers
    ACTIONS = [%w[move next], %w[move here], %w[move killed], ['out', nil], ['out', nil]].freeze

    # Uses a separate random generator, so that the seed's faults do not change.
    def self.add(schedule, seed, options)
      random, span = Random.new(seed + 2**32), schedule.items.map(&:ends).max + 3
      items = ACTIONS.shuffle(random: random).each_with_index.map do |(action, how), n|
        # The first action is in progress when the first fault hits.
        Schedule::Item.new(at: n.zero? ? 0.5 : (random.rand * span).round(1), fault: action,
                           on: [random.rand(options.members)], how: how,
                           for: action == 'out' ? random.rand(2..12) : 0)
      end
      Schedule.new(schedule.items + items)
    end

    # True if every proxy accepts a write and routes it to the same member.
    def self.one_writer?(lab)
      lab.instances_with_job('proxy').map do |proxy|
        session = Lab::Connection.new(lab, lab.address(proxy), user: 'chaos', password: PASSWORD,
                                      timeout: Workload::QUERY_TIMEOUT)
        session.query("INSERT INTO chaos.bulk (v) VALUES ('writer')", "SELECT #{Lab::MEMBER_NAME}")
      ensure
        session&.close
      end.uniq.size == 1
    rescue Lab::Connection::Lost
      false
    end
  end
end
