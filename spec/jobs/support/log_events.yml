# The meaning of each log event, by section of src/guide/reference/log-events.md. spec/jobs/log_events_spec.rb takes the
# levels from the source code. If the code chooses the level at run time, the text must say how.
All programs:
  PROGRAM.already_running: The program was started while another copy was running. The new copy exits.
  PROGRAM.failed: The program is exiting because of an error.
  PROGRAM.started: The program has started.
  certificates.reload_failed: The TLS certificates changed on disk, but the new certificates could not be loaded.
  certificates.reloaded: The TLS certificates changed on disk and were reloaded without a restart.
  audit.write_failed: A statement of `galera-ctl sql` could not be written to the audit log. The session continues.
  config.unusable: A job's configuration could not be read while the job was being stopped. The stop continues.
  hook.failed: An operator hook failed or timed out.
  hook.output: An operator hook printed a line of output.
  hook.succeeded: An operator hook succeeded.
  journal.failed: An event could not be written to the journal, or the agent could not save `last-known-good.json`.
  server.query_failed: "`galera-ctl upgrade-check` could not query `mariadbd`."

"Supervisor: start and join":
  data.changed: The data directory changed while `mariadbd` was stopped. The supervisor runs position recovery again.
  data.fsync_failed: The files received in an SST could not be flushed to disk.
  data.fsynced: The files received in an SST were flushed to disk.
  datadir.initialized: The supervisor created an empty data directory.
  donor.chosen: The supervisor restricted the choice of donor to the listed members. Members are excluded as donors if they are blocked, are missing tables or run a newer MariaDB version.
  donor.incomplete: Some tables are missing on every member that could act as a donor.
  donor.preferred: The supervisor asked Galera to prefer the listed members as donors.
  error_log.mark_failed: The supervisor could not mark the start of `mariadbd` in the error log, and cannot use that start as evidence.
  error_log.fsync_failed: MariaDB's error log could not be flushed to disk.
  mariadbd.adopted: The supervisor took over a `mariadbd` that was already running.
  mariadbd.started: The supervisor started `mariadbd`.
  position.found: The supervisor finished checking the Galera position of the member's data.
  position.regressed: The position on disk is lower than a position that this member reached earlier. The disk has lost transactions.
  position_recovery.shutdown_hung: Position recovery had reported the position, and was killed because it did not exit.
  position_recovery.killed: Position recovery was killed by another process. The supervisor retries.
  post_sync.failed: The member became Synced, but a follow-up task, such as creating the seeded users, failed.
  seeded: The supervisor applied changes to the seeded databases and users.
  rollback.interrupted: The rollback did not finish before the start, and continues in the running server.
  rollback.started: The member rolls back a large uncommitted transaction before it joins.
  sql.open: "`mariadbd` has started to accept SQL connections."
  sst.aborted: This member aborted an SST that it was sending, because the transfer had stalled.
  sst.cleanup_failed: The PID files of an earlier SST could not be removed.
  sst.orphaned: The supervisor killed SST processes left over from a previous run of `mariadbd`.
  start.decided: The supervisor decided whether to join, bootstrap or wait. The level is ERROR if an operator must act. The level is WARN if the supervisor cannot prove that a bootstrap is safe, if all donors are blocked, or if a restart is delayed. Otherwise, the level is INFO.
  start.sizing_failed: The sizes that follow the VM's memory could not be updated, so the server keeps the previous ones.
  start.open_files_limited: The limit on open files is lower than requested.
  state.rebuilt: The member state file was unreadable and has been rebuilt.
  state.save_failed: The member state file could not be written.
  step.failed: The supervisor could not complete an action on this member, for example because a disk is full. If `mariadbd` is running, it is not stopped.
  synced: The member is Synced in a primary component.
  upgrade.corrupt_tables_dropped: The supervisor dropped corrupt system tables so that `mariadb-upgrade` can recreate them.
  upgrade.done: "`mariadb-upgrade` finished."
  upgrade.failed: The upgrade of the system tables failed.
  upgrade.info_copy_failed: The version of the system tables could not be copied, so `mariadb-upgrade` may run needlessly after an SST.
  upgrade.log_settings_restore_failed: The query log settings could not be restored after `mariadb-upgrade`.
  upgrade.orphan_killed: The supervisor killed a `mariadb-upgrade` process left over from a previous run.
  upgrade.yielded: The supervisor stopped `mariadb-upgrade` because it blocked another session, and will run it again.
  view.changed: The member's Galera state or the membership of its component changed.
  view.reset: The seqno in `mysql.wsrep_cluster` was ahead of the data. The supervisor reset that seqno so that `mariadbd` can start.
  view.reset_failed: The seqno in `mysql.wsrep_cluster` could not be reset.

