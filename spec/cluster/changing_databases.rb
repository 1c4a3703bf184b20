# frozen_string_literal: true

# DDL during which mariadb-backup alone makes a wrong copy, and says that it is complete (src/galera/mbstream.rs).
module ChangingDatabases
  table = ->(name, row, engine = 'InnoDB') { "CREATE TABLE #{name} (a VARCHAR(20) PRIMARY KEY) ENGINE=#{engine}; INSERT INTO #{name} VALUES ('#{row}')" }
  database = ->(name, row) { "CREATE DATABASE #{name}; #{table.("#{name}.t", row)}" }

  BEFORE = [database.('ch_again', 'old'), table.('ch_again.gone', 'old'), database.('ch_from', 'moved'), table.('ch_from.engine', 'old', 'Aria'),
            database.('ch_late', 'old'), database.('ch_stays', 'stays'), table.('ch_stays.engine', 'old', 'Aria')].join('; ')
  # On whoever is copied: a table that was never written to its file is copied last, as a new one.
  FLUSH = 'SET SESSION wsrep_sync_wait=1; SELECT a FROM ch_stays.t; FLUSH TABLES ch_again.t, ch_again.gone, ch_from.t, ch_late.t FOR EXPORT'
  # What its log says once the table that is moved has been copied; and at the end, where it was moved after that.
  COPIED, MOVED = 'Streaming ./ch_from/t.ibd', 'ch_from/t.ren'
  MEANWHILE = ['DROP DATABASE ch_again', database.('ch_again', 'again'), 'CREATE VIEW ch_again.v AS SELECT a FROM ch_again.t',
               'CREATE DATABASE ch_to; RENAME TABLE ch_from.t TO ch_to.t; DROP DATABASE ch_from',
               'DROP TABLE ch_stays.engine', table.('ch_stays.engine', 'engine'),
               database.('ch_brief', 'brief'), 'DROP DATABASE ch_brief; DROP DATABASE ch_late'].join('; ')
  ASK = "SHOW DATABASES LIKE 'ch\\_%'; SHOW TABLES IN ch_again; " \
        'SELECT a FROM ch_again.v; SELECT a FROM ch_to.t; SELECT a FROM ch_stays.t; SELECT a FROM ch_stays.engine'
  AFTER = %w[ch_again ch_stays ch_to t v again moved stays engine].freeze
  AWAY = 'DROP DATABASE ch_again; DROP DATABASE ch_stays; DROP DATABASE ch_to'
end
