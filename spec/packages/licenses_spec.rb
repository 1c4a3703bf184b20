# frozen_string_literal: true

require_relative '../../ci/release.d/crates'
require_relative '../../ci/release.d/licenses'

RSpec.describe 'Licenses' do
  it 'are all listed in docs/development/licenses.md (run `ci/release vendor` after changing Cargo.lock or ' \
     'config/upstream.yml)' do
    expect(File.read(File.join(RELEASE_DIR, Release::Licenses::DOCUMENT))).to eq(Release::Licenses.document)
    expect(File.read(File.join(RELEASE_DIR, Release::Licenses::CRATE_LIST))).to eq(Release::Licenses.crate_list)
    expect(Release::Licenses.crates.map { |c| "#{c['name']}-#{c['version']}.crate" })
      .to match_array(Release::Crates.locked.map(&:file))
  end

  it 'of all linked crates are compatible with Apache-2.0' do
    linked = Release::Licenses.linked
    expect(linked.size).to be > 50
    refused = Release::Licenses.crates.select do |c|
      linked.include?(c['id']) && !Release::Licenses.accepted?(c['license'].to_s)
    end
    expect(refused.map { |c| "#{c['name']}: #{c['license']}" }).to eq([])
  end

  {
    'MIT' => true, 'GPL-3.0-only' => false, '' => false, 'MIT OR GPL-3.0-only' => true, 'MIT/Apache-2.0' => true,
    'MIT AND GPL-3.0-only' => false,
    '(MIT OR Apache-2.0) AND Unicode-3.0' => true, '(GPL-2.0-only OR AGPL-3.0-only) AND MIT' => false,
    'Apache-2.0 AND ISC' => true,
    'Apache-2.0 WITH LLVM-exception OR Apache-2.0 OR MIT' => true
  }.each do |expression, accepted|
    it "#{accepted ? 'accepts' : 'rejects'} #{expression.inspect}" do
      expect(Release::Licenses.accepted?(expression)).to be(accepted)
    end
  end
end
