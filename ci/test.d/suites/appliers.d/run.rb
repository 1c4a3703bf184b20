# frozen_string_literal: true

require_relative '../../../lab.d/lab'
require_relative '../../../lab.d/log_tail'
require_relative 'comparison'
require_relative 'load'

module Appliers
  # One run of `ci/test appliers`: rounds of load, each with one event and followed by a comparison of the members.
  class Run
    EVENTS = %i[nothing restart_standby crash_standby power_off_standby crash_writer power_off_all].freeze
    # Seconds of load before each event. Twice as many follow it, during which a joiner catches up.
    LOAD_SECONDS = 40
    LOG_DIR = File.join(Lab::RELEASE, 'target', 'lab-logs', 'appliers')
    PROPERTIES = {
      'mariadb.gcache_size' => '128M', 'mariadb.binlog.gtid_mode' => true, 'mariadb.seeded_databases' => ['shop'],
      'mariadb.seeded_users.load' => { 'role' => 'schema', 'databases' => ['shop'], 'may_create' => %w[views triggers],
                                       'password' => Load::CREDENTIALS[:password] },
      # Otherwise the release would end a deadlock by restarting the member.
      'mariadb.stalled_member_timeout' => 'never',
      # The default refuses tables without a primary key, but migrated data can have them.
      'mariadb.additional_my_cnf' => { 'mysqld' => { 'wsrep_mode' => 'STRICT_REPLICATION,DISALLOW_LOCAL_GTID' } }
    }.freeze

    def initialize(lab, minutes:, threads:, keep: false)
      @lab, @minutes, @threads, @keep = lab, minutes, threads, keep
      @load, @comparison, @seconds = Load.new(lab), Comparison.new(lab), 0
    end

    # Returns whether every round passed.
    def call
      deploy
      EVENTS.cycle.with_index do |event, index|
        break if index >= EVENTS.size && @seconds >= @minutes * 60

        round(event, index)
      end
      puts "passed: #{summary}"
      @passed = true
    rescue Lab::Error => e
      puts "FAILED: #{e.message}", "after #{summary}", "logs: #{save_logs}"
      false
    ensure
      @lab.down unless @keep && !@passed
    end

    private

    def now = Process.clock_gettime(Process::CLOCK_MONOTONIC)

    def summary
      "#{(@seconds / 60).round(1)} minutes of load, #{@load.counts[:transactions]} transactions, " \
        "#{@load.counts[:ddl]} DDL statements, #{@comparison.logged} transactions compared in the binary logs"
    end

    def deploy
      @lab.down
      @lab.up(nodes: 3, ops: Lab::OpsFiles.minimal,
              properties: PROPERTIES.merge('mariadb.applier_threads' => @threads))
      result = @lab.sql(0, ['USE shop', *Load::SCHEMA, 'SELECT VERSION(), @@wsrep_slave_threads'].join('; '))
      raise Lab::Error, "cannot create the tables: #{result}" unless result.ok?

      puts format('MariaDB %s with %s appliers', *result.out.chomp.split("\t"))
    end

    def round(event, index)
      # Every member gets each role in each event.
      @writer, @standby = @lab.members.rotate(index + (index / EVENTS.size))
      @logs = @lab.members.map { |member| Lab::LogTail.new(@lab.vm(member), Lab::LogTail::SERVER) }
      @logged, started = '', now
      @load.during(@writer) do
        sleep LOAD_SECONDS
        send(event)
        sleep 2 * LOAD_SECONDS
      end
      @seconds += now - started
      wait_until_synced
      @comparison.call(@load.ledger)
      ists, ssts = ['IST received', 'Proceeding with SST'].map { |line| logged.scan(line).size }
      puts "#{event}: ok, #{ists} IST, #{ssts} SST; #{summary}"
    end

    def nothing = nil

    def restart_standby
      @lab.stop(@standby)
      sleep 10
      @lab.start(@standby, await: false)
    end

    def crash_standby = crash(@standby)
    def crash_writer = crash(@writer)
    def power_off_standby = power_cycle(@standby)

    def crash(member)
      @lab.kill(member)
      Lab.wait("#{member} to stop", 30) { !synced?(member) }
    end

    # After a crash during DDL, a position is only an upper bound, and then only an operator may bootstrap.
    def power_off_all
      @load.without_ddl { power_cycle(*@lab.members) }
    end

    def power_cycle(*members)
      @lab.power_off(*members)
      sleep 10
      @lab.power_on(*members)
    end

    def synced?(member)
      query = "SHOW STATUS WHERE Variable_name IN ('wsrep_cluster_size', 'wsrep_local_state_comment')"
      @lab.persistent_client(member).query(query).map { |row| row.split("\t").last }.sort == %w[3 Synced]
    end

    def logged = @logged += @logs.map(&:read).join.scrub

    def wait_until_synced
      Lab.wait('all members to be Synced', 200, pause: 1) do
        failure = logged[/.*(initiates vote|Inconsistency detected|got signal).*/] and raise Lab::Error, failure
        @lab.members.all? { |member| synced?(member) }
      end
    end

    def save_logs
      FileUtils.rm_rf(LOG_DIR)
      @lab.vms.each do |vm|
        FileUtils.cp_r(vm.vcap('sys', 'log', '.'), FileUtils.mkdir_p(File.join(LOG_DIR, vm.name.tr('/', '-'))).first)
      end
      LOG_DIR
    end
  end
end
