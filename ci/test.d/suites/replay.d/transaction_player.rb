# frozen_string_literal: true

require_relative 'statement'

module Replay
  # Wraps a Player for the second pass, in which autocommit is off. It commits as an application would that catches
  # errors: after each error, before each DDL statement, and before the test turns to another session.
  class TransactionPlayer
    COMMIT = Statement.new('COMMIT')
    AUTOCOMMIT_OFF = Statement.new('SET autocommit = 0')

    def initialize(player) = (@player, @prepared = player, [])

    def play(name, statement)
      commit unless name == @open && statement.transactional?
      @player.play(name, AUTOCOMMIT_OFF).then { @prepared << name } unless @prepared.include?(name)
      @open = name
      @player.play(name, statement).tap { |outcome| commit if outcome.failed? }
    end

    def close(name)
      commit
      @prepared.delete(name)
      @player.close(name)
    end

    def commit
      @player.play(@open, COMMIT) if @open
      @open = nil
    end
  end
end
