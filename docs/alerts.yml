# Alert rules for Prometheus, on the metrics of galera-agent (docs/interface.md). How to scrape them: job
# galera-agent, path /metrics, basic auth with its user name and password, HTTPS where its tls properties are set.
# Metrics named haproxy_* are those of job proxy: /metrics of its statistics port (docs/proxy.md).
# The code that a rule names is a heading of docs/runbook.md.
groups:
- name: mariadb-galera
  rules:
  - alert: GaleraSplitBrain
    expr: mariadb_galera_diagnosis{code="SplitBrain"} == 1
    for: 0m
    labels: {severity: critical}
    annotations:
      summary: Two primary components take writes in cluster {{ $labels.job }}
      description: Send clients to one side at once; a person chooses it. Runbook, SplitBrain. Never bootstrap.

  - alert: GaleraNoPrimaryComponent
    expr: sum by (job) (mariadb_galera_primary) == 0 or (count by (job) (mariadb_galera_observed) unless on (job) count by (job) (mariadb_galera_primary))
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: No member of cluster {{ $labels.job }} has quorum
      description: Clients are refused. Look with `galera-ctl status` on any VM; it names the one command to run, if any.

  - alert: GaleraNeedsAPerson
    expr: mariadb_galera_waiting_seconds{for="person"} > 60
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }} keeps data that the cluster lacks, and waits for a person"
      description: Its data is safe, and it does not join by itself. `galera-ctl rejoin` there says what is at stake.

  - alert: GaleraNobodyTakesClients
    expr: sum by (job) (mariadb_galera_fit) == 0 or absent(mariadb_galera_fit)
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: No member of the cluster takes clients
      description: The word of each member's health says why (metric mariadb_galera_health).

  - alert: GaleraWritesStalled
    expr: mariadb_galera_diagnosis{code="PrimaryWritesStalled"} == 1
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: The cluster is alive and takes no writes
      description: One member makes all wait (mariadb_galera_flow_control_requested), or a DDL does. Runbook, PrimaryWritesStalled.

  - alert: GaleraNilHistory
    expr: mariadb_galera_diagnosis{code="NilHistory"} == 1
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: The cluster runs on a history in which positions mean nothing
      description: Runbook, NilHistory.

  - alert: GaleraDegraded
    expr: mariadb_galera_diagnosis{code=~"Degraded|DegradedToOne"} == 1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: Members are out of the cluster, as {{ $labels.instance }} sees it ({{ $labels.code }})
      description: The rest serves. `galera-ctl status` says what each member waits for.

  - alert: GaleraMemberNotFit
    expr: mariadb_galera_fit == 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} takes no clients"
      description: Metric mariadb_galera_health has the word, docs/runbook.md what it means.

  - alert: GaleraAgentBlind
    expr: mariadb_galera_observed == 0 or mariadb_galera_observation_age_seconds > 30
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: The agent of {{ $labels.instance }} has no recent observation
      description: Something on the VM hangs, its disk first of all. This says nothing about the database.

  - alert: GaleraCrashLoop
    expr: mariadb_galera_deaths_in_a_row >= 3
    for: 0m
    labels: {severity: warning}
    annotations:
      summary: mariadbd of {{ $labels.instance }} died {{ $value }} times in a row
      description: The end of mariadb.err.log says why. It is started again, each time later.

  - alert: GaleraDiesAgainAndAgain
    expr: increase(mariadb_galera_deaths_total[1h]) >= 3
    for: 0m
    labels: {severity: warning}
    annotations:
      summary: mariadbd of {{ $labels.instance }} died {{ $value }} times within an hour
      description: mariadb.err.log and the kernel's log (OOM) say why. Runbook, DiesAgainAndAgain.

  - alert: GaleraWaitsLong
    expr: mariadb_galera_waiting_seconds{for!="person"} > 900
    for: 0m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} has waited for 15 minutes: {{ $labels.for }}"
      description: A full copy may take as long; otherwise see `galera-ctl status`.

  - alert: GaleraDiskFault
    expr: mariadb_galera_disk_fault == 1 or mariadb_galera_disk_sync_seconds > 2
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: The disk of {{ $labels.instance }} hangs, fails or is very slow
      description: One slow disk can halt all members. If two others are Synced, stop this one.

  - alert: GaleraDiskNearlyFull
    expr: mariadb_galera_disk_free_bytes < 2e9 or mariadb_galera_disk_free_inodes < 10000
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: Little room is left on the disk of {{ $labels.instance }}
      description: A full disk halts the member, and perhaps all others with it.

  - alert: GaleraCertificateEnds
    expr: mariadb_galera_certificate_days < 30
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: A certificate of {{ $labels.instance }} ends in {{ $value }} days
      description: Members, agents and proxies refuse each other after that. `galera-ctl diagnose` names it.

  - alert: GaleraNoProvenBackup
    expr: max by (job) (mariadb_galera_backup_proven) == 0
    for: 60m
    labels: {severity: warning}
    annotations:
      summary: No backup that is young enough was restored for a test
      description: Run `bosh run-errand backup`, then `bosh run-errand verify`.

  - alert: GaleraBackupFailing
    expr: mariadb_galera_backup_failing == 1
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: Backups fail on {{ $labels.instance }}
      description: A backup was not taken or not verified. `galera-ctl status` says why.

  - alert: GaleraLogShippingBehind
    expr: min by (job) (mariadb_galera_backup_logs_behind) == 1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: No member ships binary logs
      description: A restore would lack the newest commits. `galera-ctl status` says why.

  - alert: GaleraMemberUnreachableByPeers
    expr: min by (job, peer) (mariadb_galera_peer_reachable{port="galera"}) == 0 and on (job) mariadb_galera_primary == 1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: A member does not reach {{ $labels.peer }} on the group port
      description: matrix.txt of `galera-ctl report` shows who reaches whom.

  - alert: GaleraOneFailureFromOutage
    expr: max by (job, failure) (mariadb_galera_forecast{failure=~"vm|az"}) > 0 and on (job) mariadb_galera_expected_members > 1
    for: 60m
    labels: {severity: warning}
    annotations:
      summary: The loss of one {{ $labels.failure }} would stop the cluster
      description: The errand forecast tells which, and what would make it better.

  - alert: GaleraCommitsAtRisk
    expr: max by (job) (mariadb_galera_forecast_loses_commits{failure="power"}) == 1
    for: 60m
    labels: {severity: warning}
    annotations:
      summary: A power loss would lose commits
      description: The errand forecast tells why. Runbook, CommitsNotSynced.

  - alert: GaleraShortOfRoom
    expr: max by (job, code) (mariadb_galera_warning{code=~"OutOfMemory|ServerInSwap|EphemeralDiskNearlyFull"}) == 1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: A member is short of memory or disk ({{ $labels.code }})
      description: The errand diagnose names the member. Runbook, {{ $labels.code }}.

  - alert: GaleraHurtsAtNextFailure
    expr: max by (job, code) (mariadb_galera_warning{code=~"IstWindowShort|TablesNotInnoDb|TablesWithoutPrimaryKey|ClocksApart|DiesAgainAndAgain"}) == 1
    for: 60m
    labels: {severity: warning}
    annotations:
      summary: The next failure will be worse than it needs to be ({{ $labels.code }})
      description: The errand diagnose tells more. Runbook, {{ $labels.code }}.

  - alert: GaleraSchemasDiffer
    expr: max by (job) (max_over_time(mariadb_galera_warning{code=~"SchemasDiffer"}[15m])) == 1
    for: 60m
    labels: {severity: warning}
    annotations:
      summary: Members have different tables
      description: A write may get a member voted out. It is expected during a rolling schema change. Runbook, SchemasDiffer.

  - alert: GaleraDataInDoubt
    expr: max by (job, code) (mariadb_galera_warning{code=~"LineagesDiffer|BackupOfUnknownData"}) == 1
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: The cluster serves, but data may be missing ({{ $labels.code }})
      description: Delete no disk and no backup yet. The errand diagnose tells more. Runbook, {{ $labels.code }}.

  - alert: GaleraProxyHasNoMember
    expr: haproxy_backend_status{proxy="mariadb",state="UP"} == 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: Proxy {{ $labels.instance }} finds no member that takes new clients
      description: Run `galera-ctl status` on a member. If all is well there, haproxy.log of the proxy says why its checks fail.

  - alert: GaleraConnectionsNearLimit
    expr: mysql_global_status_threads_connected / mysql_global_variables_max_connections > 0.9 and on (job, instance) mariadb_galera_synced
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: Clients use over 90% of the connections of {{ $labels.instance }}
      description: Find the client that holds them with SHOW PROCESSLIST, or raise max_connections.

  - alert: GaleraNoSupervisor
    expr: mariadb_galera_supervisor_running == 0
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: galera-start does not run on {{ $labels.instance }}
      description: Nobody looks after mariadbd there. `monit summary`, then `monit start mariadb`.

  - alert: GaleraHookFails
    expr: increase(mariadb_galera_hook_failures_total[1h]) > 0
    for: 0m
    labels: {severity: warning}
    annotations:
      summary: A hook failed on {{ $labels.instance }}
      description: galera-agent.log, event hook.failed, says which and why.
