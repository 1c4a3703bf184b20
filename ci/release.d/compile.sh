#!/bin/bash
# Simulates a compilation VM for one package. Release::Compile runs this in private network, mount and PID namespaces.
# Usage: compile.sh ROOT VCAP_DIR CCACHE_DIR [DEPENDENCY_NAME DEPENDENCY_DIR]...
# ROOT is the root file system to compile in. VCAP_DIR is mounted as /var/vcap.
set -euo pipefail
root=${1%/}
vcap=$2
ccache=$3
shift 3
mkdir -p "$root/var/vcap"
mount --make-rprivate /
if [ -n "$root" ]; then
  mount --rbind /dev "$root/dev"
  mount -t proc proc "$root/proc"
fi
mount --bind "$vcap" "$root/var/vcap"
mount --bind "$ccache" "$root/var/vcap/ccache"
while [ "$#" -gt 0 ]; do
  mount --bind "$2" "$root/var/vcap/packages/$1"
  # Read-only, because a VM unpacks the dependencies for each compilation and so discards changes to them.
  mount -o remount,bind,ro "$root/var/vcap/packages/$1"
  shift 2
done
# Hide locally installed software, which a stemcell does not have.
for dir in "$root"/{opt,root,usr/local,home,srv}; do
  if [ -d "$dir" ]; then mount -t tmpfs -o mode=0755 tmpfs "$dir"; fi
done
# A stemcell's /tmp is equally small.
mount -t tmpfs -o mode=1777,size=128m tmpfs "$root/tmp"
exec chroot "$root/" env --chdir="$BOSH_COMPILE_TARGET" nice -n 5 bash -x packaging
