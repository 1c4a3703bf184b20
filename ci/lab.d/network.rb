# frozen_string_literal: true

require_relative 'command'

class Lab
  # One network namespace per VM, plus a "switch" namespace that holds the bridge. The host's network is not touched, so
  # several labs can use the same addresses at once.
  class Network
    PREFIX = '10.77.0.'
    FIRST = 11
    # The switch's own address.
    NAME_SERVER = "#{PREFIX}1".freeze
    # VMs boot in parallel, and only one of them may create the switch.
    BUILD_MUTEX = Mutex.new
    DROP_CHAIN = 'add table inet cut; add chain inet cut in { type filter hook input priority 0; policy accept; }'

    def initialize(lab) = @lab = lab

    def namespace(number) = "mg-#{@lab}-#{number}"
    def switch = "mg-#{@lab}-sw"
    def self.address(number) = "#{PREFIX}#{FIRST + number}"
    def address(number) = self.class.address(number)

    def exist?(name) = File.exist?("/run/netns/#{name}")

    def attach(number) = BUILD_MUTEX.synchronize { build(number) unless exist?(namespace(number)) }

    def build_switch_once = BUILD_MUTEX.synchronize { build_switch unless exist?(switch) }

    def build(number)
      build_switch unless exist?(switch)
      # Created from inside the switch namespace, to inherit its TCP hash table size (see `build_switch`).
      Lab.run!('nsenter', "--net=/run/netns/#{switch}", 'ip', 'netns', 'add', namespace(number))
      # Both ends of the veth pair are created inside their namespaces, so their names cannot collide on the host.
      Lab.run!('ip', '-n', switch, 'link', 'add', "port#{number}", 'type', 'veth', 'peer', 'name', 'eth0', 'netns',
               namespace(number))
      Lab.run!('ip', '-n', switch, 'link', 'set', "port#{number}", 'master', 'br0', 'up')
      Lab.run!('ip', '-n', namespace(number), 'addr', 'add', "#{address(number)}/24", 'dev', 'eth0')
      Lab.run!('ip', '-n', namespace(number), 'link', 'set', 'lo', 'up')
      Lab.run!('ip', '-n', namespace(number), 'link', 'set', 'eth0', 'up')
    end

    # Sets the VM's link up or down. A powered-off VM must drop packets, not refuse connections.
    def set_link(number, on) = Lab.run!('ip', '-n', switch, 'link', 'set', "port#{number}", on ? 'up' : 'down')

    # Drops packets from VM `from` as they arrive at VM `at`.
    def drop(from:, at:) = add_drop_rule("ip saddr #{address(from)}", at)
    def close(port, at:) = add_drop_rule("tcp dport #{port}", at)

    def drop_randomly(percent, at:)
      add_drop_rule("iifname eth0 numgen random mod 10000 < #{(percent * 100).round}", at)
    end

    # Replaces the drop rules of VM `at` in one transaction, so that no packet passes in between.
    def drop_only(from:, at:)
      rules = from.map { |number| "add rule inet cut in ip saddr #{address(number)} drop" }
      Lab.run!('ip', 'netns', 'exec', namespace(at), 'nft', [DROP_CHAIN, 'flush chain inet cut in', *rules].join('; '))
    end

    def heal(number)
      return unless exist?(namespace(number))

      Lab.run!('ip', 'netns', 'exec', namespace(number), 'nft', 'add table inet cut; delete table inet cut')
    end

    def remove
      return unless Dir.exist?('/run/netns')

      own = Dir.children('/run/netns').grep(/\Amg-#{Regexp.escape(@lab)}-(\d+|sw)\z/)
      own.each { |name| Lab.run!('ip', 'netns', 'del', name) }
    end

    private

    def add_drop_rule(match, at)
      Lab.run!('ip', 'netns', 'exec', namespace(at), 'nft', "#{DROP_CHAIN}; add rule inet cut in #{match} drop")
    end

    def build_switch
      Lab.run!('ip', 'netns', 'add', switch)
      # Each galera-agent reads its VM's TCP table once a second. By default all namespaces share the host's table,
      # which has 262,144 buckets on a large machine.
      Lab.run!('nsenter', "--net=/run/netns/#{switch}", 'sysctl', '--quiet', '--ignore',
               'net.ipv4.tcp_child_ehash_entries=4096')
      # Without DNS links no name server runs. Refuse every query at once, or some lookups would time out after 5 s.
      Lab.run!('nsenter', "--net=/run/netns/#{switch}", 'sysctl', '--quiet', 'net.ipv4.icmp_ratelimit=0')
      # A fixed MAC address, because a bridge otherwise takes that of a port and changes it as VMs are added.
      Lab.run!('ip', '-n', switch, 'link', 'add', 'br0', 'address', '02:00:00:00:00:01', 'type', 'bridge')
      Lab.run!('ip', '-n', switch, 'addr', 'add', "#{NAME_SERVER}/24", 'dev', 'br0')
      Lab.run!('ip', '-n', switch, 'link', 'set', 'br0', 'up')
    end
  end
end
