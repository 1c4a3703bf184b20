# frozen_string_literal: true

require_relative 'support/backup_helpers'
require_relative '../../ci/lab.d/azurite'
require_relative '../../ci/lab.d/object_store'

RSpec.describe 'backups in object storage', type: :cluster do
  include BackupHelpers
  attr_reader :lab, :store

  def create_lab = (@lab = Lab.new('cloud')).down

  # Deploys one member with enough incompressible data for a multipart upload.
  def deploy_with(storage)
    properties = storage.merge('schedule' => '', 'verify_schedule' => '', 'interval' => '1s', 'keep' => 1,
                               'keep_for' => '0s')
    lab.up(nodes: 1, ops: BackupHelpers::BINLOG_OPS, properties: properties.transform_keys { |name| "backup.#{name}" })
    rows(0,
         'CREATE DATABASE shop; CREATE TABLE shop.notes (id SERIAL PRIMARY KEY, note TEXT); ' \
         'CREATE TABLE shop.noise (id SERIAL PRIMARY KEY, bytes BLOB)')
    rows(0, 'INSERT INTO shop.noise (bytes) SELECT RANDOM_BYTES(1024) FROM shop.seq_1_to_10000')
  end

  # The job starts its first backup and verification automatically, and runs one task at a time.
  def backup_when_idle(*args)
    expect_success(wait("backup #{args.first} to run", 120) do
      backup(0, *args).then { |result| result unless result.text.include?('already running') }
    end)
  end

  def take = backup_when_idle('take').text[/Taken: ([^,]+)/, 1]
  def data_key(name) = store.keys.grep(%r{/full/#{name}/data}).fetch(0)
  def segment_keys = store.keys.grep(%r{/logs/})

  def insert_and_archive(note)
    rows(0, "INSERT INTO shop.notes (note) VALUES ('#{note}')")
    seqno = Integer(wsrep(0, 'last_committed'))
    wait("seqno #{seqno} to be archived") do
      sleep(0.5) && segment_keys.any? { |key| File.basename(key).split('-')[2].to_i >= seqno }
    end
  end

  def expect_expired_files_to_be_deleted
    old = take
    2.times { |n| insert_and_archive("expires #{n}") }
    expired = store.keys.grep(%r{/full/#{old}/|/logs/})
    insert_and_archive('before the next backup')
    backup_when_idle('verify', take)
    take
    expect(store.keys & expired).to eq([])
  end

  def with_storage_settings(changes)
    storage = JSON.parse(lab.exec(0, 'cat', '/var/vcap/jobs/backup/config/galera-backup.yml').out).fetch('storage')
    begin
      configure_backup(storage: storage.transform_values { |settings| settings.merge(changes) })
      yield
    ensure
      configure_backup(storage: storage)
    end
  end

  shared_examples 'a backup repository' do
    after { |example| keep_logs("line-#{example.metadata[:line_number]}") if example.exception }

    it 'restores a backup that was uploaded in parts, and its binlogs' do
      name = take
      insert_and_archive('after the backup')
      expect(backup_when_idle('dump', name, '--to-end', '--database', 'shop', '--table', 'notes').out)
        .to include("'after the backup'")
    end

    it('deletes expired backups and their binlogs') { expect_expired_files_to_be_deleted }
  end

  describe 'Azure Blob Storage', :azure do
    before(:context) do
      create_lab
      @store = Lab::Azurite.new(lab).start
      deploy_with('azure' => store.properties.merge('prefix' => 'director-1'))
    end

    after(:context) { lab.down }

    include_examples 'a backup repository'

    it "reports the store's error for a wrong account key" do
      with_storage_settings('account_key' => ['wrong key'].pack('m0')) do
        expect(status_and_error(backup(0, 'list')))
          .to match([1, %r{azure://backups/container/director-1/.*Azure returned Auth\w+}])
      end
    end
  end

  describe 'an S3 bucket with object lock', :s3 do
    before(:context) do
      create_lab
      @store = Lab::ObjectStore.new(lab).start(all_features: true)
      options = { 'endpoint' => "https://#{Lab::ObjectStore::HOST}:7480", 'addressing_style' => 'virtual',
                  'upload_checksums' => true, 'bulk_delete' => false,
                  'server_side_encryption' => 'aws:kms', 'kms_key_id' => Lab::ObjectStore::KMS_KEY_ID,
                  'storage_class' => 'STANDARD_IA' }
      deploy_with('s3' => store.properties.merge(options))
      lab.dns.publish(Lab::ObjectStore::HOST_NAMES.product([store.address]))
    end

    after(:context) { lab.down }

    include_examples 'a backup repository'

    it 'stores single and multipart uploads with the KMS key and the storage class' do
      name = take
      data, manifest = [data_key(name), store.keys.grep(%r{/full/#{name}/backup.json}).fetch(0)]
        .map { |key| store.headers(key) }
      expect(data['etag']).to match(/-\d+"\z/)
      expect([data, manifest]).to all(include(
                                        'x-amz-server-side-encryption-aws-kms-key-id' => Lab::ObjectStore::KMS_KEY_ID,
                                        'x-amz-storage-class' => 'STANDARD_IA'
                                      ))
    end

    it 'finishes a backup and a restore although the gateway is down for 30 seconds' do
      take
      outage = nil
      result = with_backup_held(0, take: -> { backup_when_idle('take') }) do
        outage = Thread.new { store.while_down { sleep 30 } }
      end
      outage.join
      plan = backup_when_idle('restore', result.text[/Taken: ([^,]+)/, 1])
      restore = store.while_down { Thread.new { backup(0, *command_from_plan(plan)) }.tap { sleep 30 } }
      expect_success(restore.value)
      wait_healthy
      expect(value(0, 'SELECT COUNT(*) FROM shop.noise')).to eq('10000')
    end

    it 'deletes a locked backup with single requests to the virtual host, and the bucket retains it' do
      name = take
      key = data_key(name)
      take
      backup_when_idle('remove', name, '--confirm-data-loss', 'mariadb-galera') if store.keys.include?(key)
      expect(store.request_log).to include("DELETE /#{key}")
      expect(store.keys).not_to include(key)
      expect(store.retained_keys).to include(key)
    end

    it 'deletes expired files with bulk requests in path style' do
      with_storage_settings('bulk_delete' => true, 'addressing_style' => 'path') { expect_expired_files_to_be_deleted }
      expect(store.request_log).to include("POST /#{Lab::ObjectStore::BUCKET}?delete")
    end

    # Ceph 16 does not report SSE-S3 in an object's headers.
    it 'verifies a backup that was uploaded with SSE-S3' do
      with_storage_settings('server_side_encryption' => 'AES256', 'kms_key_id' => nil) do
        name = take
        expect(store.headers(data_key(name))).not_to include('x-amz-server-side-encryption-aws-kms-key-id')
        backup_when_idle('verify', name)
      end
    end
  end
end
