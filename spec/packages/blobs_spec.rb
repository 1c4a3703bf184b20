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
    config(Release::Blob::INDEX, 'socat/x.tar' => { 'size' => good.bytesize, 'sha' => "sha256:#{Digest::SHA256.hexdigest(good)}" })
  end

  after { FileUtils.rm_rf(root) }

  def config(file, tree) = File.write(File.join(root, file), tree.to_yaml)

  # What comes of Debian's source package; none where nothing could be had.
  def offered(text)
    config(Release::Blob::UPSTREAM, 'socat/x.tar' => { 'source' => 'socat', 'version' => '1.2' })
    allow(Release::Origins::Debian).to receive(:new).and_return(debian)
    allow(debian).to receive(:fetch) do |name, version, into|
      raise Release::Failed, 'Not Found' unless text
      File.join(into, "#{name}_#{version}.orig.tar").tap { |file| File.write(file, text) }
    end
  end

  let(:debian) { instance_double(Release::Origins::Debian) }

  def fetch = blob.fetch(progress: ->(line) { lines << line })

  it 'takes what Debian has of this name and version' do
    offered(good)
    fetch
    expect(File.read(blob.file)).to eq(good)
    expect(lines).to eq(["socat/x.tar from Debian's source package socat 1.2"])
  end

  it 'says what was wrong, and what a person can do; leaves nothing behind' do
    { nil => 'Not Found', 'an archivE' => /what came has sha256:\h+, not sha256:\h+/, 'short' => 'what came has 5 bytes, not 10' }.each do |text, why|
      offered(text)
      expect { fetch }.to raise_error(Release::Failed) { |error|
        expect(error.message).to match(/\Asocat\/x.tar could not be had from Debian's source package socat 1.2: #{why}$/)
        expect(error.message).to match(%r{^  Put a file of 10 bytes with sha256:\h+ at blobs/socat/x.tar})
      }
      expect(Dir.children(File.join(root, 'blobs/socat'))).to eq([])
    end
  end

  it 'says so when nothing tells where it is from' do
    config(Release::Blob::UPSTREAM, {})
    expect { fetch }.to raise_error(Release::Failed, %r{config/upstream.yml names no source of it})
  end

  it 'asks nobody for a file that is there, and fetches one again that is not what is stated' do
    offered(good)
    fetch
    fetch
    expect(lines.size).to eq(1)
    File.write(blob.file, 'an archivE')
    fetch
    expect([lines.size, File.read(blob.file)]).to eq([2, good])
  end

  it 'removes the archive of an earlier version' do
    offered(good)
    fetch
    File.write(File.join(root, 'blobs/socat/w.tar'), good)
    expect([Release::Blob.remove_unstated(root), Dir.children(File.join(root, 'blobs/socat'))]).to eq([['socat/w.tar'], ['x.tar']])
  end

  it 'needs no address: each archive is named' do
    named = Release::Blob.upstream.reject { |path, said| said['source'] || path.start_with?('rust-1-linux/') }
    expect(named).to eq({})
    expect(File.read('config/upstream.yml') + File.read('ci/release.d/origins.rb')).not_to match(%r{https?://})
  end

  it 'records a file as `bosh add-blob` does, sorted and without a header; what is recorded keeps its place in the blobstore' do
    config(Release::Blob::INDEX, 'z/z.tar' => { 'size' => 1, 'object_id' => 'there', 'sha' => 'sha256:0' })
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
