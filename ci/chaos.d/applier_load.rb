# frozen_string_literal: true

require_relative '../lab.d/connection'

module Chaos
  # The clients of `--appliers`, whose write sets depend on each other in ways that certification keys can miss. They
  # use few distinct values, so that they meet on the same rows, gaps and metadata locks. Many of their statements fail.
  class ApplierLoad
    PROPERTIES = {
      'mariadb.gcache_size' => '128M',
      'mariadb.seeded_users.chaos.may_create' => %w[views triggers],
      # Otherwise the release would end a deadlock by restarting the member.
      'mariadb.stalled_member_timeout' => 'never',
      # The default refuses tables without a primary key, but migrated data can have them.
      'mariadb.additional_my_cnf.mysqld.wsrep_mode' => 'STRICT_REPLICATION,DISALLOW_LOCAL_GTID'
    }.freeze
    VOTE_OR_CRASH = /.*(initiates vote|Inconsistency detected|got signal).*/
    CASCADE = 'ON DELETE CASCADE ON UPDATE CASCADE'
    SCHEMA = [
      'CREATE TABLE parent (id INT PRIMARY KEY, v INT)',
      "CREATE TABLE child (id INT PRIMARY KEY, ref INT, v INT, FOREIGN KEY (ref) REFERENCES parent (id) #{CASCADE})",
      'CREATE TABLE grandchild (id INT PRIMARY KEY, ref INT, v INT, ' \
      "FOREIGN KEY (ref) REFERENCES child (id) #{CASCADE})",
      'CREATE TABLE optional (id INT PRIMARY KEY, ref INT, v INT, ' \
      'FOREIGN KEY (ref) REFERENCES child (id) ON DELETE SET NULL)',
      'CREATE TABLE restricted (id INT PRIMARY KEY, ref INT, v INT, FOREIGN KEY (ref) REFERENCES grandchild (id))',
      "CREATE TABLE tree (id INT PRIMARY KEY, ref INT, v INT, FOREIGN KEY (ref) REFERENCES tree (id) #{CASCADE})",
      'CREATE TABLE contended (id INT PRIMARY KEY, k INT UNIQUE, name VARCHAR(8) UNIQUE, v INT)',
      'CREATE TABLE hashed (id INT PRIMARY KEY, k INT, name TEXT UNIQUE, v INT, KEY (k))',
      'CREATE TABLE keyless (k INT, v INT, KEY (k))',
      'CREATE TABLE unique_only (k INT NOT NULL UNIQUE, v INT)',
      'CREATE SEQUENCE applier_numbers NOCACHE',
      'CREATE TABLE numbered (id BIGINT PRIMARY KEY, v INT)'
    ].freeze
    # Each child table with its parent.
    REFERENCES = { 'child' => 'parent', 'grandchild' => 'child', 'optional' => 'child', 'restricted' => 'grandchild',
                   'tree' => 'tree' }.freeze
    LINKED = ['parent', *REFERENCES.keys].freeze
    ROW_CLIENTS = %i[foreign_keys foreign_keys foreign_keys unique_keys unique_keys without_primary_key sequence].freeze

    def initialize(lab) = (@lab, @counts, @clients = lab, Hash.new(0), [])

    def start
      result = @lab.sql(@lab.members.first, ['USE chaos', *SCHEMA].join('; '))
      raise Lab::Error, "cannot create the tables: #{result}" unless result.ok?

      @clients = ROW_CLIENTS.map { |kind| client(:transactions, 0.03) { in_transaction(send(kind)) } }
      @clients << client(:ddl, 0.3) { ddl }
    end

    def stop
      @stopping = true
      @is_blocked = !@clients.all? { |thread| thread.join(120) }
      @clients.each(&:kill)
    end

    # Call it after `stop`. `server_logs` maps each member to the tail of its error log.
    def failures(server_logs)
      idle = %i[transactions ddl].select { |kind| @counts[kind].zero? }
      [*('writes hang' if @is_blocked), *idle.map { |kind| "no client of the appliers succeeded with #{kind}" },
       *server_logs.filter_map { |member, log| log.read.scrub[VOTE_OR_CRASH]&.prepend("#{member}: ") }]
    end

    def to_s = "#{@counts[:transactions]} contended transactions, #{@counts[:ddl]} DDL statements"

    private

    def id = rand(40)
    def in_transaction(statements) = rand < 0.5 ? [statements.sample] : ['BEGIN', *statements.sample(3), 'COMMIT']

    def foreign_keys
      child, parent = REFERENCES.to_a.sample
      existing = "(SELECT MIN(id) FROM #{parent} p WHERE id >= #{id})"
      ["INSERT IGNORE INTO parent (id, v) VALUES (#{id}, 0)",
       "INSERT IGNORE INTO #{child} (id, ref, v) VALUES (#{id}, #{existing}, 0), (#{id}, #{existing}, 0)",
       "UPDATE #{child} SET ref = #{existing} WHERE id = #{id}",
       "UPDATE #{LINKED.sample} SET v = v + 1 WHERE id BETWEEN #{id} AND #{id}",
       ["DELETE FROM #{LINKED.sample} WHERE id = #{id}", "UPDATE #{parent} SET id = #{id} WHERE id = #{id}"].sample]
    end

    # Names that differ only in case or trailing spaces are equal in the index.
    def unique_keys
      name = -> { "'#{%w[n N].sample}#{id}#{' ' * rand(2)}'" }
      table = %w[contended hashed].sample
      row = -> { "#{table} (id, k, name, v) VALUES (#{rand(200)}, #{id}, #{name.call}, 0)" }
      ["INSERT IGNORE INTO #{row.call}", "REPLACE INTO #{row.call}",
       "INSERT INTO #{row.call} ON DUPLICATE KEY UPDATE v = v + 1", "DELETE FROM #{table} WHERE k = #{id}",
       "UPDATE IGNORE #{table} SET k = #{id}, name = #{name.call} WHERE k = #{id}"]
    end

    def without_primary_key
      table = %w[keyless unique_only].sample
      ["INSERT IGNORE INTO #{table} (k, v) VALUES (#{id}, 0), (#{id}, 0)", "DELETE FROM #{table} WHERE k = #{id}",
       "UPDATE #{table} SET v = v + 1 WHERE k = #{id}", "UPDATE IGNORE #{table} SET k = #{id} WHERE k = #{id} LIMIT 1"]
    end

    def sequence
      ['INSERT INTO numbered (id, v) VALUES (NEXTVAL(applier_numbers), 0)', 'DELETE FROM numbered ORDER BY id LIMIT 1',
       'UPDATE numbered SET v = v + 1 ORDER BY id DESC LIMIT 1']
    end

    # These succeed in any order, because a crash can interrupt a group. A statement that fails would start a vote.
    def ddl
      table, parent = LINKED.sample, REFERENCES.values.sample
      [["CREATE INDEX IF NOT EXISTS extra ON #{table} (v)"], ["DROP INDEX IF EXISTS extra ON #{table}"],
       ["ALTER TABLE #{table} ADD INDEX IF NOT EXISTS extra (v)"], ["OPTIMIZE TABLE #{table}"],
       ["ANALYZE TABLE #{table}"], ["ALTER TABLE #{table} FORCE, ALGORITHM = INPLACE"],
       # While a child table is copied, the writer itself can miss a cascade. The limitations page says so.
       ["ALTER TABLE #{%w[parent contended].sample} FORCE, ALGORITHM = COPY"],
       ["ALTER TABLE #{table} ADD IF NOT EXISTS note INT", "ALTER TABLE #{table} DROP IF EXISTS note"],
       ["TRUNCATE #{%w[optional restricted keyless].sample}"], ["OPTIMIZE TABLE #{%w[contended keyless].sample}"],
       ['CREATE OR REPLACE TRIGGER bump BEFORE UPDATE ON child FOR EACH ROW SET NEW.v = NEW.v + 1',
        'DROP TRIGGER IF EXISTS bump'],
       ["CREATE OR REPLACE VIEW listing AS SELECT id FROM #{table}"],
       ['DROP TABLE IF EXISTS added, renamed', 'CREATE TABLE added (id INT PRIMARY KEY, ref INT)',
        "ALTER TABLE added ADD FOREIGN KEY (ref) REFERENCES #{parent} (id) #{CASCADE}",
        "INSERT INTO added SELECT id, id FROM #{parent}", 'RENAME TABLE added TO renamed']].sample
    end

    def connect
      proxy = @lab.address(@lab.instances_with_job('proxy').sample)
      Lab::Connection.new(@lab, proxy, user: 'chaos', password: PASSWORD, timeout: 600).tap { _1.query('USE chaos') }
    end

    def client(kind, pause)
      Thread.new do
        session = nil
        until @stopping
          sleep rand * 2 * pause
          begin
            session ||= connect
            statements = yield
            session.query(*statements)
            @counts[kind] += kind == :ddl ? statements.size : 1
          rescue Lab::Connection::Lost => e
            session = recover(session, e)
          end
        end
        session&.close
      end
    end

    # Returns the session without its transaction, or nil if it is no longer usable.
    def recover(session, error)
      raise error unless session && error.message.start_with?('ERROR')

      session.tap { |it| it.query('ROLLBACK') }
    rescue Lab::Connection::Lost
      session&.close
      sleep 0.5
      nil
    end
  end
end
