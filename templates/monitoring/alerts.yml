# Prometheus alert rules for mariadb-galera. For the setup, see src/guide/how-to/monitor/prometheus.md.
#
# A cluster is identified by the labels deployment and cluster, so the rules do not depend on scrape job names.
# An alert for a symptom is suppressed while the rules can name its cause.
# Each runbook_url is a path in the release's repository, prefixed with the external label runbook_base_url if set.
groups:
- name: mariadb-galera
  rules:
  # The alerts use these results, and a group is evaluated in order. Keep all rules in one group.
  #
  # 1 if the agents' verdict is DOWN, otherwise 0. An agent that is cut off says DOWN while the majority serves, so one
  # verdict of HEALTHY or DEGRADED overrules it, unless that agent sees the fault inside a primary component.
  # An agent whose probes hang exports no verdict. If all do, no member passes its health check, which counts as DOWN.
  - record: cluster:mariadb_galera_down:bool
    expr: |
      group by (deployment, cluster) (
        mariadb_galera_diagnosis{code=~"SplitBrain|CommitsMissing|NilStateUuid|WritesStalled|ApplierDeadlock",verdict="DOWN"}
      )
      or 0 * group by (deployment, cluster) (mariadb_galera_diagnosis{verdict=~"HEALTHY|DEGRADED"})
      or group by (deployment, cluster) (mariadb_galera_observed)

  - record: member:mariadb_galera_join_refused:bool
    expr: |
      group by (deployment, cluster, member) (
        mariadb_galera_health{code="inconsistent"}
        or mariadb_galera_member_diagnosis{code="Inconsistent"}
        or (mariadb_galera_waiting_seconds{reason="operator"} and on (deployment, cluster) cluster:mariadb_galera_down:bool == 0)
      )

  - record: member:mariadb_galera_crash_looping:bool
    expr: |
      group by (deployment, cluster, member) (
        mariadb_galera_consecutive_crashes >= 3 or increase(mariadb_galera_crashes_total[1h]) >= 3
      )

  # 1 if a peer reaches the member's agent or sees the arbitrator vote. Exists even if the member exports nothing.
  - record: member:mariadb_galera_seen_by_peers:max
    expr: |
      max by (deployment, cluster, member) (
        label_replace(mariadb_galera_peer_reachable{port="agent"} or mariadb_galera_peer_voting, "member", "$1", "peer", "(.+)")
      )

  # 1 if the proxy accepts clients. A proxy whose metrics have stopped counts as 0 for one day.
  - record: member:mariadb_galera_proxy_available:max
    expr: |
      max by (deployment, cluster, member) (mariadb_galera_proxy_healthy)
      or 0 * group by (deployment, cluster, member) (last_over_time(mariadb_galera_proxy_connections[1d]))

  - record: member:mariadb_galera_connections:ratio
    expr: |
      max by (deployment, cluster, member) (mysql_global_status_threads_connected / mysql_global_variables_max_connections)
      and on (deployment, cluster, member) mariadb_galera_observed

  # One alert covers every cause, so that a change of the diagnosis code during an outage does not reset the timer.
  - alert: GaleraClusterDown
    expr: cluster:mariadb_galera_down:bool == 1 unless on (deployment, cluster) mariadb_galera_diagnosis{code=~"SplitBrain|CommitsMissing"}
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: Cluster {{ $labels.deployment }}/{{ $labels.cluster }} is down
      description: Clients cannot write. Run `galera-ctl status` on any member for the next steps.
      runbook_url: "{{ $externalLabels.runbook_base_url }}src/guide/troubleshooting/on-call.md#run-this-first"

  - alert: GaleraSplitBrain
    expr: group by (deployment, cluster) (mariadb_galera_diagnosis{code="SplitBrain"})
    for: 0m
    labels: {severity: critical}
    annotations:
      summary: Cluster {{ $labels.deployment }}/{{ $labels.cluster }} has a split brain
      description: Two primary components accept writes. Send all clients to one side now.
      runbook_url: "{{ $externalLabels.runbook_base_url }}src/guide/troubleshooting/members-differ.md#splitbrain"

  - alert: GaleraCommitsMissing
    expr: group by (deployment, cluster) (mariadb_galera_diagnosis{code="CommitsMissing"})
    for: 0m
    labels: {severity: critical}
    annotations:
      summary: Cluster {{ $labels.deployment }}/{{ $labels.cluster }} is missing acknowledged commits
      description: Galera continued from a node that was behind. Do not rejoin or recreate any member. Run `galera-ctl status`.
      runbook_url: "{{ $externalLabels.runbook_base_url }}src/guide/troubleshooting/members-differ.md#commitsmissing"

  # The verdict is DEGRADED as long as anything commits, however slowly. A joiner's catch-up ends without an operator.
  - alert: GaleraWritesStalled
    expr: |
      group by (deployment, cluster) (mariadb_galera_diagnosis{code="WritesStalled"})
      unless on (deployment, cluster) (
        ALERTS{alertname="GaleraClusterDown",alertstate="firing"} or mariadb_galera_member_diagnosis{code="Joining"}
      )
    for: 3m
    labels: {severity: critical}
    annotations:
      summary: Writes to cluster {{ $labels.deployment }}/{{ $labels.cluster }} are throttled
      description: Flow control has paused writes at every poll for minutes. `galera-ctl status` names the member that causes it.
      runbook_url: "{{ $externalLabels.runbook_base_url }}src/guide/troubleshooting/writes-hang.md#writesstalled"

  - alert: GaleraNoProxyAvailable
    expr: |
      max by (deployment, cluster) (member:mariadb_galera_proxy_available:max) == 0
      and on (deployment, cluster) cluster:mariadb_galera_down:bool == 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: No proxy of cluster {{ $labels.deployment }}/{{ $labels.cluster }} is available
      description: The database is up, but every proxy is down or hung, is not scraped or does not reach the writer.
      runbook_url: "{{ $externalLabels.runbook_base_url }}src/guide/troubleshooting/clients-cannot-connect.md#a-proxy-is-down"

  - alert: GaleraClusterMetricsMissing
    expr: |
      (
        group by (deployment, cluster) (last_over_time(mariadb_galera_observed[1d]))
        unless on (deployment, cluster) mariadb_galera_observed
      )
      or absent_over_time(mariadb_galera_observed[1d])
    for: 3m
    labels: {severity: critical}
    annotations:
      summary: No metrics from {{ if $labels.cluster }}cluster {{ $labels.deployment }}/{{ $labels.cluster }}{{ else }}any Galera cluster{{ end }}
      description: All members are down, or Prometheus cannot scrape them. Other alerts cannot fire.
      runbook_url: "{{ $externalLabels.runbook_base_url }}src/guide/troubleshooting/warnings.md#metrics-are-missing"

  - alert: GaleraJoinRefused
    expr: member:mariadb_galera_join_refused:bool
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.member }} of {{ $labels.deployment }}/{{ $labels.cluster }} refuses to join"
      description: The member is inconsistent, or may have data that the cluster lacks. Run `galera-ctl rejoin` on it to see the choices.
      runbook_url: "{{ $externalLabels.runbook_base_url }}src/guide/troubleshooting/member-down.md#joinrefused"

  # Other alerts are suppressed only while this one fires. Its raw condition can flap, which would reset their timers.
  - alert: GaleraDiskFailing
    expr: group by (deployment, cluster, member) (mariadb_galera_disk_fault == 1 or mariadb_galera_disk_sync_seconds > 2)
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: A disk is failing on {{ $labels.member }} of {{ $labels.deployment }}/{{ $labels.cluster }}
      description: The disk is full, or a test write fails, hangs or takes over 2 seconds.
      runbook_url: "{{ $externalLabels.runbook_base_url }}src/guide/troubleshooting/disk-full.md#diskfull"

  - alert: GaleraPossibleDataLoss
    expr: group by (deployment, cluster) (mariadb_galera_warning{code="PossibleDataLoss"})
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: Cluster {{ $labels.deployment }}/{{ $labels.cluster }} may be missing data
      description: A backup or a member has data that the rest of the cluster lacks. Do not delete any disk or backup.
      runbook_url: "{{ $externalLabels.runbook_base_url }}src/guide/troubleshooting/members-differ.md#possibledataloss"

  - alert: GaleraMemberRemoved
    expr: group by (deployment, cluster, member, cause) (mariadb_galera_recent_removal)
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.member }} of {{ $labels.deployment }}/{{ $labels.cluster }} left because it blocked writes ({{ $labels.cause }})"
      description: The other members continued without it. It returns when it can apply writes.
      runbook_url: "{{ $externalLabels.runbook_base_url }}src/guide/troubleshooting/writes-hang.md#writesstalled"

  - alert: GaleraMemberDown
    expr: |
      (
        group by (deployment, cluster, member) (mariadb_galera_healthy == 0)
        or (member:mariadb_galera_seen_by_peers:max == 0 unless on (deployment, cluster, member) mariadb_galera_observed)
      )
      and on (deployment, cluster) cluster:mariadb_galera_down:bool == 0
      unless on (deployment, cluster, member) mariadb_galera_member_diagnosis{code=~"Joining|Donor"}
      unless on (deployment, cluster, member) member:mariadb_galera_join_refused:bool
      unless on (deployment, cluster, member) ALERTS{alertname="GaleraDiskFailing",alertstate="firing"}
      unless on (deployment, cluster, member) member:mariadb_galera_crash_looping:bool
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.member }} of {{ $labels.deployment }}/{{ $labels.cluster }} is down"
      description: The cluster still serves clients, but tolerates fewer failures. Run `galera-ctl status` for the reason.
      runbook_url: "{{ $externalLabels.runbook_base_url }}src/guide/troubleshooting/member-down.md#degraded"

  - alert: GaleraMemberCrashLooping
    expr: member:mariadb_galera_crash_looping:bool
    for: 0m
    labels: {severity: warning}
    annotations:
      summary: mariadbd keeps crashing on {{ $labels.member }} of {{ $labels.deployment }}/{{ $labels.cluster }}
      description: mariadbd crashed three times in a row or within an hour. Check mariadb.err.log.
      runbook_url: "{{ $externalLabels.runbook_base_url }}src/guide/troubleshooting/member-down.md#membercrashloop"

  - alert: GaleraMembersDiffer
    expr: |
      group by (deployment, cluster) (
        mariadb_galera_diagnosis{code="MembersDiffer"} or mariadb_galera_warning{code="MembersDiffer"}
      )
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: The members of cluster {{ $labels.deployment }}/{{ $labels.cluster }} differ
      description: The members have different definitions, rows or accounts. Run `galera-ctl status` for the objects and the repair.
      runbook_url: "{{ $externalLabels.runbook_base_url }}src/guide/troubleshooting/members-differ.md#membersdiffer"

  # Catches every unhealthy state that no other alert explains. No other alert ever explains a missing table.
  - alert: GaleraClusterDegraded
    expr: |
      group by (deployment, cluster) (
        mariadb_galera_member_diagnosis{code="TableMissing"}
        or (
          mariadb_galera_diagnosis{code!="MembersDiffer",verdict!="HEALTHY"}
          unless on (deployment, cluster) ALERTS{alertstate="firing",alertname=~"Galera(ClusterDown|WritesStalled|SplitBrain|CommitsMissing|JoinRefused|DiskFailing|MemberDown|MemberCrashLooping|TooManyConnections)"}
        )
      )
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: Cluster {{ $labels.deployment }}/{{ $labels.cluster }} is degraded
      description: No other alert covers the cause, such as a missing or corrupt table, or a long SST. Run `galera-ctl status` for the reason.
      runbook_url: "{{ $externalLabels.runbook_base_url }}src/guide/troubleshooting/member-down.md#degraded"

  - alert: GaleraSupervisorDown
    expr: group by (deployment, cluster, member) (mariadb_galera_supervisor_running == 0 and mariadb_galera_healthy == 1)
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: The supervisor is not running on {{ $labels.member }} of {{ $labels.deployment }}/{{ $labels.cluster }}
      description: mariadbd serves clients, but is not supervised. Run `monit start mariadb` on the member.
      runbook_url: "{{ $externalLabels.runbook_base_url }}src/guide/troubleshooting/member-down.md#supervisornotrunning"

  - alert: GaleraProxyDown
    expr: |
      member:mariadb_galera_proxy_available:max == 0
      and on (deployment, cluster) member:mariadb_galera_proxy_available:max == 1
      and on (deployment, cluster) cluster:mariadb_galera_down:bool == 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.member }} of {{ $labels.deployment }}/{{ $labels.cluster }} is down"
      description: The proxy is down or hung, is not scraped or does not reach the writer. Another proxy is available.
      runbook_url: "{{ $externalLabels.runbook_base_url }}src/guide/troubleshooting/clients-cannot-connect.md#a-proxy-is-down"

  - alert: GaleraMemberMetricsMissing
    expr: |
      member:mariadb_galera_seen_by_peers:max == 1
      unless on (deployment, cluster, member) (mariadb_galera_observed or mariadb_galera_arbitrator_voting)
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: No metrics from {{ $labels.member }} of {{ $labels.deployment }}/{{ $labels.cluster }}
      description: Its peers reach it, but Prometheus does not scrape it. Check the scrape configuration.
      runbook_url: "{{ $externalLabels.runbook_base_url }}src/guide/troubleshooting/warnings.md#metrics-are-missing"

  - alert: GaleraDiskSpaceLow
    expr: |
      group by (deployment, cluster, member) (
        mariadb_galera_disk_free_bytes < clamp(mariadb_galera_disk_size_bytes / 10, 512 * 2^20, 10 * 2^30)
        or mariadb_galera_disk_free_inodes < 10000
        or mariadb_galera_ephemeral_disk_free_bytes < 512 * 2^20
      )
      unless on (deployment, cluster, member) ALERTS{alertname="GaleraDiskFailing",alertstate="firing"}
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: Disk space is low on {{ $labels.member }} of {{ $labels.deployment }}/{{ $labels.cluster }}
      description: The persistent or ephemeral disk is nearly full. A member with a full disk leaves the cluster. If it cannot, writes fail.
      runbook_url: "{{ $externalLabels.runbook_base_url }}src/guide/troubleshooting/disk-full.md#disknearlyfull"

  - alert: GaleraTooManyConnections
    expr: |
      member:mariadb_galera_connections:ratio > 0.8
      or (
        max by (deployment, cluster, member) (mariadb_galera_proxy_connections / mariadb_galera_proxy_max_connections) > 0.9
        unless on (deployment, cluster) member:mariadb_galera_connections:ratio > 0.8
      )
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.member }} of {{ $labels.deployment }}/{{ $labels.cluster }} is near its connection limit"
      description: At the limit, new clients are rejected. Find the client that holds the connections.
      runbook_url: "{{ $externalLabels.runbook_base_url }}src/guide/troubleshooting/clients-cannot-connect.md#toomanyconnections"

  - alert: GaleraSessionBlocking
    expr: group by (deployment, cluster, member) (mariadb_galera_blocking_seconds > 60)
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: A session blocks others on {{ $labels.member }} of {{ $labels.deployment }}/{{ $labels.cluster }}
      description: Sessions have waited for its locks for minutes. Run `galera-ctl workload` to see its client, and how to end it.
      runbook_url: "{{ $externalLabels.runbook_base_url }}src/guide/troubleshooting/warnings.md#blockingsession"

  - alert: GaleraTransactionOld
    expr: group by (deployment, cluster, member) (mariadb_galera_oldest_transaction_seconds > 3 * 3600)
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: A transaction has been open for hours on {{ $labels.member }} of {{ $labels.deployment }}/{{ $labels.cluster }}
      description: InnoDB keeps every old row version meanwhile, which slows queries and fills the disk. Run `galera-ctl workload` to see its client.
      runbook_url: "{{ $externalLabels.runbook_base_url }}src/guide/troubleshooting/warnings.md#an-old-transaction"

  - alert: GaleraDatabasesGrowing
    expr: |
      group by (deployment, cluster) (
        sum by (deployment, cluster, member) (delta(mariadb_galera_database_size_bytes[1d])) * 7
          > on (deployment, cluster, member) mariadb_galera_disk_free_bytes
      )
    for: 1h
    labels: {severity: warning}
    annotations:
      summary: The databases of cluster {{ $labels.deployment }}/{{ $labels.cluster }} fill its disks within a week
      description: That is at the rate of the last day. Run `galera-ctl workload` to see the largest tables.
      runbook_url: "{{ $externalLabels.runbook_base_url }}src/guide/troubleshooting/disk-full.md#disknearlyfull"

  - alert: GaleraCertificateExpiring
    expr: min by (deployment, cluster) (mariadb_galera_certificate_remaining_seconds) < 30 * 86400
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: A certificate of cluster {{ $labels.deployment }}/{{ $labels.cluster }} expires within 30 days
      description: Rotate the certificate that `galera-ctl status` names.
      runbook_url: "{{ $externalLabels.runbook_base_url }}src/guide/troubleshooting/warnings.md#certificateexpiring"

  - alert: GaleraBackupFailing
    expr: |
      group by (deployment, cluster) (mariadb_galera_backup_failing == 1 or mariadb_galera_backup_job_running == 0)
      or (
        min by (deployment, cluster) (mariadb_galera_backup_binlog_archive_behind) == 1
        and on (deployment, cluster) cluster:mariadb_galera_down:bool == 0
      )
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: Backups of cluster {{ $labels.deployment }}/{{ $labels.cluster }} are failing
      description: A backup job is stopped or failing, or binlog archiving is behind. Run `galera-ctl diagnose` for the member and the reason.
      runbook_url: "{{ $externalLabels.runbook_base_url }}src/guide/troubleshooting/backup-fails.md#backupfailing"

  # The job takes a missing backup automatically. It gets 15 minutes for that, and an hour if it must also verify it.
  # Stopped jobs export no status, so the last clause keeps the alert firing until one runs again.
  - alert: GaleraBackupNeeded
    expr: |
      group by (deployment, cluster) (
        mariadb_galera_backup_recovery_window_broken == 1
        or (
          max by (deployment, cluster) (max_over_time(mariadb_galera_backup_verified[45m])) == 0
          and on (deployment, cluster) mariadb_galera_backup_verified offset 45m
          unless on (deployment, cluster) mariadb_galera_backup_failing == 1
        )
        or (
          ALERTS{alertname="GaleraBackupNeeded",alertstate="firing"}
          and on (deployment, cluster) max by (deployment, cluster) (mariadb_galera_backup_job_running) == 0
        )
      )
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: Cluster {{ $labels.deployment }}/{{ $labels.cluster }} needs a new backup
      description: No recent backup is verified, or the recovery window is broken. Take a backup and verify it.
      runbook_url: "{{ $externalLabels.runbook_base_url }}src/guide/troubleshooting/backup-fails.md#backupneeded"

  # With enough space, retention never moves the start into keep_for. A new cluster's window is short too, but its start does not move.
  - alert: GaleraRecoveryWindowShort
    expr: |
      group by (deployment, cluster) (
        time() - mariadb_galera_backup_recovery_window_start_timestamp_seconds < mariadb_galera_backup_keep_for_seconds
        and mariadb_galera_backup_recovery_window_start_timestamp_seconds
          > min_over_time(mariadb_galera_backup_recovery_window_start_timestamp_seconds[15d])
      )
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: The recovery window of cluster {{ $labels.deployment }}/{{ $labels.cluster }} is shorter than keep_for
      description: Earlier points in time can no longer be restored. Run `galera-ctl backup list` to see what remains.
      runbook_url: "{{ $externalLabels.runbook_base_url }}src/guide/troubleshooting/backup-fails.md#the-recovery-window-has-shrunk"

  - alert: GaleraClusterAtRisk
    expr: |
      group by (deployment, cluster, code) (
        last_over_time(mariadb_galera_warning{code=~"BackupRepositoryFault|ClockSkew|DataQuarantined|IstWindowShort|MaintenanceExpired|MemoryLow|NetworkFault|SettingsDiffer|UnexpectedMember|UnsafeSetting|UnsafeTables|WeakTopology"}[15m])
      )
    for: 60m
    labels: {severity: warning}
    annotations:
      summary: Cluster {{ $labels.deployment }}/{{ $labels.cluster }} has the warning {{ $labels.code }}
      description: The cluster works, but is exposed to a known risk. Run `galera-ctl diagnose` for details, and `galera-ctl runbook {{ $labels.code }}` for the remedy.
      runbook_url: "{{ $externalLabels.runbook_base_url }}src/guide/troubleshooting/warnings.md#look-up-a-warning"
