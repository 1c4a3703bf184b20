# frozen_string_literal: true

require 'tmpdir'
require_relative '../../ci/release.d/compile'

# Tests Release::Compile with dummy packages that inspect their environment. compile_spec.rb covers the real packages.
RSpec.describe 'ci/release compile' do
  let(:root) { Dir.mktmpdir('release-', '/var/tmp') }
  let(:lines) { [] }

  before do
    package('tool',
            "install -D /dev/stdin \"$BOSH_INSTALL_TARGET/bin/tool\" <<<'#!/bin/sh\necho a tool'\n" \
            'chmod +x "$BOSH_INSTALL_TARGET/bin/tool"')
    package('unrelated', 'touch "$BOSH_INSTALL_TARGET/unrelated"')
  end

  after { FileUtils.rm_rf(root) }

  def package(name, packaging, dependencies: [], files: { "#{name}/file" => 'text' })
    files.each { |path, text| write("src/#{path}", text) }
    FileUtils.mkdir_p(File.join(root, 'blobs'))
    write("packages/#{name}/packaging", "set -eu\n#{packaging}\n")
    write("packages/#{name}/spec", { 'name' => name, 'dependencies' => dependencies, 'files' => files.keys }.to_yaml)
  end

  def write(path, text)
    FileUtils.mkdir_p(File.dirname(File.join(root, path)))
    File.write(File.join(root, path), text)
  end

  def compiler(name)
    Release::Compile.new(Release::Package.new(name, root), cache: File.join(root, 'cache'),
                         progress: ->(line) { lines << line })
  end

  def compiled_file(name, file) = File.read(File.join(compiler(name).call, file))

  it 'runs the packaging script like bosh-agent: with bash -x, in the compile directory, with the BOSH_* variables' do
    package('probe', <<~'SH')
      env | sort >"$BOSH_INSTALL_TARGET/env"
      pwd >"$BOSH_INSTALL_TARGET/pwd"
      find . -type f | sort >"$BOSH_INSTALL_TARGET/files"
      echo "$-" >"$BOSH_INSTALL_TARGET/flags"
    SH
    expect(compiled_file('probe', 'env').lines(chomp: true)).to include(
      'BOSH_COMPILE_TARGET=/var/vcap/data/compile/probe', 'BOSH_INSTALL_TARGET=/var/vcap/packages/probe',
      'BOSH_PACKAGE_NAME=probe',
      "BOSH_PACKAGE_VERSION=#{Release::Package.new('probe', root).fingerprint}",
      'PATH=/usr/lib/ccache:/usr/sbin:/usr/bin:/sbin:/bin'
    )
    expect(compiled_file('probe', 'env')).not_to match(/^(HOME|CARGO\w*|GEM\w*|RUBY\w*)=/)
    expect(compiled_file('probe', 'pwd')).to eq("/var/vcap/data/compile/probe\n")
    expect(compiled_file('probe', 'files')).to eq("./packaging\n./probe/file\n")
    expect(compiled_file('probe', 'flags')).to include('x')
  end

  it 'rejects a script that replaces the BOSH_INSTALL_TARGET symlink' do
    package('probe', 'rm "$BOSH_INSTALL_TARGET"; mkdir "$BOSH_INSTALL_TARGET"')
    expect { compiler('probe').call }
      .to raise_error(Release::Error, /package probe replaced the BOSH_INSTALL_TARGET symlink/)
  end

  # `install -D` in uutils 0.7 replaces that symlink with a directory (uutils/coreutils issue 11469). The host's GNU
  # install does not, so compiling here would not detect the problem.
  it 'finds no `install -D` in the packaging scripts, or in the scripts that they source' do
    scripts = Release::Package.all.reject(&:vendored?).map { |package| package.directory('packaging') }
    # A sourced script is in src/, whether this package or a dependency ships it. The loop also visits what it appends.
    scripts.each do |script|
      File.read(script).scan(/^\s*(?:source|\.) +"?([^\s"]+)/) do |(sourced)|
        found = Dir.glob(File.join(RELEASE_DIR, 'src/**', File.basename(sourced)))
        expect(found).not_to be_empty, "#{script} sources #{sourced}, which is not in src/"
        scripts.concat(found - scripts)
      end
    end
    expect(scripts).to include(end_with('/cargo-build.sh'), end_with('/compile.env'))
    expect(scripts.select { |script| File.read(script).match?(/^[^#\n]*\binstall\b.* -[a-zA-Z]*D/) }).to eq([])
  end

  it 'blocks network access' do
    package('probe',
            'ip -brief link >"$BOSH_INSTALL_TARGET/link"; ' \
            'if (exec 3<>/dev/tcp/127.0.0.1/9) 2>"$BOSH_INSTALL_TARGET/error"; then exit 1; fi')
    expect(compiled_file('probe', 'link')).to match(/\Alo\s+DOWN/)
    expect(compiled_file('probe', 'link').lines.size).to eq(1)
    expect(compiled_file('probe', 'error')).to include('unreachable')
  end

  it 'mounts only the declared dependencies, read-only' do
    package('probe', <<~'SH', dependencies: ['tool'])
      ls /var/vcap/packages >"$BOSH_INSTALL_TARGET/packages"
      /var/vcap/packages/tool/bin/tool >"$BOSH_INSTALL_TARGET/output"
      if touch /var/vcap/packages/tool/mine; then exit 1; fi
    SH
    compiler('unrelated').call
    expect(compiled_file('probe', 'packages')).to eq("probe\ntool\n")
    expect(compiled_file('probe', 'output')).to eq("a tool\n")
  end

  it 'hides software installed locally on the host' do
    package('probe', 'ls -A /root /usr/local /home >"$BOSH_INSTALL_TARGET/found"')
    expect(compiled_file('probe', 'found').scan(/^[^:\n]+$/)).to eq([])
  end

  it 'caches the result and recompiles when a dependency changes' do
    package('probe', ': nothing', dependencies: ['tool'])
    2.times { compiler('probe').call }
    expect(lines.grep(/^compiled/).map { |l| l[/\w+ \w+/] }).to eq(['compiled tool', 'compiled probe'])
    write('src/tool/file', 'other text')
    compiler('probe').call
    expect(lines.grep(/^compiled/).size).to eq(4)
  end

  it 'discards a failed build and shows the end of its log' do
    package('probe', "touch \"$BOSH_INSTALL_TARGET/half\"\necho 'the compiler crashed' >&2\nexit 7")
    2.times do
      expect { compiler('probe').call }
        .to raise_error(Release::Error, /package probe failed to compile; last lines of .*the compiler crashed/m)
    end
    expect(compiler('probe')).not_to be_compiled
    expect(Dir.children(File.join(root, 'cache')).grep(/\Aprobe-/)).to eq([])
  end

  it 'rejects a package with missing files' do
    package('probe', ': nothing')
    FileUtils.rm(File.join(root, 'src/probe/file'))
    expect { compiler('probe').call }.to raise_error(Release::Error, %r{package probe: nothing matches probe/file})
  end

  it 'rejects a vendored dependency' do
    package('probe', ': nothing', dependencies: ['tool'])
    FileUtils.rm_rf(File.join(root, 'packages/tool'))
    write('packages/tool/spec.lock', { 'name' => 'tool', 'fingerprint' => 'abc' }.to_yaml)
    expect { compiler('probe').call }.to raise_error(Release::Error, /package tool is vendored/)
  end
end
