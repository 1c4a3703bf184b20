# frozen_string_literal: true

require 'open3'

module Chaos
  # Injects faults into a member's persistent disk image: errors, hangs and rollbacks to a snapshot.
  class Disk
    # A VM that is still booting has a host directory at this path. A fault must never fill or freeze the host's disk.
    REQUIRE_IMAGE = '[ "$(stat -c %d /var/vcap/store)" -ne "$(stat -c %d /var/vcap)" ] || exit 1'

    def initialize(lab, name) = (@lab, @name = lab, name)

    # Triggers an ext4 error. The kernel remounts the file system read-only until it is checked.
    def break
      device = device() or return
      File.write("/sys/fs/ext4/#{device}/trigger_fs_error", 'chaos')
      @broken = true
    end

    def broken? = @broken

    # Runs fsck. Does nothing while the VM is on.
    def repair
      return unless @broken && !vm.up?

      Open3.capture2e('e2fsck', '-f', '-y', vm.disk)
      @broken = false
    end

    # Freezes the file system, which blocks writers even against SIGKILL. A guard process thaws it if this process dies.
    def freeze_for(seconds)
      thaw
      reader, @guard_input = IO.pipe
      script = "#{REQUIRE_IMAGE}; trap 'fsfreeze -u /var/vcap/store' EXIT; fsfreeze -f /var/vcap/store && cat"
      in_vm = ['nsenter', '-t', vm.init_pid, '-m', 'timeout', '-s', 'INT', (seconds + 30).to_s]
      @guard = Process.spawn(*in_vm, 'bash', '-c', script, in: reader, %i[out err] => File::NULL, pgroup: true)
      reader.close
    end

    def thaw
      guard, @guard = @guard, nil
      return unless guard

      @guard_input.close
      Process.wait(guard)
    end

    # Takes a crash-consistent snapshot, like an IaaS volume snapshot.
    def take_snapshot
      script = "#{REQUIRE_IMAGE}; fsfreeze -f /var/vcap/store; cp --sparse=always #{vm.disk} #{snapshot}; " \
               'fsfreeze -u /var/vcap/store'
      Open3.capture2e('nsenter', '-t', vm.init_pid, '-m', 'bash', '-c', script)
    end

    # Restores the whole disk (`how` is "disk") or only the data directory from the snapshot. The VM must be off.
    def restore_snapshot(how)
      return unless File.exist?(snapshot)

      Open3.capture2e('e2fsck', '-f', '-y', snapshot)
      return File.rename(snapshot, vm.disk) if how == 'disk'

      script = "d=$(mktemp -d); mkdir $d/old $d/new; mount -o loop #{snapshot} $d/old; " \
               "mount -o loop #{vm.disk} $d/new; " \
               'rm -rf $d/new/mariadb/data; cp -a $d/old/mariadb/data $d/new/mariadb/; umount $d/old $d/new; rm -rf $d'
      output, status = Open3.capture2e('unshare', '--mount', '--propagation', 'private', 'bash', '-ec', script)
      raise Lab::Error, "cannot restore the data directory: #{output}" unless status.success?
    end

    private

    def vm = @lab.vm(@name)
    def snapshot = "#{vm.disk}.snapshot"
    def device = Open3.capture2e('losetup', '-j', vm.disk).first[%r{/dev/(loop\d+)}, 1]
  end
end
