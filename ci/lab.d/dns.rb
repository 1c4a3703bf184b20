# frozen_string_literal: true

require_relative 'command'
require_relative 'network'

class Lab
  # Stands in for BOSH DNS, with one dnsmasq in the switch's namespace. It has no health checks.
  class Dns
    def initialize(dir, network) = (@dir, @network = dir, network)

    # The name that BOSH DNS gives an instance.
    def self.name_of(instance)
      [instance['id'], instance['group'], 'default', instance['deployment'], 'bosh'].join('.')
    end

    # Replaces all records with the given pairs of name and IP address. Starts the server for the first record.
    def publish(records)
      return if records.empty? && !pid

      File.write(file('hosts.new'), records.map { |name, ip| "#{ip} #{name}\n" }.join)
      File.rename(file('hosts.new'), file('hosts'))
      pid ? Process.kill('HUP', pid) : start
    end

    def running? = !pid.nil?
    def stop = pid&.then { |running| Process.kill('KILL', running) }

    def start
      @network.build_switch_once
      Lab.run!('ip', 'netns', 'exec', @network.switch, 'dnsmasq', '--conf-file=', '--no-resolv', '--no-hosts',
               '--local=/#/', '--user=root',
               "--addn-hosts=#{file('hosts')}", "--pid-file=#{file('pid')}", "--log-facility=#{file('log')}")
    end

    private

    def file(name) = File.join(@dir, "dns.#{name}")

    def pid
      recorded = File.read(file('pid')).to_i
      recorded if File.read("/proc/#{recorded}/cmdline").include?(file('pid'))
    rescue SystemCallError
      nil
    end
  end
end
