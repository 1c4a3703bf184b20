# frozen_string_literal: true

# Lets a run pass whose tags select no example.
RSpec.configure { |config| config.fail_if_no_examples = false }
