# frozen_string_literal: true

require 'open3'

RSpec.describe 'The number of compilers that a package runs', :packages do
  # Runs compile_jobs in a mount namespace that has the given memory, in MiB, and the given cgroup file.
  def compile_jobs(cpus, available, cgroup = {})
    script = <<~SH
      set -eu
      mount -t tmpfs none /sys/fs/cgroup
      mkdir /sys/fs/cgroup/memory
      #{cgroup.map { |file, limit| "echo #{limit} >/sys/fs/cgroup/#{file}" }.join("\n")}
      mount -t tmpfs none /proc
      echo 'MemAvailable:   #{available * 1024} kB' >/proc/meminfo
      source #{RELEASE_DIR}/src/compile-jobs.sh
      compile_jobs
    SH
    Open3.capture2e({ 'OMP_NUM_THREADS' => cpus.to_s }, 'unshare', '--mount', 'bash', '-c', script).first.strip
  end

  {
    'one per CPU with enough memory' => [[4, 3700], 4],
    'one on a VM with 2 CPUs and 1 GiB' => [[2, 700], 1],
    'one when memory is almost exhausted' => [[2, 100], 1],
    'one per GiB with many CPUs' => [[64, 8000], 8],
    'one per GiB of a version 2 cgroup' => [[64, 64_000, { 'memory.max' => 2 << 30 }], 2],
    'one per GiB of a version 1 cgroup' => [[64, 64_000, { 'memory/memory.limit_in_bytes' => 3 << 30 }], 3],
    'one per CPU in a cgroup without a limit' => [[4, 64_000, { 'memory.max' => 'max' }], 4]
  }.each do |name, (machine, jobs)|
    it("is #{name}") { expect(compile_jobs(*machine)).to eq(jobs.to_s) }
  end
end
