# frozen_string_literal: true

require 'yaml'

# The databases, accounts and server settings of templates/cf-deployment.yml, as properties of a lab.
module CloudFoundry
  PASSWORD = 'secret'
  operations = YAML.load_file(File.join(RELEASE_DIR, 'templates/cf-deployment.yml'))
  jobs = operations.find { |operation| operation['path'].end_with?('/jobs') }.fetch('value')
  mariadb = jobs.find { |job| job['name'] == 'mariadb' }.fetch('properties')

  DATABASES = mariadb.fetch('seeded_databases')
  MY_CNF = mariadb.fetch('additional_my_cnf')
  USER_PROPERTIES = mariadb.fetch('seeded_users').to_h do |name, user|
    ["mariadb.seeded_users.#{name}", user.merge('password' => PASSWORD)]
  end
  PROPERTIES = { 'mariadb.seeded_databases' => DATABASES, 'mariadb.additional_my_cnf' => MY_CNF,
                 **USER_PROPERTIES }.freeze
end
