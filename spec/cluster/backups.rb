# frozen_string_literal: true

require 'shellwords'
require_relative 'support'

# What specs say to job backup.
module Backups
  OPS = (ClusterSpec::SMALL + ClusterSpec::RSYNC + [File.join(RELEASE_DIR, 'templates/ops/backup.yml')]).freeze
  RUN = '/var/vcap/jobs/backup/bin/run'

  def backup(instance, *words, **options) = lab.exec(instance, RUN, *words, limit: 240, **options)
  def done(result) = result.tap { expect(result.status).to eq(0), result.to_s }
  def take(instance) = done(backup(instance, 'take')).words[/Taken: ([^,]+)/, 1]
  def said(instance) = observation(instance).dig('host', 'backups') || {}
  def warnings = ctl(0, 'status').out.scan(/^warning (\w+)/).flatten
  def notes(instance) = rows(instance, 'SET SESSION wsrep_sync_wait=1; SELECT note FROM ledger.entries').flatten.sort
  def gtid(instance = 0) = value(instance, 'SET SESSION wsrep_sync_wait=1; SELECT @@gtid_binlog_pos')[/\b0-\d+-\d+/]
  def wait_shipped(last = gtid) = wait("#{last} to be shipped") { sleep(0.5) && backup(0, 'transactions').out.include?(" #{last} ") }
  def beside_data(instance) = Dir.children(lab.vm(instance).vcap('store/mariadb')) - %w[data galera]

  # The command with which a plan ends.
  def command_of(plan) = done(plan).out[/#{RUN} (.*)/mo, 1].gsub("\\\n", '').shellsplit

  def expect_exactly(expected)
    wait_healthy
    lab.members.each { |i| expect(notes(i)).to eq(expected.sort) }
    ledger.replace(expected)
  end

  # As a deployment would, without the time that it takes. `env` is for the job that monit runs.
  def configure(instances = lab.members, env: [], **changes)
    instances.each do |i|
      file = lab.vm(i).path(lab.exec(i, 'realpath', '/var/vcap/jobs/backup/config/galera-backup.yml').out.chomp)
      File.write(file, JSON.dump(JSON.parse(File.read(file)).merge(changes.transform_keys(&:to_s))))
      done(lab.exec(i, 'sh', '-ec', "/var/vcap/jobs/backup/bin/stop; #{env.join(' ')} /var/vcap/jobs/backup/bin/start"))
    end
  end

  # Starts a run, and sends it a signal once it has said this. Returns how it ended.
  def signal_at(signal, words, instance, *arguments)
    lab.exec(instance, 'bash', '-c', <<~SHELL, limit: 240)
      coproc { exec #{RUN} #{arguments.shelljoin} 2>&1; }
      run=$COPROC_PID
      exec 3<&"${COPROC[0]}"
      while read -r line; do echo "$line"; [[ $line == *#{words.shellescape}* ]] && kill -#{signal} $run; done <&3
      wait -f $run
    SHELL
  end

  def kill_at(...) = expect(signal_at('KILL', ...).status).to eq(137)
end
