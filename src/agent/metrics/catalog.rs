//! The name, type, labels and HELP text of every metric that the agent or the arbitrator exports.
//!
//! A HELP text must make sense alone, because Prometheus and Grafana show one at a time. It is written without
//! escaping, so it must not contain a backslash or a line break.

use super::text_format::Metric;

/// Defines a constant for each metric, and a list of them for the reference page.
macro_rules! metrics {
    ($(#[$doc:meta])* $list:ident: $($id:ident = $kind:ident $name:literal [$($label:ident),*] $help:literal;)+) => {
        $(
            #[doc = $help]
            pub const $id: Metric =
                Metric { name: $name, kind: stringify!($kind), labels: &[$(stringify!($label)),*], help: $help };
        )+
        $(#[$doc])*
        pub const $list: &[Metric] = &[$($id),+];
    };
}

metrics! {
    /// State of a member and its processes.
    MEMBER_METRICS:
    OBSERVED = gauge "mariadb_galera_observed" []
        "1 if the agent has checked its member recently, or 0 if the check is hanging on the VM.";
    INFO = gauge "mariadb_galera_info" [version]
        "The version label contains the agent's release version. The value is always 1.";
    OBSERVATION_AGE_SECONDS = gauge "mariadb_galera_observation_age_seconds" []
        "Number of seconds since the agent last checked the state of this member.";
    HEALTHY = gauge "mariadb_galera_healthy" []
        "1 if this member passes the health check and may receive clients, otherwise 0.";
    HEALTH = gauge "mariadb_galera_health" [code]
        "The code label contains the result of this member's health check. The value is always 1.";
    WRITER = gauge "mariadb_galera_writer" []
        "1 if this member is the writer, otherwise 0. Always 0 in a deployment without proxies.";
    HAS_WRITER = gauge "mariadb_galera_has_writer" []
        "1 if the cluster had a writer when this agent last polled the members, otherwise 0. Absent without proxies.";
    DIFFERENCES = gauge "mariadb_galera_differences" [kind]
        "Number of differences between the members that this agent knows of. The kind is definition or rows.";
    MEMBER_DIFFERS = gauge "mariadb_galera_member_differs" []
        "1 if this member has other rows than the majority, other definitions than the reference, or lacks the administrator account, otherwise 0.";
    DATA_CHECK_TIMESTAMP_SECONDS = gauge "mariadb_galera_data_check_timestamp_seconds" []
        "Unix time at which the last data check finished. Absent if this member knows of no data check.";
    DATA_CHECK_RESULT = gauge "mariadb_galera_data_check_result" [result]
        "The result label of the last data check is identical, different, incomplete or never. The value is always 1.";
    MAINTENANCE = gauge "mariadb_galera_maintenance" []
        "1 if maintenance mode is on for this member or the whole cluster, otherwise 0.";
    MARIADBD_RUNNING = gauge "mariadb_galera_mariadbd_running" []
        "1 if mariadbd is running, otherwise 0. The value is 0 while mariadbd runs with --wsrep-recover.";
    SQL_OPEN = gauge "mariadb_galera_sql_open" []
        "1 if the agent's last attempt to open an SQL connection to mariadbd succeeded, otherwise 0.";
    SQL_SECONDS = gauge "mariadb_galera_sql_seconds" []
        "Duration of the agent's last attempt to open an SQL connection to mariadbd, in seconds.";
    CONSECUTIVE_CRASHES = gauge "mariadb_galera_consecutive_crashes" []
        "Number of mariadbd crashes since this member was last Synced or deliberately stopped.";
    CRASHES_TOTAL = counter "mariadb_galera_crashes_total" []
        "Number of mariadbd crashes since the agent started.";
    SUPERVISOR_RUNNING = gauge "mariadb_galera_supervisor_running" []
        "1 if the supervisor (galera-start) is running and responsive, otherwise 0.";
    PHASE = gauge "mariadb_galera_phase" [phase]
        "The phase label contains the supervisor's current phase. The value is always 1.";
    PHASE_SECONDS = gauge "mariadb_galera_phase_seconds" []
        "Number of seconds that the supervisor has spent in its current phase.";
    WAITING_SECONDS = gauge "mariadb_galera_waiting_seconds" [reason]
        "Number of seconds that the supervisor has been waiting. The metric is omitted while this member serves \
         clients. The reason label is one of data_directory, position, members, fence, operator, startup or \
         shutdown.";
    FENCED = gauge "mariadb_galera_fenced" []
        "1 if an operation such as a bootstrap or a rolling restart has fenced this member, otherwise 0.";
    LAST_LEAVE_SECONDS = gauge "mariadb_galera_last_leave_seconds" []
        "Duration of this member's last BOSH drain or other graceful stop, in seconds.";
    PROCESS_RESIDENT_MEMORY_BYTES = gauge "process_resident_memory_bytes" []
        "Resident memory of the agent process, in bytes.";
    PROCESS_CPU_SECONDS_TOTAL = counter "process_cpu_seconds_total" []
        "User and system CPU time of the agent process, in seconds.";
}

metrics! {
    /// Galera state of a member.
    REPLICATION_METRICS:
    PRIMARY = gauge "mariadb_galera_primary" []
        "1 if this member is in a primary component (it has quorum), otherwise 0.";
    SYNCED = gauge "mariadb_galera_synced" []
        "1 if this member is Synced and ready in a primary component, otherwise 0.";
    LOCAL_STATE = gauge "mariadb_galera_local_state" []
        "Galera state of this member (wsrep_local_state): 1 = Joining, 2 = Donor/Desynced, 3 = Joined, 4 = Synced.";
    CLUSTER_SIZE = gauge "mariadb_galera_cluster_size" []
        "Number of nodes in this member's Galera component, including arbitrators.";
    VIEW_NUMBER = gauge "mariadb_galera_view_number" []
        "ID of the current Galera view (wsrep_cluster_conf_id). The ID increases whenever the cluster membership \
         changes.";
    RECEIVE_QUEUE = gauge "mariadb_galera_receive_queue" []
        "Number of write sets that this member has received, and that no applier has taken yet.";
    FLOW_CONTROL_ACTIVE = gauge "mariadb_galera_flow_control_active" []
        "1 if flow control is pausing replication, otherwise 0.";
    FLOW_CONTROL_REQUESTED = gauge "mariadb_galera_flow_control_requested" []
        "1 if this member is asking the cluster to pause replication, otherwise 0.";
    REPLICATION_LATENCY_SECONDS = gauge "mariadb_galera_replication_latency_seconds" []
        "Mean time until all nodes had received a message from this member, within the last minute, in seconds.";
    DESYNC_REQUESTS = gauge "mariadb_galera_desync_requests" []
        "Number of operations that are keeping this member desynced (wsrep_desync_count).";
    SEQNO = gauge "mariadb_galera_seqno" []
        "Seqno of the last transaction committed on this member.";
    POSITION_KNOWN = gauge "mariadb_galera_position_known" []
        "1 if this member's Galera position is known or the member has no data, otherwise 0.";
    RECENT_REMOVAL = gauge "mariadb_galera_recent_removal" [cause]
        "Exported while the member has left the cluster because it blocked writes, and for ten minutes afterwards. The \
         value is always 1.";
    POSITION_AGE_SECONDS = gauge "mariadb_galera_position_age_seconds" []
        "Seconds since the agent last saw this member's Galera position change.";
    EXPECTED_MEMBERS = gauge "mariadb_galera_expected_members" []
        "Number of members in the BOSH deployment, not counting arbitrators.";
    BOOTSTRAPS_TOTAL = counter "mariadb_galera_bootstraps_total" [proof]
        "Number of cluster bootstraps recorded in this member's epoch history. The proof label shows why the \
         bootstrap was considered safe. For a manual bootstrap, the label is set to none.";
    PEER_REACHABLE = gauge "mariadb_galera_peer_reachable" [peer, port]
        "1 if this member can open a TCP connection to the peer, otherwise 0. The port label is either agent or \
         galera.";
    PEER_VOTING = gauge "mariadb_galera_peer_voting" [peer]
        "1 if this member can reach the arbitrator and the arbitrator is voting, otherwise 0. The peer label \
         identifies the arbitrator.";
}

metrics! {
    /// The work inside a member's server.
    WORKLOAD_METRICS:
    LOCK_WAITS = gauge "mariadb_galera_lock_waits" []
        "Number of sessions that wait for a lock on a row or a table.";
    BLOCKING_SECONDS = gauge "mariadb_galera_blocking_seconds" []
        "Longest time for which one session has kept others waiting for its locks, in seconds. 0 if none waits.";
    OLDEST_TRANSACTION_SECONDS = gauge "mariadb_galera_oldest_transaction_seconds" []
        "Age of the oldest open InnoDB transaction, in seconds. 0 if there is none.";
    DATABASE_SIZE_BYTES = gauge "mariadb_galera_database_size_bytes" [database]
        "Size of the table files of each of the 100 largest databases, in bytes. Measured once a minute.";
}

metrics! {
    /// Disks and certificates of a member.
    HOST_METRICS:
    DISK_SIZE_BYTES = gauge "mariadb_galera_disk_size_bytes" []
        "Size of the persistent disk's file system, in bytes.";
    DISK_FREE_BYTES = gauge "mariadb_galera_disk_free_bytes" []
        "Free space on the persistent disk, in bytes.";
    DISK_FREE_INODES = gauge "mariadb_galera_disk_free_inodes" []
        "Number of free inodes on the persistent disk.";
    EPHEMERAL_DISK_FREE_BYTES = gauge "mariadb_galera_ephemeral_disk_free_bytes" []
        "Free space in the temporary directory or the log directory, whichever has less, in bytes.";
    DISK_SYNC_SECONDS = gauge "mariadb_galera_disk_sync_seconds" []
        "Duration of a small test write and fsync on the persistent disk, in seconds.";
    DISK_FAULT = gauge "mariadb_galera_disk_fault" []
        "1 if the persistent disk is full, or a test write hangs or fails in the data, temporary or log directory, \
         otherwise 0.";
    CERTIFICATE_REMAINING_SECONDS = gauge "mariadb_galera_certificate_remaining_seconds" []
        "Number of seconds until the first of this member's TLS certificates expires. The value is rounded down to \
         whole days, and is negative once a certificate has expired.";
}

metrics! {
    /// Status of the `backup` job on a member's VM.
    BACKUP_METRICS:
    BACKUP_JOB_RUNNING = gauge "mariadb_galera_backup_job_running" []
        "1 if the backup job is running on this member, or 0 if it is deployed but stopped.";
    BACKUP_WINDOW_START = gauge "mariadb_galera_backup_recovery_window_start_timestamp_seconds" []
        "Earliest time that the cluster can be restored to, as a Unix timestamp.";
    BACKUP_WINDOW_END = gauge "mariadb_galera_backup_recovery_window_end_timestamp_seconds" []
        "Time of the last commit that can be restored, as a Unix timestamp. It does not advance while nothing is \
         committed.";
    BACKUP_WINDOW_VERIFIED = gauge "mariadb_galera_backup_recovery_window_verified_timestamp_seconds" []
        "Latest time in the recovery window that test restores have reached, as a Unix timestamp. Absent if no backup \
         in the window is verified.";
    BACKUP_WINDOW_BROKEN = gauge "mariadb_galera_backup_recovery_window_broken" []
        "1 if recent commits cannot be restored because archived binlogs are missing or unusable, otherwise 0.";
    BACKUP_KEEP_FOR_SECONDS = gauge "mariadb_galera_backup_keep_for_seconds" []
        "Length of the recovery window that the keep_for property asks for, in seconds.";
    BACKUP_AGE_SECONDS = gauge "mariadb_galera_backup_age_seconds" []
        "Age of the newest backup that this member can list, in seconds.";
    BACKUP_VERIFIED = gauge "mariadb_galera_backup_verified" []
        "1 if the newest verified backup is within the age limit set by the verified_within property, otherwise 0.";
    BACKUP_FAILING = gauge "mariadb_galera_backup_failing" []
        "1 if this member is failing to take, verify or list backups, otherwise 0.";
    BACKUP_BINLOG_ARCHIVE_AGE_SECONDS = gauge "mariadb_galera_backup_binlog_archive_age_seconds" []
        "Number of seconds since this member's binlog archiving was last up to date.";
    BACKUP_BINLOG_ARCHIVE_BEHIND = gauge "mariadb_galera_backup_binlog_archive_behind" []
        "1 if this member has not archived its binlogs within the time set by the archived_within property, otherwise \
         0. A single member archives the binlogs for the whole cluster.";
}

metrics! {
    /// Results of an agent's latest poll of all members.
    CLUSTER_METRICS:
    DIAGNOSIS = gauge "mariadb_galera_diagnosis" [code, verdict]
        "This agent's diagnosis of the cluster, with the verdict that `galera-ctl status` prints. The value is always 1.";
    MEMBER_DIAGNOSIS = gauge "mariadb_galera_member_diagnosis" [code]
        "The code label contains this agent's diagnosis of its own member. The value is always 1.";
    WARNING = gauge "mariadb_galera_warning" [code]
        "The agent exports one series for each active cluster warning code. The value is always 1.";
    MEMBERS_REACHABLE = gauge "mariadb_galera_members_reachable" []
        "Number of members whose agent responded to this agent's latest poll, including this member.";
    DIAGNOSIS_AGE_SECONDS = gauge "mariadb_galera_diagnosis_age_seconds" []
        "Seconds since this agent last polled all members and diagnosed the cluster.";
    DIAGNOSIS_CHANGES_TOTAL = counter "mariadb_galera_diagnosis_changes_total" []
        "Number of times that the cluster diagnosis has changed since the agent started. Only confirmed changes are \
         counted.";
    HOOK_FAILURES_TOTAL = counter "mariadb_galera_hook_failures_total" []
        "Number of on-diagnosis hooks that failed since the agent started.";
}

metrics! {
    /// State of an arbitrator.
    ARBITRATOR_METRICS:
    GARBD_RUNNING = gauge "mariadb_galera_garbd_running" []
        "1 if garbd is running on this arbitrator, otherwise 0.";
    ARBITRATOR_VOTING = gauge "mariadb_galera_arbitrator_voting" []
        "1 if this arbitrator is voting in a primary component, otherwise 0.";
}

pub const MYSQL_UP: Metric = Metric {
    name: "mysql_up",
    kind: "gauge",
    labels: &[],
    help: "1 if mariadbd responded to the agent's latest status query, otherwise 0.",
};

/// Pairs the name of a MariaDB variable with a metric that is named and typed as in mysqld_exporter.
macro_rules! server_variables {
    ($($kind:ident $source:ident $variable:ident $help:literal;)+) => {
        &[$((
            stringify!($variable),
            Metric {
                name: concat!("mysql_global_", stringify!($source), "_", stringify!($variable)),
                kind: stringify!($kind),
                labels: &[],
                help: $help,
            },
        )),+]
    };
}

/// Values from `SHOW GLOBAL STATUS` and `SHOW GLOBAL VARIABLES`, by variable name.
pub const SERVER_METRICS: &[(&str, Metric)] = server_variables! {
    untyped status uptime "Seconds since mariadbd started.";
    untyped status queries "Number of statements executed, including those in stored programs.";
    untyped status questions "Number of statements that clients have sent.";
    untyped status slow_queries "Number of statements that took longer than long_query_time.";
    untyped status connections "Number of connection attempts, successful or not.";
    untyped status aborted_clients "Number of connections that ended without being closed properly.";
    untyped status aborted_connects "Number of failed connection attempts.";
    untyped status max_used_connections "Highest number of simultaneous connections since mariadbd started.";
    untyped status threads_connected "Number of open connections.";
    untyped status threads_running "Number of connections that are executing a statement.";
    untyped status threads_created "Number of threads created to handle connections.";
    untyped status bytes_received "Bytes received from all clients.";
    untyped status bytes_sent "Bytes sent to all clients.";
    untyped status created_tmp_disk_tables "Number of internal temporary tables created on disk.";
    untyped status innodb_buffer_pool_bytes_data "Amount of data in the InnoDB buffer pool, in bytes.";
    untyped status innodb_buffer_pool_bytes_dirty "Total size of the dirty pages in the InnoDB buffer pool, in bytes.";
    untyped status innodb_buffer_pool_read_requests "Number of logical read requests to the InnoDB buffer pool.";
    untyped status innodb_buffer_pool_reads "Number of InnoDB reads that missed the buffer pool and went to disk.";
    untyped status innodb_os_log_written "Bytes written to the InnoDB redo log.";
    untyped status innodb_log_waits "Number of times that InnoDB waited for space in the log buffer.";
    untyped status innodb_checkpoint_age "Number of bytes written to the InnoDB redo log since the last checkpoint.";
    untyped status innodb_row_lock_waits "Number of times that a transaction waited for an InnoDB row lock.";
    untyped status innodb_deadlocks "Number of InnoDB deadlocks.";
    untyped status wsrep_cluster_size "Number of nodes in this member's Galera component.";
    untyped status wsrep_local_state
        "Galera state of this member: 1 = Joining, 2 = Donor/Desynced, 3 = Joined, 4 = Synced.";
    untyped status wsrep_local_recv_queue "Number of write sets waiting to be applied.";
    untyped status wsrep_local_send_queue "Number of write sets waiting to be sent.";
    untyped status wsrep_flow_control_sent "Number of flow control pause requests that this member has sent.";
    untyped status wsrep_local_cert_failures "Number of local transactions that failed Galera certification.";
    untyped status wsrep_local_bf_aborts
        "Number of local transactions aborted by a conflicting replicated transaction.";
    untyped status wsrep_received_bytes "Total size of the write sets received from other members, in bytes.";
    untyped status wsrep_replicated_bytes "Total size of the write sets sent to other members, in bytes.";
    gauge variables max_connections "Maximum number of simultaneous client connections.";
    gauge variables innodb_buffer_pool_size "Size of the InnoDB buffer pool, in bytes.";
    gauge variables innodb_log_file_size "Size of the InnoDB redo log, in bytes.";
    gauge variables innodb_flush_log_at_trx_commit
        "InnoDB commit durability. InnoDB flushes every commit to disk only if the value is 1.";
};

#[cfg(test)]
mod tests {
    use crate::observer::global_status::{STATUS_NAMES, VARIABLE_NAMES};

    use super::*;

    #[test]
    fn agent_queries_every_exported_server_variable() {
        for (variable, _) in SERVER_METRICS {
            assert!(STATUS_NAMES.contains(variable) || VARIABLE_NAMES.contains(variable), "{variable}");
        }
    }
}
