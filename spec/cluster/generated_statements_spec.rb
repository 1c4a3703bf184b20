# frozen_string_literal: true

require_relative '../../ci/test.d/suites/statements.d/run'

# A fixed part of `ci/test statements`.
RSpec.describe 'generated DDL and account statements', :gate, :patched do
  before { @servers = Replay::Servers.new }
  after { @servers&.remove }

  it 'have the same outcome on both members and on one server, or are refused' do
    run = Statements::Run.new(@servers)
    (1..120).each { |seed| run.play(seed) }
    failures = run.failures(seconds: 60)
    expect(failures).to be_empty, failures.join("\n")
    expect(run.counts[:succeeded]).to be > run.counts[:statements] * 0.7
  end
end
