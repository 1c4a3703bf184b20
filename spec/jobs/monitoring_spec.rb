# frozen_string_literal: true

require_relative 'support/rendering'

# Checks the files in templates/monitoring against the names that the programs export. alerts_spec.rb tests when alerts
# fire, and spec/cluster/tls_spec.rb runs Prometheus against a real cluster.
RSpec.describe 'Alert rules, Grafana dashboard and scrape configuration', type: :rendering do
  def read(path) = File.read(File.join(RELEASE_DIR, path))

  let(:rules) { YAML.safe_load(read('templates/monitoring/alerts.yml'))['groups'].flat_map { |group| group['rules'] } }
  let(:dashboard) { JSON.parse(read('templates/monitoring/grafana-dashboard.json')) }
  let(:queries) do
    (dashboard['panels'].flat_map { |panel| panel.fetch('targets', []) } + dashboard['annotations']['list'])
      .map { |target| target['expr'] }
  end
  let(:expressions) { rules.map { |rule| rule['expr'] }.join("\n") }

  def selectors(text) = text.scan(/(?<![\w:])((?:mariadb_galera|mysql|process|haproxy)_\w+)(\{[^}]*\})?/)

  it 'use only metrics that the reference lists, and recording rules that exist' do
    exported = read('src/guide/reference/metrics.md').scan(/^\| `(\w+)[`{]/).flatten
    variables = dashboard['templating']['list'].map { |variable| variable['query'] }
    expect(selectors([expressions, *queries, *variables].join("\n")).map(&:first).uniq - exported).to eq([])
    expect(expressions.scan(/\w+:\w+:\w+/).uniq).to match_array(rules.filter_map { |rule| rule['record'] })
  end

  it 'use only codes that exist' do
    codes = lambda do |type|
      read('src/diagnostics/diagnosis/codes.rs')[/pub enum #{type}.*?^}/m].scan(/^    (\w+),/).flatten
    end
    known = { 'diagnosis' => codes['ClusterCode'], 'member_diagnosis' => codes['MemberCode'],
              'warning' => codes['WarningCode'],
              'health' => read('src/protocol/rules/health.rs').scan(/ => "([a-z-]+)",/).flatten }
    used = expressions.scan(/mariadb_galera_(\w+)\{code=~?"([^"]+)"/)
    expect(used.map(&:first).uniq).to match_array(known.keys)
    expect(used.flat_map { |metric, list| list.split('|') - known.fetch(metric) }).to eq([])
  end

  it 'have a dashboard with rows, whose panels are described and show only the selected cluster' do
    rows, panels = dashboard['panels'].partition { |panel| panel['type'] == 'row' }
    expect([dashboard['panels'].first, rows.size]).to match([include('type' => 'row', 'title' => 'Overview'), be > 1])
    expect(panels.map { |panel| panel['description'] }).to all(match(/\S/))
    expect(dashboard['templating']['list'].map { |variable| variable['name'] }).to eq(%w[datasource deployment cluster])
    expect(selectors(queries.join("\n")).map(&:last)).to all(start_with('{deployment="$deployment",cluster="$cluster"'))
  end

  it 'get the deployment name of a member and an arbitrator' do
    spec = instance_spec(1).merge('deployment' => 'orders')
    { 'mariadb' => 'config/member.yml', 'arbitrator' => 'config/galera-arbitrator.yml' }.each do |job, file|
      expect(JSON.parse(render(job, file, spec: spec))['cluster']).to include('deployment' => 'orders')
    end
  end
end
