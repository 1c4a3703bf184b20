# frozen_string_literal: true

require 'digest'
require 'yaml'

module Release
  ROOT = ENV.fetch('RELEASE_DIR', File.expand_path('../..', __dir__))

  # A fatal error whose message is shown to the user without a backtrace.
  class Error < StandardError; end

  # A BOSH package as `bosh create-release` sees it: the files that its globs match, and its fingerprint.
  class Package
    def self.all(root = ROOT) = Dir.children(File.join(root, 'packages')).sort.map { |name| new(name, root) }

    attr_reader :name, :root

    def initialize(name, root = ROOT)
      @name, @root = name, root
      unless File.exist?(directory('spec')) || vendored?
        raise Error, "there is no package #{name} in #{File.join(root, 'packages')}"
      end
    end

    def directory(*parts) = File.join(root, 'packages', name, *parts)

    # A package imported from another release by `bosh vendor-package` has spec.lock instead of spec and packaging.
    def vendored? = File.exist?(directory('spec.lock'))
    def spec = @spec ||= vendored? ? {} : YAML.load_file(directory('spec'))
    def packaging = File.read(directory('packaging'))
    def globs = spec['files'] || []
    def includes?(path) = globs.any? { |glob| File.fnmatch?(glob, path, File::FNM_PATHNAME) }
    def dependencies = (spec['dependencies'] || []).map { |d| Package.new(d, root) }

    # Maps each path in the package to a local file. As in the bosh CLI, src/ takes precedence over blobs/, dotfiles
    # are included, and files behind a symlink to a directory are not.
    def files = globs.map { |glob| matches(glob) }.reverse.reduce({}, :merge)

    def matches(glob)
      %w[blobs src].map do |dir|
        base = File.join(root, dir)
        found = Dir.glob(glob, File::FNM_DOTMATCH, base: base).to_h { |f| [f, File.join(base, f)] }
        found.reject { |path, file| File.lstat(file).directory? || behind_symlink?(base, path) }
      end.reduce({}, :merge)
    end

    def unmatched = globs.select { |glob| matches(glob).empty? }

    # Maps the path of each of the package's blobs to its checksum in config/blobs.yml.
    def pins
      index = File.join(root, 'config/blobs.yml')
      entries = File.exist?(index) ? YAML.load_file(index) : {}
      entries.select { |path, _| includes?(path) }.transform_values { |entry| entry['sha'] }
    end

    # Raises Error unless blobs/ has the files that `pins` describes.
    def verify_blobs
      present = files
      wrong = pins.reject { |path, sum| present.key?(path) && digest(present[path]) == sum }.keys
      raise Error, "package #{name} needs the pinned #{wrong.join(', ')}: run `ci/release blobs #{name}`" if wrong.any?
    end

    # Implements the bosh CLI's algorithm (release/resource/fingerprint.go). It hashes each file's path, content and
    # executable bit, the packaging script, and the names of the dependencies. A pinned blob need not be present.
    def fingerprint
      return YAML.load_file(directory('spec.lock')).fetch('fingerprint') if vendored?

      pinned = pins
      missing = unmatched.reject { |glob| pinned.keys.any? { |path| File.fnmatch?(glob, path, File::FNM_PATHNAME) } }
      if missing.any?
        raise Error,
              "package #{name}: nothing matches #{missing.join(', ')}; " \
              'run `ci/release blobs` to fetch blobs, or `ci/release vendor` to build the crates archive'
      end
      entries = files.except(*pinned.keys).to_h { |path, file| [path, "#{digest(file)}#{mode(file)}"] }
        .merge(pinned.transform_values { |sum| "#{sum}100644" }, 'packaging' => digest(directory('packaging')))
      text = "v2#{entries.sort.join}#{(spec['dependencies'] || []).sort.join(',')}"
      Digest::SHA256.hexdigest(text)
    end

    private

    def behind_symlink?(base, path)
      File.realpath(File.dirname(path), base) != File.expand_path(File.dirname(path), File.realpath(base))
    end

    # Symlinks are archived as symlinks, so the digest covers the target path.
    def digest(file)
      sum = File.symlink?(file) ? Digest::SHA256.hexdigest(File.readlink(file)) : Digest::SHA256.file(file).hexdigest
      "sha256:#{sum}"
    end

    def mode(file)
      return 'symlink' if File.symlink?(file)

      File.executable?(file) && File.stat(file).mode.anybits?(0o111) ? '100755' : '100644'
    end
  end
end
