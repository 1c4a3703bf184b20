# frozen_string_literal: true

require_relative 'support/migration'

# Runs the commands of src/guide/how-to/migrate against real source servers. Each innermost group is one migration, and
# its examples are consecutive steps.
RSpec.describe 'the migration guides', :migration, order: :defined, type: :cluster do
  def vm_for(block) = block.place == 'the old member' ? @old.vm : lab.vm(1)

  # Runs a block in the shell that step 1 opens, and returns its output. `variables` replace the page's sample values.
  def run_block(block, **variables)
    return copy_files(block) if block.place == 'your workstation'

    shell = @guide.blocks('Step 1').find { |it| it.place == block.place }
    script = @variables.merge(variables).reduce(shell.script + block.script) do |text, (name, value)|
      text.sub(/^#{name}=.*/, "#{name}=#{value}")
    end
    result = vm_for(block).exec('bash', '-ec', script)
    expect(result).to be_ok, "#{block.script}\n#{result}"
    result.out
  end

  def run_section(heading) = @guide.blocks(heading).map { |block| run_block(block) }

  # Stands in for the block's two `bosh scp` commands.
  def copy_files(block)
    from, to = block.script.scan(/bosh -d (OLD|NEW) scp/).flatten.map { |name| name == 'OLD' ? @old.vm : lab.vm(1) }
    source = from.path(block.script[%r{mysql/1:(\S+)}, 1])
    run_block(@guide.blocks('Step 1').last)
    FileUtils.cp(File.directory?(source) ? Dir["#{source}/*"] : source,
                 to.path(block.script.scan(%r{mysql/1:(\S+)}).last.first))
  end

  def export_and_import
    expect(run_section('Step 4').first).to start_with('-- Dump completed')
    # How MariaDB 10.1 begins a view. The lab's source server is newer.
    placeholder = "/*!50001 CREATE TABLE app.v (\n  n tinyint NOT NULL\n) ENGINE=MyISAM */;\nDROP TABLE app.v;\n"
    if @old.vm.name.start_with?('mariadb')
      expect(lab.exec(1, 'sh', '-c', 'gzip >> /var/vcap/store/migration/dump.sql.gz', stdin: placeholder)).to be_ok
    end
    expect(run_section('Step 5')).to eq(["Import completed\n"])
    # The examples log in on the other member, which applies the grants last.
    rows(0, 'SET wsrep_sync_wait = 1; SELECT 1')
  end

  def start_replication(ca: @old.ca)
    File.write(lab.vm(1).path('/var/vcap/store/migration/ca.pem'), ca)
    run_section('Step 6')
  end

  def checksums_match? = run_section('Step 9').uniq.size == 1
  def replication_status = run_block(@guide.blocks('Step 6').last)

  def sql_as(user, password, statement)
    lab.exec(1, *%W[mariadb --no-defaults -h#{lab.address(0)} -u#{user} -p#{password} -N -e], statement)
  end

  def write_to_old_cluster
    @old.sql(<<~SQL)
      INSERT INTO app.orders (note, price, placed, changed, flags, receipt)
        VALUES ('später 😀', 2.25, NOW(6), NOW(), 3, 0x00ff);
      UPDATE app.orders SET price = price + 1; DELETE FROM app.orders WHERE id = 2;
      REPLACE INTO left_behind.notes VALUES (1);
    SQL
  end

  def expect_identical_copy
    expect(checksums_match?).to be(true)
    queries, results = %w[sql txt].map do |type|
      File.read(lab.vm(1).path("/var/vcap/store/migration/checksums.#{type}"))
    end
    expect(results).to include("app.orders\t", "reports.totals\t")
    # The other member has the same data.
    expect(rows(0, "SET wsrep_sync_wait = 1; #{queries}"))
      .to eq(results.lines.grep_v(/\Aname\t/).map { |line| line.chomp.split("\t") })
    accounts = 'SET wsrep_sync_wait = 1; SELECT user, host FROM mysql.user ORDER BY user, host'
    expect(rows(0, accounts)).to eq(rows(1, accounts))
  end

  { 'pxc-release' => Lab::SourceServers::MYSQL.keys, 'cf-mysql-release' => [Lab::SourceServers::MARIADB] }.to_a
    .product(%w[10.11 11.8]) do |(release, servers), series|
    context "from #{release} to MariaDB #{series}" do
      guide = MigrationGuide.new(release)
      from_mysql = release == 'pxc-release'
      ClusterSpec.with_lab(self, 'migrate', rebuild_on_failure: false, nodes: 2, series: series,
                           ops: ClusterSpec::MINIMAL,
                                            properties: guide.properties)

      servers.each do |server|
        context "with #{server} as the source" do
          before(:context) do
            @guide, @old = guide, OldMember.new(lab, server)
            @variables = { MYSQL_VERSION: server[/[\d.]+/], OLD_ADDRESS: OldMember::ADDRESS,
                           PACKAGE: lab.series.package }
            @old.start
            @old.sql(File.read(File.join(__dir__, 'support/migration.sql')))
          end

          after(:context) do
            @old.vm.power_off
            rows(1, "STOP SLAVE; RESET SLAVE ALL; DROP USER IF EXISTS 'app-binding'")
          end

          it 'lists the tables and accounts that need attention' do
            report = run_section('Step 2').first
            expect(report.lines.grep(/\Ano primary key/)).to eq(["no primary key\treports\tno_key\n"])
            @old.sql('ALTER TABLE reports.no_key ADD PRIMARY KEY (id)')
            expect(report).to include("FLOAT column\tapp\torders", "account\tapp-binding\t%",
                                      *("JSON column\tapp\tdocuments" if from_mysql))
          end

          it 'detects a FLOAT value that the dump has rounded' do
            export_and_import
            expect(checksums_match?).to be(false)
            @old.sql('ALTER TABLE app.orders MODIFY weight DOUBLE')
          end

          it 'copies data, stored programs, passwords and grants' do
            export_and_import
            expect(sql_as('app', 'secret', 'SELECT app.twice(total) FROM app.paid_count').to_s).to eq("2\n")
            expect(
              sql_as('app-binding', 'bound', 'SELECT COUNT(*) >= 0, @@max_user_connections FROM reports.totals').to_s
            ).to eq("1\t7\n")
            expect(sql_as('app-binding', 'bound', 'DELETE FROM reports.totals').err).to include('DELETE command denied')
            expect(rows(0, 'SHOW TRIGGERS FROM app; SELECT event_name FROM information_schema.events').map(&:first))
              .to eq(%w[count_order tick])
          end

          it 'does not replicate from a server that another CA signed' do
            Dir.mktmpdir do |dir|
              Lab::ServerCertificate.create(dir, "IP:#{OldMember::ADDRESS}")
              start_replication(ca: File.read("#{dir}/ca.pem"))
            end
            wait('the handshake to fail') { replication_status.match?(/Last_IO_Error: .*(SSL|TLS)/) }
          ensure
            run_block(guide.blocks('Step 8').last)
            @old.sql('SET sql_log_bin = 0; DROP USER migration')
          end

          if from_mysql && series == '10.11'
            it 'cannot replicate' do
              start_replication
              write_to_old_cluster
              wait('replication to fail') do
                replication_status.include?("Character set '#255' is not a compiled character set")
              end
              run_block(guide.blocks('Step 8').last)
            end
          else
            it 'replicates to every member until writes stop' do
              start_replication
              write_to_old_cluster
              wait('replication to catch up') do
                replication_status.match?(/IO_Running: Yes.*SQL_Running: Yes.*Behind_Master: 0$/m)
              end
              run_section('Step 7')
              print_position, wait_for_position, stop_replication = guide.blocks('Step 8')
              file, size = run_block(print_position).split
              expect(run_block(wait_for_position, FILE: file, SIZE: size)).to match(/\Aresult\n\d+\n\z/)
              expect_identical_copy
              if from_mysql
                run_section('Before applications')
                @old.sql(%(INSERT INTO app.documents VALUES (2, '{}')))
                wait('replication to stop at the JSON column') { replication_status.include?('Slave_SQL_Running: No') }
                expect(log(1, 'mariadb/mariadb.err.log')).to match(/unknown field type field 245 .*app.documents.body/)
              end
              run_block(stop_replication)
            end
          end

          it 'migrates by dump and load, and detects a changed value' do
            run_section('Step 7')
            expect(@old.client('DELETE FROM app.items', user: 'app').err).to match(/ERROR 1290/)
            export_and_import
            expect_identical_copy
            rows(1, 'UPDATE app.orders SET price = price + 0.01 WHERE id = 1')
            expect(checksums_match?).to be(false)
          end

          it 'rolls back with the writes that the new cluster received' do
            expect(sql_as('app', 'secret', "INSERT INTO app.orders (note) VALUES ('after the switch')")).to be_ok
            expect(run_section('After applications').values_at(0, 2))
              .to match([start_with('-- Dump completed'), "Import completed\n"])
            expect(checksums_match?).to be(true)
            run_section('Before applications')
            expect(
              @old.client("DELETE FROM app.orders WHERE note = 'after the switch'; SELECT ROW_COUNT()", user: 'app').out
            ).to eq("1\n")
          end
        end
      end
    end
  end
end
