# frozen_string_literal: true

require 'fileutils'
require_relative '../release.d/compile'
require_relative 'series'

class Lab
  # Populates a lab's /var/vcap/packages. It holds the executables that Cargo built, each PREFER_COMPILED package that
  # `ci/release compile` has cached, and symlinks to Debian's programs for the others.
  #
  # LAB_COMPILED names the packages to take from that cache instead ("1" means all).
  class Packages
    MARIADB = %w[mariadb mariadb-install-db mariadb-backup mariabackup mbstream mariadb-upgrade mariadb-check
                 my_print_defaults
                 resolveip mariadb-binlog mariadb-dump mariadb-tzinfo-to-sql].freeze
    SST_SCRIPT = 'src/sst/wsrep_sst_paused_backup'
    # Every package of the release except the Rust toolchain, which only compilation VMs use.
    COMPILED = Dir.children(File.expand_path('../../packages', __dir__)).grep_v(/\Arust-/).sort.freeze
    PREFER_COMPILED = ['galera-4', 'haproxy', 'socat', *Series::ALL.map(&:package)].freeze
    # socat is found by PATH.
    DEBIAN = { 'galera-4' => { 'lib/libgalera_smm.so' => '/usr/lib/galera/libgalera_smm.so',
                               'bin/garbd' => '/usr/bin/garbd' },
               'haproxy' => { 'bin/haproxy' => '/usr/sbin/haproxy' } }.freeze

    # Creates a symlink in `dir` for each program of the multi-call executable, as the BOSH package does. Run under its
    # own name, the executable lists its programs.
    def self.link_programs(dir)
      names = `#{File.join(dir, 'mariadb-galera')}`.split
      links = names.map { |name| File.join(dir, name) }
      links.each { |link| File.symlink('mariadb-galera', link) unless File.symlink?(link) }
    end

    # Returns the directory of the compiled package, or nil if it has not been compiled from the sources in `release`.
    def self.compiled_dir(name, release = Release::ROOT)
      compile = Release::Compile.new(Release::Package.new(name, release))
      compile.directory if compile.compiled?
    end

    def self.compiled
      named = ENV.fetch('LAB_COMPILED') { return PREFER_COMPILED.select { |name| compiled_dir(name) } }
      named == '1' ? COMPILED : named.split(',')
    end

    # The packages that have the release's patches.
    def self.servers = ['galera-4', Series.chosen.package]
    def self.patched? = (servers - compiled).empty?

    # Returns the host path of the file that a lab would use for `path` in the package `name`.
    def self.file(name, path)
      compiled.include?(name) ? File.join(compiled_dir(name), path) : DEBIAN.fetch(name).fetch(path)
    end

    # Returns the host path of the MariaDB program that a lab of this series would use.
    def self.program(series, name)
      dir = compiled.include?(series.package) ? compiled_dir(series.package) : series.usr
      Dir["#{dir}/{bin,sbin}/#{name}"].first or raise Error, "MariaDB #{series.name} has no #{name} in #{dir}"
    end

    attr_reader :compiled

    def initialize(dir, release, compiled = self.class.compiled) = (@dir, @release, @compiled = dir, release, compiled)

    # Raises Error unless the MariaDB `series` is available.
    def install(series)
      install_third_party(series)
      install_mariadb_galera unless compiled.include?('mariadb-galera')
      # Optional, because most chaos schedules do not build it.
      uses_cargo_backup = !compiled.include?('galera-backup') && File.executable?(cargo_output('galera-backup'))
      install_executable('galera-backup') if uses_cargo_backup
    end

    # Like `install`, without what Cargo builds.
    def install_third_party(series)
      compiled.each { |name| link(compiled_package(name), File.join(@dir, name)) }
      debian_packages.except(*compiled).each { |name, links| link_files(name, links) }
      unless names.include?(series.package)
        raise Error, "MariaDB #{series.name} is not installed: run `ci/setup demo mariadb-11.8`"
      end

      # A copy, because vcap may not be able to read the checkout.
      debian_servers = (Series::ALL.map(&:package) & names) - compiled
      debian_servers.each do |name|
        FileUtils.install(File.join(@release, SST_SCRIPT), File.join(@dir, name, 'bin'), mode: 0o755)
      end
    end

    def names = Dir.children(@dir)

    private

    def cargo_output(name) = File.join(@release, 'target', ENV.fetch('LAB_PROFILE', 'release'), name)

    # Does what packages/mariadb-galera/packaging does after compiling.
    def install_mariadb_galera
      bin = install_executable('mariadb-galera')
      guide = FileUtils.mkdir_p(File.expand_path('../share/guide', bin)).first
      FileUtils.cp_r(File.join(@release, 'src/guide/.'), guide)
      self.class.link_programs(bin)
      Lab.run!(File.join(bin, 'mariadb-galera'), 'manuals', File.join(bin, '..', 'share'))
    end

    # Installs Cargo's executable `name` as the package of the same name. Returns the package's bin directory.
    def install_executable(name)
      source = cargo_output(name)
      unless File.executable?(source)
        raise Error, "#{source} not found: run `cargo build --release --workspace`, or set LAB_PROFILE=debug"
      end

      bin = File.join(@dir, name, 'bin')
      FileUtils.mkdir_p(bin)
      replace_file(source, File.join(bin, name)) unless File.identical?(source, File.join(bin, name))
      bin
    end

    # Uses a rename, because a running executable cannot be overwritten. A hard link lets all labs share one copy in the
    # page cache. It is safe because Cargo replaces its output files instead of rewriting them.
    def replace_file(source, target)
      staged = "#{target}.new"
      FileUtils.rm_f(staged)
      begin
        File.link(source, staged)
      rescue Errno::EXDEV, Errno::EPERM
        FileUtils.cp(source, staged)
      end
      File.rename(staged, target)
    end

    def debian_packages
      DEBIAN.merge(Series::ALL.select(&:installed?).to_h { |series| [series.package, mariadb_links(series)] })
    end

    def compiled_package(name)
      self.class.compiled_dir(name, @release) or
        raise Error,
              "LAB_COMPILED: package #{name} is not compiled: " \
              "run `ci/release blobs #{name}` and `ci/release compile #{name}`"
    rescue Release::Error => e
      raise Error, "LAB_COMPILED: #{e.message}"
    end

    def mariadb_links(series)
      usr, share = series.usr, File.join(series.usr, series.share)
      links = { series.share => share, 'lib/plugin' => "#{usr}/lib/mysql/plugin",
                'bin/mariadbd' => "#{usr}/sbin/mariadbd", 'sbin/mariadbd' => "#{usr}/sbin/mariadbd" }
      (MARIADB + Dir.glob('wsrep_sst_*', base: "#{usr}/bin")).each { |n| links["bin/#{n}"] = "#{usr}/bin/#{n}" }
      # Where Debian's mariadb-install-db looks for plugins.
      links['lib/mysql/plugin'] = links['lib/plugin']
      # The SST scripts run awk for every option that they read, and gawk takes three times as long to start.
      links['bin/awk'] = '/usr/bin/mawk'
      # Debian's scripts expect these files in a subdirectory of share/; a server built from source expects them in
      # share/.
      Dir.children(share).each { |n| links["share/#{n}"] = "#{share}/#{n}" }
      links
    end

    def link_files(name, links)
      links.each { |at, target| link(target, File.join(@dir, name, at)) if File.exist?(target) }
    end

    def link(target, at)
      FileUtils.mkdir_p(File.dirname(at))
      File.symlink(target, at) unless File.symlink?(at)
    end
  end
end
