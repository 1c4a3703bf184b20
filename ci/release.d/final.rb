# frozen_string_literal: true

require 'open3'
require_relative 'blobs'
require_relative 'changelog'

module Release
  # `ci/release --final`. The CLI works in a clone, so a failure leaves no half of a release here.
  class Final
    NAME = 'mariadb-galera'
    # As config/final.yml has it.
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
      check_programs
      run('ci/blobs')
      run('ci/vendor', '--check')
      # ci/blobs states the crates anew where Cargo.lock has changed.
      check_tree
      Dir.mktmpdir { |dir| take(*build(dir)) }
      puts "Made #{@tarball}. Read #{file('md')}, keep #{BLOBSTORE} safe, and then:",
           "  git add CHANGELOG.md releases .final_builds && git commit -m 'Release #{@version}' && git tag v#{@version}"
    end

    private

    def file(ending, version = @version) = "releases/#{NAME}/#{NAME}-#{version}.#{ending}"

    def check_version
      raise Failed, "#{@version.inspect} is no version: give three numbers, such as 1.2.0" unless @version.match?(VERSION)
      known = @changelog.versions + Dir[file('yml', '*')].map { |f| f[/-([\d.]+)\.yml\z/, 1] } + git('tag').scan(/^v(.*)/).flatten
      raise Failed, "version #{@version} exists already" if known.include?(@version)
      last = @changelog.versions.map { |v| Gem::Version.new(v) }.max
      raise Failed, "version #{@version} is lower than the last one, #{last}" if last && Gem::Version.new(@version) < last
    end

    def check_tree
      changed = git('status', '--porcelain', '--untracked-files=normal')
      raise Failed, "commit or remove these changes first:\n#{changed}" unless changed.empty?
      raise Failed, "#{Changelog::FILE} says nothing under \"## Unreleased\"" if @changelog.empty?
      raise Failed, "#{@tarball} cannot be written" if File.directory?(@tarball) || !File.writable?(File.dirname(@tarball))
    end

    # What did not change since an earlier release is taken from the blobstore, and not put there again.
    def check_blobstore
      ids = Dir['.final_builds/**/index.yml'].flat_map { |index| YAML.load_file(index)['builds'].values.map { |b| b['blobstore_id'] } }
      missing = ids.count { |id| !File.file?(File.join(BLOBSTORE, id)) }
      raise Failed, "#{BLOBSTORE} lacks #{missing} of the files of earlier releases: put their blobstore there" if missing.positive?
    end

    # Members tell each other this version, and operators read it in `status`.
    def check_programs
      told = File.read('src/Cargo.toml')[/^version = "(.*)"/, 1]
      raise Failed, "the programs would tell version #{told}: set #{@version} in src/Cargo.toml, build, and commit" unless told == @version
    end

    def build(dir)
      clone, tarball = File.join(dir, 'release'), File.join(dir, 'release.tgz')
      git('clone', '--quiet', '--shared', '.', clone)
      FileUtils.cp_r('blobs', clone)
      FileUtils.mkdir_p(BLOBSTORE)
      File.symlink(File.realpath(BLOBSTORE), File.join(clone, BLOBSTORE))
      # The CLI has a cache in HOME, which would hide a damaged blobstore.
      run('bosh', '--non-interactive', 'create-release', '--final', "--version=#{@version}", "--tarball=#{tarball}", env: { 'HOME' => dir }, chdir: clone)
      File.write(File.join(clone, file('md')), notes)
      File.write(File.join(clone, Changelog::FILE), @changelog.released(@version))
      [clone, tarball]
    end

    def take(clone, tarball)
      FileUtils.mv(tarball, @tarball)
      FileUtils.cp_r(['.final_builds', 'releases', Changelog::FILE].map { |part| File.join(clone, part) }, '.')
    end

    def notes
      parts = Blob.upstream('.').values.select { |part| part['shipped'] }.map { |part| "- #{part['name']} #{part['version']}\n" }
      "# #{NAME} #{@version}\n\n#{@changelog.unreleased}\n\n## Parts\n\n#{parts.join}\nWhat was run where: `docs/compatibility.md`.\n"
    end

    def run(*command, env: {}, **options) = system(env, *command, **options) || raise(Failed, "#{command.first} failed")

    def git(*arguments)
      out, errors, status = Open3.capture3('git', *arguments)
      status.success? ? out : raise(Failed, "git #{arguments.first}: #{errors.strip}")
    end
  end
end

begin
  Release::Final.new(*ARGV).call
rescue Release::Failed, SystemCallError => e
  abort "ci/release: no release was made: #{e.message}"
end
