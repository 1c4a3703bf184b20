# frozen_string_literal: true

require 'tmpdir'
require_relative 'support/backup_helpers'
require_relative 'support/guide_reader'

# Follows "Recover from the loss of all disks". Each example continues with the cluster that the previous one left.
RSpec.describe 'a disaster', type: :cluster do
  include BackupHelpers
  attr_reader :lab

  def local(name) = File.join(@dir, name)
  def ops = [*Lab::OpsFiles.default('backup', 'backup-binlogs'), local('own.yml')]
  def password = lab.variable('app_password')

  def as_app(password, statement, on: 0)
    lab.exec(on, 'mariadb', '--no-defaults', '--ssl', '-h', 'sql.mariadb-galera.internal', '-u', 'app',
             "-p#{password}", '-BNe', statement)
  end

  def orders = expect_success(as_app(password, 'SELECT id FROM shop.orders ORDER BY id', on: 1)).out.split.map(&:to_i)

  def add_orders(ids)
    expect_success(as_app(password, ids.map { |id| "INSERT INTO shop.orders VALUES (#{id});" }.join))
  end

  def save_ops_file(role)
    mariadb, backup = %w[mariadb backup].map { |job| "/instance_groups/name=mysql/jobs/name=#{job}/properties" }
    app = { 'role' => role, 'password' => '((app_password))', 'databases' => (['shop'] unless role == 'admin') }
    values = { "#{mariadb}/seeded_databases?" => ['shop'], "#{mariadb}/seeded_users/app?" => app.compact,
               '/variables/-' => { 'name' => 'app_password', 'type' => 'password' } }
    BackupHelpers::SHARE.each { |name, value| values["#{backup}/#{name.delete_prefix('backup.')}?"] = value }
    File.write(local('own.yml'),
               values.map { |path, value| { 'type' => 'replace', 'path' => path, 'value' => value } }.to_yaml)
  end

  # Only the backup storage survives.
  def destroy_deployment
    FileUtils.mv(File.join(lab.dir, 'share'), local('share'))
    lab.down
    FileUtils.mv(local('share'), FileUtils.mkdir_p(lab.dir).first)
  end

  def expect_no_clients(reason)
    status = ctl(0, 'status')
    expect([status.status, status.text]).to match([12, include('NoWriter', reason, 'galera-ctl accept-data')])
    expect(lab.members.map { |i| value(i, 'SELECT @@read_only') }).to all(eq('1'))
    expect(lab.members.map { |i| http(i, '/', auth: false) }).to all(eq([503, 'awaiting-restore']))
  end

  def wait_backup_idle
    wait('a verified backup of this data', 240) do
      sleep(1) && backup_warnings.grep(/BackupNeeded/).empty? &&
        lab.members.none? { |member| File.exist?(lab.vm(member).path('/var/vcap/sys/run/backup/run.pid')) }
    end
  end

  before(:context) do
    @lab, @dir = Lab.new('disaster').tap(&:down), Dir.mktmpdir('workstation')
    save_ops_file('admin')
    lab.up(ops: ops)
    wait_peers_known
  end

  after(:context) do
    keep_logs('end') if self.class.descendant_filtered_examples.any?(&:exception)
  ensure
    lab.down
    FileUtils.rm_rf(@dir)
  end

  it 'is followed by a cluster that serves the application with its new password and role' do
    expect_success(as_app(password, 'CREATE TABLE shop.orders (id INT PRIMARY KEY)'))
    name = wait('the first backup', 180) { sleep(1) && backup(0, 'list').out[/^\d{8}T\S+/] }
    add_orders(1..50)
    wait_archived
    old_password, old_key = password, lab.variable('backup_authentication_key')
    lab.power_off(*lab.instances)
    destroy_deployment
    save_ops_file('dml')

    reader = GuideReader.new(lab, @dir)
    FileUtils.cp(ops - [local('own.yml')], @dir)
    chosen = lambda do |_|
      expect_no_clients("backup #{name} has other data")
      expect(backup(0, 'list').out.scan(/^\d{8}T\S+/).first).to eq(name)
      name
    end
    options = ['-v deployment_name=mariadb-galera', *ops.map { |file| "-o #{File.basename(file)}" }].join(' ')
    placeholders = { 'OLD_KEY' => ->(_) { old_key }, 'BACKUP' => chosen, 'YOUR_OPTIONS' => ->(_) { options } }
    reader.follow('how-to/back-up/disaster-recovery.md', 'Restore the cluster', samples: [], placeholders: placeholders)

    wait_healthy
    expect(reader.password).to eq(password).and(satisfy { |it| it != old_password })
    expect(orders).to eq([*1..50])
    expect(as_app(old_password, 'DO 1').err).to include('ERROR 1045')
    expect(as_app(password, 'DROP TABLE shop.orders').err).to include('ERROR 1142')
  end

  it 'can be followed by a dump of a monthly backup that was copied out of the retention' do
    wait_backup_idle
    name = take_backup(0)
    storage = File.join(lab.dir, 'share/backups')
    Lab.run!('cp', '-a', "#{storage}/mariadb-galera/full/#{name}", FileUtils.mkdir_p("#{storage}/monthly/full").first)
    dump = backup(0, 'dump', name, '--from-deployment', 'monthly', '--database', 'shop')
    expect(expect_success(dump).out).to include('(50)')
  end

  it 'loses no commit if the orphaned disks are attached to a new deployment' do
    add_orders(51..60)
    lab.stop
    members = lab.members
    lab.power_off(*members)
    members.each_with_index { |member, index| FileUtils.mv(lab.vm(member).disk, local("disk-#{index}")) }
    destroy_deployment
    lab.up(ops: ops)
    expect_no_clients('fail authentication')
    lab.stop
    lab.stop(hard: true)
    members.each_with_index do |member, index|
      FileUtils.mv(local("disk-#{index}"), lab.vm(member).disk)
      # The lab keeps the logs of a deleted VM. They show a bootstrap of which this disk has no record.
      FileUtils.rm_rf(Dir[lab.vm(member).vcap('sys/log/*')])
    end
    lab.start
    wait_healthy
    expect(orders).to eq([*1..60])
  end
end
