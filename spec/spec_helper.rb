# frozen_string_literal: true

require_relative '../ci/lab.d/packages'

RSpec.configure do |config|
  config.expect_with(:rspec) do |c|
    c.syntax = :expect
    # Never truncate output in failure messages: the relevant part of a status page is often in the middle.
    c.max_formatted_output_length = nil
  end
  config.disable_monkey_patching!
  config.order = :defined
  config.fail_if_no_examples = true
  config.define_derived_metadata(:patched) do |metadata|
    next if Lab::Packages.patched?

    metadata[:skip] = "They need the release's patches, but the labs ran Debian's servers. " \
                      'Run `ci/setup servers` once to compile ours.'
  end
end

RELEASE_DIR = File.expand_path('..', __dir__)
