# frozen_string_literal: true

require 'open3'
require 'tmpdir'
require_relative '../../../ci/lab.d/packages'

# Asks the programs of one MariaDB series for their groups, options and types, in the format of the rows in
# jobs/mariadb/templates/validation/server-options.erb.
class ServerOptionRows
  TEMPLATE = File.expand_path('../../../jobs/mariadb/templates/validation/server-options.erb', __dir__)
  ROWS = /(?<=<<'ROWS'\n).*?(?=^ROWS$)/m
  TOOLS = %w[mariadb mariadb-backup mariadb-binlog mariadb-check mariadb-dump].freeze
  # The same rule as in src/host/mariadbd/variables.rs.
  SIZE_NAME = /size|length|concat_max_len|space_usage|log_limit|packet|stack|_mem|cache_limit|space_limit|queued/
  TIME_NAME = /time|interval|delay|sec|days/
  VARIABLES = 'SELECT LOWER(VARIABLE_NAME), VARIABLE_TYPE, NUMERIC_MIN_VALUE, NUMERIC_MAX_VALUE, NUMERIC_BLOCK_SIZE, ' \
              "ENUM_VALUE_LIST, COMMAND_LINE_ARGUMENT, REPLACE(VARIABLE_COMMENT, '\\n', ' ') " \
              'FROM information_schema.SYSTEM_VARIABLES'
  # The tables that list the values of options whose type does not.
  CHOICES = { 'SELECT NAME FROM information_schema.LOCALES' => %w[lc_messages lc_time_names],
              "SELECT ENGINE FROM information_schema.ENGINES WHERE SUPPORT <> 'NO'" => %w[default_storage_engine] }
    .freeze

  def initialize(series) = @series = Lab::Series.named(series)

  # Returns the template with this series' rows replaced.
  def updated_template
    text = File.read(TEMPLATE)
    kept = text[ROWS].lines.flat_map do |line|
      series, programs, option = line.chomp.split(' ', 3)
      (series.split(',') - [@series.name]).product(programs.split(','), [option])
    end
    text.sub(ROWS) { format_rows(kept + rows.map { |row| [@series.name, *row] }) }
  end

  private

  def format_rows(rows)
    rows.group_by(&:last).sort.flat_map do |option, readers|
      programs = readers.group_by(&:first).sort.to_h.transform_values { |it| it.map { |row| row[1] }.uniq.sort }
      programs.keys.group_by(&programs).map { |names, series| "#{series.join(',')} #{names.join(',')} #{option}\n" }
    end.join
  end

  def program(name) = Lab::Packages.program(@series, name)

  def plugin_dir
    prefix = File.expand_path('../..', program('mariadbd'))
    Dir["#{prefix}/lib/{plugin,mysql/plugin}"].first
  end

  # Returns pairs of a program and the rest of its row. The options of a plugin belong to `mariadbd:LIBRARY`.
  def rows
    Dir.mktmpdir do |dir|
      @dir = dir
      libraries = Dir.children(plugin_dir).grep(/\.so\z/).map { |file| file.delete_suffix('.so') }
      base, helps = server_help, libraries.to_h { |name| [name, server_help("--plugin-load-add=#{name}")] }
      # A client's plugin has no options, and would keep the server from loading the plugins after it.
      helps.reject! { |_, help| parse_help(help) == parse_help(base) }
      variables = query_variables(helps.keys)
      server = parse_help(base, variables)
      plugins = helps.to_h { |name, help| ["mariadbd:#{name}", parse_help(help, variables) - server] }
      tools = TOOLS.to_h { |name| [name, parse_help(run(program(name), '--no-defaults', '--help'))] }
      all = { 'mariadbd' => server, **plugins, **tools, 'sst-script' => sst_options }
      all.flat_map { |name, options| [name].product(options) }
    end
  end

  def run(*command) = Open3.capture3(*command).first.scrub

  def server_command
    [program('mariadbd'), '--no-defaults', '--user=root', "--datadir=#{@dir}", "--plugin-dir=#{plugin_dir}"]
  end

  def server_help(*options) = run(*server_command, *options, '--verbose', '--help')

  # Maps the name of each variable to its type. `--bootstrap` would crash on this query.
  def query_variables(libraries)
    queries = [VARIABLES, *CHOICES.keys].map.with_index { |query, at| "#{query} INTO OUTFILE '#{@dir}/result-#{at}';" }
    File.write("#{@dir}/init.sql", [*queries, 'SHUTDOWN;'].join("\n"))
    run('timeout', '60', *server_command, '--skip-grant-tables', '--skip-networking', "--socket=#{@dir}/socket",
        '--innodb-log-file-size=4M', "--init-file=#{@dir}/init.sql", "--plugin-load-add=#{libraries.join(';')}")
    types = read_result(0).to_h do |line|
      name, *columns = line.split("\t", -1).map { |column| column unless column == '\N' }
      [name, variable_type(name, columns)]
    end
    CHOICES.values.each.with_index(1) do |names, at|
      names.each { |name| types[name] = "enum #{read_result(at).sort.join(' ')}" }
    end
    types
  end

  def read_result(number) = File.readlines("#{@dir}/result-#{number}", chomp: true)

  def variable_type(name, (type, min, max, step, choices, argument, comment))
    return "#{type.downcase} #{choices.tr(',', ' ')}" if choices && type.match?(/ENUM|SET/)
    # The option of such a variable is defined separately, and can have another type.
    return unless argument
    return type == 'BOOLEAN' ? 'boolean' : 'text' unless min

    unit = comment.downcase.delete('-')[/\b(milli|micro)?seconds\b|\bdays\b/] if name.match?(TIME_NAME)
    return ['decimal', min, max, *unit].join(' ') if type == 'DOUBLE'

    unit = 'size' if name.match?(SIZE_NAME) || comment.include?(' bytes')
    ['integer', min, max == '0' ? (2**64) - 1 : max, [step.to_i, 1].max, *unit].join(' ')
  end

  def parse_help(help, variables = {})
    booleans = help.scan(/^([\w-]+) +(?:TRUE|FALSE)$/).flatten
    options = help.scan(/^  (?:-., )?--([\w-]+)(\[?=\S+)?(.*(?:\n {22}.*)*)/).map do |option, argument, description|
      name = option.downcase.tr('-', '_')
      "#{name} #{variables[name] || (booleans.include?(option) ? 'boolean' : help_type(name, argument, description))}"
    end
    options << "[groups] #{help[/^The following groups are read: (.*)/, 1]}"
  end

  def help_type(name, argument, description)
    return 'flag' unless argument
    return "integer #{-2**63} #{(2**64) - 1} 1#{' size' if name.match?(SIZE_NAME)}" if argument.include?('#')

    choices = description.split.join(' ').gsub(/ \(.*?\)/, '')[/One of: ((?:[\w-]+, )+[\w-]+)/, 1]
    choices ? "enum #{choices.delete(',')}" : 'text'
  end

  def sst_options
    scripts = %w[wsrep_sst_common wsrep_sst_mariabackup].map { |name| File.read(program(name)) }.join
    names = scripts.scan(/(?:parse_cnf|in_config) (?:'?sst'?|"\$(?:enc|bk)groups") '?([\w-]+)/).flatten
    names.map { |name| "#{name.tr('-', '_')} script" } << '[groups] sst xtrabackup mariabackup'
  end
end
