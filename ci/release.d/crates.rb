# frozen_string_literal: true

require 'rubygems/package'
require 'tmpdir'
require_relative 'blobs'

module Release
  # Packs the crates in Cargo.lock into one tar archive. The registry's .crate files are stored unmodified, so the
  # archive is reproducible across machines and across Cargo and tar versions.
  module Crates
    BLOB = 'mariadb-galera/crates.tar'
    Crate = Struct.new(:name, :version, :checksum) do
      def file = "#{name}-#{version}.crate"
    end

    module_function

    def locked(root = ROOT)
      File.read(File.join(root, 'src', 'Cargo.lock')).split('[[package]]').drop(1).filter_map do |text|
        value = ->(key) { text[/^#{key} = "([^"]+)"/, 1] }
        next unless value['source']

        name, source = value['name'], value['source']
        unless source.include?('crates.io')
          raise Error, "#{name} in Cargo.lock is from #{source}: only crates.io is supported"
        end

        Crate.new(name, value['version'], value['checksum'])
      end.sort_by(&:file)
    end

    # Fetches missing crates, verifies each checksum against Cargo.lock, and writes the archive to `target`.
    def pack(target, root = ROOT)
      unless system('cargo', 'fetch', '--locked', '--quiet', chdir: root)
        raise Error, 'cargo could not fetch the crates of Cargo.lock'
      end

      Dir.mktmpdir do |dir|
        Dir.mkdir(File.join(dir, 'crates'))
        locked(root).each { |crate| File.binwrite(File.join(dir, 'crates', crate.file), read_verified(crate)) }
        # Normalize timestamps, owners, modes and entry order.
        tar = %w[tar --format=ustar --sort=name --mtime=@0 --owner=root:0 --group=root:0 --mode=u=rwX,go=rX --create]
        raise Error, "could not write #{target}" unless system(*tar, '--file', target, '--directory', dir, 'crates')
      end
    end

    def read_verified(crate)
      file = Dir.glob(File.join(ENV.fetch('CARGO_HOME', File.expand_path('~/.cargo')), 'registry/cache/*',
                                crate.file)).first
      raise Error, "#{crate.file} is not in Cargo's cache after `cargo fetch`: check CARGO_HOME" unless file

      bytes = File.binread(file)
      unless Digest::SHA256.hexdigest(bytes) == crate.checksum
        raise Error, "#{file} does not match the checksum in Cargo.lock (#{crate.checksum})"
      end

      bytes
    end

    # Returns the SHA-256 of each file in the archive, by file name.
    def checksums(archive)
      File.open(archive, 'rb') do |io|
        Gem::Package::TarReader.new(io).each_with_object({}) do |entry, files|
          files[File.basename(entry.full_name)] = Digest::SHA256.hexdigest(entry.read) if entry.file?
        end
      end
    end
  end
end