"Supervisor: recovery":
  auto_bootstrap.failed: An automatic bootstrap failed or was refused.
  auto_bootstrap.started: This member started to coordinate an automatic bootstrap.
  auto_bootstrap.succeeded: An automatic bootstrap finished.
  bootstrap.manual: The supervisor detected a bootstrap that this release did not perform.
  coordinator.member_status: During an automatic bootstrap, the coordinator logs this event to show the status of each member.
  coordinator.step: The coordinator reported the progress of an automatic bootstrap.
  epoch_history.replaced: This member was started manually, and adopted the epoch history of the members that it joined.
  fence.expired: A fence expired before its coordinator released it.
  fence.granted: This member was fenced for an operation such as a bootstrap.
  fence.released: The coordinator released the fence on this member.
  fence.unreadable: The file that stores the member's fence could not be read.
  incident.save_failed: An incident report could not be saved before a recovery. The recovery continues.
  maintenance.override: An operator allowed this member to start during maintenance mode.
  operation.start: The coordinator told this fenced member to start.
  quorum.lost: The member has no quorum and rejects queries. The log entry lists the peers that are unreachable or stopped.
  recovery.waiting: The member has no quorum and is waiting. The log entry gives the reason. The level is ERROR if an operator must act, WARN if the supervisor cannot prove that a bootstrap is safe, and INFO otherwise.
  request.canceled: A request to the supervisor timed out before it could be handled.
  request.failed: A request to the supervisor failed.

"Supervisor: data and disk space":
  binlog.kept: The binlogs exceed `binlog.max_disk_percent`, but are kept because they are not archived yet.
  binlog.purge_failed: Old binlogs could not be deleted.
  binlog.purged: The oldest binlogs were deleted to stay within `binlog.max_disk_percent` or `binlog.expire_days`, or because the disk was about to fill.
  binlog.purged_unarchived: Unarchived binlogs were deleted because the disk was about to fill. You cannot restore to a point in time between the deleted binlogs and the next full backup.
  binlog.reader_disconnected: A replica was disconnected, because it was behind while a reader kept a binlog from being deleted.
  data.abandoned: An operator told this member to abandon its data and rejoin.
  data.delete_failed: An abandoned data directory could not be deleted.
  data.quarantine_failed: The data directory could not be quarantined, so the member does not join.
  data.quarantine_planned: The data directory will be quarantined, because an SST could overwrite data that the cluster lacks.
  data.quarantined: The data directory was renamed and kept.
  data.restored: The data directory was replaced with a restored backup.
  disk_reserve.allocated: The supervisor reserved space on the persistent disk.
  disk_reserve.failed: The reserve could not be allocated or released.
  disk_reserve.released: The persistent disk is full, so the supervisor freed its reserve.
  gra_log_cleanup.failed: Old `GRA_*.log` files could not be deleted.

