# frozen_string_literal: true

require_relative 'support/cluster_helpers'

# Runs the packages built by `ci/release compile`. The other specs use Debian's server and Cargo's build.
RSpec.describe 'a cluster on compiled packages', :packages, type: :cluster do
  unused = (Lab::Series::ALL - [Lab::Series.chosen]).map(&:package)
  built, missing = (Lab::Packages::COMPILED - unused).partition { |name| Lab::Packages.compiled_dir(name) }
  define_method(:built) { built }

  before(:context) do
    skip "NOT BUILT HERE: none of #{missing.join(', ')} is compiled; run `ci/release compile`" if built.empty?
    ENV['LAB_COMPILED'] = built.join(',')
  end
  after(:context) { ENV.delete('LAB_COMPILED') }
  ClusterSpec.with_lab(self, 'built', nodes: 2, ops: ClusterSpec::MINIMAL_WITH_TLS,
                       properties: { 'mariadb.auto_recovery' => 'errand' })

  # Resolves a program in the PATH of the member's mariadbd, as its SST scripts do.
  def resolve_program(instance, program)
    lab.exec(
      instance, 'sh', '-c',
      "PATH=$(tr '\\0' '\\n' </proc/$(pgrep -x mariadbd)/environ | sed -n 's/^PATH=//p') && command -v #{program}"
    ).out.chomp
  end

  it "completes an SST over TLS with #{built.join(', ')} (from Debian: " \
     "#{missing.empty? ? 'nothing' : missing.join(', ')})" do
    expect(log(1, 'mariadb/mariadb.err.log')).to include('SST succeeded', 'openssl-listen')
    write(1, 'compiled')
  end

  it 'uses the programs and libraries from the packages' do
    built.intersection(%w[socat]).each do |name|
      expect(resolve_program(1, name)).to eq("/var/vcap/packages/#{name}/bin/#{name}")
    end
    expect(resolve_program(1, 'mariadb-backup')).to eq(lab.series.program('mariadb-backup'))
    built.intersection(['galera-4', lab.series.package]).each do |name|
      mapped = lab.exec(1, 'sh', '-c', 'cat /proc/$(pgrep -x mariadbd)/maps').out
      expect(mapped).to include(Lab::Packages.compiled_dir(name))
    end
  end

  def require_compiled_server
    skip "NOT BUILT HERE: run `ci/release compile #{lab.series.package}`" unless built.include?(lab.series.package)
  end

  # On Debian's server, the second member leaves as inconsistent.
  { 'a hash index' => 'TEXT', 'trailing spaces' => 'VARCHAR(9)' }.each do |cause, type|
    it "keeps the order of changes to a unique value despite #{cause}" do
      require_compiled_server
      rows(0, "CREATE OR REPLACE DATABASE web; CREATE TABLE web.t (id SERIAL PRIMARY KEY, name #{type} UNIQUE)")
      # With this option, only the certification keys order the write sets. Without it, the race is rare.
      rows(1, "SET GLOBAL wsrep_slave_threads = 8, GLOBAL wsrep_provider_options = 'cert.optimistic_pa=yes'")
      changes = ['a', 'a '].flat_map { |name| ["INSERT INTO web.t (name) VALUES ('#{name}')", 'DELETE FROM web.t'] }
      # The lock builds up a backlog, for which the appliers then race.
      blocker = Lab::PersistentClient.new(lab.vm(1), Lab::SOCKET_CLIENT)
      blocker.query('SET wsrep_sync_wait = 1; SELECT COUNT(*) FROM web.t; FLUSH TABLES WITH READ LOCK')
      rows(0, [*(changes * 100), changes.first].join('; '))
      blocker.close
      expect(rows(1, 'SET wsrep_sync_wait = 1; SELECT name FROM web.t')).to eq([['a']])
    end
  end

  # Debian's 10.11.19 fails this, and allocates gigabytes until it is stopped.
  it 'keeps purging a table with an indexed virtual column after DDL has met the purge' do
    require_compiled_server
    rows(0, <<~SQL)
      CREATE DATABASE purged; USE purged;
      CREATE TABLE t (id INT PRIMARY KEY, v INT, g INT AS (v) VIRTUAL, KEY (g));
      INSERT INTO t (id, v) SELECT seq, seq FROM seq_1_to_3000;
      #{'UPDATE t SET v = v + 1; DO SLEEP(RAND() / 20); ALTER TABLE t COMMENT = "again";' * 100}
    SQL
    backlog = "SHOW GLOBAL STATUS LIKE 'innodb_history_list_length'"
    wait('the history to be purged', 15) { lab.members.all? { |member| rows(member, backlog).dig(0, 1).to_i < 10 } }
  end

  # Covers: Q9
  it 'stops a member and rejoins it' do
    lab.stop(1)
    lab.start(1)
    wait_healthy
  end

  it 'recovers from a total outage with the bootstrap errand' do
    total_outage
    results = errand(0)
    expect(results.values).to all(be_ok), errand_output(results)
    wait_healthy
    expect_nothing_lost
  end
end
