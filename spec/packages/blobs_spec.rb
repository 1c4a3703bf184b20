# frozen_string_literal: true

require 'tmpdir'
require_relative '../../ci/release.d/blobs'

RSpec.describe 'ci/blobs' do
  let(:root) { Dir.mktmpdir }
  let(:good) { 'an archive' }
  let(:lines) { [] }
  let(:blob) { Release::Blob.all(root).first }

  before do
    Dir.mkdir(File.join(root, 'config'))
    Dir.mkdir(File.join(root, 'elsewhere'))
    write_config(Release::Blob::INDEX, 'socat/x.tar' => { 'size' => good.bytesize, 'sha' => "sha256:#{Digest::SHA256.hexdigest(good)}" })
  end

  after { FileUtils.rm_rf(root) }

  def write_config(file, data) = File.write(File.join(root, file), data.to_yaml)

  # Stubs the Debian download to return `text`, or to fail if `text` is nil.
  def stub_download(text)
    write_config(Release::Blob::UPSTREAM, 'socat/x.tar' => { 'source' => 'socat', 'version' => '1.2' })
    allow(Release::Origins::Debian).to receive(:new).and_return(debian)
    allow(debian).to receive(:fetch) do |name, version, into|
      raise Release::Error, 'Not Found' unless text
      File.join(into, "#{name}_#{version}.orig.tar").tap { |file| File.write(file, text) }
    end
  end

  let(:debian) { instance_double(Release::Origins::Debian) }

  def fetch = blob.fetch(progress: ->(line) { lines << line })

  it 'downloads the Debian source archive by name and version' do
    stub_download(good)
    fetch
    expect(File.read(blob.file)).to eq(good)
    expect(lines).to eq(["socat/x.tar from Debian's source package socat 1.2"])
  end

  it 'reports a failed or corrupt download with a hint, and leaves no partial file' do
    { nil => 'Not Found', 'an archivE' => /the download has sha256:\h+, expected sha256:\h+/, 'short' => 'the download has 5 bytes, expected 10' }.each do |text, reason|
      stub_download(text)
      expect { fetch }.to raise_error(Release::Error) { |error|
        expect(error.message).to match(/\Acould not fetch socat\/x.tar from Debian's source package socat 1.2: #{reason}$/)
        expect(error.message).to match(%r{^  Put a file of 10 bytes with sha256:\h+ at blobs/socat/x.tar})
      }
      expect(Dir.children(File.join(root, 'blobs/socat'))).to eq([])
    end
  end

  it 'fails for a blob without a source' do
    write_config(Release::Blob::UPSTREAM, {})
    expect { fetch }.to raise_error(Release::Error, %r{config/upstream.yml has no `source` for this blob})
  end

  it 'skips a valid blob and downloads a corrupt one again' do
    stub_download(good)
    fetch
    fetch
    expect(lines.size).to eq(1)
    File.write(blob.file, 'an archivE')
    fetch
    expect([lines.size, File.read(blob.file)]).to eq([2, good])
  end

  it 'removes the archive of an earlier version' do
    stub_download(good)
    fetch
    File.write(File.join(root, 'blobs/socat/w.tar'), good)
    expect([Release::Blob.remove_unlisted(root), Dir.children(File.join(root, 'blobs/socat'))]).to eq([['socat/w.tar'], ['x.tar']])
  end

  it 'locates every blob without a hard-coded URL' do
    without_source = Release::Blob.upstream.reject { |path, entry| entry['source'] || path.start_with?('rust-1-linux/') }
    expect(without_source).to eq({})
    expect(File.read('config/upstream.yml') + File.read('ci/release.d/origins.rb')).not_to match(%r{https?://})
  end

  it 'records a blob in the format of `bosh add-blob` and preserves existing object IDs' do
    write_config(Release::Blob::INDEX, 'z/z.tar' => { 'size' => 1, 'object_id' => 'there', 'sha' => 'sha256:0' })
    FileUtils.mkdir_p(File.join(root, 'blobs/a'))
    File.write(File.join(root, 'blobs/a/a.tar'), good)
    expect(Release::Blob.record('a/a.tar', root)).to be(true)
    expect(Release::Blob.record('a/a.tar', root)).to be(false)
    expect(File.read(File.join(root, Release::Blob::INDEX))).to eq(<<~YAML)
      a/a.tar:
        size: 10
        sha: sha256:#{Digest::SHA256.hexdigest(good)}
      z/z.tar:
        size: 1
        object_id: there
        sha: sha256:0
    YAML
  end
end
