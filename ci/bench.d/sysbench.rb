# frozen_string_literal: true

require_relative 'cluster'

module Bench
  # Runs sysbench over TLS from the lab's client namespace.
  class Sysbench
    THREADS = 4
    RESTART_DELAY = 0.1

    def initialize(cluster, rows: 10_000, workload: 'oltp_read_write')
      @lab, @tls_dir, @rows, @workload = cluster.lab, File.join(cluster.lab.dir, 'sysbench'), rows, workload
      write_tls_files
    end

    def prepare(instance = Cluster::PROXY, **options)
      Lab.run!(*command(instance, **options), '--auto-inc=off', 'prepare')
      self
    end

    # Returns unthrottled transactions per second against a proxy or member.
    def measure_throughput(instance, seconds, **options)
      Float(Lab.run!(*command(instance, **options), "--time=#{seconds}", 'run')[/transactions:.*\((\S+) per sec/, 1])
    end

    # Sends `rate` transactions per second through the proxy while the block runs, and prints the achieved rate.
    def with_load(rate)
      @stopping, @transactions, started = false, 0, Bench.now
      # sysbench exits when it loses a connection. With --mysql-ignore-errors=all it still does not survive failovers.
      runner = Thread.new { run_until_disconnected(rate) until @stopping }
      Lab.wait('sysbench to commit', 30) { @transactions.positive? }
      yield.tap { puts format('  sysbench averaged %.0f transactions/s', @transactions / (Bench.now - started)) }
    ensure
      @stopping = true
      runner&.join
    end

    private

    # sysbench 1.0 reads these three names from its working directory, and needs a client certificate even though the
    # server does not. The agents' client certificate has the server's CA.
    def write_tls_files
      FileUtils.mkdir_p(@tls_dir)
      client = @lab.variable('galera_agent_client')
      { 'cacert.pem' => 'ca', 'client-cert.pem' => 'certificate', 'client-key.pem' => 'private_key' }
        .each do |file, part|
        File.write(File.join(@tls_dir, file), client.fetch(part), perm: 0o600)
      end
    end

    def run_until_disconnected(rate)
      IO.popen([*command(Cluster::PROXY), '--time=0', "--rate=#{rate}", '--report-interval=1', 'run'],
               err: %i[child out]) do |output|
        output.each_line do |line|
          break if @stopping || line.start_with?('FATAL')

          @transactions += line[/ tps: (\S+)/, 1].to_f
        end
        Process.kill('KILL', output.pid)
      end
      sleep RESTART_DELAY
    end

    def command(instance, workload: @workload, port: 3306, threads: THREADS, prepared: true)
      %W[ip netns exec #{@lab.client_namespace} env --chdir=#{@tls_dir} stdbuf -oL sysbench #{workload}
         --mysql-ssl=on --mysql-host=#{@lab.address(instance)} --mysql-port=#{port} --mysql-db=ledger
         --mysql-user=#{Cluster::CREDENTIALS[:user]} --mysql-password=#{Cluster::CREDENTIALS[:password]}
         --table-size=#{@rows} --threads=#{threads} --rand-type=uniform
         --db-ps-mode=#{prepared ? 'auto' : 'disable'}]
    end
  end
end
