# frozen_string_literal: true

require 'open3'
require 'tmpdir'

# The real scripts in a release of one small package. Where the bosh CLI is not installed, bosh_stand_in takes its place.
RSpec.describe 'ci/release --final' do
  real = system('which', 'bosh', out: File::NULL)
  let(:home) { Dir.mktmpdir }
  let(:root) { File.join(home, 'release') }
  let(:made) { 'releases/mariadb-galera/mariadb-galera' }

  def read(path) = File.read(File.join(root, path))
  def run(*command) = Open3.capture2e({ 'HOME' => home, 'PATH' => "#{home}/bin:#{ENV.fetch('PATH')}" }, *command, chdir: root)
  def run!(*command) = run(*command).then { |out, status| status.success? ? out : raise(out) }
  def commit = run!('git add -A && git -c user.name=a -c user.email=a@example.com commit -qm change')
  def programs(version) = write('src/Cargo.toml', %(version = "#{version}"\n)) && commit
  def final(version) = programs(version) && run!('ci/release', '--final', version) && commit
  def news(text) = write('CHANGELOG.md', read('CHANGELOG.md').sub("Unreleased\n", "Unreleased\n\n#{text}\n")) && commit
  def files = run!('find . -name .git -prune -o -type f -exec sha256sum {} + | sort')

  def write(path, text)
    FileUtils.mkdir_p(File.dirname(file = File.expand_path(path, root)))
    File.write(file, text, perm: text.start_with?('#!') ? 0o755 : 0o644)
  end

  def refuses(*arguments, why)
    before = files
    out, status = run('ci/release', '--final', *arguments)
    expect([status.exitstatus, out, files]).to match([1, %r{^ci/release: no release was made: .*#{why}}m, before])
  end

  before do
    Dir.glob(%w[.gitignore LICENSE config/final.yml ci/release ci/release.d/*], base: RELEASE_DIR).each { |f| write(f, File.binread(File.join(RELEASE_DIR, f))) }
    { 'ci/blobs' => "#!/bin/sh\nmkdir -p blobs", 'ci/vendor' => "#!/bin/sh\n", 'config/blobs.yml' => '{}',
      'config/upstream.yml' => '{a: {name: Galera, version: 4, shipped: true}, b: {name: Check, version: 1}}',
      'packages/p/spec' => '{name: p, files: [file]}', 'packages/p/packaging' => ':', 'src/file' => 'text',
      'jobs/j/spec' => '{name: j, packages: [p]}', 'jobs/j/monit' => '',
      'CHANGELOG.md' => "# Changelog\n\n## Unreleased\n\n- First.\n" }.each { |path, text| write(path, text) }
    write('../bin/bosh', File.read(File.join(__dir__, 'bosh_stand_in'))) unless real
    run!('git init -q')
    commit
  end

  after { FileUtils.rm_rf(home) }

  it 'makes one release after the other, each with its own section and notes' do
    final('1.9.0')
    news('- Second.')
    final('1.10.0')
    expect(read('CHANGELOG.md').gsub(/\d{4}-\d\d-\d\d/, 'DAY'))
      .to eq("# Changelog\n\n## Unreleased\n\n## 1.10.0 - DAY\n\n- Second.\n\n## 1.9.0 - DAY\n\n- First.\n")
    expect(read("#{made}-1.10.0.md")).to start_with("# mariadb-galera 1.10.0\n\n- Second.\n\n## Parts\n\n- Galera 4\n\n")
    expect(run!('git ls-files').split).to include("#{made}-1.9.0.yml", "#{made}-1.10.0.yml", '.final_builds/packages/p/index.yml')
    expect(run!('git status --short --ignored')).to include('!! .blobstore/', '!! mariadb-galera-1.10.0.tgz')
  end

  it 'refuses bad input, and changes nothing' do
    %w[v1.0.0 1.0 1.00.0].each { |version| refuses(version, 'is no version') }
    refuses('1.0.0', 'nowhere/x.tgz', 'cannot be written')
    programs('0.1.0')
    refuses('1.0.0', 'the programs would tell version 0.1.0')
    write('src/new', '')
    refuses('1.0.0', 'commit or remove.*src/new')
  end

  it 'refuses what does not follow from the last release, and changes nothing' do
    final('1.0.0')
    refuses('1.1.0', 'says nothing under "## Unreleased"')
    news('- Second.')
    refuses('1.0.0', 'exists already')
    refuses('0.9.0', 'lower than the last one, 1.0.0')
    run!('rm -r .blobstore')
    refuses('1.1.0', '.blobstore lacks')
  end

  it 'keeps nothing of a CLI that failed half-way' do
    write('../bin/bosh', "#!/bin/sh\nmkdir releases; touch releases/half; exit 1")
    programs('1.0.0')
    refuses('1.0.0', 'bosh failed')
  end

  it 'leaves a development release possible for whoever has no blobstore' do
    final('1.0.0')
    run!('git clean -qxfd && ci/release')
    expect(files).to include('./mariadb-galera.tgz')
  end

  it 'leaves all that the CLI needs to make the tarball again' do
    skip 'NOT BUILT HERE: the bosh CLI is not installed, so the other examples ran with a stand-in' unless real
    final('1.0.0')
    run!("rm -r src && bosh create-release #{made}-1.0.0.yml --tarball=again.tgz")
    # The CLI leaves the jobs' lists of packages out of release.MF then.
    again, first = %w[again mariadb-galera-1.0.0].map { |name| run!('tar', 'xzOf', "#{name}.tgz", '--exclude=release.MF').b }
    expect(again).to eq(first).and(satisfy { |bytes| !bytes.empty? })
  end
end
