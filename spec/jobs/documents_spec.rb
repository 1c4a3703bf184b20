# frozen_string_literal: true

require_relative 'support/rendering'
require 'open3'
require 'tmpdir'

# Checks that the commands, files and properties mentioned in documents and program output exist.
RSpec.describe 'References in documents and messages', type: :rendering do
  def read(path) = File.read(File.join(RELEASE_DIR, path))

  documents = %w[README.md CONTRIBUTING.md SECURITY.md docs/src/explanation/architecture.md docs/operations.md docs/src/reference/limitations.md docs/src/explanation/forecast.md docs/runbook.md docs/interface.md docs/development/releasing.md docs/development/pipeline.md docs/coming-from-cf-mysql-and-pxc.md docs/alerts.yml]
  texts = documents + Dir.children(File.join(RELEASE_DIR, 'jobs')).map { |job| "jobs/#{job}/spec" }
  sources = Dir.glob('src/**/*.rs', base: RELEASE_DIR)

  # Returns path => matches of the pattern, for the files that have any.
  define_method(:scan_files) { |pattern, paths = (texts + sources)| paths.to_h { |path| [path, read(path).scan(pattern).uniq] }.reject { |_, found| found.empty? } }

  def job_spec(job)
    path = "jobs/#{job}/spec"
    File.exist?(File.join(RELEASE_DIR, path)) ? YAML.safe_load(read(path)) : {}
  end

  def scripts(job) = (job_spec(job)['templates'] || {}).values

  let(:galera_ctl) { Rendering.program('galera-ctl') }

  def help(*command) = Open3.capture2e(galera_ctl, *command, '--help').first

  it 'name only scripts and files that the job has' do
    found = scan_files(%r{/var/vcap/jobs/([a-z-]+)/((?:bin|config)/[A-Za-z0-9_./-]*[a-z])})
    expect(found).to include('docs/runbook.md', 'src/protocol/shell_commands.rs')
    missing = found.transform_values { |all| all.reject { |job, file| job == 'any' || scripts(job).any? { |s| s == file || s.start_with?("#{file}/") } } }
    expect(missing.reject { |_, all| all.empty? }).to eq({})
  end

  it 'name only errands that exist' do
    errands = scan_files(/bosh (?:-d \S+ )?run-errand ([a-z-]+)/)
    expect(errands.values.flatten.uniq).to include('bootstrap', 'diagnose', 'smoke-tests')
    expect(errands.values.flatten.uniq.reject { |job| scripts(job).include?('bin/run') }).to eq([])
  end

  # Without --instance an errand fails while any instance is stopped or gone, and mysql/0 may be that instance.
  it 'advise errands and bosh ssh only on a running instance' do
    advice = sources.grep_v(/tests/) + Dir.glob('{jobs/*/spec,docs/{runbook,operations,backups,forecast}.md,docs/alerts.yml}', base: RELEASE_DIR)
    expect(scan_files(%r{bosh run-errand [a-z-]++(?! --instance mysql/[N1-9]).*|bosh ssh mysql/0}, advice)).to eq({})
  end

  it 'use only galera-ctl commands and options that exist', :executables do
    commands = scan_files(/galera-ctl((?: --config FILE)?(?: [a-z][a-z-]*)+)((?: --[a-z-]+(?:=\S+| "[^"]*"| [A-Za-z0-9]\S*)?)*)/, documents + sources)
    known = help[/Commands:(.*?)Options:/m].scan(/^  ([a-z-]+)  /).flatten
    expect(known).to include('status', 'rejoin', 'maintenance')
    wrong = commands.flat_map do |path, all|
      all.filter_map do |words, options|
        first, second = words.sub(' --config FILE', '').split
        # Skip prose such as "galera-ctl is not on the PATH".
        next if path.end_with?('.rs') && !known.include?(first) && options.empty?
        next "#{path}: galera-ctl #{first}" unless known.include?(first)
        help_text = second && help(first).match?(/^  #{second}  /) ? help(first, second) : help(first)
        missing = options.scan(/--[a-z-]+/).reject { |option| help_text.include?(option) }
        "#{path}: galera-ctl #{first} #{missing.join(' ')}" unless missing.empty?
      end
    end
    expect(wrong).to eq([])
  end

  it 'keep help texts within 80 columns', :executables do
    commands = help[/Commands:(.*?)Options:/m].scan(/^  ([a-z-]+)  /).flatten - ['help']
    helps = Rendering.programs.map { |p| [p] } + commands.map { |c| [galera_ctl, c] } + %w[on off start].map { |c| [galera_ctl, 'maintenance', c] }
    helps += [%w[member out], %w[writer move], %w[schema change]].map { |c| [galera_ctl, *c] }
    wide = helps.to_h { |command| [command.join(' '), Open3.capture2e(*command, '--help').first.lines.map(&:chomp).select { |l| l.size > 80 }] }
    expect(wide.reject { |_, lines| lines.empty? }).to eq({})
  end

  it 'include man pages and shell completions', :executables do
    Dir.mktmpdir do |share|
      expect(system([galera_ctl, 'mariadb-galera'], 'manuals', share)).to be(true)
      expect(system(Rendering.program('galera-backup'), 'manuals', share)).to be(true)
      expect(File.read("#{share}/man/man1/galera-ctl-maintenance-on.1")).to include('.TH galera-ctl-maintenance-on 1', '\-\-reason')
      expect(Dir.children("#{share}/zsh/site-functions")).to match_array(%w[_galera-backup _galera-bootstrap _galera-ctl])
      tab = 'source "$0"; COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); $(complete -p "$1" | grep -o "_galera\S*") "$1" "${@: -1}" "${@: -2:1}"; echo "${COMPREPLY[@]}"'
      { 'galera-ctl fore' => 'forecast', 'galera-ctl maintenance on --rea' => '--reason', 'galera-bootstrap --dry' => '--dry-run' }.each do |typed, word|
        script = "#{share}/bash-completion/completions/#{typed.split.first}.bash"
        expect(Open3.capture2e('bash', '-c', tab, script, *typed.split).first.strip).to eq(word)
      end
    end
  end

  it 'exit quietly when the output pipe is closed', :executables do
    error_log = File.join(RELEASE_DIR, 'src/diagnostics/diagnosis/fixtures/seed_000_error_log.txt')
    { "#{galera_ctl} timeline #{error_log}" => 0, "#{galera_ctl} --help" => 0, "#{galera_ctl} maintenance --help" => 0 }.each do |command, code|
      out, status = Open3.capture2e('bash', '-c', "(sleep 0.3; #{command}; echo $? >&2) | true")
      expect([out.strip, status.exitstatus]).to eq([code.to_s, 0]), command
    end
  end

  it 'use only documented requirement tags, and cover every requirement' do
    known = read('docs/development/requirements.md').scan(/^\| ([A-Z]\d+) \|/).flatten
    tests = sources + Dir.glob('spec/**/*_spec.rb', base: RELEASE_DIR)
    used = tests.reject { |path| path.include?('fixtures') }.to_h do |path|
      text = read(path)
      [path, text.scan(/(?<![\w%])[ABCDGHKQRST]\d{1,2}(?=[,:) ]|$)/) + text.scan(/\bfn ((?:[a-z]\d+_)+)/).flatten.flat_map { |codes| codes.upcase.split('_') }]
    end
    expect(used.transform_values { |codes| codes.uniq - known }.reject { |_, codes| codes.empty? }).to eq({})
    expect(known - used.values.flatten).to eq([])
  end

  it 'name only repository files that exist' do
    found = scan_files(%r{(?:^|[\s`(])((?:ci|templates/ops|templates|docs)/[a-z0-9-]+(?:\.[a-z0-9]+)*)\b}, documents).values.flatten.uniq
    expect(found).to include('ci/test', 'docs/runbook.md', 'templates/ops/no-tls.yml')
    expect(found.reject { |path| File.exist?(File.join(RELEASE_DIR, path)) }).to eq([])
  end

  it 'describe the same request bodies as openapi.yaml' do
    paths = YAML.safe_load(read('docs/src/reference/openapi.yaml'), aliases: true)['paths']
    documented = read('docs/interface.md').scan(%r{^\| `POST (/v1/[a-z/-]+)` \| yes \| `\{(.*?)\}`[:;]}).to_h
    expect(documented.keys).to include('/v1/start', '/v1/fence', '/v1/maintenance')
    names = ->(schema) { schema.fetch('properties').keys }
    schemas = documented.keys.to_h { |path| [path, paths.dig(path, 'post', 'requestBody', 'content', 'application/json', 'schema')] }
    wrong = documented.reject do |path, body|
      outer = body.gsub(/\{.*?\}/, '').gsub(/: [^,]*/, '').split(/,\s*/).map { |n| n.strip.split.first }
      outer.sort == names.call(schemas[path]).sort
    end
    expect(wrong).to eq({})
  end

  it 'keep the README within 150 lines, and show status pages taken from real output' do
    expect(read('README.md').lines.size).to be <= 150
    expect(read('spec/golden/pages/status-readme.txt')).to include(read('docs/operations.md')[/^(NoPrimaryReachable:.*?)^```/m, 1])
  end

  it 'link only to files and headings that exist' do
    anchors = ->(path) { read(path).scan(/^#+ (.*)/).flatten.map { |heading| heading.downcase.gsub(/[^\w -]/, '').tr(' ', '-') } }
    links = scan_files(/\]\((?!https?:)([^)#\s]*)(?:#([^)]+))?\)/, Dir.glob('{,docs/}*.md', base: RELEASE_DIR))
    expect(links['README.md']).to include(['docs/src/explanation/architecture.md', 'proofs'])
    broken = links.flat_map do |source, targets|
      targets.filter_map do |file, anchor|
        target = file.empty? ? source : File.join(File.dirname(source), file)
        "#{source}: #{file}##{anchor}" unless File.exist?(File.join(RELEASE_DIR, target)) && (anchor.nil? || anchors.call(target).include?(anchor))
      end
    end
    expect(broken).to eq([])
  end

  it 'name only properties that the job has' do
    jobs = { 'm' => 'mariadb', 'a' => 'galera-agent', 'p' => 'proxy', 's' => 'smoke-tests' }
    in_migration_guide = read('docs/coming-from-cf-mysql-and-pxc.md').scan(/`([maps]) ([a-z_.]+)/).map { |job, name| [jobs.fetch(job), name.chomp('.')] }
    in_operations = read('docs/operations.md')[/^## Common properties.*?^## /m].scan(/^\| ([a-z-]+) \| (`[^|]*)\|/).reject { |job, _| job == 'job' }
    in_operations = in_operations.flat_map { |job, cell| cell.sub(/:.*/, '').scan(/`([a-z_.]+)[*`]/).flatten.map { |name| [job, name.chomp('.')] } }
    expect(in_operations).to include(%w[mariadb gcache_size], %w[proxy stats])
    missing = (in_migration_guide + in_operations).reject { |job, name| job_spec(job)['properties'].keys.any? { |p| p == name || p.start_with?("#{name}.") } }
    expect(missing).to eq([])
  end
end
