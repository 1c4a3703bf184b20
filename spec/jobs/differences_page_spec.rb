# frozen_string_literal: true

require_relative '../../ci/test.d/suites/replay.d/known_differences'

RSpec.describe 'the page "Differences from one server"' do
  it 'describes each class that a shipped server has, once, and no other' do
    page = File.read(File.join(RELEASE_DIR, 'src/guide/reference/differences.md'), encoding: 'UTF-8')
    shipped = Replay::KnownDifference.all.select { |known| known.builds.any?(/\Ashipped/) }
    expect(page.scan(/<!-- (\S+) -->/).flatten).to match_array(shipped.map(&:name))
  end

  it 'relies on a list that names only builds that exist' do
    expect(Replay::KnownDifference.all.flat_map(&:builds) - Replay::KnownDifference::BUILDS).to eq([])
  end
end
