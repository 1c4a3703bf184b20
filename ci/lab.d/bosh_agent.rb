# frozen_string_literal: true

require 'digest'
require 'etc'
require_relative 'vm'

class Lab
  # Simulates bosh-agent on one VM: installs jobs, runs lifecycle hooks and controls monit.
  #
  # The lab uses Debian's monit 5.33, while stemcells have 5.2.5. `stop` and `write_quiet_wrapper` compensate for the
  # differences.
  class BoshAgent
    MONIT = ['monit', '-c', '/var/vcap/monit/monitrc'].freeze
    QUIET_WRAPPER = '/var/vcap/monit/quiet'
    # BOSH puts no timeout on hooks and errands. This one only keeps a test from hanging forever.
    SCRIPT_TIMEOUT = 1800
    # Hooks and errands inherit the agent's TMPDIR, in which only root can write.
    SCRIPT_ENV = { 'PATH' => Vm::PATH, 'TMPDIR' => '/var/vcap/data/tmp' }.freeze

    def initialize(vm) = @vm = vm

    # Installs rendered jobs in data/jobs/NAME/HASH and links them into jobs/. monit has no job files until `start`.
    def apply(rendered)
      gid = Etc.getgrnam('vcap').gid
      current = rendered.map do |job, files|
        hash = digest(files)
        target = @vm.vcap('data', 'jobs', job, hash)
        install(target, files, gid) unless Dir.exist?(target)
        File.unlink(@vm.vcap('jobs', job)) if File.symlink?(@vm.vcap('jobs', job))
        File.symlink("/var/vcap/data/jobs/#{job}/#{hash}", @vm.vcap('jobs', job))
        %w[sys/log sys/run].each { |d| make_job_dir("/var/vcap/#{d}/#{job}", gid) }
        job
      end
      Dir.children(@vm.vcap('jobs')).reject { |j| current.include?(j) }.each { |j| File.unlink(@vm.vcap('jobs', j)) }
      FileUtils.rm_f(Dir[@vm.vcap('monit', 'job', '*')])
      File.write(@vm.vcap('applied'), digest(rendered))
      restart_monit
    end

    def applied?(rendered) = File.exist?(@vm.vcap('applied')) && File.read(@vm.vcap('applied')) == digest(rendered)
    def jobs = Dir.children(@vm.vcap('jobs')).sort

    # Runs one hook of all jobs in parallel and waits for all of them.
    def run_script(kind, env: {})
      threads = jobs.select { |job| script?(job, kind) }.map { |job| [job, Thread.new { run_hook(job, kind, env) }] }
      results = threads.map { |job, thread| [job, thread.value] }
      failed = results.reject { |_, r| r.ok? }
      return if failed.empty?

      output = "#{failed.map(&:last).join}#{recent_log_errors}"
      raise TaskError.new(scripts_failed(kind, failed.map(&:first), results.size), output)
    end

    # Unmonitors all services, then runs the drain scripts in parallel. As in BOSH, stdout must be exactly one integer,
    # and the exit status is then ignored. A negative integer means "wait that many seconds and call me again".
    # `job_change` is "job_changed" for an update or restart on the same VM, and "job_shutdown" otherwise.
    # `new_packages` are those that such an update installs.
    def drain(job_change = 'job_shutdown', new_packages = [], resize: false)
      arguments = [job_change, 'hash_unchanged', *new_packages]
      unmonitor
      draining = jobs.select { |j| script?(j, 'drain') }
      threads = draining.map do |job|
        Thread.new { drain_job(job, arguments, draining.size, resize) }.tap { |it| it.report_on_exception = false }
      end
      threads.map(&:value).join
    end

    def unmonitor = services.each { |s| monit('unmonitor', s) }

    # Writes the monit files, restarts monit and starts every service, as bosh-agent does. A start program can therefore
    # run twice: from monit's first cycle and from the explicit start.
    def start
      write_quiet_wrapper
      jobs.each_with_index do |job, at|
        text = File.read(@vm.vcap('data', 'jobs', job, File.basename(File.readlink(@vm.vcap('jobs', job))), 'monit'))
        text = text.gsub(/^(\s*(?:start|stop) program )"/, %(\\1"#{QUIET_WRAPPER} ))
        File.write(@vm.vcap('monit', 'job', format('%04d_%s.monitrc', at, job)), text) unless text.strip.empty?
      end
      restart_monit
      services.each { |s| monit('start', s) }
    end

    def wait_running(limit: 180)
      Lab.wait("#{@vm.name}: all processes to be running", limit, pause: 0.2) { running? }
    rescue Error => e
      raise e.exception("#{e.message} (#{process_states})")
    end

    def running? = process_states.values == ['running'] * services.size

    # Runs `monit stop` and then each stop program directly, because monit 5.33 skips it for an unmonitored service.
    def stop
      names = services
      names.each { |s| monit('stop', s) }
      threads = names.map { |service| [service, Thread.new { @vm.exec(stop_program(service), limit: 300) }] }
      results = threads.map { |service, thread| [service, thread.value] }
      failures = results.filter_map { |service, result| "#{service} (#{result.to_s.strip})" unless result.ok? }
      raise Error, "#{@vm.name}: failed to stop #{failures.join(', ')}" if failures.any?
    end

    def monit(*arguments, limit: 30) = @vm.exec(*MONIT, *arguments, limit: limit)

    # Maps each service to its state in bosh-agent's terms, such as "running" or "not monitored".
    def process_states
      monit('-B', 'summary').out.lines.filter_map do |line|
        name, *state, kind = line.split(/\s{2,}/).map(&:strip).reject(&:empty?)
        [name, state.join(' ') == 'OK' ? 'running' : state.join(' ').downcase] if kind == 'Process'
      end.to_h
    end

    def services = monit_files.flat_map { |text| text.scan(/^check process (\S+)/).flatten }

    def errand(job, *arguments)
      @vm.exec("/var/vcap/jobs/#{job}/bin/run", *arguments, env: SCRIPT_ENV, limit: SCRIPT_TIMEOUT)
    end

    def script?(job, kind) = File.file?(@vm.path("#{File.readlink(@vm.vcap('jobs', job))}/bin/#{kind}"))

    private

    def monit_files = Dir[@vm.vcap('monit', 'job', '*.monitrc')].map { |file| File.read(file) }

    def scripts_failed(kind, failed, total)
      "#{@vm.name}: #{failed.size} of #{total} #{kind} scripts failed. Failed Jobs: #{failed.join(', ')}."
    end

    def make_job_dir(inside, gid)
      dir = @vm.path(inside)
      FileUtils.mkdir_p(dir)
      File.chown(0, gid, dir)
      File.chmod(0o770, dir)
    end

    # Returns the last warnings and errors in this VM's logs. On CI, the error message is all that remains of a failed
    # lab.
    def recent_log_errors
      Dir[@vm.vcap('sys', 'log', '*', '*.log')].sort.filter_map do |file|
        problems = File.foreach(file, encoding: 'BINARY').grep(/\b(WARN|ERROR)\b/n)
        lines = problems.last(12).map { |line| "  #{line.scrub('?')[0, 300].chomp}\n" }
        "#{@vm.name} #{File.basename(file)}:\n#{lines.join}" if lines.any?
      end.join
    end

    def run_hook(job, kind, env)
      result = @vm.exec("/var/vcap/jobs/#{job}/bin/#{kind}", env: SCRIPT_ENV.merge(env), limit: SCRIPT_TIMEOUT)
      { 'stdout' => result.out, 'stderr' => result.err }.each do |stream, text|
        File.open(@vm.vcap('sys', 'log', job, "#{kind}.#{stream}.log"), 'a', 0o640) { |f| f.write(text) }
      end
      result
    end

    def drain_job(job, arguments, total, resize)
      env = { 'BOSH_JOB_STATE' => '{"persistent_disk":1024}',
              'BOSH_JOB_NEXT_STATE' => JSON.dump(persistent_disk: resize ? 2048 : 1024) }
      loop do
        result = @vm.exec("/var/vcap/jobs/#{job}/bin/drain", *arguments, env: SCRIPT_ENV.merge(env),
                          limit: SCRIPT_TIMEOUT)
        unless result.out.strip.match?(/\A[+-]?\d+\z/)
          reason = "stdout is not one integer: #{result.out.strip.inspect} (exit #{result.status})\n#{result.err}"
          raise TaskError.new(scripts_failed('drain', [job], total), reason)
        end
        seconds = result.out.to_i
        sleep seconds.abs
        return result.out unless seconds.negative?

        arguments, env = %w[job_check_status hash_unchanged], env.slice('BOSH_JOB_STATE')
      end
    end

    def stop_program(service)
      text = monit_files.find { |it| it.match?(/^check process #{service}$/) }
      text[/stop program "#{QUIET_WRAPPER} ([^"]+)"/, 1]
    end

    # monit 5.2.5 connects its programs to /dev/null, whereas 5.33 captures their output.
    def write_quiet_wrapper
      File.write(@vm.vcap('monit', 'quiet'), "#!/bin/sh\nexec \"$@\" </dev/null >/dev/null 2>&1\n")
      File.chmod(0o755, @vm.vcap('monit', 'quiet'))
    end

    def restart_monit
      File.write(@vm.vcap('monit', 'monitrc'), monitrc, perm: 0o600)
      File.chmod(0o600, @vm.vcap('monit', 'monitrc'))
      @vm.exec('pkill', '-KILL', '-x', 'monit') if @vm.command_lines('monit').any?
      Lab.wait("#{@vm.name}: the old monit to exit", 5) { @vm.command_lines('monit').empty? }
      # Same priority as on a stemcell.
      started = @vm.exec('nice', '-n', '-10', *MONIT, env: { 'PATH' => Vm::PATH })
      raise Error, "#{@vm.name}: monit failed to start: #{started}" unless started.ok?

      Lab.wait("#{@vm.name}: monit to answer", 10) { monit('-B', 'summary').ok? }
    end

    # Stemcells use `set daemon 10`. A shorter cycle speeds up the tests.
    def monitrc
      <<~MONITRC
        set daemon #{ENV.fetch('LAB_MONIT_CYCLE', '2')}
        set log /var/vcap/monit/monit.log
        set pidfile /var/vcap/monit/monit.pid
        set idfile /var/vcap/monit/monit.id
        set statefile /var/vcap/monit/monit.state
        set httpd port 2822 and use address 127.0.0.1
          allow localhost
        include /var/vcap/monit/job/*.monitrc
      MONITRC
    end

    def install(target, files, gid)
      files.each do |path, text|
        file = File.join(target, path)
        FileUtils.mkdir_p(File.dirname(file))
        File.write(file, text)
        File.chmod(path.start_with?('bin/') ? 0o750 : 0o640, file)
        File.chown(0, gid, file)
      end
      Dir[target, File.join(target, '**/')].each do |directory|
        File.chmod(0o750, directory)
        File.chown(0, gid, directory)
      end
      [@vm.vcap('data', 'jobs'), File.dirname(target)].each { |d| File.chmod(0o755, d) }
    end

    def digest(tree) = Digest::SHA256.hexdigest(JSON.dump(tree))[0, 16]
  end
end
