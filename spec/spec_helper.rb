# frozen_string_literal: true

RSpec.configure do |config|
  config.expect_with(:rspec) do |c|
    c.syntax = :expect
    # Never truncate output in failure messages: the relevant part of a status page is often in the middle.
    c.max_formatted_output_length = nil
  end
  config.disable_monkey_patching!
  config.order = :defined
end

RELEASE_DIR = File.expand_path('..', __dir__)
