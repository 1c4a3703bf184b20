# frozen_string_literal: true

require_relative 'rendering'

RSpec.describe 'jobs backup and restore', type: :rendering do
  def checked(properties)
    _, said, status = check_config('galera-backup', render('backup', 'config/galera-backup.yml', properties: properties))
    [status.exitstatus, said]
  end

  identity = Open3.capture3('age-keygen').first
  recipient = identity[/age1\w+/]
  {
    { 'schedule' => 'at night' } => 'schedule: expected times as cron has them',
    { 'keep' => 0 } => 'keep: expected at least 1',
    { 'directory' => '/tmp' } => 'expected a folder below mounted_at',
    { 's3' => { 'bucket' => 'b', 'access_key_id' => 'a' } } => 'together or not at all',
    { 's3' => { 'bucket' => 'b', 'endpoint' => 'store:9000' } } => 's3.endpoint: expected a URL',
    { 'encryption' => { 'recipients' => [identity] } } => 'expected public keys of age',
    { 'encryption' => { 'identity' => identity } } => 'nothing would be encrypted',
    { 'encryption' => { 'recipients' => [recipient] }, 'verify_schedule' => '0 5 * * *' } => 'needs encryption.identity'
  }.each do |properties, words|
    it("refuse with: #{words}", :executables) { expect(checked(properties)).to match([2, include(words).and(satisfy { |said| !said.include?('KEY-1') })]) }
  end

  it 'take what backup-s3.yml gives', :executables do
    given = Hash.new('x').merge('s3_endpoint' => 'https://s3.example.com', 'public_key' => recipient, 'private_key' => identity)
    ops = YAML.safe_load(File.read(File.join(RELEASE_DIR, 'templates/backup-s3.yml')).gsub(/\(\(backup_(\w+)\)\)/) { given[Regexp.last_match(1)].to_json })
    expect(checked(ops.to_h { |op| [op['path'][%r{name=backup/properties/(\w+)}, 1], op['value']] })).to eq([0, ''])
  end

  it 'keep no deployment from mending a wrong property', :executables do
    expect(Open3.capture2e(Rendering.program('galera-backup'), '--config', '/nonexistent.yml', 'pre-stop').last).to be_success
  end

  it 'never keep backups on the own disk because a bucket was forgotten' do
    expect { checked('s3' => { 'endpoint' => 'https://s3.example.com' }) }.to raise_error(/s3.bucket is not/)
  end

  it 'name each member that is missing' do
    decision = JSON.parse(render('restore', 'config/decision.yml', properties: { 'accept_missing' => %w[mysql/0 mysql/1] }))
    expect(decision['words']).to eq(%w[--accept-missing=mysql/0 --accept-missing=mysql/1])
  end

  it 'take no decision that would hold for ever' do
    expect { render('restore', 'config/decision.yml', properties: { 'backup' => 'b', 'give_up' => { 'cluster' => 'galera' } }) }.to raise_error(/needs give_up.history/)
  end
end
