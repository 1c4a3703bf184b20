# frozen_string_literal: true

require 'fileutils'
require 'tmpdir'
require_relative 'origins'

module Release
  # A source archive in blobs/. config/blobs.yml has its size and checksum, and config/upstream.yml its origin.
  class Blob
    INDEX = 'config/blobs.yml'
    UPSTREAM = 'config/upstream.yml'

    def self.index(root = ROOT) = YAML.load_file(File.join(root, INDEX)) || {}
    def self.upstream(root = ROOT) = YAML.load_file(File.join(root, UPSTREAM))
    def self.all(root = ROOT) = index(root).map { |path, entry| new(path, entry, root) }

    # Writes the blob's index entry like `bosh add-blob`: sorted, and without the object_id that `bosh upload-blobs`
    # adds. Removes the entry `replacing`, if given. Returns false if the entry was already current.
    def self.record(path, root = ROOT, replacing: nil)
      file = File.join(root, 'blobs', path)
      entry = { 'size' => File.size(file), 'sha' => "sha256:#{Digest::SHA256.file(file).hexdigest}" }
      entries = index(root)
      return false if entries[path] && entries[path].slice('size', 'sha') == entry

      File.write(
        File.join(root, INDEX),
        entries.except(replacing).merge(path => entry).sort.to_h.to_yaml(line_width: -1).delete_prefix("---\n")
      )
      true
    end

    # Deletes files that the index does not list, like `bosh sync-blobs`, and returns their paths. Otherwise a
    # package's glob would also match the archive of an earlier version.
    def self.remove_unlisted(root = ROOT)
      base = File.join(root, 'blobs')
      (Dir.glob('*/*', base: base) - index(root).keys)
        .select { |path| File.file?(File.join(base, path)) }
        .each { |path| File.delete(File.join(base, path)) }
    end

    attr_reader :path

    def initialize(path, entry, root = ROOT)
      @path, @entry, @root = path, entry, root
    end

    def file = File.join(@root, 'blobs', path)
    def sha256 = @entry['sha'].delete_prefix('sha256:')

    # These fields are described in config/upstream.yml.
    def version = upstream_entry['version']
    def source = upstream_entry['source']
    def series = upstream_entry['series']
    def patches? = upstream_entry.fetch('patches', false)
    def url = upstream_entry['url']&.gsub(/%\{\w+\}/, '%{version}' => version, '%{date}' => version[/\d{8}/])

    # Describes how the file differs from the index entry. Returns nil if it matches.
    def mismatch(file = self.file)
      return 'does not exist' unless File.exist?(file)
      return "has #{File.size(file)} bytes, expected #{@entry['size']}" unless File.size(file) == @entry['size']

      found = "sha256:#{Digest::SHA256.file(file).hexdigest}"
      "has #{found}, expected #{@entry['sha']}" unless found == @entry['sha']
    end

    # Downloads the blob unless it is already valid. Each download is verified before it is moved into place.
    def fetch(debian)
      return unless mismatch

      FileUtils.mkdir_p(File.dirname(file))
      origin, failures = first_successful(downloaders(debian)) do |downloader|
        Dir.mktmpdir(nil, File.dirname(file)) do |dir|
          downloaded = downloader.call(dir)
          problem = mismatch(downloaded)
          raise Error, "the download #{problem}" if problem

          File.rename(downloaded, file)
        end
      end
      warn "#{path} from #{origin}", *failures.map { |failure| "  after trying #{failure}" }
    end

    # Raises Error unless Debian or the upstream project still has the blob, without downloading it. Debian is asked
    # first, because one index covers all blobs.
    def check_available(debian)
      debian.find(source, sha256)
    rescue Error => e
      probes = { url => -> { Origins::Web.probe(url) }, debian_origin => -> { raise e } }
      first_successful(probes.except(nil), &:call)
    end

    private

    def upstream_entry = @upstream_entry ||= Blob.upstream(@root).fetch(path, {})
    def debian_origin = "Debian's source package #{source}"

    # Maps the name of each origin, in order of preference, to a function that downloads the blob into a directory.
    def downloaders(debian)
      if path.start_with?('rust-1-linux/')
        return { 'the Rust distribution server' => ->(dir) { Origins::Toolchain.new.fetch(File.basename(path), dir) } }
      end
      raise Error, "#{UPSTREAM} has neither `url` nor `source` for #{path}" unless url || source

      origins = {}
      origins[url] = ->(dir) { Origins::Web.download(url, dir) } if url
      origins[debian_origin] = ->(dir) { debian.download(debian.find(source, sha256), dir) } if source
      origins
    end

    # Yields the value of each origin until one does not raise Error. Returns that origin's name and the earlier
    # failures. If all fail, raises an error of the same class as the last one.
    def first_successful(origins)
      errors = {}
      name, = origins.find do |origin, value|
        yield value
        true
      rescue Error => e
        errors[origin] = e
        false
      end
      failures = errors.map { |origin, error| "#{origin}: #{error.message}" }
      return [name, failures] if name

      raise errors.values.last.class,
            ["could not fetch #{path} (#{@entry['size']} bytes, #{@entry['sha']})", *failures].join("\n  ")
    end
  end
end
