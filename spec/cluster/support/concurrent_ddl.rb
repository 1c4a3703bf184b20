# frozen_string_literal: true

# DDL that makes plain mariadb-backup produce a wrong copy and still report success (see mbstream_repair.rs in the
# galera crate).
module ConcurrentDdl
  table = lambda do |name, row, engine = 'InnoDB'|
    "CREATE TABLE #{name} (a VARCHAR(20) PRIMARY KEY) ENGINE=#{engine}; INSERT INTO #{name} VALUES ('#{row}')"
  end
  database = ->(name, row) { "CREATE DATABASE #{name}; #{table.("#{name}.t", row)}" }

  SETUP = [database.('ch_again', 'old'), table.('ch_again.gone', 'old'), database.('ch_from', 'moved'),
           table.('ch_from.engine', 'old', 'Aria'),
           database.('ch_late', 'old'), database.('ch_stays', 'stays'),
           table.('ch_stays.engine', 'old', 'Aria')].join('; ')
  # Run this on the member being copied: a table that was never flushed to its file is copied last, as a new table.
  FLUSH = 'SET SESSION wsrep_sync_wait=1; SELECT a FROM ch_stays.t; ' \
          'FLUSH TABLES ch_again.t, ch_again.gone, ch_from.t, ch_late.t FOR EXPORT'
  # The file of the table to be moved, and what mariadb-backup logs at the end if the table moved after it had opened
  # that file.
  MOVED_FILE, MOVED_LOG_TEXT = 'ch_from/t.ibd', 'ch_from/t.ren'
  DURING_COPY = ['DROP DATABASE ch_again', database.('ch_again', 'again'),
                 'CREATE VIEW ch_again.v AS SELECT a FROM ch_again.t',
                 'CREATE DATABASE ch_to; RENAME TABLE ch_from.t TO ch_to.t; DROP DATABASE ch_from',
                 'DROP TABLE ch_stays.engine', table.('ch_stays.engine', 'engine'),
                 database.('ch_brief', 'brief'), 'DROP DATABASE ch_brief; DROP DATABASE ch_late'].join('; ')
  QUERY = "SHOW DATABASES LIKE 'ch\\_%'; SHOW TABLES IN ch_again; " \
        'SELECT a FROM ch_again.v; SELECT a FROM ch_to.t; SELECT a FROM ch_stays.t; SELECT a FROM ch_stays.engine'
  EXPECTED = %w[ch_again ch_stays ch_to t v again moved stays engine].freeze
  CLEANUP = 'DROP DATABASE ch_again; DROP DATABASE ch_stays; DROP DATABASE ch_to'
end
