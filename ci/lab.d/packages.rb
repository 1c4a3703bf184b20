# frozen_string_literal: true

require 'fileutils'
require_relative '../release.d/compile'
require_relative 'series'

module LabParts
  # What lies in /var/vcap/packages: our executables as Cargo built them, links onto what Debian has installed; or, where
  # LAB_COMPILED names them ("1" means all), this release's packages as `ci/compile` made them. Without LAB_COMPILED these are
  # those of SHIPPED that are compiled.
  class Packages
    MARIADB = %w[mariadb mariadb-install-db mariadb-backup mariabackup mbstream mariadb-upgrade mariadb-check my_print_defaults
                 resolveip mariadb-dump].freeze
    COMPILED = %w[galera-4 haproxy mariadb mariadb-11-8 mariadb-galera rsync socat].freeze
    # `ci/test` compiles these before any lab: Debian's are of other versions than the release has.
    SHIPPED = %w[galera-4 haproxy rsync socat].freeze
    # socat and rsync are found by PATH.
    DEBIAN = { 'galera-4' => { 'lib/libgalera_smm.so' => '/usr/lib/galera/libgalera_smm.so', 'bin/garbd' => '/usr/bin/garbd' },
               'haproxy' => { 'bin/haproxy' => '/usr/sbin/haproxy' } }.freeze

    # The one executable in this folder gets the names by which it is each program, as the package has them.
    def self.name_programs(dir)
      names = `#{File.join(dir, 'mariadb-galera')}`.split
      names.map { |name| File.join(dir, name) }.each { |link| File.symlink('mariadb-galera', link) unless File.symlink?(link) }
    end

    # Where this package lies, compiled from what is there now; nil if it does not.
    def self.built(name)
      package = Release::Package.new(name)
      compile = Release::Compile.new(package)
      compile.directory if [package, *package.dependencies].all? { |p| p.unmatched.empty? } && compile.compiled?
    end

    def self.compiled
      named = ENV.fetch('LAB_COMPILED') { return SHIPPED.select { |name| built(name) } }
      named == '1' ? COMPILED : named.split(',')
    end

    # A file of a package, from where a lab has it.
    def self.file(name, path) = compiled.include?(name) ? File.join(built(name), path) : DEBIAN.fetch(name).fetch(path)

    def initialize(dir) = @dir = dir

    def install
      compiled = self.class.compiled
      compiled.each { |name| link(compiled_package(name), File.join(@dir, name)) }
      debian.except(*compiled).each { |name, links| tree(name, links) }
      ours unless compiled.include?('mariadb-galera')
    end

    def names = Dir.children(@dir)

    private

    def ours
      built = File.join(Lab::RELEASE, 'target', ENV.fetch('LAB_PROFILE', 'release'), 'mariadb-galera')
      raise Failed, 'there is no executable: run `cargo build --release` first' unless File.executable?(built)
      bin = File.join(@dir, 'mariadb-galera', 'bin')
      FileUtils.mkdir_p(bin)
      # A running program cannot be written over, but its name can be given to another file.
      FileUtils.cp(built, "#{bin}/.new")
      File.rename("#{bin}/.new", "#{bin}/mariadb-galera")
      self.class.name_programs(bin)
    end

    def debian = DEBIAN.merge(Series::ALL.to_h { |series| [series.package, mariadb(series)] })

    def compiled_package(name)
      self.class.built(name) or raise Failed, "LAB_COMPILED: package #{name} is not compiled: run `ci/blobs #{name}` and `ci/compile #{name}`"
    rescue Release::Failed => e
      raise Failed, "LAB_COMPILED: #{e.message}"
    end

    def mariadb(series)
      usr, share = series.usr, File.join(series.usr, series.share)
      raise Failed, "MariaDB #{series.name} is not on this machine: run `ci/setup`" unless Dir.exist?(share)
      links = { series.share => share, 'lib/plugin' => "#{usr}/lib/mysql/plugin",
                'bin/mariadbd' => "#{usr}/sbin/mariadbd", 'sbin/mariadbd' => "#{usr}/sbin/mariadbd" }
      (MARIADB + Dir.glob('wsrep_sst_*', base: "#{usr}/bin")).each { |n| links["bin/#{n}"] = "#{usr}/bin/#{n}" }
      # Debian's own scripts look in a folder of share, a server built from source in share.
      Dir.children(share).each { |n| links["share/#{n}"] = "#{share}/#{n}" }
      links
    end

    def tree(name, links)
      links.each { |at, target| link(target, File.join(@dir, name, at)) if File.exist?(target) }
    end

    def link(target, at)
      FileUtils.mkdir_p(File.dirname(at))
      File.symlink(target, at) unless File.symlink?(at)
    end
  end
end
