# frozen_string_literal: true

require 'open3'
require_relative 'blobs'
require_relative 'changelog'

module Release
  # Implements `ci/release --final`. The bosh CLI runs in a temporary clone, so a failure leaves no partial release.
  class FinalRelease
    NAME = 'mariadb-galera'
    # Must match config/final.yml.
    BLOBSTORE = '.blobstore'
    VERSION = /\A(0|[1-9]\d*)(\.(0|[1-9]\d*)){2}\z/

    def initialize(version, tarball = nil)
      @version, @tarball = version, File.expand_path(tarball || "#{NAME}-#{version}.tgz")
      @changelog = Changelog.new('.')
    end

    def call
      check_version
      check_tree
      check_blobstore
      check_cargo_version
      run('ci/release', 'blobs')
      run('ci/release', 'vendor', '--check')
      # ci/release blobs updates config/blobs.yml if Cargo.lock has changed.
      check_tree
      Dir.mktmpdir { |dir| copy_results(*build(dir)) }
      puts "Built #{@tarball}. Review #{file('md')}, back up #{BLOBSTORE}, and then run:",
           "  git add CHANGELOG.md releases .final_builds && git commit -m 'Release #{@version}' && git tag " \
           "v#{@version}"
    end

    private

    def file(extension, version = @version) = "releases/#{NAME}/#{NAME}-#{version}.#{extension}"

    def check_version
      unless @version.match?(VERSION)
        raise Error, "#{@version.inspect} is not a valid version: use MAJOR.MINOR.PATCH, such as 1.2.0"
      end

      known = @changelog.versions + Dir[file('yml', '*')].map { |f| f[/-([\d.]+)\.yml\z/, 1] } +
              git('tag').scan(/^v(.*)/).flatten
      raise Error, "version #{@version} already exists" if known.include?(@version)

      last = @changelog.versions.map { |v| Gem::Version.new(v) }.max
      if last && Gem::Version.new(@version) < last
        raise Error, "version #{@version} is lower than the latest release, #{last}"
      end
    end

    def check_tree
      changed = git('status', '--porcelain', '--untracked-files=normal')
      raise Error, "commit or remove these changes first:\n#{changed}" unless changed.empty?
      raise Error, "#{Changelog::FILE} has no entries under \"## Unreleased\"" if @changelog.empty?
      raise Error, "cannot write #{@tarball}" if File.directory?(@tarball) || !File.writable?(File.dirname(@tarball))
    end

    # The bosh CLI reads unchanged jobs and packages from the blobstore and does not upload them again.
    def check_blobstore
      ids = Dir['.final_builds/**/index.yml'].flat_map do |index|
        YAML.load_file(index)['builds'].values.map { |b| b['blobstore_id'] }
      end
      missing = ids.count { |id| !File.file?(File.join(BLOBSTORE, id)) }
      if missing.positive?
        raise Error, "#{BLOBSTORE} is missing #{missing} files from earlier releases: restore it from a backup"
      end
    end

    # Members report the Cargo version to each other, and `galera-ctl status` shows it to operators.
    def check_cargo_version
      cargo_version = File.read('src/workspace.toml')[/^version = "(.*)"/, 1]
      unless cargo_version == @version
        raise Error,
              "the executables would report version #{cargo_version}: set #{@version} in src/workspace.toml, build, " \
              'and commit'
      end
    end

    def build(dir)
      clone, tarball = File.join(dir, 'release'), File.join(dir, 'release.tgz')
      git('clone', '--quiet', '--shared', '.', clone)
      FileUtils.cp_r('blobs', clone)
      FileUtils.mkdir_p(BLOBSTORE)
      File.symlink(File.realpath(BLOBSTORE), File.join(clone, BLOBSTORE))
      # Override HOME, because the bosh CLI's cache there would hide a corrupt blobstore.
      run('bosh', '--non-interactive', 'create-release', '--final', "--version=#{@version}", "--tarball=#{tarball}",
          env: { 'HOME' => dir }, chdir: clone)
      File.write(File.join(clone, file('md')), notes)
      File.write(File.join(clone, Changelog::FILE), @changelog.with_release(@version))
      [clone, tarball]
    end

    def copy_results(clone, tarball)
      FileUtils.mv(tarball, @tarball)
      FileUtils.cp_r(['.final_builds', 'releases', Changelog::FILE].map { |part| File.join(clone, part) }, '.')
    end

    def notes
      components = Blob.upstream('.').values
        .select { |entry| entry['shipped'] }
        .map { |entry| "- #{entry['name']} #{entry['version']}\n" }
      # The notes are two directories below the changelog.
      changes = @changelog.unreleased.gsub(%r{\]\((?!\w+://|#)}, '](../../')
      "# #{NAME} #{@version}\n\n#{changes}\n\n## Components\n\n#{components.join}\n" \
      "See `src/guide/reference/compatibility.md` for the tested platforms.\n"
    end

    def run(*command, env: {}, **options) = system(env, *command, **options) || raise(Error, "#{command.first} failed")

    def git(*arguments)
      out, errors, status = Open3.capture3('git', *arguments)
      status.success? ? out : raise(Error, "git #{arguments.first}: #{errors.strip}")
    end
  end
end

begin
  Release::FinalRelease.new(*ARGV).call
rescue Release::Error, SystemCallError => e
  abort "ci/release: no release was made: #{e.message}"
end
