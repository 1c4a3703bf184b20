# frozen_string_literal: true

require_relative 'triggered_fault'
require_relative 'disk'
require_relative 'stale_node'
require_relative '../lab.d/resource_faults'
require_relative '../lab.d/stalls'

module Chaos
  # Injects and repairs the faults of a schedule. A fault that does not apply, for example because the VM is off, is
  # skipped.
  #
  # The fault `a-b` is implemented by the method `a_b`, or by `during_a_b` if it yields for the fault's duration.
  class Faults
    STORE = '/var/vcap/store/mariadb'
    CTL = '/var/vcap/packages/mariadb-galera/bin/galera-ctl'

    # DDL that fails on every member, and DDL that fails only on the member that gets it. A global setting is not
    # replicated, and the key is too long for that row format.
    FAILING_DDL = {
      'everywhere' => 'ALTER TABLE chaos.orders ADD UNIQUE (price)',
      'row-format' => 'SET GLOBAL innodb_default_row_format = COMPACT; ' \
                      'ALTER TABLE chaos.orders ADD discount INT AFTER id, ADD note VARCHAR(255), ADD KEY (note), FORCE'
    }.freeze

    def initialize(lab, log, accepted_losses, transactions = nil)
      @unfinished_deploys = 0
      @lab, @log, @accepted_losses, @transactions = lab, log, accepted_losses, transactions
      @disks = Hash.new { |h, name| h[name] = Disk.new(lab, name) }
      all.each { |i| disk(i) }
      @power = Hash.new { |h, k| h[k] = Mutex.new }
    end

    # True if a deploy was started and has not finished. Deploys can overlap, and one's success does not finish another.
    def half_deployed? = @unfinished_deploys.positive?
    def mark_deployed = @unfinished_deploys = 0

    # Blocks until the fault has ended.
    def inject(item)
      name = item.fault.tr('-', '_')
      respond_to?("during_#{name}", true) ? send("during_#{name}", item) { sleep item.for } : send(name, item)
    end

    # Repairs whatever is still broken and starts whatever is stopped, in case a fault did not clean up after itself.
    def repair_all
      @lab.heal
      heal_all_addresses
      @disks.each_value(&:thaw)
      @lab.vms.each_with_index.map { |_, i| Thread.new { repair_vm(i) } }.each(&:join)
      end_maintenance if in_maintenance?
      all.each { |i| sh(i, "#{CTL} member in") } if @out
    end

    private

    def member_name(index) = @lab.members[index]
    def disk(index) = @disks[member_name(index)]
    def up?(index) = @lab.vm(member_name(index)).up?
    def on_targets(item, &block) = item.on.map { |i| Thread.new { block.call(i) } }.each(&:join)

    def sh(index, script, limit: 60)
      up?(index) ? @lab.exec(member_name(index), 'sh', '-c', script, limit: limit) : nil
    end

    # Includes the addresses that no instance has now, because a later deploy reuses them.
    def heal_all_addresses
      Dir.children('/run/netns').grep(/\Amg-#{@lab.name}-\d+\z/).each do |namespace|
        remove_faults = 'tc qdisc del dev eth0 root; nft "add table inet chaos; delete table inet chaos"'
        Lab.run!('ip', 'netns', 'exec', namespace, 'sh', '-c', remove_faults)
      end
    end

    # `number` indexes all VMs, including proxies and arbitrators. Only members have a disk image.
    def repair_vm(number)
      vm = @lab.vms[number]
      member = @lab.members.index(vm.name)
      member ? power_on(member) : vm.boot
      vm.exec('sh', '-c', 'pkill -CONT .; rm -f /var/vcap/store/chaos-filler')
      if member && disk(member).broken?
        power_off(member)
        power_on(member)
      end
      services = @lab.agent(vm.name).services
      # An interrupted recreate leaves monit without services. Retry, as the resurrector would.
      return @lab.start(vm.name, await: false) if services.empty?

      services.each { |s| @lab.monit(vm.name, 'start', s) }
    end

    # Ends cluster-wide and per-member maintenance.
    def end_maintenance
      scopes = [[], *@lab.members.map { |member| [member] }]
      scopes.each do |scope|
        member = Invariants.new(@lab, nil).deployed.first
        @lab.exec(member, CTL, 'maintenance', 'off', '--force', *scope, limit: 40)
      end
    end

    def in_maintenance?
      records = @lab.vms.lazy.map { |vm| vm.exec('sh', '-c', "cat #{STORE}/galera/maintenance.json 2>/dev/null").out }
      records.any? { |record| record.match?(/"(on|since|reason)"/) }
    end

    # --- processes

    def kill(item) = on_targets(item) { |i| sh(i, "pkill -KILL -x #{item.how}") }
    def triggered(item) = @log.call(TriggeredFault.new(@lab, item.how).fire_within(item.for))
    def terminate(item) = on_targets(item) { |i| sh(i, "pkill -TERM -x #{item.how}") }

    # Crashes mariadbd, and kills another process at one step of the eviction that follows.
    def eviction(item)
      fault = TriggeredFault.new(@lab, item.how)
      watcher = Thread.new { fault.fire_within(item.for, interval: 0.001) }
      on_targets(item) { |i| sh(i, 'pkill -KILL -x mariadbd') }
      @log.call(watcher.value)
    end

    def kill_both(item)
      names = item.how == 'all-three' ? 'mariadbd|galera-start|galera-agent' : item.how.tr('+', '|')
      on_targets(item) { |i| sh(i, "pkill -KILL '^(#{names})$'") }
    end

    # Blocks the targets' appliers, so that flow control holds back the writer's commits.
    def table_lock(item)
      on_targets(item) do |i|
        @lab.sql(member_name(i), "LOCK TABLES chaos.numbers WRITE; DO SLEEP(#{item.for})") if up?(i)
      end
    end

    # Runs one of Lab::Stalls. Those that need a second member write through the one before the target.
    def during_stall(item, &block)
      stalls = Lab::Stalls.new(@lab, database: 'chaos')
      target = member_name(item.on.first)
      other = member_name(item.on.first - 1)
      case item.how
      when 'small_mtu' then stalls.small_mtu(target, other, &block)
      when 'crash_rollback'
        # On a busy machine the whole batch takes minutes, and the other faults would be over before the crash.
        stalls.crash_rollback(target, seconds: 10) do |conflicting_write|
          result = @lab.sql(other, conflicting_write)
          result.ok? ? yield : raise(Lab::Error, result.to_s)
        end
      else stalls.public_send(item.how, target, &block)
      end
    end

    # The members switch their binary logs every few commits meanwhile.
    def during_shortage(item, &block)
      faults, members = Lab::ResourceFaults.new(@lab), item.on.map { |index| member_name(index) }
      on_each = lambda do |name, *arguments|
        members.reduce(block) { |inner, member| -> { faults.public_send(name, member, *arguments, &inner) } }.call
      end
      members.each { |member| @lab.sql(member, 'SET GLOBAL max_binlog_size = 4096') }
      case item.how
      when 'disk' then during_disk_full(item, &block)
      when 'inodes' then on_each.call(:no_inodes)
      when 'tmp' then faults.full_tmp_dir(members, &block)
      when 'descriptors' then on_each.call(:no_file_descriptors, 'mariadbd')
      when 'memory' then on_each.call(:no_memory)
      end
    ensure
      members.each { |member| @lab.sql(member, 'SET GLOBAL max_binlog_size = 10 << 20') }
    end

    # Limits mariadbd's address space to its current size plus `how` KiB, so that allocations fail.
    def during_memory(item)
      limit = ->(script) { on_targets(item) { |i| sh(i, "for p in $(pgrep -x mariadbd); do #{script}; done") } }
      size_kib = "$(awk '/VmSize/ { print $2 }' /proc/$p/status)"
      limit.call("prlimit --pid $p --as=$((#{size_kib} * 1024 + #{item.how} * 1024)):unlimited")
      yield
      limit.call('prlimit --pid $p --as=unlimited')
    end

    # Moves mariadbd into a cgroup with a 1 MiB limit, so that the OOM killer hits it. This runs on the host, because
    # VMs have no cgroup mount.
    def during_out_of_memory(item)
      is_cgroup_v1 = Dir.exist?('/sys/fs/cgroup/memory')
      all, limit = is_cgroup_v1 ? %w[/sys/fs/cgroup/memory limit_in_bytes] : %w[/sys/fs/cgroup max]
      groups = item.on.select { |i| up?(i) }.to_h do |i|
        ["#{all}/chaos-#{@lab.name}-#{i}", @lab.vm(member_name(i)).processes('mariadbd')]
      end
      groups.each do |group, servers|
        FileUtils.mkdir_p(group)
        File.write("#{group}/memory.#{limit}", '1M')
        servers.each { |pid| File.write("#{group}/cgroup.procs", pid) rescue nil }
      end
      yield
      groups.each do |group, servers|
        @log.call("#{group}: #{servers.count { |pid| !Dir.exist?("/proc/#{pid}") }} of #{servers.size} were killed")
        File.readlines("#{group}/cgroup.procs").each { |pid| File.write("#{all}/cgroup.procs", pid) rescue nil }
        Lab.wait("#{group} to be empty", 10) { Dir.rmdir(group) rescue nil }
      end
    end

    # Restarts the supervisor and mariadbd with a shifted clock, and again with the real clock afterwards.
    def during_clock(item)
      index = item.on.first
      library = Dir['/usr/lib/*/faketime/libfaketime.so.1'].first or raise Lab::Error, 'faketime is not installed'
      stop = 'pkill -TERM -x galera-start; for i in $(seq 300); do pgrep -x galera-start >/dev/null || break; ' \
             'sleep 0.1; done'
      restart_with = ->(env) { sh(index, "#{stop}; #{env} /var/vcap/jobs/mariadb/bin/start") }
      return yield unless up?(index)

      shifted = "LD_PRELOAD=#{library} FAKETIME=#{item.how}"
      # mariadbd does not inherit the supervisor's environment.
      @lab.with_program_wrapper(member_name(index), 'mariadbd', "export #{shifted}") do
        restart_with.call(shifted)
        yield
      end
      restart_with.call('')
    end

    def during_freeze(item)
      pattern = item.how == 'transfer' ? "-f '[w]srep_sst|[m]ariabackup|[m]bstream|[s]ocat.*4444'" : "-x #{item.how}"
      on_targets(item) { |i| sh(i, "pkill -STOP #{pattern}") }
      yield
      on_targets(item) { |i| sh(i, "pkill -CONT #{pattern}") }
    end

    # --- VMs

    def power_on(index)
      @power[index].synchronize do
        disk(index).repair
        @lab.vm(member_name(index)).boot
      end
    end

    def power_off(index)
      @power[index].synchronize do
        disk(index).thaw
        @lab.vm(member_name(index)).power_off
      end
    end

    def during_power(item)
      on_targets(item) { |i| power_off(i) }
      yield
      on_targets(item) { |i| power_on(i) }
    end

    def during_power_all(item)
      on_targets(item) { |i| power_off(i) }
      yield
      return on_targets(item) { |i| power_on(i) } if item.how == 'together'

      item.on.each do |i|
        power_on(i)
        sleep 2
      end
    end

    # --- network (`group` is Galera's port, `agents` is galera-agent's)

    PORTS = { 'all' => [nil],
              'agents' => ['tcp dport 9200', 'tcp sport 9200'],
              'group' => ['tcp dport 4567', 'tcp sport 4567'] }.freeze
    INPUT_CHAIN = 'add table inet chaos; add chain inet chaos in { type filter hook input priority 0; }'

    def drop_incoming(index, to, how)
      source = @lab.address(member_name(to))
      rules = PORTS.fetch(how).map { |port| "add rule inet chaos in ip saddr #{source} #{port} drop" }
      sh(index, "nft '#{[INPUT_CHAIN, *rules].join('; ')}'")
    end

    # All faults share one nftables table, so the first fault to end heals the member.
    def heal(index) = sh(index, 'nft "add table inet chaos; delete table inet chaos"')
    def all = @lab.members.each_index.to_a
    def drop_between(one, other, how) = [drop_incoming(one, other, how), drop_incoming(other, one, how)]

    def during_isolate(item)
      (all - item.on).each { |other| drop_between(item.on.first, other, 'all') }
      yield
      all.each { |i| heal(i) }
    end

    def during_one_way(item)
      drop_incoming(*item.on, item.how)
      yield
      item.on.each { |i| heal(i) }
    end

    def during_link(item)
      drop_between(*item.on, item.how)
      yield
      item.on.each { |i| heal(i) }
    end

    def during_split(item)
      item.on.product(all - item.on).each { |a, b| drop_between(a, b, item.how) }
      yield
      all.each { |i| heal(i) }
    end

    # Cuts each target off from the other members and the arbitrator.
    def during_cut(item)
      nodes = @lab.members + @lab.instances_with_job('arbitrator')
      links = item.on.flat_map { |i| (nodes - [member_name(i)]).map { |other| [member_name(i), other].sort } }
      links.uniq.each { |link| @lab.cut_link(*link) }
      yield
      @lab.heal
    end

    def stale_node(item) = StaleNode.new(@lab, item.on.first, @log).run(item.how.split)

    # Cuts proxies off from each other, or from the target and the member after it.
    def during_proxy_link(item)
      first, second = @lab.instances_with_job('proxy')
      return yield unless second

      target, other = member_name(item.on.first), member_name((item.on.first + 1) % all.size)
      links = { 'peer' => [[first, second]],
                'one' => [[second, target]],
                'one-and-peer' => [[second, target], [second, first]],
                'cross' => [[first, other], [second, target]],
                'both' => [[first, target], [second, target]] }
      links.fetch(item.how).each { |link| @lab.cut_link(*link) }
      yield
      @lab.heal
    end

    def during_lossy(item)
      rule = "add rule inet chaos in ip saddr 10.77.0.0/24 numgen random mod 100 < #{item.how} drop"
      item.on.each { |i| sh(i, "nft '#{INPUT_CHAIN}; #{rule}'") }
      yield
      item.on.each { |i| heal(i) }
    end

    def during_slow(item)
      item.on.each { |i| sh(i, "tc qdisc replace dev eth0 root tbf rate #{item.how} burst 16kb latency 1s") }
      yield
      item.on.each { |i| sh(i, 'tc qdisc del dev eth0 root') }
    end

    # Sends `how` percent of the packets through a slow class, so that later packets overtake them.
    def during_reorder(item)
      script = ['tc qdisc replace dev eth0 root handle 1: htb default 1',
                'tc class add dev eth0 parent 1: classid 1:1 htb rate 1gbit quantum 60000',
                'tc class add dev eth0 parent 1: classid 1:2 htb rate 2mbit',
                'nft "add table inet chaos; add chain inet chaos out { type filter hook output priority 0; }; ' \
                "add rule inet chaos out numgen random mod 100 < #{item.how} meta priority set 1:2\""]
      item.on.each { |i| sh(i, script.join(' && ')) }
      yield
      item.on.each do |i|
        sh(i, 'tc qdisc del dev eth0 root')
        heal(i)
      end
    end

    # --- disks

    def during_disk_full(item)
      filler = '/var/vcap/store/chaos-filler'
      fill = "fallocate -l $(df -B1 --output=avail /var/vcap/store | tail -1) #{filler}"
      on_targets(item) { |i| sh(i, "#{Disk::REQUIRE_IMAGE}; #{fill}; cat /dev/zero >>#{filler} 2>/dev/null") }
      yield
      on_targets(item) { |i| sh(i, "rm -f #{filler}") }
    end

    # An ext4 error makes the disk read-only. The repair is power off, fsck, power on.
    def during_disk_broken(item)
      on_targets(item) { |i| disk(i).break }
      yield
      on_targets(item) do |i|
        power_off(i)
        power_on(i)
      end
    end

    def during_disk_hangs(item)
      on_targets(item) { |i| disk(i).freeze_for(item.for) if up?(i) }
      yield
      on_targets(item) { |i| disk(i).thaw }
    end

    # Freezes the file system for 80 % of the time.
    def disk_slow(item)
      index, ends = item.on.first, Time.now + item.for
      while up?(index) && Time.now < ends
        disk(index).freeze_for(0.4)
        sleep 0.4
        disk(index).thaw
        sleep 0.1
      end
    end

    def during_old_disk(item)
      index = item.on.first
      return unless up?(index)

      disk(index).take_snapshot
      yield
      power_off(index)
      disk(index).restore_snapshot(item.how) if may_destroy_disk?(index, Time.now)
      power_on(index)
    end

    def during_new_disk(item)
      index = item.on.first
      power_off(index)
      powered_off_at = Time.now
      yield
      return power_on(index) unless may_destroy_disk?(index, powered_off_at)

      @power[index].synchronize { @lab.recreate(member_name(index), lose_disk: true, await: false) }
    end

    # No guarantee covers the only copy of the data.
    def may_destroy_disk?(index, powered_off_at)
      has_copy = another_member_synced?(index)
      @log.call("#{member_name(index)} keeps its disk: no other member is Synced") unless has_copy
      @accepted_losses.add_destroyed_disk(member: member_name(index), at: powered_off_at) if has_copy
      has_copy
    end

    def another_member_synced?(index)
      query = 'SELECT VARIABLE_VALUE FROM information_schema.GLOBAL_STATUS ' \
              "WHERE VARIABLE_NAME IN ('wsrep_cluster_status', 'wsrep_local_state_comment') ORDER BY 1"
      (all - [index]).any? { |i| up?(i) && @lab.sql(member_name(i), query, limit: 5).out.split == %w[Primary Synced] }
    end

    # --- files

    def no_view(item)
      file = "#{STORE}/data/gvwstate.dat"
      damage = item.how == 'removed' ? "rm -f #{file}" : "truncate -s 0 #{file}"
      on_targets(item) { |i| sh(i, "pkill -KILL -x mariadbd; #{damage}") }
    end

    def no_member_state(item)
      file = "#{STORE}/galera/member-state.json"
      what = { 'torn' => "truncate -s $(($(stat -c %s #{file}) / 2)) #{file}",
               'emptied' => "truncate -s 0 #{file}",
               'removed' => "rm -f #{file}" }.fetch(item.how)
      on_targets(item) { |i| sh(i, "pkill -KILL '^(mariadbd|galera-start)$'; #{what}") }
    end

    # --- operator and BOSH actions

    def during_monit(item)
      index = item.on.first
      return unless up?(index)

      @lab.monit(member_name(index), item.how == 'unmonitor' ? 'unmonitor' : item.how, 'mariadb')
      sh(index, 'pkill -KILL -x mariadbd') if item.how == 'unmonitor'
      yield
      @lab.monit(member_name(index), 'start', 'mariadb') if up?(index)
    end

    def during_stop(item)
      name = member_name(item.on.first)
      @lab.stop(name, skip_drain: item.how == 'skip-drain')
      yield
      @lab.start(name, await: false)
    end

    def restart_all(item)
      if item.how == 'parallel'
        @lab.stop(nil, parallel: true)
        @lab.start(nil, parallel: true, await: false)
      else
        @lab.members.each do |name|
          @lab.stop(name)
          @lab.start(name, await: false)
        end
      end
    end

    # A deploy that hits another fault stays unfinished until Run#redeploy repeats it.
    def run_deploy(**changes)
      @unfinished_deploys += 1
      @lab.deploy(**changes)
      @unfinished_deploys -= 1
    end

    def deploy(_item) = run_deploy(force: true)
    def readdress(item) = run_deploy(move: [member_name(item.on.first)])

    # The new member has another name, so the indexes of later faults may then refer to other members.
    def replace(item)
      azs = Chaos.azs_replacing(@lab, [member_name(item.on.first)])
      run_deploy(ops: Chaos.ops_with_azs(@lab, azs))
    end

    def scale(item)
      @unfinished_deploys += 1
      size = @lab.members.size
      nodes = item.how == 'out' ? size + 1 : size - 1
      @lab.deploy(nodes: nodes) if nodes.between?(2, 5)
      @lab.deploy(nodes: size)
      @unfinished_deploys -= 1
    end

    def errand(item)
      from = item.how == 'one' ? item.on : all.take(2)
      run_errand = ->(i) { up?(i) && @lab.run_errand('bootstrap', instance: member_name(i)).values.first }
      from.map { |i| Thread.new { log_result(i, run_errand.call(i)) } }.each(&:join)
    end

    def during_maintenance(item)
      index = item.on.first
      arguments = item.how == 'member' ? [member_name(index)] : []
      maintenance = ->(*words) { up?(index) && @lab.exec(member_name(index), CTL, 'maintenance', *words, *arguments) }
      log_result(index, maintenance.call('on', '--reason', 'chaos', '--for', '1m'))
      yield
      log_result(index, maintenance.call('off', '--force'))
    end

    def move(item)
      index = item.on.first
      interruption = 'timeout -s KILL 1.5' if item.how == 'killed'
      successor = member_name(index) if item.how == 'here'
      log_result(index, sh(index, "#{interruption} #{CTL} switchover #{successor}"))
    end

    def during_out(item)
      index, @out = item.on.first, true
      log_result(index, sh(index, "#{CTL} member out"))
      yield
      log_result(index, sh(index, "#{CTL} member in"))
    end

    # --- SQL

    def ddl(item)
      statement = { 'create' => "CREATE TABLE IF NOT EXISTS chaos.made_#{item.at.to_i} (a INT PRIMARY KEY) AS " \
                                'SELECT n AS a FROM chaos.entries GROUP BY n',
                    'alter' => "ALTER TABLE chaos.bulk ADD COLUMN IF NOT EXISTS c#{item.at.to_i} INT DEFAULT 7, " \
                               'ADD INDEX IF NOT EXISTS (v)',
                    'drop' => 'DROP TABLE IF EXISTS chaos.made_1, chaos.made_2, chaos.made_3' }.fetch(item.how)
      log_result(item.on.first, sql(item.on.first, statement))
    end

    # Sends failing DDL to the writer. A table lock delays it on the targets.
    def during_held_ddl(item)
      delete_quarantines
      writer = @lab.members.index(Lab.wait('a first commit', 30) { @transactions.last_writer })
      locks = item.on.map { |i| Lab::PersistentClient.new(@lab.vm(member_name(i)), Lab::SOCKET_CLIENT) }
      # An order would wait for the lock too, and flow control would then keep the DDL from being replicated.
      client = @transactions.without_orders do
        locks.each { |lock| lock.query_once('LOCK TABLES chaos.orders READ') or raise Lab::Error, 'no table lock' }
        Thread.new { failing_ddl(writer, item.how) }.tap { sleep 0.5 }
      end
      yield
    ensure
      locks&.each(&:close)
      client&.join
    end

    def delete_quarantines = all.each { |i| sh(i, "rm -rf #{STORE}/data.quarantined-* #{STORE}/data.abandoned-*") }

    def failing_ddl(index, how)
      log_result(index, sql(index, FAILING_DDL.fetch(how)))
      sql(index, 'SET GLOBAL innodb_default_row_format = DEFAULT')
    end

    # Runs DDL that fails on the target only: in another row format on the writer, or with a file in its way on a
    # standby. If the writer stayed in the cluster, the clients' next orders would land in the wrong columns.
    def one_sided_ddl(item)
      index = item.on.first
      delete_quarantines
      if item.how == 'row-format'
        failing_ddl(index, item.how)
      else
        sh(index, "runuser -u vcap -- touch #{STORE}/data/chaos/one_sided.ibd")
        log_result(index - 1, sql(index - 1, 'CREATE TABLE chaos.one_sided (id INT PRIMARY KEY)'))
        # The file must not outlast a statement that never arrived.
        sleep 2
        sh(index, "find #{STORE}/data/chaos/one_sided.ibd -empty -delete")
      end
    end

    def bulk(item)
      statement = { 'insert' => "INSERT INTO chaos.bulk (v) SELECT CONCAT('v', seq) FROM chaos.seq_1_to_20000",
                    'update' => "UPDATE chaos.bulk SET v = CONCAT(v, '+')",
                    'delete' => 'DELETE FROM chaos.bulk WHERE id % 2 = 0' }.fetch(item.how)
      log_result(item.on.first, sql(item.on.first, statement))
    end

    def sql(index, statement) = up?(index) ? @lab.sql(member_name(index), statement, limit: 60) : nil

    def log_result(index, result)
      outcome = result ? "#{result.status}: #{result.to_s.split.join(' ')[0, 300]}" : 'VM is off'
      @log.call("#{member_name(index)}: #{outcome}")
    end
  end
end
