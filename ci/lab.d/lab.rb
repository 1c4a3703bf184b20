# frozen_string_literal: true

require 'fileutils'
require 'json'
require 'securerandom'
require 'yaml'
require_relative 'bosh_agent'
require_relative 'dns'
require_relative 'network'
require_relative 'ops_files'
require_relative 'packages'
require_relative 'persistent_client'
require_relative 'vm'

# A BOSH deployment simulated on this machine with Linux namespaces. Jobs, MariaDB, Galera and monit are real; the
# director, the agents and the IaaS are simulated. Specs use this class directly, and `ci/lab` is its command line.
class Lab
  RELEASE = ENV.fetch('LAB_RELEASE', File.expand_path('../..', __dir__))
  HOME = ENV.fetch('LAB_HOME', '/var/tmp/mariadb-galera-lab')
  # Network number of the client namespace. VMs are numbered from 0.
  CLIENT_HOST = 200
  # Default size of a member's disk image. The image is sparse.
  DISK_MIB = 2048
  SOCKET = '/var/vcap/sys/run/mariadb/mysqld.sock'
  # By default, the client negotiates TLS even on a Unix socket, which takes six times the CPU time of the rest of a
  # call. Like `galera-ctl sql`, the session reads what the member has, also if it lags or has no quorum.
  SOCKET_CLIENT = %W[setpriv --reuid=vcap --regid=vcap --init-groups mariadb --no-defaults --user=vcap
                     --socket=#{SOCKET}
                     --skip-ssl --connect-timeout=5 --batch --skip-column-names
                     --init-command=SET\ wsrep_sync_wait=0].freeze
  # An SQL expression for the instance that runs the statement, such as `mysql/0`.
  MEMBER_NAME = "REPLACE(@@wsrep_node_name, '-', '/')"

  attr_reader :name, :dir

  def initialize(name = ENV.fetch('LAB', 'lab'))
    unless name.match?(/\A[a-z0-9-]{1,8}\z/)
      raise Error, "invalid lab name #{name.inspect}: use up to 8 lowercase letters, digits and hyphens"
    end

    @name, @dir, @network = name, File.join(HOME, name), Network.new(name)
    @clients, @clients_mutex, @state_mutex = {}, Mutex.new, Mutex.new
  end

  def self.all = Dir.glob('*', base: HOME).map { |n| new(n) }

  # Installs a `ci/setup` tier and makes a release build of the executables, or exits. Builds nothing if LAB_PROFILE
  # selects an existing build.
  def self.set_up_and_build(tier, executables = %w[mariadb-galera])
    system(File.expand_path('../setup', __dir__), tier, out: :err) or abort "ci/setup #{tier} failed"
    return if ENV['LAB_PROFILE']

    # One at a time, like the BOSH packages, so that neither gets the other's dependency features.
    executables.each do |name|
      system(*%W[cargo build --locked --release -p #{name}], chdir: RELEASE) or abort "cannot build #{name}"
    end
  end

  # --- director: deployments -------------------------------------------------------------------------

  # `disk` is the size of each member's disk image in MiB. With `disk: nil`, the persistent disks are directories on the
  # host, which have the host's speed and free space, but lose no unsynced write in `power_off`. The templates are then
  # told the size `declared_disk`. `memory` is the MiB that the VMs report instead of the host's. It is not enforced.
  # `compiled` names the packages to take from `ci/release compile`.
  def up(nodes: nil, manifest: nil, ops: [], properties: {}, disk: DISK_MIB, declared_disk: 1024, memory: nil,
         deploy: true, series: Series.chosen.name, release: nil, compiled: Packages.compiled)
    raise Error, "lab #{name} already exists; remove it with `ci/lab down`" if File.exist?(state_file)

    # Lets the test runner remove this lab even if the spec is killed.
    File.write(ENV['LAB_NAMES'], "#{name}\n", mode: 'a') if ENV['LAB_NAMES']
    FileUtils.mkdir_p(dir)
    save('nodes' => nodes, 'manifest' => manifest, 'ops' => ops, 'properties' => properties, 'disk' => disk,
         'declared_disk' => declared_disk, 'compiled' => compiled,
         'series' => series, 'release' => release, 'instances' => [])
    unless patched_galera? || properties.key?('mariadb.applier_threads')
      warn "lab #{name} runs one applier, because Debian's Galera lacks the patch that `ci/setup servers` compiles"
    end
    deploy(start: deploy, memory: memory)
  end

  # Like `bosh deploy`: updates the instances that changed, or all with `force`. `first: N` simulates a deploy cancelled
  # after N instances. `recreate` replaces every VM, as a new stemcell does. `move` names instances that get another IP
  # address, as after a change of `static_ips` or of the network. `disk: MIB` migrates each member's disk image to that
  # size. `skip_drain` applies to the instances that are updated. `memory` applies to the VMs that boot from now on.
  def deploy(start: true, force: false, first: nil, recreate: false, move: [], skip_drain: false, memory: nil,
             **changes)
    raise Error, 'cannot resize the disks: the lab was created without disk images' if changes[:disk] && !state['disk']

    save(state.merge(changes.transform_keys(&:to_s)))
    File.write(File.join(dir, 'memory'), memory) if memory
    director.deploy(start: start, force: force, first: first, recreate: recreate, move: move.map { |i| vm(i).name },
                    skip_drain: skip_drain)
  end

  def start(only = nil, **options) = director.start(select_vms(only), **options)
  def stop(only = nil, **options) = director.stop(select_vms(only), **options)

  # `await: false` skips post-start and post-deploy, which wait for the cluster.
  def restart(only = nil, **options) = director.restart(select_vms(only), **options)

  # The property overrides and ops files given to `up` or `deploy`.
  def properties = state['properties']
  def ops = state['ops']
  def patched_galera? = state['compiled'].include?('galera-4')
  def series = Series.named(state['series'])

  # The checkout whose jobs, manifest and executables are deployed. Pass another as `release:` to `up` or `deploy`.
  def release = state['release'] || RELEASE

  # Returns a generated variable of the manifest, or nil if the manifest has none of that name.
  def variable(name) = YAML.load_file(File.join(dir, 'variables.yml'))[name]

  # Returns the path of the CA certificate for SQL clients, or nil if the members also accept plaintext.
  def client_ca = File.join(dir, 'client-ca.pem').then { |file| file if File.exist?(file) }

  # Like `bosh delete-deployment`: drains all instances in parallel. The lab itself remains until `down`.
  def delete = director.delete_instances(vms, reason: :delete)

  # Drains and deletes one instance, as a deploy does that removes it.
  def delete_instance(instance) = director.delete_instances([vm(instance)], reason: :scale_in)

  def drain(instance) = agent(instance).drain

  # Like `bosh run-errand`: runs the errand without arguments, in parallel, on every instance that has the job. Returns
  # a Result per instance name. Without `instance`, the director contacts every instance of the deployment, with or
  # without the job, and fails if one is stopped or does not answer.
  def run_errand(job, instance: nil)
    on = select_vms(instance)
    stopped = on.select(&:stopped?).map(&:name)
    if stopped.any?
      raise TaskError, "Instance(s) '#{stopped.join(', ')}' is stopped, unable to run errand. Maybe start vm?"
    end

    on.each do |v|
      raise TaskError, "#{v.name}: Timed out sending 'get_state' to instance after 45 seconds" unless v.up?
    end
    on = on.select { |v| BoshAgent.new(v).jobs.include?(job) }
    raise Error, "no running instance has the job #{job}" if on.empty?

    on.map { |v| [v.name, Thread.new { BoshAgent.new(v).errand(job) }] }.to_h { |n, t| [n, t.value] }
  end

  # Removes the lab, including anything left by a lab process that was killed.
  def down
    close_clients
    state_vms = File.exist?(state_file) ? vms : []
    state_vms.each { |v| v.power_off rescue nil }
    kill_leftovers
    dns.stop
    @network.remove
    FileUtils.rm_rf(dir)
    Dir.rmdir(HOME) if Dir.exist?(HOME) && Dir.empty?(HOME)
  end

  # --- IaaS: VMs and network -------------------------------------------------------------------------

  def power_off(*instances) = instances.map { |i| Thread.new { vm(i).power_off } }.each(&:join)
  def power_on(*instances) = instances.map { |i| Thread.new { vm(i).boot } }.each(&:join)

  # Recreates a VM like the resurrector, without pre-stop or drain. With `drain: true`, like `bosh recreate`.
  def recreate(instance, lose_disk: false, drain: false, await: true)
    director.stop_instance(vm(instance), reason: :recreate) if drain
    vm(instance).remove
    vm(instance).remove_disk if lose_disk
    vm(instance).boot
    director.start_instance(vm(instance), await: await)
  end

  def isolate(*instances)
    instances.each { |i| vms.reject { |v| v.name == vm(i).name }.each { |other| cut_link(i, other.name) } }
  end

  def cut_link(one, other, one_way: false)
    @network.drop(from: number(one), at: number(other))
    @network.drop(from: number(other), at: number(one)) unless one_way
  end

  # Cuts these links, each a pair of instance names, and heals all others.
  def cut_only(links)
    instances.each do |instance|
      peers = links.select { |link| link.include?(instance) }.flatten - [instance]
      @network.drop_only(from: peers.map { |peer| number(peer) }, at: number(instance))
    end
  end

  # Drops incoming packets for one TCP port until `heal`.
  def close_port(instance, port) = @network.close(port, at: number(instance))

  # Name of the network namespace for clients. It belongs to no VM, so clients survive VM faults.
  def client_namespace
    @network.attach(CLIENT_HOST)
    @network.namespace(CLIENT_HOST)
  end

  def heal = vms.each { |v| @network.heal(v.instance['number']) }

  # --- VMs -------------------------------------------------------------------------------------------

  def instances = state['instances'].map { |i| i['name'] }

  # The instances that run MariaDB. Proxies and arbitrators may have their own VMs.
  def members = instances_with_job('mariadb')
  def instances_with_job(job) = state['instances'].select { |i| i['jobs'].include?(job) }.map { |i| i['name'] }

  def vms = state['instances'].map { |i| Vm.new(i, dir, @network) }

  def vm(instance)
    found = state['instances'].find { |i| [i['name'], i['index'].to_s].include?(instance.to_s) }
    raise Error, "unknown instance #{instance}; expected one of #{instances.join(', ')}" unless found

    Vm.new(found, dir, @network)
  end

  def agent(instance) = BoshAgent.new(vm(instance))
  def address(instance) = @network.address(number(instance))
  def exec(instance, *command, **options) = vm(instance).exec(*command, **options)
  def monit(instance, *arguments) = agent(instance).monit(*arguments)

  # Runs SQL as the local administrator over the socket. The output has tab-separated columns.
  def sql(instance, statement, limit: 30) = vm(instance).exec(*SOCKET_CLIENT, "--execute=#{statement}", limit: limit)

  # Waits until a DDL statement on the member is blocked by a metadata lock. Whenever another session releases a lock on
  # the table, MariaDB overwrites that state with the one that every DDL statement has briefly before it is replicated.
  def wait_for_blocked_ddl(instance)
    blocked = "SELECT ID FROM information_schema.PROCESSLIST WHERE STATE LIKE '% metadata lock' " \
              "OR (STATE = 'Waiting to execute in isolation' AND TIME >= 3)"
    Lab.wait("blocked DDL on #{vm(instance).name}", 30, pause: 0.2) { sql(instance, blocked).out.match?(/\A\d/) }
  end

  # Runs SQL like an application of the default manifest: through the proxies' DNS name, with a verified certificate.
  # The user is `application`, or `admin` in a lab with admin.yml.
  def sql_through_proxies(statement)
    user = ops.any?(%r{/admin\.yml\z}) ? 'admin' : 'application'
    password = variable("#{user}_password") or raise Error, "the manifest has no user #{user}"
    client = %W[mariadb --no-defaults --host=sql.mariadb-galera.internal --user=#{user} --connect-timeout=5 --batch
                --skip-column-names
                --ssl-ca=/var/vcap/jobs/mariadb/config/tls/server-ca.pem --ssl-verify-server-cert]
    from = members.find { |member| vm(member).up? } or raise Error, 'every member is powered off'
    exec(from, *client, "--execute=#{statement}", env: { 'MYSQL_PWD' => password }, limit: 30)
  end

  # Like `sql`, but stays connected until `close_clients`. Use it for polling.
  def persistent_client(instance)
    vm = vm(instance)
    @clients_mutex.synchronize { @clients[vm.name] ||= PersistentClient.new(vm, SOCKET_CLIENT) }
  end

  def close_clients = @clients_mutex.synchronize { @clients.each_value(&:close) }

  # Returns the server's PID inside the VM, or nil. Ignores `--wsrep-recover` and `--version` runs, and exited
  # processes, which have no command line.
  def mariadbd(instance)
    is_server = ->(line) { line.include?(' --') && !line.match?(/--wsrep-recover|--version/) }
    vm(instance).command_lines('mariadbd').find { |_, line| is_server.call(line) }&.first
  end

  def kill(instance, signal = 'KILL')
    pid = mariadbd(instance) or raise Error, "mariadbd is not running on #{vm(instance).name}"
    vm(instance).exec('kill', "-#{signal}", pid.to_s)
  end

  # Kills mariadbd on several members as if at the same instant. All are suspended first, because a server that outlives
  # another by a few milliseconds could evict it.
  def kill_together(*instances)
    pids = instances.flat_map { |i| vm(i).processes('mariadbd') }.map(&:to_i)
    %w[STOP KILL].product(pids).each do |signal, pid|
      Process.kill(signal, pid)
    rescue Errno::ESRCH
      next
    end
  end

  # While the block runs, wraps a MariaDB program on this VM so that `commands` run before each start of it.
  def with_program_wrapper(instance, name, commands)
    program = series.program(name)
    folder = "/tmp/#{SecureRandom.hex(4)}"
    original = "#{folder}/#{name}"
    script = "#!/bin/bash\n#{commands}\nexec -a \"$0\" #{original} \"$@\"\n"
    # The SST scripts load wsrep_sst_common from their own directory.
    mounts = "mkdir #{folder}; cd #{folder}; ln -s #{series.program('wsrep_sst_common')}; cat >before; chmod 755 . " \
             "before; touch #{original}; " \
             "mount --bind #{program} #{original}; mount --bind before #{program}"
    mounted = exec(instance, 'sh', '-ec', mounts, stdin: script)
    raise Error, "cannot wrap #{name} on #{vm(instance).name}: #{mounted}" unless mounted.ok?

    yield
  ensure
    exec(instance, 'umount', '--lazy', program) if vm(instance).up?
  end

  def status
    vms.map do |v|
      next [v.name, @network.address(v.instance['number']), 'off', '-', '-', '-'] unless v.up?

      states = BoshAgent.new(v).process_states.map { |service, state| "#{service}: #{state}" }.join(', ')
      health = health(v)
      [v.name, @network.address(v.instance['number']), 'up', states, mariadbd(v.name) || '-',
       health[/\A[\w -]+/] || '-']
    end
  end

  # Returns the body of galera-agent's health check, using HTTPS if the agent is configured for it.
  def health(vm)
    tls = '/var/vcap/jobs/galera-agent/config/tls'
    curl = 'curl --silent --max-time 3'
    plain = "#{curl} http://127.0.0.1:9200/"
    encrypted = "#{curl} --insecure --cert #{tls}/client.pem --key #{tls}/client.key https://127.0.0.1:9200/"
    vm.exec('sh', '-c', "if grep -q 'client_ca' #{tls}/../galera-agent.yml; then #{encrypted}; else #{plain}; fi").out
  end

  # Runs the block under the lab's lock, so that only one command changes the lab at a time.
  def with_lock
    FileUtils.mkdir_p(HOME)
    File.open(File.join(HOME, ".#{name}.lock"), File::CREAT | File::RDWR) do |lock|
      raise Error, "another command is changing lab #{name}" unless lock.flock(File::LOCK_EX | File::LOCK_NB)

      yield
    ensure
      File.unlink(lock.path) if File.exist?(lock.path)
    end
  end

  # --- for the director ------------------------------------------------------------------------------

  def dns = Dns.new(dir, @network)

  # Sets the certificate behind `client_ca`, or removes it if `pem` is nil.
  def publish_client_ca(pem)
    file = File.join(dir, 'client-ca.pem')
    pem ? File.write(file, pem) : FileUtils.rm_f(file)
  end

  # Replaces the saved instances with the block's result.
  def change_instances = @state_mutex.synchronize { save(state.merge('instances' => yield(state['instances']))) }

  def install_packages
    packages.install(series)
    vms.each do |v|
      FileUtils.mkdir_p(v.vcap)
      link_packages(v)
    end
  end

  # A VM keeps the packages of its release until the director updates it.
  def packages_current?(vm)
    packages.names.all? { |name| File.readlink(vm.vcap('packages', name)) == File.join(packages_dir, name) }
  end

  def update_packages(vm)
    return if packages_current?(vm)

    FileUtils.rm_rf(vm.vcap('packages'))
    link_packages(vm)
  end

  # Brings up an address on which nothing listens.
  def connect_idle_vm(number)
    @network.attach(number)
    @network.set_link(number, true)
  end

  private

  def state_file = File.join(dir, 'state.json')
  def state = JSON.parse(File.read(state_file))
  def number(instance) = vm(instance).instance['number']
  def select_vms(only) = only ? [vm(only)] : vms

  def director
    require_relative 'director'
    Director.new(self, state)
  end

  def save(tree)
    File.write("#{state_file}.new", JSON.pretty_generate(tree))
    File.rename("#{state_file}.new", state_file)
  rescue Errno::ENOENT
    raise Error, "lab #{name} does not exist; create it with `ci/lab up`"
  end

  def packages_dir = File.join(dir, ['packages', *state['release']&.then { |path| File.basename(path) }].join('-'))
  def packages = Packages.new(packages_dir, release, state['compiled'])

  def link_packages(vm)
    FileUtils.mkdir_p(vm.vcap('packages'))
    packages.names.each do |p|
      link = vm.vcap('packages', p)
      File.symlink(File.join(packages_dir, p), link) unless File.symlink?(link)
    end
  end

  # Finds the lab's VMs, Ceph daemons and Azurite by their command lines, which works even if the state file is lost.
  def kill_leftovers
    Dir['/proc/[0-9]*/cmdline'].each do |file|
      arguments = File.read(file).split("\0") rescue next
      ours = arguments.include?(File.join(__dir__, 'init.sh')) ||
             arguments.last&.end_with?('/ceph.conf', '/azurite/data')
      Process.kill('KILL', file[/\d+/].to_i) if ours && arguments.any? { |w| w.start_with?("#{dir}/") }
    rescue Errno::ESRCH
      next
    end
  end
end
