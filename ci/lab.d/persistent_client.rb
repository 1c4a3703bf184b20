# frozen_string_literal: true

require 'io/wait'
require 'open3'

class Lab
  # A long-lived `mariadb` client on one member's socket, for polling. Starting a client costs far more CPU than a
  # query.
  class PersistentClient
    TIMEOUT = 10

    def initialize(vm, command)
      @vm, @command, @mutex = vm, command, Mutex.new
    end

    # Returns the result lines, or [] on failure. If an existing connection fails, retries once on a new one, because
    # the server may have restarted.
    def query(statement)
      @mutex.synchronize do
        was_connected = !@client.nil?
        execute(statement) || (was_connected && execute(statement)) || []
      end
    end

    # Like `query`, but never retries and scales the timeout by TIMEOUT_FACTOR. Returns nil on failure.
    def query_once(statement) = @mutex.synchronize { execute(statement, TIMEOUT * TIMEOUT_FACTOR) }

    def close
      client, @client = @client, nil
      return unless client

      # A client that has exited was reaped at once, and its PID may belong to a process of any lab by now.
      (Process.kill('KILL', client.pid) if client.alive?) rescue nil
      [@input, @output].each { |io| io.close rescue nil }
      client.join
      nil
    end

    private

    def execute(statement, limit = TIMEOUT)
      # Specs poll servers that are down for minutes. Do not start a client for each poll.
      return unless @client || @vm.socket_bound?(SOCKET)

      connect unless @client
      @input.puts("#{statement}; SELECT 'end of result';")
      lines, deadline = [], now + limit
      while (line = next_line(deadline))
        return lines if line == 'end of result'

        lines << line
      end
      close
    rescue SystemCallError, IOError, Error
      close
    end

    def next_line(deadline) = @output.wait_readable([deadline - now, 0.01].max) && @output.gets&.chomp
    def now = Process.clock_gettime(Process::CLOCK_MONOTONIC)

    def connect
      @input, @output, @client =
        Open3.popen2(*@vm.nsenter_command(*@command, '--unbuffered', '--skip-reconnect'), err: File::NULL)
    end
  end
end
