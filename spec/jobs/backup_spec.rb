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
    { 'encryption' => { 'recipients' => [recipient], 'enabled' => false } } => 'encryption.enabled is false',
    { 'encryption' => { 'recipients' => [recipient] }, 'verify_schedule' => '0 5 * * *' } => 'needs encryption.identity'
  }.each do |properties, message|
    it("rejects an invalid configuration with: #{message}", :executables) do
      expect(check_backup_config(properties))
        .to match([2, include(message).and(satisfy { |stderr| !stderr.include?('KEY-1') })])
    end
  end

  variables = { 'public_key' => recipient, 'private_key' => identity, 's3_endpoint' => 'https://s3.example.com',
                'azure_account_key' => ['x' * 64].pack('m0') }

  def rendered(properties) = JSON.parse(render('backup', 'config/galera-backup.yml', properties: properties))

  def validate(properties, **options)
    render('backup', 'validation/backup', properties: properties.merge(Rendering::BACKUP_KEY), **options)
  end

  [%w[s3], %w[azure], %w[s3 own-key]].each do |names|
    it "accepts the properties from #{names.map { |name| "backup-#{name}.yml" }.join(' and ')}", :executables do
      ops = names.flat_map do |name|
        text = File.read(File.join(RELEASE_DIR, "templates/backup-#{name}.yml"))
        YAML.safe_load(text.gsub(/\(\(backup_(\w+)\)\)/) { variables.fetch(Regexp.last_match(1), 'name').to_json })
      end
      properties = ops.to_h { |op| [op['path'][%r{name=backup/properties/(\w+)}, 1], op['value']] }
      expect { validate(properties) }.not_to raise_error
      expect(rendered(properties)['storage'].keys).to eq(names.first(1))
      expect(check_backup_config(properties)).to eq([0, ''])
    end
  end

  bucket = { 's3' => { 'bucket' => 'backups' } }
  container = { 'account' => 'account', 'container' => 'backups' }
  {
    bucket => true,
    { 'azure' => container } => true,
    { 'directory' => '/var/vcap/nfs/backups', 'mounted_at' => '/var/vcap/nfs' } => true,
    { 'directory' => '/var/vcap/store/backups' } => false,
    { 'directory' => '/var/vcap/data/backups', 'mounted_at' => '/var/vcap/data/' } => false
  }.each do |storage, is_shared|
    it "encrypts, and #{is_shared ? 'archives' : 'does not archive'} binlogs, by default with #{storage.to_json}" do
      expect(rendered(storage)).to include('encrypt' => true, 'archive_binlogs' => is_shared)
      opt_outs = storage.merge('encryption' => { 'enabled' => false }, 'archive_binlogs' => false)
      expect { validate(opt_outs) }.not_to raise_error
      expect(rendered(opt_outs)).to include('encrypt' => false, 'archive_binlogs' => false)
    end
  end

  it 'refuses shared storage without cluster-wide GTIDs, unless archiving is turned off' do
    without_gtids = links(mariadb: { 'binlog' => { 'gtid_mode' => false } })
    [bucket, bucket.merge('archive_binlogs' => true)].each do |properties|
      expect { validate(properties, links: without_gtids) }.to raise_error(/requires binlog.gtid_mode/)
    end
    expect { validate(bucket.merge('archive_binlogs' => false), links: without_gtids) }.not_to raise_error
  end

  it 'refuses keys of your own while encryption is off' do
    expect { validate(bucket.merge('encryption' => { 'enabled' => false, 'recipients' => [recipient] })) }
      .to raise_error(/encryption.enabled: cannot be false/)
  end

  it "passes on the client ID of Azure's managed identity, unless it is malformed or unused" do
    id = 'ABCDEF12-2222-3333-4444-555555555555'
    azure = ->(settings) { { 'azure' => container.merge(settings) } }
    expect { validate(azure.('client_id' => "#{id}\n", 'account_key' => '')) }.not_to raise_error
    expect(rendered(azure.('client_id' => "#{id}\n")).dig('storage', 'azure', 'client_id')).to eq(id)
    expect { validate(azure.('client_id' => 'backup-identity')) }.to raise_error(/expected the client ID/)
    expect { validate(azure.('client_id' => id, 'account_key' => 'c2VjcmV0')) }.to raise_error(/cannot be combined/)
  end

  it 'lets pre-stop succeed with an unusable configuration, so that a deploy can fix it', :executables do
    expect(Open3.capture2e(Rendering.program('galera-backup'), '--config', '/nonexistent.yml', 'pre-stop').last)
      .to be_success
  end
end
