# shellcheck shell=bash
# Sourced by the packaging scripts of the large packages, in BOSH's compile directory.

# Prints how many compilers may run at once: one per CPU, but only one per GiB of available memory, and at least one.
# A container sees the memory of its host in /proc/meminfo, and its own limit in its cgroup (version 2, or version 1).
compile_jobs() {
  local gib=$((1 << 30)) bytes file limit jobs cpus
  bytes=$(($(awk '$1 == "MemAvailable:" { print $2 }' /proc/meminfo) * 1024))
  for file in /sys/fs/cgroup/memory.max /sys/fs/cgroup/memory/memory.limit_in_bytes; do
    limit=$(cat "$file" 2>/dev/null) || continue
    if [[ $limit =~ ^[0-9]+$ ]] && ((limit < bytes)); then bytes=$limit; fi
  done
  jobs=$(((bytes + gib / 2) / gib))
  cpus=$(nproc)
  echo $((jobs < 1 ? 1 : jobs < cpus ? jobs : cpus))
}
