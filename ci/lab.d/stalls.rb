# frozen_string_literal: true

require 'securerandom'
require_relative '../chaos.d/disk'
require_relative 'lab'
require_relative 'log_tail'

class Lab
  # Faults with which one running member blocks the others. Each yields once the fault is in place, and removes it
  # afterwards. A client must be writing to the table `entries` of the database.
  class Stalls
    FILLER = '/var/vcap/store/filler'

    def initialize(lab, database: 'ledger') = (@lab, @database = lab, database)

    def table_lock(member, &) = with_session(member, "LOCK TABLES #{@database}.entries READ", &)
    def global_read_lock(member, &) = with_session(member, 'FLUSH TABLES WITH READ LOCK', &)

    # The DDL waits for the import's lock, and the import's next commit waits for the DDL. KILL ends neither.
    def import_deadlock(member)
      sql(member, "CREATE OR REPLACE TABLE #{@database}.imported (id INT PRIMARY KEY)")
      with_session(member,
                   "LOCK TABLES #{@database}.imported WRITE; INSERT INTO #{@database}.imported VALUES (1)") do |import|
        in_background(member, "CREATE DATABASE IF NOT EXISTS #{@database}")
        @lab.wait_for_blocked_ddl(member)
        insert = Thread.new { import.query_once("INSERT INTO #{@database}.imported VALUES (2)") }
        yield
        insert.join
      end
    end

    # With several appliers and Debian's Galera, OPTIMIZE TABLE can deadlock with a write that cascades to its table.
    def applier_deadlock(member, writer)
      name, log = "#{@database}.f#{SecureRandom.hex(3)}_", LogTail.new(@lab.vm(member), LogTail::SERVER)
      child = lambda do |n|
        "CREATE TABLE #{name}#{n} (id INT PRIMARY KEY, v INT, " \
          "FOREIGN KEY (id) REFERENCES #{name}#{n - 1} (id) ON DELETE CASCADE ON UPDATE CASCADE);"
      end
      sql(writer, "CREATE TABLE #{name}1 (id INT PRIMARY KEY, v INT); #{(2..4).map(&child).join}")
      sql(member, 'SET GLOBAL wsrep_slave_threads = 4')
      is_done = false
      changes = lambda do |n|
        inserts = (1..4).map { |table| "INSERT INTO #{name}#{table} VALUES (#{n}, 0)" }
        [*inserts, "UPDATE #{name}1 SET v = v + 1", "DELETE FROM #{name}1 WHERE id = #{n - 3}"]
      end
      clients = [changes, ->(_) { ["OPTIMIZE TABLE #{name}3; DO SLEEP(0.1)"] }].map do |statements|
        Thread.new do
          with_session(writer, 'DO 1') do |session|
            (1..).each do |n|
              break if is_done

              statements.call(n).each { |statement| session.query_once(statement) }
            end
          end
        end
      end
      # The conflict is also logged, but resolves itself, if the later transaction is the one that requests the lock.
      is_done = Lab.wait('a conflict between appliers', 90) do
        log.read.match?(/^request: \(\d+\s+seqno \d+\s+wsrep \(toi/)
      end
      yield
    ensure
      is_done = true
      clients&.each(&:join)
    end

    # Crashes the member in a large transaction, which stops growing at `rows` or after `seconds`. Yields a statement
    # that needs one of its rows.
    def crash_rollback(member, rows: 300_000, seconds: Float::INFINITY)
      started = Time.now
      sql(member, "CREATE OR REPLACE TABLE #{@database}.batch (id INT PRIMARY KEY, v BIGINT, KEY (v))")
      with_session(member, 'BEGIN') do |batch|
        (1..rows).step(20_000) do |first|
          values = "SELECT seq, CRC32(seq) FROM #{@database}.seq_#{first}_to_#{first + 19_999}"
          batch.query_once("INSERT INTO #{@database}.batch #{values}") or raise Error, 'the batch failed'
          break if Time.now - started > seconds
        end
        @lab.kill(member)
      end
      yield "INSERT INTO #{@database}.batch VALUES (1, 0)"
    end

    # Leaves `free_kib` on each disk, apart from its reserve.
    def full_disk(*members, free_kib: 20_000)
      size = "$(($(df -k --output=avail /var/vcap/store | tail -1) - #{free_kib}))K"
      members.each { |member| shell(member, "#{Chaos::Disk::REQUIRE_IMAGE}; fallocate -l #{size} #{FILLER}") }
      yield
    ensure
      members.each { |member| shell(member, "rm -f #{FILLER}") }
    end

    def hung_disk(member)
      disk = Chaos::Disk.new(@lab, member).tap { |it| it.freeze_for(120) }
      yield
    ensure
      disk&.thaw
    end

    # The member drops incoming packets above 1450 bytes, and the writer replicates a row that needs such packets.
    def small_mtu(member, writer)
      sql(writer, "CREATE TABLE IF NOT EXISTS #{@database}.wide (id SERIAL PRIMARY KEY, v TEXT)")
      # A virtual link would carry many segments in one packet.
      @lab.members.each { |each| shell(each, 'ip link set eth0 gso_max_size 1500') }
      chain = 'add table inet cut; add chain inet cut in { type filter hook input priority 0; }'
      shell(member, "nft '#{chain}; add rule inet cut in iifname eth0 meta length > 1450 drop'")
      in_background(writer, "INSERT INTO #{@database}.wide (v) VALUES (REPEAT('x', 3000))")
      yield
    ensure
      @lab.heal
      @lab.members.each { |each| shell(each, 'ip link set eth0 gso_max_size 65536') }
    end

    private

    def sql(member, statement) = checked(@lab.sql(member, statement))
    def shell(member, script) = checked(@lab.exec(member, 'sh', '-c', script))

    def in_background(member, statement)
      checked(@lab.exec(member, 'sh', '-c', '"$@" >/dev/null 2>&1 &', 'sh', *SOCKET_CLIENT, '-e', statement))
    end

    def checked(result) = result.ok? ? result.out : raise(Error, result.to_s)

    def with_session(member, statement)
      session = PersistentClient.new(@lab.vm(member), SOCKET_CLIENT)
      session.query_once(statement) or raise Error, "#{member}: #{statement} failed"
      yield session
    ensure
      session&.close
    end
  end
end
