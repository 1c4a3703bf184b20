# frozen_string_literal: true

require 'securerandom'
require_relative '../lab.d/connection'
require_relative 'options'

module Chaos
  # The clients of `--shortages`.
  #
  # - Ticket clients draw values from a sequence, around savepoints and in transactions that may roll back. No value may
  #   be given out twice.
  # - Pair clients send a transaction of two large rows as one query. An acknowledged pair must be complete, and no
  #   other may be half stored.
  class TicketLoad
    SCHEMA = ['CREATE SEQUENCE tickets NOCACHE', 'CREATE TABLE issued (id BIGINT PRIMARY KEY)',
              'CREATE TABLE pairs (id CHAR(12), n INT, filler LONGBLOB, PRIMARY KEY (id, n))'].freeze
    LOGIN = { user: 'chaos', password: PASSWORD, timeout: 15 }.freeze

    def initialize(lab) = (@lab, @drawn, @issued, @pairs, @clients = lab, [], [], [], [])

    def start
      result = @lab.sql(@lab.members.first, ['USE chaos', *SCHEMA].join('; '))
      raise Lab::Error, "cannot create the tables: #{result}" unless result.ok?

      @clients = @lab.instances_with_job('proxy').map { |proxy| @lab.address(proxy) }.flat_map do |address|
        [repeat(address, 0.2) { |session| draw_ticket(session) }, repeat(address, 1) { store_pair(address) }]
      end
    end

    def stop
      @stopping = true
      @clients.each(&:join)
    end

    # Call it after `stop`.
    def failures
      found = { 'values given out twice' => @drawn.tally.select { |_, count| count > 1 }.keys }
      @lab.members.each do |member|
        counts = rows(member, 'SELECT id, COUNT(*) FROM chaos.pairs GROUP BY id').to_h
        found["tickets lost on #{member}"] = @issued - rows(member, 'SELECT id FROM chaos.issued').flatten
        found["incomplete pairs on #{member}"] = (@pairs | counts.keys).reject { |id| counts[id] == '2' }
      end
      idle = ('a kind of client never succeeded' if @issued.empty? || @pairs.empty?)
      [*idle, *found.filter_map { |what, items| "#{what} (#{items.size}): #{items.first(5).join(', ')}" if items.any? }]
    end

    def to_s = "#{@drawn.size} sequence values, #{@pairs.size} multi-statement transactions"

    private

    def repeat(address, pause)
      Thread.new do
        until @stopping
          begin
            session = Lab::Connection.new(@lab, address, **LOGIN)
            yield session while sleep(pause) && !@stopping
          rescue Lab::Connection::Lost
            sleep pause
          ensure
            session&.close
          end
        end
      end
    end

    def draw_ticket(session)
      draw = -> { session.query('SELECT NEXTVAL(chaos.tickets)').dig(0, 0).tap { |value| @drawn << value } }
      session.query('BEGIN', 'SAVEPOINT a')
      session.query("INSERT INTO chaos.issued VALUES (#{draw.call})", 'ROLLBACK TO a') if rand < 0.5
      value = draw.call
      return session.query('ROLLBACK') if rand < 0.3

      session.query("INSERT INTO chaos.issued VALUES (#{value})", 'COMMIT')
      @issued << value
    end

    # The rows do not fit into the memory of a binary log cache.
    def store_pair(address)
      id = SecureRandom.hex(6)
      inserts = [1, 2].map { |n| "INSERT INTO chaos.pairs VALUES ('#{id}', #{n}, REPEAT('x', 20000))" }
      @pairs << id if Lab::Connection.send_together(@lab, address, ['BEGIN', *inserts, 'COMMIT'].join('; '), **LOGIN)
    end

    def rows(member, statement)
      result = @lab.sql(member, "SET wsrep_sync_wait = 1; #{statement}", limit: 60)
      raise Lab::Error, "#{member}: #{statement}: #{result}" unless result.ok?

      result.out.lines(chomp: true).map { |line| line.split("\t") }
    end
  end
end
