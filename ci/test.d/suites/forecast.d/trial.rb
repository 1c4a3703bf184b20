# frozen_string_literal: true

require_relative '../../../lab.d/lab'

# Gets the forecast for one failure, injects the failure, and repairs it. The observed outcome is derived only from the
# servers and their logs, independently of the forecast.
class ForecastTrial
  CTL = '/var/vcap/packages/mariadb-galera/bin/galera-ctl'
  # Seconds without progress after which the cluster counts as waiting. Members without quorum act after 20 seconds.
  IDLE_TIMEOUT = 25

  def initialize(lab, kind, targets, windows)
    @lab, @kind, @targets, @windows, @table = lab, kind, targets, windows, "trial.t#{SecureRandom.hex(4)}"
    affected = kind.start_with?('az') ? lab.vms.select { |vm| targets.include?(vm.instance['az']) }.map(&:name) : targets
    @powered_off = kind.start_with?('power') ? lab.instances : kind == 'az_cut' ? [] : affected
    @wiped = kind.end_with?('disk') ? targets : []
    @cuts = { 'az_cut' => affected.product(lab.instances - affected), 'network' => lab.instances.combination(2) }.fetch(kind, [])
  end

  def run
    wait('a settled cluster') { healthy? && lab.members.all? { |i| settled?(i) } }
    sql(0, "CREATE DATABASE IF NOT EXISTS trial; CREATE TABLE #{@table} (n INT PRIMARY KEY, filler BLOB)")
    @forecast = forecast['cases'].find { |c| c.values_at('failure', 'targets') == [@kind, @targets] } or raise "no forecast of #{@kind} #{@targets}"
    rows = @windows && rows_per_ist_window
    @epochs_before, @log_offsets = epoch_ids, lab.members.to_h { |i| [i, log(i).size] }
    acknowledged = while_writing { inject_failure }
    serving = serving_members
    write_filler((rows * @windows).round) if rows
    after_repair = repair(serving)
    transfers = serving.empty? ? {} : (lab.members - serving).to_h { |i| [i, transfer_method(i)] }
    @observed = [serving.empty? ? 'blocked' : 'keeps_quorum', after_repair, transfers]
    @lost = lab.members.map { |i| (acknowledged - stored_rows(i)).size }.max
    self
  end

  # Forecast data loss is a possibility, so a run that loses nothing still agrees.
  def agrees? = predicted == @observed && (@lost.zero? || !@forecast.fetch('commit_loss').nil?)

  def cells
    [[@kind, *@targets, *("(#{@windows} windows)" if @windows)].join(' '), format_outcome(*predicted, @forecast.dig('commit_loss', 'type') || 'safe'),
     format_outcome(*@observed, "#{@lost} lost"), @seconds || '', agrees? ? 'yes' : 'NO']
  end

  private

  attr_reader :lab

  def wait(what, &block) = Lab.wait(what, 120, pause: 0.3, &block)
  def clock = Process.clock_gettime(Process::CLOCK_MONOTONIC)
  def sql(member, statement) = lab.sql(member, statement, limit: 120).tap { |it| raise "#{member}: #{it}" unless it.ok? }.out
  def ctl(command) = JSON.parse(lab.exec(0, CTL, command, '--json').out)
  def forecast = wait('a forecast') { ctl('forecast')['forecast']&.then { |it| it if it.dig('ist', 'write_volume') } }
  def log(member) = File.binread(lab.vm(member).path('/var/vcap/sys/log/mariadb/mariadb.err.log'))
  def member_state(member) = JSON.parse(File.read(lab.vm(member).path('/var/vcap/store/mariadb/galera/member-state.json')))['content']
  def epoch_ids = member_state(0)['epoch_history'].map { |epoch| epoch['id'] }
  def status(member) = lab.persistent_client(member).query("SHOW STATUS LIKE 'wsrep%'").to_h { |line| line.delete_prefix('wsrep_').split("\t", 2).values_at(0, 1) }
  def votes(member) = status(member).then { |it| it['cluster_status'] == 'Primary' ? it['cluster_weight'].to_i : 0 }
  def healthy? = lab.members.all? { |i| votes(i) == lab.instances.size && status(i)['local_state_comment'] == 'Synced' }
  def settled?(member) = member_state(member).then { |it| it.dig('data', 'epoch_id') && !it.dig('join', 'pending') && !it.dig('data', 'unsynced_sst') && it.dig('bootstrap', 'progress') == 'idle' }
  def stored_rows(member) = lab.sql(member, "SET SESSION wsrep_sync_wait=1; SELECT n FROM #{@table}").out.split.map(&:to_i)
  def format_outcome(during_failure, after_repair, transfers, loss) = [[during_failure, after_repair].uniq.join(', then '), *transfers.map { |it| it.join(' by ') }, loss].join('; ')

  def predicted
    transfers = @forecast['rejoins'].transform_values { |transfer| transfer['type'] == 'ist' && @windows.to_f > 1 ? 'sst' : transfer['type'] }
    [@forecast.dig('during_failure', 'type'), @forecast['after_repair'].values_at('type', 'method').compact.join(' by '), transfers]
  end

  def inject_failure
    @cuts.map { |link| Thread.new { lab.cut_link(*link) } }.each(&:join)
    lab.power_off(*@powered_off)
  end

  # Writes to mysql/0 while the block injects the failure, and returns the acknowledged rows. The client may block until
  # Galera detects the failure.
  def while_writing
    client, rows, done = Lab::PersistentClient.new(lab.vm(0), Lab::SOCKET_CLIENT), [], false
    writer = Thread.new { (rows << rows.size) && sleep(0.005) while !done && client.query_once("INSERT INTO #{@table} (n) VALUES (#{rows.size})") }
    wait('writes') { rows.size > 200 }
    yield
    rows
  ensure
    done = true
    writer&.join
    client&.close
  end

  def write_filler(rows) = sql(0, "DELIMITER //\nFOR i IN 1..#{rows} DO REPLACE INTO #{@table} VALUES (-1, RANDOM_BYTES(1000)), (-2, REPEAT(MD5(RAND()), 150)); END FOR")

  # Returns how many filler transactions fit in the IST window, extrapolated from the bytes that the agents count for 200.
  def rows_per_ist_window
    next_sample = -> { forecast['ist'].dig('write_volume', 'window_secs').then { |previous| wait('the next write sample') { forecast['ist'].then { |it| it if it.dig('write_volume', 'window_secs') > previous + 1 } } } }
    before = next_sample.call
    write_filler(200)
    200 * before['gcache_bytes'] / (next_sample.call.dig('write_volume', 'bytes') - before.dig('write_volume', 'bytes'))
  end

  # Returns the members that accept writes during the failure.
  def serving_members
    running = lab.members - @powered_off
    return [] if running.empty?
    wait('Galera to detect the failure') { running.all? { |i| votes(i) < lab.instances.size } }
    idle_since, serving = clock, []
    writes = ->(member) { votes(member).positive? && lab.sql(member, "REPLACE INTO #{@table} (n) VALUES (-3)").ok? }
    wait('a member to accept writes, or the idle timeout') { (serving = running.select(&writes)).any? || clock - idle_since > IDLE_TIMEOUT }
    serving
  end

  def repair(serving)
    started = clock
    lab.heal
    lab.power_on(*(@powered_off - @wiped))
    @wiped.each { |i| lab.recreate(i, lose_disk: true, await: false) }
    return recover_manually unless recovers?
    @seconds = (clock - started).round
    wait('members to persist their state') { lab.members.all? { |i| settled?(i) } }
    return 'bootstraps_empty' unless epoch_ids.first == @epochs_before.first
    return 'recovers by bootstrap' unless epoch_ids == @epochs_before
    serving.any? ? 'keeps_quorum' : "recovers by #{@powered_off.empty? ? 'merge' : 'pc_recovery'}"
  end

  # Returns whether the cluster recovers automatically. Stops waiting once no restarted member has run mariadbd for
  # IDLE_TIMEOUT.
  def recovers?
    idle_since = clock
    wait('the cluster to recover, or the idle timeout') do
      idle_since = clock if @powered_off.empty? || (@powered_off & lab.members).any? { |i| lab.mariadbd(i) }
      healthy? || clock - idle_since > IDLE_TIMEOUT
    end
    healthy?
  end

  # Follows the diagnosis's advice as an operator would, so that the lost rows can be counted.
  def recover_manually
    last = ctl('status').dig('diagnosis', 'advice', 'commands').find { |command| command['last_resort'] }
    result = lab.exec(0, 'sh', '-c', last ? last['command'] : 'galera-ctl bootstrap')
    raise "manual recovery failed: #{result}" unless result.ok?
    wait('all members to be Synced') { healthy? }
    'blocked'
  end

  def transfer_method(member)
    new_log = log(member)[@log_offsets[member]..]
    new_log.include?('SST completed on joiner') ? 'sst' : new_log.include?('IST received') ? 'ist' : 'nothing'
  end
end
