# frozen_string_literal: true

require 'tmpdir'
require_relative '../../ci/release.d/package'

# BOSH recompiles a package only when its fingerprint changes, so a change that the fingerprint misses is not deployed.
RSpec.describe 'The fingerprint of mariadb-galera' do
  around do |example|
    Dir.mktmpdir do |dir|
      @root = dir
      %w[src packages].each { |d| FileUtils.cp_r(File.join(RELEASE_DIR, d), dir) }
      %w[mariadb-galera/crates.tar rust-1-linux/rustc-1-x86_64-unknown-linux-gnu.tar.xz].each do |f|
        write("blobs/#{f}", 'an archive')
      end
      example.run
    end
  end

  def write(path, text)
    FileUtils.mkdir_p(File.dirname(File.join(@root, path)))
    File.write(File.join(@root, path), text)
  end

  def touch(path) = write(path, "#{File.read(File.join(@root, path))}\n")
  def fingerprint(name = 'mariadb-galera') = Release::Package.new(name, @root).fingerprint

  %w[src/workspace.toml src/Cargo.lock src/cargo-build.sh src/cli/Cargo.toml src/cli/main.rs src/protocol/lib.rs
     packages/mariadb-galera/packaging blobs/mariadb-galera/crates.tar].each do |file|
    it "changes when #{file} is modified" do
      expect { touch(file) }.to(change { fingerprint })
    end
  end

  it 'changes when a source file is added, and reverts when the file is removed' do
    before = fingerprint
    write('src/protocol/rules/new.rs', '')
    expect(fingerprint).not_to eq(before)
    FileUtils.rm(File.join(@root, 'src/protocol/rules/new.rs'))
    expect(fingerprint).to eq(before)
  end

  it 'ignores the backup sources and the model checker' do
    expect { %w[src/backup/main.rs src/model/lib.rs].each { |file| touch(file) } }.not_to(change { fingerprint })
    expect { touch('src/backup/main.rs') }.to(change { fingerprint('galera-backup') })
  end

  it 'changes when the dependencies change' do
    spec = File.read(File.join(@root, 'packages/mariadb-galera/spec'))
    expect { write('packages/mariadb-galera/spec', spec.sub('- rust-1-linux', '- rust-2-linux')) }
      .to(change { fingerprint })
  end

  it 'ignores files that BOSH does not include in the package' do
    expect { touch('packages/mariadb-galera/spec') }.not_to(change { fingerprint })
  end

  it 'fails with a hint when the crates archive is missing' do
    FileUtils.rm(File.join(@root, 'blobs/mariadb-galera/crates.tar'))
    expect { fingerprint }
      .to raise_error(Release::Error, /nothing matches mariadb-galera.crates.tar; .*`ci.release vendor`/)
  end

  it 'covers the files that Cargo.toml and Cargo.lock in the repository root link to' do
    expect(File.readlink(File.join(RELEASE_DIR, 'Cargo.toml'))).to eq('src/workspace.toml')
    expect(File.readlink(File.join(RELEASE_DIR, 'Cargo.lock'))).to eq('src/Cargo.lock')
    expect(Release::Package.new('mariadb-galera', @root).files.keys).to include('workspace.toml', 'Cargo.lock')
  end
end
