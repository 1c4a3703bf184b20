# frozen_string_literal: true

require_relative 'support/backup_helpers'
require_relative 'support/client_load'
require_relative 'support/writer_helpers'

RSpec.describe 'data that another release wrote', type: :cluster do
  include BackupHelpers
  include WriterHelpers
  frozen = File.join(RELEASE_DIR, 'spec/frozen')
  keys = JSON.parse(File.read("#{frozen}/0.9.0/backup/keys.json"))
  encryption = { 'recipients' => [keys['recipient']], 'identity' => keys['identity'] }
  properties = { 'backup.schedule' => '', 'backup.verify_schedule' => '', 'backup.encryption' => encryption,
                 'backup.authentication.key' => keys['authentication_key'] }
  ClusterSpec.with_lab(self, 'frozen', ops: Lab::OpsFiles.default('backup', 'backup-binlogs'),
                                       properties: ClusterSpec::CLIENT_PROPERTIES.merge(
                                         BackupHelpers::SHARE, properties
                                       ))

  def release = observation(0).dig('member', 'version')

  if ENV['FREEZE_BACKUP']
    it 'is recorded' do
      target = "#{frozen}/#{release}/backup/repository"
      raise "#{target} exists: raise the version in src/workspace.toml first" if File.exist?(target)

      wait('the first backup', 180) { backup_status(0)['backups']&.any? }
      # The samples of 0.9.0 cover keys of the operator's own.
      configure_backup(recipients: [], identity: nil)
      expect_success(ctl(0, *%w[settings set long_query_time 7]))
      expect_success(ctl(0, *%w[access grant visitor --database ledger --for 1h]))
      write(0, 'in the backup')
      name = wait('a backup') { backup(0, 'take').text[/Taken: ([^,]+)/, 1] }
      write(0, 'in the binary logs')
      wait_archived
      wait('a verification', 180) { backup(0, 'verify', name).ok? }
      lab.members.each { |i| lab.monit(i, 'stop', 'backup') }
      FileUtils.mkdir_p(target)
      FileUtils.cp_r(Dir["#{lab.dir}/share/backups/*/{full,logs}"], target)
      FileUtils.rm_r(Dir["#{target}/full/*"].grep_v(/#{name}\z/))
      File.write("#{target}/../keys.json", "#{JSON.pretty_generate(keys)}\n")
    end
  end

  it 'keeps a member from starting, and stays unchanged, if it is a state file of an unknown version', :gate do
    write(0, 'before the rollback')
    lab.stop(2)
    file = state_path(2, 'member-state')
    own = File.read(file)
    later = JSON.dump(JSON.parse(own).merge('version' => 99, 'release' => '7.0.0'))
    File.write(file, later)
    refusal = /member-state.json: release #{release} does not understand what release 7.0.0 wrote/
    expect { lab.start(2) }.to raise_error(Lab::Error, /pre-start.*#{refusal}/m)
    # After a reboot, monit starts the job without pre-start.
    expect(lab.exec(2, '/var/vcap/jobs/mariadb/bin/start')).not_to be_ok
    expect([log(2), lab.mariadbd(2), File.read(file)]).to match([refusal, nil, later])
    File.write(file, own)
    lab.restart(2)
    wait_healthy
    expect_nothing_lost
  end

  it 'elects no writer from a record of an unknown version, and continues the frozen record', :gate do
    writer = current_writer
    rows(writer, "UPDATE mariadb_galera.writer SET version = 99, written_by = '7.0.0'")
    lab.kill(writer)
    survivor = (lab.members - [writer]).first
    wait('the refusal') do
      log(survivor, 'galera-agent/galera-agent.log').include?('does not understand what release 7.0.0 wrote')
    end
    wait_healthy
    expect(open_members).to eq([])

    table = value(survivor,
                  "SELECT GROUP_CONCAT(COLUMN_NAME, ' ', COLUMN_TYPE ORDER BY ORDINAL_POSITION SEPARATOR ', ') " \
                  'FROM information_schema.COLUMNS ' \
                            "WHERE TABLE_SCHEMA = 'mariadb_galera' AND TABLE_NAME = 'writer'")
    sample = File.read(Dir["#{frozen}/*/writer.sql"].max_by { |path| Gem::Version.new(path.split('/')[-2]) })
    expect(sample).to include("(#{table}, PRIMARY KEY")
    rows(survivor, sample)
    expect(rows(current_writer, 'SELECT term > 41, written_by FROM mariadb_galera.writer')).to eq([['1', release]])
  end

  Dir["#{frozen}/*/backup/repository"].each do |repository|
    version = repository.split('/')[-3]
    # A backup can be restored only on the series that made it.
    it "is restored with its binary logs if it is the backup of #{version}", :gate,
       if: Lab::Series.chosen.name == '10.11' do
      copy = "#{lab.dir}/share/backups/frozen-#{version}"
      FileUtils.cp_r(repository, copy)
      FileUtils.chown_R('vcap', 'vcap', copy)
      plan = backup(0, 'restore', Dir.children("#{copy}/full").first, '--to-end', '--from-deployment',
                    File.basename(copy))
      expect_success(backup(0, *command_from_plan(plan)))
      expect_ledger(['in the backup', 'in the binary logs'])
      wait('a writer') { open_members.one? }
      next if version.start_with?('0.9.0')

      wait('the override') { value(2, 'SELECT @@global.long_query_time').to_f.round == 7 }
      expect_success(ctl(0, *%w[settings unset long_query_time]))
    end
  end
end
