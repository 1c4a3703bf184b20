# frozen_string_literal: true

require 'open3'
require_relative 'support/cluster_helpers'

# Runs the same ten schedules of random faults each time; use ci/chaos for longer runs. The time limit is higher than in
# those, because other labs and a compiler may share the machine.
RSpec.describe 'the chaos test', :chaos, type: :cluster do
  it 'loses no data and recovers all members in ten schedules of random faults' do
    output, status = Open3.capture2e(File.join(RELEASE_DIR, 'ci/chaos'), '10', '--seed', '1000', '--within', '120',
                                     '--lab', 'chaos')
    RSpec.configuration.reporter.message(output.gsub(/^/, '  '))
    expect(status).to be_success, output
  end
end
