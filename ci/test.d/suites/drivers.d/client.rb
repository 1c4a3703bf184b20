# frozen_string_literal: true

require 'active_record'

# EXAMPLE

$stdout.sync = true
$stdin.each_line do |statement|
  ActiveRecord::Base.connection_pool.with_connection { |connection| connection.transaction { connection.execute(statement) } }
  puts 'ok'
rescue ActiveRecord::ActiveRecordError => e
  puts "#{disconnect?(e) ? 'disconnect' : e.cause.try(:error_number)} #{e.class} #{e.message.inspect}"
end
