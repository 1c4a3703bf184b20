# frozen_string_literal: true

require_relative 'support/rendering'

RSpec.describe 'job backup', type: :rendering do
  def check_backup_config(properties)
    _, stderr, status = check_config('galera-backup', render('backup', 'config/galera-backup.yml', properties: properties))
    [status.exitstatus, stderr]
  end

  identity = Open3.capture3('age-keygen').first
  recipient = identity[/age1\w+/]
  {
    { 'schedule' => 'at night' } => 'schedule: expected a cron expression',
    { 'keep' => 0 } => 'keep: expected at least 1',
    { 'directory' => '/tmp' } => 'expected a path below mounted_at',
    { 's3' => { 'bucket' => 'b', 'access_key_id' => 'a' } } => 'must be set together',
    { 's3' => { 'bucket' => 'b', 'endpoint' => 'store:9000' } } => 's3.endpoint: expected a URL',
    { 'encryption' => { 'recipients' => [identity] } } => 'expected age public keys',
    { 'encryption' => { 'identity' => identity } } => 'nothing would be encrypted',
    { 'encryption' => { 'recipients' => [recipient] }, 'verify_schedule' => '0 5 * * *' } => 'needs encryption.identity'
  }.each do |properties, message|
    it("rejects an invalid configuration with: #{message}", :executables) { expect(check_backup_config(properties)).to match([2, include(message).and(satisfy { |stderr| !stderr.include?('KEY-1') })]) }
  end

  it 'accepts the properties from backup-s3.yml', :executables do
    given = Hash.new('x').merge('s3_endpoint' => 'https://s3.example.com', 'public_key' => recipient, 'private_key' => identity)
    ops = YAML.safe_load(File.read(File.join(RELEASE_DIR, 'templates/backup-s3.yml')).gsub(/\(\(backup_(\w+)\)\)/) { given[Regexp.last_match(1)].to_json })
    expect(check_backup_config(ops.to_h { |op| [op['path'][%r{name=backup/properties/(\w+)}, 1], op['value']] })).to eq([0, ''])
  end

  it 'lets pre-stop succeed with an unusable configuration, so that a deploy can fix it', :executables do
    expect(Open3.capture2e(Rendering.program('galera-backup'), '--config', '/nonexistent.yml', 'pre-stop').last).to be_success
  end
end
