# frozen_string_literal: true

require 'yaml'
require_relative 'qualification'

# The checks of `ci/release qualify`. Long ones have parts, because an interrupted check starts again.
module Release
  examples = { 'examples' => /^(\d+) examples?, / }
  tests = { 'unit tests' => /^test result: \w+\. (\d+) passed/ }
  schedules = { 'schedules' => /^seed \d+: ok/ }

  # Inputs. A change to this file counts only for the checks whose command it changes.
  scripts = %r{\A(ci/(?!release\.d/(checks|qualif)|test\.d/suites/(fuzz|mutants))|\.rspec)}
  sources = [scripts, %r{\A(Cargo\.|src/|config/|packages/)}]
  in_labs = [*sources, %r{\A(jobs|templates)/}, %r{\Aspec/(?!jobs/.*_spec\.rb|packages/|cluster/\w+_spec\.rb)}]
  with_specs = [*in_labs, %r{\Aspec/cluster/}]
  with_samples = [*sources, %r{\A(ci/test\.d/suites/|spec/(golden|frozen)/|docs/.*\.json)}]
  everything = [/./]

  rust = 'rustc --version | cut -d " " -f 1,2'
  debian = <<~'SHELL'
    version() { dpkg-query -W -f '${Version}\n' "$1" | sed -E 's/^[0-9]+://; s/[-+].*//' | grep .; }
    mariadb=$(version mariadb-server); galera=$(version galera-4)
    echo "Debian's MariaDB $mariadb and Galera $galera"
  SHELL
  pins = YAML.load_file(File.expand_path('../../config/upstream.yml', __dir__))
  pinned = ->(prefix) { pins.find { |path, _| path.start_with?(prefix) }.last.fetch('version') }
  compiled = lambda do |series|
    "echo 'compiled MariaDB #{pinned.call("mariadb/mariadb-#{series}.")} and Galera #{pinned.call('galera-4/galera')}'"
  end

  # Unless told otherwise, a lab also uses the packages that an earlier check has compiled.
  on_debian = lambda do |name, command, counts = examples, labs: nil, inputs: with_specs|
    Check.new(name: name, command: "export LAB_COMPILED=; #{command}", inputs: inputs, counts: counts,
              versions: debian, labs: labs)
  end
  with_galera = 'ci/setup packages; ci/release blobs galera-4; ci/release compile galera-4; ' \
                'export LAB_COMPILED=galera-4'
  galera_versions = "#{debian.chomp} | sed 's/and Galera.*/and compiled Galera #{pinned.call('galera-4/galera')}/'"
  with_build = 'source ci/setup.d/build.sh; set_up_and_build test; export LAB_TIMEOUT_FACTOR=3'
  # Fixed seeds make the row repeatable, and these draw every kind of fault. Use ci/chaos to try new ones.
  CHAOS_SEEDS = { 'operations' => 57_000..57_029, 'transactions' => 101..120, 'stalls' => 6..20, 'stale-node' => 1..15,
                  'votes' => 1..30, 'switchovers' => 50_000..50_009, 'backups' => 41_000..41_009 }.freeze
  chaos_parts = CHAOS_SEEDS.flat_map { |kind, seeds| seeds.each_slice(5).map { |part| [kind, part] } }
  chaos = chaos_parts.each_with_index.map do |(kind, seeds), index|
    command = "ci/chaos #{seeds.size} --seed #{seeds.first} --lab chaos#{index} --within 180"
    command += " --#{kind}" if kind != 'operations'
    Check.new(name: "chaos-#{kind}/#{seeds.first}", command: "#{with_galera}; #{with_build}; #{command}",
              inputs: in_labs, counts: schedules, versions: galera_versions, labs: 1)
  end
  spec_files = Dir.glob('*_spec.rb', base: File.expand_path('../../spec/cluster', __dir__))
  extended_clusters = spec_files.map do |file|
    name = file.delete_suffix('_spec.rb')
    labs = %w[lab second_site].include?(name) ? 2 : 1
    on_debian.call("extended/#{name}", "ci/test --extended cluster-#{name}",
                   labs: labs, inputs: [*in_labs, %r{\Aspec/cluster/#{file}}])
  end
  packages = %w[galera-4 haproxy socat mariadb mariadb-11-8 mariadb-galera galera-backup]
  compile = ->(*names) { "ci/setup packages; ci/release blobs; ci/release compile #{names.join(' ')}" }
  servers = { '10.11' => 'mariadb', '11.8' => 'mariadb-11-8' }
  # Until a release is tagged, these commits stand in for it. The first has other programs, and is from after the last
  # change of formats. The rules of the second have passed the mutation tests.
  update_from, mutated_at = '10ab20c2', '56a33488'
  bosh = { 'the BOSH CLI' => 'command -v bosh' }
  model_counts = { 'configurations searched completely' => /, all \|/, 'in part' => /, not all \|/ }

  CHECKS = [
    on_debian.call('demo', 'ci/demo', { 'outages' => /== Outage \d/ }, inputs: in_labs),
    on_debian.call('gate/without-labs', 'ci/test --no-clusters', tests.merge(examples), inputs: everything),
    on_debian.call('gate/clusters', 'ci/test --clusters'),
    on_debian.call('extended/without-labs', 'ci/test --extended rust jobs', tests.merge(examples), inputs: everything),
    # The package specs skip an example without the blobs.
    on_debian.call('extended/packages', 'ci/release blobs; ci/test --extended packages', inputs: everything)
      .tap { |check| check.needs = bosh },
    *extended_clusters,
    on_debian.call('restores', "#{with_build}; ci/test restores", labs: 1),
    on_debian.call('random-restores', "#{with_build}; LAB=random ci/test random-restores --seed 1",
                   { 'targets' => / s  ok / }, labs: 1, inputs: in_labs),
    on_debian.call('drivers', "#{with_build}; ci/test drivers", labs: 1),
    on_debian.call('applications', "#{with_build}; ci/test applications", labs: 1),
    *chaos,
    on_debian.call('chaos-logs', 'cargo test --locked -p model -- --ignored --nocapture recorded_chaos_logs',
                   { 'state exchanges' => /(?:inherited|without_primary): (\d+)/ }, inputs: in_labs)
      .tap { |check| check.needs = { 'the logs of the chaos checks' => 'test -d target/chaos/server-logs' } },
    on_debian.call('integrations', 'ci/test integrations').tap do |check|
      check.needs = { 'micromamba' => 'command -v micromamba' }
      check.versions = "#{debian.chomp} | sed 's/$/, and its MariaDB 11.8/'"
    end,
    on_debian.call('update', "ci/test update #{update_from}", labs: 1)
      .tap { |check| check.needs = { "the commit #{update_from}" => "git cat-file -e #{update_from}" } },
    Check.new(name: 'model', command: 'ci/test model 300', inputs: sources, counts: model_counts, versions: rust),
    Check.new(name: 'mutants', command: "ci/test mutants --since #{mutated_at}", inputs: with_samples, versions: rust,
              counts: { 'mutants' => /^(\d+) mutants: / }, needs: { 'cargo-mutants' => 'command -v cargo-mutants' }),
    Check.new(name: 'fuzz', command: 'ci/test fuzz 2', counts: { 'executions' => / (\d+) executions/ },
              inputs: with_samples, versions: rust, needs: { 'cargo-fuzz' => 'command -v cargo-fuzz' }),
    *packages.map do |name|
      Check.new(name: "compile/#{name}", command: compile.call(name), inputs: sources,
                versions: servers.key(name)&.then(&compiled))
    end,
    Check.new(name: 'packages', command: "#{compile.call(*packages)}; ci/test packages", counts: examples,
              inputs: [*with_specs, %r{\Aspec/packages/}], versions: compiled.call('10.11')),
    *servers.keys.flat_map do |series|
      parts = { 'gate' => 'ci/test --clusters',
                'patches' => 'ci/test --only differences parallel_appliers state_exchange compiled_packages' }
      # The differences are the replay's reduced cases.
      parts['replay'] = 'ci/test replay' if series == '10.11'
      # A deployment of 11.8 has the package of 10.11 too.
      deployed = packages - (series == '10.11' ? ['mariadb-11-8'] : [])
      parts.map do |part, command|
        Check.new(name: "compiled-#{series}/#{part}", inputs: with_specs, versions: compiled.call(series),
                  counts: examples.merge('replayed tests' => /: (\d+) of \d+ tests replayed/),
                  command: "#{compile.call(*deployed)}; LAB_SERIES=#{series} LAB_COMPILED=1 #{command}")
      end
    end,
    Check.new(name: 'tarball', command: 'ci/release target/qualify/mariadb-galera.tgz',
              inputs: [*sources, %r{\A(jobs/|LICENSE)}], versions: 'bosh --version | sed -n 1p',
              needs: bosh)
  ].freeze
end
