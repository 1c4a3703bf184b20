# Prometheus alert rules for the metrics of galera-agent (docs/interface.md). Scrape /metrics of job galera-agent
# with basic authentication (its username and password), and over HTTPS if its tls properties are set.
# The haproxy_* metrics come from /metrics on the statistics port of job proxy (docs/proxy.md).
# docs/runbook.md explains every code that these rules mention.
groups:
- name: mariadb-galera
  rules:
  - alert: GaleraSplitBrain
    expr: mariadb_galera_diagnosis{code="SplitBrain"} == 1
    for: 0m
    labels: {severity: critical}
    annotations:
      summary: Cluster {{ $labels.job }} has two primary components that accept writes
      description: Choose one side and send all clients to it immediately. Do not bootstrap. See SplitBrain in the runbook.

  - alert: GaleraNoPrimaryComponent
    expr: sum by (job) (mariadb_galera_primary) == 0 or (count by (job) (mariadb_galera_observed) unless on (job) count by (job) (mariadb_galera_primary))
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: No member of cluster {{ $labels.job }} has quorum
      description: The cluster rejects clients. Run `galera-ctl status` on any member for the next step.

  - alert: GaleraNeedsOperator
    expr: mariadb_galera_waiting_seconds{reason="operator"} > 60
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }} refuses to join and needs an operator"
      description: The member may have data that the cluster lacks, and keeps it. Run `galera-ctl rejoin` on it to see the options.

  - alert: GaleraNoHealthyMember
    expr: sum by (job) (mariadb_galera_healthy) == 0 or absent(mariadb_galera_healthy)
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: No member of the cluster accepts clients
      description: The code label of mariadb_galera_health gives the reason for each member.

  - alert: GaleraWritesStalled
    expr: mariadb_galera_diagnosis{code="PrimaryWritesStalled"} == 1
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: The cluster has quorum, but writes are stalled
      description: The cause is flow control (mariadb_galera_flow_control_requested) or a DDL statement. See PrimaryWritesStalled in the runbook.

  - alert: GaleraNilStateUuid
    expr: mariadb_galera_diagnosis{code="NilStateUuid"} == 1
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: The cluster runs with the nil state UUID, so positions cannot be compared
      description: See NilStateUuid in the runbook.

  - alert: GaleraDegraded
    expr: mariadb_galera_diagnosis{code=~"Degraded|DegradedToOne"} == 1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} reports missing or unhealthy members ({{ $labels.code }})"
      description: The other members are serving clients. Run `galera-ctl status` to see what each member is waiting for.

  - alert: GaleraMemberUnhealthy
    expr: mariadb_galera_healthy == 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} does not accept clients"
      description: Look up the code label of mariadb_galera_health in the runbook.

  - alert: GaleraObservationStale
    expr: mariadb_galera_observed == 0 or mariadb_galera_observation_age_seconds > 30
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: The agent on {{ $labels.instance }} has no recent observation of its member
      description: Something on the VM is hanging; check the disk first. The database may still be healthy.

  - alert: GaleraCrashLoop
    expr: mariadb_galera_consecutive_crashes >= 3
    for: 0m
    labels: {severity: warning}
    annotations:
      summary: mariadbd on {{ $labels.instance }} crashed {{ $value }} times in a row
      description: Check the end of mariadb.err.log. The supervisor restarts mariadbd with increasing delays.

  - alert: GaleraRepeatedCrashes
    expr: increase(mariadb_galera_crashes_total[1h]) >= 3
    for: 0m
    labels: {severity: warning}
    annotations:
      summary: mariadbd on {{ $labels.instance }} crashed {{ $value }} times within an hour
      description: Check mariadb.err.log, and the kernel log for OOM kills. See RepeatedCrashes in the runbook.

  - alert: GaleraWaitingTooLong
    expr: mariadb_galera_waiting_seconds{reason!="operator"} > 900
    for: 0m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} has been waiting for 15 minutes ({{ $labels.reason }})"
      description: An SST can take this long. Otherwise, run `galera-ctl status`.

  - alert: GaleraDiskFault
    expr: mariadb_galera_disk_fault == 1 or mariadb_galera_disk_sync_seconds > 2
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: The disk of {{ $labels.instance }} is hanging, failing or very slow
      description: One slow disk can stall the whole cluster. If two other members are Synced, stop this one.

  - alert: GaleraDiskNearlyFull
    expr: mariadb_galera_disk_free_bytes < 2e9 or mariadb_galera_disk_free_inodes < 10000
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: The disk of {{ $labels.instance }} is nearly full
      description: A full disk stalls the member, and can stall the whole cluster.

  - alert: GaleraCertificateExpiring
    expr: mariadb_galera_certificate_days < 30
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: A certificate on {{ $labels.instance }} expires in {{ $value }} days
      description: After it expires, members, agents and proxies reject each other. `galera-ctl diagnose` names the certificate.

  - alert: GaleraNoVerifiedBackup
    expr: max by (job) (mariadb_galera_backup_verified) == 0
    for: 60m
    labels: {severity: warning}
    annotations:
      summary: There is no recent verified backup
      description: Run `bosh run-errand backup --instance mysql/N`, then `bosh run-errand verify --instance mysql/N`, where N is the index of a running member.

  - alert: GaleraBackupFailing
    expr: mariadb_galera_backup_failing == 1
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: Backups are failing on {{ $labels.instance }}
      description: A backup or its verification failed. Run `galera-ctl status` for the reason.

  - alert: GaleraBinlogArchivingBehind
    expr: min by (job) (mariadb_galera_backup_binlog_archive_behind) == 1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: Binlog archiving is behind on all members
      description: A restore would lack the newest commits. Run `galera-ctl status` for the reason.

  - alert: GaleraMemberUnreachableByPeers
    expr: min by (job, peer) (mariadb_galera_peer_reachable{port="galera"}) == 0 and on (job) mariadb_galera_primary == 1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: A member cannot reach {{ $labels.peer }} on the Galera port
      description: Run `galera-ctl report`; its matrix.txt shows the connectivity between members.

  - alert: GaleraOneFailureFromOutage
    expr: max by (job, failure) (mariadb_galera_forecast{failure=~"vm|az"}) > 0 and on (job) mariadb_galera_expected_members > 1
    for: 60m
    labels: {severity: warning}
    annotations:
      summary: The loss of one {{ $labels.failure }} would stop the cluster
      description: Run the forecast errand for details and recommendations.

  - alert: GaleraCommitsAtRisk
    expr: max by (job) (mariadb_galera_forecast_loses_commits{failure="power"}) == 1
    for: 60m
    labels: {severity: warning}
    annotations:
      summary: A power loss could lose commits
      description: Run the forecast errand for details. See CommitsNotSynced in the runbook.

  - alert: GaleraLowMemoryOrDisk
    expr: max by (job, code) (mariadb_galera_warning{code=~"OutOfMemory|ServerInSwap|DiskNearlyFull|EphemeralDiskNearlyFull"}) == 1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: A member is low on memory or disk space ({{ $labels.code }})
      description: Run the diagnose errand to find the member. See {{ $labels.code }} in the runbook.

  - alert: GaleraResilienceReduced
    expr: max by (job, code) (mariadb_galera_warning{code=~"IstWindowShort|TablesNotInnoDb|TablesWithoutPrimaryKey|ClockSkew|RepeatedCrashes"}) == 1
    for: 60m
    labels: {severity: warning}
    annotations:
      summary: A known risk would make the next failure worse ({{ $labels.code }})
      description: Run the diagnose errand for details. See {{ $labels.code }} in the runbook.

  - alert: GaleraSchemaMismatch
    expr: max by (job) (max_over_time(mariadb_galera_warning{code=~"SchemaMismatch"}[15m])) == 1
    for: 60m
    labels: {severity: warning}
    annotations:
      summary: Members have different schemas
      description: A write can make a member inconsistent. This alert is expected during a rolling schema change. See SchemaMismatch in the runbook.

  - alert: GaleraPossibleDataLoss
    expr: max by (job, code) (mariadb_galera_warning{code=~"EpochHistoryMismatch|BackupOfUnknownData"}) == 1
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: The cluster is serving clients, but data may be missing ({{ $labels.code }})
      description: Do not delete any disk or backup yet. Run the diagnose errand for details. See {{ $labels.code }} in the runbook.

  - alert: GaleraProxyHasNoMember
    expr: haproxy_backend_status{proxy="mariadb",state="UP"} == 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: Proxy {{ $labels.instance }} has no member that accepts new clients
      description: Run `galera-ctl status` on a member. If the cluster is healthy, check the proxy's haproxy.log for failed health checks.

  - alert: GaleraConnectionsNearLimit
    expr: mysql_global_status_threads_connected / mysql_global_variables_max_connections > 0.9 and on (job, instance) mariadb_galera_synced
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} is using over 90% of max_connections"
      description: Find the client that holds the connections with SHOW PROCESSLIST, or raise max_connections.

  - alert: GaleraSupervisorNotRunning
    expr: mariadb_galera_supervisor_running == 0
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: galera-start is not running on {{ $labels.instance }}
      description: mariadbd is unsupervised. Check `monit summary`, then run `monit start mariadb`.

  - alert: GaleraHookFailed
    expr: increase(mariadb_galera_hook_failures_total[1h]) > 0
    for: 0m
    labels: {severity: warning}
    annotations:
      summary: An operator hook failed on {{ $labels.instance }}
      description: The hook.failed event in galera-agent.log names the hook and the reason.
