# frozen_string_literal: true

require 'fileutils'
require 'open3'
require 'tmpdir'
require_relative 'package'

module Release
  # Runs a command whose mounts and processes end with it, also where the caller is interrupted. Tells whether it succeeded.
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

  # Compiles a package as bosh-agent does on a compilation VM: `bash -x packaging` in the compile directory, the
  # declared dependencies in /var/vcap/packages, and, which BOSH does not promise otherwise, no network.
  #
  # A result is kept outside the checkout under a key of everything it was made from, so the next run finds it.
  class Compile
    CACHE = ENV.fetch('COMPILE_CACHE', '/var/tmp/mariadb-galera-compiled')

    attr_reader :package

    # `stemcell` is the root of the system that compiles: this machine's, or a chroot.
    def initialize(package, cache: CACHE, stemcell: '/', progress: ->(line) { warn line })
      @package, @cache, @stemcell, @progress = package, cache, stemcell, progress
    end

    def key
      @key ||= begin
        Digest::SHA256.hexdigest([system_name, package.fingerprint, *dependencies.map(&:key)].join(' '))[0, 40]
      end
    end

    # Where the compiled package lies, once it does.
    def directory = File.join(@cache, package.name, key)
    def log = "#{directory}.log"
    def compiled? = Dir.exist?(directory)

    # Compiles what is not there yet, dependencies first. Returns the directory.
    def call
      raise Failed, 'compiling needs root, for namespaces of its own' unless Process.uid.zero?
      return directory if compiled?
      raise Failed, "package #{package.name} is vendored: what it is made from is in another release" if package.vendored?
      compiled = dependencies.to_h { |d| [d.package.name, d.call] }
      FileUtils.mkdir_p(File.dirname(directory))
      File.open(File.join(File.dirname(directory), '.lock'), File::RDWR | File::CREAT) do |lock|
        # Two who want the same wait for one.
        lock.flock(File::LOCK_EX)
        compile(compiled) unless compiled?
      end
      directory
    end

    private

    # What a compiler of another release of the system makes is another package, as it is for BOSH's stemcells.
    def system_name = File.read(File.join(@stemcell, 'etc/os-release'))[/^PRETTY_NAME="?([^"\n]+)/, 1]
    # On a VM, BOSH_INSTALL_TARGET is a link to this place below /var/vcap.
    def installed = File.join('data/packages', package.name, package.fingerprint)
    def dependencies = @dependencies ||= package.dependencies.map { |d| Compile.new(d, cache: @cache, stemcell: @stemcell, progress: @progress) }

    def compile(compiled)
      @progress.call("compiling #{package.name} (#{package.fingerprint[0, 12]}); its output goes to #{log}")
      began = Process.clock_gettime(Process::CLOCK_MONOTONIC)
      Dir.mktmpdir("#{package.name}-", @cache) do |vcap|
        File.chmod(0o755, vcap)
        prepare(vcap, compiled)
        run(vcap, compiled)
        unless File.symlink?(File.join(vcap, 'packages', package.name))
          raise Failed, "package #{package.name} replaced the link BOSH_INSTALL_TARGET: BOSH packs only where that link led"
        end
        File.rename(File.join(vcap, installed), directory)
      end
      @progress.call("compiled #{package.name} in #{(Process.clock_gettime(Process::CLOCK_MONOTONIC) - began).round} s")
    end

    def prepare(vcap, compiled)
      target = File.join(vcap, 'data/compile', package.name)
      FileUtils.mkdir_p([target, File.join(vcap, installed), File.join(vcap, 'packages'), *compiled.keys.map { |p| File.join(vcap, 'packages', p) }])
      File.symlink(File.join('/var/vcap', installed), File.join(vcap, 'packages', package.name))
      package.files.each do |path, file|
        FileUtils.mkdir_p(File.dirname(File.join(target, path)))
        FileUtils.copy_entry(file, File.join(target, path))
      end
      FileUtils.cp(package.directory('packaging'), target)
    end

    def run(vcap, compiled)
      environment = { 'PATH' => '/usr/sbin:/usr/bin:/sbin:/bin', 'LANG' => 'C',
                      'BOSH_COMPILE_TARGET' => "/var/vcap/data/compile/#{package.name}",
                      'BOSH_INSTALL_TARGET' => "/var/vcap/packages/#{package.name}",
                      'BOSH_PACKAGE_NAME' => package.name, 'BOSH_PACKAGE_VERSION' => package.fingerprint }
      # nproc obeys it, so it bounds the jobs of make.
      environment.merge!(ENV.slice('OMP_NUM_THREADS'))
      command = ['--net', File.join(__dir__, 'compile.sh'), @stemcell, vcap, *compiled.flatten]
      return if Release.unshare(*command, log: log, environment: environment)
      raise Failed, "package #{package.name} does not compile; the end of #{log}:\n#{File.readlines(log).last(25).join}"
    end
  end
end