"Supervisor: stop":
  leave: The member has started to leave the cluster.
  leave.clients_disconnected: Some clients were still connected when the drain ended.
  leave.isolate_failed: The member could not isolate itself before it stopped.
  leave.isolated: The member isolated itself from the cluster before stopping. The isolation prevents joiners with incomplete data from being left as the primary component.
  leave.marker_write_failed: The supervisor could not update the file that records whether the member is isolated.
  leave.notify_failed: This member could not notify a peer that it has left the cluster. This event is expected if the peer is stopped.
  leave.retried: An attempt to isolate the member failed. The supervisor retries.
  leave.transfer_aborted: The supervisor aborted an incoming state transfer so that the member could stop.
  eviction.requested: A peer evicted this member's crashed server, so that writes resume without waiting for Galera's suspect timeout.
  eviction.skipped: The crashed server could not be evicted safely. Galera removes it after the suspect timeout.
  mariadbd.crashed: "`mariadbd` exited unexpectedly."
  mariadbd.killed: The supervisor killed `mariadbd` because the shutdown timed out or stalled.
  mariadbd.left_running: The supervisor left `mariadbd` running instead of stopping it, because maintenance mode is on.
  mariadbd.stopped: "`mariadbd` has stopped."
  mariadbd.stopping: The supervisor signaled `mariadbd` to stop.
  signal.send_failed: A signal could not be sent to `mariadbd`.

Agent:
  data_check.failed: A scheduled data check or a recheck could not run. The agent retries later.
  data_check.finished: A scheduled data check or a recheck has finished. The fields count tables.
  data_check.persist_failed: The time of the last full data check could not be written to disk. After a restart, the agent may repeat or skip one scheduled check.
  data_check.scheduled: The agent started or resumed the data check that `data_check.schedule` requires.
  agent.accept_failed: The HTTP server could not accept a connection.
  agent.listening: The agent's HTTP server is ready.
  diagnosis.changed: The cluster diagnosis changed, and a second poll confirmed the change. The level is INFO if the cluster is healthy or new, WARN if it is degraded or recovering, and ERROR otherwise.
  draining.changed: This member started or stopped keeping the writer role away from itself.
  eviction.applied: This member evicted a peer's crashed server from the cluster.
  eviction.clear_failed: Galera's evict list could not be cleared, which can stall the next join. The agent retries every second.
  eviction.cleared: The agent cleared Galera's evict list after an eviction.
  eviction.prepared: A peer's supervisor reported that its server has crashed.
  health.changed: The member's health check result changed. The level is ERROR for faults such as lost quorum, inconsistent data or stalled writes. The level is WARN if `mariadbd` is running but unusable for another reason, and INFO for a normal start or stop.
  hook.spawn_failed: The `on-diagnosis` hooks could not be started.
  lost_data.check_failed: The agent could not compare the cluster's data with the backup storage. It tries again.
  lost_data.found: The backup storage has transactions that the cluster lacks, as after all disks were reverted to snapshots.
  maintenance.expired: Maintenance mode is still on, although its planned end time has passed.
  maintenance.file_quarantined: An unreadable maintenance file was quarantined and replaced.
  maintenance.off: Maintenance mode was turned off.
  maintenance.on: Maintenance mode was turned on. Automatic recovery is paused.
  maintenance.save_failed: The maintenance file could not be written.
  definitions.comparison_skipped: The agent could not compare the definitions of the members, for example because its member is not Synced. It retries every 5 seconds.
  schema.read_failed: The agent could not read the table definitions, which are needed to find unsupported tables.
  events.reconcile_failed: The agent could not check or change which scheduled events are enabled on this member. It retries every second.
  events.unrecorded: No member runs the scheduled event, and none knows whether it should run. Enable or disable it with `ALTER EVENT`.
  sessions.killed: The agent killed a user's sessions, because a deploy locked or dropped one of its accounts.
  settings.applied: The agent gave a variable the value of an override, or the manifest's value again.
  settings.apply_failed: This member could not apply an override.
  access.expired: The agent dropped a temporary account at the end of its lifetime.
  access.drop_failed: An expired temporary account could not be dropped. The agent retries.
  sessions.kill_failed: The agent could not end the sessions of a locked or dropped account. It retries every 2 seconds.
  stall.ended: A removed member can apply writes again, and reconnects.
  stall.removed: This member left the cluster because it blocked writes.
  stall.server_killed: The agent killed a blocked `mariadbd` that could not be cut off, that stayed blocked afterwards, or whose temporary tables had filled the disk.
  stall.sessions_ended: A lock keeps this standby from applying writes, so the agent ends the application sessions.
  stall.step_failed: The agent could not measure, unblock or reconnect the server.
  watchdog.killed: The agent or `galera-proxy` had hung, and was killed. monit restarts it, and `mariadbd` or HAProxy keeps running. If this repeats, check the VM's CPU and swap.
  writer.resumed: The writer accepts application writes again.
  writer.suspended: The writer refuses application writes, because a member with a full disk cannot leave.
  writer.closed: This member is no longer the writer.
  writer.killed: "`mariadbd` was killed, because it had lost quorum and was not read-only after 10 seconds: its agent is down, or a rollback blocks `read_only`. This event is in `mariadb.err.log`."
  writer.unreplicated: "`mariadbd` was killed, because a commit on it was not replicated. The member counts as differing until a complete data check."
  writer.opened: This member became the writer.
  writer.step_failed: The agent could not read, claim or hand over the writer role, and tries again. A single event is normal during a failover.

