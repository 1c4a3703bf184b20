# frozen_string_literal: true

# For a lab of three, with either SST method: its script runs for an IST too, and Galera zeroes grastate.dat before that.
RSpec.shared_examples 'an IST that is interrupted' do
  def full_copies = [0, 1].sum { |i| log(i, 'mariadb/mariadb.err.log').scan(/(?:Running: '|on DONOR side \()wsrep_sst_\w+ --role 'donor'(?!.*--bypass)/).size }

  def costs_no_full_copy
    lab.stop(2)
    write(0, "mysql/2 does not have this #{SecureRandom.hex(4)}")
    before = full_copies
    expect(before).to be_positive, 'not even those of the first deployment are counted'
    yield
    wait_healthy
    expect(full_copies).to eq(before)
    expect_nothing_lost
  end

  # Its script has not begun, so its donor waits for nothing.
  def asks_for_its_state
    script = "wsrep_sst_#{value(0, 'SELECT @@wsrep_sst_method')}"
    before_program(2, script, 'touch /tmp/asks; sleep 600') do
      lab.start(2, await: false)
      wait('mysql/2 to ask for its state') { lab.exec(2, 'rm', '/tmp/asks').ok? }
    end
  end

  it 'costs no full copy where the joiner is killed while it waits for its donor, and keeps the log of the last SST' do
    prepared = data(2, 'mariabackup.prepare.log')
    costs_no_full_copy do
      expect(lab.exec(2, *%w[runuser -u vcap -- touch], prepared)).to be_ok
      lab.close_port(2, 4444)
      lab.start(2, await: false)
      wait('grastate.dat to be zeroed') { grastate(2)['uuid']&.start_with?('00000000') }
      lab.kill(2)
      lab.heal
    end
    expect(lab.exec(2, 'test', '-e', prepared)).to be_ok
  end

  it 'costs no full copy where its VM is made anew in the middle of it, and has no log any more' do
    costs_no_full_copy do
      lab.close_port(2, 4568)
      lab.start(2, await: false)
      wait('its storage engine to run, and the IST to be seen') { wsrep(2, 'local_state') == '1' && memory(2).dig('joining', 'incremental') }
      lab.power_off(2)
      FileUtils.rm_r(lab.vm(2).vcap('sys/log'))
      lab.heal
      lab.recreate(2, await: false)
    end
  end

  # As a kill leaves it between the commit of a view and the storage engine's note of its seqno (storm, seed 19022).
  it 'costs no full copy where the view in its tables is one ahead of its position' do
    kill_with_view_ahead(2, 1)
    write(0, "mysql/2 does not have this #{SecureRandom.hex(4)}")
    lives = -> { log(2, 'mariadb/mariadb.err.log').scan(/Starting MariaDB .* as process/).size }
    aborts = -> { log(2, 'mariadb/mariadb.err.log').scan('SST script passed bogus GTID').size }
    expect do
      lab.monit(2, 'start', 'mariadb')
      wait_healthy
    end.to change(&aborts).by(1).and change(&lives).by(2).and change { full_copies }.by(0)
    expect_nothing_lost
  end

  it 'is given up within 5 s where the component loses its quorum, and costs no full copy (R3)' do
    costs_no_full_copy do
      asks_for_its_state
      [0, 1].each { |i| lab.monit(i, 'unmonitor', 'mariadb') }
      decided = log(2).scan('start.decided').size
      [0, 1].map { |i| Thread.new { lab.kill(i) } }.each(&:join)
      wait('its Galera to notice') { log(2, 'mariadb/mariadb.err.log').scan(/New COMPONENT: primary = (\w+)/).last == ['no'] }
      wait('it to decide anew', 5) { log(2).scan('start.decided').size > decided }
      start_all
    end
  end
end
