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

  {
    'an unknown mode' => [{ 'mode' => 'open' }, /mode: expected on, off or status, found "open"/],
    'on without a reason' => [{ 'mode' => 'on', 'reason' => ' ' }, /reason: required/],
    'a reason of two lines' => [{ 'mode' => 'on', 'reason' => "a\nb" }, /reason: expected one line/],
    'a tab in the reason' => [{ 'mode' => 'on', 'reason' => Rendering::SPECIAL_CHARS }, /reason: expected one line/],
    'no owner' => [{ 'owner' => '' }, /owner: must not be empty/],
    'a string in place of a boolean' => [{ 'force' => 'yes' }, /force: expected true or false, found "yes"/]
  }.each do |description, (properties, error)|
    it "rejects #{description}" do
      expect { errand(properties) }.to raise_error(error)
    end
  end
end
