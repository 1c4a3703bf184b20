# frozen_string_literal: true

require 'tmpdir'
require_relative '../release.d/apt'
require_relative 'command'

class Lab
  # A MariaDB release series: its BOSH package, the ops files that select it, and the location of Debian's build.
  Series = Struct.new(:name, :package, :ops, :usr, :share)

  # 10.11 is installed on the host. 11.8 comes from Debian 13 and needs a newer glibc, so it is unpacked into a separate
  # directory together with its libraries.
  class Series
    UNPACKED = ENV.fetch('LAB_UNPACKED', '/var/tmp/mariadb-galera-debian-13')
    ALL = [new('10.11', 'mariadb', [], '/usr', 'share/mysql'),
           new('11.8', 'mariadb-11-8', [File.expand_path('../../templates/ops/mariadb-11.8.yml', __dir__)],
               "#{UNPACKED}/usr", 'share/mariadb')].freeze

    def self.named(name)
      found = ALL.find { |series| series.name == name }
      found or raise Error, "unknown MariaDB series #{name}; expected one of #{ALL.map(&:name).join(', ')}"
    end

    def self.chosen = named(ENV.fetch('LAB_SERIES', ALL.first.name))

    # Path of a MariaDB program inside a VM.
    def program(name) = "/var/vcap/packages/#{package}/bin/#{name}"

    def installed? = Dir.exist?(File.join(usr, share))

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
      apt.call(*%w[apt-get install --yes --download-only --no-install-recommends mariadb-server-core mariadb-backup
                   libpcre2-posix3])
      # Skip the dependencies of these two: their scripts use the host's Perl and tools.
      apt.call(*%w[apt-get download mariadb-server mariadb-client], chdir: apt.archives)
      Dir[File.join(apt.archives, '*.deb')]
    end

    # Points the executables at the unpacked loader and libraries. A wrapper would change the process name, and
    # LD_LIBRARY_PATH would leak into host programs that the server starts. RPATH (unlike RUNPATH) also applies to
    # libraries loaded later, such as Galera.
    def self.relocate(root)
      loader = File.join(UNPACKED, Dir.glob('usr/lib/*/ld-linux*', base: root).first)
      is_elf = ->(file) { File.lstat(file).file? && File.binread(file, 4) == "\x7FELF".b }
      programs = Dir[File.join(root, 'usr/{bin,sbin}/*')].select(&is_elf)
      system('patchelf', '--set-interpreter', loader, *programs, exception: true)
      system('patchelf', '--force-rpath', '--set-rpath', File.dirname(loader), *programs, exception: true)
    end
    private_class_method :download, :relocate
  end
end
