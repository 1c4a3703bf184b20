# frozen_string_literal: true

require_relative '../lab.d/connection'
require_relative '../test.d/suites/drivers.d/driver_client'
require_relative 'cluster'

# The pools are configured as the measured checkout documents them.
RELEASE_DIR = Lab::RELEASE

module Bench
  # Counts the errors that the documented connection pools pass on to their applications in switchovers and deploys.
  class ClientErrors
    CLIENTS_PER_POOL = 2
    SWITCHOVERS_PER_RUN = 5
    # With the pause between transactions, each connection is in use for about a quarter of the time.
    TRANSACTION = 'INSERT INTO requests VALUES (UUID(), SLEEP(0.02))'
    PAUSE_SECONDS = (0.04..0.12)
    CLOUD_CONTROLLER_DEFAULT_TIMEOUT = 3600
    Failure = Struct.new(:pool, :is_outcome_unknown, :is_rejection)
    REJECTION = /\b1047\b|not yet prepared|Unknown command/i

    def initialize(lab, runs: 3, sessions: 0, **)
      @lab = lab
      @sessions = sessions
      @runs = runs
      @failures = []
    end

    def run
      user = { 'role' => 'schema', 'databases' => ['shop'], 'password' => 'secret' }
      properties = { 'mariadb.seeded_databases' => %w[ledger shop], 'mariadb.seeded_users.app' => user,
                     'mariadb.max_connections' => 200 + @sessions }
      Cluster.deploy(@lab, 'lan', properties: properties) do |cluster|
        cluster.sql('CREATE TABLE shop.requests (id CHAR(36) PRIMARY KEY, slept INT)')
        cluster.with_client { |writer| with_pools { measure_events(cluster, writer) } }
      end
    end

    private

    def measure_events(cluster, writer)
      switchover = -> { @lab.exec(0, 'galera-ctl', 'switchover').ok? or raise Lab::Error, 'the switchover failed' }
      deploy = -> { with_dns_health_checks { cluster.deploy_in_child('force: true') } }
      results = { 'switchover' => measure(writer, 'switchover', @runs * SWITCHOVERS_PER_RUN, &switchover),
                  'rolling deploy' => measure(writer, 'rolling deploy', @runs, &deploy) }
      puts "#{CLIENTS_PER_POOL} busy connections per pool. An unknown commit is an error during COMMIT."
      rows = [*pools.keys, *('no pool' if @sessions.positive?), 'all'].map do |pool|
        [pool, *results.values.map { |failures, pauses| rates(failures, pool, pauses.size) }]
      end
      rows << ['error 1047, in all runs', *results.values.map { |failures, _| failures.count(&:is_rejection) }]
      rows << ['write pause in seconds, median (maximum)', *results.values.map { |_, pauses| Samples.new(pauses) }]
      Bench.print_table(
        ['Errors (unknown commits) per', *results.map { |event, (_, pauses)| "#{event}, #{pauses.size} runs" }], rows
      )
    end

    # Returns the failures of all runs, and the longest write pause of each.
    def measure(writer, event, runs)
      before = @failures.size
      pauses = Array.new(runs) do |run|
        puts "#{Time.now.utc.strftime('%T')} #{event} #{run + 1}"
        writer.measure(event) do
          yield
          sleep 2
        end.longest_gap
      end
      [@failures.drop(before), pauses]
    end

    def rates(failures, pool, runs)
      own = failures.select { |failure| [failure.pool, 'all'].include?(pool) }
      format('%.2f (%.2f)', own.size.fdiv(runs), own.count(&:is_outcome_unknown).fdiv(runs))
    end

    # Returns the options of DriverClient for each pool.
    def pools
      operations = YAML.load_file(File.join(RELEASE_DIR, 'templates/cf-deployment.yml'))
      timeout = operations.find { |it| it['path'].include?('connection_validation_timeout') }&.fetch('value')
      cloud_controller = { command: %w[ruby cloud_controller.rb],
                           example: "VALIDATION_TIMEOUT = #{timeout || CLOUD_CONTROLLER_DEFAULT_TIMEOUT}" }
      documented = DriverClient::COMMANDS.keys.select { |language| DriverClient.example(language) }
      documented.to_h { |language| [language, {}] }.merge('cloud-controller' => cloud_controller)
    end

    def with_pools
      clients = pools.flat_map do |name, options|
        Array.new(CLIENTS_PER_POOL) { DriverClient.new(@lab, name, **options) }
      end
      clients.each do |client|
        answer = client.run_transaction(TRANSACTION)
        raise Lab::Error, "#{client.language}: #{answer}" unless answer == 'ok'
      end
      threads = clients.map { |client| Thread.new { run_transaction(client) until @is_done } }
      threads += Array.new(@sessions) { Thread.new { run_session until @is_done } }
      yield
    ensure
      @is_done = true
      threads&.each(&:join)
      clients&.each(&:close)
    end

    def run_transaction(client)
      answer = client.run_transaction(TRANSACTION)
      unless answer == 'ok'
        puts "  #{Time.now.utc.strftime('%T.%L')} #{client.language}: #{answer}"
        @failures << Failure.new(client.language, client.sent_commit?, answer.match?(REJECTION))
      end
      sleep rand(PAUSE_SECONDS)
    end

    # A client that keeps a transaction open, so that a switchover cannot end it as idle.
    def run_session
      session = Lab::Connection.new(@lab, @lab.address(Cluster::PROXY), user: 'app', password: 'secret', timeout: 30)
      session.query('BEGIN')
      session.query('SELECT 1 FROM shop.requests LIMIT 1') && sleep(rand(0.1..0.3)) until @is_done
    rescue Lab::Connection::Lost => e
      @failures << Failure.new('no pool', false, e.message.match?(REJECTION)) if session
      sleep rand(0.5..1.5)
    ensure
      session&.close
    end

    # Lets the clients resolve only healthy proxies, as BOSH DNS does and the lab's name server does not.
    def with_dns_health_checks(&)
      hosts = @lab.vm(Cluster::PROXY).path('/etc/hosts')
      original = File.read(hosts)
      event = Thread.new(&)
      until event.join(2)
        healthy = @lab.instances_with_job('proxy').select do |proxy|
          @lab.exec(proxy, '/var/vcap/jobs/proxy/bin/dns/healthy').ok?
        end
        File.write(hosts, original + healthy.map { |proxy| "#{@lab.address(proxy)} #{DriverClient::HOST}\n" }.join)
      end
    ensure
      File.write(hosts, original) if original
    end
  end
end
