# frozen_string_literal: true

# Runs Cloud Controller's migrator with its own connection code. `rake db:migrate` would load the whole application.

module VCAP
  module CloudController; end
end

require 'active_support'
require 'active_support/core_ext'
require 'json'
require 'steno/steno'
require 'cloud_controller/db'

# Some migrations refer to Config. Its file also requires the Diego client, which no migration uses and which needs many
# more gems.
$LOADED_FEATURES.concat(%w[instances_reporters runners stagers].map { |name| "cloud_controller/backends/#{name}.rb" })
require 'cloud_controller/config'

settings = JSON.parse(File.read(ARGV.fetch(0)), symbolize_names: true)
DBMigrator.new(VCAP::CloudController::DB.connect(settings, Logger.new($stderr))).apply_migrations
