# frozen_string_literal: true

require 'digest'
require 'zlib'
require_relative 'support/backup_helpers'

RSpec.describe 'an untrusted or shared backup repository', type: :cluster do
  include BackupHelpers
  identity = Lab.run!('age-keygen')[/^AGE-SECRET-KEY.*/]
  recipient = Lab.run!('age-keygen', '-y', stdin_data: identity).chomp
  properties = { 'backup.schedule' => '', 'backup.verify_schedule' => '',
                 'backup.encryption' => { 'recipients' => [recipient], 'identity' => identity } }
  ClusterSpec.with_lab(self, 'bkrepo', nodes: 1, ops: BackupHelpers::BINLOG_OPS,
                       properties: BackupHelpers::SHARE.merge(properties))

  let(:deployment) { "d#{SecureRandom.hex(4)}" }
  let(:repository) { File.join(lab.dir, 'share/backups', deployment) }
  let(:own_key) { { recipients: [recipient], identity: identity } }
  let(:decode) { "age -d -i <(echo #{identity}) | zstd -d" }
  let(:encode) { "zstd | age -r #{recipient}" }

  def pipe(command, input) = Lab.run!('bash', '-o', 'pipefail', '-c', command, stdin_data: input, binmode: true).b
  def backup_names = Dir["#{repository}/full/*/backup.json"].map { |file| File.basename(File.dirname(file)) }.sort
  def segment_files = Dir["#{repository}/logs/*/*.age"].sort
  def failures = backup_status(0).fetch('failures', []).map { |failure| failure['reason'] }.join("\n")

  def wait_backups(count)
    wait("#{count} backups", 120) do
      backup_names.size >= count && backup_status(0).fetch('running_task', :unknown).nil?
    end
  end

  def stop_job = expect_success(lab.exec(0, '/var/vcap/jobs/backup/bin/stop'))

  # The daemon starts a task that is due after four polls, one second apart.
  def expect_no_new_backup
    before = Dir["#{repository}/full/*"]
    sleep(8)
    expect(Dir["#{repository}/full/*"]).to eq(before)
  end

  # Creates a database whose table has a comment. Returns the segment that holds the statement, once it is archived.
  def archive_table(database)
    rows(0, "CREATE DATABASE #{database}; CREATE TABLE #{database}.t (id INT PRIMARY KEY) COMMENT 'from the cluster'")
    wait('the table to be archived') do
      segment_files.find { |file| pipe(decode, File.binread(file)).include?("#{database}.t") }
    end
  end

  # Changes the comment in a binlog, and corrects the checksum of its event.
  def forge_comment(binlog)
    at = binlog.index('from the cluster')
    binlog[at, 16] = 'from an attacker'
    size_of = ->(event) { binlog[event + 9, 4].unpack1('V') }
    event = 4
    event += size_of.(event) until event + size_of.(event) > at
    binlog[event + size_of.(event) - 4, 4] = [Zlib.crc32(binlog[event, size_of.(event) - 4])].pack('V')
    binlog
  end

  # Returns the path of a member configuration for a cluster with another name.
  def member_config_named(cluster)
    config = JSON.parse(lab.exec(0, 'cat', '/var/vcap/jobs/mariadb/config/member.yml').out)
    config['cluster']['name'] = cluster
    expect_success(lab.exec(0, 'sh', '-c', 'cat >"$0"; chmod 644 "$0"',
                            path = "/var/vcap/jobs/mariadb/config/#{cluster}.yml", stdin: config.to_json))
    path
  end

  # Each example has its own repository, in which the daemon takes the first backup.
  def start_repository(**changes)
    expect_success(lab.exec(0, 'sh', '-c', 'rm -f /var/vcap/sys/run/backup/*.failed'))
    configure_backup(deployment: deployment, member: '/var/vcap/jobs/mariadb/config/member.yml', archive_binlogs: true,
                     keep: 7, keep_for: '6d', encrypt: true, **own_key, **changes)
    wait_backups(1)
    backup_names.first
  end

  it 'reads plaintext after encryption is turned on, and encrypted files only with the key of their time' do
    name = start_repository(encrypt: false, recipients: [], identity: nil)
    expect(pipe('zstd -d', File.binread("#{repository}/full/#{name}/data.mbstream.zst"))).to start_with('XBSTCK01')
    configure_backup(encrypt: true)
    rows(0, "CREATE DATABASE #{deployment}; CREATE TABLE #{deployment}.t (id INT PRIMARY KEY) COMMENT 'private'")
    wait_archived
    expect(segment_files).not_to be_empty
    old_key, age_key = authentication_key, derived_age_key
    stop_job
    configure_backup(authentication_key: SecureRandom.alphanumeric(30), archive_binlogs: false)

    dump = ['dump', name, '--to-end', '--database', deployment]
    expect(status_and_error(backup(0, *dump, '--no-authentication'))).to match([1, /no private key matches/])
    { %w[--authentication-key] => old_key, %w[--no-authentication --identity] => age_key }.each do |options, key|
      expect(expect_success(backup(0, *dump, *options, '/dev/stdin', stdin: key)).out).to include('private')
    end
  end

  it 'never applies a forged segment, whether it is encrypted or not' do
    name = start_repository
    file = archive_table(deployment)
    stop_job
    forged = forge_comment(pipe(decode, File.binread(file)))
    File.binwrite(file, pipe(encode, forged))
    dump = backup(0, 'dump', name, '--to-end', '--database', deployment)
    expect(dump.out).not_to include('from an attacker')
    expect(status_and_error(dump)).to match([1, /#{File.basename(file)} is unreadable: it has no MAC/])

    File.delete(file)
    File.binwrite(file.delete_suffix('.age'), pipe('zstd', forged))
    dump = backup(0, 'dump', name, '--to-end', '--database', deployment)
    expect(dump.out).not_to include('from an attacker')
    expect(error_text(dump)).to include("#{File.basename(file, '.age')} is ignored, because it is forged")
  end

  it 'gives mbstream no byte of a forged data file, and does not use a forged manifest' do
    name = start_repository
    configure_backup(archive_binlogs: false)
    manifest, data = %w[backup.json data.mbstream.zst.age].map { |file| "#{repository}/full/#{name}/#{file}" }
    stream = pipe(decode, File.binread(data))
    expect(stream).to start_with('XBSTCK01')
    File.binwrite(data, pipe(encode, stream))
    received = File.join(lab.dir, 'share', "#{deployment}.received")
    FileUtils.install(File::NULL, received, mode: 0o666)
    with_program_wrapper(0, 'mbstream', "exec cat >/var/vcap/share/#{deployment}.received") do
      result = backup(0, 'verify')
      expect(File.size(received)).to eq(0)
      expect(status_and_error(result)).to match([1, /data.mbstream.zst.age is damaged or forged: it has no MAC/])
    end

    File.write(manifest,
               File.read(manifest).sub(/"sha256": "\h+"/, %("sha256": "#{Digest::SHA256.file(data).hexdigest}")))
    expect(status_and_error(backup(0, 'restore', name))).to match([1, /backup.json is ignored, because it is forged/])
  end

  it 'reports forged files, which neither displace a backup nor cause new ones' do
    name = start_repository(keep: 2, keep_for: '0s')
    segment = archive_table(deployment)
    stop_job
    %w[29990101T000000Z-mysql-0 29990102T000000Z-mysql-0].each do |forged|
      Lab.run!('cp', '-a', "#{repository}/full/#{name}", "#{repository}/full/#{forged}")
      manifest = JSON.parse(File.read(file = "#{repository}/full/#{forged}/backup.json"))
      manifest['content'].update('name' => forged, 'sequence_number' => 2**40)
      File.write(file, JSON.pretty_generate(manifest))
    end
    FileUtils.cp(segment, segment.sub(/-\d{12}-/, '-999999999999-'))
    configure_backup
    expect_no_new_backup
    expect(error_text(expect_success(backup(0, 'take'))))
      .to include('backup 29990101T000000Z-mysql-0 did not match any authentication key')
    expect(backup_names).to include(name)
    expect(JSON.parse(backup(0, 'list', '--json').out)['backups'].size).to eq(2)
    expect(wait_warning('BackupRepositoryFault', /failed to authenticate/))
      .to match(/3 files, such as .* are ignored, because they are forged/)
    expect(backup_warnings.grep(/failed to remove/)).to eq([])
    expect(backup(0, 'remove', '29990101T000000Z-mysql-0').status).to eq(3)
    removed = backup(0, 'remove', '29990101T000000Z-mysql-0', '--confirm-data-loss', 'mariadb-galera')
    expect(error_text(expect_success(removed)))
      .to include('backup 29990102T000000Z-mysql-0 did not match')
  end

  it 'reads old backups after a key rotation or the loss of the key, and keeps them' do
    name, old_key = start_repository, authentication_key
    archive_table(deployment)
    old_segments = segment_files
    configure_backup(authentication_key: SecureRandom.alphanumeric(30), old_authentication_keys: [old_key])
    expect(expect_success(backup(0, 'restore', '--to-end'))).to have_attributes(out: include(name), err: '')

    configure_backup(old_authentication_keys: [], keep: 1, keep_for: '0s')
    wait_backups(2)
    expect_no_new_backup
    expect(failures).to include('signed with another authentication key')
    expect([backup_names.first, segment_files]).to match([name, include(*old_segments)])
    expect(status_and_error(backup(0, 'restore', name))).to match([1, /--authentication-key FILE/])
    expect(%w[take verify].map { |command| backup(0, command, '--no-authentication').status }).to eq([2, 2])
    plan = backup(0, 'restore', name, '--to-end', '--authentication-key', '/dev/stdin', stdin: "#{old_key}\n")
    expect(command_from_plan(plan)).to include('--authentication-key', '/dev/stdin')
    expect(expect_success(backup(0, 'dump', name, '--to-end', '--database', deployment, '--no-authentication')).out)
      .to include('from the cluster')
    expect(log(0, 'backup/galera-backup.log')).not_to include(old_key)
  end

  it 'restores a BBR artifact or the backups of a lost deployment only with their key' do
    name, old_key = start_repository, authentication_key
    artifact = "/var/vcap/store/#{deployment}"
    bbr = lambda do |script|
      lab.exec(0, "/var/vcap/jobs/backup/bin/bbr/#{script}", env: { 'BBR_ARTIFACT_DIRECTORY' => artifact }, limit: 240)
    end
    configure_backup(deployment: "#{deployment}-new", archive_binlogs: false, bbr: true)
    expect_success(bbr.('backup'))
    configure_backup(authentication_key: SecureRandom.alphanumeric(30), old_authentication_keys: [])

    restore = ['restore', '--from-deployment', deployment]
    expect(status_and_error(backup(0, *restore))).to match([1, /signed with another authentication key/])
    expect(command_from_plan(backup(0, *restore, '--authentication-key', '/dev/stdin', stdin: old_key)))
      .to include(name)
    expect(status_and_error(bbr.('restore'))).to match([1, /Add the artifact's key to authentication.old_keys/])
    configure_backup(old_authentication_keys: [old_key])
    expect_success(bbr.('restore'))
    wait_healthy
  end

  it 'leaves the repository of another cluster unchanged until the operator claims it' do
    name = start_repository(keep: 1, keep_for: '0s')
    archive_table(deployment)
    stop_job
    files = Dir["#{repository}/**/*"]
    configure_backup(member: member_config_named('renamed'))
    write(0, 'in the renamed cluster')
    [%w[take], ['remove', name]].each do |command|
      expect(status_and_error(backup(0, *command)))
        .to match([1, /belongs to cluster galera, so cluster renamed does not change it/])
    end
    expect_no_new_backup
    expect(Dir["#{repository}/**/*"]).to eq(files)
    expect(wait_warning('BackupFailing', /: failed to /)).to include('belongs to cluster galera')
    expect(status_and_error(backup(0, 'restore'))).to match([1, /add `--from-cluster galera`/])
    expect(command_from_plan(backup(0, 'restore', '--from-cluster', 'galera'))).to include(name, '--from-cluster')

    claimed = expect_success(backup(0, 'take', '--claim-repository')).text[/Taken: ([^,]+)/, 1]
    expect(File.dirname(archive_table("#{deployment}_later"))).to end_with(claimed)
    wait('the failures to clear') { failures.empty? }
    expect(Dir["#{repository}/**/*"]).to include(*files)
    expect_success(backup(0, 'remove', name, '--confirm-data-loss', 'mariadb-galera'))
    expect(backup_names).to eq([claimed])
  end
end
