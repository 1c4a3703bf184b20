# frozen_string_literal: true

require_relative 'support/rendering'

RSpec.describe 'job rejoin', type: :rendering do
  def decision(given) = JSON.parse(render('rejoin', 'config/decision.yml', properties: { 'rejoin' => given }))

  # Covers: Q11
  it 'abandons no data unless both the instance and its position are set' do
    expect(JSON.parse(render('rejoin', 'config/decision.yml'))).to eq('delete' => false)
    named = { 'instance' => 'mysql/2', 'abandon_data' => '746e46f3-8f76-11e7-9c1c-a220eabab4ba:9' }
    expect(decision(named)).to eq(named.merge('delete' => false))
  end
end
