# frozen_string_literal: true

require_relative 'support/backup_helpers'

RSpec.describe "the release with an operator's server settings", type: :cluster do
  include BackupHelpers

  settings = {
    plugin_load_add: 'simple_password_check', default_password_lifetime: 1, disconnect_on_expired_password: 'ON',
    max_password_errors: 3,
    sql_mode: 'ORACLE,TRADITIONAL,NO_BACKSLASH_ESCAPES,ONLY_FULL_GROUP_BY', autocommit: 0, completion_type: 'CHAIN',
    transaction_isolation: 'SERIALIZABLE',
    sql_safe_updates: 1, max_statement_time: 30, wait_timeout: 60, idle_transaction_timeout: 10,
    max_user_connections: 5,
    default_time_zone: '+05:30', character_set_server: 'utf8mb3', collation_server: 'utf8mb3_general_ci',
    character_set_client_handshake: 0,
    init_connect: 'SET NAMES utf8', wsrep_sync_wait: 15, innodb_stats_persistent: 'OFF', innodb_stats_on_metadata: 'ON',
    innodb_flush_method: 'O_DIRECT'
  }
  properties = BackupHelpers::SHARE.merge(
    'mariadb.additional_my_cnf' => { 'mysqld' => settings }, 'mariadb.event_scheduler' => true,
    'mariadb.seeded_databases' => ['my_shop'],
    'mariadb.seeded_users.app' => { 'role' => 'schema', 'databases' => ['my_shop'], 'password' => 'Secret-123' },
    'backup.schedule' => '', 'backup.verify_schedule' => ''
  )
  ClusterSpec.with_lab(self, 'settings', rebuild_on_failure: false,
                       ops: Lab::OpsFiles.default('backup', 'backup-binlogs', 'smoke-tests'), properties: properties)

  it 'seeds users, serves, moves the writer, checks the data and verifies a backup' do
    expect_success(lab.exec(0, 'mariadb', '--defaults-file=/var/vcap/sys/run/mariadb/mysqld.admin.cnf', '-e', 'DO 1'))
    expect(lab.sql(0, "CREATE USER weak IDENTIFIED BY 'weak'").err).to include('ERROR 1819')
    lab.run_errand('smoke-tests').each_value { |result| expect_success(result) }
    lab.restart(0)
    expect_success(ctl(0, 'check-data'))
    expect_success(backup(2, 'verify', take_backup(2)))
    wait('the status to be Healthy') { ctl(0, 'status').ok? }
  end
end
