# frozen_string_literal: true

require_relative 'job_templates'
require_relative 'manifest'
require_relative 'bosh_agent'
require_relative 'bosh_dns_addon'
require_relative 'placement'

class Lab
  # Simulates the BOSH director: renders job templates and drives the agents through the documented job lifecycle.
  class Director
    # The BOSH_*_NEXT_STATE variables that pre-stop receives, by the reason for the stop.
    NEXT_STATE_ENV = { update: %w[keep keep keep], stop: %w[keep keep keep], migrate_disk: %w[keep keep keep],
                       recreate: %w[delete keep keep], scale_in: %w[delete delete keep],
                       delete: %w[delete delete delete] }
      .transform_values do |states|
      %w[VM INSTANCE DEPLOYMENT].map { |n| "BOSH_#{n}_NEXT_STATE" }.zip(states).to_h
    end.freeze

    def initialize(lab, state)
      @lab, @state = lab, state
      file = state['manifest'] || File.join(lab.release, 'templates', 'deployment.yml')
      @manifest = Manifest.new(file, ops: state['ops'] + lab.series.ops,
                               variables_file: File.join(lab.dir, 'variables.yml'))
    end

    # Runs a deploy in the director's order: deletes the instances of removed groups, creates all new VMs, and then,
    # group by group, deletes obsolete instances and updates the others. See Lab#deploy for the options.
    def deploy(start:, force:, first:, recreate:, move:, skip_drain:)
      refuse_undeclared_properties
      rename_migrated_instances
      @instances = plan_instances(recreate && create_swap_delete? ? @lab.instances : move)
      # A template error fails the deploy before any VM is touched.
      rendered = instances.to_h { |i| [i['name'], render(i)] }
      @lab.publish_client_ca(client_ca)
      obsolete = @lab.vms.reject { |vm| rendered.key?(vm.name) }.group_by { |vm| vm.instance['group'] }
      obsolete.except(*group_names).each_value { |vms| delete_instances(vms, reason: :scale_in) }
      created = create_vms
      remaining = first || instances.size
      group_names.each do |group|
        obsolete.fetch(group, []).each_slice(max_in_flight) { |vms| delete_instances(vms, reason: :scale_in) }
        update_batches(group).each do |batch|
          each_vm(batch.first(remaining), batch.size > 1) do |instance|
            update(instance, rendered.fetch(instance['name']), created: created.include?(instance['name']),
                   start: start, force: force, recreate: recreate, skip_drain: skip_drain)
          end
          return if (remaining -= batch.size).negative?
        end
      end
      post_deploy(@lab.vms.reject(&:stopped?)) if start && !first
    end

    # `await: false` skips the hooks that wait for the cluster: post-start and post-deploy.
    def start(vms, parallel: false, await: true, **)
      # The director creates all missing VMs before it starts the first instance.
      created = vms.reject(&:up?)
      each_vm(created, true, &:boot)
      each_vm(vms, parallel) do |vm|
        start_instance(vm, rendered: created.include?(vm) ? render(vm.instance) : nil, await: await)
      end
      post_deploy(vms) if await
    end

    # `hard: true` deletes the VMs and keeps their persistent disks.
    def stop(vms, parallel: false, skip_drain: false, hard: false)
      each_vm(vms, parallel) do |vm|
        stop_instance(vm, skip_drain: skip_drain, reason: hard ? :recreate : :stop)
        vm.remove if hard
        vm.mark_stopped
      end
    end

    # Like `bosh restart`: stops and starts one instance at a time.
    def restart(vms, parallel: false, skip_drain: false, hard: false, await: true)
      each_vm(vms, parallel) do |vm|
        stop_instance(vm, skip_drain: skip_drain, reason: hard ? :recreate : :update)
        vm.remove if hard
        vm.boot
        start_instance(vm, rendered: hard ? render(vm.instance) : nil, await: await)
      end
      post_deploy(vms) if await
    end

    # Drains and deletes instances in parallel, as BOSH does for a removed instance group and on `delete-deployment`.
    def delete_instances(vms, reason:)
      each_vm(vms, true) do |vm|
        stop_instance(vm, reason: reason) if vm.up?
        vm.remove
        vm.remove_disk
        vm.clear_stopped
        forget(vm) unless reason == :delete
      end
    end

    # BOSH's start sequence: apply, pre-start, monit start, wait until running, post-start.
    def start_instance(vm, rendered: render(vm.instance), await: true)
      agent = BoshAgent.new(vm)
      vm.clear_stopped
      agent.apply(rendered) if rendered
      dns_addon.stop(vm) if agent.jobs.include?(BoshDnsAddon::JOB)
      agent.run_script('pre-start')
      agent.start
      agent.wait_running
      agent.run_script('post-start') if await
    end

    # BOSH's stop sequence: pre-stop (while still monitored), drain, monit stop, post-stop.
    def stop_instance(vm, reason:, skip_drain: false, new_packages: [])
      agent = BoshAgent.new(vm)
      unless skip_drain
        agent.run_script('pre-stop', env: NEXT_STATE_ENV.fetch(reason))
        change = reason == :update ? ['job_changed', new_packages] : ['job_shutdown']
        agent.drain(*change, resize: reason == :migrate_disk)
      end
      agent.unmonitor
      agent.stop
      agent.run_script('post-stop')
      # BOSH unmounts the disk before it deletes a VM, which flushes it. Only an image can lose writes; for a directory,
      # this would flush the host's whole file system.
      vm.exec('sync', '-f', '/var/vcap/store') if File.exist?(vm.disk)
    end

    def render(instance)
      group = @manifest.groups.find { |g| g['name'] == instance['group'] }
      jobs = group.fetch('jobs').to_h do |job|
        renderer = job_templates(job.fetch('name'))
        context = { properties: properties(job), links: links(renderer), spec: spec(instance) }
        files = renderer.destinations.to_h { |file| [file, renderer.render(file, **context)] }
        [job['name'], files]
      end
      @manifest.dns_addresses? ? jobs.merge(BoshDnsAddon::JOB => dns_addon.files) : jobs
    rescue StandardError => e
      raise Error, "cannot render templates for #{instance['name']}: #{e.message}"
    end

    private

    def dns_addon = BoshDnsAddon.new(@manifest.stemcell)

    # Cached, because resolving each link consults the spec of every job.
    def job_templates(name) = (@job_templates ||= {})[name] ||= JobTemplates::Job.new(@lab.release, name)

    # BOSH ignores such properties. In the lab, a test would then run with a default that it meant to change.
    def refuse_undeclared_properties
      overridden = @state['properties'].keys.map { |path| { 'name' => path[/[^.]+/] } }
      jobs = @manifest.groups.flat_map { |group| group['jobs'] } + overridden
      paths = jobs.uniq.flat_map do |job|
        is_known = Dir.exist?(File.join(@lab.release, 'jobs', job['name']))
        declared = is_known ? job_templates(job['name']).property_names : []
        JobTemplates.undeclared(declared, properties(job)).map { |path| "#{job['name']}.#{path}" }
      end
      raise Error, "no job spec declares #{paths.uniq.sort.join(', ')}" if paths.any?
    end

    # The instances that templates are rendered for: the planned ones during a deploy, and otherwise the existing ones.
    def instances = @instances || @state['instances']
    def group_names = @manifest.groups.map { |group| group['name'] }
    def in_update_order(group) = Placement.in_update_order(instances.select { |i| i['group'] == group })
    def create_swap_delete? = @manifest.update['vm_strategy'] == 'create-swap-delete'
    def max_in_flight = @manifest.update.fetch('max_in_flight', 1)

    # The canaries come first. Only instances of one AZ are updated in parallel.
    def update_batches(group)
      ordered, canaries = in_update_order(group), @manifest.update.fetch('canaries', 1)
      [ordered.first(canaries), ordered.drop(canaries)].flat_map do |phase|
        by_az = phase.group_by { |instance| instance['az'] }.values
        by_az.flat_map { |in_az| in_az.each_slice(max_in_flight).to_a }
      end
    end

    # `migrated_from` renames instances at once. Each keeps its previous DNS name until it is updated.
    def rename_migrated_instances
      targets = @manifest.groups.flat_map do |group|
        group.fetch('migrated_from', []).map { |from| [from['name'], group['name']] }
      end.to_h
      @state['instances'] = @state['instances'].map do |i|
        group = targets[i['group']] or next i
        { 'first_name' => i['name'], 'dns_group' => i['group'] }.merge(
          i, 'group' => group, 'name' => "#{group}/#{i['index']}"
        )
      end
      change_instances { @state['instances'] } if targets.any?
    end

    # The CA of the members' SQL certificates, if they refuse clients without TLS.
    def client_ca
      job = @manifest.groups.flat_map { |group| group['jobs'] }.find { |it| it['name'] == 'mariadb' } or return
      tls = properties(job)['tls']
      tls.dig('server', 'ca') if tls&.dig('required')
    end

    # `--nodes` sets the size of the group that runs mariadb. Other groups keep the size in the manifest.
    def plan_instances(move)
      placement = Placement.new(@state['instances'], deployment: @manifest.deployment, move: move)
      @manifest.groups.flat_map do |group|
        has_members = group['jobs'].any? { |job| job['name'] == 'mariadb' }
        next placement.instances(group, group.fetch('instances')) unless has_members

        placement.instances(group, @state['nodes'] || group.fetch('instances'), disk: @state['disk'])
      end
    end

    # Records the planned instances and boots the missing VMs. Returns their names.
    def create_vms
      change_instances { |saved| instances + saved.reject { |old| instances.any? { |i| i['name'] == old['name'] } } }
      @lab.install_packages
      missing = instances.map { |i| @lab.vm(i['name']) }.reject { |vm| vm.up? || vm.stopped? }
      each_vm(missing, true, &:boot)
      # With create-swap-delete, each replacement VM exists from now on, and refuses connections until the swap.
      if create_swap_delete?
        instances.filter_map { |i| i['next_number'] }.each { |number| @lab.connect_idle_vm(number) }
      end
      missing.map(&:name)
    end

    # An instance that the operator stopped gets its new jobs, and stays stopped.
    def update(instance, rendered, created:, start:, force:, recreate:, skip_drain:)
      vm = @lab.vm(instance['name'])
      return if vm.stopped? && !vm.up?

      recreate = !created && (recreate || instance.key?('next_number'))
      agent = BoshAgent.new(vm)
      migrate = vm.disk_size != instance['disk'] && !vm.disk_size.nil?
      is_requested = force || recreate || migrate
      return if !is_requested && agent.applied?(rendered) && @lab.packages_current?(vm) && agent.running?

      stopped = vm.stopped?
      stop_reason = (:recreate if recreate) || (migrate ? :migrate_disk : :update)
      unless created || stopped
        stop_instance(vm, reason: stop_reason, skip_drain: skip_drain,
                      new_packages: packages_of(rendered.keys) - packages_of(agent.jobs))
      end
      vm.migrate_disk(instance['disk']) if migrate
      vm = replace_vm(vm) if recreate || instance.key?('next_number')
      if instance.key?('dns_group')
        change_instances { |saved| saved.map { |i| i['name'] == vm.name ? i.except('dns_group') : i } }
      end
      @lab.update_packages(vm)
      BoshAgent.new(vm).apply(rendered)
      start_instance(vm, rendered: nil) if start && !stopped
    end

    def packages_of(jobs) = (jobs - [BoshDnsAddon::JOB]).flat_map { |job| job_templates(job).packages }.uniq

    def replace_vm(vm)
      vm.remove
      moved = vm.instance.except('next_number').merge('number' => vm.instance['next_number'] || vm.instance['number'])
      change_instances { |saved| saved.map { |i| i['name'] == vm.name ? moved : i } }
      @lab.vm(vm.name).tap(&:boot)
    end

    def forget(vm) = change_instances { |saved| saved.reject { |i| i['name'] == vm.name } }

    # Saves each step, so that the state is correct after a deploy that fails halfway.
    def change_instances(&change)
      @lab.change_instances { |saved| change.call(saved).tap { |changed| @lab.dns.publish(dns_records(changed)) } }
    end

    def dns_records(current)
      # BOSH DNS always has these records. The lab starts its server only once a deployment needs it.
      return [] unless @manifest.dns_addresses? || @manifest.aliases.any? || @lab.dns.running?

      current.flat_map do |instance|
        own_name = Dns.name_of(instance.merge('group' => instance['dns_group'] || instance['group']))
        [own_name, *@manifest.aliases[instance['group']]].map { |name| [name, Network.address(instance['number'])] }
      end
    end

    # Links carry the address that an instance will have after the deploy.
    def ip(instance) = Network.address(instance['next_number'] || instance['number'])
    def address(instance) = @manifest.dns_addresses? ? Dns.name_of(instance) : ip(instance)

    def each_vm(vms, parallel, &block)
      return vms.each(&block) unless parallel

      # Let every thread finish before raising the first error.
      threads = vms.map { |v| Thread.new { block.call(v) }.tap { |thread| thread.report_on_exception = false } }
      threads.each { |t| t.join rescue nil }
      threads.each(&:join)
    end

    def post_deploy(vms) = vms.map { |v| Thread.new { BoshAgent.new(v).run_script('post-deploy') } }.each(&:join)

    # Returns the job's manifest properties with the `--property job.name=value` overrides applied.
    def properties(job)
      merged = Marshal.load(Marshal.dump(job['properties'] || {}))
      # Parallel appliers deadlock on Debian's Galera.
      merged['applier_threads'] ||= 1 if job['name'] == 'mariadb' && !@lab.patched_galera?
      @state['properties'].each do |path, value|
        name, *parents, leaf = path.split('.')
        parents.reduce(merged) { |node, key| node[key] ||= {} }[leaf] = value if name == job['name']
      end
      merged
    end

    def spec(instance)
      instance.slice('deployment', 'index', 'bootstrap', 'id', 'az')
        .merge('name' => instance['group'], 'job' => { 'name' => instance['group'] },
               'address' => address(instance), 'ip' => ip(instance),
               'networks' => {}, 'persistent_disk' => instance['disk'] || @state['declared_disk'])
    end

    # Resolves the links that a job consumes. A link carries only the properties that its provider declares.
    def links(renderer)
      renderer.consumes.to_h { |name| [name, link(name)] }.compact
    end

    def link(name)
      @manifest.groups.each do |group|
        group['jobs'].each do |job|
          provider = job_templates(job['name'])
          declared = provider.provides[name] or next
          shared = provider.shared(declared, properties(job))
          members = in_update_order(group['name']).map do |i|
            i.slice('index', 'id', 'az', 'bootstrap').merge('name' => i['group'], 'address' => address(i),
                                                            'properties' => shared)
          end
          return { 'instances' => members, 'properties' => shared }
        end
      end
      nil
    end
  end
end
