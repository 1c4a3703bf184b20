# frozen_string_literal: true

require 'fileutils'
require 'mysql2'
require_relative '../../../lab.d/command'

module Replay
  # One mariadbd, with all its files in one directory. Clients reach it only through its socket.
  class Server
    # Seconds after which a statement counts as hung.
    TIMEOUT = 30 * Lab::TIMEOUT_FACTOR
    # The client's and the server's errors for a connection that has ended, and that of a member outside the cluster.
    CONNECTION_ERRORS = [nil, 0, 1047, 1927, 2002, 2006, 2013].freeze
    DEADLOCK = 1213
    # The job's directories, below /var/vcap.
    DIRECTORIES = %w[store/mariadb data/mariadb/tmp sys/run/mariadb sys/log/mariadb jobs/mariadb/config].freeze

    attr_reader :name

    # `my_cnf` is the job's rendered option file. `options` follow it on the command line.
    def initialize(name, root:, package:, my_cnf:, options:)
      @name, @root, @package, @options = name, root, package, options
      DIRECTORIES.each { |directory| FileUtils.mkdir_p(path(directory)) }
      File.write(path('jobs/mariadb/config/sizes.cnf'), '')
      File.write(path('my.cnf'), my_cnf.gsub('/var/vcap/packages', File.dirname(package)).gsub('/var/vcap', root))
    end

    def data_dir = path('store/mariadb/data')
    def error_log_size = File.size(error_log_path)
    def error_log(offset = 0) = File.binread(error_log_path, nil, offset)
    def crashed? = error_log.match?(/got signal|Assertion/)

    # This is asked after each statement, so it reads only the lines that are new.
    def inconsistent?
      unread = error_log(@checked_log_size)
      return true if unread.match?(/inconsisten(t|cy) (by|with|detected)/i)

      @checked_log_size += (unread.rindex("\n") || -1) + 1
      false
    end

    def create_data_dir
      Lab.run!("#{@package}/bin/mariadb-install-db", *arguments, "--basedir=#{@package}", '--skip-test-db')
    end

    # Starts the server, on a copy of the data directory `from` if that is given. The server ends with this process.
    def start(from: nil)
      FileUtils.rm_f(error_log_path)
      @checked_log_size = 0
      FileUtils.rm_rf(data_dir).then { FileUtils.cp_r(from, data_dir) } if from
      # The server finds its SST script by PATH.
      @pid = Process.spawn({ 'PATH' => "#{__dir__}:#{ENV.fetch('PATH')}" }, 'setpriv', '--pdeathsig', 'KILL',
                           "#{@package}/bin/mariadbd", *arguments, in: File::NULL, %i[out err] => File::NULL)
    end

    def wait_until_ready
      Lab.wait("the #{name} server to start", 60) do
        reconnect
        state = query("SHOW STATUS LIKE 'wsrep_local_state_comment'").dig(0, 1)
        state.nil? || state == 'Synced'
      rescue Mysql2::Error
        false
      end
    rescue Lab::Error => e
      raise Lab::Error, "#{e.message}:\n#{error_log.lines.grep(/ERROR/).first(10).join}"
    end

    def stop(signal = 'KILL')
      @admin&.close
      Process.kill(signal, @pid).then { Process.wait(@pid) } if @pid
      @admin = @pid = nil
    end

    def connect(user, **options)
      Mysql2::Client.new(socket: path('sys/run/mariadb/mysqld.sock'), username: user, encoding: 'utf8mb4', as: :array,
                         cast: false, local_infile: true, flags: Mysql2::Client::MULTI_STATEMENTS,
                         connect_timeout: TIMEOUT, read_timeout: TIMEOUT, **options)
    end

    # A role has no host.
    def account?(user) = query("SELECT user FROM mysql.global_priv WHERE host <> ''").include?([user.b])

    # Keeps the server from opening any file while the block runs.
    def without_file_descriptors
      limit = File.read("/proc/#{@pid}/limits")[/^Max open files\s+(\d+)/, 1]
      # The standard streams use these up. With a limit of 0, `poll` would fail and end the sessions.
      Lab.run!('prlimit', "--pid=#{@pid}", '--nofile=3:')
      yield
    ensure
      Lab.run!('prlimit', "--pid=#{@pid}", "--nofile=#{limit}:")
    end

    # Gives `query` a new connection.
    def reconnect
      @admin&.close
      @admin = connect('root', init_command: "SET lock_wait_timeout = 0, time_zone = '+00:00'")
    end

    # Runs statements as the administrator, and returns all their rows as binary strings. Never waits for a table lock.
    def query(statement, attempts: 3)
      results = [@admin.query(statement)]
      results << @admin.store_result while @admin.next_result
      results.flat_map(&:to_a).map { |row| row.map { |value| value&.b } }
    rescue Mysql2::Error => e
      # An applier aborts the queries that are in the way of its DDL.
      e.error_number == DEADLOCK && (attempts -= 1).positive? ? retry : raise
    end

    private

    def path(relative) = File.join(@root, relative)
    def error_log_path = path('sys/log/mariadb/mariadb.err.log')
    def arguments = ["--defaults-file=#{path('my.cnf')}", *@options]
  end
end
