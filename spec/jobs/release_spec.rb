# frozen_string_literal: true

require_relative 'support/rendering'

RSpec.describe 'The release', type: :rendering do
  jobs = Dir.children(File.join(RELEASE_DIR, 'jobs')).sort.to_h do |name|
    [name, YAML.load_file(File.join(RELEASE_DIR, 'jobs', name, 'spec'))]
  end
  pem = { 'ca' => 'CA', 'certificate' => 'C', 'private_key' => 'K' }
  full_properties = { 'mariadb' => { 'tls' => { 'replication' => pem, 'server' => pem } },
                      'galera-agent' => {
                        'password' => 'x',
                        'tls' => { 'ca' => 'CA', 'server' => pem.except('ca'), 'client' => pem.except('ca') }
                      },
                      'bootstrap' => {},
                      'proxy' => { 'stats' => { 'password' => 'x', 'tls' => pem.except('ca') },
                                   'inactive_port' => 3307 },
                      'smoke-tests' => { 'password' => 'x' }, 'diagnose' => {}, 'arbitrator' => {}, 'report' => {},
                      'backup' => Rendering::LOCAL_BACKUPS }

  define_method(:jobs) { jobs }
  define_method(:files_of) { |name| render_unvalidated(name, properties: full_properties.fetch(name, {})) }
  def read(*path) = File.read(File.join(RELEASE_DIR, *path))
  def packages = Dir.children(File.join(RELEASE_DIR, 'packages'))

  jobs.each do |job, spec|
    describe "job #{job}" do
      let(:directory) { File.join(RELEASE_DIR, 'jobs', job) }
      let(:templates) do
        Dir.glob('**/*', File::FNM_DOTMATCH, base: File.join(directory, 'templates')).select do |f|
          File.file?(File.join(directory, 'templates', f))
        end
      end

      it 'lists exactly the existing templates in its spec, each rendered to the same path' do
        expect(spec['templates'].keys).to match_array(templates)
        expect(spec['templates']).to all(satisfy { |source, target| source.delete_suffix('.erb') == target })
      end

      it 'is named after its directory, and so are the links that it provides' do
        expect(spec['name']).to eq(job)
        # The database and mysql links are named after the link types that other releases consume.
        expect((spec['provides'] || []).map { |l| l['name'] } - %w[database mysql]).to all(eq(job))
      end

      it 'exposes only declared properties through its links' do
        shared = (spec['provides'] || []).flat_map { |l| l['properties'] }
        expect(shared - (spec['properties'] || {}).keys).to eq([])
      end

      it 'uses packages of this release' do
        expect(spec['packages'] - packages).to eq([])
      end

      it 'describes every property, in lines of at most 80 columns' do
        expect(spec['properties'].select { |_, d| d['description'].to_s.strip.empty? }.keys).to eq([])
        expect(read('jobs', job, 'spec').lines.map(&:chomp).select { |l| l.size > 80 }).to eq([])
      end

      it 'has scripts that contain no ERB and pass shellcheck' do
        scripts = templates.grep(%r{\Abin/}).map { |f| File.join(directory, 'templates', f) }
        expect(scripts.select { |f| File.read(f).include?('<%') }).to eq([])
        next if templates.empty?

        output, status = Open3.capture2e('shellcheck', *scripts)
        expect(status).to be_success, output
      end

      it 'has entry points that only exec an executable of this release' do
        # The entry points call these two scripts, which wrap the stemcell's firewall and systemd.
        (templates.grep(%r{\Abin/}) - %w[bin/close-admin-port bin/lift-task-limit]).each do |file|
          lines = read('jobs', job, 'templates', file).lines
          expect(lines.size).to be <= 10
          # galera-ctl finds the configuration of the member or arbitrator on its VM.
          if job == 'diagnose' && lines.last == %(exec /var/vcap/packages/mariadb-galera/bin/galera-ctl diagnose "$@"\n)
            next
          end

          # The writer's fence cannot exec its hook, because it must kill the server if the hook fails.
          command = file == 'bin/on-view-change' ? "exec #{lines.grep(/galera-hook/).first}" : lines.last
          executable = %r{/var/vcap/packages/(mariadb-galera|galera-backup)/bin/galera-[a-z]+}
          expect(command).to match(%r{\Aexec #{executable} --config /var/vcap/jobs/\S+\.yml})
          config = command[%r{--config /var/vcap/jobs/(\S+)}, 1]
          owner, path = config.split('/', 2)
          expect(jobs.fetch(owner)['templates'].values).to include(path)
        end
      end

      it 'leaves no ERB tags in rendered files' do
        files_of(job).each { |file, text| expect(text).not_to include('<%'), file }
      end
    end
  end

  describe 'monit' do
    { 'mariadb' => 'galera-start', 'galera-agent' => 'galera-agent', 'proxy' => 'galera-proxy',
      'arbitrator' => 'galera-arbitrator', 'backup' => 'galera-backup' }.each do |job, program|
      it "watches the pid file of #{program} in group vcap" do
        monit = render(job, 'monit')
        expect(monit)
          .to include("check process #{job}\n", "with pidfile /var/vcap/sys/run/#{job}/#{program}.pid", 'group vcap')
        expect(monit).to include("start program \"/var/vcap/jobs/#{job}/bin/start\" with timeout 30 seconds")
        expect(monit.scan('check process').size).to eq(1)
      end

      # Covers: D5
      it "passes --log to #{program}, because monit discards the output of early failures" do
        log = "--log /var/vcap/sys/log/#{job}/#{program}.log"
        expect(files_of(job).slice('bin/start', 'bin/stop').values).to all(include(log))
      end

      it "has scripts for #{job} that detach, and need neither monit's API nor runit (jammy) nor systemd (noble)" do
        # lift-task-limit does nothing without systemd, as in every lab.
        scripts = files_of(job).select { |file, _| file.start_with?('bin/') }.except('bin/lift-task-limit')
        expect(scripts['bin/start']).to include(' --detach')
        expect(scripts.values.join.lines.grep_v(/\A#/).grep(/\b(monit|chpst|sv|systemctl|systemd-run)\b/)).to eq([])
      end

      # Covers: H6, Q21
      it "has no port or load check for #{job}, so that a slow response causes no restart" do
        expect(render(job, 'monit')).not_to match(/\bif\b/)
      end
    end

    # Covers: K9
    it 'has a stop timeout above that of mariadbd and below that of BOSH' do
      limit = render('mariadb', 'monit')[/stop program \S+ with timeout (\d+) seconds/, 1].to_i
      mariadbd = jobs['mariadb']['properties']['stop_timeout']['default'][/\A(\d+)s\z/, 1].to_i
      expect(limit).to be > mariadbd + 20
      expect(limit).to be < 300
    end

    it 'has no service for errands' do
      expect(%w[bootstrap diagnose smoke-tests].map { |job| render(job, 'monit') }).to all(eq(''))
    end

    # Covers: H17
    it 'restarts the agent without touching mariadbd' do
      expect(files_of('galera-agent').slice('monit', 'bin/start', 'bin/stop').values.join)
        .not_to match(/galera-start|mariadbd/)
    end
  end

  describe 'packages' do
    it 'include every source file that Cargo needs' do
      globs = %w[mariadb-galera galera-backup mariadb mariadb-11-8 galera-4].flat_map do |name|
        YAML.safe_load(read('packages', name, 'spec'))['files']
      end
      packed = globs.flat_map { |g| Dir.glob(g, base: File.join(RELEASE_DIR, 'src')) }.uniq
      sources = Dir.glob('**/*', base: File.join(RELEASE_DIR, 'src')).select do |f|
        File.file?(File.join(RELEASE_DIR, 'src', f))
      end
      # Test-only files and job templates are left out, and the toolchain is a separate package.
      expect(sources.reject do |f|
        f.end_with?('.md', 'clippy.toml') || f.include?('/fixtures/') ||
          f.start_with?('rust-1-linux/', 'model/', 'job-templates/', 'guide/')
      end - packed).to eq([])
      # The bosh CLI archives a symlink instead of its target, and skips the files behind a symlink to a directory.
      src = File.realpath('src', RELEASE_DIR)
      expect(packed.reject { |f| File.realpath(f, src) == File.join(src, f) }).to eq([])
    end

    it 'contain every program that a script or configuration file refers to' do
      bins = ['mariadb-galera', *read('src/cli/main.rs').scan(/^    \("(galera-[a-z]+)", /).flatten]
      named = jobs.keys.flat_map do |job|
        files_of(job).values.join.scan(%r{/var/vcap/packages/mariadb-galera/bin/([\w-]+)}).flatten
      end
      expect(named.uniq - bins).to eq([])
      packaging = read('packages/mariadb/packaging')
      member = JSON.parse(files_of('mariadb')['config/member.yml'])
      expect(member['mariadb'].values_at('program', 'install_program').map { |f| File.basename(f) })
        .to all(satisfy { |f| packaging.include?(f) })
      expect(files_of('mariadb')['config/my.cnf'])
        .to include('wsrep_provider = /var/vcap/packages/galera-4/lib/libgalera_smm.so')
      expect(read('packages/galera-4/packaging')).to include('"$BOSH_INSTALL_TARGET/lib/libgalera_smm.so"')
    end

    it 'put socat, which the SST script calls, on the PATH of mariadbd' do
      expect(read('src/host/processes/child_command.rs')[/SOCAT_DIR: .*"(.*)"/, 1])
        .to eq('/var/vcap/packages/socat/bin')
      expect(read('packages/socat/packaging')).to include('"$BOSH_INSTALL_TARGET/bin/socat"')
    end
  end

  it 'defines the environment of child processes in one place, and creates no temporary file in TMPDIR' do
    sources = Dir.glob('src/**/*.rs', base: RELEASE_DIR).grep_v(%r{tests(/|\.rs)|^src/model/})
    using = lambda do |pattern|
      sources.select { |path| read(path).split(/^#\[cfg\(test\)\]\n(?:pub\S* )?mod tests \{/).first.match?(pattern) }
    end
    expect(using.(/(?<!clap::)\bCommand::new\b/)).to eq(['src/host/processes/child_command.rs'])
    expect(using.(/\b(tempdir|tempfile|temp_dir|NamedTempFile::new|TempDir::new)\(\)/)).to eq([])
  end

  it 'has the Apache License 2.0, a release name and a blobs file' do
    expect(read('LICENSE').lines.first(3).join).to match(/Apache License\s+Version 2\.0/)
    expect(YAML.load_file(File.join(RELEASE_DIR, 'config/final.yml'))['name']).to eq('mariadb-galera')
    expect(YAML.load_file(File.join(RELEASE_DIR, 'config/blobs.yml'))).to be_a(Hash)
  end
end
