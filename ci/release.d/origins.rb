# frozen_string_literal: true

require 'open3'
require_relative 'apt'

module Release
  # The places that source archives are downloaded from. Callers verify every download against config/blobs.yml.
  module Origins
    # Debian no longer has the requested archive. Unlike other errors, a retry does not help.
    class Gone < Error; end

    # A plain download over HTTP or HTTPS.
    module Web
      module_function

      # Downloads `url` into the directory `into` and returns the file's path.
      def download(url, into) = File.join(into, File.basename(url)).tap { |file| curl(url, '--output', file) }

      # Raises Error unless the server has `url`. Requests one byte, because some servers reject HEAD.
      def probe(url) = curl(url, '--range', '0-0', '--output', File::NULL)

      def curl(url, *options)
        _, errors, status = Open3.capture3('curl', '--fail', '--silent', '--show-error', '--location',
                                           '--connect-timeout', '20',
                                           '--speed-limit', '1000', '--speed-time', '60', *options, url)
        raise Error, errors.lines.first.to_s.strip.delete_prefix('curl: ') unless status.success?
      end
    end

    # Debian's source packages, downloaded with apt from the host's mirrors.
    class Debian
      # Oldest first.
      RELEASES = %w[bookworm trixie].freeze
      DEVELOPMENT = 'sid'

      # A file of a source package. `kind` is "orig" for the upstream sources and "debian" for Debian's patches.
      # `label` is the version in the file name; +ds or +dfsg in it marks upstream sources that Debian has repacked.
      Archive = Struct.new(:source, :debian_version, :sha256, :file, :label, :kind, :extension) do
        def patches? = kind == 'debian'
        def repacked? = !patches? && label.include?('+')

        # The version as config/upstream.yml states it.
        def version = patches? ? label : label.split('+').first
      end

      def self.compare_versions(left, right)
        return 0 if left == right

        system('dpkg', '--compare-versions', left, 'lt', right) ? -1 : 1
      end

      def initialize(root = ROOT) = @apt = Apt.new(File.join(root, 'target/apt'))

      # Returns the archives of every version of a source package that Debian lists now.
      def archives(source)
        update_lists
        @apt.call('apt-cache', 'showsrc', '--only-source', source).split("\n\n").flat_map do |stanza|
          files = stanza.scan(/^ (\h{64}) \d+ ([^_]+_(\S+)\.(orig|debian)(\.tar\.\w+))$/)
          files.map { |fields| Archive.new(source, stanza[/^Version: (\S+)/, 1], *fields) }
        end.uniq
      end

      # Returns the listed archive with this SHA-256, or raises Gone. Several revisions can share one upstream archive.
      def find(source, sha256)
        archives(source).find { |archive| archive.sha256 == sha256 } or raise Gone, 'no longer lists this archive'
      end

      # Downloads an archive into the directory `into` and returns its path. apt verifies it against Debian's signed
      # index.
      def download(archive, into)
        @apt.call('apt-get', 'source', '--download-only', '--only-source',
                  archive.patches? ? '--diff-only' : '--tar-only',
                  "#{archive.source}=#{archive.debian_version}", chdir: into)
        File.join(into, archive.file)
      rescue Error => e
        raise e.message.match?(/\s404\s/) ? Gone.new("lists #{archive.file}, but the mirror answers 404") : e
      end

      private

      # Updates apt's lists once per process, because those of an earlier run can name versions that are gone.
      # A failure is remembered, so that an unreachable mirror costs only one timeout.
      def update_lists
        raise @update_error if @update_error

        @updated ||= @apt.update('deb-src', RELEASES, DEVELOPMENT)
      rescue Error => e
        raise @update_error = e
      end
    end

    # Downloads a Rust toolchain component from the server named in the installed toolchain's rustup manifest.
    class Toolchain
      def fetch(file, into)
        sysroot = Open3.capture2('rustc', '--print', 'sysroot').first.chomp
        manifest = File.join(sysroot, 'lib/rustlib/multirust-channel-manifest.toml')
        server = File.file?(manifest) &&
                 File.foreach(manifest).lazy.filter_map { |line| line[%r{^xz_url = "(.*/dist/)}, 1] }.first
        raise Error, 'cannot determine the download server, because Rust was not installed with rustup' unless server

        Web.download(server + file, into)
      end
    end
  end
end
