# frozen_string_literal: true

require_relative 'rendering'
require 'open3'
require 'tmpdir'

# What documents and programs tell people to run is there, by the name that they tell.
RSpec.describe 'What people are told to run', type: :rendering do
  def read(path) = File.read(File.join(RELEASE_DIR, path))

  documents = %w[README.md docs/forecast.md docs/runbook.md docs/interface.md docs/release.md docs/pipeline.md docs/coming-from-cf-mysql-and-pxc.md docs/alerts.yml]
  texts = documents + Dir.children(File.join(RELEASE_DIR, 'jobs')).map { |job| "jobs/#{job}/spec" }
  sources = Dir.glob('src/**/*.rs', base: RELEASE_DIR)

  # path => what the pattern finds there
  define_method(:named) { |pattern, paths = (texts + sources)| paths.to_h { |path| [path, read(path).scan(pattern).uniq] }.reject { |_, found| found.empty? } }

  def spec_of(job)
    path = "jobs/#{job}/spec"
    File.exist?(File.join(RELEASE_DIR, path)) ? YAML.safe_load(read(path)) : {}
  end

  def scripts(job) = (spec_of(job)['templates'] || {}).values

  let(:galera_ctl) { Rendering.program('galera-ctl') }

  def help(*command) = Open3.capture2e(galera_ctl, *command, '--help').first

  it 'is a script or file that the job has' do
    found = named(%r{/var/vcap/jobs/([a-z-]+)/((?:bin|config)/[A-Za-z0-9_./-]*[a-z])})
    expect(found).to include('docs/runbook.md', 'src/words/commands.rs')
    missing = found.transform_values { |all| all.reject { |job, file| job == 'any' || scripts(job).any? { |s| s == file || s.start_with?("#{file}/") } } }
    expect(missing.reject { |_, all| all.empty? }).to eq({})
  end

  it 'is an errand that there is' do
    errands = named(/bosh (?:-d \S+ )?run-errand ([a-z-]+)/)
    expect(errands.values.flatten.uniq).to include('bootstrap', 'diagnose', 'smoke-tests')
    expect(errands.values.flatten.uniq.reject { |job| scripts(job).include?('bin/run') }).to eq([])
  end

  it 'is a command of galera-ctl, with options that it has', :executables do
    commands = named(/galera-ctl((?: --config FILE)?(?: [a-z][a-z-]*)+)((?: --[a-z-]+(?:=\S+| "[^"]*"| [A-Za-z0-9]\S*)?)*)/, documents + sources)
    known = help[/Commands:(.*?)Options:/m].scan(/^  ([a-z-]+)  /).flatten
    expect(known).to include('status', 'rejoin', 'maintenance')
    wrong = commands.flat_map do |path, all|
      all.filter_map do |words, options|
        first, second = words.sub(' --config FILE', '').split
        # "galera-ctl is on no path": prose, and no command.
        next if path.end_with?('.rs') && !known.include?(first) && options.empty?
        next "#{path}: galera-ctl #{first}" unless known.include?(first)
        told = second && help(first).match?(/^  #{second}  /) ? help(first, second) : help(first)
        missing = options.scan(/--[a-z-]+/).reject { |option| told.include?(option) }
        "#{path}: galera-ctl #{first} #{missing.join(' ')}" unless missing.empty?
      end
    end
    expect(wrong).to eq([])
  end

  it 'fits a terminal of 80 columns, as far as it is help', :executables do
    commands = help[/Commands:(.*?)Options:/m].scan(/^  ([a-z-]+)  /).flatten - ['help']
    helps = Rendering.programs.map { |p| [p] } + commands.map { |c| [galera_ctl, c] } + %w[on off start].map { |c| [galera_ctl, 'maintenance', c] }
    helps += [%w[member out], %w[writer move], %w[schema change]].map { |c| [galera_ctl, *c] }
    wide = helps.to_h { |command| [command.join(' '), Open3.capture2e(*command, '--help').first.lines.map(&:chomp).select { |l| l.size > 80 }] }
    expect(wide.reject { |_, lines| lines.empty? }).to eq({})
  end

  it 'has a man page, and is completed by a shell', :executables do
    Dir.mktmpdir do |share|
      expect(system([galera_ctl, 'mariadb-galera'], 'manuals', share)).to be(true)
      expect(File.read("#{share}/man/man1/galera-ctl-maintenance-on.1")).to include('.TH galera-ctl-maintenance-on 1', '\-\-reason')
      expect(Dir.children("#{share}/zsh/site-functions")).to match_array(%w[_galera-backup _galera-bootstrap _galera-ctl])
      tab = 'source "$0"; COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); $(complete -p "$1" | grep -o "_galera\S*") "$1" "${@: -1}" "${@: -2:1}"; echo "${COMPREPLY[@]}"'
      { 'galera-ctl fore' => 'forecast', 'galera-ctl maintenance on --rea' => '--reason', 'galera-bootstrap --dry' => '--dry-run' }.each do |typed, word|
        script = "#{share}/bash-completion/completions/#{typed.split.first}.bash"
        expect(Open3.capture2e('bash', '-c', tab, script, *typed.split).first.strip).to eq(word)
      end
    end
  end

  it 'is told to whoever reads on, and quietly to whoever went away', :executables do
    seed = File.join(RELEASE_DIR, 'src/cluster/diagnosis/fixtures/seed_000_error_log.txt')
    { "#{galera_ctl} timeline #{seed}" => 0, "#{galera_ctl} --help" => 0, "#{galera_ctl} maintenance --help" => 0 }.each do |command, code|
      out, status = Open3.capture2e('bash', '-c', "(sleep 0.3; #{command}; echo $? >&2) | true")
      expect([out.strip, status.exitstatus]).to eq([code.to_s, 0]), command
    end
  end

  it 'is a requirement that is written down, and each of those is named' do
    known = read('docs/requirements.md').scan(/^\| ([A-Z]\d+) \|/).flatten
    tests = sources + Dir.glob('spec/**/*_spec.rb', base: RELEASE_DIR)
    used = tests.reject { |path| path.include?('fixtures') }.to_h do |path|
      text = read(path)
      [path, text.scan(/(?<![\w%])[ABCDGHKQRST]\d{1,2}(?=[,:) ]|$)/) + text.scan(/\bfn ((?:[a-z]\d+_)+)/).flatten.flat_map { |codes| codes.upcase.split('_') }]
    end
    expect(used.transform_values { |codes| codes.uniq - known }.reject { |_, codes| codes.empty? }).to eq({})
    expect(known - used.values.flatten).to eq([])
  end

  it 'is a file or program of this repository' do
    found = named(%r{(?:^|[\s`(])((?:ci|templates/ops|templates|docs)/[a-z0-9-]+(?:\.[a-z0-9]+)*)\b}, documents).values.flatten.uniq
    expect(found).to include('ci/test', 'docs/runbook.md', 'templates/ops/tls.yml')
    expect(found.reject { |path| File.exist?(File.join(RELEASE_DIR, path)) }).to eq([])
  end

  it 'is a body that the agent takes, as its description has it' do
    paths = YAML.safe_load(read('docs/openapi.yaml'), aliases: true)['paths']
    told = read('docs/interface.md').scan(%r{^\| `POST (/v1/[a-z]+)` \| yes \| `\{(.*?)\}`[:;]}).to_h
    expect(told.keys).to include('/v1/start', '/v1/hold', '/v1/maintenance')
    names = ->(schema) { schema.fetch('properties').keys }
    taken = told.keys.to_h { |path| [path, paths.dig(path, 'post', 'requestBody', 'content', 'application/json', 'schema')] }
    wrong = told.reject do |path, body|
      outer = body.gsub(/\{.*?\}/, '').gsub(/: [^,]*/, '').split(/,\s*/).map { |n| n.strip.split.first }
      outer.sort == names.call(taken[path]).sort
    end
    expect(wrong).to eq({})
  end

  it 'is shown in a README of 150 lines, by a page that is real' do
    expect(read('README.md').lines.size).to be <= 150
    expect(read('spec/golden/pages/status-readme.txt')).to include(read('README.md')[/^(PartialKnowledge:.*?)^```/m, 1])
  end

  it 'is a property that the job has' do
    jobs = { 'm' => 'mariadb', 'a' => 'galera-agent', 'p' => 'proxy', 's' => 'smoke-tests' }
    moved = read('docs/coming-from-cf-mysql-and-pxc.md').scan(/`([maps]) ([a-z_.]+)/).map { |job, name| [jobs.fetch(job), name.chomp('.')] }
    asked_for = read('README.md')[/^## Configure.*?^## /m].scan(/^\| ([a-z-]+) \| (`[^|]*)\|/).reject { |job, _| job == 'job' }
    asked_for = asked_for.flat_map { |job, cell| cell.sub(/:.*/, '').scan(/`([a-z_.]+)[*`]/).flatten.map { |name| [job, name.chomp('.')] } }
    expect(asked_for).to include(%w[mariadb gcache_size], %w[proxy stats])
    missing = (moved + asked_for).reject { |job, name| spec_of(job)['properties'].keys.any? { |p| p == name || p.start_with?("#{name}.") } }
    expect(missing).to eq([])
  end
end
