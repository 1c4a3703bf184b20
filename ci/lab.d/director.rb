# frozen_string_literal: true

require_relative 'job_templates'
require_relative 'manifest'
require_relative 'bosh_agent'

class Lab
  # Simulates the BOSH director: renders job templates and drives the agents through the documented job lifecycle.
  class Director
    # The BOSH_*_NEXT_STATE variables that pre-stop receives, by the reason for the stop.
    NEXT_STATE_ENV = { keep: %w[keep keep keep], recreate: %w[delete keep keep], scale_in: %w[delete delete keep], delete: %w[delete delete delete] }
           .transform_values { |states| %w[VM INSTANCE DEPLOYMENT].map { |n| "BOSH_#{n}_NEXT_STATE" }.zip(states).to_h }.freeze

    def initialize(lab, state)
      @lab, @state = lab, state
      file = state['manifest'] || File.join(Lab::RELEASE, 'templates', 'deployment.yml')
      @manifest = Manifest.new(file, ops: state['ops'] + lab.series.ops, variables_file: File.join(lab.dir, 'variables.yml'))
    end

    # The manifest's instances. Existing instances keep their ID and address.
    def instances = @instances ||= expected_instances

    # Creates all new VMs first, then updates the instances one by one, starting with the bootstrap instance.
    def deploy(start:, force:, first:)
      vms = @lab.vms[...first]
      created = vms.reject(&:up?)
      created.map { |v| Thread.new { v.boot } }.each(&:join)
      vms.each do |vm|
        rendered = render(vm.instance)
        agent = BoshAgent.new(vm)
        next if !force && agent.applied?(rendered) && agent.running?
        stop_instance(vm) unless created.include?(vm)
        agent.apply(rendered)
        start_instance(vm, rendered: nil) if start
      end
      post_deploy(vms) if start && !first
    end

    # `await: false` skips the hooks that wait for the cluster: post-start and post-deploy.
    def start(vms, parallel: false, await: true, **)
      each_vm(vms, parallel) do |vm|
        was_off = !vm.up?
        vm.boot
        start_instance(vm, rendered: was_off ? render(vm.instance) : nil, await: await)
      end
      post_deploy(vms) if await
    end

    # `hard: true` deletes the VMs and keeps their persistent disks.
    def stop(vms, parallel: false, skip_drain: false, hard: false)
      each_vm(vms, parallel) do |vm|
        stop_instance(vm, skip_drain: skip_drain, reason: hard ? :recreate : :keep)
        vm.remove if hard
      end
    end

    # Drains and deletes instances in parallel, as BOSH does on scale-in and on `delete-deployment`.
    def delete_instances(vms, reason:)
      each_vm(vms, true) do |vm|
        stop_instance(vm, reason: reason) if vm.up?
        vm.remove
        vm.remove_disk
      end
    end

    # BOSH's start sequence: apply, pre-start, monit start, wait until running, post-start.
    def start_instance(vm, rendered: render(vm.instance), await: true)
      agent = BoshAgent.new(vm)
      agent.apply(rendered) if rendered
      agent.run_script('pre-start')
      agent.start
      agent.wait_running
      agent.run_script('post-start') if await
    end

    # BOSH's stop sequence: pre-stop (while still monitored), drain, monit stop, post-stop.
    def stop_instance(vm, skip_drain: false, reason: :keep)
      agent = BoshAgent.new(vm)
      unless skip_drain
        agent.run_script('pre-stop', env: NEXT_STATE_ENV.fetch(reason))
        agent.drain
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
      group.fetch('jobs').to_h do |job|
        renderer = job_templates(job.fetch('name'))
        context = { properties: properties(job), links: links(renderer), spec: spec(instance) }
        files = renderer.destinations.to_h { |file| [file, renderer.render(file, **context)] }
        [job['name'], files]
      end
    rescue StandardError => e
      raise Error, "cannot render templates for #{instance['name']}: #{e.message}"
    end

    private

    # Cached, because resolving each link consults the spec of every job.
    def job_templates(name) = (@job_templates ||= {})[name] ||= JobTemplates::Job.new(RELEASE, name)

    # `--nodes` sets the size of the group that runs mariadb. Other groups keep the size in the manifest.
    def expected_instances
      taken = @state['instances'].map { |i| i['number'] }
      @manifest.groups.flat_map do |group|
        Array.new(member_group?(group) && @state['nodes'] || group.fetch('instances')) do |index|
          existing_instance(group, index) || new_instance(group, index, (0..).find { |n| !taken.include?(n) }).tap { |i| taken << i['number'] }
        end
      end
    end

    def member_group?(group) = jobs_of(group).include?('mariadb')

    def existing_instance(group, index)
      @state['instances'].find { |i| i['name'] == "#{group['name']}/#{index}" }&.merge('jobs' => jobs_of(group))
    end

    def jobs_of(group) = group['jobs'].map { |j| j['name'] }

    def new_instance(group, index, number)
      azs = group['azs'] || ['z1']
      { 'name' => "#{group['name']}/#{index}", 'group' => group['name'], 'index' => index, 'id' => SecureRandom.uuid, 'number' => number,
        'az' => azs[index % azs.size], 'address' => "#{Network::PREFIX}#{Network::FIRST + number}", 'bootstrap' => index.zero?,
        'jobs' => jobs_of(group), 'deployment' => @manifest.deployment, 'disk' => (@state['disk'] if member_group?(group)) }
    end

    def each_vm(vms, parallel, &block)
      return vms.each(&block) unless parallel
      # Let every thread finish before raising the first error.
      threads = vms.map { |v| Thread.new { block.call(v) } }
      threads.each { |t| t.join rescue nil }
      threads.each(&:join)
    end

    def post_deploy(vms) = vms.map { |v| Thread.new { BoshAgent.new(v).run_script('post-deploy') } }.each(&:join)

    # Returns the job's manifest properties with the `--property job.name=value` overrides applied.
    def properties(job)
      merged = Marshal.load(Marshal.dump(job['properties'] || {}))
      @state['properties'].each do |path, value|
        name, *parents, leaf = path.split('.')
        parents.reduce(merged) { |node, key| node[key] ||= {} }[leaf] = value if name == job['name']
      end
      merged
    end

    def spec(instance)
      instance.slice('deployment', 'index', 'bootstrap', 'id', 'az', 'address')
              .merge('name' => instance['group'], 'job' => { 'name' => instance['group'] }, 'ip' => instance['address'], 'networks' => {}, 'persistent_disk' => 1024)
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
          # Same order as the director.
          members = instances.select { |i| i['group'] == group['name'] }.sort_by { |i| [i['bootstrap'] ? 0 : 1, i['az'], i['index']] }
          shared = provider.shared(declared, properties(job))
          return { 'instances' => members.map { |i| i.slice('index', 'id', 'az', 'address', 'bootstrap').merge('name' => i['group'], 'properties' => shared) }, 'properties' => shared }
        end
      end
      nil
    end
  end
end