Proxy:
  proxy.adopted: The proxy took over an HAProxy that was already running.
  proxy.clients_unreported: The proxy could not tell a member who its clients are, so `galera-ctl workload` shows the proxy's address.
  proxy.full: A port reached its connection limit. New clients are rejected.
  proxy.full_cleared: A port is below its connection limit again.
  proxy.haproxy_exited: HAProxy exited unexpectedly. monit restarts the proxy.
  proxy.haproxy_hung: HAProxy had stopped answering, and was killed, which released the locks of its clients. monit restarts the proxy. If this repeats, check the VM's CPU and swap.
  proxy.killed: HAProxy did not stop in time and was killed.
  proxy.no_writer: The proxy reaches no writer. It rejects clients and fails its health check.
  proxy.poll_failed: HAProxy's admin socket did not respond. This event is expected for a short time while HAProxy starts or reloads.
  proxy.stopping: The proxy is stopping HAProxy.
  proxy.writer: The proxy now sends its clients to this member.

Arbitrator:
  arbitrator.api_failed: The arbitrator's HTTP server stopped. The arbitrator keeps voting.
  arbitrator.decided: The arbitrator decided whether to join the cluster, stay in it or leave it.
  arbitrator.step_failed: The arbitrator could not start or stop `garbd`. It will try again.
  garbd.adopted: The arbitrator took over a `garbd` that was already running.
  garbd.exited: "`garbd` exited unexpectedly."
  garbd.killed: The arbitrator killed `garbd` instead of stopping it gracefully.
  garbd.started: The arbitrator started `garbd`.
  garbd.stopping: The arbitrator is stopping `garbd`.

Backup:
  backup.authentication_failed: Files in the backup repository have no valid signature, and are ignored.
  backup.binlog_unreadable: A local binlog could not be read.
  backup.done: A scheduled backup or verification succeeded.
  backup.due: A scheduled backup or verification is starting.
  backup.failed: A scheduled backup or verification failed.
  backup.leftovers_removed: The backup job tried to remove the temporary files of an interrupted task.
  backup.list_failed: The backups in the repository could not be listed.
  backup.spawn_failed: A scheduled backup or verification could not be started.
  backup.status_write_failed: The backup job could not write the status file that the agent reads.
  backup.window_broken: Recent commits cannot be recovered, because a binlog segment is missing, unreadable or cannot be replayed. A new backup usually follows.
  backup.window_starts_after_gap: The binlogs of older backups do not lead to the start of the recovery window, so some earlier times cannot be restored.
  binlog_archive.active: This member is now archiving the cluster's binlogs.
  binlog_archive.failed: This member failed to archive binlogs.
  binlog_archive.paused: This member cannot archive binlogs at the moment. Archiving usually resumes after the next full backup.
  binlog_archive.standby: This member is not archiving binlogs. Either another member is archiving them, or this member is not ready.
  chown.failed: The backup job could not set up a backup directory while running as root. This event is expected on some network file systems.
  sandbox.setup_failed: The backup job could not create the directory in which it verifies backups. Verification fails until the cause is fixed and the job is restarted.
  scratch.orphaned: The backup job killed a temporary `mariadbd` process left over from an earlier task.
