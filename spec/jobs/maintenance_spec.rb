# frozen_string_literal: true

require_relative 'support/rendering'

RSpec.describe 'job maintenance', type: :rendering do
  def errand(properties = {}) = JSON.parse(render('maintenance', 'config/maintenance.yml', properties: properties))

  it 'only shows the status by default' do
    expect(errand).to eq('mode' => 'status', 'owner' => 'bosh run-errand maintenance', 'for' => '2h', 'force' => false, 'replace' => false)
  end

  it 'accepts unquoted on and off, which YAML parses as true and false' do
    expect(YAML.safe_load('mode: on')).to eq('mode' => true)
    expect(errand('mode' => true, 'reason' => 'r')).to include('mode' => 'on', 'reason' => 'r')
    expect(errand('mode' => false)['mode']).to eq('off')
    expect(errand('mode' => 'on', 'reason' => 'r', 'member' => 'mysql/2', 'owner' => 'alice', 'for' => '30m', 'force' => true, 'replace' => true))
      .to eq('mode' => 'on', 'reason' => 'r', 'member' => 'mysql/2', 'owner' => 'alice', 'for' => '30m', 'force' => true, 'replace' => true)
  end

  it 'passes special characters through unchanged' do
    text = Rendering::SPECIAL_CHARS.delete("\t")
    expect(errand('mode' => 'on', 'reason' => text, 'owner' => text, 'member' => text)).to include('reason' => text, 'owner' => text, 'member' => text)
  end
end
