# frozen_string_literal: true

require_relative 'changing_databases'
require_relative 'incremental'
require_relative 'support'

# mariabackup's donor sleeps ten seconds before it sends, so that there is time to break things.
RSpec.describe 'a state transfer that is interrupted', type: :cluster do
  # Long enough for all that goes on, and short enough to wait for.
  ClusterSpec.with_lab(self, 'sst', ops: ClusterSpec::SMALL, properties: { 'mariadb.join_stall_timeout' => '45s' })

  after do |example|
    next if example.exception
    start_all
    wait_healthy(limit: 240)
    expect_nothing_lost
  end

  def receiving?(instance) = observation(instance).dig('process', 'state_transfer') == true
  def donor = lab.instances.find { |i| wsrep(i, 'local_state_comment') == 'Donor/Desynced' }
  def scripts(instance) = lab.exec(instance, 'pgrep', '-f', '[w]srep_sst_').out.split

  # mysql/2 comes back with an empty disk and begins to receive everything. Returns its donor.
  def lose_disk_of_two
    write(0, "before #{SecureRandom.hex(4)}")
    # Gracefully: what is left may be one of two, which would lose its quorum.
    lab.stop(2)
    lab.vm(2).power_off
    lab.vm(2).remove_disk
    lab.recreate(2, await: false)
    wait('mysql/2 to receive its state', 60) { receiving?(2) && donor }
  end

  it_behaves_like 'an IST that is interrupted'

  it 'by kill -9 of the joiner: it begins again, and no script is left behind' do
    lose_disk_of_two
    lab.kill(2)
    wait_healthy(limit: 240)
    expect(log(2)).to include('its full copy (SST) was interrupted, and starts again')
    wait('no script of a transfer to be left') { lab.instances.all? { |i| scripts(i).empty? } }
    forecast = -> { JSON.parse(lab.exec(0, '/var/vcap/jobs/forecast/bin/run', '--json').out).dig('forecast', 'sst', 'last') }
    measured = wait('the copy to be measured') { observation(2).dig('past', 'last_sst') }
    expect(measured).to include('seconds' => be >= 5, 'bytes' => be > 10 << 20)
    wait('the forecast to go by it') { forecast.call == measured }
  end

  # `timeout`, below which it listens, is in no group of mariadbd's or of the script's.
  it 'T3: by kill -9 of the joiner: nothing is left that listens for what was to come' do
    lose_disk_of_two
    listens = -> { lab.exec(2, 'pgrep', '-x', 'socat').out.split }
    wait('the joiner to listen') { listens.call.any? }
    lab.monit(2, 'unmonitor', 'mariadb')
    lab.kill(2)
    wait('it to listen no more', 30) { listens.call.empty? }
  end

  it 'T3: by a power loss that leaves the number of a process that is another one later: nobody waits for that' do
    lab.monit(2, 'unmonitor', 'mariadb')
    lab.exec(2, 'pkill', '-KILL', '-x', 'galera-start')
    lab.kill(2)
    lab.exec(2, 'sh', '-c', 'cd /var/vcap/store/mariadb/data && rm grastate.dat && echo 1 >wsrep_sst.pid')
    start_all
    wait_healthy(limit: 120)
    expect(log(2, 'mariadb/mariadb.err.log')).not_to include('Previous SST is not completed')
  end

  # Before compression is on: with it, no slow link holds this copy up.
  it 'T14: not by databases that are dropped, made again and emptied during an SST: the joiner has what the others have' do
    rows(0, ChangingDatabases::BEFORE)
    [0, 1].each do |i|
      rows(i, ChangingDatabases::FLUSH)
      expect(lab.exec(i, *%w[tc qdisc add dev eth0 root tbf rate 8mbit burst 64kb latency 200ms])).to be_ok
    end
    giver, said = lose_disk_of_two, data(nil, 'mariabackup.backup.log')
    while_copy_stands(giver, said, ChangingDatabases::COPIED) { rows(giver, ChangingDatabases::MEANWHILE) }
    [0, 1].each { |i| lab.exec(i, *%w[tc qdisc del dev eth0 root]) }
    wait_healthy(limit: 240)
    expect(lab.exec(giver, 'cat', said).out).to include(ChangingDatabases::MOVED)
    expect(rows(2, ChangingDatabases::ASK).flatten).to eq(ChangingDatabases::AFTER)
    expect(observation(2)['missing_tables']).to eq([])
    rows(0, ChangingDatabases::AWAY)
  end

  it 'not by a deployment that switches compression on, in which donors and joiners differ' do
    lab.deploy(properties: lab.properties.merge('mariadb.sst_compression' => true, 'mariadb.sst_threads' => 2))
    from = lose_disk_of_two
    wait_healthy
    expect(log(from, 'mariadb/mariadb.err.log')).to match(/--parallel=2 .*galera-stream pack \| socat/)
  end

  it 'by kill -9 of the donor: both come back' do
    lab.kill(lose_disk_of_two)
    wait_healthy(limit: 240)
  end

  it 'T8: a joiner that is gone without a word: its donor gives the transfer up, and is there for others' do
    from = lose_disk_of_two
    lab.cut(2)
    # TCP alone would take minutes to notice.
    wait("#{from} to be Synced again", 120) { synced?(from) }
    wait('it to say why') { log(from).match?(/transfer.given_up .*its joiner is gone, or hangs/) }
    wait('no script of the transfer to be left there') { scripts(from).empty? }
    # Galera itself waits at its end for whoever it sends an incremental transfer to, as long as TCP does.
    lab.monit(from, 'stop', 'mariadb')
    wait("#{from} to leave", 90) { lab.mariadbd(from).nil? }
    lab.heal
  end

  # A donor gives nothing before it has applied what was ordered before. This DDL reads a pipe, so it takes as long as is wanted,
  # whatever else the machine does.
  it 'T7: a copy that is asked for during a long DDL: it is waited for, however long that takes' do
    write(0, 'before a long DDL')
    starts = -> { log(2).scan('mariadbd.started').size }
    before = starts.call
    lab.stop(2)
    lab.vm(2).power_off
    lab.vm(2).remove_disk
    [0, 1].each { |i| expect(lab.exec(i, 'mkfifo', '-m', '666', data(i, 'ledger/slow.frm'))).to be_ok }
    ddl = Thread.new { lab.sql(0, 'DROP VIEW IF EXISTS ledger.slow', limit: 900) }
    wait('both to be in it') { [0, 1].all? { |i| grastate(i)['uuid']&.start_with?('00000000') } }
    lab.recreate(2, await: false)
    wait_saying(2, /first ends the DDL/)
    expect(ddl.join(45)).to be_nil, 'it must take longer than nothing may come of a start'
    [0, 1].each { |i| lab.exec(i, 'sh', '-c', 'mv "$0" "$0.over"; rm "$0.over" >"$0.over"', data(i, 'ledger/slow.frm')) }
    expect(ddl.value).to be_ok
    wait_healthy(limit: 240)
    expect(starts.call).to eq(before + 1)
  end

  it 'T7: an incremental one of which nothing arrives: it is given up, and begun again' do
    lab.stop(2)
    write(0, 'mysql/2 does not have this')
    lab.close_port(2, 4568)
    lab.start(2, await: false)
    wait('the page to say that it stands') { ctl(0, 'diagnose').out.match?(/IST\s+stands/) }
    wait('it to be given up', 60) { log(2).include?('nothing has come of its start for') }
    lab.heal
    wait_healthy(limit: 120)
    expect(lab.exec(2, 'ls', '/var/vcap/store/mariadb').out).not_to include('data.')
  end

  it 'T14: a member that misses the file of a table is no donor, so that nobody else comes to miss it' do
    write(0, "before #{SecureRandom.hex(4)}")
    lab.sql(0, 'CREATE TABLE ledger.whole (a INT PRIMARY KEY); INSERT INTO ledger.whole VALUES (1)')
    wait('the row on mysql/1') { lab.sql(1, 'SELECT * FROM ledger.whole').out.strip == '1' }
    lab.stop(1)
    remove(1, 'ledger/whole.ibd')
    lab.start(1)
    wait_healthy
    wait('mysql/1 to miss it') { observation(1)['missing_tables'] == ['ledger/whole'] }
    expect(lose_disk_of_two).to eq('mysql/0')
    wait_healthy(limit: 240)
    # Preferred only, where the agent of mysql/1 was late.
    expect(log(2)).to match(%r{donor.(chosen|preferred) .*from=mysql/0$})
    expect(lab.sql(2, 'SELECT * FROM ledger.whole').out.strip).to eq('1')
    # As the page says.
    page = ctl(0, 'diagnose').out
    commands = page.match(/monit stop mariadb\n\s+(cd \S+)\n\s+(runuser .*)\n\s+monit start mariadb/)
    expect(commands).not_to be_nil, page
    lab.stop(1)
    expect(lab.exec(1, 'bash', '-c', commands.captures.join('; '))).to be_ok
    lab.start(1)
    wait_healthy(limit: 240)
    expect(lab.sql(1, 'SELECT * FROM ledger.whole').out.strip).to eq('1')
    lab.sql(0, 'DROP TABLE ledger.whole')
  end

  # What is restored together need not be equally far, and whoever is behind asks for its state then.
  it 'by kill -9 of a member that restored its view and was behind: half a copy does not pass for its data' do
    write(0, "before #{SecureRandom.hex(4)}")
    reader = Thread.new { lab.sql(2, 'LOCK TABLES ledger.entries READ; DO SLEEP(100)', limit: 120) }
    wait('mysql/2 to apply nothing') { rows(2, "SELECT id FROM information_schema.processlist WHERE info LIKE 'DO SLEEP%'").any? }
    5.times { |n| write(0, "not applied by mysql/2 #{n} #{SecureRandom.hex(4)}") }
    all_down
    reader.join
    # As a power loss leaves it, which tears what nobody synced: then only a full copy is left.
    [0, 1].each { |i| lab.exec(i, 'rm', '/var/vcap/store/mariadb/data/galera.cache') }
    start_all
    # Until then its data is whole, and it keeps its position.
    wait('a full copy to have removed data of mysql/2') { !File.exist?(lab.vm(2).path(data(2, 'ibdata1'))) }
    before = log(2).size
    lab.kill(2)
    decided = wait('its next start') { log(2)[before..][/mode=RestoreView errors.*?mariadbd\.started/m] }
    expect(decided).to match(/and starts again|a full copy \(SST\) follows/)
  end

  it 'by power loss of all in the middle of it: the two that have data come back, and it begins again' do
    lose_disk_of_two
    lab.power_off(0, 1, 2)
    lab.power_on(0, 1, 2)
    wait_healthy(limit: 240)
  end

  it 'by a drain of the only Synced member that feeds it: what that member has survives' do
    write(0, 'mysql/1 has this')
    lab.stop(1)
    write(0, 'mysql/1 does not have this')
    lose_disk_of_two
    lab.stop(0, skip_drain: true)
    # It has left the joiner first: with it in the view, Galera says of the one with all the data that it is not safe.
    expect(grastate(0)['safe_to_bootstrap']).to eq('1')
    lab.start(1, await: false)
    sleep 3
    expect(lab.mariadbd(1)).to be_nil
    lab.start(0, await: false)
    wait_healthy(limit: 240)
    expect(lineage(0).last.first).to eq('mysql/0')
  end

  # mysql/1 joins, and asks for its state late; mysql/2 is cut off, and misses what mysql/0 commits.
  def join_late_beside_one_that_misses_something
    lab.stop(1)
    write(0, "mysql/1 does not have this #{SecureRandom.hex(4)}")
    before_program(1, 'wsrep_sst_mariabackup', 'touch /tmp/asks; sleep 33') do
      lab.start(1, await: false)
      wait('mysql/1 to be in the view') { wsrep(0, 'cluster_size') == '3' && lab.exec(1, 'rm', '/tmp/asks').ok? }
    end
    lab.cut(2)
    wait('mysql/2 to be out of it') { synced?(0, cluster_size: '2') }
    write(0, "only mysql/0 has this #{SecureRandom.hex(4)}")
    yield
    lab.heal
    wait('mysql/2 to reach mysql/1, or to find nobody') { lab.mariadbd(1).nil? || wsrep(2, 'cluster_size') == '2' }
  end

  # Galera goes on with whoever is left, and takes the state of the first older member that comes.
  it 'T2: the only member with the state leaves while one joins: no older one serves behind it' do
    join_late_beside_one_that_misses_something { lab.stop(0, skip_drain: true) }
    expect(log(0)).to include('leave.alone')
    expect(wsrep(2, 'cluster_status')).to eq('non-Primary')
    lab.start(0, await: false)
  end

  it 'T2: nor does one where a person ends its mariadbd, behind the back of galera-start' do
    join_late_beside_one_that_misses_something do
      lab.monit(0, 'unmonitor', 'mariadb')
      lab.kill(0, 'TERM')
      wait('it to end') { lab.mariadbd(0).nil? }
    end
    wait('mysql/1 to begin anew') { log(1).include?('Failed to establish quorum') }
    expect(wsrep(2, 'cluster_status')).to eq('non-Primary')
  end

  # The server hangs at that place now and then after a SIGTERM that came while it waited for its group.
  it 'a server that is Synced and never opens SQL is given up, though it applies what others write (seed 35001)' do
    cnf = lab.vm(2).path(lab.exec(2, 'realpath', '/var/vcap/jobs/mariadb/config/my.cnf').out.chomp)
    as_ever = File.read(cnf)
    given_up = -> { log(2).scan('nothing has come of its start for').size }
    before = given_up.call
    lab.stop(2)
    lab.exec(2, 'mkfifo', '-m', '644', '/var/vcap/sys/run/mariadb/hangs.sql')
    File.write(cnf, "#{as_ever}\n[mysqld]\ninit_file = /var/vcap/sys/run/mariadb/hangs.sql\n")
    under_load(0) do
      lab.start(2, await: false)
      wait('it to hang') { ctl(0, 'status').out.include?('SqlHung') }
      File.write(cnf, as_ever)
      wait('it to be given up', 60) { given_up.call > before }
    end
  end

  it 'T2: a member that has left the others to end, and whose galera-start died then, is ended by the next one' do
    mark = lab.vm(2).path('/var/vcap/sys/run/mariadb/leaves-alone')
    pid = lab.mariadbd(2)
    started = lab.exec(2, 'cat', "/proc/#{pid}/stat").out.split(') ').last.split[19].to_i
    File.write(mark, JSON.dump(pid: pid, started: started))
    lab.sql(2, "SET GLOBAL wsrep_provider_options='pc.weight=255'")
    lab.sql(2, "SET GLOBAL wsrep_provider_options='gmcast.isolate=1'")
    lab.exec(2, 'pkill', '-KILL', '-x', 'galera-start')
    wait('it to be ended') { log(2).include?('it has left the others in order to end') }
  end
end
