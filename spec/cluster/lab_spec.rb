# frozen_string_literal: true

require_relative 'support/cluster_helpers'

RSpec.describe 'the lab', type: :cluster do
  def lab_command = File.join(RELEASE_DIR, 'ci', 'lab')

  def leftovers(name)
    namespaces = Dir.exist?('/run/netns') ? Dir.children('/run/netns').grep(/\Amg-#{name}-/) : []
    dir = File.join(Lab::HOME, name)
    processes = Dir['/proc/[0-9]*/cmdline'].select { |f| File.read(f).include?("#{dir}/") rescue false }
    mounts = File.readlines('/proc/self/mounts').grep(/#{Regexp.escape(dir)}/)
    { namespaces: namespaces, processes: processes, mounts: mounts, directory: Dir.exist?(dir) }
  end

  nothing = { namespaces: [], processes: [], mounts: [], directory: false }

  it 'is fully removed by `down` after `up` was killed at any point' do
    [0.4, 1.5, 3].each do |seconds|
      up = Process.spawn(lab_command, '--lab', 'killed', 'up', *ClusterSpec::MINIMAL.flat_map { |o| ['--ops', o] },
                         %i[out err] => '/dev/null')
      sleep seconds
      Process.kill('KILL', up)
      Process.wait(up)
      expect(system(lab_command, '--lab', 'killed', 'down')).to be(true)
      expect(leftovers('killed')).to eq(nothing), "killed after #{seconds} s"
    end
  ensure
    system(lab_command, '--lab', 'killed', 'down')
  end

  it "deploys a change instance by instance in BOSH's order, and coexists with another lab" do
    one = Lab.new('one')
    two = Lab.new('two')
    [one, two].each(&:down)
    one.up(nodes: 1, ops: ClusterSpec::MINIMAL)
    two.up(nodes: 1, ops: ClusterSpec::MINIMAL, deploy: false)
    @lab = one
    wait_healthy
    before = one.mariadbd(0)
    one.deploy
    expect(one.mariadbd(0)).to eq(before), 'a deploy without changes must not restart mariadbd'
    one.deploy(properties: { 'mariadb.max_connections' => 77 })
    errand
    wait_healthy
    expect(value(0, 'SELECT @@max_connections')).to eq('77')
    expect(log(0, 'mariadb/drain.log')).to include('job_changed', 'grastate.dat is clean')
    expect(two.vms.map(&:up?)).to eq([true])
  ensure
    [one, two].compact.each(&:down)
    expect([leftovers('one'), leftovers('two')]).to eq([nothing, nothing])
  end

  attr_reader :lab

  it 'exits with 1 for a failed command and 2 for a usage error' do
    { %w[--lab none status] => 1, %w[dance] => 2, [] => 2, %w[--lab none sql 0 SELECT] => 1, %w[--help] => 0 }
      .each do |arguments, status|
      system(lab_command, *arguments, %i[out err] => '/dev/null')
      expect($?.exitstatus).to eq(status), arguments.join(' ')
    end
  end
end
