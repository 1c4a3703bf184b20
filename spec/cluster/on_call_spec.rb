# frozen_string_literal: true

require 'time'
require_relative 'support/cluster_helpers'

RSpec.describe 'what the person on call sees', type: :cluster do
  ClusterSpec.with_lab(self, 'oncall')

  def overview = JSON.parse(ctl(0, 'status', '--json').out)['overview']
  def paste(command) = lab.exec(0, 'sh', '-c', "/var/vcap/packages/mariadb-galera/bin/#{command}", limit: 300)

  # Waits until every screen, the exit code and the metric give this verdict.
  def wait_verdict(verdict, exit_code)
    wait("the verdict #{verdict} everywhere") do
      metrics(0).include?(%(verdict="#{verdict}")) && http(0, '/page').last.include?("<h2>#{verdict}") &&
        %w[status diagnose].all? do |command|
          ctl(0, command).then { |it| it.status == exit_code && it.text.include?("Status: #{verdict}") }
        end
    end
  end

  it 'is a guide that the agent serves and galera-ctl prints' do
    expect(ctl(0, 'runbook').out)
      .to eq(File.read(File.join(RELEASE_DIR, 'src/guide/troubleshooting/on-call.md'), encoding: 'UTF-8'))
    expect(ctl(0, 'runbook', 'Nonsense')).to have_attributes(status: 2, err: include('no code or page "Nonsense"'))
    browse = lambda do |path|
      lab.exec(0, 'curl', '-sSLk', '--path-as-is', '-u', credentials(0).join(':'), '-w', '%{http_code}',
               "https://127.0.0.1:9200#{path}").out
    end
    expect(browse.call('/guide/DiskFull')).to include('<h2 id="diskfull">').and end_with('200')
    expect(%w[/guide/../v1/observation /guide/../../../../../../etc/passwd].map(&browse)).to all(end_with('404'))
    expect(http(0, '/guide/DiskFull', auth: false).first).to eq(401)
  end

  it 'is an IST as a normal event' do
    wait_sst_flushed
    lab.stop(2)
    write(0, 'while mysql/2 is stopped')
    seen = ctl(2, 'events').out.size
    start = Thread.new { lab.start(2) }
    screens = []
    screens << ctl(0, 'status').text while start.alive?
    start.join
    expect(screens.join).to include('joining')
    expect(screens.grep(/SST|Sst|DOWN/)).to eq([])
    expect(ctl(2, 'events').out[seen..]).not_to include('quorum')
  end

  it 'is one verdict and a fixed start time in a power failure, and a command that ends it' do
    wait_verdict('HEALTHY', 0)
    write(0, 'before the power failure')
    lab.power_off(*lab.members)
    failed_at = Time.now
    lab.power_on(0)
    wait_verdict('DOWN', 12)
    expect(Time.parse(overview['since'], failed_at.utc)).to be_between(failed_at - 30, failed_at)
    lab.power_on(1)
    wait('the agent of mysql/1 to report') { monitoring(1).dig('last_known_good', 'healthy_at') }
    [0, 1].each { |i| wait_phase(i, 'waiting') }
    expect(Time.parse(overview['since'], failed_at.utc)).to be <= failed_at

    screen = ctl(0, 'status').out
    expect(screen.lines.map { |line| line.chomp.size }.max).to be <= 80
    expect(paste(screen[/^Runbook: +(.*)/, 1]).out).to start_with('## MembersUnreachable')
    plan = paste(screen[/^ +(galera-ctl bootstrap .*)/, 1]).out
    expect(screen + plan).not_to include('.bosh')
    expect(paste(plan.lines.last.strip)).to have_attributes(status: 0, text: include('Recovered: '))
    wait_verdict('DEGRADED', 10)
    expect(Time.parse(overview['since'], failed_at.utc)).to be_between(failed_at - 60, failed_at)
    lab.power_on(2)
    wait_healthy
    expect_nothing_lost
  end
end
