# frozen_string_literal: true

module Storm
  # Planned moves in the middle of faults: `--moves`.
  module Moves
    ACTS = [%w[move next], %w[move here], %w[move killed], ['out', nil], ['out', nil]].freeze

    # From numbers of their own: the faults of the seed stay what they are.
    def self.add(schedule, seed, options)
      random, span = Random.new(seed + 2**32), schedule.items.map(&:ends).max + 3
      moves = ACTS.shuffle(random: random).each_with_index.map do |(act, how), n|
        # The first is under way when the first fault comes.
        Schedule::Item.new(at: n.zero? ? 0.5 : (random.rand * span).round(1), fault: act, on: [random.rand(options.members)], how: how,
                           for: act == 'out' ? random.rand(2..12) : 0)
      end
      Schedule.new(schedule.items + moves)
    end

    # Whether a write through each proxy is acknowledged, and by the same member.
    def self.one_writer?(lab)
      lab.having('proxy').map do |proxy|
        session = LabParts::Connection.new(lab, lab.address(proxy), user: 'storm', password: PASSWORD, patience: Clients::PATIENCE)
        session.ask("INSERT INTO storm.bulk (v) VALUES ('writer')", 'SELECT @@wsrep_node_name')
      ensure
        session&.close
      end.uniq.size == 1
    rescue LabParts::Connection::Gone
      false
    end
  end
end
