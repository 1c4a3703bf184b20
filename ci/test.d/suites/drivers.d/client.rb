# frozen_string_literal: true

require 'active_record'

# EXAMPLE

$stdout.sync = true
$stdin.each_line do |statement|
  ActiveRecord::Base.connection_pool.with_connection do |connection|
    connection.transaction do
      connection.execute(statement)
      print 'committing '
    end
  end
  puts 'ok'
rescue ActiveRecord::ActiveRecordError => e
  puts "#{disconnect?(e) ? 'disconnect' : e.cause.try(:error_number)} #{e.class} #{e.message.inspect}"
end
