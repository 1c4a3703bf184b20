# frozen_string_literal: true

require 'fiddle'
require 'io/nonblock'

class Lab
  # Runs commands through posix_spawn(3). As root, Ruby's own Process.spawn uses fork(2) instead of vfork(2), and copies
  # the page tables of the whole RSpec process for every command.
  module PosixSpawn
    def self.libc(name, *arguments) = Fiddle::Function.new(Fiddle::Handle::DEFAULT[name], arguments, Fiddle::TYPE_INT)

    SPAWN = libc('posix_spawnp', *[Fiddle::TYPE_VOIDP] * 6)
    ACTIONS_INIT = libc('posix_spawn_file_actions_init', Fiddle::TYPE_VOIDP)
    ACTIONS_ADD_DUP2 = libc('posix_spawn_file_actions_adddup2', Fiddle::TYPE_VOIDP, Fiddle::TYPE_INT, Fiddle::TYPE_INT)
    ACTIONS_DESTROY = libc('posix_spawn_file_actions_destroy', Fiddle::TYPE_VOIDP)
    # An upper bound for sizeof(posix_spawn_file_actions_t), which is 80 in glibc.
    ACTIONS_SIZE = 256

    class << self
      # Like Open3.capture3, but `env` is the child's entire environment. Returns [stdout, stderr, Process::Status].
      def capture(env, command, stdin: '')
        pipes = Array.new(3) { IO.pipe }
        (child_in, input), (output, child_out), (errors, child_err) = pipes
        child_ends = [child_in, child_out, child_err]
        # Ruby's pipes are non-blocking, which other programs do not expect.
        child_ends.each { |io| io.nonblock = false }
        waiter = Process.detach(start(env, command, child_ends))
        child_ends.each(&:close)
        readers = [output, errors].map { |io| Thread.new { io.read } }
        write_and_close(input, stdin)
        [*readers.map(&:value), waiter.value]
      ensure
        readers&.each(&:kill)
        pipes&.flatten&.each(&:close)
      end

      private

      def start(env, command, stdio)
        actions = allocate(ACTIONS_SIZE)
        ACTIONS_INIT.call(actions)
        stdio.each_with_index { |io, fd| ACTIONS_ADD_DUP2.call(actions, io.fileno, fd) }
        pid = allocate(Fiddle::SIZEOF_INT)
        argv = string_array(command)
        envp = string_array(env.map { |pair| pair.join('=') })
        errno = SPAWN.call(pid, argv.ptr, actions, nil, argv, envp)
        raise SystemCallError.new(command.first, errno) unless errno.zero?

        pid[0, Fiddle::SIZEOF_INT].unpack1('i')
      ensure
        ACTIONS_DESTROY.call(actions)
      end

      # Builds a NULL-terminated `char *[]`, followed by its strings in the same allocation.
      def string_array(strings)
        strings = strings.map { |string| "#{string}\0".b }
        offset = (strings.size + 1) * Fiddle::SIZEOF_VOIDP
        memory = allocate(offset + strings.sum(&:size))
        addresses = strings.map { |string| (memory.to_i + offset).tap { offset += string.size } }
        memory[0, memory.size] = [*addresses, 0].pack('J*') + strings.join
        memory
      end

      def allocate(size) = Fiddle::Pointer.malloc(size, Fiddle::RUBY_FREE)

      def write_and_close(io, data)
        io.write(data)
      rescue Errno::EPIPE
        # The command does not read its input.
      ensure
        io.close
      end
    end
  end
end
