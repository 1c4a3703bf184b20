# frozen_string_literal: true

require 'fileutils'
require 'tmpdir'
require_relative 'origins'

module Release
  # One archive in `blobs/`: what config/blobs.yml says of it, and what config/upstream.yml says that it is.
  class Blob
    INDEX = 'config/blobs.yml'
    UPSTREAM = 'config/upstream.yml'

    def self.index(root = ROOT) = YAML.load_file(File.join(root, INDEX)) || {}
    def self.upstream(root = ROOT) = YAML.load_file(File.join(root, UPSTREAM))
    def self.all(root = ROOT) = index(root).map { |path, said| new(path, said, root) }

    # As `bosh add-blob` writes it: sorted, without the object's id, which `bosh upload-blobs` adds.
    def self.record(path, root = ROOT)
      file = File.join(root, 'blobs', path)
      entry = { 'size' => File.size(file), 'sha' => "sha256:#{Digest::SHA256.file(file).hexdigest}" }
      stated = index(root)
      return false if stated[path] && stated[path].slice('size', 'sha') == entry
      File.write(File.join(root, INDEX), stated.merge(path => entry).sort.to_h.to_yaml(line_width: -1).delete_prefix("---\n"))
      true
    end

    # As `bosh sync-blobs`: the glob of a package would take in the archive of an earlier version too. Returns their paths.
    def self.remove_unstated(root = ROOT)
      base = File.join(root, 'blobs')
      (Dir.glob('*/*', base: base) - index(root).keys).select { |path| File.file?(File.join(base, path)) }.each { |path| File.delete(File.join(base, path)) }
    end

    attr_reader :path

    def initialize(path, said, root = ROOT)
      @path, @said, @root = path, said, root
    end

    def file = File.join(@root, 'blobs', path)

    # Why the file is not the one that is meant; nil if it is.
    def wrong(file = self.file)
      return 'is not there' unless File.exist?(file)
      return "has #{File.size(file)} bytes, not #{@said['size']}" unless File.size(file) == @said['size']
      found = "sha256:#{Digest::SHA256.file(file).hexdigest}"
      "has #{found}, not #{@said['sha']}" unless found == @said['sha']
    end

    # The file is in its place only when it is the right one.
    def fetch(progress: ->(line) { warn line })
      return unless wrong
      FileUtils.mkdir_p(File.dirname(file))
      Dir.mktmpdir(nil, File.dirname(file)) do |dir|
        came = obtain(dir)
        why = wrong(came)
        raise Failed, "what came #{why}" if why
        File.rename(came, file)
      end
      progress.call("#{path} from #{origin}")
    rescue Failed => e
      raise Failed, "#{path} could not be had from #{origin}: #{e.message}\n  Put a file of #{@said['size']} bytes with #{@said['sha']} at blobs/#{path}."
    end

    private

    def stated = Blob.upstream(@root).fetch(path, {})

    def origin
      stated['source'] ? "Debian's source package #{stated['source']} #{stated['version']}" : "Rust's distribution"
    end

    def obtain(dir)
      return Origins::Debian.new(@root).patches(stated['source'], stated['version'], dir) if stated['patches']
      return Origins::Debian.new(@root).fetch(stated['source'], stated['version'], dir) if stated['source']
      raise Failed, "#{UPSTREAM} names no source of it" unless path.start_with?('rust-1-linux/')
      Origins::Toolchain.new.fetch(File.basename(path), dir)
    end
  end
end
