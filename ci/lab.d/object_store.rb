# frozen_string_literal: true

require 'fileutils'
require 'securerandom'
require_relative 'server_certificate'

class Lab
  # An S3 endpoint with TLS: Ceph's RADOS gateway with one monitor and one in-memory OSD. It runs in the client
  # namespace, so it survives VM faults. `Lab#down` kills it.
  class ObjectStore
    KEY, SECRET, BUCKET = 'backups', 'secret-of-the-store', 'bucket'
    # The gateway also serves buckets as subdomains of HOST. The lab's DNS does not know these names.
    HOST = 'store.test'
    HOST_NAMES = [HOST, "#{BUCKET}.#{HOST}"].freeze
    KMS_KEY_ID = 'backup-key'

    attr_reader :address

    def initialize(lab)
      @dir, @namespace = File.join(lab.dir, 'store'), lab.client_namespace
      @address = Network.new(lab.name).address(CLIENT_HOST)
    end

    # With `all_features`, the bucket has object lock with a default retention period, and the gateway supports SSE-S3
    # and the storage class STANDARD_IA. The gateway then encrypts every object.
    def start(all_features: false)
      FileUtils.mkdir_p(File.join(@dir, 'osd'))
      File.write(File.join(@dir, 'ceph.conf'), configuration + (all_features ? encryption_configuration : ''))
      ServerCertificate.create(@dir, "IP:#{@address},DNS:#{HOST_NAMES.join(',DNS:')}")
      ['ceph-mon -i a --mkfs', 'ceph-mon -i a', 'ceph osd create', 'ceph-osd -i 0 --mkfs', 'ceph-osd -i 0',
       "radosgw-admin user create --uid #{KEY} --display-name #{KEY} --access-key #{KEY} --secret #{SECRET}"]
        .each { |command| ceph(command) }
      add_storage_class('STANDARD_IA') if all_features
      ceph('radosgw')
      request('', '--retry', '120', '--retry-delay', '1', '--retry-all-errors', '-X', 'PUT', '-H',
              "x-amz-bucket-object-lock-enabled: #{all_features}")
      set_default_retention if all_features
      self
    end

    # The value for the backup job's `s3` property.
    def properties
      { 'bucket' => BUCKET, 'endpoint' => url, 'access_key_id' => KEY, 'secret_access_key' => SECRET,
        'ca' => File.read(File.join(@dir, 'ca.pem')) }
    end

    def keys = request('?max-keys=10000').scan(%r{<Key>(.*?)</Key>}).flatten
    def get(key) = request("/#{key}").b

    def put(key, bytes)
      request("/#{key}", '-X', 'PUT', '-H', 'Content-Type: application/octet-stream', '--data-binary', '@-',
              stdin_data: bytes)
    end

    def delete(key) = request("/#{key}", '-X', 'DELETE')

    def headers(key) = request("/#{key}", '--head').scan(/^([\w-]+): (.*?)\r$/).to_h.transform_keys(&:downcase)

    # Returns the keys that have a stored version, including deleted objects that object lock retains.
    def retained_keys = request('?versions=').scan(%r{<Version>.*?<Key>(.*?)</Key>}).flatten

    # Returns the method and target of each request that the gateway has logged.
    def request_log
      logs = Dir[File.join(@dir, 'client.*.log')].map { |file| File.binread(file) }
      logs.flat_map { |text| text.scan(%r{"([A-Z]+ /\S*) HTTP/1.1"}) }.flatten
    end

    def while_full
      quota = "--quota-scope bucket --bucket #{BUCKET}"
      ceph("radosgw-admin quota set #{quota} --max-size 1K")
      ceph("radosgw-admin quota enable #{quota}")
      yield
    ensure
      ceph("radosgw-admin quota disable #{quota}")
    end

    # Stops the gateway while the block runs: connections are accepted but get no response.
    def while_hung
      Process.kill('STOP', gateway = gateway_pid)
      yield
    ensure
      Process.kill('CONT', gateway) if gateway
    end

    # Ends the gateway while the block runs: requests break off, and connections are refused.
    def while_down
      Process.kill('KILL', gateway_pid)
      yield
    ensure
      ceph('radosgw')
    end

    private

    def gateway_pid
      Integer(`ip netns pids #{@namespace}`.split.find { |pid| File.read("/proc/#{pid}/comm").chomp == 'radosgw' })
    end

    def url = "https://#{@address}:7480"
    def ceph(command) = run(*command.split, '-c', File.join(@dir, 'ceph.conf'))

    def run(*command, **options)
      Lab.run!('ip', 'netns', 'exec', @namespace, 'timeout', '--foreground', '180', *command, chdir: @dir,
               binmode: true, **options)
    end

    def request(path, *arguments, **options)
      run(*%W[curl --silent --fail-with-body --noproxy * --cacert ca.pem --aws-sigv4 aws:amz:us-east-1:s3 --user
              #{KEY}:#{SECRET}],
          '-H', 'x-amz-content-sha256: UNSIGNED-PAYLOAD', *arguments, "#{url}/#{BUCKET}#{path}", **options)
    end

    def add_storage_class(name)
      target = "--placement-id default-placement --storage-class #{name}"
      ceph("radosgw-admin zonegroup placement add --rgw-zonegroup default #{target}")
      ceph("radosgw-admin zone placement add --rgw-zone default #{target} --data-pool default.rgw.buckets.data")
    end

    def set_default_retention
      rule = '<Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule>'
      body = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>#{rule}</ObjectLockConfiguration>"
      request('?object-lock=', '-X', 'PUT', '-H', 'Content-Type: application/xml', '--data-binary', body)
    end

    def encryption_configuration = <<~TEXT
      rgw crypt default encryption key = #{SecureRandom.base64(32)}
      rgw crypt s3 kms backend = testing
      rgw crypt s3 kms encryption keys = #{KMS_KEY_ID}=#{SecureRandom.base64(32)}
    TEXT

    def configuration = <<~TEXT
      [global]
      fsid = #{SecureRandom.uuid}
      mon host = v2:#{@address}:3300
      public addr = #{@address}
      run dir = #{@dir}
      log file = #{@dir}/$name.log
      mon cluster log file = /dev/null
      admin socket =
      mon data = #{@dir}/mon
      mon data avail crit = 0
      paxos propose interval = 0.02
      paxos min wait = 0.01
      auth cluster required = none
      auth service required = none
      auth client required = none
      ms mon client mode = crc
      osd data = #{@dir}/osd
      osd objectstore = memstore
      memstore device bytes = 4G
      osd pool default size = 1
      osd pool default pg num = 1
      osd crush chooseleaf type = 0
      rgw data = #{@dir}
      rgw frontends = beast ssl_endpoint=#{@address}:7480 ssl_certificate=#{@dir}/tls.pem \
      ssl_private_key=#{@dir}/tls.key
      rgw dns name = #{HOST}
      rgw thread pool size = 16
      rgw override bucket index max shards = 1
      rgw max listing results = 10000
    TEXT
  end
end
