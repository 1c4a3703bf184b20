# frozen_string_literal: true

require 'open3'
require_relative 'apt'

module Release
  # Downloads archives by name and version. No URL is hard-coded: apt and rustup's manifest supply the locations.
  module Origins
    # Downloads Debian source packages with apt, from the host's mirrors. Debian stores upstream archives unmodified,
    # except that versions marked +ds or +dfsg have some files removed.
    class Debian
      # Oldest first.
      RELEASES = %w[bookworm trixie].freeze
      DEVELOPMENT = 'sid'

      def initialize(root = ROOT) = @apt = Apt.new(File.join(root, 'target/apt'))

      # Downloads the upstream archive into the directory `into` and returns its path.
      def fetch(name, version, into)
        # Accept any Debian revision: revisions get replaced, but they share the upstream archive.
        download(name, version, '--tar-only', "#{into}/*.orig.tar.*") { |debian_version| debian_version[/\A(?:\d+:)?(.+)-/, 1]&.split('+')&.first == version }
      end

      # Downloads Debian's patch archive for this exact revision into the directory `into` and returns its path.
      def patches(name, version, into) = download(name, version, '--diff-only', "#{into}/*.debian.tar.*") { |debian_version| debian_version == version }

      private

      def download(name, version, option, glob, &matches)
        debian_version = versions(name).find(&matches) || (refresh && versions(name).find(&matches))
        raise Error, "Debian has no source package #{name} of version #{version}, only #{versions(name).join(', ')}" unless debian_version
        @apt.call('apt-get', 'source', '--download-only', option, "#{name}=#{debian_version}", chdir: File.dirname(glob))
        Dir.glob(glob).first or raise Error, "source package #{name} #{debian_version} has no #{File.basename(glob)}"
      end

      def versions(name) = @apt.call('apt-cache', 'showsrc', name, fallback: '').scan(/^Version: (\S+)/).flatten.uniq

      def refresh = @apt.update('deb-src', RELEASES, DEVELOPMENT)
    end

    # Downloads a Rust toolchain component from the server named in the installed toolchain's rustup manifest.
    class Toolchain
      def fetch(file, into)
        sysroot = Open3.capture2('rustc', '--print', 'sysroot').first.chomp
        manifest = File.join(sysroot, 'lib/rustlib/multirust-channel-manifest.toml')
        server = File.file?(manifest) && File.foreach(manifest).lazy.filter_map { |line| line[%r{^xz_url = "(.*/dist/)}, 1] }.first
        raise Error, 'cannot determine the download server, because Rust was not installed with rustup' unless server
        path = File.join(into, file)
        _, errors, status = Open3.capture3('curl', '--fail', '--silent', '--show-error', '--location', '--connect-timeout', '20',
                                           '--speed-limit', '1000', '--speed-time', '60', '--output', path, server + file)
        status.success? ? path : raise(Error, errors.strip.delete_prefix('curl: '))
      end
    end
  end
end
