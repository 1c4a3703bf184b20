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
    # adds. Returns false if the entry was already current.
    def self.record(path, root = ROOT)
      file = File.join(root, 'blobs', path)
      entry = { 'size' => File.size(file), 'sha' => "sha256:#{Digest::SHA256.file(file).hexdigest}" }
      entries = index(root)
      return false if entries[path] && entries[path].slice('size', 'sha') == entry
      File.write(File.join(root, INDEX), entries.merge(path => entry).sort.to_h.to_yaml(line_width: -1).delete_prefix("---\n"))
      true
    end

    # Deletes files that the index does not list, like `bosh sync-blobs`, and returns their paths. Otherwise a
    # package's glob would also match the archive of an earlier version.
    def self.remove_unlisted(root = ROOT)
      base = File.join(root, 'blobs')
      (Dir.glob('*/*', base: base) - index(root).keys).select { |path| File.file?(File.join(base, path)) }.each { |path| File.delete(File.join(base, path)) }
    end

    attr_reader :path

    def initialize(path, entry, root = ROOT)
      @path, @entry, @root = path, entry, root
    end

    def file = File.join(@root, 'blobs', path)

    # Describes how the file differs from the index entry. Returns nil if it matches.
    def mismatch(file = self.file)
      return 'does not exist' unless File.exist?(file)
      return "has #{File.size(file)} bytes, expected #{@entry['size']}" unless File.size(file) == @entry['size']
      found = "sha256:#{Digest::SHA256.file(file).hexdigest}"
      "has #{found}, expected #{@entry['sha']}" unless found == @entry['sha']
    end

    # Downloads the blob unless it is already valid. The download is verified before it is moved into place.
    def fetch(progress: ->(line) { warn line })
      return unless mismatch
      FileUtils.mkdir_p(File.dirname(file))
      Dir.mktmpdir(nil, File.dirname(file)) do |dir|
        downloaded = download(dir)
        problem = mismatch(downloaded)
        raise Error, "the download #{problem}" if problem
        File.rename(downloaded, file)
      end
      progress.call("#{path} from #{origin}")
    rescue Error => e
      raise Error, "could not fetch #{path} from #{origin}: #{e.message}\n  Put a file of #{@entry['size']} bytes with #{@entry['sha']} at blobs/#{path}."
    end

    private

    def upstream_entry = Blob.upstream(@root).fetch(path, {})

    def origin
      upstream_entry['source'] ? "Debian's source package #{upstream_entry['source']} #{upstream_entry['version']}" : 'the Rust distribution server'
    end

    def download(dir)
      return Origins::Debian.new(@root).patches(upstream_entry['source'], upstream_entry['version'], dir) if upstream_entry['patches']
      return Origins::Debian.new(@root).fetch(upstream_entry['source'], upstream_entry['version'], dir) if upstream_entry['source']
      raise Error, "#{UPSTREAM} has no `source` for this blob" unless path.start_with?('rust-1-linux/')
      Origins::Toolchain.new.fetch(File.basename(path), dir)
    end
  end
end
