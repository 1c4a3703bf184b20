# frozen_string_literal: true

require_relative '../../../ci/lab.d/server_certificate'
require_relative '../../../ci/lab.d/source_servers'
require_relative 'cluster_helpers'

# A guide in src/guide/how-to/migrate. The page for pxc-release is the base, and the other page has the commands that
# differ.
class MigrationGuide
  # `place` is the block's first line without "# On ".
  Block = Struct.new(:place, :script)

  def initialize(release)
    @base_text, @text = read_page('pxc-release'), read_page(release)
  end

  # The shell blocks of the section whose heading starts with `heading`. The release's own blocks replace the first base
  # blocks that run in the same place.
  def blocks(heading)
    base = section_blocks(@base_text, heading)
    raise "the guide has no commands under #{heading}" if base.empty?

    replacements = section_blocks(@text, heading).group_by(&:place)
    merged = base.map { |block| replacements[block.place]&.shift || block }
    raise "a block under #{heading} replaces nothing" unless replacements.values.all?(&:empty?)

    merged
  end

  # The properties that the guide sets, in the format of `Lab#up`.
  def properties
    documented = YAML.safe_load(code(@text, 'yaml').first.sub('((app_password))', 'secret'))
    documented.transform_keys { |name| "mariadb.#{name}" }
  end

  private

  def read_page(release)
    File.read(File.join(RELEASE_DIR, 'src/guide/how-to/migrate', "from-#{release}.md"), encoding: 'UTF-8')
  end

  def section_blocks(text, heading)
    section = text[/^\#{2,3} #{heading}\b.*?(?=^\#{2,3} )/m].to_s
    code(section, 'sh').map { |script| Block.new(script[/\A# On (.*)/, 1], script) }
  end

  def code(text, language)
    text.scan(/^( *)```#{language}\n(.*?)^ *```/m).map { |indent, body| body.gsub(/^#{indent}/, '') }
  end
end

# A source server on an extra VM in the lab's network, with the paths and the default settings of its BOSH release.
class OldMember
  NUMBER = 50
  ADDRESS = Lab::Network.address(NUMBER)
  SOCKET = '/var/vcap/sys/run/old.sock'

  attr_reader :vm

  def initialize(lab, server)
    @prefix, @mysql_version = Lab::SourceServers.prefix(server), server[/\Amysql-(.*)/, 1]
    @vm = Lab::Vm.new({ 'name' => "#{server}/1", 'number' => NUMBER }, lab.dir, Lab::Network.new(lab.name))
  end

  def start
    vm.boot
    package, job = @mysql_version ? ["percona-xtradb-cluster-#{@mysql_version}", 'pxc-mysql'] : %w[mariadb mysql]
    File.symlink(@prefix, vm.vcap('packages', package))
    FileUtils.mkdir_p(vm.vcap('jobs', job, 'config'))
    File.write(vm.vcap('jobs', job, 'config/mylogin.cnf'), "[client]\nuser=root\nsocket=#{SOCKET}\n")
    Lab::ServerCertificate.create(vm.vcap('data'), "IP:#{ADDRESS}")
    common = %W[--no-defaults --user=root --basedir=#{@prefix} --datadir=/tmp/data]
    initialize_data =
      if @mysql_version
        ["#{@prefix}/bin/mysqld", *common, *options, '--initialize-insecure']
      else
        ["#{@prefix}/bin/mysql_install_db", *common]
      end
    installed = vm.exec(*initialize_data)
    raise "cannot initialize #{vm.name}: #{installed}" unless installed.ok?

    vm.exec('sh', '-c', '"$@" >/var/vcap/sys/log/server.log 2>&1 &', 'sh', "#{@prefix}/bin/mysqld", *common, *options,
            "--socket=#{SOCKET}", '--ssl-cert=/var/vcap/data/tls.pem', '--ssl-key=/var/vcap/data/tls.key',
            *%w[--server-id=1 --log-bin=mysql-bin --binlog-format=ROW --skip-name-resolve --event-scheduler=ON
                --performance-schema=OFF])
    Lab.wait("#{vm.name} to accept connections", 60, pause: 0.5) { client('SELECT 1').ok? }
  end

  def ca = File.read(vm.vcap('data/ca.pem'))
  def sql(statements) = client(statements).tap { |result| raise "#{vm.name}: #{result}" unless result.ok? }.out

  def client(statements, user: 'root')
    vm.exec("#{@prefix}/bin/mysql",
            *%W[--no-defaults --user=#{user} --socket=#{SOCKET} --default-character-set=utf8mb4 --skip-column-names],
            stdin: statements)
  end

  private

  def options
    unless @mysql_version
      return %w[--character-set-server=utf8 --collation-server=utf8_unicode_ci
                --sql-mode=NO_AUTO_CREATE_USER,NO_ENGINE_SUBSTITUTION,STRICT_ALL_TABLES]
    end
    # pxc-release enables GTIDs only without Galera. One series tests each setting.
    %w[--character-set-server=utf8mb4 --collation-server=utf8mb4_0900_ai_ci
       --authentication-policy=mysql_native_password --mysqlx=OFF
       --require-secure-transport=ON --innodb-redo-log-capacity=8M] +
      (@mysql_version == '8.4' ? %w[--mysql-native-password=ON --gtid-mode=ON --enforce-gtid-consistency=ON] : [])
  end
end
