# frozen_string_literal: true

require 'shellwords'
require_relative '../../../lab.d/lab'
require_relative 'state'

module RandomRestores
  # Three members behind a proxy, with their backups on the lab's share.
  class Cluster
    MEMBERS = [0, 1, 2].freeze
    # The member with the highest index archives the binlogs.
    ARCHIVER = MEMBERS.last
    EVENTS = %i[restart crash replace_disk switch_over take_backup].freeze
    PROPERTIES = { 'backup.directory' => '/var/vcap/share/backups', 'backup.mounted_at' => '/var/vcap/share',
                   'backup.interval' => '1s',
                   'backup.schedule' => '', 'backup.verify_schedule' => '' }.freeze
    REFUSED = 3

    attr_reader :lab, :addresses

    def initialize(lab)
      @lab = lab
      lab.up(ops: Lab::OpsFiles.minimal('backup', 'backup-binlogs', proxy: true), properties: PROPERTIES)
      @addresses = [*lab.members, lab.instances_with_job('proxy').first].map { |instance| lab.address(instance) }
      wait_healthy
    end

    def restart(member) = lab.restart(name(member))
    def crash(member) = lab.kill(name(member))
    # The member joins by SST, and has none of its earlier binlogs.
    def replace_disk(member) = lab.recreate(name(member), lose_disk: true)

    def switch_over(member)
      Lab.wait('a switchover', 60, pause: 1) { lab.exec(name(member), 'galera-ctl', 'switchover').ok? }
    end

    def take_backup(member) = check!(backup(member, 'take'))

    def wait_healthy
      query = "SHOW GLOBAL STATUS LIKE 'wsrep_cluster_size'; SHOW GLOBAL STATUS LIKE 'wsrep_local_state_comment'"
      Lab.wait('all members to be Synced', 180, pause: 0.5) do
        lab.members.all? { |member| lab.sql(member, query).out.match?(/\t#{MEMBERS.size}$.*\tSynced$/m) }
      end
    end

    # Runs `galera-ctl backup`. Retries while an automatic backup or verification is running on the member.
    def backup(member, *arguments)
      Lab.wait("the backup job of #{name(member)} to be idle", 120, pause: 1) do
        result = lab.exec(name(member), 'galera-ctl', 'backup', *arguments, limit: 300)
        result unless result.status == REFUSED && result.to_s.include?('already running')
      end
    end

    def list_backups = JSON.parse(check!(backup(0, 'list', '--json')).out)

    def remove_older_backups
      list_backups['backups'].drop(1).each do |older|
        check!(backup(0, 'remove', older['name'], '--confirm-data-loss', 'mariadb-galera'))
      end
    end

    # Restores the whole cluster as an operator does, with the command at the end of the plan.
    def restore(member, arguments)
      plan = check!(backup(member, 'restore', *arguments)).out
      check!(backup(member, *plan[/^  galera-ctl backup (restore .*)/m, 1].gsub("\\\n", '').shellsplit))
      wait_healthy
    end

    def sql!(member, statements) = check!(lab.sql(name(member), statements)).out

    def last_committed(member)
      Integer(
        sql!(member, "SET SESSION wsrep_sync_wait = 15; SHOW GLOBAL STATUS LIKE 'wsrep_last_committed'").split.last
      )
    end

    def live_state(member)
      # Waits until the member has applied everything.
      last_committed(member)
      dump = %W[runuser -u vcap -- mariadb-dump --no-defaults --user=vcap --socket=#{Lab::SOCKET} --skip-lock-tables
                #{DATABASE}]
      State.from_dump(check!(lab.exec(name(member), *dump)).out)
    end

    private

    def name(member) = "mysql/#{member}"
    def check!(result) = result.ok? ? result : raise(Lab::Error, "a command exited with #{result.status}: #{result}")
  end
end
