# frozen_string_literal: true

require 'io/wait'
require 'tmpdir'
require_relative '../../../../spec/cluster/support/guide_page'

# Runs a pool example of "Connect applications" inside the client program of its language. Each program runs one
# transaction per line of input, and answers with a line that starts with `ok`, `disconnect` or the server's error code.
# The word `committing` comes first if the program has sent COMMIT.
class DriverClient
  PAGE = 'how-to/use/connect-applications.md'
  HOST = 'sql.mariadb-galera.internal'
  COMMANDS = { 'java' => %w[java Client.java], 'go' => %w[go run client.go], 'python' => %w[/usr/bin/python3 client.py],
               'ruby' => %w[ruby client.rb], 'js' => %w[node client.cjs], 'php' => %w[php client.php] }.freeze
  # Where `ci/setup drivers` installs the drivers. Set these variables to test other versions.
  LIBRARIES = { 'CLASSPATH' => %w[mariadb-java-client HikariCP slf4j-api slf4j-nop]
    .map { |jar| "/usr/share/java/#{jar}.jar" }.join(':'),
                'GOPATH' => '/usr/share/gocode', 'NODE_PATH' => '/var/tmp/mariadb-galera-drivers/node_modules' }.freeze

  attr_reader :language

  def self.example(language) = GuidePage.new(PAGE).blocks.find { |block| block.language == language }&.code

  # The program runs on a proxy's VM, which resolves HOST. It ends with that VM at the latest.
  def initialize(lab, language, host: HOST, ca: File.read(lab.client_ca), command: COMMANDS.fetch(language),
                 example: DriverClient.example(language).sub(HOST, host))
    @language = language
    dir = Dir.mktmpdir(language, lab.dir)
    File.write("#{dir}/#{command.last}", File.read("#{__dir__}/#{command.last}").sub(/\S+ EXAMPLE/) { example })
    File.write("#{dir}/ca.pem", ca)
    env = LIBRARIES.merge(ENV.to_h, 'DB_PASSWORD' => 'secret', 'GO111MODULE' => 'off')
    @log = "#{dir}/stderr"
    @pipe = IO.popen(env, lab.vm('proxy/0').nsenter_command(*command, chdir: dir), 'r+', err: @log, pgroup: true)
  end

  def run_transaction(statement)
    @pipe.puts(statement)
    answer = @pipe.gets if @pipe.wait_readable(60 * Lab::TIMEOUT_FACTOR)
    raise "the #{language} client did not answer: #{File.read(@log)}" unless answer

    @sent_commit = answer.start_with?('committing ')
    answer.chomp.delete_prefix('committing ')
  end

  # Whether the last transaction got as far as COMMIT.
  def sent_commit? = @sent_commit

  def close
    @pipe.close_write
    has_exited = @pipe.wait_readable(30 * Lab::TIMEOUT_FACTOR) && @pipe.eof?
    Process.kill('KILL', -@pipe.pid) unless has_exited
    @pipe.close
  end
end
