# frozen_string_literal: true

module Bench
  # The results of repeating one measurement.
  class Samples
    def initialize(values) = @sorted = values.sort

    def median = (@sorted[(@sorted.size - 1) / 2] + @sorted[@sorted.size / 2]) / 2.0
    def max = @sorted.last
    def to_s = format('%.2f (%.2f)', median, max)
  end

  # Prints a Markdown table.
  def self.print_table(header, rows)
    widths = [header, *rows].transpose.map { |column| column.map { |cell| cell.to_s.size }.max }
    lines = [header, widths.map { |width| '-' * width }, *rows].map do |row|
      "| #{row.zip(widths).map { |cell, width| cell.to_s.ljust(width) }.join(' | ')} |"
    end
    puts '', lines, ''
  end

  def self.now = Process.clock_gettime(Process::CLOCK_MONOTONIC)
end
