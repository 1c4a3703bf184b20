# frozen_string_literal: true

require_relative 'support/backup_helpers'

RSpec.describe 'backup verification and retention', type: :cluster do
  include BackupHelpers
  unscheduled = { 'backup.schedule' => '', 'backup.verify_schedule' => '' }
  ClusterSpec.with_lab(self, 'bkverify', nodes: 1, ops: BackupHelpers::BINLOG_OPS_WITH_PROXY,
                       properties: BackupHelpers::SHARE.merge(unscheduled),
                                         rebuild_on_failure: false)

  let(:sandbox_id) { '65530' }
  let(:live_socket) { '/var/vcap/sys/run/mariadb/mysqld.sock' }
  let(:live_file) { '/var/vcap/store/mariadb/data/grastate.dat' }

  def sh(script, **options) = lab.exec(0, 'bash', '-c', script, **options)
  def stored_backups = Dir[File.join(lab.dir, 'share/backups/*/full/*')]
  def newest_verification = JSON.parse(backup(0, 'list', '--json').out)['backups'].first['verification']
  def wait_idle = wait('the backup job to be idle') { !sh('test -e /var/vcap/sys/run/backup/run.pid').ok? }

  def staged_files
    sh('find /var/vcap/store/mariadb.verifying -mindepth 1; ls -d /var/vcap/store/mariadb/data.*').out.split
  end

  def sandbox_processes = sh("pgrep -a -u #{sandbox_id}").out.lines
  def process_status(text) = text.scan(/^(\w+):[ \t]*(.*)/).to_h.transform_values(&:split)

  before do
    # As on a stemcell, the run and log directories are closed to other users.
    expect_success(sh('chown root:vcap /var/vcap/sys && chmod 750 /var/vcap/sys'))
    wait_healthy
    wait('the first backup') { stored_backups.any? { |folder| File.exist?("#{folder}/backup.json") } }
    wait_idle
  end

  def expect_sandboxed(status)
    expect(status).to include('Uid' => [sandbox_id] * 4, 'Gid' => [sandbox_id] * 4, 'Groups' => [],
                              'CapPrm' => ['0' * 16], 'NoNewPrivs' => ['1'], 'Seccomp' => ['2'])
  end

  # Calls `start` on a thread, and suspends the scratch server that it causes while the block runs. Returns the result
  # of `start`.
  def with_scratch_server_suspended(start)
    run = nil
    suspend = '[[ $* == *scratch.sock* ]] && mkdir /tmp/suspended 2>/dev/null && kill -STOP $$'
    pid = with_program_wrapper(0, 'mariadbd', suspend) do
      run = Thread.new(&start)
      wait('the scratch server to be started') { sh("pgrep --runstates T -f '[s]cratch.sock'").out[/\d+/] }
    end
    yield pid
    sh("kill -CONT #{pid}")
    run.value
  ensure
    sh("kill -CONT #{pid}")
    run&.join
    sh('rmdir /tmp/suspended')
  end

  # Returns what a process with the same user and groups as `pid` is able to do.
  def permitted_actions(pid)
    status = process_status(sh("cat /proc/#{pid}/status").out)
    groups = status['Groups'].empty? ? '--clear-groups' : "--groups=#{status['Groups'].join(',')}"
    actions = {
      'read a public file' => 'cat /etc/passwd',
      'read the data' => "cat #{live_file}",
      'connect to the server' =>
        "python3 -c \"import socket; socket.socket(socket.AF_UNIX).connect('#{live_socket}')\"",
      'read the administrator password' => 'cat /var/vcap/sys/run/mariadb/mysqld.admin.cnf',
      'read the keys' => 'cat /var/vcap/jobs/backup/config/galera-backup.yml',
      'read member.yml' => 'cat /var/vcap/jobs/mariadb/config/member.yml',
      'read the repository' => 'cat /var/vcap/share/backups/*/full/*/backup.json',
      # The kernel applies its ptrace check to these links.
      'inspect the parent' =>
        "readlink /proc/#{status['PPid'].first}/exe /proc/#{status['PPid'].first}/task/*/exe | grep -q ."
    }
    as_process = ['setpriv', "--reuid=#{status['Uid'][1]}", "--regid=#{status['Gid'][1]}", groups]
    actions.select { |_, command| lab.exec(0, *as_process, 'sh', '-c', command, chdir: '/').ok? }.keys
  end

  def expect_isolated(pid)
    expect(permitted_actions(pid)).to eq(['read a public file'])
    expect_sandboxed(process_status(sh("cat /proc/#{pid}/status").out))
    expect_success(sh('pgrep -x galera-backup')).out.split.each do |process|
      expect(process_status(sh("cat /proc/#{process}/status").out))
        .to include('Uid' => all(satisfy { |id| id != '0' }), 'CapPrm' => ['0' * 16])
    end
  end

  it 'runs the scratch server of a manual verification and of the errand without access to the member' do
    [-> { backup(0, 'verify') }, -> { lab.run_errand('verify').values.first }].each do |start|
      expect(expect_success(with_scratch_server_suspended(start) { |pid| expect_isolated(pid) }).text)
        .to include('Verified: ')
    end
    expect(staged_files).to eq([])
  end

  it 'unpacks, prepares and replays a backup as the sandbox user, including account changes' do
    take_backup(0)
    rows(0, 'CREATE USER reader; GRANT SELECT ON *.* TO reader; DROP USER reader')
    write(0, 'after the account changes')
    wait_archived
    record = ->(name) { "[[ $* == *--version* ]] || cat /proc/$$/status >/tmp/status.#{name}.$$" }
    with_program_wrapper(0, 'mbstream', record.('mbstream')) do
      with_program_wrapper(0, 'mariadb-backup', record.('mariadb-backup')) do
        with_program_wrapper(0, 'mariadbd', record.('mariadbd')) { expect_success(backup(0, 'verify')) }
      end
    end
    files = sh('ls /tmp/status.*').out.split
    expect(files.map { |file| file.split('.')[1] }.tally)
      .to match('mbstream' => be >= 1, 'mariadb-backup' => be >= 1, 'mariadbd' => be >= 2)
    files.each { |file| expect_sandboxed(process_status(sh("cat #{file}").out)) }
  ensure
    sh('rm -f /tmp/status.*')
  end

  it 'gives the tools no network' do
    connect = '(: </dev/tcp/127.0.0.1/9200)'
    expect_success(sh(connect))
    with_program_wrapper(0, 'mariadbd', "[[ $* == *scratch.sock* ]] && #{connect} 2>/tmp/network") do
      expect_success(backup(0, 'verify'))
    end
    expect(sh('cat /tmp/network').out).to include('socket: Operation not permitted')
  ensure
    sh('rm -f /tmp/network')
  end

  it 'fails, and warns, while the newest backup is unusable' do
    older, newest = Array.new(2) { take_backup(0) }
    data = Dir[File.join(lab.dir, "share/backups/*/full/#{newest}/data.*")].first
    File.rename(data, hidden = "#{File.dirname(data)}/hidden")
    refusal = /backup #{newest} may be the newest, and is unusable: its data file is missing/
    expect(wait_warning('BackupFailing', /may be the newest/)).to match(refusal)
    expect([backup(0, 'verify'), *lab.run_errand('verify').values].map { |result| status_and_error(result) })
      .to all(match([1, refusal]))
    expect_success(backup(0, 'verify', older))
    File.rename(hidden, data)
    expect(expect_success(backup(0, 'verify')).text).to include("Verified: #{newest}")
    wait('the warning to clear') { backup_warnings.none?(/BackupFailing/) }
  end

  it 'isolates a scheduled verification after a reboot, and ends it when the job is stopped' do
    configure_backup(verify_schedule: '* * * * *')
    sh('/var/vcap/jobs/backup/bin/stop')
    lab.power_off(0)
    FileUtils.rm_f(stored_backups.flat_map { |folder| Dir["#{folder}/verified-*"] })
    lab.vm(0).with_disk { |disk| FileUtils.rm_rf("#{disk}/mariadb.verifying") }
    lab.power_on(0)
    with_scratch_server_suspended(-> {}) do |pid|
      expect_isolated(pid)
      expect_success(sh('/var/vcap/jobs/backup/bin/stop'))
      wait('the scratch server to exit with the daemon') { !sh("test -e /proc/#{pid}/exe").ok? }
    end
    expect_success(sh('/var/vcap/jobs/backup/bin/start'))
    wait('the scheduled verification to pass') { newest_verification&.fetch('passed') }
  ensure
    configure_backup(verify_schedule: nil)
  end

  it 'removes the processes and files of a killed verification, even if they resist' do
    resist = '[[ $* == *scratch.sock* ]] && { mkdir -p locked/in; chmod 0 locked/in locked; setsid sleep 600 & }'
    with_program_wrapper(0, 'mariadbd', resist) do
      with_scratch_server_suspended(-> { backup(0, 'verify') }) do |pid|
        expect_success(sh("kill -KILL $(ps -o ppid= #{pid})"))
      end
    end
    wait('the files to be removed') { staged_files.empty? }
    expect(sh('pgrep -f "^sleep 600|[s]cratch.sock"').out).to eq('')
  ensure
    sh('pkill -f "^sleep 600"; rm -rf /var/vcap/store/mariadb/data.re*')
  end

  it 'does not follow a link from the scratch socket to the live server' do
    configure_backup(stall_timeout: '5s')
    server = lab.mariadbd(0)
    redirect = "for a; do [[ $a == --socket=* ]] && ln -sf #{live_socket} ${a#*=} && exec sleep 600; done"
    result = with_program_wrapper(0, 'mariadbd', redirect) { backup(0, 'verify') }
    expect(result.out).not_to include('Verified: ')
    expect(status_and_error(result)).to match([1, /startup of the temporary server: no progress/])
    expect([lab.mariadbd(0), staged_files, sandbox_processes]).to eq([server, [], []])
  ensure
    sh('rm -f /var/vcap/sys/run/backup/scratch.sock')
    configure_backup(stall_timeout: '10m')
  end

  it 'does not write through a link that the unpacked backup contains' do
    victim = '/var/vcap/store/mariadb/victim'
    expect_success(sh("echo intact >#{victim}; chown vcap #{victim}"))
    result = with_program_wrapper(
      0, 'mbstream', "cat >/dev/null; ln -s #{victim} \"${@: -1}/backup-my.cnf\"; exit 0"
    ) { backup(0, 'verify') }
    expect([result.status, sh("cat #{victim}").out]).to eq([1, "intact\n"])
  ensure
    sh("rm -f #{victim}")
  end

  it 'reports tables that are broken in the cluster, and fails for a table that is broken only in the backup' do
    rows(0,
         'CREATE DATABASE shop; USE shop; CREATE TABLE good (id INT PRIMARY KEY); ' \
         'CREATE TABLE discarded (id INT PRIMARY KEY)')
    rows(0,
         'SET SESSION wsrep_on = OFF, sql_log_bin = OFF, enforce_storage_engine = NULL; USE shop; ' \
         'ALTER TABLE discarded DISCARD TABLESPACE; CREATE TABLE part (id INT) ENGINE = MyISAM; ' \
            'CREATE TABLE merged (id INT) ENGINE = MERGE UNION = (part); DROP TABLE part')
    take_backup(0)
    # The result depends on the cluster at the time of the backup, not at the time of the verification.
    without_guards { rows(0, 'DROP DATABASE shop') }
    expect(expect_success(backup(0, 'verify')).text)
      .to include('Verified: ', 'already broken in the cluster', 'shop.discarded', 'shop.merged')
    expect(newest_verification).to include('passed' => true, 'broken_tables' => %w[shop.discarded shop.merged])
    expect(backup(0, 'list').text).to include('except for shop.discarded')
    expect(Dir["#{stored_backups.max}/*.json"].map { |file| File.read(file) }.join).not_to include('discarded')
    wait('the status to name the tables') do
      backup_status(0).dig('backups', -1, 'broken_tables') == %w[shop.discarded shop.merged]
    end

    result = with_program_wrapper(0, 'mariadbd', 'rm -f shop/good.ibd') { backup(0, 'verify') }
    expect(status_and_error(result)).to match([1, /has corrupt tables: shop.good/])
    expect(error_text(result)).not_to include('shop.discarded')
    expect(newest_verification).to include('passed' => false)
  ensure
    rows(0, 'DROP DATABASE IF EXISTS shop')
    wait('a usable backup') { backup(0, 'take').ok? }
  end

  it 'takes a backup and removes what it can when some objects cannot be deleted' do
    3.times { take_backup(0) }
    locked, *removable = stored_backups.sort.last(3)
    unfinished = File.join(File.dirname(locked), '20200101T000000Z-mysql-0')
    FileUtils.mkdir_p(unfinished)
    FileUtils.touch("#{unfinished}/data.mbstream.zst")
    owner = File.stat(locked).uid
    FileUtils.chown(0, nil, locked)
    configure_backup(keep: 1, keep_for: '0s')

    result = expect_success(backup(0, 'take'))
    expect(result.text).to include('Taken: ')
    expect(error_text(result)).to include('warning: ', File.basename(locked), File.basename(unfinished))
    expect(stored_backups & removable).to eq([])
    expect(Dir.children(locked)).to include('backup.json', 'data.mbstream.zst.age')
    failed_tasks = -> { backup_status(0).fetch('failures', []).map { |failure| failure['task'] } }
    wait('the status to report the failure') { failed_tasks.call.include?('prune') }
    expect(ctl(0, 'status').text).to include('failed to remove old backups and binlogs')

    FileUtils.chown(owner, nil, [locked, unfinished])
    take_backup(0)
    expect(stored_backups & [locked, unfinished]).to eq([])
    wait('the failure to clear') { !failed_tasks.call.include?('prune') }
  ensure
    FileUtils.chown(owner, nil, [locked, unfinished].select { |folder| File.exist?(folder) }) if owner
    configure_backup(keep: 100)
  end
end
