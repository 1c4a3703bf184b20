# frozen_string_literal: true

require 'securerandom'
require_relative '../lab.d/connection'

module Chaos
  # Statements that fail after they have changed rows. A client sends one inside a transaction, ignores the error and
  # commits. As on one server, no member may then have any of those rows.
  module FailingStatements
    TABLES = %w[chaos.failed_batches chaos.failed_orders chaos.failed_audit].freeze
    SCHEMA = [
      *TABLES.map { |name| "CREATE TABLE #{name} (id CHAR(16), n INT CHECK (n > 0), note TEXT, PRIMARY KEY (id, n))" },
      'CREATE TRIGGER chaos.audit AFTER INSERT ON chaos.failed_orders FOR EACH ROW ' \
      'INSERT INTO chaos.failed_audit VALUES (NEW.id, NEW.n - 1, NULL)'
    ].freeze
    CONSTRAINT_FAILED = 'ERROR 4025'

    # Sends one of the statements. Raises Lab::Connection::Lost for any other error than the intended one.
    def self.send_one(session)
      id = SecureRandom.hex(8)
      # The server passes row changes on when they fill an event of 8 KiB, or when it turns to another table.
      batch = [*1..20, 0].map { |n| "('#{id}', #{n}, REPEAT('x', 500))" }.join(', ')
      session.query(["INSERT INTO chaos.failed_batches VALUES #{batch}",
                     "INSERT INTO chaos.failed_orders VALUES ('#{id}', 2, NULL), ('#{id}', 1, NULL)"].sample)
    rescue Lab::Connection::Lost => e
      raise unless e.message == CONSTRAINT_FAILED
    end
  end
end
