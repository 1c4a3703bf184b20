# frozen_string_literal: true

require 'open3'
require_relative 'apt'

module Release
  # Where archives come from: each is asked by name and version, of a program that knows where that is. No address is written here.
  module Origins
    # The upstream archive of a source package, which lies unchanged in Debian (a version with +ds or +dfsg lacks what Debian leaves
    # out), by Debian's own client, from where this machine has its packages.
    class Debian
      # Later ones have newer versions.
      RELEASES = %w[bookworm trixie].freeze
      DEVELOPMENT = 'sid'

      def initialize(root = ROOT) = @apt = Apt.new(File.join(root, 'target/apt'))

      # The archive as a file in `into`.
      def fetch(name, version, into)
        # A revision of Debian's may be replaced by another one of the same archive.
        download(name, version, '--tar-only', "#{into}/*.orig.tar.*") { |full| full[/\A(?:\d+:)?(.+)-/, 1]&.split('+')&.first == version }
      end

      # What Debian adds to it in this very revision, as a file in `into`.
      def patches(name, version, into) = download(name, version, '--diff-only', "#{into}/*.debian.tar.*") { |full| full == version }

      private

      def download(name, version, part, wanted, &fits)
        full = versions(name).find(&fits) || (refresh && versions(name).find(&fits))
        raise Failed, "Debian has no source package #{name} of version #{version}, only #{versions(name).join(', ')}" unless full
        @apt.call('apt-get', 'source', '--download-only', part, "#{name}=#{full}", chdir: File.dirname(wanted))
        Dir.glob(wanted).first or raise Failed, "source package #{name} #{full} has no #{File.basename(wanted)}"
      end

      def versions(name) = @apt.call('apt-cache', 'showsrc', name, missing: '').scan(/^Version: (\S+)/).flatten.uniq

      def refresh = @apt.update('deb-src', RELEASES, DEVELOPMENT)
    end

    # A part of the Rust toolchain, from where the one on this machine came from, as its manifest says.
    class Toolchain
      def fetch(file, into)
        sysroot = Open3.capture2('rustc', '--print', 'sysroot').first.chomp
        manifest = File.join(sysroot, 'lib/rustlib/multirust-channel-manifest.toml')
        server = File.file?(manifest) && File.foreach(manifest).lazy.filter_map { |line| line[%r{^xz_url = "(.*/dist/)}, 1] }.first
        raise Failed, 'Rust was not installed by rustup here, so nothing tells where its parts are' unless server
        path = File.join(into, file)
        _, errors, status = Open3.capture3('curl', '--fail', '--silent', '--show-error', '--location', '--connect-timeout', '20',
                                           '--speed-limit', '1000', '--speed-time', '60', '--output', path, server + file)
        status.success? ? path : raise(Failed, errors.strip.delete_prefix('curl: '))
      end
    end
  end
end
