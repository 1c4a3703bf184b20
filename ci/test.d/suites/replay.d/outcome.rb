# frozen_string_literal: true

require_relative 'server'

module Replay
  # Hides the values that two servers generate differently: today's times, UUIDs, and names of temporary files.
  def self.mask(text)
    today = Time.now.strftime('%Y-?%m-?')
    @masked ||= {}
    @masked[today] ||= /#{today}\d\d[ \d:.]*|\b#{Time.now.to_i / 1_000_000}\d{6}\b(\.\d+)?|\h{8}(-\h{4}){3}-\h{12}|
                        \#sql[-\w]+|\/(plain|writer)\//x
    text.b.gsub(@masked[today], '*')
  end

  # What a client gets for one statement. `error` is 0 for a success. `lines` are the rows of all results, masked and
  # sorted, or the number of affected rows and the generated ID. `first_result` is as the server sent it.
  Outcome = Struct.new(:error, :message, :lines, :first_result) do
    def self.of(client, statement)
      results = [client.query(statement)]
      lines = results.first ? [] : ["affected #{client.affected_rows}, generated ID #{client.last_id}"]
      results << client.store_result while client.next_result
      rows = results.compact.flat_map(&:to_a)
      lines += rows.map { |row| Replay.mask(row.map { |value| value ? value.b : 'NULL' }.join('|')) }
      new(0, '', lines.sort, results.first)
    rescue Mysql2::Error => e
      new(e.error_number.to_i.nonzero? || 2013, e.message.b, [], nil)
    end

    def failed? = error != 0
    def disconnected? = failed? && Server::CONNECTION_ERRORS.include?(error)
    def to_s = failed? ? "error #{error} (#{message})" : 'OK'
  end
end
