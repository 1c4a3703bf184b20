# frozen_string_literal: true

require 'securerandom'
require_relative 'connection'

module LabParts
  # A client that writes one row after the other through a proxy (or a member), connects again whenever it is cut,
  # and keeps the books: what was acknowledged, when, and by which member.
  #
  #   client = LabParts::Client.new(lab, 'proxy/0', user: 'client', password: 'secret', ledger: ledger)
  #   client.start
  #   figures = client.during('a deploy') { lab.deploy(...) }    # figures.longest, .errors, .acknowledged
  #   client.stop
  #
  # What was acknowledged is in the ledger, which specs compare with every member. What was not
  # may be there or not: its client was never told.
  class Client
    Acknowledged = Struct.new(:at, :by)
    Figures = Struct.new(:what, :acknowledged, :longest, :errors, :members) do
      def to_s
        format('%<what>s: %<acks>d writes acknowledged, longest interruption %<longest>.2f s, %<errors>d errors%<kinds>s, served by %<members>s',
               what: what, acks: acknowledged, longest: longest, errors: errors.size, members: members.join(', then '),
               kinds: errors.empty? ? '' : " (#{errors.tally.map { |why, n| "#{n} x #{why}" }.join('; ')})")
      end
    end

    # A write that takes longer is given up, and its connection with it.
    PATIENCE = 20
    # Between two writes: an interruption shows as well, and the processors are left to what is looked at.
    PACE = 0.01
    OWN_TABLE = 'CREATE TABLE IF NOT EXISTS ledger.entries (note VARCHAR(80) PRIMARY KEY)'

    # `stays: false`: it connects anew for each write.
    def initialize(lab, through, user:, password:, ledger:, port: 3306, stays: true)
      @lab, @through, @ledger, @stays = lab, through, ledger, stays
      @given = { port: port, user: user, password: password, patience: PATIENCE }
      # It connects so often that it meets each moment in which the machine stands still.
      @given[:connects_within] = PATIENCE unless stays
      @id, @number, @acknowledged, @errors = SecureRandom.hex(4), 0, [], []
    end

    def start
      @address = @lab.address(@through)
      @thread = Thread.new { write_one until @stopping }
      wait_served
      self
    end

    def stop
      @stopping = true
      @thread&.join
      hang_up
      self
    end

    # The member that acknowledged the last write.
    def served_by = @acknowledged.last&.by

    # How it went from before the block until writes are acknowledged again after it.
    def during(what)
      errors, from = @errors.size, @acknowledged.size - 1
      yield
      wait_served
      seen = @acknowledged[from..]
      gaps = seen.each_cons(2).map { |a, b| b.at - a.at }
      Figures.new(what, seen.size - 1, gaps.max, @errors[errors..], seen.map(&:by).chunk_while { |a, b| a == b }.map(&:first))
    end

    # Until a few writes more are acknowledged.
    def wait_served(limit = 60)
      from = @acknowledged.size
      LabParts.wait("writes through #{@through} to be acknowledged (#{@errors.last})", limit) { @acknowledged.size > from + 3 }
    end

    private

    def write_one
      @connection ||= LabParts::Connection.new(@lab, @address, **@given)
      note = "#{@id} #{@number += 1}"
      by, = @connection.ask("INSERT INTO ledger.entries VALUES ('#{note}')", 'SELECT @@wsrep_node_name').first
      @ledger << note
      @acknowledged << Acknowledged.new(now, by)
      hang_up unless @stays
      sleep PACE
    rescue LabParts::Connection::Gone => e
      @errors << e.message
      hang_up
      sleep 0.05
    end

    def hang_up
      @connection&.close
      @connection = nil
    end

    def now = Process.clock_gettime(Process::CLOCK_MONOTONIC)
  end
end
