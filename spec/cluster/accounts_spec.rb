# frozen_string_literal: true

require 'digest'
require_relative '../../ci/lab.d/connection'
require_relative 'support/backup_helpers'

# Accounts follow the manifest. `first: 1` updates only mysql/0, so the other members keep their sessions and their old
# manifest. Each example ends with the manifest that it began with.
RSpec.describe 'the accounts of the manifest', :aggregate_failures, type: :cluster do
  include BackupHelpers
  owner = { 'role' => 'schema', 'databases' => %w[shop blog], 'may_create' => %w[views triggers events] }
  users = { 'app' => owner, 'former' => owner, 'reports' => { 'role' => 'reader' },
            'shop-reports' => { 'role' => 'reader', 'databases' => ['shop'] }, 'metrics' => { 'role' => 'monitor' },
            'capture' => { 'role' => 'replica' } }.transform_values { |user| user.merge('password' => 'old') }
  properties = users.transform_keys { |name| "mariadb.seeded_users.#{name}" }.merge(
    'mariadb.seeded_databases' => %w[application shop blog], 'mariadb.event_scheduler' => true,
    'proxy.drain.delay' => '0s', 'backup.schedule' => '', 'backup.verify_schedule' => ''
  )
  ClusterSpec.with_lab(self, 'accounts', rebuild_on_failure: false, properties: properties,
                                         ops: Lab::OpsFiles.default('backup', 'backup-local'))

  # A user whose value is nil is deleted from the manifest.
  define_method(:deploy_first) do |changed_users = {}, others = {}|
    changes = changed_users.transform_keys { |name| "mariadb.seeded_users.#{name}" }
    lab.deploy(first: 1, properties: properties.merge(changes, others).compact)
    wait('the proxies to serve') { through_proxies('reports', 'old', 'SELECT 1') == [['1']] * 2 }
  end

  def connect(user, password, to = 'proxy/0')
    Lab::Connection.new(lab, lab.address(to), user: user, password: password, timeout: 30)
  end

  # Returns the values that the statements select, or the error.
  def run_as(user, password, *statements, to: 'proxy/0')
    connection = connect(user, password, to)
    connection.query(*statements).flatten
  rescue Lab::Connection::Lost => e
    e.message
  ensure
    connection&.close
  end

  def through_proxies(*arguments) = %w[proxy/0 proxy/1].map { |proxy| run_as(*arguments, to: proxy) }

  # Defines a view, a trigger and an event, which all use the table shop.NAME.
  def define_objects(user, password, name)
    expect(run_as(user, password, "CREATE TABLE shop.#{name} (id INT PRIMARY KEY, ticks INT)",
                  "CREATE VIEW shop.#{name}_view AS SELECT ticks FROM shop.#{name}",
                  "CREATE TRIGGER shop.#{name} BEFORE INSERT ON shop.#{name} FOR EACH ROW SET NEW.ticks = 0",
                  "CREATE EVENT shop.#{name} ON SCHEDULE EVERY 1 SECOND DO UPDATE shop.#{name} SET ticks = ticks + 1"))
      .to eq([])
  end

  def expect_objects_to_work(name)
    rows(0, "DELETE FROM shop.#{name}; INSERT INTO shop.#{name} (id) VALUES (1)")
    wait("the event #{name} to run") { value(0, "SELECT ticks FROM shop.#{name}_view").to_i.positive? }
  end

  def drop_events(*names) = names.each { |name| rows(0, "DROP EVENT shop.#{name}") }

  it 'are an application with its database by default, and no administrator that other hosts can use', :gate do
    expect(lab.sql_through_proxies('CREATE TABLE application.t (id INT PRIMARY KEY)')).to be_ok
    expect(rows(0, "SELECT User FROM mysql.user WHERE Super_priv = 'Y' AND Host NOT IN ('localhost', '127.0.0.1')"))
      .to eq([])
  end

  it 'are locked and disconnected when they are deleted or move to another host, until a rollback', :gate do
    %w[app former].each { |user| define_objects(user, 'old', "of_#{user}") }
    standby = 'mysql/2'
    wait('mysql/1 to be the writer') { value(1, 'SELECT @@read_only') == '0' || ctl(0, 'switchover', 'mysql/1').ok? }
    wait('the proxies to follow') { through_proxies('app', 'old', "SELECT #{Lab::MEMBER_NAME}") == [['mysql/1']] * 2 }
    *retired, kept = [%w[app proxy/1], ['former', standby], %w[former proxy/0], ['reports', standby]]
      .map { |user, to| connect(user, 'old', to) }
    moved = { 'role' => 'dml', 'databases' => ['shop'], 'host' => lab.address('proxy/0'), 'password' => 'new' }
    deploy_first('app' => moved, 'former' => nil)
    expect(retired.map { |session| session.wait_for_disconnect(15) }).to all(be_truthy)
    expect(kept.query('SELECT 1')).to eq([['1']])

    session = connect('app', 'new', 'proxy/0')
    lab.restart(standby)
    expect(through_proxies('app', 'old', 'SELECT 1')).to eq(['ERROR 1045'] * 2)
    expect(through_proxies('former', 'old', 'SELECT 1')).to eq(['ERROR 4151'] * 2)
    expect(through_proxies('app', 'new', 'SELECT 1')).to eq([['1'], 'ERROR 1045'])
    expect(session.query('SELECT 1')).to eq([['1']])
    expect(run_as('app', 'new', 'USE blog')).to eq('ERROR 1044')
    %w[of_app of_former].each { |name| expect_objects_to_work(name) }

    deploy_first
    %w[app former].each { |user| expect(through_proxies(user, 'old', 'USE blog')).to eq([[], []]) }
    expect(through_proxies('app', 'new', 'SELECT 1')).to eq(['ERROR 1045'] * 2)
    expect(session.wait_for_disconnect(15)).to be_truthy
    drop_events('of_app', 'of_former')
  end

  it 'move between a subnet, a pattern and an address, and keep what each account defined' do
    network = lab.address('proxy/0')[/.*\./]
    hosts = { 'subnet' => "#{network}0/24", 'address' => lab.address('proxy/0'), 'pattern' => "#{network}%" }
    hosts.each do |name, host|
      deploy_first('app' => owner.merge('host' => host, 'password' => name))
      define_objects('app', name, name)
    end
    expect(through_proxies('app', 'pattern', 'SELECT 1')).to eq([['1']] * 2)
    deploy_first
    expect(through_proxies('app', 'old', 'SELECT CURRENT_USER()')).to eq([['app@%']] * 2)
    hosts.each_key { |name| expect_objects_to_work(name) }
    drop_events(*hosts.keys)
  end

  it 'read no password hash unless they are administrators, and only their databases', :gate do
    rows(0, 'CREATE TABLE blog.posts (id INT PRIMARY KEY); CREATE DATABASE later; ' \
            'CREATE TABLE later.t (id INT PRIMARY KEY); CREATE TABLE shop.t (id INT PRIMARY KEY)')
    readable = %w[reports shop-reports metrics capture].to_h do |user|
      [user, %w[shop.t blog.posts later.t].select { |table| run_as(user, 'old', "SELECT * FROM #{table}") == [] }]
    end
    expect(readable).to eq('reports' => %w[shop.t blog.posts later.t], 'shop-reports' => ['shop.t'], 'metrics' => [],
                           'capture' => %w[shop.t blog.posts later.t])
    secrets = ['SELECT * FROM mysql.global_priv', 'SELECT * FROM mysql.user', 'SHOW CREATE USER application',
               'SHOW GRANTS FOR application', 'SELECT * FROM mariadb_galera.seeded',
               'SELECT * FROM performance_schema.events_statements_history']
    users.keys.product(secrets).each do |user, statement|
      expect(run_as(user, 'old', statement)).to match(/\AERROR 1(044|142)/), "#{user}: #{statement}"
    end
    other_sessions = "SELECT 1 FROM information_schema.PROCESSLIST WHERE USER = 'system user' LIMIT 1"
    %w[app reports shop-reports].each do |user|
      expect([other_sessions, 'SHOW BINLOG EVENTS', 'SHOW RELAYLOG EVENTS'].map { |it| run_as(user, 'old', it) })
        .to eq([[], 'ERROR 1227', 'ERROR 1227'])
    end
    expect(run_as('metrics', 'old', other_sessions, 'SHOW SLAVE STATUS')).to eq(['1'])
  end

  it 'are narrowed and locked by the update from release 0.9.0, even if the manifest is unchanged' do
    seed_file = lab.exec(0, 'cat', '/var/vcap/jobs/mariadb/config/seed.yml').out
    digest = Digest::SHA1.hexdigest(wsrep(0, 'cluster_state_uuid') + seed_file)
    scopes = JSON.parse(value(0, 'SELECT scopes FROM mariadb_galera.seeded ORDER BY serial DESC').gsub('\\\\') { '\\' })
      .merge("'reports'@'%'" => ['*.*'], "'forgotten'@'%'" => ['*.*'])
    rows(0, "CREATE OR REPLACE USER reports IDENTIFIED BY 'old', forgotten IDENTIFIED BY 'old', " \
            "own IDENTIFIED BY 'old'; " \
            'GRANT SELECT, SHOW VIEW, PROCESS, SLAVE MONITOR ON *.* TO reports, forgotten; ' \
            "REPLACE INTO mariadb_galera.seeded VALUES ('mysql/0', '#{digest}', 1000, " \
            "x'#{scopes.to_json.unpack1('H*')}')")
    lab.restart(0)
    expect(%w[reports forgotten own].map { |user| run_as(user, 'old', 'USE shop', to: 'mysql/0') })
      .to eq([[], 'ERROR 4151', 'ERROR 1044'])
    expect(run_as('reports', 'old', 'SELECT * FROM mysql.global_priv', to: 'mysql/0')).to eq('ERROR 1142')
  end

  it 'fail the deploy with the cause if a retry cannot help, and are dropped by name and host' do
    rows(0, "CREATE DATABASE tenant; CREATE USER erin IDENTIFIED BY 'x', dana IDENTIFIED BY 'x', dana@localhost")
    { { 'mariadb.removed_users' => %w[dana@% Erin] } => /"Erin", which matches no account, but erin@% exists/,
      { 'mariadb.seeded_users.app' => users['app'].merge('databases' => ['Tenant']) } => /existing one is named tenant/,
      { 'mariadb.seeded_databases' => ['ib_logfile1'] } => /could not create database ib_logfile1.*Incorrect database/ }
      .each do |change, cause|
      expect { deploy_first({}, change) }.to raise_error(Lab::Error, /cannot be applied: .*#{cause}/)
      wait_warning('DeployIncomplete', cause)
    end
    session = connect('dana', 'x', 'mysql/2')
    deploy_first({}, 'mariadb.removed_users' => ["'dana'@'%'", 'erin'])
    expect(rows(0, "SELECT User, Host FROM mysql.user WHERE User IN ('dana', 'erin')")).to eq([%w[dana localhost]])
    expect(session.wait_for_disconnect(15)).to be_truthy
    deploy_first
  end

  it 'follow the manifest after a restore of an older backup' do
    deploy_first('temporary' => users['app'], 'former' => nil)
    name = wait('a backup', 180) { backup(0, 'take').text[/Taken: ([^,]+)/, 1] }
    deploy_first
    wait('the restore', 180) { backup(0, *command_from_plan(backup(0, 'restore', name))).ok? }
    wait_healthy
    wait_post_sync_done
    expect(%w[temporary former].map { |user| run_as(user, 'old', 'SELECT 1', to: 'mysql/1') })
      .to eq(['ERROR 4151', ['1']])
  end
end
