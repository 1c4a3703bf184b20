# frozen_string_literal: true

require_relative '../lab.d/lab'

# One failure: forecast, made, repaired. What came is told by the servers and their logs, without a look at the forecast.
class Trial
  CTL = '/var/vcap/packages/mariadb-galera/bin/galera-ctl'
  # Who has done nothing for so many seconds waits: members without quorum act after 20.
  QUIET = 25

  def initialize(lab, kind, of, windows)
    @lab, @kind, @of, @windows, @table = lab, kind, of, windows, "trial.t#{SecureRandom.hex(4)}"
    named = kind.start_with?('az') ? lab.vms.select { |vm| of.include?(vm.instance['az']) }.map(&:name) : of
    @off = kind.start_with?('power') ? lab.instances : kind == 'az_cut' ? [] : named
    @emptied = kind.end_with?('disk') ? of : []
    @cuts = { 'az_cut' => named.product(lab.instances - named), 'network' => lab.instances.combination(2) }.fetch(kind, [])
  end

  def run
    wait('a settled cluster') { whole? && lab.members.all? { |i| settled?(i) } }
    sql(0, "CREATE DATABASE IF NOT EXISTS trial; CREATE TABLE #{@table} (n INT PRIMARY KEY, filler BLOB)")
    @told = forecast['cases'].find { |c| c.values_at('failure', 'of') == [@kind, @of] } or raise "no forecast of #{@kind} #{@of}"
    rows = @windows && rows_of_a_window
    @past, @logs = past, lab.members.to_h { |i| [i, log(i).size] }
    acknowledged = writing { fail! }
    serving = went_on
    fill((rows * @windows).round) if rows
    repaired = repair(serving)
    back = serving.empty? ? {} : (lab.members - serving).to_h { |i| [i, transfer(i)] }
    @came = [serving.empty? ? 'waits' : 'goes_on', repaired, back]
    @lost = lab.members.map { |i| (acknowledged - kept(i)).size }.max
    self
  end

  # A loss that is forecast may come, and need not.
  def agrees? = foretold == @came && (@lost.zero? || !@told['loss'].nil?)

  def cells
    [[@kind, *@of, *("(#{@windows} windows)" if @windows)].join(' '), said(*foretold, @told.dig('loss', 'is') || 'safe'),
     said(*@came, "#{@lost} lost"), @seconds || '', agrees? ? 'yes' : 'NO']
  end

  private

  attr_reader :lab

  def wait(what, &block) = Lab.wait(what, 120, pause: 0.3, &block)
  def clock = Process.clock_gettime(Process::CLOCK_MONOTONIC)
  def sql(on, statement) = lab.sql(on, statement, limit: 120).tap { |it| raise "#{on}: #{it}" unless it.ok? }.out
  def ctl(command) = JSON.parse(lab.exec(0, CTL, command, '--json').out)
  def forecast = wait('a forecast') { ctl('forecast')['forecast']&.then { |it| it if it.dig('ist', 'written') } }
  def log(of) = File.binread(lab.vm(of).path('/var/vcap/sys/log/mariadb/mariadb.err.log'))
  def memory(of) = JSON.parse(File.read(lab.vm(of).path('/var/vcap/store/mariadb/galera/memory.json')))['content']
  def past = memory(0)['lineage'].map { |incarnation| incarnation['id'] }
  def status(of) = lab.persistent_client(of).query("SHOW STATUS LIKE 'wsrep%'").to_h { |line| line.delete_prefix('wsrep_').split("\t", 2).values_at(0, 1) }
  def votes(of) = status(of).then { |it| it['cluster_status'] == 'Primary' ? it['cluster_weight'].to_i : 0 }
  def whole? = lab.members.all? { |i| votes(i) == lab.instances.size && status(i)['local_state_comment'] == 'Synced' }
  def settled?(of) = memory(of).then { |it| it['incarnation'] && it.values_at('joining', 'copied', 'beginning').none? }
  def kept(on) = lab.sql(on, "SET SESSION wsrep_sync_wait=1; SELECT n FROM #{@table}").out.split.map(&:to_i)
  def said(meanwhile, repaired, back, loss) = [[meanwhile, repaired].uniq.join(', then '), *back.map { |it| it.join(' by ') }, loss].join('; ')

  def foretold
    back = @told['back'].transform_values { |how| how['is'] == 'ist' && @windows.to_f > 1 ? 'sst' : how['is'] }
    [@told.dig('meanwhile', 'is'), @told['repaired'].values_at('is', 'by').compact.join(' by '), back]
  end

  def fail!
    @cuts.map { |link| Thread.new { lab.cut_link(*link) } }.each(&:join)
    lab.power_off(*@off)
  end

  # The rows that mysql/0 acknowledged, up to the failure. Its client may wait until Galera has noticed that.
  def writing
    client, rows, over = Lab::PersistentClient.new(lab.vm(0), Lab::SOCKET_CLIENT), [], false
    writer = Thread.new { (rows << rows.size) && sleep(0.005) while !over && client.query_once("INSERT INTO #{@table} (n) VALUES (#{rows.size})") }
    wait('writes') { rows.size > 200 }
    yield
    rows
  ensure
    over = true
    writer&.join
    client&.close
  end

  def fill(rows) = sql(0, "DELIMITER //\nFOR i IN 1..#{rows} DO REPLACE INTO #{@table} VALUES (-1, RANDOM_BYTES(1000)), (-2, REPEAT(MD5(RAND()), 150)); END FOR")

  # How many such transactions are one IST window, by what the agents count of 200.
  def rows_of_a_window
    counted = -> { forecast['ist'].dig('written', 'seconds').then { |was| wait('a later count') { forecast['ist'].then { |it| it if it.dig('written', 'seconds') > was + 1 } } } }
    before = counted.call
    fill(200)
    200 * before['gcache_bytes'] / (counted.call.dig('written', 'bytes') - before.dig('written', 'bytes'))
  end

  # The members that take writes while the failure lasts.
  def went_on
    running = lab.members - @off
    return [] if running.empty?
    wait('Galera to notice') { running.all? { |i| votes(i) < lab.instances.size } }
    since, serving = clock, []
    writes = ->(on) { votes(on).positive? && lab.sql(on, "REPLACE INTO #{@table} (n) VALUES (-3)").ok? }
    wait('members to go on, or not') { (serving = running.select(&writes)).any? || clock - since > QUIET }
    serving
  end

  def repair(serving)
    begun = clock
    lab.heal
    lab.power_on(*(@off - @emptied))
    @emptied.each { |i| lab.recreate(i, lose_disk: true, await: false) }
    return decide unless returns?
    @seconds = (clock - begun).round
    wait('members to remember') { lab.members.all? { |i| settled?(i) } }
    return 'starts_empty' unless past.first == @past.first
    return 'returns by proof' unless past == @past
    serving.any? ? 'goes_on' : "returns by #{@off.empty? ? 'merge' : 'restore'}"
  end

  # Not where those that were off start no server.
  def returns?
    since = clock
    wait('the cluster to return, or to wait') do
      since = clock if @off.empty? || (@off & lab.members).any? { |i| lab.mariadbd(i) }
      whole? || clock - since > QUIET
    end
    whole?
  end

  # As the diagnosis tells an operator, so that what was lost can be counted.
  def decide
    last = ctl('status').dig('diagnosis', 'advice', 'commands').find { |command| command['last_resort'] }
    result = lab.exec(0, 'sh', '-c', last ? last['run'] : '/var/vcap/jobs/bootstrap/bin/run')
    raise "an operator did not bring it back: #{result}" unless result.ok?
    wait('all to be back') { whole? }
    'waits'
  end

  def transfer(of)
    since = log(of)[@logs[of]..]
    since.include?('SST completed on joiner') ? 'sst' : since.include?('IST received') ? 'ist' : 'nothing'
  end
end
