#!/bin/bash
# PID 1 of a lab VM. Sets up a stemcell's mounts, starts monit if the agent has configured it, and reaps orphans. When
# this process dies, the kernel kills every other process in the VM.
set -eu
root=$1 name=$2 disk_options=$3
hostname "$name"
mkdir -p /var/vcap
mount --bind "$root/vcap" /var/vcap
mount --bind "$root/resolv.conf" /etc/resolv.conf
# The network namespace outlives a VM that lost power while its BOSH DNS was stopped.
nft 'add table inet dns; delete table inet dns'
# Like the BOSH agent. MariaDB's scripts look up the host name, and would otherwise wait 5 s for a DNS timeout.
echo "127.0.0.1 localhost $name" >"$root/hosts"
mount --bind "$root/hosts" /etc/hosts
# pre-start writes to these directories of the root disk. Each VM has its own, so the host's are never changed.
for dir in /usr/local/bin /etc/profile.d; do
  install -d -m 0755 "$root/rootfs$dir"
  mount --bind "$root/rootfs$dir" "$dir"
done
# The persistent disk is an ext4 image that tests can fill, corrupt, freeze or cut off from power, or else a directory.
if [ -f "$root/disk.img" ]; then
  mount -o "$disk_options" "$root/disk.img" /var/vcap/store
else
  mount --bind "$root/vcap/store" /var/vcap/store
fi
# A directory that all VMs of the lab see, in place of a network share.
mkdir -p "$root/../../share" /var/vcap/share
mount --bind "$root/../../share" /var/vcap/share
mount -t tmpfs -o size=16m,mode=1777 tmpfs /var/vcap/sys/run
mount -t tmpfs -o size=512m,mode=1777 tmpfs /tmp
# libfaketime names its shared memory after the PID. PIDs repeat across VMs, and it crashes on another VM's leftovers.
mount -t tmpfs -o size=64m,mode=1777 tmpfs /dev/shm
# Each boot gets its own boot ID. The supervisor uses it to detect that unsynced writes may have been lost.
cat /proc/sys/kernel/random/uuid >/var/vcap/sys/run/.boot_id
mount --bind -o ro /var/vcap/sys/run/.boot_id /proc/sys/kernel/random/boot_id
# A VM with its own memory size always has 40 % of it available.
if [ -f "$root/../../memory" ]; then
  kib=$(($(cat "$root/../../memory") * 1024))
  sed -E "/^MemTotal/s/[0-9]+/$kib/; /^Mem(Free|Available)/s/[0-9]+/$((kib * 2 / 5))/" /proc/meminfo >"$root/meminfo"
  mount --bind -o ro "$root/meminfo" /proc/meminfo
fi
# After a reboot, the BOSH agent recreates the run directories and monit starts the jobs. pre-start does not run.
for job in /var/vcap/jobs/*; do
  [ -d "$job" ] || continue
  install -d -m 0770 -o root -g vcap "/var/vcap/sys/run/${job##*/}"
done
# The PID from the previous boot may now belong to another process, which monit would signal.
rm -f /var/vcap/monit/monit.pid
if [ -f /var/vcap/monit/monitrc ]; then nice -n -10 monit -c /var/vcap/monit/monitrc; fi
touch /var/vcap/sys/run/.booted
trap 'exit 0' TERM
# Orphans are reparented to this shell, which reaps them while it waits.
while true; do
  sleep 3600 &
  wait $! || true
done
