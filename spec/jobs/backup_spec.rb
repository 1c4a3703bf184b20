# frozen_string_literal: true

require 'openssl'
require_relative 'support/rendering'

RSpec.describe 'job backup', type: :rendering do
  def check_backup_config(properties)
    _, stderr, status = check_config(
      'galera-backup',
      render('backup', 'config/galera-backup.yml', properties: Rendering::LOCAL_BACKUPS.merge(properties))
    )
    [status.exitstatus, stderr]
  end

  identity = Open3.capture3('age-keygen').first
  recipient = identity[/age1\w+/]
  {
    { 'schedule' => 'at night' } => 'schedule: expected a cron expression',
    { 'authentication' => { 'key' => 'KEY-1' } } => 'an authentication key needs at least 20 characters',
    { 'keep' => 0 } => 'keep: expected at least 1',
    { 'directory' => '/tmp' } => 'expected a path below mounted_at',
    { 's3' => { 'bucket' => 'b', 'access_key_id' => 'a' } } => 'must be set together',
    { 's3' => { 'bucket' => 'b', 'endpoint' => 'store:9000' } } => 's3.endpoint: expected a URL',
    { 'encryption' => { 'recipients' => [identity] } } => 'expected age public keys',
    { 'encryption' => { 'identity' => identity } } => 'nothing would be encrypted',
    { 'encryption' => { 'recipients' => [recipient] }, 'verify_schedule' => '0 5 * * *' } => 'needs encryption.identity'
  }.each do |properties, message|
    it("rejects an invalid configuration with: #{message}", :executables) do
      expect(check_backup_config(properties))
        .to match([2, include(message).and(satisfy { |stderr| !stderr.include?('KEY-1') })])
    end
  end

  variables = { 'public_key' => recipient, 'private_key' => identity, 's3_endpoint' => 'https://s3.example.com',
                'azure_account_key' => ['x' * 64].pack('m0') }

  def rendered_storage(properties)
    JSON.parse(render('backup', 'config/galera-backup.yml', properties: properties))['storage']
  end

  %w[s3 azure].each do |back_end|
    it "accepts the properties from backup-#{back_end}.yml, also with binlog archiving", :executables do
      text = File.read(File.join(RELEASE_DIR, "templates/backup-#{back_end}.yml"))
      ops = YAML.safe_load(text.gsub(/\(\(backup_(\w+)\)\)/) { variables.fetch(Regexp.last_match(1), 'name').to_json })
      properties = ops.to_h { |op| [op['path'][%r{name=backup/properties/(\w+)}, 1], op['value']] }
      binlogs = links(mariadb: { 'binlog' => { 'gtid_mode' => true } })
      expect do
        render('backup', 'validation/backup',
               properties: properties.merge(Rendering::BACKUP_KEY, 'archive_binlogs' => true), links: binlogs)
      end.not_to raise_error
      expect(rendered_storage(properties).keys).to eq([back_end])
      expect(check_backup_config(properties)).to eq([0, ''])
    end
  end

  it 'lets pre-stop succeed with an unusable configuration, so that a deploy can fix it', :executables do
    expect(Open3.capture2e(Rendering.program('galera-backup'), '--config', '/nonexistent.yml', 'pre-stop').last)
      .to be_success
  end
end
