# frozen_string_literal: true

require_relative 'support/rendering'

# Checks that the alert rules and the dashboard use only names that the agent exports. The values are checked on a real
# cluster in spec/cluster/report_spec.rb.
RSpec.describe 'Alert rules and dashboard', type: :rendering do
  def read(*path) = File.read(File.join(RELEASE_DIR, *path))

  let(:metrics) { read('src/app/agent/metrics.rs').scan(/"((?:mariadb_galera|process)_[a-z_]+)"/).flatten.uniq }
  let(:rules) { YAML.safe_load(read('docs/alerts.yml'))['groups'].flat_map { |g| g['rules'] } }
  let(:dashboard) { JSON.parse(read('docs/grafana-dashboard.json')) }
  let(:codes) { read('src/diagnostics/diagnosis/codes.rs')[/pub enum ClusterCode.*?^}/m].scan(/^    (\w+),/).flatten }

  def metric_names(text) = text.scan(/\b(?:mariadb_galera|process)_[a-z_]+\b/).uniq

  it 'use only metrics that the agent exports' do
    queries = dashboard['panels'].flat_map { |p| p['targets'].map { |t| t['expr'] } } + dashboard.to_s.scan(/label_values\(\w+/)
    expect(metric_names(rules.map { |r| r['expr'] }.join(' ')) - metrics).to eq([])
    expect(metric_names(queries.join(' ')) - metrics).to eq([])
  end

  it 'use only diagnosis codes that exist and that the runbook explains' do
    expressions = rules.map { |r| r['expr'] }.join("\n")
    used_codes = expressions.scan(/diagnosis\{code=~?"([^"]+)"/).flatten.flat_map { |c| c.split('|') }
    expect(used_codes).not_to be_empty
    expect(used_codes - codes).to eq([])
    expect(used_codes.reject { |c| read('docs/runbook.md').match?(/^### #{c}$/) }).to eq([])
  end

  it 'use only server variables that the agent collects and warning codes that exist' do
    text = read('docs/alerts.yml') + read('docs/grafana-dashboard.json')
    server_metrics = text.scan(/mysql_global_(status|variables)_(\w+)/)
    warnings = text.scan(/warning\{code=~"([^"]+)"/).flatten.flat_map { |c| c.split('|') }
    expect([server_metrics, warnings]).to all(be_any)
    expect(server_metrics.reject { |kind, name| read('src/galera/global_status.rs')[/const #{kind == 'status' ? 'STATUS_NAMES' : 'VARIABLE_NAMES'}.*?;/m].include?(%("#{name}")) }).to eq([])
    expect(warnings - read('src/diagnostics/diagnosis/codes.rs')[/pub enum WarningCode.*?^}/m].scan(/^    (\w+),/).flatten).to eq([])
  end

  it 'have panel queries that Prometheus can parse', :extended do
    queries = dashboard['panels'].flat_map { |p| p['targets'] }.map.with_index { |t, n| { 'record' => "q#{n}", 'expr' => t['expr'] } }
    output, status = Open3.capture2e('promtool', 'check', 'rules', '/dev/stdin', stdin_data: { 'groups' => [{ 'name' => 'x', 'rules' => queries }] }.to_yaml)
    expect(status).to be_success, output
  end

  it 'give each rule a severity, a summary and a description' do
    expect(rules.map { |r| r['alert'] }.uniq.size).to eq(rules.size)
    rules.each do |rule|
      expect(rule['labels']['severity']).to match(/\A(critical|warning)\z/)
      expect(rule['annotations'].values_at('summary', 'description')).to all(be_a(String).and(match(/\S/)))
      expect(rule['for']).to match(/\A\d+m\z/)
    end
  end

  it 'have every metric documented in interface.md' do
    expect(metrics.reject { |m| read('docs/interface.md').include?("`#{m}`") }).to eq([])
  end

  it 'pass promtool check rules', :extended do
    output, status = Open3.capture2e('promtool', 'check', 'rules', File.join(RELEASE_DIR, 'docs/alerts.yml'))
    expect(status).to be_success, output
  end
end
