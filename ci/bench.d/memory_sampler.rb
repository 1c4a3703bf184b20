# frozen_string_literal: true

module Bench
  # Records the largest resident size of each program on the lab's VMs.
  class MemorySampler
    INTERVAL = 0.5

    def initialize(lab) = (@lab, @peak_kib = lab, Hash.new(0))

    def sample_during(&block)
      work = Thread.new(&block)
      @lab.vms.each { |vm| sample(vm) } until work.join(INTERVAL)
      work.value
    end

    # Returns the peak of any one process whose name matches.
    def peak_mib(pattern) = @peak_kib.select { |name, _| name.match?(pattern) }.values.max.to_i >> 10

    private

    def sample(vm)
      Dir[vm.path('/proc/[0-9]*/status')].each do |file|
        name, kib = File.read(file).match(/\AName:\s+(\S+).*^VmRSS:\s+(\d+)/m)&.captures
        @peak_kib[name] = [@peak_kib[name], kib.to_i].max if name
      rescue SystemCallError
        # The process has exited.
      end
    rescue Lab::Error
      # The VM is being recreated.
    end
  end
end
