# frozen_string_literal: true

require 'fileutils'
require 'tmpdir'
require_relative '../release.d/apt'
require_relative 'command'

class Lab
  # The servers that the migration guides are tested against. Each is installed under ROOT, with its programs in bin/.
  module SourceServers
    ROOT = ENV.fetch('LAB_SOURCE_SERVERS', '/var/tmp/mariadb-galera-sources')
    # pxc-release has Percona's builds of both series.
    MYSQL = { 'mysql-8.0' => '8.0.33', 'mysql-8.4' => '8.4.2' }.freeze
    # cf-mysql-release has MariaDB 10.1. This is the oldest series on Debian's regular mirrors.
    MARIADB = 'mariadb-10.5'

    def self.prefix(name) = File.join(ROOT, name)

    def self.install
      FileUtils.mkdir_p(ROOT)
      MYSQL.each do |name, version|
        install_mysql(prefix(name), version) unless File.exist?("#{prefix(name)}/bin/mysqld")
      end
      unpack_mariadb(prefix(MARIADB)) unless Dir.exist?(prefix(MARIADB))
    end

    def self.install_mysql(prefix, version)
      Lab.run!(*%W[micromamba create --yes --quiet --prefix #{prefix} --override-channels --channel conda-forge
                   mysql-server=#{version} mysql-client=#{version}])
    rescue Errno::ENOENT
      raise Error, 'micromamba not found. It installs MySQL 8 from conda-forge. Install micromamba and run this again.'
    end

    # Unpacks Debian 11's packages, with the libraries that Debian 12 no longer has.
    def self.unpack_mariadb(prefix)
      Dir.mktmpdir('unpacking-', ROOT) do |dir|
        apt = Release::Apt.new(dir)
        apt.update('deb', %w[bullseye])
        packages = %w[server server-core client client-core].map { |part| "mariadb-#{part}-10.5/bullseye" }
        apt.call('apt-get', 'download', *packages, 'libssl1.1', chdir: apt.archives)
        Dir[File.join(apt.archives, '*.deb')].each { |file| Lab.run!('dpkg-deb', '--extract', file, dir) }
        usr = File.join(dir, 'usr')
        FileUtils.mv(Dir["#{usr}/sbin/*"], "#{usr}/bin")
        libraries = File.join(prefix, File.dirname(Dir.glob('lib/*/libssl.so.1.1', base: usr).first))
        programs = %w[mariadbd mariadb mariadb-dump my_print_defaults].map { |name| "#{usr}/bin/#{name}" }
        Lab.run!('patchelf', '--force-rpath', '--set-rpath', libraries, *programs)
        File.rename(usr, prefix)
      end
    end
    private_class_method :install_mysql, :unpack_mariadb
  end
end
