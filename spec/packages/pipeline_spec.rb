# frozen_string_literal: true

require 'open3'
require 'tmpdir'
require 'yaml'

RSpec.describe 'ci/pipeline.yml' do
  def read(path) = File.read(File.join(RELEASE_DIR, path))

  let(:pipeline) { YAML.safe_load(read('ci/pipeline.yml')) }
  let(:plans) { pipeline['jobs'].to_h { |job| job.values_at('name', 'plan') } }
  # job => all that its tasks give to bash
  let(:commands) do
    plans.transform_values do |plan|
      plan.select { |step| step['task'] }.flat_map do |task|
        (task.dig('across', 0, 'values') || ['']).map { |value| task.dig('config', 'run', 'args').last.sub('((.:command))', value) }
      end.join("\n")
    end
  end

  it 'calls scripts that exist, with options that they name' do
    calls = commands.values.join("\n").scan(%r{(ci/[^\s;]+)([^;\n]*)})
    expect(calls.map(&:first)).to include('ci/test', 'ci/chaos', 'ci/release')
    calls.each do |script, arguments|
      expect(File.executable?(File.join(RELEASE_DIR, script))).to be(true), "there is no #{script}"
      expect(arguments.scan(/--[a-z-]+/) - read(script).scan(/--[a-z-]+/)).to eq([])
    end
  end

  it 'has commands that shellcheck accepts' do
    out, status = Open3.capture2e('shellcheck', '--shell=bash', '-', stdin_data: commands.values.join("\n"))
    expect(status).to be_success, out
  end

  it 'uses the resources that it declares, and gets what a task needs before it' do
    expect(plans.values.flatten.filter_map { |step| step['get'] || step['put'] }.uniq).to match_array(pipeline['resources'].map { |r| r['name'] })
    plans.each_value do |plan|
      task = plan.find { |step| step['task'] }
      expect(plan.take(plan.index(task)).map { |step| step['get'] }).to include(task['image'], *task['config']['inputs'].map { |i| i['name'] })
    end
  end

  it 'tests each commit, runs campaigns at night, and releases by hand what was tested' do
    triggers = plans.transform_values { |plan| plan.filter_map { |step| step['get'] if step['trigger'] } }
    expect(triggers).to eq('test' => ['repo'], 'packages' => ['night'], 'campaigns' => ['night'], 'final-release' => [])
    expect(plans.values_at('packages', 'final-release')).to match(%w[test packages].map { |job| include({ 'get' => 'repo', 'passed' => [job] }) })
    expect(commands['packages'][%r{ci/compile (.*)}, 1].split).to match_array(Dir.children(File.join(RELEASE_DIR, 'packages')) - ['rust-1-linux'])
  end

  it 'has the variables that its document names' do
    named = read('docs/pipeline.md')[/^\| variable.*/m].scan(/^\|[^|]*/).join.scan(/`(\w+)`/)
    expect(read('ci/pipeline.yml').scan(/\(\((\w+)\)\)/).uniq).to match_array(named)
  end

  it 'takes files and folders from its bucket, and replaces no script through a link' do
    expect(read('ci/pipeline.yml')).not_to match(/tar x/)
    Dir.mktmpdir do |dir|
      made = 'mkdir -p repo/ci good/blobs good/ci link; echo ours >repo/ci/test; echo theirs | tee good/blobs/test >good/ci/test; ln -s ci link/blobs; ' \
             'tar cf good.tar -C good blobs ci; tar cf bad.tar -C link blobs; tar rf bad.tar -C good blobs/test; touch none.tar'
      expect(system('sh', '-ec', made, chdir: dir)).to be(true)
      unpack = ->(name) { system(File.join(RELEASE_DIR, 'ci/unpack'), "../#{name}.tar", 'blobs', chdir: "#{dir}/repo", err: File::NULL) }
      expect(%w[bad none good].map(&unpack)).to eq([false, true, true])
      expect(%w[ci blobs].map { |folder| File.read("#{dir}/repo/#{folder}/test") }).to eq(%W[ours\n theirs\n])
    end
  end
end
