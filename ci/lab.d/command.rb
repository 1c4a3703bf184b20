# frozen_string_literal: true

require 'open3'

# Running commands and waiting for conditions. The rest of the class is in lab.rb.
class Lab
  class Error < StandardError; end

  # A failed BOSH task. `task_output` is all that the BOSH CLI shows. The message adds what an operator would have to
  # look up on the VM.
  class TaskError < Error
    attr_reader :task_output

    def initialize(task_output, not_shown = nil)
      @task_output = task_output
      super([task_output, not_shown && "Not shown by BOSH:\n#{not_shown}"].compact.join("\n"))
    end
  end

  # Multiplies the lab's timeouts. ci/test raises it, because it runs several labs at once.
  TIMEOUT_FACTOR = Integer(ENV.fetch('LAB_TIMEOUT_FACTOR', '1'))

  Result = Struct.new(:out, :err, :status) do
    def ok? = status.zero?
    def to_s = out + err

    # stdout with whitespace collapsed, for matching text regardless of line wrapping.
    def text = out.split.join(' ')
  end

  # Runs a command on the host and returns its output. Raises Error if it fails.
  def self.run!(*command, **options)
    output, status = Open3.capture2e(*command, **options)
    raise Error, "#{command.join(' ')}: #{output.strip}" unless status.success?

    output
  end

  # Polls until the block returns a truthy value, and returns that value. Raises Error after `limit` seconds.
  def self.wait(what, limit, pause: 0.05)
    limit *= TIMEOUT_FACTOR
    now = -> { Process.clock_gettime(Process::CLOCK_MONOTONIC) }
    deadline = now.call + limit
    loop do
      started = now.call
      found = yield and return found
      raise Error, "timed out after #{limit} s waiting for #{what}" if now.call > deadline

      # A slow poll suggests a busy host, so back off. The cap is for blocks that are slow because they do real work.
      sleep [pause, [3 * (now.call - started), 1].min].max
    end
  end
end
