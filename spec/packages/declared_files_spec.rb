# frozen_string_literal: true

require 'pathname'
require 'open3'
require_relative '../../ci/release.d/crates'

# Compares each package's spec with what its packaging script uses. Blob names come from config/blobs.yml, so the
# blobs need not be downloaded.
RSpec.describe 'The packages' do
  packages = Release::Package.all.reject(&:vendored?)
  index = Release::Blob.index
  upstream = Release::Blob.upstream

  define_method(:packages) { packages }
  define_method(:index) { index }

  # Returns the listed blobs and the files in src/ that match a glob.
  def matching_files(glob)
    blobs = index.keys.select { |path| File.fnmatch?(glob, path, File::FNM_PATHNAME | File::FNM_DOTMATCH) }
    blobs + Dir.glob(glob, File::FNM_DOTMATCH, base: File.join(RELEASE_DIR, 'src'))
  end

  # Returns the packaging script, followed by the files from src/ that it sources.
  def full_script(package)
    [package.packaging,
     *package.packaging.scan(%r{^source \./(\S+)}).flatten.map { |path| File.read(package.files.fetch(path)) }].join
  end

  # Returns the package paths that the packaging script mentions, such as 'socat/socat-*.tar.bz2', with braces expanded.
  def referenced_paths(package)
    folders = package.globs.filter_map { |g| g[%r{\A[\w-]+/}] }.uniq
    script = full_script(package).lines.grep_v(/^\s*#/).join
    script.scan(/(?<![\w\/"}.-])(?:#{folders.map { |f| Regexp.escape(f) }.join('|')})[^\s"';]+/).flat_map do |path|
      alternatives = path[/\{([^}]+)\}/, 1] or next [path]
      alternatives.split(',').map { |one| path.sub(/\{[^}]+\}/, one) }
    end
  end

  packages.each do |package|
    describe package.name do
      it 'has a spec with a matching name and a packaging script' do
        expect(package.spec['name']).to eq(package.name)
        expect(package.packaging).to start_with("set -eu\n")
      end

      it 'has no unmatched glob, which the bosh CLI would reject' do
        expect(package.globs.select { |glob| matching_files(glob).empty? }).to eq([])
      end

      it 'declares every file that its packaging script uses, and uses every archive that it declares' do
        paths = referenced_paths(package)
        declared = package.globs.flat_map { |glob| matching_files(glob) }
        expect(paths).not_to be_empty
        expect(paths.reject { |path| declared.any? { |file| File.fnmatch?(path, file, File::FNM_PATHNAME) } }).to eq([])
        archives = declared & index.keys
        expect(archives.reject { |file| paths.any? { |path| File.fnmatch?(path, file, File::FNM_PATHNAME) } }).to eq([])
      end

      it 'matches one version of each archive' do
        expect(package.globs.grep(/\*.*\.tar/).to_h { |glob| [glob, matching_files(glob).size] }.values).to all(eq(1))
      end

      it 'depends on exactly the packages that its packaging script references' do
        named = package.packaging.scan(%r{/var/vcap/packages/([\w-]+)}).flatten.uniq
        expect(named).to match_array(package.spec.fetch('dependencies', []))
        expect(package.dependencies.map(&:name) - Release::Package.all.map(&:name)).to eq([])
      end

      it 'uses neither the network nor host-specific paths' do
        expect(full_script(package))
          .not_to match(%r{https?://|\b(?:curl|wget|git|apt(?:-get)?|rustup)\s|/usr/local|\$HOME|/root})
      end
    end
  end

  it 'compile both MariaDB series identically, except for the archive and the line editing library' do
    scripts = %w[mariadb mariadb-11-8].map do |name|
      Release::Package.new(name).packaging.lines.grep_v(%r{^$|mariadb/mariadb-|readline|libedit}i)
    end
    expect(scripts.last).to eq(scripts.first)
  end

  %w[mariadb-galera galera-backup].each do |name|
    it "include in #{name} the sources of exactly the workspace crates that it builds" do
      tree, status = Open3.capture2(*%W[cargo tree --locked --package #{name} --edges normal,build --prefix none],
                                    chdir: RELEASE_DIR)
      expect(status).to be_success
      built = tree.scan(%r{\(/.*/src/([\w-]+)\)}).flatten.uniq
      globs = built.map { |dir| "#{dir}/**/*.rs" }
      # A crate can include another crate's file with `#[path]`.
      included = Dir.glob(globs, base: File.join(RELEASE_DIR, 'src')).flat_map do |file|
        File.read(File.join(RELEASE_DIR, 'src', file)).scan(/^#\[path = "(.+)"\]/).map do |path,|
          Pathname(file).dirname.join(path).to_s
        end
      end
      expect(Release::Package.new(name).globs.grep(/\.rs\z/)).to match_array(globs + included)
    end
  end

  it 'are each used by a job or as a compile dependency' do
    jobs = Dir[File.join(RELEASE_DIR, 'jobs/*/spec')].flat_map { |file| YAML.load_file(file)['packages'] || [] }
    needed = jobs + packages.flat_map { |p| p.spec.fetch('dependencies', []) }
    # The job that runs haproxy is `proxy`.
    expect(Release::Package.all.map(&:name) - needed - ['haproxy']).to eq([])
    expect(jobs - Release::Package.all.map(&:name)).to eq([])
  end

  describe 'config/blobs.yml' do
    it 'lists the size and SHA-256 of every blob, sorted like `bosh add-blob`' do
      expect(index.keys).to eq(index.keys.sort)
      expect(index.values).to all(match(a_hash_including('size' => be > 10_000, 'sha' => match(/\Asha256:\h{64}\z/))))
    end

    it 'lists no unused blob' do
      expect(index.keys - packages.flat_map { |p| p.globs.flat_map { |g| matching_files(g) } }).to eq([])
    end

    it 'has a version and a license for each blob in config/upstream.yml' do
      expect(upstream.keys).to eq(index.keys - [Release::Crates::BLOB])
      upstream.each do |path, entry|
        expect(path).to include(entry['version'])
        expect(entry)
          .to include('name' => be_a(String), 'license' => match(/\A[A-Z]/), 'shipped' => be(true).or(be(false)))
      end
    end
  end
end
