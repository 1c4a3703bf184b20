# frozen_string_literal: true

require 'open3'
require_relative '../../ci/release.d/blobs'
require_relative '../../ci/release.d/compile'

# Checks the release's packages, compiled as on a compilation VM. Small packages are compiled on demand from blobs
# that must already be fetched. The large ones take longer than all other tests together, so they are skipped unless
# `ci/release compile` has built them.
RSpec.describe 'Package', :packages do
  small = %w[rust-1-linux mariadb-galera galera-backup socat haproxy galera-4]
  large = %w[mariadb mariadb-11-8]

  # Returns the ELF files in a compiled package.
  def binaries(directory)
    Dir.glob(File.join(directory, '**/*')).select do |f|
      File.file?(f) && !File.symlink?(f) && File.binread(f, 4) == "\x7FELF".b
    end
  end

  # Runs a command with the package mounted at /var/vcap/packages/NAME.
  def run(directory, name, *command)
    script = <<~'SH'
      mkdir -p /var/vcap
      mount -t tmpfs tmpfs /var/vcap
      mkdir -p "/var/vcap/packages/$2"
      mount --bind "$1" "/var/vcap/packages/$2"
      shift 2
      exec "$@"
    SH
    path = { 'PATH' => '/usr/sbin:/usr/bin:/sbin:/bin' }
    out, status = Open3.capture2e(path, 'unshare', '--mount', 'sh', '-euc', script, 'sh', directory, name, *command)
    expect(status).to be_success, out
    out
  end

  shared_examples 'a compiled package' do |name|
    it 'is stripped and contains no static libraries' do
      sections = binaries(directory).to_h do |f|
        [f.delete_prefix(directory), Open3.capture2('readelf', '--wide', '--sections', f).first]
      end
      expect(sections).not_to be_empty
      expect(sections.select { |_, s| s.match?(/ \.(?:symtab|debug_info)\b/) }.keys).to eq([])
      expect(Dir.glob(File.join(directory, '**/*.{a,la,o}'))).to eq([])
    end unless name == 'rust-1-linux'

    # `configure` enables any library that it finds, and the host has more libraries than a stemcell.
    it 'links only against libraries that stemcells provide' do
      needed = binaries(directory).flat_map do |file|
        Open3.capture2('readelf', '--dynamic', file).first.scan(/NEEDED.*\[(.*)\.so/).flatten
      end
      expect(needed.uniq - %w[c m gcc_s stdc++ ssl crypto crypt z ncurses tinfo].map { |it| "lib#{it}" })
        .to all(start_with('ld-linux'))
    end unless name == 'rust-1-linux'

    it 'has no RPATH or RUNPATH other than $ORIGIN' do
      binaries(directory).each do |file|
        dynamic = Open3.capture2('readelf', '--dynamic', file).first
        expect(dynamic.scan(/R(?:UN)?PATH.*\[(.*)\]/).flatten.grep_v(/\A\$ORIGIN/)).to eq([]), file
      end
    end
  end

  (small + large).each do |name|
    describe name do
      before(:all) do
        compile = Release::Compile.new(Release::Package.new(name),
                                       progress: ->(line) { RSpec.configuration.reporter.message("  #{line}") })
        globs = [compile.package, *compile.package.dependencies].flat_map(&:globs)
        missing = Release::Blob.all.select do |blob|
          globs.any? { |g| File.fnmatch?(g, blob.path, File::FNM_PATHNAME) } && blob.mismatch
        end
        if missing.any?
          skip "NOT BUILT HERE: package #{name} needs the blobs #{missing.map(&:path).join(', ')}; " \
               "run `ci/release blobs #{name}`"
        elsif large.include?(name) && !compile.compiled?
          skip "NOT BUILT HERE: package #{name} has not been compiled from the current sources; " \
               "run `ci/release compile #{name}`"
        end
        @directory = compile.call
      end

      let(:directory) { @directory }

      include_examples 'a compiled package', name

      case name
      when 'rust-1-linux'
        it 'has the layout of bosh-package-rust-release, with a bosh/compile.env that sets PATH' do
          script =
            "source /var/vcap/packages/#{name}/bosh/compile.env; cargo --version; rustc --version; echo $CARGO_HOME"
          expect(run(directory, name, 'bash', '-euc', script)).to match(
            %r{\Acargo (\d\S+) .*\nrustc \1 .*\n/var/vcap/packages/rust-1-linux/.cargo\n\z}
          )
          expect(File).to exist(File.join(directory, 'bosh/runtime.env'))
        end
      when 'mariadb-galera'
        it 'contains only the executable, a working link for each program, man pages, completions and the guide' do
          programs = File.read(File.join(RELEASE_DIR, 'src/cli/main.rs')).scan(/^    \("(galera-[a-z]+)", /).flatten
          manuals, rest = Dir.glob('**/*', base: directory).partition do |path|
            path.match?(%r{\Ashare/(man|bash-completion|zsh|guide)\b})
          end
          expect(manuals).to include('share/man/man1/galera-ctl.1', 'share/bash-completion/completions/galera-ctl.bash',
                                     'share/guide/troubleshooting/on-call.md')
          expect(rest).to match_array(['share', 'bin', 'bin/mariadb-galera', *programs.map { |b| "bin/#{b}" }])
          programs.each do |b|
            expect(run(directory, name, "/var/vcap/packages/#{name}/bin/#{b}", '--help')).to include('Usage')
          end
        end
      when 'galera-backup'
        it 'contains only the executable' do
          expect(Dir.glob('**/*', base: directory)).to match_array(%w[bin bin/galera-backup])
          expect(run(directory, name, "/var/vcap/packages/#{name}/bin/galera-backup", '--help')).to include('Usage')
        end
      when 'socat'
        it 'supports TLS for SST' do
          expect(run(directory, name, "/var/vcap/packages/#{name}/bin/socat", '-V'))
            .to include('define WITH_OPENSSL 1', 'socat version 1.8')
        end
      when 'haproxy'
        it 'is built with OpenSSL and the Prometheus exporter' do
          output = run(directory, name, "/var/vcap/packages/#{name}/bin/haproxy", '-vv')
          expect(output).to match(/Built with OpenSSL version/).and match(/Built with the Prometheus exporter/)
        end
      when 'galera-4'
        it 'contains the provider library and garbd in the expected version' do
          # Galera reports its version without the leading 26, which is the wsrep API version.
          version = Release::Blob.upstream
            .find { |path, _| path.start_with?('galera-4/galera') }.last['version'].delete_prefix('26.')
          expect(run(directory, name, "/var/vcap/packages/#{name}/bin/garbd", '--version')).to include(" #{version}")
          expect(File.binread(File.join(directory, 'lib/libgalera_smm.so'))).to include("#{version}(r")
        end
      when 'mariadb', 'mariadb-11-8'
        it 'contains the server, client and mariadb-backup in the expected version, with wsrep and native AIO' do
          version = Release::Blob.upstream
            .fetch(Release::Package.new(name).files.keys.grep(%r{/mariadb-}).first)['version']
          output = %w[mariadbd mariadb mariadb-backup].map do |b|
            run(directory, name, "/var/vcap/packages/#{name}/bin/#{b}", '--version')
          end
          expect(output).to all(include(version))
          options = run(directory, name, "/var/vcap/packages/#{name}/bin/mariadbd", '--no-defaults', '--user=root',
                        '--verbose', '--help')
          expect(options).to include('--wsrep-provider=').and match(/^innodb-use-native-aio\s+TRUE$/)
        end

        it 'initializes a data directory' do
          Dir.mktmpdir do |dir|
            run(directory, name, "/var/vcap/packages/#{name}/bin/mariadb-install-db", '--no-defaults',
                "--basedir=/var/vcap/packages/#{name}",
                "--datadir=#{dir}/data", '--user=root', '--auth-root-authentication-method=socket', '--skip-test-db')
            expect(Dir.children(File.join(dir, 'data'))).to include('ibdata1', 'mysql')
          end
        end
      end
    end
  end
end
