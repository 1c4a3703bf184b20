# frozen_string_literal: true

# Needs three members. The SST script also runs for an IST, and Galera zeroes grastate.dat first.
RSpec.shared_examples 'an interrupted IST' do
  def sst_count
    donation = /(?:Running: '|on DONOR side \()wsrep_sst_\w+ --role 'donor'(?!.*--bypass)/
    [0, 1].sum { |i| log(i, 'mariadb/mariadb.err.log').scan(donation).size }
  end

  def expect_no_sst
    lab.stop(2)
    write(0, "mysql/2 does not have this #{SecureRandom.hex(4)}")
    before = sst_count
    expect(before).to be_positive, 'the SSTs of the first deploy were not counted'
    yield
    wait_healthy
    expect(sst_count).to eq(before)
    expect_nothing_lost
  end

  # Stalls the joiner before its SST script starts, so that no donor is waiting for it.
  def stall_joiner_before_transfer
    with_program_wrapper(2, 'wsrep_sst_mariabackup', 'touch /tmp/requested; sleep infinity') do
      lab.start(2, await: false)
      wait('mysql/2 to request a state transfer') { lab.exec(2, 'rm', '/tmp/requested').ok? }
    end
  end

  it 'needs no SST and keeps the last SST log when the joiner is killed while waiting for its donor' do
    prepared = data_path(2, 'mariabackup.prepare.log')
    expect_no_sst do
      expect(lab.exec(2, *%w[runuser -u vcap -- touch], prepared)).to be_ok
      lab.close_port(2, 4444)
      lab.start(2, await: false)
      wait('grastate.dat to be zeroed') { grastate(2)['uuid']&.start_with?('00000000') }
      lab.kill(2)
      lab.heal
    end
    expect(lab.exec(2, 'test', '-e', prepared)).to be_ok
  end

  it 'needs no SST when the VM is recreated during the IST and loses its logs', :gate do
    expect_no_sst do
      lab.close_port(2, 4568)
      lab.start(2, await: false)
      wait('InnoDB to start and the supervisor to record the IST') do
        wsrep(2, 'local_state') == '1' && member_state(2).dig('join', 'pending', 'is_ist')
      end
      lab.power_off(2)
      FileUtils.rm_r(lab.vm(2).vcap('sys/log'))
      lab.heal
      lab.recreate(2, await: false)
    end
  end

  # A kill between the commit of a view and InnoDB recording its seqno leaves this state.
  it 'needs no SST when the view in mysql.wsrep_cluster is one seqno ahead of the position' do
    kill_with_view_ahead(2, 1)
    write(0, "mysql/2 does not have this #{SecureRandom.hex(4)}")
    starts = -> { log(2, 'mariadb/mariadb.err.log').scan(/Starting MariaDB .* as process/).size }
    aborts = -> { log(2, 'mariadb/mariadb.err.log').scan('SST script passed bogus GTID').size }
    expect do
      lab.monit(2, 'start', 'mariadb')
      wait_healthy
    end.to change(&aborts).by(1).and change(&starts).by(2).and change { sst_count }.by(0)
    expect_nothing_lost
  end

  # Covers: R3
  it 'is aborted when the component loses quorum, without waiting for a donor, and needs no SST' do
    expect_no_sst do
      stall_joiner_before_transfer
      [0, 1].each { |i| lab.monit(i, 'unmonitor', 'mariadb') }
      before = log(2).size
      lab.kill_together(0, 1)
      wait('Galera on mysql/2 to report non-Primary') do
        log(2, 'mariadb/mariadb.err.log').scan(/New COMPONENT: primary = (\w+)/).last == ['no']
      end
      aborted = wait('the supervisor to choose a start mode again') do
        log(2)[before..][/mariadbd\.stopping.*start\.decided/m]
      end
      expect(aborted).to include('the primary component that this member was joining is gone')
      start_all
    end
  end
end
