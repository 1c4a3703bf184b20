# frozen_string_literal: true

require 'sequel'

# EXAMPLE

pool = Sequel.connect(adapter: 'mysql2', host: 'sql.mariadb-galera.internal', database: 'shop', user: 'app',
                      password: ENV.fetch('DB_PASSWORD'), sslca: 'ca.pem')
pool.extension(:connection_validator)
pool.pool.connection_validation_timeout = VALIDATION_TIMEOUT

$stdout.sync = true
$stdin.each_line do |statement|
  pool.transaction do
    pool.run(statement)
    print 'committing '
  end
  puts 'ok'
rescue Sequel::DatabaseError => e
  puts "error #{e.message.inspect}"
end
