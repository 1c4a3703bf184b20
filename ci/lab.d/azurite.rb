# frozen_string_literal: true

require 'fileutils'
require 'openssl'
require 'time'
require_relative 'command'
require_relative 'server_certificate'

class Lab
  # An Azure Blob Storage endpoint with TLS: Microsoft's emulator, Azurite. It runs in the client namespace, so it
  # survives VM faults. `Lab#down` kills it.
  class Azurite
    VERSION = '3.38.0'
    PREFIX = "/var/tmp/mariadb-galera-azurite-#{VERSION}".freeze
    PROGRAM = File.join(PREFIX, 'node_modules/.bin/azurite-blob')
    ACCOUNT, CONTAINER, PORT = 'backups', 'container', 10_000
    KEY = ['secret-of-the-account'].pack('m0')

    def self.install
      return if File.exist?(PROGRAM)

      Lab.run!(
        *%W[npm install --prefix #{PREFIX} --ignore-scripts --no-package-lock --no-audit --no-fund azurite@#{VERSION}]
      )
    end

    def initialize(lab)
      @dir, @namespace = File.join(lab.dir, 'azurite'), lab.client_namespace
      @address = Network.new(lab.name).address(CLIENT_HOST)
    end

    def start
      FileUtils.mkdir_p(@dir)
      ServerCertificate.create(@dir, "IP:#{@address}")
      # `Lab#down` finds the process by its last argument.
      options = %W[--blobHost #{@address} --blobPort #{PORT} --cert tls.pem --key tls.key --disableTelemetry --location
                   #{@dir}/data]
      Process.detach(Process.spawn({ 'AZURITE_ACCOUNTS' => "#{ACCOUNT}:#{KEY}" }, 'ip', 'netns', 'exec', @namespace,
                                   PROGRAM, *options,
                                   chdir: @dir, in: File::NULL, %i[out err] => File.join(@dir, 'log')))
      request('PUT', { restype: 'container' }, *%w[--retry 120 --retry-delay 1 --retry-connrefused])
      self
    end

    # The value for the backup job's `azure` property.
    def properties
      { 'account' => ACCOUNT, 'container' => CONTAINER, 'account_key' => KEY, 'endpoint' => url,
        'ca' => File.read(File.join(@dir, 'ca.pem')) }
    end

    def keys = request('GET', { comp: 'list', restype: 'container' }).scan(%r{<Name>(.*?)</Name>}).flatten

    private

    def url = "https://#{@address}:#{PORT}/#{ACCOUNT}"

    # Sends a request for the container, with Shared Key authorization. The keys of `query` must be sorted.
    def request(method, query, *arguments)
      headers = ["x-ms-date:#{Time.now.httpdate}", 'x-ms-version:2023-11-03']
      empty_standard_headers = [''] * 11
      resource = ["/#{ACCOUNT}/#{ACCOUNT}/#{CONTAINER}", *query.map { |pair| pair.join(':') }]
      signed = [method, *empty_standard_headers, *headers, *resource].join("\n")
      headers << "Authorization: SharedKey #{ACCOUNT}:#{OpenSSL::HMAC.base64digest('SHA256', KEY.unpack1('m'), signed)}"
      curl = %W[curl --silent --max-time 60 --fail-with-body --noproxy * --cacert ca.pem -X #{method}]
      header_options = headers.flat_map { |header| ['-H', header] }
      target = "#{url}/#{CONTAINER}?#{query.map { |pair| pair.join('=') }.join('&')}"
      Lab.run!('ip', 'netns', 'exec', @namespace, *curl, *arguments, *header_options, target, chdir: @dir)
    end
  end
end
