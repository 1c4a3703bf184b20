# frozen_string_literal: true

require 'fileutils'
require 'open3'
require 'tmpdir'
require_relative 'package'

module Release
  # Runs a command in new mount and PID namespaces, so that its mounts and processes are cleaned up even if the caller
  # is interrupted. Returns whether the command succeeded.
  def self.unshare(*command, log:, environment: ENV.to_h)
    pid = Process.spawn(environment, 'unshare', '--mount', '--pid', '--fork', '--mount-proc', '--kill-child', *command,
                        in: '/dev/null', %i[out err] => [log, 'w'], unsetenv_others: true, chdir: '/')
    status = Process.wait2(pid).last
    status.success?
  ensure
    if pid && !status
      Process.kill('KILL', pid)
      Process.wait(pid)
    end
  end

  # Compiles a package the way bosh-agent does on a compilation VM: `bash -x packaging` in the compile directory, with
  # the declared dependencies in /var/vcap/packages. There is no network, because BOSH does not guarantee one.
  #
  # Results are cached outside the checkout, keyed by a hash of all inputs. ccache keeps the object files there too, so
  # that a changed patch recompiles only the files that it affects.
  class Compile
    CACHE = ENV.fetch('COMPILE_CACHE', '/var/tmp/mariadb-galera-compiled')

    attr_reader :package

    # `stemcell` is the root file system to compile in: the host's or a chroot.
    def initialize(package, cache: CACHE, stemcell: '/', progress: ->(line) { warn line })
      @package, @cache, @stemcell, @progress = package, cache, stemcell, progress
    end

    def key
      @key ||= begin
        Digest::SHA256.hexdigest([os_name, package.fingerprint, *dependencies.map(&:key)].join(' '))[0, 40]
      end
    end

    # The cache directory of the compiled package. It exists only after a successful compilation.
    def directory = File.join(@cache, package.name, key)
    def log = "#{directory}.log"
    def compiled? = Dir.exist?(directory)

    # Compiles the package and its dependencies unless they are cached. Returns the package's cache directory.
    def call
      raise Error, 'compiling requires root to create namespaces' unless Process.uid.zero?
      return directory if compiled?
      raise Error, "package #{package.name} is vendored: its sources are in another release" if package.vendored?

      package.verify_blobs
      compiled = dependencies.to_h { |d| [d.package.name, d.call] }
      FileUtils.mkdir_p(File.dirname(directory))
      File.open(File.join(File.dirname(directory), '.lock'), File::RDWR | File::CREAT) do |lock|
        # A concurrent run waits for the lock and then reuses the result.
        lock.flock(File::LOCK_EX)
        compile(compiled) unless compiled?
      end
      directory
    end

    private

    # Part of the cache key, because compiled packages are specific to an OS release, as they are to a BOSH stemcell.
    def os_name = File.read(File.join(@stemcell, 'etc/os-release'))[/^PRETTY_NAME="?([^"\n]+)/, 1]
    def compiler_cache = File.join(@cache, 'ccache')
    # On a VM, BOSH_INSTALL_TARGET is a symlink to this path under /var/vcap.
    def install_path = File.join('data/packages', package.name, package.fingerprint)

    def dependencies
      @dependencies ||= package.dependencies.map do |d|
        Compile.new(d, cache: @cache, stemcell: @stemcell, progress: @progress)
      end
    end

    def compile(compiled)
      @progress.call("compiling #{package.name} (#{package.fingerprint[0, 12]}); logging to #{log}")
      started = Process.clock_gettime(Process::CLOCK_MONOTONIC)
      Dir.mktmpdir("#{package.name}-", @cache) do |vcap|
        File.chmod(0o755, vcap)
        prepare(vcap, compiled)
        run(vcap, compiled)
        unless File.symlink?(File.join(vcap, 'packages', package.name))
          raise Error,
                "package #{package.name} replaced the BOSH_INSTALL_TARGET symlink: " \
                "BOSH archives only the symlink's original target"
        end
        File.rename(File.join(vcap, install_path), directory)
      end
      @progress.call(
        "compiled #{package.name} in #{(Process.clock_gettime(Process::CLOCK_MONOTONIC) - started).round} s"
      )
    end

    def prepare(vcap, compiled)
      target = File.join(vcap, 'data/compile', package.name)
      FileUtils.mkdir_p([target, File.join(vcap, install_path), File.join(vcap, 'packages'),
                         File.join(vcap, 'ccache'), compiler_cache,
                         *compiled.keys.map { |p| File.join(vcap, 'packages', p) }])
      File.symlink(File.join('/var/vcap', install_path), File.join(vcap, 'packages', package.name))
      package.files.each do |path, file|
        FileUtils.mkdir_p(File.dirname(File.join(target, path)))
        FileUtils.copy_entry(file, File.join(target, path))
      end
      FileUtils.cp(package.directory('packaging'), target)
    end

    def run(vcap, compiled)
      environment = { 'PATH' => '/usr/lib/ccache:/usr/sbin:/usr/bin:/sbin:/bin', 'LANG' => 'C',
                      'CCACHE_DIR' => '/var/vcap/ccache',
                      # Otherwise ccache skips the files that use a precompiled header.
                      'CCACHE_SLOPPINESS' => 'pch_defines,time_macros,include_file_ctime,include_file_mtime',
                      'BOSH_COMPILE_TARGET' => "/var/vcap/data/compile/#{package.name}",
                      'BOSH_INSTALL_TARGET' => "/var/vcap/packages/#{package.name}",
                      'BOSH_PACKAGE_NAME' => package.name, 'BOSH_PACKAGE_VERSION' => package.fingerprint }
      # nproc honors OMP_NUM_THREADS, so the variable limits the number of make jobs.
      environment.merge!(ENV.slice('OMP_NUM_THREADS'))
      command = ['--net', File.join(__dir__, 'compile.sh'), @stemcell, vcap, compiler_cache, *compiled.flatten]
      return if Release.unshare(*command, log: log, environment: environment)

      raise Error,
            "package #{package.name} failed to compile; last lines of #{log}:\n#{File.readlines(log).last(25).join}"
    end
  end
end
