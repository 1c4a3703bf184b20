# frozen_string_literal: true

require 'json'
require 'net/http'
require 'openssl'
require_relative '../lab.d/connection'

module Chaos
  # Checks that the position which an agent reports as known never falls while the same mariadbd runs. The recovery
  # rules compare these positions, so one that is too low can cost commits.
  class PositionMonitor
    INTERVAL = 0.4
    TIMEOUT = 3
    CONNECTION_ERRORS = [SystemCallError, IOError, Timeout::Error, OpenSSL::OpenSSLError, JSON::ParserError,
                         Lab::Error].freeze

    attr_reader :samples

    def initialize(lab) = (@lab, @highest, @failures, @samples = lab, {}, {}, 0)

    def start
      @threads = @lab.members.map { |member| Thread.new { watch(member) until @stopping } }
      self
    end

    def stop
      @stopping = true
      @threads.each(&:join)
    end

    def failures
      return ['no agent reported the position of a running server'] if @samples.zero?

      @failures.values
    end

    # Compares an observation with the earlier ones of the same process.
    def record(member, observation)
      process, position = observation['process'], observation.dig('position_status', 'position')
      return if process.nil? || position.nil? || process['is_offline_run']

      state_uuid, seqno = position.split(':').then { |uuid, number| [uuid, Integer(number)] }
      run = [member, observation.dig('member', 'boot_id'), *process.values_at('pid', 'start_ticks'), state_uuid]
      highest = @highest[run] = [@highest[run], seqno].compact.max
      source = observation.dig('position_status', 'source')
      @failures[run] ||= "the position of #{member} fell from #{highest} to #{seqno} (#{source})" if seqno < highest
      @samples += 1
    end

    private

    def watch(member)
      config = JSON.parse(File.read(@lab.vm(member).job_file('galera-agent', 'config/galera-agent.yml')))
      request = Net::HTTP::Get.new('/v1/observation?latest')
      request.basic_auth(*config.values_at('username', 'password'))
      Lab::Connection.in_namespace("/run/netns/#{@lab.client_namespace}") do
        Net::HTTP.start(@lab.address(member), 9200, nil, **http_options(member, config)) do |http|
          poll(member, http, request)
        end
      end
    rescue *CONNECTION_ERRORS
      sleep INTERVAL
    end

    def poll(member, http, request)
      until @stopping
        response = http.request(request)
        record(member, JSON.parse(response.body)) if response.is_a?(Net::HTTPOK)
        sleep INTERVAL
      end
    end

    def http_options(member, config)
      options = { open_timeout: TIMEOUT, read_timeout: TIMEOUT, max_retries: 0 }
      return options unless config['tls']

      certificate, key = %w[pem key].map do |type|
        File.read(@lab.vm(member).job_file('galera-agent', "config/tls/client.#{type}"))
      end
      options.merge(use_ssl: true, verify_mode: OpenSSL::SSL::VERIFY_NONE,
                    cert: OpenSSL::X509::Certificate.new(certificate), key: OpenSSL::PKey.read(key))
    end
  end
end
