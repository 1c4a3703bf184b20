#!/bin/bash
# What a compilation VM is to one package. Runs in namespaces of its own: no network, and mounts that end with it.
# Arguments: the root of the system, the directory that becomes /var/vcap, then name and directory of each dependency.
set -euo pipefail
root=${1%/}
vcap=$2
shift 2
mkdir -p "$root/var/vcap"
mount --make-rprivate /
if [ -n "$root" ]; then
  mount --rbind /dev "$root/dev"
  mount -t proc proc "$root/proc"
fi
mount --bind "$vcap" "$root/var/vcap"
while [ "$#" -gt 0 ]; do
  mount --bind "$2" "$root/var/vcap/packages/$1"
  # On a VM each package is unpacked anew for each compilation: what one writes into another is lost.
  mount -o remount,bind,ro "$root/var/vcap/packages/$1"
  shift 2
done
# What this machine has besides its distribution is not on a stemcell.
for place in "$root"/{opt,root,usr/local,home,srv}; do
  if [ -d "$place" ]; then mount -t tmpfs -o mode=0755 tmpfs "$place"; fi
done
# A stemcell's is as small.
mount -t tmpfs -o mode=1777,size=128m tmpfs "$root/tmp"
exec chroot "$root/" env --chdir="$BOSH_COMPILE_TARGET" nice -n 5 bash -x packaging
