# frozen_string_literal: true

require 'fileutils'
require 'open3'
require_relative 'package'

module Release
  # Debian's client with lists of its own, for other releases than this machine's. It asks where this machine has its packages,
  # and installs nothing.
  class Apt
    def initialize(dir) = @dir = dir

    # Where `apt-get install --download-only` leaves its files.
    def archives = File.join(@dir, 'cache/archives')

    # `type` is deb or deb-src. Releases come with their updates; `development` has none.
    def update(type, releases, development = nil)
      FileUtils.mkdir_p([File.join(@dir, 'lists/partial'), File.join(archives, 'partial')])
      known = Open3.capture2('apt-get', 'indextargets', '--format', '$(REPO_URI) $(RELEASE)', 'Created-By: Packages', 'Origin: Debian').first
      raise Failed, 'apt knows no mirror of Debian: run `apt-get update`' if known.empty?
      lines = known.lines.map(&:split).flat_map do |repository, release|
        part = release[/-.*/]
        [*releases.map { |of| "#{of}#{part}" }, *(development unless part)].map do |of|
          "#{type} [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] #{repository} #{of} main\n"
        end
      end
      File.write(File.join(@dir, 'sources.list'), lines.uniq.join)
      call('apt-get', 'update')
    end

    def call(*command, chdir: '/', missing: nil)
      options = { 'Dir::Etc::SourceList' => "#{@dir}/sources.list", 'Dir::Etc::SourceParts' => '/dev/null', 'Dir::State::Lists' => "#{@dir}/lists",
                  'Dir::State::Status' => "#{@dir}/status", 'Dir::Cache' => "#{@dir}/cache", 'Acquire::Languages' => 'none' }
      out, errors, status = Open3.capture3(*command, *options.flat_map { |name, value| ['-o', "#{name}=#{value}"] }, chdir: chdir)
      return out if status.success?
      missing or raise Failed, "#{command.join(' ')}: #{errors.lines.grep(/^E:/).map(&:strip).join(' ')}"
    end
  end
end
