# frozen_string_literal: true

require 'tmpdir'
require_relative '../../../lab.d/job_templates'
require_relative '../../../lab.d/lab'
require_relative 'server'

module Replay
  # A plain server, and a cluster of a writer and a standby. All three have the `mariadb` job's rendered settings, and
  # keep their files in memory. LAB_SERIES and LAB_COMPILED select the programs, as in a lab.
  class Servers
    # Most of MariaDB's tables have no primary key, so this includes templates/ops/primary-key-optional.yml.
    PROPERTIES = {
      'innodb_buffer_pool_size' => '128M', 'innodb_log_file_size' => '16M', 'gcache_size' => '16M',
      'max_open_files' => 8192,
      'additional_my_cnf' => { 'mysqld' => { 'wsrep_mode' => 'STRICT_REPLICATION,DISALLOW_LOCAL_GTID' } }
    }.freeze
    # One thread plays all sessions, so a lock is never released while another session waits for it.
    SHARED_OPTIONS = %w[--innodb-lock-wait-timeout=0 --lock-wait-timeout=1 --user=root --skip-networking --skip-ssl
                        --extra-port=0 --innodb-use-native-aio=0 --innodb-flush-method=fsync].freeze
    # The `schema` role with every value of `may_create`, on the names that MariaDB's tests use for databases.
    PRIVILEGES = 'SELECT, INSERT, UPDATE, DELETE, DELETE HISTORY, CREATE, DROP, ALTER, INDEX, REFERENCES, ' \
                 'CREATE TEMPORARY TABLES, LOCK TABLES, EXECUTE, SHOW VIEW, EVENT, CREATE VIEW, CREATE ROUTINE, ' \
                 'ALTER ROUTINE, TRIGGER'
    DATABASES = %w[%test% db% d_].freeze
    ACCOUNTS = ['CREATE USER app', *DATABASES.map { |name| "GRANT #{PRIVILEGES} ON `#{name}`.* TO app" },
                'CREATE USER admin', 'GRANT ALL ON *.* TO admin WITH GRANT OPTION'].freeze
    SETUP = [*ACCOUNTS, 'CREATE DATABASE test'].freeze
    GRANT_TABLES = %w[global_priv db tables_priv columns_priv procs_priv proxies_priv roles_mapping].freeze

    attr_reader :plain, :writer, :standby
    # The message of the last error in `synchronize`.
    attr_reader :synchronize_error

    # The name of the server's build, as in known_differences.yml.
    def self.build
      series = Lab::Series.chosen
      "#{Lab::Packages.compiled.include?(series.package) ? 'shipped' : 'debian'}-#{series.name}"
    end

    # `options` are further command-line options for all three servers.
    def initialize(options: [])
      @root, @options, series = Dir.mktmpdir('replay-', '/dev/shm'), options, Lab::Series.chosen
      Lab::Packages.new("#{@root}/packages", Lab::RELEASE).install_third_party(series)
      @package = "#{@root}/packages/#{series.package}"
      # Addresses of its own let several replays run at once.
      @addresses = [1, 2].map { |host| "127.#{Process.pid.digits(256).values_at(0, 1).map(&:to_i).join('.')}.#{host}" }
      @plain = server(:plain, 0, '--wsrep-on=OFF', '--wsrep-provider=none', '--read-only=OFF')
      @writer = member(:writer, 0, '--wsrep-new-cluster', '--read-only=OFF')
      @standby = member(:standby, 1)
      create_template
      restart
    rescue StandardError
      remove
      raise
    end

    def all = [plain, writer, standby].compact
    def members = [writer, standby]

    # A directory for the files that tests write.
    def scratch_dir = FileUtils.mkdir_p("#{@root}/scratch/tmp").then { "#{@root}/scratch" }

    # Starts all servers again with empty databases.
    def restart
      all.each(&:stop)
      [plain, writer].each { |it| it.start(from: template) }.each(&:wait_until_ready)
      standby.start(from: template)
      standby.wait_until_ready
      @log_offset = 0
    end

    # Restores the databases and accounts of a new server, much faster than `restart`. Each server does so without
    # replication, so this also works on members that differ.
    def empty
      all.each do |server|
        databases = server.query('SHOW DATABASES').flatten - %w[mysql sys information_schema performance_schema]
        ['SET wsrep_on = OFF, sql_log_bin = OFF, foreign_key_checks = OFF, lock_wait_timeout = 5',
         *databases.map { |name| "DROP DATABASE `#{name.gsub('`', '``')}`" },
         *GRANT_TABLES.map { |it| "DELETE FROM mysql.#{it} WHERE user NOT IN ('root', 'mysql', 'mariadb.sys')" },
         'FLUSH PRIVILEGES', *SETUP].each { |statement| server.query(statement) }
        server.reconnect
      end
    end

    def remove
      all.each(&:stop)
      FileUtils.rm_rf(@root)
    end

    # Adds a third node to the cluster while the block runs.
    def with_arbitrator
      group, address = writer.query('SELECT @@wsrep_cluster_name, @@wsrep_cluster_address').first
      wait_for_size = lambda do |size|
        Lab.wait("#{size} nodes", 30) { writer.query("SHOW STATUS LIKE 'wsrep_cluster_size'").dig(0, 1) == size.to_s }
      end
      pid = Process.spawn("#{@root}/packages/galera-4/bin/garbd", '--group', group, '--address', address, '--options',
                          "gmcast.listen_addr=tcp://#{@addresses.first}:4577", chdir: @root, %i[out err] => File::NULL)
      begin
        wait_for_size.call(3)
        yield
      ensure
        Process.kill('TERM', pid).then { Process.wait(pid) }
      end
      wait_for_size.call(2)
    end

    # Waits until the standby has applied everything. Returns whether both members are still in the cluster.
    def synchronize
      standby.query('SET STATEMENT wsrep_sync_wait = 1 FOR SELECT 1')
      # A writer that has lost a vote answers its client before it reports another size.
      is_complete = writer.query("SHOW STATUS LIKE 'wsrep_cluster_size'").dig(0, 1) == '2' && !writer.inconsistent?
      @log_offset = standby.error_log_size if is_complete
      is_complete
    rescue Mysql2::Error => e
      @synchronize_error = e.message
      false
    end

    # Describes how the standby applied what it got since the last successful `synchronize`.
    def standby_outcome
      message, error = standby.error_log(@log_offset).scan(/Slave SQL: (.*?)Internal MariaDB error code: (\d+)/m).last
      error ? "error #{error} (#{message[0, 300]})" : 'OK'
    end

    private

    def template = "#{@root}/template"

    # The files have a position, so that the standby can join by IST.
    def create_template
      writer.create_data_dir
      writer.start
      writer.wait_until_ready
      SETUP.each { |statement| writer.query(statement) }
      writer.stop('TERM')
      File.rename(writer.data_dir, template)
    end

    # No agent runs, which wsrep_notify_cmd would call.
    def member(name, index, *options)
      server(name, index, '--wsrep-sst-method=position', '--wsrep-notify-cmd=', *options)
    end

    def server(name, index, *options)
      Server.new(name, root: "#{@root}/#{name}", package: @package, my_cnf: render_my_cnf(index),
                       options: SHARED_OPTIONS + options + @options)
    end

    def render_my_cnf(index)
      instances = @addresses.map.with_index do |address, n|
        { 'name' => 'mysql', 'index' => n, 'id' => n.to_s, 'address' => address }
      end
      links = %w[mariadb proxy].to_h { |name| [name, { 'instances' => instances, 'properties' => {} }] }
      # A standby that needs five times as long as the plain server may take counts as hung.
      provider = { 'gmcast.listen_addr' => "tcp://#{@addresses[index]}:4567", 'repl.causal_read_timeout' => 'PT15S' }
      properties = PROPERTIES.merge('series' => Lab::Series.chosen.name, 'provider_options' => provider)
      spec = instances[index].merge('persistent_disk' => 10_000)
      JobTemplates::Job.new(Lab::RELEASE, 'mariadb')
        .render('config/my.cnf', properties: properties, links: links, spec: spec)
    end
  end
end
