# frozen_string_literal: true

require 'fiddle'
require 'mysql2'

module LabParts
  # A client that is on no VM. It connects from the lab's network of clients, and from within this process: a program for
  # each would take more of the processors than all that they ask.
  class Connection
    # No answer. What was asked may have happened or not.
    class Gone < StandardError; end
    # `setns` moves the thread that calls it, and no other.
    MOVE = Fiddle::Function.new(Fiddle::Handle::DEFAULT['setns'], [Fiddle::TYPE_INT, Fiddle::TYPE_INT], Fiddle::TYPE_INT)

    # `patience`: seconds after which an answer is given up, and the connection with it.
    def initialize(lab, address, user:, password:, patience:, port: 3306, connects_within: 4)
      @client = Connection.from("/run/netns/#{lab.clients}") do
        Mysql2::Client.new(host: address, port: port, username: user, password: password, connect_timeout: connects_within,
                           read_timeout: patience, write_timeout: patience, as: :array, cast: false)
      end
    rescue Mysql2::Error => e
      raise Gone, reason(e)
    end

    # Rows of all statements, once the last one was carried out. Each is sent by itself: of several in one packet MariaDB
    # acknowledges a COMMIT although another member's transaction has aborted this one (10.11.19).
    def ask(*statements)
      statements.flat_map { |statement| @client.query(statement).to_a }
    rescue Mysql2::Error => e
      raise Gone, reason(e)
    end

    def close = @client.close

    # Sockets that the block opens stay in that network.
    def self.from(network)
      File.open('/proc/thread-self/ns/net') do |own|
        File.open(network) { |there| move(there) }
        yield
      ensure
        move(own)
      end
    end

    private_class_method def self.move(network)
      raise Failed, "this thread is not moved to #{network.path}" unless MOVE.call(network.fileno, 0).zero?
    end

    private

    # Those below 2000 are the server's; what the client's library says of a connection that ended has addresses in it.
    def reason(error) = error.error_number.to_i.between?(1, 1999) ? "ERROR #{error.error_number}" : error.message[/\A[^('0-9]+/].strip
  end
end
