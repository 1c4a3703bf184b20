# frozen_string_literal: true

require 'tmpdir'
require_relative '../../ci/release.d/crates'
require_relative 'source_server'

# Runs the scripts in a miniature release that pins HAProxy 3.0.1 and Debian's patches for it.
RSpec.describe 'ci/release blobs' do
  let(:root) { Dir.mktmpdir }
  let(:server) { SourceServer.new }
  let(:source) { 'haproxy/haproxy-3.0.1.tar.gz' }
  let(:patches) { 'haproxy/debian-3.0.1-1+deb13u1.tar.xz' }
  let(:upstream_path) { '/upstream/haproxy-3.0.1.tar.gz' }
  let(:debian_path) { '/debian/pool/haproxy_3.0.1.orig.tar.gz' }

  before do
    FileUtils.cp_r(File.join(RELEASE_DIR, 'ci'), root)
    write('ci/release.d/vendor', "#!/bin/sh\necho ci/release vendor \"$@\"\n", perm: 0o755)
    write('bin/bosh', File.read(File.join(__dir__, 'fake_bosh')), perm: 0o755)
    write('packages/haproxy/spec', File.read(File.join(RELEASE_DIR, 'packages/haproxy/spec')))
    write(Release::Blob::INDEX,
          { patches => entry('patches 3.0.1-1+deb13u1'), source => entry('source 3.0.1') }.to_yaml)
    write(Release::Blob::UPSTREAM, <<~YAML)
      # A comment.
      #{patches}:
        version: '3.0.1-1+deb13u1'
        source: haproxy
        series: '3.0'
        patches: true
      #{source}:
        version: '3.0.1'
        source: haproxy
        series: '3.0'
        url: #{server.url('/upstream/haproxy-%{version}.tar.gz')}
    YAML
    server.files[upstream_path] = 'source 3.0.1'
    publish('3.0.1-1+deb13u1')
    @env = server.configure_apt(File.join(root, 'apt')).merge('RELEASE_DIR' => root,
                                                              'PATH' => "#{root}/bin:#{ENV.fetch('PATH')}")
  end

  after do
    server.stop
    FileUtils.rm_rf(root)
  end

  def entry(text) = { 'size' => text.bytesize, 'sha' => "sha256:#{Digest::SHA256.hexdigest(text)}" }
  def read(path) = File.read(File.join(root, path))
  def config = [read(Release::Blob::INDEX), read(Release::Blob::UPSTREAM)]
  def blobs = Dir.glob('*/*', base: File.join(root, 'blobs')).to_h { |path| [path, read("blobs/#{path}")] }
  def source_requests = server.requests & [upstream_path, debian_path]

  def write(path, text, **options)
    FileUtils.mkdir_p(File.dirname(File.join(root, path)))
    File.write(File.join(root, path), text, **options)
  end

  # Makes these Debian versions of HAProxy the only ones on the mirror.
  def publish(*versions, compression: 'gz')
    server.publish(versions.to_h do |version|
      upstream = version[/(.*)-/, 1]
      ["haproxy #{version}",
       { "haproxy_#{upstream}.orig.tar.#{compression}" => "source #{upstream}",
         "haproxy_#{version}.debian.tar.xz" => "patches #{version}" }]
    end)
  end

  # Runs a shell command in the miniature release, checks its exit code and returns its output.
  def run(command, exit_code: 0)
    output, status = Open3.capture2e(@env, 'bash', '-euc', command, chdir: root)
    expect(status.exitstatus).to eq(exit_code), output
    output
  end

  describe 'download order' do
    it "prefers the upstream project's download" do
      run('ci/release blobs')
      expect(blobs).to eq(patches => 'patches 3.0.1-1+deb13u1', source => 'source 3.0.1')
      expect(source_requests).to eq([upstream_path])
    end

    { 'is missing' => [nil, '404'], 'has another SHA-256' => ['SOURCE 3.0.1', 'has sha256:'],
      'is truncated' => ['source', 'has 6 bytes'] }.each do |fault, (text, reason)|
      it "falls back to Debian's copy when the upstream file #{fault}" do
        server.files[upstream_path] = text
        expect(run('ci/release blobs')).to match(/#{upstream_path}: .*#{reason}/)
        expect(source_requests).to eq([upstream_path, debian_path])
        expect(blobs).to include(source => 'source 3.0.1')
      end
    end

    it 'keeps nothing and reports both origins when both copies are corrupt' do
      server.files.merge!(upstream_path => 'SOURCE 3.0.1', debian_path => 'SOURCE 3.0.1')
      expect(run('ci/release blobs', exit_code: 1))
        .to match(/could not fetch #{source}.*\n.*#{upstream_path}: .*has sha256:.*\n.*Debian.*Hash Sum mismatch/)
      expect(blobs.keys).to eq([patches])
    end

    it 'skips a valid blob, replaces a corrupt one and removes an unlisted one' do
      run('ci/release blobs')
      write("blobs/#{source}", 'SOURCE 3.0.1')
      write('blobs/haproxy/haproxy-3.0.0.tar.gz', 'source 3.0.0')
      server.requests.clear
      run('ci/release blobs')
      expect(server.requests).to eq([upstream_path])
      expect(blobs).to eq(patches => 'patches 3.0.1-1+deb13u1', source => 'source 3.0.1')
    end

    it 'does not suggest moving the pins when the mirror is unreachable' do
      server.stop
      ['ci/release blobs', 'ci/release blobs --check'].each do |command|
        output = run(command, exit_code: 1)
        expect(output).to include('apt-get update')
        expect(output).not_to include('--update')
      end
    end
  end

  describe '--update' do
    # Runs ci/release, which must fail, then the one command that it prints, then ci/release again without cached blobs.
    def follow_advice
      commands = run('ci/release', exit_code: 1).scan(%r{^ +(ci/.*)}).flatten
      expect(commands.size).to eq(1)
      output = run(commands.first)
      run('rm -r blobs; ci/release')
      output
    end

    it 'is the command that ci/release prints when Debian has replaced its patches' do
      publish('2.6.9-1', '3.0.1-1', '3.0.1-1+deb13u10', '3.0.1-1+deb13u9', '3.0.2~rc1-1', '3.2.0-1')
      expected = read(Release::Blob::UPSTREAM).gsub('deb13u1', 'deb13u10')
      expect(follow_advice).to include("ci/release vendor\n", 'ci/release compile haproxy')
      expect(blobs)
        .to eq('haproxy/debian-3.0.1-1+deb13u10.tar.xz' => 'patches 3.0.1-1+deb13u10', source => 'source 3.0.1')
      expect(read(Release::Blob::UPSTREAM)).to eq(expected)
    end

    it 'moves MariaDB only to a version to which the patches of the release apply' do
      write('packages/mariadb/spec', { 'files' => ['mariadb/mariadb-10.11.*.tar.gz', 'patches/*.patch'] }.to_yaml)
      write('src/patches/01-fix.patch', "--- a/file\n+++ b/file\n@@ -1 +1 @@\n-defect\n+fix\n")
      write(Release::Blob::INDEX, { 'mariadb/mariadb-10.11.1.tar.gz' => entry('old') }.to_yaml)
      write(Release::Blob::UPSTREAM, "mariadb/mariadb-10.11.1.tar.gz:\n  version: '10.11.1'\n  source: mariadb\n")
      update_to = lambda do |content, **options|
        write('server/file', content)
        archive = IO.popen(%w[tar cz server], 'rb', chdir: root, &:read)
        server.publish('mariadb 10.11.2-1' => { 'mariadb_10.11.2.orig.tar.gz' => archive })
        run('ci/release blobs --update mariadb/mariadb-10.11.1.tar.gz', **options)
      end
      expect { expect(update_to.call("other\n", exit_code: 1)).to include('src/patches/01-fix.patch does not apply') }
        .not_to(change { config })
      expect(update_to.call("defect\n")).to include('-> mariadb/mariadb-10.11.2.tar.gz')
    end

    it 'moves the upstream archive together with its patches, and its URL follows' do
      publish('3.0.2-1')
      server.files['/upstream/haproxy-3.0.2.tar.gz'] = 'source 3.0.2'
      follow_advice
      expect(blobs)
        .to eq('haproxy/debian-3.0.2-1.tar.xz' => 'patches 3.0.2-1', 'haproxy/haproxy-3.0.2.tar.gz' => 'source 3.0.2')
      expect(server.requests).to include('/upstream/haproxy-3.0.2.tar.gz')
    end

    it 'skips a version that the mirror lists but does not serve' do
      publish('3.0.1-1+deb13u1', '3.0.1-2', '3.0.1-3')
      server.files.delete_if { |path, _| path.match?(/(deb13u1|-3)\.debian/) }
      expect(follow_advice).to match(/skipping haproxy 3.0.1-3: .*404/)
      expect(blobs.keys).to eq(['haproxy/debian-3.0.1-2.tar.xz', source])
    end

    { 'names the old version' => %w[3.0.2-1 3.0.1], 'cannot match a repacked archive' => ['3.0.2+ds-1', '%{version}'] }
      .each do |reason, (version, in_url)|
      it "removes a URL that #{reason}" do
        write(Release::Blob::UPSTREAM, read(Release::Blob::UPSTREAM).sub('%{version}', in_url))
        publish(version)
        expect(follow_advice).to include('removed its `url`')
        expect(read(Release::Blob::UPSTREAM)).not_to include('url:')
      end
    end

    it 'leaves the newest version pinned' do
      expect { run("ci/release blobs --update #{source}") }.not_to(change { config })
    end

    it 'changes nothing when Debian has only older versions, other series or another compression' do
      before = config
      publish('3.0.0-1', '3.0.1-1', '3.2.0-1')
      expect(run("ci/release blobs --update #{patches}", exit_code: 1))
        .to include('3.0.0-1, 3.0.1-1, 3.2.0-1', 'docs/development/releasing.md')
      publish('3.0.2-1', compression: 'bz2')
      expect(run("ci/release blobs --update #{patches}", exit_code: 1))
        .to include('haproxy/haproxy-3.0.2.tar.bz2 does not match')
      expect(run('ci/release blobs --update haproxy', exit_code: 1)).to include('haproxy is not', source)
      expect([config, blobs]).to eq([before, {}])
    end
  end

  describe 'the check in ci/test' do
    def summary(other = 'true', **options)
      checks = "#{read('ci/test')[/^check_pins\(\).*?^\}/m]}; add_check pins check_pins; add_check other #{other}"
      run("source ci/test.d/runner.sh; #{checks}; select_checks gate; run_checks", **options)[/^== slowest checks.*/m]
    end

    it 'is quiet while each archive has one origin left' do
      server.publish('haproxy 3.0.1-1+deb13u1' => {
        'haproxy_3.0.1-1+deb13u1.debian.tar.xz' => 'patches 3.0.1-1+deb13u1'
      })
      expect(summary).not_to match(/warning/i)
    end

    it 'warns in the final summary about a vanished archive, even if blobs/ has a copy' do
      run('ci/release blobs')
      publish('3.0.1-2')
      expect(summary).to include('WARNING', "ci/release blobs --update #{patches}\n")
        .and match(/^All 2 checks passed .*WARNING.*\n\z/)
      expect(summary('false', exit_code: 1)).to include('WARNING', 'FAILED: other')
    end
  end

  it 'has an origin for each blob of this release, and an upstream URL only for unmodified archives' do
    Release::Blob.all
      .reject { |blob| blob.path == Release::Crates::BLOB || blob.path.start_with?('rust-1-linux/') }
      .each do |blob|
      expect(blob.url || blob.source).to be_a(String)
      expect(blob.url).to be_nil.or match(%r{\Ahttps?://[^%]+\.tar\.\w+\z})
      expect(blob.url).to be_nil if blob.path.include?('+')
    end
  end

  it 'records a blob in the format of `bosh add-blob` and preserves existing object IDs' do
    write(Release::Blob::INDEX, { 'z/z.tar' => { 'size' => 1, 'object_id' => 'there', 'sha' => 'sha256:0' } }.to_yaml)
    write('blobs/a/a.tar', 'an archive')
    expect(Release::Blob.record('a/a.tar', root)).to be(true)
    expect(Release::Blob.record('a/a.tar', root)).to be(false)
    expect(read(Release::Blob::INDEX)).to eq(<<~YAML)
      a/a.tar:
        size: 10
        sha: sha256:#{Digest::SHA256.hexdigest('an archive')}
      z/z.tar:
        size: 1
        object_id: there
        sha: sha256:0
    YAML
  end
end
