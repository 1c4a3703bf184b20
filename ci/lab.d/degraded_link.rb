# frozen_string_literal: true

require_relative 'network'

class Lab
  # Adds delay, jitter and packet loss to a VM's link. The delay is applied in user space, because some kernels lack
  # netem. Needs `ci/setup bench`.
  #
  #   VM - port - link bridge - inner tap - vde_switch - wirefilter - outer tap - br0
  class DegradedLink
    # Degrades the links of `instances` while the block runs. The settings describe the one-way path between two of
    # them.
    def self.between(lab, instances, delay_ms:, jitter_ms:, loss_percent:)
      links = instances.map { |instance| new(lab, instance) }
      # A packet is delayed on the sender's and the receiver's link, but can be dropped only on the receiver's.
      links.each { |link| link.add_delay(delay_ms / 2.0, jitter_ms / 2.0) }
      links.each { |link| link.add_loss(loss_percent) }
      yield
    ensure
      links&.each(&:restore)
    end

    def initialize(lab, instance)
      @network, @number, @processes = Network.new(lab.name), lab.vm(instance).instance['number'], []
      @port, @bridge, @inner, @outer = %w[port link inner outer].map { |kind| "#{kind}#{@number}" }
      @socket = File.join(lab.dir, "vde#{@number}")
    end

    def add_delay(delay_ms, jitter_ms)
      ip("link add name #{@bridge} up type bridge")
      { @inner => @bridge, @outer => 'br0' }.each do |tap, bridge|
        ip("tuntap add #{tap} mode tap")
        ip("link set #{tap} master #{bridge} up")
      end
      start_process(%W[vde_switch --hub --tap #{@inner} --sock #{@socket}])
      Lab.wait('vde_switch to listen', 10) { File.socket?("#{@socket}/ctl") }
      start_process(%W[wirefilter -v #{@socket}:tap://#{@outer} -d #{delay_ms}+#{jitter_ms}])
      # Move the port last, so that the VM stays connected.
      Lab.wait('the taps to forward', 10) do
        [@inner, @outer].all? { |tap| ip("-d link show #{tap}").include?('state forwarding') }
      end
      ip("link set #{@port} master #{@bridge}")
    end

    def add_loss(percent) = @network.drop_randomly(percent, at: @number)

    def restore
      @network.heal(@number)
      ip("link set #{@port} master br0")
      @processes.reverse_each do |process|
        Process.kill('KILL', process.pid)
        process.close
      end
      [@inner, @outer, @bridge].each { |device| ip("link del #{device}") if ip('link show').include?(" #{device}:") }
      FileUtils.rm_rf(@socket)
    end

    private

    def ip(arguments) = Lab.run!('ip', '-n', @network.switch, *arguments.split)

    # Both programs exit when stdin closes, so they cannot outlive this process. Their priority is high, because a real
    # network does not compete with the VMs for CPU.
    def start_process(command)
      in_switch = ['ip', 'netns', 'exec', @network.switch, 'nice', '-n', '-15', *command]
      @processes << IO.popen(in_switch, 'w', %i[out err] => ["#{@socket}.log", 'a'])
    end
  end
end
