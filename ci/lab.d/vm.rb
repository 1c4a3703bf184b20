# frozen_string_literal: true

require 'fileutils'
require 'open3'
require_relative 'network'
require_relative 'posix_spawn'

class Lab
  # A simulated VM: its own network, mount, PID, IPC and UTS namespaces, and its own /var/vcap.
  class Vm
    # The PATH that bosh-agent gives to hooks, errands and monit.
    PATH = '/usr/sbin:/usr/bin:/sbin:/bin'
    # The PATH after `bosh ssh` and `sudo`.
    OPERATOR_PATH = "#{PATH}:/usr/local/bin".freeze
    # The open-file limit is a stemcell's. monit closes every descriptor up to the limit each time it starts a program.
    OPEN_FILES = 1024
    SPAWN_OPTIONS = { unsetenv_others: true, rlimit_nofile: [OPEN_FILES, Process.getrlimit(:NOFILE).last] }.freeze
    # By default, ext4 flushes a file that is renamed over another, which would hide a missing fsync. XFS does not.
    MOUNT_OPTIONS = 'loop,errors=remount-ro,noauto_da_alloc'

    attr_reader :instance, :root

    def initialize(instance, dir, network)
      @instance, @network = instance, network
      @root = File.join(dir, 'vm', instance.fetch('first_name', instance['name']).tr('/', '-'))
    end

    def name = instance['name']
    def vcap(*parts) = File.join(root, 'vcap', *parts)

    def boot
      return if up?

      make_directories
      make_disk(disk, instance['disk']) if instance['disk'] && !File.exist?(disk)
      @network.attach(instance['number'])
      @network.set_link(instance['number'], true)
      command = ['ip', 'netns', 'exec', @network.namespace(instance['number']), 'unshare', '--pid', '--fork', '--mount',
                 '--uts',
                 '--ipc', '--mount-proc', '--kill-child', File.join(__dir__, 'init.sh'), root, name.tr('/', '-'),
                 MOUNT_OPTIONS]
      output = { in: :close, %i[out err] => [File.join(root, 'init.log'), 'a'] }
      outer = Process.spawn({ 'PATH' => PATH }, *command, **output, pgroup: true, **SPAWN_OPTIONS)
      Process.detach(outer)
      pid = Lab.wait("#{name} to boot", 15) do
        File.read("/proc/#{outer}/task/#{outer}/children").split.first rescue nil
      end
      File.write(File.join(root, 'init.pid'), "#{pid} #{start_time(pid)}")
      Lab.wait("#{name} to boot", 15) { up? && File.exist?(path('/var/vcap/sys/run/.booted')) }
    end

    # Kills every process at once. A disk image loses its unsynced writes; a directory-backed disk keeps them.
    def power_off
      @network.set_link(instance['number'], false) if @network.exist?(@network.switch)
      pid = init_pid or return
      begin
        discard_unsynced_writes(pid) if File.exist?(disk)
      ensure
        Process.kill('KILL', pid.to_i)
      end
      Lab.wait("#{name} to power off", 15) { !up? }
      wait_disk_released
    end

    def up? = !init_pid.nil?

    # True after `bosh stop`, until the instance is started through the director or monit.
    def stopped?
      return false unless File.exist?(File.join(root, 'stopped'))

      !(up? && BoshAgent.new(self).process_states.value?('running'))
    end

    def mark_stopped = FileUtils.touch(File.join(root, 'stopped'))
    def clear_stopped = FileUtils.rm_f(File.join(root, 'stopped'))

    # Runs a command in the VM as root, with an operator's PATH and a timeout of `limit` seconds. Returns a Result.
    def exec(*command, env: {}, limit: 120, chdir: '/var/vcap/bosh', stdin: '')
      entered = nsenter_command('timeout', '-k', '5', (limit * TIMEOUT_FACTOR).to_s, *command, chdir: chdir)
      env = { 'PATH' => OPERATOR_PATH, 'HOME' => '/root', 'LANG' => 'C' }.merge(env).compact
      out, err, status = PosixSpawn.capture(env, ['prlimit', "--nofile=#{OPEN_FILES}:", *entered], stdin: stdin)
      Result.new(out, err, status.exitstatus || (128 + status.termsig))
    end

    # Returns the host path of a file in the VM, for access without starting a process. The path must not pass through
    # an absolute symlink, which would resolve on the host.
    def path(inside)
      pid = init_pid or raise Error, "#{name} is powered off"
      File.join("/proc/#{pid}/root", inside)
    end

    # Returns the host path of a rendered file of an installed job.
    def job_file(job, file) = vcap(File.readlink(vcap('jobs', job)).delete_prefix('/var/vcap/'), file)

    # Returns the host path of a file on the persistent disk of a running VM.
    def store(*parts) = path(File.join('/var/vcap/store', *parts))

    # Yields the host path of the persistent disk's root, also while the VM is off, and returns the block's result.
    def with_disk
      return yield store if up?
      return yield vcap('store') unless File.exist?(disk)

      # The mount has its own namespace, which ends with the shell. It cannot outlive this process or leak into a VM
      # that boots.
      script = 'mount -o loop "$0" "$1"; echo mounted; read -r _ || umount "$1"'
      result = IO.popen(['unshare', '--mount', 'sh', '-ec', script, disk, vcap('store')], 'r+') do |shell|
        raise Error, "cannot mount the disk of #{name}" unless shell.gets

        yield File.join("/proc/#{shell.pid}/root", vcap('store'))
      end
      wait_disk_released
      result
    end

    # Mounts the persistent disk image again, after a spec has unmounted it.
    def mount_disk
      mounted = exec('mount', '-o', MOUNT_OPTIONS, disk, '/var/vcap/store')
      raise Error, "#{name}: cannot mount the persistent disk: #{mounted}" unless mounted.ok?
    end

    # Replaces this process with the command, which inherits the terminal.
    def exec_interactive(*command)
      env = { 'PATH' => OPERATOR_PATH, 'HOME' => '/root', 'TERM' => ENV.fetch('TERM', 'dumb') }
      Kernel.exec(env, *nsenter_command(*command), **SPAWN_OPTIONS)
    end

    # Returns the host command line that runs `command` in the VM.
    def nsenter_command(*command, chdir: '/var/vcap/bosh')
      pid = init_pid or raise Error, "#{name} is powered off"
      ['nsenter', '-t', pid, '-m', '-u', '-i', '-n', '-p', "--wdns=#{chdir}", *command]
    end

    # Host PID of the VM's PID 1, or nil if the VM is off.
    def init_pid
      pid, start = File.read(File.join(root, 'init.pid')).split
      pid if start && start_time(pid) == start
    rescue SystemCallError
      nil
    end

    # Returns the host PIDs of the VM's processes, optionally only those named `program`.
    def processes(program = nil)
      inside = File.readlink("/proc/#{init_pid}/ns/pid")
      pids = Dir.children('/proc').grep(/\A\d+\z/).select do |p|
        File.readlink("/proc/#{p}/ns/pid") == inside rescue false
      end
      program ? pids.select { |p| File.read("/proc/#{p}/comm").chomp == program rescue false } : pids
    end

    # Like `pgrep -a -x`, without starting a process. Maps each PID inside the VM to its command line.
    def command_lines(program)
      proc_dir = path('/proc')
      Dir.children(proc_dir).grep(/\A\d+\z/).map(&:to_i).sort.filter_map do |pid|
        next unless File.read("#{proc_dir}/#{pid}/comm").chomp == program

        [pid, File.binread("#{proc_dir}/#{pid}/cmdline").tr("\0", ' ')]
      rescue SystemCallError
        nil
      end.to_h
    rescue SystemCallError
      # The VM has just lost power.
      {}
    end

    # True if a process in the VM has this Unix socket open. A killed server leaves the socket file behind.
    def socket_bound?(socket) = File.binread(path('/proc/1/net/unix')).include?(" #{socket}\n")

    # Deletes the VM and keeps its persistent disk.
    def remove
      power_off
      FileUtils.rm_rf([vcap('jobs'), vcap('data'), vcap('monit'), vcap('applied'), vcap('sys/run'),
                       File.join(root, 'rootfs')])
    end

    # Path of the disk image. It does not exist if the persistent disk is a directory.
    def disk = File.join(root, 'disk.img')

    # Size of the disk image in MiB, or nil if the persistent disk is a directory.
    def disk_size = File.size?(disk)&.then { |bytes| bytes >> 20 }

    # Moves the persistent disk's files to a new image of `mib` MiB, with the same steps as bosh-agent. The jobs must be
    # stopped.
    def migrate_disk(mib)
      make_disk("#{disk}.new", mib)
      migrated = exec('bash', '-euo', 'pipefail', '-c', <<~SCRIPT, "#{disk}.new")
        target=/var/vcap/store_migration_target
        mkdir -p $target
        mount -o remount,ro /var/vcap/store
        mount -o #{MOUNT_OPTIONS} "$0" $target
        tar -C /var/vcap/store --xattrs --sparse -cf - . | tar -C $target --xattrs -xpf -
        umount /var/vcap/store
        mount --move $target /var/vcap/store
        sync -f /var/vcap/store
      SCRIPT
      raise Error, "#{name}: cannot migrate the persistent disk: #{migrated}" unless migrated.ok?

      File.rename("#{disk}.new", disk)
    end

    # Deletes the persistent disk's contents and keeps the mount point.
    def remove_disk
      FileUtils.rm_f(disk)
      FileUtils.rm_rf(Dir.glob(vcap('store', '*'), File::FNM_DOTMATCH).reject { |f| f.end_with?('/.', '/..') })
    end

    # From the kernel's ext4.h. With NOLOGFLUSH, the shutdown writes neither data nor journal.
    EXT4_IOC_SHUTDOWN = 0x8004587D
    EXT4_GOING_FLAGS_NOLOGFLUSH = 2

    # Makes every access to the persistent disk fail with an I/O error, until the VM boots again.
    def shut_down_file_system(pid = init_pid)
      File.open("/proc/#{pid}/root/var/vcap/store") do |store|
        # If the image is not mounted, this directory is on the host's file system, which must not be shut down.
        is_mounted = store.stat.dev != File.stat(disk).dev
        store.ioctl(EXT4_IOC_SHUTDOWN, [EXT4_GOING_FLAGS_NOLOGFLUSH].pack('I')) if is_mounted
      end
    rescue Errno::EIO
      # The file system has already been aborted and accepts no more writes.
    end

    private

    # Processes are stopped first, so that none reacts to the I/O errors.
    def discard_unsynced_writes(pid)
      # Skip processes whose parent is on the host: nsenter stops itself when its child stops, and would never resume.
      all = processes
      all.each { |process| Process.kill('STOP', process.to_i) if all.include?(parent(process)) rescue nil }
      shut_down_file_system(pid)
    end

    # Mounting the image before its loop device is released would reuse the old file system, which may be shut down.
    def wait_disk_released
      Lab.wait("the disk of #{name} to be released", 15) do
        !File.exist?(disk) || Open3.capture2e('losetup', '-j', disk).first.empty?
      end
    end

    def parent(pid) = File.read("/proc/#{pid}/stat").rpartition(')').last.split[1]

    # Returns a process's start time, or nil if it is dead or a zombie. PIDs are reused; PID and start time together are
    # unique.
    def start_time(pid)
      fields = File.read("/proc/#{pid}/stat").rpartition(')').last.split
      fields[19] unless fields[0] == 'Z'
    rescue SystemCallError
      nil
    end

    # Creates a sparse image with no blocks reserved for root.
    def make_disk(image, mib)
      File.open(image, 'w') { |f| f.truncate(Integer(mib) << 20) }
      Lab.run!('mkfs.ext4', '-q', '-m', '0', '-F', image)
    end

    def make_directories
      directories = %w[bosh store monit/job sys/run sys/log data/sys data/jobs data/tmp jobs packages instance]
      directories.each { |directory| FileUtils.mkdir_p(vcap(directory)) }
      File.chmod(0o755, vcap('data/tmp'))
      File.write(File.join(root, 'resolv.conf'), "nameserver #{Network::NAME_SERVER}\n")
      { 'id' => instance['id'], 'az' => instance['az'], 'name' => instance['group'],
        'deployment' => instance['deployment'] }
        .each { |file, text| File.write(vcap('instance', file), text.to_s) }
    end
  end
end
