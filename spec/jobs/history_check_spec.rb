# frozen_string_literal: true

require_relative '../../ci/chaos.d/history_check'

RSpec.describe Chaos::HistoryCheck do
  # Each transaction is [id, began, ended, outcome, reads, keys to which it appends its id].
  first = ['a', 0, 1, :committed, {}, [1]]
  {
    'a serial history' => [[first, ['b', 2, 3, :committed, { 1 => %w[a] }, [2]]], { 1 => %w[a], 2 => %w[b] }, []],
    'a read that overlaps the write' => [[first, ['b', 0.5, 3, :committed, { 1 => [] }, []]], { 1 => %w[a] }, []],
    'an unknown result, committed or not' => [[['a', 0, nil, :unknown, {}, [1]], ['b', 0, nil, :unknown, {}, [1]]],
                                              { 1 => %w[a] }, []],
    'a lost write' => [[first], {}, ['lost write']],
    'an aborted write' => [[['a', 0, nil, :aborted, {}, [1]]], { 1 => %w[a] }, ['aborted write']],
    'a partial commit' => [[['a', 0, nil, :unknown, {}, [1, 2]]], { 1 => %w[a] }, ['partial commit']],
    'a write that was applied twice' => [[first], { 1 => %w[a a] }, ['duplicate write']],
    'an aborted read' => [[['a', 0, nil, :aborted, {}, [1]], ['b', 2, 3, :committed, { 1 => %w[a] }, []]], {},
                          ['aborted read']],
    'a stale read' => [[first, ['b', 2, 3, :committed, { 1 => [] }, []]], { 1 => %w[a] }, ['stale read']],
    'a read in another order' => [
      [first, ['b', 0, 1, :committed, {}, [1]], ['c', 2, 3, :committed, { 1 => %w[b a] }, []]], { 1 => %w[a b] },
      ['incompatible order']
    ],
    'write skew' => [[['a', 0, 1, :committed, { 2 => [] }, [1]], ['b', 0, 1, :committed, { 1 => [] }, [2]]],
                     { 1 => %w[a], 2 => %w[b] }, ['cycle']],
    'interleaved writes' => [[['a', 0, 1, :committed, {}, [1, 2]], ['b', 0, 1, :committed, {}, [1, 2]]],
                             { 1 => %w[a b], 2 => %w[b a] }, ['cycle']]
  }.each do |name, (transactions, final_lists, expected)|
    it "reports #{expected.first || 'nothing'} for #{name}" do
      history = transactions.map do |id, began, ended, outcome, reads, keys|
        Chaos::Transaction.new(id: id, began: began, ended: ended, outcome: outcome, reads: reads,
                               appends: keys.to_h { |key| [key, id] })
      end
      expect(described_class.new(history, final_lists).anomalies.keys).to eq(expected)
    end
  end
end
