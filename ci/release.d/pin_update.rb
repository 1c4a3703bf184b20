# frozen_string_literal: true

require_relative 'blobs'

module Release
  # Implements `ci/release blobs --update`: moves pins to the newest versions that Debian serves now. New checksums come
  # from Debian's signed index. Everything is downloaded before the first file changes.
  class PinUpdate
    PATCHED_SOURCES = %w[mariadb galera-4].freeze

    # A pinned blob and the Debian archive that replaces it. `download` is the local copy of that archive.
    Move = Struct.new(:blob, :archive, :download) do
      def path = "#{blob.path.rpartition(blob.version).first}#{archive.label}#{archive.extension}"
      def changed? = archive.sha256 != blob.sha256
    end

    def initialize(root = ROOT)
      @root = root
      @debian = Origins::Debian.new(root)
    end

    # Moves the blobs at `paths`. Returns the names of the packages whose sources changed.
    def call(paths)
      groups = groups_of(paths)
      FileUtils.mkdir_p(File.join(@root, 'target'))
      Dir.mktmpdir(nil, File.join(@root, 'target')) do |dir|
        moves, current = groups.flat_map { |blobs| download_newest(blobs, dir) }.partition(&:changed?)
        current.each { |move| puts "#{move.blob.path} stays: no newer archive is available" }
        moves.each { |move| check_patches(move, dir) }
        moves.each { |move| apply(move) }
        moves.flat_map { |move| packages_using(move.path) }.uniq
      end
    end

    private

    # Groups blobs by source package and series. A group moves as one, because patches apply to only one version.
    def groups_of(paths)
      movable = Blob.all(@root).select(&:source)
      unknown = paths - movable.map(&:path)
      if unknown.any?
        raise Error, "#{unknown.first} is not a blob from Debian. Choose from:\n  #{movable.map(&:path).join("\n  ")}"
      end

      movable.group_by { |blob| [blob.source, blob.series] }.values
        .select { |blobs| blobs.map(&:path).intersect?(paths) }
    end

    # Downloads the newest usable Debian version of a group, and returns one Move for each of its blobs.
    def download_newest(blobs, dir)
      source = blobs.first.source
      versions = @debian.archives(source).group_by(&:debian_version)
      versions.keys.sort { |left, right| Origins::Debian.compare_versions(right, left) }.each do |version|
        moves = blobs.map { |blob| Move.new(blob, versions[version].find { |archive| successor?(archive, blob) }) }
        next unless moves.all?(&:archive)

        unused = moves.find { |move| packages_using(move.path) != packages_using(move.blob.path) }
        next warn "skipping #{source} #{version}: #{unused.path} does not match the files in packages/*/spec" if unused

        return moves.each { |move| move.download = @debian.download(move.archive, dir) }
      rescue Origins::Gone => e
        warn "skipping #{source} #{version}: Debian #{e.message}"
      end
      raise Error, "no pin was moved: Debian has no usable successor of #{blobs.map(&:path).join(' and ')}. " \
                   "It lists these versions of #{source}: #{versions.keys.join(', ')}.\n" \
                   'Choose a version manually; see "Moving a pin" in docs/development/releasing.md.'
    end

    # A pin never moves to an older version, which could lack security fixes, to another series, or to a pre-release.
    def successor?(archive, blob)
      archive.patches? == blob.patches? && (archive.patches? || !archive.label.include?('~')) &&
        (blob.series.nil? || archive.version.start_with?("#{blob.series}.")) &&
        Origins::Debian.compare_versions(archive.version, blob.version) >= 0
    end

    def packages_using(path) = Package.all(@root).select { |package| package.includes?(path) }.map(&:name)

    # Raises Error unless the release's own patches apply to the new archive, as they must in its package.
    def check_patches(move, dir)
      return unless PATCHED_SOURCES.include?(move.blob.source)

      package = Package.all(@root).find { |it| it.includes?(move.path) }
      source = Dir.mktmpdir(nil, dir)
      system('tar', 'xf', move.download, '--strip-components=1', '-C', source) or
        raise Error, "no pin was moved: could not unpack #{move.path}"
      patches = package.globs.grep(/\.patch\z/).flat_map { |glob| package.matches(glob).to_a }
      patches.sort_by { |name, _| [File.basename(name), name] }.each do |name, file|
        next if system('patch', '--batch', '--forward', '--fuzz=0', '--silent', '-p1', '-d', source, '-i', file)

        raise Error, "no pin was moved: src/#{name} does not apply to #{move.path}. " \
                     'Update it, or remove it if upstream has a fix'
      end
    end

    def apply(move)
      puts "#{move.blob.path} -> #{move.path}"
      FileUtils.mkdir_p(File.dirname(move.blob.file))
      FileUtils.rm_f(move.blob.file)
      FileUtils.mv(move.download, File.join(@root, 'blobs', move.path))
      rewrite_upstream_entry(move)
      Blob.record(move.path, @root, replacing: move.blob.path)
    end

    # Edits the file as text, to keep its comments and layout.
    def rewrite_upstream_entry(move)
      file = File.join(@root, Blob::UPSTREAM)
      text = File.read(file).sub(/^#{Regexp.escape(move.blob.path)}:\n((?: .*\n)+)/) do
        fields = Regexp.last_match(1).sub(/^  version: .*/, "  version: '#{move.archive.version}'")
        url = fields[/^  url: .*\n/]
        if url && (move.archive.repacked? || !url.include?('%{'))
          warn "WARNING: #{move.path} is now available only from Debian: removed its `url` from #{Blob::UPSTREAM}, " \
               'which does not lead to the new archive.'
          fields = fields.sub(url, '')
        end
        "#{move.path}:\n#{fields}"
      end
      File.write(file, text)
    end
  end
end
