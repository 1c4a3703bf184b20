# frozen_string_literal: true

require_relative 'qualification'

# The checks of `ci/release qualify`. Long ones have parts, because an interrupted check starts again.
module Release
  examples = { 'examples' => /^(\d+) examples?, / }
  tests = { 'unit tests' => /^test result: \w+\. (\d+) passed/ }
  schedules = { 'schedules' => /^seed \d+: ok/ }

  rust = 'rustc --version | cut -d " " -f 1,2'
  debian = <<~'SHELL'
    version() { dpkg-query -W -f '${Version}\n' "$1" | sed -E 's/^[0-9]+://; s/[-+].*//' | grep .; }
    echo "Debian's MariaDB $(version mariadb-server) and Galera $(version galera-4)"
  SHELL
  compiled = lambda do |series|
    pinned = ->(archive) { "$(grep -oP '^#{archive}[\\d.]*\\d' config/blobs.yml)" }
    mariadb, galera = ["mariadb/mariadb-\\K#{series}", 'galera-4/galera-4-\\K'].map(&pinned)
    "echo \"compiled MariaDB #{mariadb} and Galera #{galera}\""
  end

  on_servers = lambda do |name, command, counts = examples, series: '10.11', **options|
    Check.new(name: name, command: "export LAB_SERIES=#{series}; ci/setup servers; #{command}", counts: counts,
              versions: compiled.call(series), **options)
  end
  with_build = 'source ci/setup.d/build.sh; set_up_and_build test; export LAB_TIMEOUT_FACTOR=3'
  # Fixed seeds make the row repeatable, and these draw every kind of fault. Use ci/chaos to try new ones.
  CHAOS_SEEDS = { 'operations' => 1_010_000..1_010_029, 'transactions' => 1_020_010..1_020_029,
                  'stalls' => 1_030_090..1_030_104, 'stale-node' => 1_040_000..1_040_014,
                  'votes' => 1_050_000..1_050_029, 'switchovers' => 50_000..50_009, 'backups' => 41_000..41_009,
                  'appliers' => 1_080_000..1_080_009, 'shortages' => 1_090_000..1_090_039 }.freeze
  chaos_parts = CHAOS_SEEDS.flat_map { |kind, seeds| seeds.each_slice(5).map { |part| [kind, part] } }
  chaos = chaos_parts.each_with_index.map do |(kind, seeds), index|
    command = "ci/chaos #{seeds.size} --seed #{seeds.first} --lab chaos#{index} --within 180"
    command += " --#{kind}" if kind != 'operations'
    on_servers.call("chaos-#{kind}/#{seeds.first}", "#{with_build}; #{command}", schedules, labs: 1)
  end
  # One part for each cluster spec of the commit.
  extended_clusters = lambda do |commit|
    root = File.expand_path('../..', __dir__)
    files = IO.popen(%W[git ls-tree --name-only #{commit}:spec/cluster], chdir: root, &:read)
    files.scan(/^(\w+)_spec\.rb$/).map do |name,|
      labs = %w[lab second_site].include?(name) ? 2 : 1
      on_servers.call("extended/#{name}", "ci/test --extended cluster-#{name}", labs: labs)
    end
  end
  packages = %w[galera-4 haproxy socat mariadb mariadb-11-8 mariadb-galera galera-backup]
  compile = ->(*names) { "ci/setup packages; ci/release blobs; ci/release compile #{names.join(' ')}" }
  bosh = { 'the BOSH CLI' => 'command -v bosh' }
  model_counts = { 'configurations searched completely' => /, all \|/, 'in part' => /, not all \|/ }

  define_singleton_method(:checks_of) do |commit|
    [
      Check.new(name: 'demo', command: 'ci/demo', counts: { 'outages' => /== Outage \d/ }, versions: debian),
      # The later labs then use the release's HAProxy and socat too.
      *packages.map { |name| Check.new(name: "compile/#{name}", command: compile.call(name)) },
      on_servers.call('gate/without-labs', 'ci/test --no-clusters', tests.merge(examples)),
      on_servers.call('gate/clusters', 'LAB_COMPILED=1 ci/test --clusters'),
      on_servers.call('gate-11.8', 'LAB_COMPILED=1 ci/test --clusters', series: '11.8'),
      on_servers.call('extended/without-labs', 'ci/test --extended rust jobs', tests.merge(examples)),
      # The package specs skip an example without the blobs.
      on_servers.call('extended/packages', 'ci/release blobs; ci/test --extended packages', needs: bosh),
      *extended_clusters.call(commit),
      on_servers.call('restores', "#{with_build}; ci/test restores", labs: 1),
      on_servers.call('random-restores', "#{with_build}; LAB=random ci/test random-restores --seed 1",
                      { 'targets' => / s  ok / }, labs: 1),
      on_servers.call('drivers', "#{with_build}; ci/test drivers", labs: 1),
      on_servers.call('applications', "#{with_build}; ci/test applications", labs: 1),
      *chaos,
      on_servers.call('chaos-logs', 'cargo test --locked -p model -- --ignored --nocapture recorded_chaos_logs',
                      { 'state exchanges' => /(?:inherited|without_primary): (\d+)/ },
                      needs: { 'the logs of the chaos checks' => 'test -d target/chaos/server-logs' }),
      on_servers.call('integrations', 'LAB_SERIES=11.8 ci/setup servers; ci/test integrations',
                      needs: { 'micromamba' => 'command -v micromamba' }),
      on_servers.call('update', 'ci/test update', labs: 1),
      on_servers.call('replay', 'ci/test replay', { 'replayed tests' => /: (\d+) of \d+ tests replayed/ }),
      on_servers.call('packages', "#{compile.call(*packages)}; ci/test packages"),
      Check.new(name: 'model', command: 'ci/test model 300', counts: model_counts, versions: rust),
      # A release may change no pure code.
      Check.new(name: 'mutants', command: 'ci/test mutants', versions: rust),
      Check.new(name: 'fuzz', command: 'ci/test fuzz 2', counts: { 'executions' => / (\d+) executions/ },
                versions: rust, needs: { 'cargo-fuzz' => 'command -v cargo-fuzz' }),
      Check.new(name: 'tarball', command: 'ci/release target/mariadb-galera.tgz', needs: bosh,
                versions: 'bosh --version | sed -n 1p')
    ]
  end
end
