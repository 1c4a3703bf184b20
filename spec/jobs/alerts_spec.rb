# frozen_string_literal: true

require 'open3'
require 'tempfile'
require 'yaml'

# Runs the alert rules with `promtool test rules`. Each scenario has two deployments, `a` and `b`, that keep the default
# cluster name and share one scrape job. `a` stays healthy. `b` fails in minute 5, and exactly the listed alerts must
# fire.
RSpec.describe 'Alert rules' do
  rules_file = File.join(RELEASE_DIR, 'templates/monitoring/alerts.yml')
  rules = YAML.safe_load_file(rules_file)['groups']
    .flat_map { |group| group['rules'] }
    .select { |rule| rule['alert'] }
    .to_h { |rule| [rule['alert'], rule] }
  members, proxies = %w[mysql/0 mysql/1 mysql/2], %w[proxy/0 proxy/1]
  gib = 2**30

  # Instance => { series => value }. The prefix mariadb_galera_ is left out.
  healthy = members.to_h do |member|
    [member,
     { 'observed' => 1, 'healthy' => 1, 'health{code="synced"}' => 1,
       'diagnosis{code="Healthy",verdict="HEALTHY"}' => 1, 'supervisor_running' => 1,
       'consecutive_crashes' => 0, 'crashes_total' => 0, 'disk_fault' => 0, 'disk_sync_seconds' => 0.01,
       'disk_size_bytes' => 50 * gib,
       'disk_free_bytes' => 6 * gib, 'disk_free_inodes' => 100_000, 'ephemeral_disk_free_bytes' => gib,
       'certificate_remaining_seconds' => 30 * 86_400, 'blocking_seconds' => 5, 'oldest_transaction_seconds' => 3600,
       'database_size_bytes{database="app"}' => gib,
       'backup_job_running' => 1, 'backup_recovery_window_broken' => 0,
       'backup_recovery_window_start_timestamp_seconds' => 0, 'backup_keep_for_seconds' => 86_400,
       'backup_failing' => 0, 'backup_verified' => member == 'mysql/2' ? 1 : 0,
       'backup_binlog_archive_behind' => member == 'mysql/2' ? 0 : 1,
       'mysql_global_status_threads_connected' => 10, 'mysql_global_variables_max_connections' => 100,
       'peer_voting{peer="arbitrator/0"}' => 1,
       **(members - [member]).to_h { |peer| [%(peer_reachable{peer="#{peer}",port="agent"}), 1] } }]
  end
  healthy.update(proxies.to_h do |proxy|
    [proxy, { 'proxy_connections' => 5, 'proxy_max_connections' => 45, 'proxy_healthy' => 1 }]
  end)
  healthy['arbitrator/0'] = { 'arbitrator_voting' => 1 }

  # A change is [instances, { series => new value }]. With :gone instead, the instances export nothing more.
  unhealthy = ->(code) { { 'healthy' => 0, 'health{code="synced"}' => nil, %(health{code="#{code}"}) => 1 } }
  diagnosis = lambda do |code, verdict = 'DEGRADED', on: members, values: 1|
    [on,
     { 'diagnosis{code="Healthy",verdict="HEALTHY"}' => nil,
       %(diagnosis{code="#{code}",verdict="#{verdict}"}) => values }]
  end
  member_code = ->(code) { { %(member_diagnosis{code="#{code}"}) => 1 } }
  warning = ->(code) { [members, { %(warning{code="#{code}"}) => 1 }] }
  vm_lost = lambda do |member|
    [[members - [member], { %(peer_reachable{peer="#{member}",port="agent"}) => 0 }], [member, :gone]]
  end
  hovering_latency = { 'disk_sync_seconds' => "#{'2.1 1.9 ' * 35}1.9" }
  no_servers = [proxies, { 'proxy_healthy' => 0 }]
  no_archiver = ['mysql/2', { 'backup_binlog_archive_behind' => 1 }]
  # These members' backup job exports `values` until it is stopped in minute 68, when the alerts for them are already
  # firing.
  job_stops = lambda do |instances, values|
    exported = healthy['mysql/2'].select { |name, _| name.start_with?('backup_') }.merge(values)
    [instances,
     exported.to_h { |name, value| [name, "#{value}x62 #{name == 'backup_job_running' ? '0x9' : 'stale _x9'}"] }]
  end
  job_stopped = lambda do |instances|
    [instances, healthy['mysql/2'].keys.grep(/\Abackup_/).to_h { |name| [name, nil] }.merge('backup_job_running' => 0)]
  end

  # Scenario => [changes, expected alerts]. An expected alert is "NAME [MEMBER] [LABEL=VALUE]".
  scenarios = {
    'a healthy cluster' => [[], []],
    'lost quorum' => [[['mysql/0', unhealthy['non-primary']], ['mysql/1', unhealthy['stopped']],
                       diagnosis['MembersUnreachable', 'DOWN'], *vm_lost['mysql/2'], no_servers,
                       ['arbitrator/0', { 'arbitrator_voting' => 0 }],
                       [members, { 'peer_voting{peer="arbitrator/0"}' => 0 }],
                       ['mysql/0', { 'backup_verified' => 1 }]], ['GaleraClusterDown']],
    'no writer' => [[diagnosis['NoWriter', 'DOWN'], no_servers], ['GaleraClusterDown']],
    'an applier deadlock that one agent sees' => [[diagnosis['ApplierDeadlock', 'DOWN', on: 'mysql/0']],
                                                  ['GaleraClusterDown']],
    'an outage whose code keeps changing' => [[diagnosis['NoQuorum', 'DOWN', values: "#{'1 stale ' * 35}1"],
                                               diagnosis['ClusterStarting', 'DOWN', values: "#{'stale 1 ' * 35}1"]],
                                              ['GaleraClusterDown']],
    'agents whose probes all hang' => [
      [[members, { 'observed' => 0, 'healthy' => 0, 'diagnosis{code="Healthy",verdict="HEALTHY"}' => nil }]],
      ['GaleraClusterDown']
    ],
    'a minority that says DOWN' => [[diagnosis['Degraded', on: %w[mysql/0 mysql/2]],
                                     diagnosis['MembersUnreachable', 'DOWN', on: 'mysql/1'],
                                     ['mysql/1', unhealthy['non-primary']]],
                                    ['GaleraMemberDown mysql/1']],
    'a split brain' => [[diagnosis['SplitBrain', 'DOWN']], ['GaleraSplitBrain']],
    'missing commits' => [[diagnosis['CommitsMissing', 'DOWN']], ['GaleraCommitsMissing']],
    'a split brain that one agent sees' => [
      [diagnosis['Degraded', on: %w[mysql/0 mysql/2]], diagnosis['SplitBrain', 'DOWN', on: 'mysql/1']],
      ['GaleraSplitBrain']
    ],
    'a long SST' => [[diagnosis['Degraded'], ['mysql/1', { **member_code['Joining'], **unhealthy['joining'] }],
                      ['mysql/2', { **member_code['Donor'], **unhealthy['not synced'] }]],
                     ['GaleraClusterDegraded']],
    'a stuck SST' => [[diagnosis['Degraded'], ['mysql/1', { **member_code['TransferStuck'], **unhealthy['joining'] }]],
                      ['GaleraMemberDown mysql/1']],
    'a lock that stalls writes' => [[diagnosis['WritesStalled', 'DOWN']], ['GaleraClusterDown']],
    'a slow member that throttles writes' => [[diagnosis['WritesStalled']], ['GaleraWritesStalled']],
    'a full disk that stalls writes' => [[
      diagnosis['WritesStalled', 'DOWN'],
      ['mysql/1', { 'disk_fault' => 1, 'disk_free_bytes' => 0, **unhealthy['disk-fault'] }]
    ],
                                         ['GaleraClusterDown', 'GaleraDiskFailing mysql/1']],
    'a member that has blocked writes' => [[['mysql/1', { 'recent_removal{cause="lock"}' => 1 }]],
                                           ['GaleraMemberRemoved mysql/1 cause=lock']],
    'a session that blocks others' => [[['mysql/0', { 'blocking_seconds' => 90 }]], ['GaleraSessionBlocking mysql/0']],
    'a forgotten transaction' => [[['mysql/0', { 'oldest_transaction_seconds' => 4 * 3600 }]],
                                  ['GaleraTransactionOld mysql/0']],
    'a database that grows fast' => [[[members, { 'database_size_bytes{database="app"}' => 2 * gib }]],
                                     ['GaleraDatabasesGrowing']],
    'a very slow disk' => [[['mysql/1', { 'disk_sync_seconds' => 3 }]], ['GaleraDiskFailing mysql/1']],
    'a disk latency around 2 seconds that stalls writes' => [
      [diagnosis['WritesStalled', 'DOWN'], ['mysql/1', hovering_latency]], ['GaleraClusterDown']
    ],
    'a disk latency around 2 seconds on an unhealthy member' => [
      [['mysql/1', { **hovering_latency, **unhealthy['stopped'] }]], ['GaleraMemberDown mysql/1']
    ],
    'a degraded cluster whose members all pass their ' \
    'health checks' => [[diagnosis['Degraded']], ['GaleraClusterDegraded']],
    'a missing table while a member is down' => [[diagnosis['Degraded'],
                                                  ['mysql/0', { 'member_diagnosis{code="TableMissing"}' => 1 }],
                                                  ['mysql/1', unhealthy['stopped']]],
                                                 ['GaleraClusterDegraded', 'GaleraMemberDown mysql/1']],
    'members that differ' => [[diagnosis['MembersDiffer']], ['GaleraMembersDiffer']],
    'members that differ while one is down' => [
      [diagnosis['Degraded'], warning['MembersDiffer'], ['mysql/1', unhealthy['stopped']]],
      ['GaleraMembersDiffer', 'GaleraMemberDown mysql/1']
    ],
    'a lost VM' => [[diagnosis['Degraded'], *vm_lost['mysql/1']], ['GaleraMemberDown mysql/1']],
    'a stopped member' => [[diagnosis['Degraded'], ['mysql/1', { 'supervisor_running' => 0, **unhealthy['stopped'] }]],
                           ['GaleraMemberDown mysql/1']],
    'a member that is down for 4 minutes' => [[['mysql/1', { 'healthy' => '0x3 1' }]], []],
    'a lost arbitrator' => [[['arbitrator/0', :gone], [members, { 'peer_voting{peer="arbitrator/0"}' => 0 }]],
                            ['GaleraMemberDown arbitrator/0']],
    'an inconsistent member' => [[diagnosis['Degraded'], ['mysql/1', unhealthy['inconsistent']]],
                                 ['GaleraJoinRefused mysql/1']],
    'an inconsistent member that reports non-Primary' => [
      [['mysql/1', { 'member_diagnosis{code="Inconsistent"}' => 1, **unhealthy['non-primary'] }]],
      ['GaleraJoinRefused mysql/1']
    ],
    'a refused join' => [[['mysql/1', { 'waiting_seconds{reason="operator"}' => 60, **unhealthy['stopped'] }]],
                         ['GaleraJoinRefused mysql/1']],
    'a crash loop' => [[['mysql/1', { 'consecutive_crashes' => 3, **unhealthy['stopped'] }]],
                       ['GaleraMemberCrashLooping mysql/1']],
    'a crash every 10 minutes' => [[['mysql/1', { 'crashes_total' => (1..7).map { |count| "#{count}x9" }.join(' ') }]],
                                   ['GaleraMemberCrashLooping mysql/1']],
    'a missing supervisor' => [[['mysql/1', { 'supervisor_running' => 0 }]], ['GaleraSupervisorDown mysql/1']],
    'a backup of unknown data' => [[warning['PossibleDataLoss']], ['GaleraPossibleDataLoss']],
    'a member that is not scraped' => [[['mysql/1', :gone]], ['GaleraMemberMetricsMissing mysql/1']],
    'an arbitrator that is not scraped' => [[['arbitrator/0', :gone]], ['GaleraMemberMetricsMissing arbitrator/0']],
    'a member that was scaled away' => [
      [['mysql/1', :gone], [members, { 'peer_reachable{peer="mysql/1",port="agent"}' => nil }]], []
    ],
    'a cluster that is not scraped' => [[[healthy.keys, :gone]], ['GaleraClusterMetricsMissing']],
    'a lost proxy' => [[['proxy/1', :gone]], ['GaleraProxyDown proxy/1']],
    'proxies that reach no member' => [[no_servers], ['GaleraNoProxyAvailable']],
    'the loss of all proxies' => [[[proxies, :gone]], ['GaleraNoProxyAvailable']],
    'low disk space' => [[['mysql/0', { 'disk_free_bytes' => 4 * gib }], ['mysql/1', { 'disk_free_inodes' => 500 }],
                          ['mysql/2', { 'ephemeral_disk_free_bytes' => gib / 4 }]],
                         members.map { |member| "GaleraDiskSpaceLow #{member}" }],
    'a connection leak through both proxies' => [
      [['mysql/0', { 'mysql_global_status_threads_connected' => 90 }], [proxies, { 'proxy_connections' => 45 }]],
      ['GaleraTooManyConnections mysql/0']
    ],
    'a connection leak through one proxy' => [[['proxy/0', { 'proxy_connections' => 45 }]],
                                              ['GaleraTooManyConnections proxy/0']],
    'an expiring certificate' => [[[members, { 'certificate_remaining_seconds' => 29 * 86_400 }]],
                                  ['GaleraCertificateExpiring']],
    'an unreachable backup repository' => [
      [[%w[mysql/0 mysql/2], { 'backup_failing' => 1, 'backup_verified' => 0 }], no_archiver], ['GaleraBackupFailing']
    ],
    'an old backup' => [[['mysql/2', { 'backup_verified' => 0 }]], ['GaleraBackupNeeded']],
    'a backup that is verified within an hour' => [[['mysql/2', { 'backup_verified' => '0x54 1' }]], []],
    'stopped binlog archiving' => [[no_archiver], ['GaleraBackupFailing']],
    'a broken recovery window' => [[[members, { 'backup_recovery_window_broken' => 1 }]], ['GaleraBackupNeeded']],
    'a recovery window that a new backup repairs within 10 minutes' => [
      [[members, { 'backup_recovery_window_broken' => '1x9 0' }]], []
    ],
    'a recovery window that has shrunk' => [[[members, { 'backup_recovery_window_start_timestamp_seconds' => 200 }]],
                                            ['GaleraRecoveryWindowShort']],
    'a backup that retention deletes' => [
      [[members, { 'backup_recovery_window_start_timestamp_seconds' => 200, 'backup_keep_for_seconds' => 60 }]], []
    ],
    'a stopped backup job' => [[job_stopped['mysql/0']], ['GaleraBackupFailing']],
    'backup jobs that are all stopped' => [[job_stopped[members]], ['GaleraBackupFailing']],
    'a backup job that is restarted' => [[['mysql/0', { 'backup_job_running' => '0x2 1' }]], []],
    'failing backup jobs that are then stopped' => [[job_stops[%w[mysql/0 mysql/2], { 'backup_failing' => 1 }]],
                                                    ['GaleraBackupFailing']],
    'an unprotected cluster whose backup jobs are then stopped' => [
      [job_stops[members, { 'backup_verified' => 0, 'backup_binlog_archive_behind' => 1,
                            'backup_recovery_window_broken' => 1 }]],
      %w[GaleraBackupFailing GaleraBackupNeeded]
    ],
    'backups on local disks' => [[warning['BackupRepositoryFault']],
                                 ['GaleraClusterAtRisk code=BackupRepositoryFault']],
    'quarantined data' => [[warning['DataQuarantined']], ['GaleraClusterAtRisk code=DataQuarantined']],
    'a lasting warning' => [[warning['UnsafeSetting']], ['GaleraClusterAtRisk code=UnsafeSetting']]
  }

  define_method(:input_series) do |deployment, changes|
    healthy.flat_map do |instance, before|
      own = changes.select { |instances, _| Array(instances).include?(instance) }.map(&:last)
      after = own.include?(:gone) ? {} : before.merge(*own)
      (before.keys | after.keys).map do |series|
        name, labels = series.delete_suffix('}').split('{')
        labels = [%(job="galera",instance="#{deployment}-#{instance}",deployment="#{deployment}"),
                  %(cluster="galera",member="#{instance}"), *labels].join(',')
        later = after[series].nil? ? 'stale' : "#{after[series]}#{'x70' unless after[series].to_s.end_with?('x9')}"
        { 'series' => "#{'mariadb_galera_' unless name.start_with?('mysql_')}#{name}{#{labels}}",
          'values' => "#{before.fetch(series, '_')}x#{before.key?(series) ? 4 : 5} #{later}" }
      end
    end
  end

  # Returns the alert as promtool compares it. Fails if an annotation uses a label that the alert does not have.
  define_method(:expected_alert) do |name, labels, base_url: ''|
    annotations = rules.fetch(name)['annotations'].transform_values do |text|
      text.sub(/\{\{ if \$labels.cluster \}\}(.*)\{\{ else \}\}(.*)\{\{ end \}\}/) { labels['cluster'] ? $1 : $2 }
        .sub('{{ $externalLabels.runbook_base_url }}', base_url)
        .gsub(/\{\{ \$labels.(\w+) \}\}/) { labels.fetch($1) }
    end
    { 'exp_labels' => labels.merge(rules.fetch(name)['labels']), 'exp_annotations' => annotations }
  end

  # `alerts` are pairs of name and labels. They must be firing in minute 70, and no other alert may have fired before.
  def promtool_test(series, alerts, base_url: nil)
    by_name = alerts.group_by(&:first)
    fired = by_name.map { |name, all| { 'labels' => %({alertname="#{name}"}), 'value' => all.size } }
    { 'interval' => '1m', 'input_series' => series, 'external_labels' => { 'runbook_base_url' => base_url }.compact,
      'promql_expr_test' => [{ 'expr' => 'count by (alertname) (last_over_time(ALERTS{alertstate="firing"}[2h]))',
                               'eval_time' => '70m', 'exp_samples' => fired }],
      'alert_rule_test' => by_name.map do |name, all|
        { 'eval_time' => '70m', 'alertname' => name,
          'exp_alerts' => all.map { |alert| expected_alert(*alert, base_url: base_url.to_s) } }
      end }
  end

  define_method(:expect_promtool_to_pass) do |test|
    Tempfile.create(['alerts', '.yml']) do |file|
      File.write(file, { 'rule_files' => [rules_file], 'evaluation_interval' => '1m', 'tests' => [test] }.to_yaml)
      output, status = Open3.capture2e('promtool', 'test', 'rules', file.path)
      expect(status).to be_success, output
    end
  end

  scenarios.each do |scenario, (changes, expected)|
    it "fire #{expected.empty? ? 'nothing' : "only #{expected.join(', ')}"} for #{scenario}", :extended do
      alerts = expected.map(&:split).map do |name, *details|
        extra = details.to_h { |detail| detail.include?('=') ? detail.split('=') : ['member', detail] }
        [name, { 'deployment' => 'b', 'cluster' => 'galera', **extra }]
      end
      expect_promtool_to_pass(promtool_test(input_series('a', []) + input_series('b', changes), alerts))
    end
  end

  it 'fire if no cluster was ever scraped, and prefix the runbook link with the base URL', :extended do
    expect_promtool_to_pass(promtool_test([], [['GaleraClusterMetricsMissing', {}]],
                                          base_url: 'https://git.example.com/release/blob/main/'))
  end

  it 'resolve a backup alert once the restarted backup job reports that the problem is gone', :extended do
    series = { 'backup_job_running' => '1x20 0x4 1x50', 'backup_failing' => '1x20 stale _x4 0x50',
               'backup_recovery_window_broken' => '1x20 stale _x4 0x50' }
    input = series.map do |name, values|
      { 'series' => %(mariadb_galera_#{name}{deployment="a",cluster="galera",member="mysql/0"}), 'values' => values }
    end
    firing = { '25m' => 2, '27m' => 0 }.map do |time, count|
      { 'expr' => 'count(ALERTS{alertstate="firing",deployment="a"}) or vector(0)', 'eval_time' => time,
        'exp_samples' => [{ 'labels' => '{}', 'value' => count }] }
    end
    expect_promtool_to_pass('interval' => '1m', 'input_series' => input, 'promql_expr_test' => firing)
  end

  it 'each have a scenario' do
    expect(scenarios.values.flat_map(&:last).map { |alert| alert.split.first }.uniq).to match_array(rules.keys)
  end

  it 'each link to a section of a runbook' do
    sections = Dir.glob('src/guide/troubleshooting/*.md', base: RELEASE_DIR).flat_map do |page|
      headings = File.read(File.join(RELEASE_DIR, page), encoding: 'UTF-8').scan(/^##+ (.*)/).flatten
      headings.map do |heading|
        "{{ $externalLabels.runbook_base_url }}#{page}##{heading.downcase.gsub(/[^\w -]/, '').tr(' ', '-')}"
      end
    end
    expect(rules.values.map { |rule| rule['annotations']['runbook_url'] } - sections).to eq([])
  end
end
