# frozen_string_literal: true

require_relative 'support/rendering'

RSpec.describe 'job diagnose', type: :rendering do
  def config(**options) = JSON.parse(render('diagnose', 'config/galera-ctl.yml', **options))

  it 'takes the members and the agent credentials from the links, so that it can run on any VM' do
    expect(config['cluster']['members'].map { |m| m['name'] }).to eq(%w[mysql/0 mysql/1 mysql/2])
    expect(config).to include('runs_on' => 'mysql/1', 'galera_port' => 4567)
    expect(config['agents']).to include('port' => 9200, 'password' => 'secret')
    expect { config(links: {}) }.to raise_error(JobTemplates::MissingLink)
  end
end
