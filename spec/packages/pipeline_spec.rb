# frozen_string_literal: true

require 'open3'
require 'tmpdir'
require 'yaml'

RSpec.describe 'ci/pipeline.yml' do
  def read(path) = File.read(File.join(RELEASE_DIR, path))

  let(:pipeline) { YAML.safe_load(read('ci/pipeline.yml')) }
  let(:plans) { pipeline['jobs'].to_h { |job| job.values_at('name', 'plan') } }
  # Maps each job to the shell commands of its tasks.
  let(:commands) do
    plans.transform_values do |plan|
      plan.select { |step| step['task'] }.map { |task| task.dig('config', 'run', 'args').last }.join("\n")
    end
  end

  it 'calls only existing scripts, with options that they support' do
    calls = commands.values.join("\n").scan(%r{(\.?ci/[^\s;]+)([^;\n]*)})
    expect(calls.map(&:first)).to include('.ci/run', 'ci/release')
    calls.each do |script, arguments|
      expect(File.executable?(File.join(RELEASE_DIR, script))).to be(true), "there is no #{script}"
      expect(arguments.scan(/--[a-z-]+/) - read(script).scan(/--[a-z-]+/)).to eq([])
    end
  end

  it 'has commands that shellcheck accepts' do
    out, status = Open3.capture2e('shellcheck', '--shell=bash', '-', stdin_data: commands.values.join("\n"))
    expect(status).to be_success, out
  end

  it 'uses exactly the declared resources, and fetches the inputs of each task before running it' do
    expect(plans.values.flatten.filter_map { |step| step['get'] || step['put'] }.uniq)
      .to match_array(pipeline['resources'].map { |r| r['name'] })
    plans.each_value do |plan|
      task = plan.find { |step| step['task'] }
      expect(plan.take(plan.index(task)).map { |step| step['get'] })
        .to include(task['image'], *task['config']['inputs'].map { |i| i['name'] })
    end
  end

  it 'tests each commit, qualifies one nightly, and releases only qualified commits on a manual trigger' do
    triggers = plans.transform_values { |plan| plan.filter_map { |step| step['get'] if step['trigger'] } }
    expect(triggers).to eq('test' => ['repo'], 'qualify' => ['midnight'], 'final-release' => [],
                           'compiled-release' => %w[tarball stemcell])
    expect(plans.values_at('qualify', 'final-release'))
      .to match(%w[test qualify].map { |job| include({ 'get' => 'repo', 'passed' => [job] }) })
    expect(commands['qualify']).to end_with("ci/release qualify\n")
  end

  it 'uses exactly the variables listed in docs/development/pipeline.md' do
    documented = read('docs/development/pipeline.md')[/^\| Variable.*/m].scan(/^\|[^|]*/).join.scan(/`(\w+)`/)
    expect(read('ci/pipeline.yml').scan(/\(\((\w+)\)\)/).uniq).to match_array(documented)
  end

  it 'rejects a blobstore archive that would overwrite a script through a symlink' do
    expect(read('ci/pipeline.yml')).not_to match(/tar x/)
    Dir.mktmpdir do |dir|
      setup = 'mkdir -p repo/ci good/blobs good/ci link; echo ours >repo/ci/test; ' \
              'echo theirs | tee good/blobs/test >good/ci/test; ln -s ci link/blobs; ' \
             'tar cf good.tar -C good blobs ci; tar cf bad.tar -C link blobs; tar rf bad.tar -C good blobs/test; ' \
             'touch none.tar'
      expect(system('sh', '-ec', setup, chdir: dir)).to be(true)
      unpack = lambda do |name|
        system(File.join(RELEASE_DIR, 'ci/release'), 'unpack', "../#{name}.tar", 'blobs', chdir: "#{dir}/repo",
               err: File::NULL)
      end
      expect(%w[bad none good].map(&unpack)).to eq([false, true, true])
      expect(%w[ci blobs].map { |folder| File.read("#{dir}/repo/#{folder}/test") }).to eq(%W[ours\n theirs\n])
    end
  end
end
