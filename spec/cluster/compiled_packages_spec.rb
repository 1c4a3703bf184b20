# frozen_string_literal: true

require_relative 'support/cluster_helpers'

# Runs the packages built by `ci/release compile`. The other specs use Cargo's build of the executables.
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
