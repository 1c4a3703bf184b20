# frozen_string_literal: true

require_relative 'support/rendering'
require_relative 'support/server_option_rows'

RSpec.describe 'The values in additional_my_cnf', type: :rendering do
  def errors(groups, properties = {})
    groups = YAML.safe_load(groups) if groups.is_a?(String)
    render('mariadb', 'validation/server-options', properties: { 'additional_my_cnf' => groups, **properties })
    []
  rescue RuntimeError => e
    e.message.lines.drop(1).map { |line| line.strip.delete_prefix('additional_my_cnf.') }
  end

  { '10.11' => { patched: true }, '11.8' => { mariadb_11_8: true } }.each do |series, tags|
    it "are checked against what MariaDB #{series} says about its options", **tags do
      updated = ServerOptionRows.new(series).updated_template
      File.write(ServerOptionRows::TEMPLATE, updated) if ENV['UPDATE_GOLDEN']
      current = File.readlines(ServerOptionRows::TEMPLATE)
      expect((updated.lines - current) + (current - updated.lines)).to eq([]), 'UPDATE_GOLDEN=1 regenerates the rows'
    end
  end

  # The tests in src/host/mariadbd/variables.rs run the same cases.
  File.readlines(File.join(__dir__, 'support/option_values.txt')).drop(1).each do |line|
    name, typed, meaning = line.split('|').map(&:strip)
    it "#{meaning == 'refused' ? 'cannot' : 'can'} be #{typed.inspect} for #{name}" do
      refusal = /\Amysqld.#{name}: expected .+, found #{Regexp.escape(typed.inspect)}\.\z/
      expect(errors({ 'mysqld' => { name => typed } })).to match(meaning == 'refused' ? [refusal] : [])
    end
  end

  {
    'mysqld: {wait_timeout: 10m}' =>
      'mysqld.wait_timeout: expected a whole number of seconds from 1 to 31536000, without a unit, found "10m".',
    'mysqld: {innodb_flush_log_at_trx_commit: on}' => /expected a whole number from 0 to 3.*found true/,
    'mysqld: {default_time_zone: +01:00}' => /default_time_zone: expected text, found 3600.* in quotes/,
    'mysqld: {default_time_zone: UTC}' => /expected SYSTEM or an offset.*found "UTC".* load the time zone tables/,
    'mysqld: {loose_default_time_zone: "+14:00"}' => /expected SYSTEM or an offset/,
    'mysqld: {lc_time_names: german}' => /expected one of .*de_DE/,
    'mysqld: {default_storage_engine: InoDB}' => /expected one of .*InnoDB/,
    'mysqld: {secure_timestamp: NO}' => /expected one of NO, SUPER.*found false.* in quotes/,
    'mysqld: {report_password: 0644}' => /report_password: expected text, found another value \(not shown\)/,
    'mysqld: {transaction_isolation: READ COMMITTED}' => /expected one of .*READ-COMMITTED/,
    'MariaDB: {Loose-Wait-Timeout: 10m}' => /\AMariaDB.Loose-Wait-Timeout: expected a whole number/,
    'mysqld: {maximum_wait_timeout: 1h}' => /expected a whole number/,
    'mariadb-11.8: {wait_timeout: 1h}' => /expected a whole number/,
    'mysqld: {skip_local_infile: false}' => /ignores the value after skip_. Give the value to local_infile/,
    'mysqld: {ansi: true}' => /takes no value/,
    'mysqld: {wait_timout: top-secret}' => 'mysqld.wait_timout: MariaDB 10.11 has no such option in this group.',
    'mysqld: {loose_wait_timout: 5}' => /no such option/,
    'mysqld: {innodb_lock_wait_t: 5}' => /is an abbreviation. Write innodb_lock_wait_timeout/,
    'mysqld: {max_binlog_total_size: 1G}' => /MariaDB 10.11 does not have this option/,
    'mysqld: {simple_password_check_digits: 2}' => /Add plugin_load_add: simple_password_check/,
    '{mariadb: {wait-timeout: 5}, mysqld: {wait_timeout: 6}}' => /conflicts with .*mariadb.wait-timeout/,
    'msqld: {max_statement_time: 30}' => /\Amsqld: no program of MariaDB reads this group/,
    'mysqld-8.0: {wait_timeout: 30}' => /no program of MariaDB reads this group/,
    'mysql: {long_query_time: 1}' => /is a server option.* Move it to mysqld/,
    'client: {connect_timeout: 1m}' => /expected a whole number/,
    'sst: {rlimt: 10m}' => /no such option/,
    'sst: {sst-syslog: yes}' => /such as 1 or 0/
  }.each do |yaml, message|
    it("cannot be #{yaml}") { expect(errors(yaml)).to match([message]) }
  end

  ['mysqld: {query_cache_type: OFF, slow_query_log: yes, long_query_time: 0.000001, default_time_zone: "+01:00"}',
   'mysqld: {skip_name_resolve: false, skip-local-infile: true, hot.key_buffer_size: 8M}',
   '{mysqld: {loose_max_binlog_total_size: 1G}, mariadb-11.8: {max_binlog_total_size: 1G}}',
   'mysqld: {plugin_load_add: simple_password_check.so, simple_password_check_digits: 2, loose_server_audit_mode: 0}',
   'mysqld: {loose_default_time_zone: Europe/Berlin, lc_time_names: de_DE, default_storage_engine: innodb}',
   'mysqld: {plugin_dir: /var/vcap/packages/plugins, own_option: 1}',
   '{mysqldump: {max_allowed_packet: 1G, quick: true}, sst: {rlimit: 10m}, client: {user: me}}'].each do |yaml|
    it("can be #{yaml}") { expect(errors(yaml)).to eq([]) }
  end

  it 'are checked against the series that is deployed' do
    expect(%w[10.11 11.8].map { |series| errors('mysqld: {max_tmp_tables: 5}', 'series' => series) })
      .to match([[], [/MariaDB 11.8 does not have this option/]])
  end

  it "reach the server as ON and OFF if they are YAML's booleans" do
    properties = { 'additional_my_cnf' => YAML.safe_load('mysqld: {query_cache_type: OFF, userstat: yes}') }
    expect(parse_my_cnf(render('mariadb', 'config/my.cnf', properties: properties)))
      .to include('query_cache_type' => 'OFF', 'userstat' => 'ON')
  end
end
