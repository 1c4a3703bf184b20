# frozen_string_literal: true

require 'tmpdir'
require_relative '../release.d/apt'

module LabParts
  # A series of MariaDB in the lab: the package that has it, the ops files that choose it, and where Debian's build of it lies.
  Series = Struct.new(:name, :package, :ops, :usr, :share)

  # 10.11 is installed. 11.8 is Debian 13's, and needs a later C library: it is unpacked beside the system, with its libraries.
  class Series
    UNPACKED = ENV.fetch('LAB_UNPACKED', '/var/tmp/mariadb-galera-debian-13')
    ALL = [new('10.11', 'mariadb', [], '/usr', 'share/mysql'),
           new('11.8', 'mariadb-11-8', [File.expand_path('../../templates/ops/mariadb-11.8.yml', __dir__)], "#{UNPACKED}/usr", 'share/mariadb')].freeze

    def self.named(name) = ALL.find { |series| series.name == name } || raise(Failed, "no series #{name}; there are #{ALL.map(&:name).join(', ')}")
    def self.chosen = named(ENV.fetch('LAB_SERIES', ALL.first.name))

    # On a VM.
    def program(name) = "/var/vcap/packages/#{package}/bin/#{name}"

    def self.unpack
      return if Dir.exist?(UNPACKED)
      Dir.mktmpdir('unpacking-', File.dirname(UNPACKED)) do |dir|
        root = File.join(dir, 'root')
        download(Release::Apt.new(dir)).each { |file| system('dpkg-deb', '--extract', file, root, exception: true) }
        relocate(root)
        File.rename(root, UNPACKED) unless Dir.exist?(UNPACKED)
      end
    end

    def self.download(apt)
      apt.update('deb', %w[trixie])
      apt.call(*%w[apt-get install --yes --download-only --no-install-recommends mariadb-server-core mariadb-backup libpcre2-posix3])
      # Without what they depend on: Perl and the tools of their scripts are this machine's.
      apt.call(*%w[apt-get download mariadb-server mariadb-client], chdir: apt.archives)
      Dir[File.join(apt.archives, '*.deb')]
    end

    # No wrapper and no LD_LIBRARY_PATH: a server is known by the name of its process, and starts programs of this machine.
    # An RPATH also counts for what is loaded later, as Galera is.
    def self.relocate(root)
      loader = File.join(UNPACKED, Dir.glob('usr/lib/*/ld-linux*', base: root).first)
      programs = Dir[File.join(root, 'usr/{bin,sbin}/*')].select { |file| File.lstat(file).file? && File.binread(file, 4) == "\x7FELF".b }
      system('patchelf', '--set-interpreter', loader, *programs, exception: true)
      system('patchelf', '--force-rpath', '--set-rpath', File.dirname(loader), *programs, exception: true)
    end
    private_class_method :download, :relocate
  end
end
