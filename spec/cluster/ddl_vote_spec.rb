# frozen_string_literal: true

require_relative 'support/one_sided_ddl'

RSpec.describe 'DDL that fails on some members only', type: :cluster do
  properties = ClusterSpec::CLIENT_PROPERTIES.merge('mariadb.gcache_size' => '64M')

  shared_examples 'a vote on DDL' do |*gate|
    it 'removes a writer on which it fails, which then rejoins with the right values', *gate do
      with_writes do
        fail_on_writer
        wait('the next writer') { standbys.include?(served_by('proxy/0')) }
        expect(error_of('INSERT INTO ledger.orders (id, price, quantity) VALUES (100001, 999, 2)')).to be_nil
        expect(error_of(OneSidedDdl::ADD_DISCOUNT)).to eq('ERROR 1060')
        wait_rejoined(writer)
      end
      expect_identical_orders
      expect(rows(writer, 'SELECT discount, price, quantity FROM ledger.orders WHERE id = 100001'))
        .to eq([%w[NULL 999 2]])
      expect(wait_warning('DataQuarantined')).to match(/#{writer} .*error 1709/)
    end

    it 'removes nobody if it fails everywhere' do
      rows(0,
           'CREATE OR REPLACE TABLE ledger.parents (id INT PRIMARY KEY, name CHAR(9)); ' \
           'INSERT INTO ledger.parents VALUES (1, "too long")')
      statements = ['ALTER TABLE ledger.orders ADD UNIQUE (price)',
                    'ALTER TABLE ledger.orders ADD FOREIGN KEY (price) REFERENCES ledger.parents (id)',
                    'ALTER TABLE ledger.orders ADD FOREIGN KEY (price) REFERENCES ledger.missing (id)',
                    'ALTER TABLE ledger.missing ADD c INT',
                    'DROP TABLE ledger.missing', 'CREATE TABLE ledger.orders (id INT PRIMARY KEY)',
                    'ALTER TABLE ledger.parents MODIFY name CHAR(2)',
                    'ALTER TABLE ledger.orders ADD KEY (price), ADD KEY (price), DROP KEY missing',
                    'ALTER TABLE ledger.orders DROP KEY IF EXISTS missing, ADD KEY (quantity), ADD KEY (quantity), ' \
                    'ADD UNIQUE (price)',
                    'ALTER TABLE ledger.orders MODIFY price BIGINT, ALGORITHM=INSTANT',
                    'RENAME TABLE ledger.missing TO ledger.other', 'CREATE DATABASE other']
      servers = lab.members.map { |member| lab.mariadbd(member) }
      %w[en_US de_DE].product(statements).each do |language, statement|
        expect(error_of("SET lc_messages = #{language}", statement)).to start_with('ERROR'), statement
        write(writer, SecureRandom.hex(6))
        expect(lab.members.reject { |member| synced?(member) }).to eq([]), statement
      end
      expect(lab.members.map { |member| lab.mariadbd(member) }).to eq(servers)
      expect_identical_orders
    end
  end

  context 'with three members' do
    include OneSidedDdl
    ClusterSpec.with_lab(self, 'vote', ops: ClusterSpec::DEFAULT, properties: properties)

    # Leaves less space than a copy of ledger.large needs, but too much for the member to count as full.
    def with_little_space(*members)
      rows(writer,
           'CREATE OR REPLACE TABLE ledger.large (id INT PRIMARY KEY, n INT); ' \
           'INSERT INTO ledger.large SELECT seq, 1000000 FROM ledger.seq_1_to_300')
      # Each member generates the 300 MB, which therefore need no room in the gcache.
      expect(lab.sql(writer, "ALTER TABLE ledger.large ADD v LONGBLOB AS (REPEAT('x', n)) STORED", limit: 120)).to be_ok
      lab.members.each do |member|
        wait("#{member} to have the table") do
          lab.sql(member, 'SET wsrep_sync_wait = 1; SELECT COUNT(*) FROM ledger.large').ok?
        end
      end
      fill = 'fallocate -l $(($(df -m --output=avail /var/vcap/store | tail -1) - 250))M /var/vcap/store/ballast'
      members.each { |member| expect(lab.exec(member, 'sh', '-c', fill)).to be_ok }
      yield 'ALTER TABLE ledger.large MODIFY id BIGINT'
    ensure
      members.each { |member| lab.exec(member, 'rm', '-f', '/var/vcap/store/ballast') }
    end

    def expect_identical_large_table
      expect_identical_orders('SHOW CREATE TABLE ledger.large')
      rows(0, 'DROP TABLE ledger.large')
    end

    include_examples 'a vote on DDL', :gate

    it 'never stops the cluster if it is repeated on each writer, and keeps only one quarantine' do
      lab.members.each do |member|
        lab.exec(member, 'runuser', '-u', 'vcap', '--', 'mkdir', '/var/vcap/store/mariadb/data.quarantined-earlier')
      end
      with_writes do |client|
        3.times do |n|
          client.wait_for_writes
          statement = OneSidedDdl::ADD_DISCOUNT.gsub(/discount|note/) { |column| "#{column}#{n}" }
          with_compact_rows(client.served_by) { expect(error_of(statement)).to be_truthy }
        end
        client.wait_for_writes
        last = client.served_by
        expect(wsrep(last, 'cluster_size')).to eq('1')
        wait('status to say why the others wait') do
          status_text(last).match?(/DDL statement failed here \(error .*?quarantined-earlier is still there/)
        end
        (lab.members - [last]).each { |member| delete_quarantine(member) }
        wait_healthy(limit: 240)
      end
      expect_identical_orders
    end

    it 'removes nobody if a standby is sent ANALYZE TABLE', :patched do
      error_of('ANALYZE TABLE ledger.orders', instance: standbys.first)
      expect(error_of('INSERT INTO ledger.orders VALUES (100001, 999, 2)')).to be_nil
      expect_identical_orders
      expect(quarantines(standbys.first)).to eq([])
    end

    %w[writer standby].each do |role|
      it "removes the #{role} if its disk has no room for the table, and lets it rejoin once there is room", :patched do
        member = role == 'writer' ? writer : standbys.first
        with_little_space(member) do |statement|
          with_writes { error_of(statement) }
          wait('status to say why the member waits') do
            status_text.match?(/DDL statement failed here \(error 1114.*MiB are free/)
          end
        end
        wait_rejoined(member)
        expect_identical_large_table
      end
    end

    # Covers: T4, Q11
    it 'keeps a writer on which it succeeded while the standbys had no room', :patched do
      with_little_space(*standbys) do |statement|
        expect(error_of(statement)).to be_nil
        wait('status to name the error') { status_text.match?(/DDL statement failed here \(error 1114/) }
      end
      standbys.each { |member| wait_rejoined(member) }
      expect(quarantines(writer)).to eq([])
      expect(read_after_switchover("SHOW COLUMNS FROM ledger.large LIKE 'id'").dig(0, 1)).to start_with('bigint')
      expect_identical_large_table
    end

    it 'recovers without an operator if no member has room for the table', :patched do
      with_little_space(*lab.members) do |statement|
        expect(error_of(statement)).to be_truthy
        wait('the next write', 240) { !error_of("INSERT INTO ledger.entries VALUES ('#{SecureRandom.hex(6)}')") }
        wait_healthy(limit: 240)
      end
      expect_identical_large_table
    end

    it 'lets a member join if it fails everywhere while that member is down or receives an IST' do
      joiner = standbys.first
      lab.stop(joiner)
      expect(error_of('ALTER TABLE ledger.orders ADD UNIQUE (price)')).to eq('ERROR 1062')
      during_transfer_to(joiner) { expect(error_of('ALTER TABLE ledger.missing ADD c INT')).to eq('ERROR 1146') }
      wait_healthy(limit: 240)
      expect_identical_orders
      RSpec.configuration.reporter.message("    quarantines after the IST: #{quarantines(joiner).size}")
    end

    # Galera removes the joiner at the end of the SST, because it takes the skipped statement for a success.
    it 'lets a member catch up by IST if it fails everywhere during its SST' do
      joiner = standbys.first
      server_log = Lab::LogTail.new(lab.vm(joiner), Lab::LogTail::SERVER)
      with_writes do
        during_sst_to(joiner) { expect(error_of('ALTER TABLE ledger.missing ADD c INT')).to eq('ERROR 1146') }
        wait('Galera to remove the joiner', 240) { log(joiner).include?('failed in the cluster during its SST') }
        wait_healthy(limit: 240)
      end
      expect([server_log.read.scan('SST completed on joiner').size, quarantines(joiner)]).to eq([1, []])
      expect_identical_orders
    end

    it 'ends with identical members if it fails on the writer alone during an SST' do
      with_writes do
        during_sst_to(standbys.first) { fail_on_writer }
        wait_rejoined(writer)
      end
      expect_identical_orders
    end

    it 'gives a member that was down the effect of a statement that failed halfway', :patched do
      rows(0, 'CREATE TABLE ledger.leftover (id INT PRIMARY KEY)')
      lab.stop(standbys.first)
      server_log = Lab::LogTail.new(lab.vm(standbys.first), Lab::LogTail::SERVER)
      expect(error_of('DROP TABLE ledger.leftover, ledger.missing')).to eq('ERROR 1051')
      lab.start(standbys.first)
      wait_healthy
      expect(server_log.read).to include('IST received')
      expect_identical_orders('SHOW TABLES FROM ledger')
    end
  end

  context 'with two members and an arbitrator' do
    include OneSidedDdl
    ClusterSpec.with_lab(self, 'votearb', ops: Lab::OpsFiles.default('arbitrator'), properties: properties)
    include_examples 'a vote on DDL'

    it 'keeps a joiner if it fails everywhere, and reports one on which it succeeds, which has no vote' do
      joiner = standbys.first
      lab.stop(joiner)
      during_transfer_to(joiner) { expect(error_of('ALTER TABLE ledger.missing ADD c INT')).to eq('ERROR 1146') }
      wait_healthy
      wait_post_sync_done
      lab.stop(joiner)
      during_transfer_to(joiner) { fail_on_writer }
      wait('status to name the table', 120) { status_text.match?(/ledger\.orders \(other columns\)/) }
      expect(served_by('proxy/0')).to eq(writer)
      repair(joiner, from: writer)
      expect_identical_orders
    end
  end

  context 'with MariaDB 11.8', :mariadb_11_8 do
    include OneSidedDdl
    ClusterSpec.with_lab(self, 'vote118', series: '11.8', ops: ClusterSpec::DEFAULT, properties: properties)
    include_examples 'a vote on DDL'
  end
end
