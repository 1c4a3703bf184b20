# frozen_string_literal: true

require_relative 'support/cluster_helpers'
require_relative '../jobs/support/rendering'

# Users that the manifest creates, changes and removes, and the logs of their activity.
RSpec.describe 'seeded users', type: :cluster do
  reader = { 'role' => 'reader', 'password' => 'the first secret', 'max_connections' => 2 }
  users = { 'metrics' => reader, 'login' => { 'role' => 'minimal', 'password' => 'x' },
            'former' => { 'role' => 'admin', 'password' => 'x' } }
  log_everything = { 'general_log' => 1, 'general_log_file' => '/var/vcap/sys/log/mariadb/general.txt',
                     'slow_query_log' => 1,
                     'slow_query_log_file' => '/var/vcap/sys/log/mariadb/slow.txt', 'long_query_time' => 0 }
  databases = ['a', { 'name' => 'b', 'collation' => 'utf8mb4_bin' },
               { 'name' => 'c', 'character_set' => 'latin1', 'collation' => 'latin1_swedish_ci' }]
  properties = { 'mariadb.seeded_users' => users, 'mariadb.seeded_databases' => databases,
                 'mariadb.additional_my_cnf' => { 'mysqld' => log_everything } }
  ClusterSpec.with_lab(self, 'seed', nodes: 2, ops: ClusterSpec::MINIMAL, properties: properties)

  def sql_as(user, password, statement, on: 0)
    lab.exec(on, 'mariadb', '--no-defaults', '-h', lab.address(on), '-u', user, "-p#{password}", '-BNe', statement)
  end

  it 'get databases with their own character set and collation' do
    collations = %w[a b c].map { |name| value(1, "USE #{name}; SELECT @@collation_database") }
    expect(collations).to eq(%w[utf8mb4_unicode_ci utf8mb4_bin latin1_swedish_ci])
  end

  it 'can have exactly the collations that the server has' do
    known = rows(0, 'SELECT FULL_COLLATION_NAME FROM information_schema.COLLATION_CHARACTER_SET_APPLICABILITY').flatten
    sets, suffixes = (known - ['binary']).map { |name| name.split('_', 2) }.transpose.map(&:uniq)
    names = ['binary', *sets.product(suffixes).map { |parts| parts.join('_') }]
    given = { 'series' => lab.series.name,
              'seeded_databases' => names.map { |name| { 'name' => 'a', 'collation' => name } } }
    expect { Object.new.extend(Rendering).render('mariadb', 'validation/mariadb', properties: given) }
      .to raise_error do |error|
        expect(names - error.message.scan(/no collation (\w+)/).flatten).to match_array(known)
      end
  end

  it 'have exactly the privileges of their role' do
    expect(sql_as('metrics', 'the first secret', 'SHOW TABLES FROM a').status).to eq(0)
    expect(sql_as('metrics', 'the first secret', 'SHOW BINLOG EVENTS').err).to include('ERROR 1227')
    expect(sql_as('metrics', 'the first secret', 'CREATE DATABASE mine').err).to include('ERROR 1044')
    expect(value(0, "SELECT JSON_VALUE(Priv, '$.max_user_connections') FROM mysql.global_priv WHERE User = 'metrics'"))
      .to eq('2')
    expect(sql_as('login', 'x', 'CREATE DATABASE mine').err).to include('ERROR 1044')
    expect(sql_as('former', 'x', 'CREATE DATABASE theirs').status).to eq(0)
  end

  it 'are changed and removed by a deploy, and appear in the audit log when it is enabled' do
    lab.deploy(properties: { 'mariadb.seeded_users' => {
                               'metrics' => reader.merge('password' => 'the second secret', 'max_connections' => 5)
                             },
                             'mariadb.removed_users' => %w[former nobody], 'mariadb.audit_log.enabled' => true,
                             'mariadb.audit_log.events' => %w[CONNECT QUERY_DDL] })
    wait_healthy
    wait('the new password to work') { sql_as('metrics', 'the second secret', 'SELECT 1').ok? }
    expect(sql_as('metrics', 'the first secret', 'SELECT 1').err).to include('ERROR 1045')
    expect(sql_as('former', 'x', 'SELECT 1').err).to include('ERROR 1045')
    expect(value(0, "SELECT JSON_VALUE(Priv, '$.max_user_connections') FROM mysql.global_priv WHERE User = 'metrics'"))
      .to eq('5')
    expect(sql_as('login', 'x', 'SELECT 1').err).to include('ERROR 4151')
    expect(log(0)).to match(/seeded=".*removed user former@%/)
    lab.sql(0, 'CREATE DATABASE by_the_administrator')
    audit = lab.exec(0, 'cat', '/var/vcap/sys/log/mariadb/server_audit.log').out
    expect(audit).to match(/,metrics,.*,FAILED_CONNECT,/).and match(/,metrics,.*,CONNECT,/)
    expect(audit).not_to match(/,vcap,.*,QUERY,/)
  end

  it 'are not modified by a restart when nothing has changed' do
    settled = -> { log(0).lines.grep(/ synced /) }
    before = settled.call.size
    lab.restart(0)
    wait('galera-start to check the users again') { settled.call.size > before }
    expect(settled.call.last).to end_with(%( seeded=""\n))
  end

  it 'are not reverted by a member that still has the old configuration during a deploy' do
    seeds = '/var/vcap/jobs/mariadb/config/seed.yml'
    wanted = JSON.parse(lab.exec(0, 'cat', seeds).out)
    wanted['users'].find { |user| user['name'] == 'metrics' }['password'] = 'the third secret'
    lab.exec(0, 'sh', '-c', "cat >#{seeds}", stdin: JSON.dump(wanted))
    lab.restart(0)
    wait('the new password to work') { sql_as('metrics', 'the third secret', 'SELECT 1', on: 1).ok? }
    alone = -> { log(1).lines.grep(/ synced .*size=1/).size }
    before = alone.call
    lab.stop(0)
    wait('mysql/1 to have settled in its new view') { alone.call > before }
    expect(sql_as('metrics', 'the third secret', 'SELECT 1', on: 1)).to be_ok
    lab.start(0)
    wait_healthy
    # A restart of that member does not revert the password either.
    settled = -> { log(1).lines.grep(/ synced /).size }
    before = settled.call
    lab.restart(1)
    wait('mysql/1 to check the users again') { settled.call > before }
    expect(sql_as('metrics', 'the third secret', 'SELECT 1', on: 1)).to be_ok
  end

  it 'are updated by a single session that waits for running DDL' do
    sessions = lambda do |pattern|
      value(
        0, "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE INFO LIKE '#{pattern}' AND ID <> CONNECTION_ID()"
      ).to_i
    end
    lab.sql(0, 'CREATE DATABASE x; CREATE TABLE x.locked (a INT PRIMARY KEY)')
    locks = Thread.new { lab.sql(0, 'LOCK TABLES x.locked READ; SELECT SLEEP(60)', limit: 90) }
    wait('the lock to be taken') { sessions['SELECT SLEEP%'] == 1 }
    alters = Thread.new { lab.sql(0, 'ALTER TABLE x.locked ADD b INT', limit: 90) }
    wait('the ALTER TABLE to wait for the lock') { sessions['ALTER TABLE x.locked%'] == 1 }
    seeds = '/var/vcap/jobs/mariadb/config/seed.yml'
    wanted = JSON.parse(lab.exec(0, 'cat', seeds).out)
    wanted['users'].find { |user| user['name'] == 'metrics' }['password'] = 'the fourth secret'
    lab.exec(0, 'sh', '-c', "cat >#{seeds}", stdin: JSON.dump(wanted))
    lab.exec(0, 'pkill', '-KILL', '-x', 'galera-start')
    wait('galera-start to report the wait') do
      supervisor(0)&.fetch('pending_post_sync', nil).to_s.include?('may wait for a running DDL')
    end
    max_sessions = 0
    wait('the lock to be released', 120) { max_sessions = [max_sessions, sessions['%metrics%']].max and !locks.alive? }
    expect(max_sessions).to eq(1)
    alters.join
    wait('the new password to work') { sql_as('metrics', 'the fourth secret', 'SELECT 1').ok? }
  end

  # Covers: C4
  it 'have passwords that appear in neither the general nor the slow query log' do
    logs = %w[general slow].map { |name| log(0, "mariadb/#{name}.txt") }
    expect(logs).to all(include('mysql.global_priv', 'metrics'))
    expect(logs.join).not_to match(/the (first|second) secret/)
  end

  # Covers: C4
  it 'cannot inject lines into the error log, which the supervisor parses, through a failed login' do
    before = log(0, 'mariadb/mariadb.err.log')
    name = "nobody\nStarting MariaDB 10 as process 7\nWSREP: start_prim is enabled"
    refused = lab.exec(0, 'setpriv', '--reuid=vcap', '--regid=vcap', '--init-groups', 'mariadb', '--no-defaults',
                       '--protocol=tcp', '--host=127.0.0.1', "--user=#{name}", '-e', 'SELECT 1')
    expect(refused.err).to include('Access denied')
    expect(log(0, 'mariadb/mariadb.err.log').delete_prefix(before)).not_to match(/nobody|start_prim|Access denied/)
  end
end
