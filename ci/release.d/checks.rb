# frozen_string_literal: true

require 'yaml'
require_relative 'qualification'

# The checks of `ci/release qualify`. Long ones have parts, because an interrupted check starts again.
module Release
  examples = { 'examples' => /^(\d+) examples?, / }
  tests = { 'unit tests' => /^test result: \w+\. (\d+) passed/ }
  schedules = { 'schedules' => /^seed \d+: ok/ }

  rust = 'rustc --version | cut -d " " -f 1,2'
  debian = <<~'SHELL'
    version() { dpkg-query -W -f '${Version}' "$1" | sed -E 's/^[0-9]+://; s/[-+].*//'; }
    echo "Debian's MariaDB $(version mariadb-server) and Galera $(version galera-4)"
  SHELL
  pins = YAML.load_file(File.expand_path('../../config/upstream.yml', __dir__))
  pinned = ->(prefix) { pins.find { |path, _| path.start_with?(prefix) }.last.fetch('version') }
  compiled = lambda do |series|
    "echo 'compiled MariaDB #{pinned.call("mariadb/mariadb-#{series}.")} and Galera #{pinned.call('galera-4/galera')}'"
  end

  # Unless told otherwise, a lab also uses the packages that an earlier check has compiled.
  on_debian = lambda do |name, command, counts = examples, labs: nil|
    Check.new(name: name, command: "export LAB_COMPILED=; #{command}", counts: counts, versions: debian, labs: labs)
  end
  with_build = 'source ci/setup.d/build.sh; set_up_and_build test; export LAB_TIMEOUT_FACTOR=3'
  # Fixed seeds make the row repeatable, and these draw every kind of fault. Use ci/chaos to try new ones.
  CHAOS_SEEDS = { 'operations' => 57_000..57_029, 'transactions' => 101..120, 'stalls' => 6..20, 'stale-node' => 1..15,
                  'votes' => 1..30, 'switchovers' => 50_000..50_009, 'backups' => 41_000..41_009 }.freeze
  chaos_parts = CHAOS_SEEDS.flat_map { |kind, seeds| seeds.each_slice(5).map { |part| [kind, part] } }
  chaos = chaos_parts.each_with_index.map do |(kind, seeds), index|
    command = "ci/chaos #{seeds.size} --seed #{seeds.first} --lab chaos#{index} --within 180"
    command += " --#{kind}" if kind != 'operations'
    on_debian.call("chaos-#{kind}/#{seeds.first}", "#{with_build}; #{command}", schedules, labs: 1)
  end
  spec_files = Dir.glob('*_spec.rb', base: File.expand_path('../../spec/cluster', __dir__))
  extended_clusters = spec_files.map do |file|
    name = file.delete_suffix('_spec.rb')
    labs = %w[lab second_site].include?(name) ? 2 : 1
    on_debian.call("extended/#{name}", "ci/test --extended cluster-#{name}", labs: labs)
  end
  packages = 'galera-4 galera-backup haproxy mariadb mariadb-11-8 mariadb-galera socat'
  model_counts = { 'configurations searched completely' => /, all \|/, 'in part' => /, not all \|/ }

  CHECKS = [
    on_debian.call('demo', 'ci/demo', { 'outages' => /== Outage \d/ }),
    on_debian.call('gate', 'ci/test', tests.merge(examples)),
    # The package specs skip an example without the blobs.
    on_debian.call('extended/without-labs', 'ci/release blobs; ci/test --extended rust jobs packages',
                   tests.merge(examples)),
    *extended_clusters,
    on_debian.call('restores', "#{with_build}; ci/test restores", labs: 1),
    on_debian.call('random-restores', "#{with_build}; LAB=random ci/test random-restores --seed 1",
                   { 'targets' => / s  ok / }, labs: 1),
    on_debian.call('drivers', "#{with_build}; ci/test drivers", labs: 1),
    on_debian.call('applications', "#{with_build}; ci/test applications", labs: 1),
    *chaos,
    on_debian.call('chaos-logs', 'cargo test --locked -p model -- --ignored --nocapture recorded_chaos_logs',
                   { 'state exchanges' => /(?:inherited|without_primary): (\d+)/ }),
    on_debian.call('integrations', 'ci/test integrations').tap do |check|
      check.needs = { 'micromamba' => 'command -v micromamba' }
      check.versions = "#{debian.chomp} | sed 's/$/, and its MariaDB 11.8/'"
    end,
    on_debian.call('update', 'ci/test update').tap do |check|
      check.versions = %(#{debian.chomp} | sed "s/$/, from $(cat target/update/from)/")
    end,
    Check.new(name: 'model', command: 'ci/test model 300', counts: model_counts, versions: rust),
    Check.new(name: 'mutants', command: 'ci/test mutants', counts: { 'mutants' => /^(\d+) mutants: / }, versions: rust,
              needs: { 'cargo-mutants' => 'command -v cargo-mutants' }),
    Check.new(name: 'fuzz', command: 'ci/test fuzz 2', counts: { 'executions' => / (\d+) executions/ },
              versions: rust.sub('rustc', 'rustc +nightly'),
              needs: { 'cargo-fuzz' => 'command -v cargo-fuzz', 'nightly Rust' => 'cargo +nightly --version' }),
    Check.new(name: 'compile', command: "ci/setup packages; ci/release blobs; ci/release compile #{packages}",
              versions:
                "#{compiled.call('10.11')} | tr '\\n' ';'; echo ' MariaDB #{pinned.call('mariadb/mariadb-11.8.')}'"),
    Check.new(name: 'packages', command: 'ci/test packages', counts: examples, versions: compiled.call('10.11')),
    *%w[10.11 11.8].map do |series|
      Check.new(name: "compiled-#{series}", counts: examples, versions: compiled.call(series),
                command: "LAB_SERIES=#{series} LAB_COMPILED=1 ci/test --clusters")
    end,
    Check.new(name: 'tarball', command: 'ci/release target/qualify/mariadb-galera.tgz',
              versions: 'bosh --version | head -n 1',
              needs: { 'the BOSH CLI' => 'command -v bosh' })
  ].freeze
end
