# frozen_string_literal: true

require 'openssl'
require 'shellwords'
require_relative 'cluster_helpers'

# Helpers for specs of the backup job.
module BackupHelpers
  OPS = (ClusterSpec::MINIMAL + Lab::OpsFiles.named('backup', 'backup-local')).freeze
  BINLOG_OPS = (ClusterSpec::MINIMAL + Lab::OpsFiles.named('backup', 'backup-binlogs')).freeze
  OPS_WITH_PROXY = (ClusterSpec::MINIMAL_WITH_PROXY + Lab::OpsFiles.named('backup', 'backup-local')).freeze
  BINLOG_OPS_WITH_PROXY = (ClusterSpec::MINIMAL_WITH_PROXY + Lab::OpsFiles.named('backup', 'backup-binlogs')).freeze
  # Properties that keep the repository on the lab's share, which is `share` in the lab's directory on the host.
  SHARE = { 'backup.directory' => '/var/vcap/share/backups', 'backup.mounted_at' => '/var/vcap/share',
            'backup.interval' => '1s' }.freeze
  RUN = 'galera-ctl backup'
  BROKEN_WINDOW_WARNING = /BackupNeeded: commits after .* cannot be restored/
  LOCAL_REPOSITORY_WARNING = /BackupRepositoryFault: backups are stored on the members' own disks/

  def backup(instance, *args, **options) = lab.exec(instance, *RUN.split, *args, limit: 240, **options)
  def expect_success(result) = result.tap { expect(result.status).to eq(0), result.to_s }
  def error_text(result) = result.err.split.join(' ')
  def status_and_error(result) = [result.status, error_text(result)]
  def take_backup(instance) = expect_success(backup(instance, 'take')).text[/Taken: ([^,]+)/, 1]
  def backup_status(instance) = monitoring(instance).dig('host', 'backup_status') || {}
  def backup_warnings = warnings.grep(/\A(Backup|(PossibleDataLoss|UnsafeTables): backup )/)

  def ledger_rows(instance)
    rows(instance, 'SET SESSION wsrep_sync_wait=1; SELECT note FROM ledger.entries').flatten.sort
  end

  def gtid(instance = 0) = value(instance, 'SET SESSION wsrep_sync_wait=1; SELECT @@gtid_binlog_pos')[/\b0-\d+-\d+/]

  def extra_store_entries(instance)
    vm = lab.vm(instance)
    Dir.children(vm.store('mariadb')) - %w[data galera] + Dir[vm.store('mariadb.verifying/*')]
  end

  # Waits until the transaction with the GTID `last` is archived after the backup `after`, or else the newest. Returns
  # its ID.
  def wait_archived(last = gtid, after: nil)
    wait("#{last} to be archived") do
      sleep 0.5
      backup(0, 'transactions', *after).out.scan(/^([\d.]+) .* #{last} /).flatten.last
    end
  end

  # Returns the arguments of the command printed at the end of a restore plan.
  def command_from_plan(plan) = expect_success(plan).out[/^  #{RUN} (restore .*)/mo, 1].gsub("\\\n", '').shellsplit

  def expect_ledger(expected)
    wait_healthy
    lab.members.each { |i| expect(ledger_rows(i)).to eq(expected.sort) }
    ledger.replace(expected)
  end

  # Changes the job's configuration and restarts it, which is faster than a deploy. `env` is passed to the job's daemon.
  def configure_backup(instances = lab.members, env: [], **changes)
    instances.each do |i|
      file = lab.vm(i).path(lab.exec(i, 'realpath', '/var/vcap/jobs/backup/config/galera-backup.yml').out.chomp)
      File.write(file, JSON.dump(JSON.parse(File.read(file)).merge(changes.transform_keys(&:to_s))))
      restart = "/var/vcap/jobs/backup/bin/stop; #{env.join(' ')} /var/vcap/jobs/backup/bin/start"
      expect_success(lab.exec(i, 'sh', '-ec', restart))
    end
  end

  def authentication_key(instance = 0)
    JSON.parse(lab.exec(instance, 'cat', '/var/vcap/jobs/backup/config/galera-backup.yml').out)['authentication_key']
  end

  # Returns the age key with which the job encrypts by default, as the guide's script computes it.
  def derived_age_key
    script = File.read(File.join(RELEASE_DIR, 'src/guide/how-to/back-up/configure.md'))[/^```python\n(.*?)^```/m, 1]
    Lab.run!('python3', '-c', script, stdin_data: "#{authentication_key}\n")
  end

  # Replaces a backup.json with its readable content and `changes`, signed with the instance's authentication key.
  def edit_manifest(instance, file, changes)
    key, manifest = authentication_key(instance), JSON.parse(File.read(file)).except('hmac', 'encrypted')
    manifest.fetch('content').update(changes)
    fields = JSON.generate(manifest).delete_prefix('{')
    message = ['json', file[%r{full/[^/]+/[^/]+\z}], fields].map { |part| [part.bytesize].pack('Q<') + part.b }.join
    File.write(file, %({\n  "hmac": "#{OpenSSL::HMAC.hexdigest('SHA256', key, message)}",#{fields}))
  end

  # Runs a backup command, which gets the signal as it prints `text`. Returns the result.
  def signal_on_output(signal, text, instance, *arguments)
    run_with_signal_on_output(signal, text, instance, *RUN.split, *arguments)
  end

  def kill_on_output(...) = expect(signal_on_output('KILL', ...).status).to eq(137)

  # Holds the backup that `take` starts while the block runs, once it streams `file`. Returns the result of `take`.
  def with_backup_held(instance, file = 'ibdata1', take: -> { backup(instance, 'take') })
    with_backup_stream_held([instance], file) do |held|
      run = Thread.new(&take)
      wait("mariadb-backup to stream #{file}") { held.call.any? }
      yield
      run
    end.value
  end
end
