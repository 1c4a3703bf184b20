# frozen_string_literal: true

require 'open3'
require 'tmpdir'

# Runs the real scripts on a release with one small package. Uses fake_bosh if the bosh CLI is not installed.
RSpec.describe 'ci/release --final' do
  bosh_installed = system('which', 'bosh', out: File::NULL)
  let(:home) { Dir.mktmpdir }
  let(:root) { File.join(home, 'release') }
  let(:release_prefix) { 'releases/mariadb-galera/mariadb-galera' }

  def read(path) = File.read(File.join(root, path))

  def run(*command)
    Open3.capture2e({ 'HOME' => home, 'PATH' => "#{home}/bin:#{ENV.fetch('PATH')}" }, *command, chdir: root)
  end

  def run!(*command) = run(*command).then { |out, status| status.success? ? out : raise(out) }
  def commit = run!('git add -A && git -c user.name=a -c user.email=a@example.com commit -qm change')

  def set_cargo_version(version)
    write('src/workspace.toml', %([workspace.package]\nversion = "#{version}"\n)) && commit
  end

  def release_final(version) = set_cargo_version(version) && run!('ci/release', '--final', version) && commit

  def add_changelog_entry(text)
    write('CHANGELOG.md', read('CHANGELOG.md').sub("Unreleased\n", "Unreleased\n\n#{text}\n")) && commit
  end

  def files = run!('find . -name .git -prune -o -type f -exec sha256sum {} + | sort')

  def write(path, text)
    FileUtils.mkdir_p(File.dirname(file = File.expand_path(path, root)))
    File.write(file, text, perm: text.start_with?('#!') ? 0o755 : 0o644)
  end

  def expect_refusal(*arguments, reason)
    before = files
    out, status = run('ci/release', '--final', *arguments)
    expect([status.exitstatus, out, files]).to match([1, %r{^ci/release: no release was made: .*#{reason}}m, before])
  end

  before do
    Dir.glob(%w[.gitignore LICENSE config/final.yml ci/release ci/release.d/*], base: RELEASE_DIR).each do |f|
      write(f, File.binread(File.join(RELEASE_DIR, f)))
    end
    { 'ci/release.d/blobs' => "#!/bin/sh\nmkdir -p blobs", 'ci/release.d/vendor' => "#!/bin/sh\n",
      'config/blobs.yml' => '{}',
      'config/upstream.yml' => '{a: {name: Galera, version: 4, shipped: true}, b: {name: Check, version: 1}}',
      'packages/p/spec' => '{name: p, files: [file]}', 'packages/p/packaging' => ':', 'src/file' => 'text',
      'jobs/j/spec' => '{name: j, packages: [p]}', 'jobs/j/monit' => '',
      'CHANGELOG.md' => "# Changelog\n\n## Unreleased\n\n- First.\n" }.each { |path, text| write(path, text) }
    write('../bin/bosh', File.read(File.join(__dir__, 'fake_bosh'))) unless bosh_installed
    run!('git init -q')
    commit
  end

  after { FileUtils.rm_rf(home) }

  it 'builds consecutive releases, each with its own changelog section and release notes' do
    release_final('1.9.0')
    add_changelog_entry('- [Second](a.md).')
    release_final('1.10.0')
    expect(read('CHANGELOG.md').gsub(/\d{4}-\d\d-\d\d/, 'DAY'))
      .to eq("# Changelog\n\n## Unreleased\n\n## 1.10.0 - DAY\n\n- [Second](a.md).\n\n## 1.9.0 - DAY\n\n- First.\n")
    expect(read("#{release_prefix}-1.10.0.md"))
      .to start_with("# mariadb-galera 1.10.0\n\n- [Second](../../a.md).\n\n## Components\n\n- Galera 4\n\n")
    expect(run!('git ls-files').split)
      .to include("#{release_prefix}-1.9.0.yml", "#{release_prefix}-1.10.0.yml", '.final_builds/packages/p/index.yml')
    expect(run!('git status --short --ignored')).to include('!! .blobstore/', '!! mariadb-galera-1.10.0.tgz')
  end

  it 'rejects invalid input without changing any file' do
    %w[v1.0.0 1.0 1.00.0].each { |version| expect_refusal(version, 'is not a valid version') }
    expect_refusal('1.0.0', 'nowhere/x.tgz', 'cannot write')
    set_cargo_version('0.1.0')
    expect_refusal('1.0.0', 'the executables would report version 0.1.0')
    write('src/new', '')
    expect_refusal('1.0.0', 'commit or remove.*src/new')
  end

  it 'rejects a release that conflicts with the previous one without changing any file' do
    release_final('1.0.0')
    expect_refusal('1.1.0', 'has no entries under "## Unreleased"')
    add_changelog_entry('- Second.')
    expect_refusal('1.0.0', 'already exists')
    expect_refusal('0.9.0', 'lower than the latest release, 1.0.0')
    run!('rm -r .blobstore')
    expect_refusal('1.1.0', '.blobstore is missing')
  end

  it 'leaves no partial release when the bosh CLI fails' do
    write('../bin/bosh', "#!/bin/sh\nmkdir releases; touch releases/half; exit 1")
    set_cargo_version('1.0.0')
    expect_refusal('1.0.0', 'bosh failed')
  end

  it 'still allows a development release in a clone without the blobstore' do
    release_final('1.0.0')
    run!('git clean -qxfd && ci/release')
    expect(files).to include('./mariadb-galera.tgz')
  end

  it 'keeps everything that the bosh CLI needs to rebuild the tarball' do
    skip 'NOT BUILT HERE: the bosh CLI is not installed, so the other examples used fake_bosh' unless bosh_installed
    release_final('1.0.0')
    run!("rm -r src && bosh create-release #{release_prefix}-1.0.0.yml --tarball=again.tgz")
    # Exclude release.MF, because the bosh CLI omits the jobs' package lists when it rebuilds a tarball.
    again, first = %w[again mariadb-galera-1.0.0].map do |name|
      run!('tar', 'xzOf', "#{name}.tgz", '--exclude=release.MF').b
    end
    expect(again).to eq(first).and(satisfy { |bytes| !bytes.empty? })
  end
end
