# frozen_string_literal: true

require 'openssl'
require_relative '../chaos.d/disk'
require_relative 'lab'

class Lab
  # Faults that take a resource away from a VM. Each yields once the fault is in place, and removes it afterwards.
  class ResourceFaults
    STORE = '/var/vcap/store'
    TMP_DIR = '/var/vcap/data/mariadb/tmp'
    LOG_DIR = '/var/vcap/sys/log'
    RUN_DIR = '/var/vcap/sys/run'
    # A file here counts as the database's own data.
    BALLAST = "#{STORE}/mariadb/data/ballast".freeze

    def initialize(lab) = @lab = lab

    # --- disks -------------------------------------------------------------------------------------------

    # Leaves `free_mib` on each persistent disk, apart from its reserve.
    def little_space(members, free_mib:, file: BALLAST)
      size = "$(($(df -m --output=avail #{STORE} | tail -1) - #{free_mib}))M"
      members.each { |member| shell(member, "#{Chaos::Disk::REQUIRE_IMAGE}; fallocate -l #{size} #{file}") }
      yield
    ensure
      members.each { |member| shell(member, "rm -f #{file}") }
    end

    def failed_file_system(member)
      @lab.vm(member).shut_down_file_system
      yield
    ensure
      powered_off(member) { nil }
    end

    # Opening the file blocks, as on a disk that hangs. A process that has it open already is not affected.
    def hung_file(member, path)
      shell(member, "mkfifo -m 666 #{RUN_DIR}/hung; mount --bind #{RUN_DIR}/hung #{path}")
      yield
    ensure
      # Opening the other end releases the readers.
      shell(member, "umount --lazy #{path}; : <>#{RUN_DIR}/hung; rm #{RUN_DIR}/hung")
    end

    def no_inodes(member)
      count = "$(df --output=iavail #{STORE} | tail -1)"
      # The server takes and frees inodes meanwhile, so `touch` may fail before the last one.
      take_all = "mkdir #{STORE}/inodes; cd #{STORE}/inodes; seq $((#{count} + 99)) | xargs touch 2>/dev/null"
      shell(member, "#{Chaos::Disk::REQUIRE_IMAGE}; #{take_all} || true")
      yield
    ensure
      shell(member, "rm -rf #{STORE}/inodes")
    end

    # Replaces each temporary directory with a file system that has these mount options, and runs `script` in it.
    def small_tmp_dir(members, options: 'size=8m', script: 'true')
      mount = "mount -t tmpfs -o #{options},uid=vcap,gid=vcap tmpfs #{TMP_DIR}"
      members.each { |member| shell(member, "#{mount}; cd #{TMP_DIR}; #{script}") }
      yield
    ensure
      members.each { |member| shell(member, "umount --lazy #{TMP_DIR}") }
    end

    def full_tmp_dir(members, &) = small_tmp_dir(members, script: 'cat /dev/zero >filler 2>/dev/null || true', &)
    def tmp_dir_without_inodes(members, &) = small_tmp_dir(members, options: 'size=8m,nr_inodes=1', &)

    # Moves the logs and the temporary directory to one small file system, as on a stemcell. Open files must move too,
    # so the member is restarted before and after the block.
    def small_ephemeral_disk(member)
      mount = "cp -a #{LOG_DIR} /tmp/log; mount -t tmpfs -o size=64m tmpfs #{LOG_DIR}; cp -a /tmp/log/. #{LOG_DIR}; " \
              'rm -r /tmp/log; ' \
              "install -d -o vcap -g vcap #{LOG_DIR}/.tmp; mount --bind #{LOG_DIR}/.tmp #{TMP_DIR}"
      while_stopped(member) { shell(member, mount) }
      yield
    ensure
      unmount = "umount --lazy #{TMP_DIR}; cp -a #{LOG_DIR} /tmp/log; umount --lazy #{LOG_DIR}; " \
                "cp -a /tmp/log/* #{LOG_DIR}; rm -r /tmp/log"
      while_stopped(member) { shell(member, unmount) }
    end

    # Fills the file system of `dir`, which must be a tmpfs.
    def full_tmpfs(instance, dir)
      shell(instance, "[ $(stat -f -c %T #{dir}) = tmpfs ]; cat /dev/zero >#{dir}/filler 2>/dev/null || true")
      yield
    ensure
      shell(instance, "rm -f #{dir}/filler")
    end

    # --- processes ---------------------------------------------------------------------------------------

    # The process keeps its open files, but can open no other.
    def no_file_descriptors(instance, program, &) = with_limit(instance, program, '--nofile', 3, &)

    # The server's next allocations fail, as with strict overcommit or a limit on its address space.
    def no_memory(member, &) = with_limit(member, 'mariadbd', '--as', 1, &)

    # Suspends a process with SIGSTOP. It may be killed and replaced meanwhile.
    def hung_process(instance, program)
      shell(instance, "pkill -STOP -x #{program}")
      yield
    ensure
      @lab.exec(instance, 'pkill', '-CONT', '-x', program)
    end

    def stopped_service(instances, service)
      instances.each { |instance| @lab.monit(instance, 'stop', service) }
      instances.each do |instance|
        Lab.wait("#{service} to stop on #{instance}", 60) { @lab.vm(instance).processes(service).empty? }
      end
      yield
    ensure
      instances.each { |instance| @lab.monit(instance, 'start', service) }
    end

    def powered_off(instance)
      @lab.power_off(instance)
      yield
    ensure
      @lab.power_on(instance)
    end

    # --- network -----------------------------------------------------------------------------------------

    # Established connections keep working, as with a full connection tracking table or a new rule in a stateful
    # firewall.
    def no_new_connections(instance, &) = drop_packets(instance, 'tcp flags & (syn|ack) == syn', &)

    def blocked_port(instance, port, &) = drop_packets(instance, "tcp dport #{port}", "tcp sport #{port}", &)

    # The link is down and up in turn, each for `seconds`.
    def flapping_link(instance, seconds: 7)
      is_done = false
      flapper = Thread.new do
        until is_done
          @lab.isolate(instance)
          sleep seconds
          @lab.heal
          sleep seconds
        end
      end
      yield
    ensure
      is_done = true
      flapper&.join
    end

    def no_dns
      @lab.dns.stop
      yield
    ensure
      @lab.dns.start
    end

    # Signs every certificate again with an expiry in the past, and writes it to the VMs, which reload it.
    def expire_certificates
      certificates = YAML.load_file(File.join(@lab.dir, 'variables.yml')).values.grep(Hash)
      expired = certificates.to_h do |variable|
        signer = certificates.find { |ca| ca['certificate'] == variable['ca'] }
        certificate = OpenSSL::X509::Certificate.new(variable['certificate']).tap { |it| it.not_after = Time.now - 1 }
        certificate.sign(OpenSSL::PKey.read(signer['private_key']), 'SHA256')
        [variable['certificate'].strip, certificate.to_pem.strip]
      end
      @lab.vms.flat_map { |vm| Dir[vm.vcap('data/jobs/**/config/tls/*')] }.each do |path|
        File.write(path, File.read(path).gsub(Regexp.union(expired.keys), expired))
      end
    end

    private

    def shell(instance, script)
      result = @lab.exec(instance, 'sh', '-ec', script)
      raise Error, "#{instance}: #{script}: #{result}" unless result.ok?
    end

    # Lowers a soft limit of a running process. In a container, only the process's own user may do that.
    def with_limit(instance, program, resource, limit)
      pid = @lab.vm(instance).processes(program).first
      prlimit = %W[setpriv --reuid=vcap --regid=vcap --clear-groups prlimit --pid=#{pid}]
      previous = Lab.run!(*prlimit, resource, '--raw', '--noheadings', '--output=SOFT').strip
      Lab.run!(*prlimit, "#{resource}=#{limit}:")
      yield
    ensure
      restore_limit(prlimit, "#{resource}=#{previous}:") if previous
    end

    # The fault can end the process at any moment.
    def restore_limit(prlimit, limit)
      Lab.run!(*prlimit, limit)
    rescue Error => e
      raise unless e.message.include?('No such process')
    end

    def while_stopped(member)
      @lab.stop(member)
      yield
      @lab.start(member)
    end

    def drop_packets(instance, *matches)
      rules = matches.map { |match| "add rule inet fault in iifname eth0 #{match} drop" }
      chain = 'add table inet fault; add chain inet fault in { type filter hook input priority 0; }'
      shell(instance, "nft '#{chain}; #{rules.join('; ')}'")
      yield
    ensure
      shell(instance, 'nft delete table inet fault')
    end
  end
end
