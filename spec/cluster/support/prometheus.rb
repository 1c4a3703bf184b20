# frozen_string_literal: true

require 'json'
require 'yaml'

# A real Prometheus on mysql/0, configured with the files in templates/monitoring.
class Prometheus
  TEMPLATES = File.join(RELEASE_DIR, 'templates/monitoring')
  DIRECTORY = '/var/vcap/data/prometheus'

  # Runs Prometheus during the block. `credentials` maps the file names in prometheus.yml to their contents.
  def self.run(lab, credentials)
    config = YAML.safe_load_file(File.join(TEMPLATES, 'prometheus.yml'))
    config['global'].transform_values! { '2s' }
    config['scrape_configs'].zip([lab.members, lab.instances - lab.members]) do |job, instances|
      static = job['static_configs'].first
      port = static['targets'].first[/:\d+\z/]
      static['targets'] = instances.map { |instance| lab.address(instance) + port }
    end
    alerts = File.read(File.join(TEMPLATES, 'alerts.yml'))
    credentials.merge('prometheus.yml' => config.to_yaml, 'alerts.yml' => alerts).each do |name, text|
      lab.exec(0, 'sh', '-c', "mkdir -p #{DIRECTORY} && cat > #{DIRECTORY}/#{name}", stdin: text)
    end
    server = 'prometheus --config.file=prometheus.yml --storage.tsdb.path=data --web.listen-address=127.0.0.1:9090'
    lab.exec(0, 'sh', '-c', "#{server} >log 2>&1 & echo $! >pid", chdir: DIRECTORY)
    yield new(lab)
  ensure
    lab.exec(0, 'sh', '-c', "kill -KILL $(cat #{DIRECTORY}/pid); rm -rf #{DIRECTORY}")
  end

  def initialize(lab) = @lab = lab

  # Returns the sorted, distinct values of a label in the result of a query.
  def labels(expression, label) = query(expression).map { |sample| sample['metric'][label].to_s }.uniq.sort

  # Returns the titles of the Grafana panels that have a query without a result.
  def empty_dashboard_panels
    variables = { '$deployment' => 'mariadb-galera', '$cluster' => 'galera', '$__rate_interval' => '1m' }
    panels = JSON.parse(File.read(File.join(TEMPLATES, 'grafana-dashboard.json')))['panels']
    without_data = panels.select do |panel|
      panel.fetch('targets', []).map { |target| query(target['expr'].gsub(/\$\w+/, variables)) }.any?(&:empty?)
    end
    without_data.map { |panel| panel['title'] }
  end

  private

  # Returns no samples while Prometheus is starting, and fails for an invalid query.
  def query(expression)
    body = @lab.exec(0, 'curl', '--silent', '--max-time', '20', '--data-urlencode', "query=#{expression}",
                     'http://127.0.0.1:9090/api/v1/query').out
    return [] unless body.start_with?('{')

    JSON.parse(body).dig('data', 'result') or raise "#{expression}: #{body}"
  end
end
