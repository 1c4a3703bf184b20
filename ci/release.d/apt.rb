# frozen_string_literal: true

require 'fileutils'
require 'open3'
require_relative 'package'

module Release
  # Runs apt with private package lists, to download from Debian releases other than the host's. Uses the host's
  # mirrors and never installs anything.
  class Apt
    def initialize(dir) = @dir = dir

    # The download directory of `apt-get install --download-only`.
    def archives = File.join(@dir, 'cache/archives')

    # Writes sources.list and runs `apt-get update`. `type` is deb or deb-src. Each of `releases` includes its update
    # suites, such as -security; the `development` suite has none.
    def update(type, releases, development = nil)
      FileUtils.mkdir_p([File.join(@dir, 'lists/partial'), File.join(archives, 'partial')])
      targets = Open3.capture2('apt-get', 'indextargets', '--format', '$(REPO_URI) $(RELEASE)', 'Created-By: Packages',
                               'Origin: Debian').first
      raise Error, 'apt has no Debian mirror: run `apt-get update`' if targets.empty?

      lines = targets.lines.map(&:split).flat_map do |repository, release|
        suffix = release[/-.*/]
        [*releases.map { |suite| "#{suite}#{suffix}" }, *(development unless suffix)].map do |suite|
          "#{type} [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] #{repository} #{suite} main\n"
        end
      end
      File.write(File.join(@dir, 'sources.list'), lines.uniq.join)
      # By default, apt only warns about an unreachable mirror, and its packages then appear not to exist.
      call('apt-get', 'update', '--error-on=any')
    end

    # Runs an apt command and returns its output. On failure, returns `fallback` if given and raises Error otherwise.
    def call(*command, chdir: '/', fallback: nil)
      options = { 'Dir::Etc::SourceList' => "#{@dir}/sources.list", 'Dir::Etc::SourceParts' => '/dev/null',
                  'Dir::State::Lists' => "#{@dir}/lists",
                  'Dir::State::Status' => "#{@dir}/status", 'Dir::Cache' => "#{@dir}/cache",
                  'Acquire::Languages' => 'none' }
      out, errors, status = Open3.capture3(*command, *options.flat_map { |name, value| ['-o', "#{name}=#{value}"] },
                                           chdir: chdir)
      return out if status.success?

      fallback or raise Error, "#{command.join(' ')}: #{errors.lines.grep(/^E:/).map(&:strip).join(' ')}"
    end
  end
end
