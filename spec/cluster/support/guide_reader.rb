# frozen_string_literal: true

require 'shellwords'
require_relative 'cluster_helpers'
require_relative 'guide_page'
require_relative '../../../ci/lab.d/manifest'

# Follows a page of the user guide in a lab, as a reader would. It starts on the workstation, where `bosh` and `credhub`
# are mapped to the lab's director. `bosh ssh` and `sudo -i` open a shell on a VM, and `exit` leaves it. An unknown
# command or a command that fails raises an error.
#
# `sh` and `sql` blocks are run, and `yaml` blocks are saved under the name given before them. A `text` block shows the
# output of the preceding block. It is not compared, because times and IDs vary; UPDATE_GOLDEN=1 replaces it with the
# real output.
class GuideReader
  DEPLOYMENT = 'mariadb-galera'
  VARIABLE = %r{/DIRECTOR/#{DEPLOYMENT}/(\w+)}
  # `galera-ctl status` reports a degraded or unavailable cluster through these exit codes.
  UNHEALTHY_EXIT_CODES = (10..12)

  # The password that `credhub get` printed last. The reader enters it at every password prompt.
  attr_reader :password

  def initialize(lab, workstation_dir)
    @lab, @dir = lab, workstation_dir
    File.symlink(File.join(RELEASE_DIR, 'templates'), local('templates'))
  end

  # Runs the page, or one section of it, and returns the output of each block that has a sample.
  #
  # `samples` has one pattern per sample. A block that only reads is repeated until its output matches, and any other
  # block must match at once. `placeholders` maps text in a command to a function that gets the earlier outputs and
  # returns its replacement.
  def follow(path, heading = nil, samples:, placeholders: {})
    page = GuidePage.new(path)
    blocks = page.blocks(heading)
    sample_count = blocks.count { |block| block.language == 'text' }
    raise "#{path} does not have #{samples.size} samples" unless sample_count == samples.size

    @sessions, @outputs, @placeholders = [], [], placeholders
    [*blocks, nil].each_cons(2) do |block, following|
      next if block.language == 'text'
      next run_block(block) unless following&.language == 'text'

      @outputs << run_until(block, samples.fetch(@outputs.size))
      page.rewrite(following, shorten(@outputs.last)) if ENV['UPDATE_GOLDEN']
    end
    @outputs
  end

  private

  def local(name) = File.join(@dir, name)

  def read_only?(block)
    block.code.match?(/^galera-ctl (status|backup list|backup transactions|sql (--local )?-e 'SELECT).*\n\z/)
  end

  # Cuts a long progress log down to its last message.
  def shorten(output) = output.lines.size > 55 ? "[...]\n#{output[output.rindex(/^\S/)..]}" : output

  def run_until(block, pattern)
    output = run_block(block)
    return output if output.match?(pattern)
    raise "expected #{pattern.inspect} from:\n#{block.code}but got:\n#{output}" unless read_only?(block)

    begin
      Lab.wait(pattern.inspect, 90, pause: 1) { (output = run_line(block.code.lines.last.chomp)).match?(pattern) }
    rescue Lab::Error => e
      raise "#{e.message} from:\n#{block.code}Last output:\n#{output}"
    end
    output
  end

  def run_block(block)
    case block.language
    when 'sh' then block.code.gsub(/\\\n */, '').lines(chomp: true).map { |line| run_line(line) }.join
    when 'sql'
      raise 'no SQL client is open' unless @sessions.last == :sql

      on_vm("#{@sql_client} --table", stdin: block.code)
    when 'yaml'
      name = block.intro[/Save .* as `(\S+)`:\s*\z/, 1] or raise "no file name for:\n#{block.code}"
      File.write(local(name), fill_in(block.code))
    else raise "cannot run a block of #{block.language}"
    end
  end

  def fill_in(code)
    @placeholders.reduce(code) { |text, (placeholder, value)| text.gsub(placeholder) { value.call(@outputs) } }
  end

  def run_line(line)
    line = fill_in(line)
    case [@sessions.last, line]
    in [nil, _] then return on_workstation(line).to_s
    in [_, 'exit'] then @sessions.pop
    in [:ssh, 'sudo -i'] then @sessions << :root
    in [:root, /\A(umask |cd |\w+=)/] then @shell_setup << line
    in [:root, %r{/mariadb -h (?!.*( -e | < ))}] then @sessions << :sql and @sql_client = line
    # The client prints tables only on a terminal.
    in [:root, /\Agalera-ctl sql /] then return on_vm("script -qec #{line.shellescape} /dev/null").delete("\r")
    in [:root, %r{/mariadb -h .* -e }] then return on_vm("#{line} --table")
    in [:root, _] then return on_vm(line)
    else raise "cannot run this in a #{@sessions.last} session: #{line}"
    end
    ''
  end

  # Returns what the command prints.
  def on_workstation(line)
    command, file = line.split(' > ')
    return File.write(local(file), on_workstation(command)).then { nil } if file

    case command
    # The lab runs the jobs of the working tree, so there is no tarball to build or upload.
    when 'ci/release', "bosh upload-release #{DEPLOYMENT}.tgz", "export BOSH_DEPLOYMENT=#{DEPLOYMENT}" then nil
    when /\Abosh deploy (\S+) -v deployment_name=#{DEPLOYMENT}((?: -o \S+)*)\z/, /\Abosh deploy (current.yml)()\z/
      deploy(local($1), ($2.split - ['-o']).map { |name| local(name) })
    when 'bosh manifest' then manifest.to_yaml
    when %r{\Abosh scp (\S+) (mysql/\d):(\S+)\z} then FileUtils.cp(local($1), @lab.vm($2).path($3)).then { nil }
    when %r{\Abosh ssh (mysql/\d)\z} then open_ssh($1)
    when /\Acredhub get -n #{VARIABLE} -q\z/ then @password = variables.fetch($1)
    when /\Acredhub get -n #{VARIABLE} -k (\w+)\z/ then variables.fetch($1).fetch($2)
    when /\Acredhub regenerate -n #{VARIABLE}\z/ then regenerate($1)
    else raise "unknown workstation command: #{line}"
    end
  end

  def on_vm(line, stdin: '')
    define_monit = "monit() { command #{Lab::BoshAgent::MONIT.shelljoin} \"$@\"; }"
    script = [define_monit, *@shell_setup, line.sub(/ -p(?= )/) { " -p#{password}" }]
    result = @lab.exec(@instance, 'bash', '-ec', "exec 2>&1\n#{script.join("\n")}", stdin: stdin, limit: 240)
    return result.out if result.ok? || (line == 'galera-ctl status' && UNHEALTHY_EXIT_CODES.cover?(result.status))

    raise "exit code #{result.status} on #{@instance} from: #{line}\n#{result}"
  end

  def open_ssh(instance)
    @sessions, @instance, @shell_setup = [:ssh], instance, []
    nil
  end

  def deploy(manifest_file, ops)
    @manifest_file ? @lab.deploy(manifest: manifest_file, ops: ops) : @lab.up(manifest: manifest_file, ops: ops)
    @manifest_file = manifest_file
    nil
  end

  # Loading the manifest generates every variable that has no value.
  def manifest = Lab::Manifest.new(@manifest_file, ops: @lab.ops, variables_file: variables_file)
  def variables_file = File.join(@lab.dir, 'variables.yml')
  def variables = YAML.load_file(variables_file)

  def regenerate(name)
    File.write(variables_file, variables.tap { |values| values.delete(name) or raise "no variable #{name}" }.to_yaml)
    manifest
    nil
  end
end
