# frozen_string_literal: true

require 'fiddle'
require 'io/wait'
require 'mysql2'
require_relative 'command'

class Lab
  # A SQL connection from the lab's client namespace, which survives VM faults. It runs in this process, because a
  # client process per connection would cost more CPU than its queries.
  class Connection
    # The connection failed or timed out. The statement may or may not have been executed.
    class Lost < StandardError; end
    # setns(2) affects only the calling thread.
    SETNS = Fiddle::Function.new(Fiddle::Handle::DEFAULT['setns'], [Fiddle::TYPE_INT, Fiddle::TYPE_INT],
                                 Fiddle::TYPE_INT)

    # `timeout` is the read and write timeout in seconds. After a timeout the connection is unusable. The connection
    # uses TLS if the manifest requires it.
    def initialize(lab, address, user:, password:, timeout:, port: 3306, connect_timeout: 4)
      @client = Connection.in_namespace("/run/netns/#{lab.client_namespace}") do
        Mysql2::Client.new(host: address, port: port, username: user, password: password,
                           connect_timeout: connect_timeout,
                           read_timeout: timeout, write_timeout: timeout, as: :array, cast: false,
                           **tls_options(lab.client_ca))
      end
      # Otherwise every process that the lab starts would inherit the connection.
      socket.close_on_exec = true
    rescue Mysql2::Error => e
      raise Lost, summarize(e)
    end

    # Sends the statements one by one, and returns all their rows.
    def query(*statements)
      statements.flat_map { |statement| @client.query(statement).to_a }
    rescue Mysql2::Error => e
      raise Lost, summarize(e)
    end

    # Waits until the server closes this idle connection. Returns nil after `limit` seconds.
    def wait_for_disconnect(limit) = socket.wait_readable(limit)

    def close = @client.close

    # Sends several statements as one query, and returns whether all succeeded. The client is a process, because mysql2
    # stops all threads while it waits for a further result.
    def self.send_together(lab, address, text, user:, password:, timeout:)
      client = %W[mariadb --no-defaults --host=#{address} --user=#{user} --password=#{password} --ssl --delimiter=//]
      Open3.capture2e('ip', 'netns', 'exec', lab.client_namespace, 'timeout', timeout.to_s, *client, '-e', text)
        .last.success?
    end

    # Runs the block in the network namespace at `path`. Sockets that it opens stay in that namespace.
    def self.in_namespace(path)
      File.open('/proc/thread-self/ns/net') do |own|
        File.open(path) { |target| enter(target) }
        yield
      ensure
        enter(own)
      end
    end

    private_class_method def self.enter(namespace)
      raise Error, "cannot enter network namespace #{namespace.path}" unless SETNS.call(namespace.fileno, 0).zero?
    end

    private

    def socket = IO.for_fd(@client.socket, autoclose: false)

    # Since version 3.4, Connector/C cannot check the CA without the host name. The lab connects to IP addresses, which
    # no certificate names, so with that version it only encrypts.
    def tls_options(ca) = ca && Mysql2::Client.info[:id] >= 30_400 ? { ssl_mode: :required } : { sslca: ca }

    # Returns a short message that can be tallied. Codes from 2000 to 2999 come from the client library, whose
    # messages contain addresses, which are cut off.
    def summarize(error)
      # The library wraps an error that arrives before the TLS handshake, as from a server without any free connection.
      number = (error.message[/cannot be verified: (\d+) - /, 1] || error.error_number).to_i
      number.zero? || number.between?(2000, 2999) ? error.message[/\A[^('0-9]+/].strip : "ERROR #{number}"
    end
  end
end
