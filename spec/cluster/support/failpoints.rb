# frozen_string_literal: true

require 'shellwords'

# Failpoints hold a program in one state, so that an example can act there however busy the machine is.
module Failpoints
  # A bash condition for `with_program_held`. It is true for a mariadbd that is to serve, and false for position
  # recovery.
  SERVER_START = '$* == *--init-file*'

  # Copies stdin to stdout, and runs a command when a text arrives.
  STREAM_FILTER = <<~'PERL'
    ($text, $hold) = @ARGV; $| = 1;
    while (sysread(STDIN, $block, 4096)) {
      if ($hold && index($previous . $block, $text) >= 0) { system($hold); $hold = '' }
      print $previous = $block;
    }
  PERL
  # Reduces the pipe on stdout to one page (1031 is F_SETPIPE_SZ), so that the writer cannot run ahead of the filter.
  SHRINK_PIPE = "perl -e 'fcntl(STDOUT, 1031, 4096) or die $!'"

  # Like `with_program_wrapper`, on several members.
  def with_program_wrappers(instances, name, commands, &block)
    instances.reduce(block) { |inner, i| -> { lab.with_program_wrapper(i, name, commands, &inner) } }.call
  end

  # While the block runs, a MariaDB program waits before it starts on these members, if the bash condition `only` is
  # true. The block gets a lambda that returns the members on which the program is waiting.
  def with_program_held(instances, name, only: '1', &block)
    with_hold(instances, name, ->(hold) { "[[ #{only} ]] && { #{hold}; }" }, &block)
  end

  # Like `with_program_held`, but mariadb-backup runs until it has begun to stream the file whose path contains `file`.
  def with_backup_stream_held(instances, file, &block)
    filtered = lambda do |hold|
      filter = ['perl', '-e', STREAM_FILTER, file, hold].shelljoin
      "[[ $* == *--backup* ]] && exec > >(#{filter}) && #{SHRINK_PIPE}"
    end
    with_hold(instances, 'mariadb-backup', filtered, &block)
  end

  # Runs one of the release's programs, which gets the signal at the instant that it prints `text`. Returns the result,
  # with stderr merged into stdout.
  def run_with_signal_on_output(signal, text, instance, *command)
    library = File.join(lab.dir, 'signal_on_output.so')
    unless File.exist?(library)
      Lab.run!('cc', '-shared', '-fPIC', '-o', library, File.join(__dir__, 'signal_on_output.c'))
    end
    variables = ["LD_PRELOAD=#{library}", "FAILPOINT_TEXT=#{text}", "FAILPOINT_SIGNAL=#{Signal.list.fetch(signal)}"]
    lab.exec(instance, 'sh', '-c', 'exec env "$@" 2>&1', 'sh', *variables, *command, limit: 240)
  end

  def wait_suspended(instance, program)
    wait("#{program} to be suspended on #{instance}") do
      lab.exec(instance, 'pgrep', '--runstates', 'T', '-x', program).ok?
    end
  end

  private

  # `commands` maps the shell commands that wait for the release to the commands of the program's wrapper.
  def with_hold(instances, name, commands)
    reached, released = %w[reached released].map { |event| "/tmp/#{event}-#{SecureRandom.hex(4)}" }
    wrapper = commands.call("touch #{reached}; until [ -e #{released} ]; do sleep 0.1; done")
    held = -> { instances.select { |i| lab.vm(i).up? && File.exist?(lab.vm(i).path(reached)) } }
    with_program_wrappers(instances, name, wrapper) { yield held }
  ensure
    instances.each { |i| FileUtils.touch(lab.vm(i).path(released)) if lab.vm(i).up? }
  end
end
