# frozen_string_literal: true

require_relative 'support/cluster_helpers'

RSpec.describe 'Automatic data checks and the check-data errand', type: :cluster do
  # Only a check of all tables satisfies the schedule, so the errand is limited to one database.
  ClusterSpec.with_lab(self, 'chksched', ops: ClusterSpec::MINIMAL, properties: { 'check-data.databases' => ['shop'] })

  def agent_log(instance) = log(instance, 'galera-agent/galera-agent.log')

  def row_differences(instance)
    observation(instance).dig('consistency', 'differences')
      &.select { |it| it['kind'] == 'rows' }
      &.map { |it| it['object'] }
  end

  def set_total_locally(instance, total)
    rows(instance,
         "SET SESSION wsrep_on = OFF, sql_log_bin = OFF; UPDATE shop.orders SET total = #{total} WHERE id = 7")
  end

  before do
    rows(0,
         'CREATE DATABASE IF NOT EXISTS shop; ' \
         'CREATE TABLE IF NOT EXISTS shop.orders (id INT PRIMARY KEY, total INT); ' \
            'INSERT IGNORE INTO shop.orders SELECT seq, seq FROM shop.seq_1_to_100')
    lab.members.each { |i| rows(i, 'SET SESSION wsrep_sync_wait = 1; SELECT COUNT(*) FROM shop.orders') }
  end

  it 'runs the errand on one instance only, and fails it if the members differ' do
    results = lab.run_errand('check-data')
    expect(results.values.map(&:status)).to eq([0, 0, 0]), errand_output(results)
    expect(results.values.map { |result| result.out.include?('mysql/0 runs the data check') })
      .to eq([false, true, true])

    set_total_locally(1, 0)
    result = lab.run_errand('check-data', instance: 2).values.first
    expect([result.status, result.text]).to match([4, a_string_including('shop.orders')])
    set_total_locally(1, 7)
    expect(ctl(0, 'check-data', '--database', 'shop', limit: 60)).to be_ok
  end

  it 'keeps a difference in rows when its table is renamed, and forgets it at once when the table is dropped' do
    rows(0, 'CREATE TABLE shop.drafts (id INT PRIMARY KEY)')
    rows(1, 'SET wsrep_sync_wait = 1; SELECT 1 FROM shop.drafts; ' \
            'SET wsrep_on = OFF, sql_log_bin = OFF; INSERT INTO shop.drafts VALUES (1)')
    checks = -> { agent_log(0).scan('data_check.finished').size }
    before = checks.call
    expect(ctl(0, 'check-data', '--table', 'shop.drafts', limit: 60).status).to eq(4)
    wait('the first recheck, after which the next is two minutes away', 150) { checks.call > before }
    rows(0, 'RENAME TABLE shop.drafts TO shop.notes')
    wait('the difference to follow') { observation(0).dig('consistency', 'differences').to_s.include?('shop.notes') }
    # Another table that was created during the same scan stays listed until it has been compared.
    is_listed = -> { lab.members.any? { |i| row_differences(i).grep(/notes|drafts/).any? } }
    expect { rows(0, 'DROP TABLE shop.notes').then { wait('the difference to end') { !is_listed.call } } }
      .not_to change(&checks)
  end

  it 'catches up on a missed scheduled check, and clears the difference after a manual fix and a restart' do
    set_total_locally(2, 0)
    lab.members.each do |i|
      write_state(i, 'data-check-schedule', 1)
      lab.monit(i, 'restart', 'galera-agent')
    end
    wait('the scheduled check to finish') do
      lab.members.any? { |i| agent_log(i).match?(/data_check\.finished .*trigger=schedule/) }
    end
    wait('every member to know the difference') { lab.members.all? { |i| row_differences(i) == ['table shop.orders'] } }

    set_total_locally(2, 7)
    lab.restart(2)
    wait('a recheck to clear the difference', 60) { lab.members.all? { |i| row_differences(i) == [] } }
    expect(lab.members.sum { |i| agent_log(i).scan(/data_check\.finished .*trigger=schedule/).size }).to eq(1)
    expect(observation(2).dig('consistency', 'last_data_check')).to include('scope' => nil, 'differing_tables' => 1)
  end

  it 'resumes a scheduled check inside a table after restarts of a peer and of the checking member' do
    rows(0, 'CREATE TABLE shop.visits (id INT PRIMARY KEY, n INT) SELECT seq AS id, 0 AS n FROM shop.seq_1_to_60000')
    # The check after DDL must not find the differences below, so the agents forget the new table.
    lab.members.each { |i| lab.monit(i, 'stop', 'galera-agent') }
    wait('the agents to stop') { lab.members.all? { |i| lab.vm(i).processes('galera-agent').empty? } }
    state = ->(instance, file) { lab.vm(instance).store('mariadb/galera', file) }
    lab.members.each { |i| FileUtils.rm_f(Dir[state.call(i, '{altered-tables,differences,consistency*}.json')]) }
    write_state(0, 'data-check-schedule', 2)
    config = lab.vm(0).job_file('galera-agent', 'config/galera-agent.yml')
    File.write(config, File.read(config).sub('"rows_per_second":10000', '"rows_per_second":1000'))
    lab.members.each { |i| lab.monit(i, 'start', 'galera-agent') }
    checkpoint = state.call(0, 'data-check-checkpoint.json')
    wait('a checkpoint inside the table') do
      File.exist?(checkpoint) && File.read(checkpoint).match?(/visits.*last_key/m)
    end

    rows(2, 'SET SESSION wsrep_on = OFF, sql_log_bin = OFF; UPDATE shop.visits SET n = 1 WHERE id IN (1, 60000)')
    lab.restart(1)
    wait('the check to resume') { agent_log(0).include?('from=shop.visits') }
    lab.monit(0, 'restart', 'galera-agent')
    summary = wait('the check to finish', 120) { observation(2).dig('consistency', 'last_data_check') }
    expect(summary)
      .to include('differing_tables' => 1, 'incomplete_tables' => 0, 'checked_rows' => be_between(60_100, 60_200))
    expect(agent_log(0).scan('from=shop.visits').size).to be >= 2
    # A check from the start would have found both rows. The recheck does, a minute later.
    expect(observation(2).dig('consistency', 'differences', 0, 'detail')).to eq('1 row differs: id 60000')
  end
end
