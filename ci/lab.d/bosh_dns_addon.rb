# frozen_string_literal: true

require_relative 'network'

class Lab
  # Stands in for the job bosh-dns, which the runtime config adds to every VM. As on a real VM, names do not resolve
  # when the pre-start scripts begin, and the job's own pre-start returns before they do.
  #
  # The real job stops with the other jobs. This one stops just before pre-start, so that specs can run commands on a
  # stopped instance.
  class BoshDnsAddon
    JOB = 'bosh-dns'
    STOPPED = '/var/vcap/sys/run/bosh-dns/stopped'
    BLOCK = 'add table inet dns; add chain inet dns out { type filter hook output priority 0; }; ' \
            'add rule inet dns out udp dport 53 drop'

    # On jammy, the job adds its address to /etc/resolv.conf after 3 seconds. On noble, that file does not change.
    def initialize(stemcell) = @edits_resolv_conf = stemcell == 'ubuntu-jammy'

    def files
      { 'monit' => '', 'bin/wait' => "#!/bin/sh\nwhile [ -e #{STOPPED} ]; do sleep 0.1; done\n",
        'bin/pre-start' => <<~SH }
          #!/bin/sh
          {
            sleep #{@edits_resolv_conf ? 3 : 0.5}
            echo 'nameserver #{Network::NAME_SERVER}' >/etc/resolv.conf
            nft delete table inet dns
            rm -f #{STOPPED}
          } </dev/null >/dev/null 2>&1 &
        SH
    end

    def stop(vm)
      script = ["touch #{STOPPED}", "nft '#{BLOCK}'"]
      script << "echo 'nameserver 127.0.0.1' >/etc/resolv.conf" if @edits_resolv_conf
      stopped = vm.exec('sh', '-ec', script.join("\n"))
      raise Error, "#{vm.name}: cannot stop BOSH DNS: #{stopped}" unless stopped.ok?
    end
  end
end
