# frozen_string_literal: true

require_relative 'support/rendering'

RSpec.describe 'job check-data', type: :rendering do
  def errand(properties = {})
    JSON.parse(render('check-data', 'config/check-data.yml', properties: properties, links: {}))
  end

  it "checks all tables at the agent's default rate" do
    agent = JSON.parse(render('galera-agent', 'config/galera-agent.yml', properties: { 'password' => 'x' }))
    expect(errand)
      .to eq('databases' => [], 'tables' => [], 'rows_per_second' => agent.dig('data_check', 'rows_per_second'))
  end

  it 'passes on names with any characters' do
    properties = { 'databases' => ["a 'b'", '-x'], 'tables' => ['$(id).`t`'], 'rows_per_second' => 0 }
    expect(errand(properties)).to eq(properties)
  end
end
