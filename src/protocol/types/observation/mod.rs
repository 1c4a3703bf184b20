//! The observation: everything that an agent reports about its own member, as facts with their sources.
//!
//! The agent serves an [`Observation`] at `GET /v1/observation`. All decision rules take observations as input.
//!
//! During a rolling update, a member polls peers that run another release. It reads their observations
//! [exactly](crate::compatibility), except for [`Monitoring`]. Add new facts there unless a proof needs them.

mod monitoring;
pub mod peer_status;
#[cfg(test)]
mod tests;

use std::cmp::Ordering;
use std::fmt;

use galera::gvwstate::SavedView;
use galera::log_markers::{LogMarker, LogMarkerKind, table_of_failed_apply};
use galera::position::Position;
use galera::release_series::ReleaseSeries;
use galera::wsrep::{WsrepClusterStatus, WsrepLocalState, WsrepStatus};
use serde::{Deserialize, Serialize};

pub use self::monitoring::Monitoring;
pub use self::peer_status::{InstanceMismatch, PeerStatus, PollResult, SignOfLife, verify_identity};
use super::arbitrator::ArbitratorPollResult;
use super::auto_recovery_property::AutoRecovery;
use super::consistency::ConsistencyStatus;
use super::datadir::DatadirState;
use super::disk_usage::DiskUsage;
use super::fence::{Fence, OperationOutcome};
use super::maintenance::{LocalMaintenanceRecords, OverrideAndCooldownStatus};
use super::position_status::{PositionStatus, UnknownPositionReason};
use super::server_process::ServerProcess;
use super::stall::{Removal, StallCause, WriteStall};
use super::writer::WriterStatus;
use crate::backup_status::member_status::MemberBackupStatus;
use crate::compatibility::or_default;
use crate::format::format_bytes;
use crate::rules::disk_reserve::MIN_FREE_BYTES;
use crate::state::MemberState;

/// A snapshot of one member, collected by that member's agent.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Observation {
    pub member: MemberIdentity,
    pub supervisor: SupervisorPollResult,
    /// The `mariadbd` running on the member's data directory. Found by scanning `/proc`, not from a pid file.
    pub process: Option<ServerProcess>,
    pub process_uptime_secs: Option<u64>,
    pub sql: SqlProbe,
    pub write_stall: Option<WriteStall>,
    /// `None` in a deployment without proxies, where all members accept writes.
    pub writer: Option<WriterStatus>,
    /// Tables (`schema/table`) with missing or corrupt files, as logged by MariaDB since it started or by the last SST.
    pub missing_tables: Vec<String>,
    /// Known differences between the members' definitions and rows.
    pub consistency: ConsistencyStatus,
    /// Galera's `wsrep_*` status variables; `None` if the SQL probe got no answer.
    pub wsrep: Option<WsrepStatus>,
    pub disk: DatadirState,
    pub arbitrators: Vec<ArbitratorPollResult>,
    pub member_state: MemberState,
    pub maintenance: LocalMaintenanceRecords,
    /// Whether BOSH is about to delete this instance and its persistent disk.
    pub being_deleted: bool,
    /// Whether an operator has taken this member out of rotation, so that it receives no client connections.
    pub out_of_rotation: bool,
    /// The member's Galera position, derived from the other fields by [`crate::rules::position`].
    pub position_status: PositionStatus,
    /// Whether `position_status` includes every write set that Galera had delivered to this member at the time of the
    /// request. The check costs a causal read, so it is `false` unless the caller asked for it.
    pub applied_all_delivered: bool,
    #[serde(default)]
    pub monitoring: Monitoring,
}

impl Observation {
    /// Returns whether this member is the only one that accepts application writes.
    pub fn is_writer(&self) -> bool {
        self.writer.as_ref().is_some_and(WriterStatus::is_open)
    }

    /// Returns whether a switchover, restart or BOSH drain keeps the writer role away from this member.
    pub fn is_draining(&self) -> bool {
        self.writer.as_ref().is_some_and(WriterStatus::is_draining)
    }

    /// Returns the stall if this member's appliers are deadlocked and the member cannot leave. Clients can write to the
    /// error log, so the logged `MDL BF-BF conflict` counts only while an applier waits for a lock.
    pub fn applier_deadlock(&self) -> Option<&WriteStall> {
        let is_logged =
            self.monitoring.log_findings.iter().any(|marker| marker.kind == LogMarkerKind::ApplierLockConflict);
        let stall = self.write_stall.as_ref().filter(|_| is_logged)?;
        matches!((&stall.cause, &stall.removal), (StallCause::Lock(_), Removal::Refused(_))).then_some(stall)
    }

    /// Returns the last primary view of a stopped or non-primary member, or `None` if it left that view gracefully and
    /// Galera deleted `gvwstate.dat`.
    ///
    /// `gvwstate.dat` takes precedence over the member state, because Galera writes it at the view change itself.
    pub fn last_primary_view(&self) -> Option<&SavedView> {
        let saved = self.disk.saved_view.content();
        saved.or(self.member_state.last_view.view.as_ref().filter(|_| !self.member_state.last_view.left_gracefully))
    }

    /// Returns whether this member has every transaction that was committed before `view`.
    ///
    /// True if the member recorded an apply checkpoint for `view`, and its position is still at least that. A server that
    /// still runs needs the checkpoint too: it may have been a joiner, if Galera merged it after a partition.
    ///
    /// Being listed in `gvwstate.dat` is not enough: Galera writes the file at the view change, when commits from a
    /// departed member may still be in the receive queue.
    pub fn has_all_commits_before_view(&self, view: &SavedView) -> bool {
        let caught_up_position = self
            .member_state
            .last_view
            .apply_checkpoint
            .filter(|caught_up| caught_up.view == view.id())
            .map(|c| c.position);
        let has_reached = |caught_up_position: Position| {
            self.position_status
                .position()
                .and_then(|current| current.try_cmp(caught_up_position).ok())
                .is_some_and(|ordering| ordering != Ordering::Less)
        };
        caught_up_position.is_some_and(has_reached)
    }

    /// Returns whether this member is in a primary component whose origin its member state does not explain: the
    /// component was bootstrapped or promoted manually, or the member entered it without passing the join rule.
    pub fn is_primary_with_unknown_origin(&self) -> bool {
        let Some(wsrep) = self.wsrep.as_ref().filter(|w| w.is_primary()) else { return false };
        !self.member_state.knows_origin_of_current_view(
            self.process.as_ref(),
            self.disk.saved_view.content(),
            wsrep.gcomm_uuid,
        )
    }

    /// Returns whether the member's data cannot be assessed until its supervisor, which is not running, has inspected
    /// it. That applies if the position was never recovered or the member state is unreadable.
    pub fn needs_supervisor_to_inspect_datadir(&self) -> bool {
        let never_recovered = matches!(
            self.position_status,
            PositionStatus::Unknown { reason: UnknownPositionReason::NotRecoveredYet, .. }
        );
        (never_recovered || self.member_state.read_error().is_some()) && self.supervisor.status().is_none()
    }

    /// Returns whether position recovery has failed so often that other members should stop waiting for a retry.
    pub fn is_position_recovery_stuck(&self) -> bool {
        self.position_recovery_failures().is_some_and(|failures| failures > MAX_FAST_RECOVERY_RETRIES)
    }

    /// Returns whether position recovery failed and will be retried within seconds. Most causes (a full disk, a killed
    /// process) are gone by then.
    pub fn retries_position_recovery_soon(&self) -> bool {
        self.position_recovery_failures().is_some_and(|failures| failures <= MAX_FAST_RECOVERY_RETRIES)
    }

    /// Returns the number of consecutive position recovery failures; `None` if the last attempt did not fail in a
    /// retryable way or the supervisor does not answer.
    fn position_recovery_failures(&self) -> Option<u32> {
        let failed = self.position_status.is_position_recovery_retryable();
        self.supervisor.status().filter(|_| failed).map(|s| s.position_recovery_failures)
    }

    /// Returns whether two members, both in a primary component, are in the same view.
    ///
    /// Compares `gvwstate.dat`, which Galera writes at the view change. Falls back to the wsrep status if a file is
    /// missing; that shows a new view only after all earlier write sets are applied.
    pub fn is_in_same_view(&self, other: &Observation) -> bool {
        match (self.disk.saved_view.content(), other.disk.saved_view.content()) {
            (Some(own), Some(theirs)) => own.is_same_view(theirs),
            _ => self
                .wsrep
                .as_ref()
                .zip(other.wsrep.as_ref())
                .is_some_and(|(own, theirs)| own.is_same_view(theirs) == Some(true)),
        }
    }

    /// Returns whether Galera's inconsistency voting evicted this member. `mariadbd` keeps running for inspection but
    /// no longer replicates.
    pub fn is_inconsistent(&self) -> bool {
        self.wsrep.as_ref().is_some_and(|w| w.local_state == WsrepLocalState::Inconsistent)
    }

    /// Returns whether this member lost an inconsistency vote over a write that succeeded here and failed on its peers.
    /// The member may hold the only copy of a transaction that was acknowledged to a client.
    pub fn has_write_that_failed_on_peers(&self) -> bool {
        self.monitoring.log_findings.iter().any(LogMarker::is_voted_out_for_successful_write)
    }

    /// Returns the table over which this member lost an inconsistency vote, if the error log names it. The side on
    /// which the write failed logs the table: this member, or else its `peers`.
    pub fn inconsistent_table(&self, peers: &[PeerStatus]) -> Option<String> {
        if !self.has_write_that_failed_on_peers() {
            return table_of_failed_apply(&self.monitoring.log_findings);
        }
        let mut others = peers.iter().filter_map(PeerStatus::observation).filter(|o| o.member.name != self.member.name);
        others.find_map(|other| table_of_failed_apply(&other.monitoring.log_findings))
    }

    /// Returns a counter that grows while position recovery does I/O, or 0 if recovery keeps failing: retries do not
    /// count as progress.
    pub fn position_recovery_progress(&self) -> u64 {
        self.supervisor
            .status()
            .filter(|_| !self.is_position_recovery_stuck())
            .map_or(0, |s| s.position_recovery_progress)
    }

    /// Returns whether `mariadbd` is running and could be in, or enter, a Galera component.
    pub fn is_running_and_not_inconsistent(&self) -> bool {
        self.process.is_some() && !self.is_inconsistent()
    }

    /// Returns whether the running `mariadbd` may have been in a primary component. It accepts SQL connections only
    /// after reaching one. False for an inconsistent member and for offline runs such as `--wsrep-recover`.
    pub fn may_have_been_primary_since_start(&self) -> bool {
        let sql_opened = self.wsrep.is_some() || !matches!(self.sql, SqlProbe::Closed { .. });
        self.is_running_and_not_inconsistent() && self.process.as_ref().is_some_and(|p| !p.is_offline_run) && sql_opened
    }

    /// Returns whether the supervisor has started `mariadbd` and it does not accept SQL yet, so its wsrep state is
    /// unknown.
    pub fn is_server_starting(&self) -> bool {
        self.process.is_some() && self.supervisor.status().is_some_and(|s| s.phase == SupervisorPhase::Starting)
    }

    /// Returns whether there is no sign, in the data directory or the member state, that this member ever held cluster
    /// data.
    pub fn never_had_data(&self) -> bool {
        // Check the disk too: data may have appeared since the supervisor last recovered the position.
        self.position_status == PositionStatus::Empty
            && !self.disk.has_data()
            && !self.member_state.has_been_in_cluster()
    }

    /// Returns whether `mariadbd` answers SQL and reports `wsrep_cluster_status = non-Primary`.
    pub fn is_non_primary(&self) -> bool {
        self.wsrep.as_ref().is_some_and(|w| w.cluster_status == WsrepClusterStatus::NonPrimary)
    }
}

/// Number of consecutive position recovery failures that are retried within seconds (about 30 s in total).
const MAX_FAST_RECOVERY_RETRIES: u32 = 3;

/// The identity of the member that sent an observation, and the cluster configuration that it was deployed with.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberIdentity {
    /// BOSH instance group and index, such as `mysql/0`.
    pub name: String,
    /// BOSH instance ID.
    pub id: String,
    pub az: Option<String>,
    pub cluster_name: String,
    pub expected_members: Vec<String>,
    /// Version of this release's executables.
    pub version: String,
    /// The kernel's boot ID, which changes when the VM reboots.
    pub boot_id: String,
    /// The member's automatic bootstrap setting; `None` if the observation was reconstructed from a log.
    pub auto_recovery: Option<AutoRecovery>,
    /// MariaDB release series, such as 10.11; `None` if unknown.
    pub mariadb_series: Option<ReleaseSeries>,
}

/// The result of the agent's status query to the local supervisor (`galera-start`).
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum SupervisorPollResult {
    /// The supervisor is not running or did not answer.
    Absent {
        reason: String,
    },
    Present(Box<SupervisorStatus>),
}

impl SupervisorPollResult {
    /// The result for a supervisor that is running, but does not respond.
    pub fn unresponsive() -> SupervisorPollResult {
        SupervisorPollResult::Absent {
            reason: "galera-start is running but not responding: its disk may be hung".into(),
        }
    }

    pub fn status(&self) -> Option<&SupervisorStatus> {
        match self {
            SupervisorPollResult::Present(supervisor) => Some(supervisor),
            SupervisorPollResult::Absent { .. } => None,
        }
    }
}

/// The status that the supervisor (`galera-start`) publishes on its control socket.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct SupervisorStatus {
    pub phase: SupervisorPhase,
    pub phase_elapsed_secs: u64,
    /// Human-readable description of what the supervisor is doing or waiting for.
    pub detail: String,
    /// The position that the supervisor recovered when `mariadbd` was last down.
    pub offline_position: PositionStatus,
    /// The active fence, with `ttl_secs` set to the time remaining.
    pub fence: Option<Fence>,
    /// Outcome of the last operation that fenced this member.
    pub last_outcome: Option<OperationOutcome>,
    /// The reason why the member refuses to join the cluster and needs an operator's decision, if it does.
    pub join_refusal: Option<String>,
    pub child: Option<SupervisedServerStatus>,
    /// Seconds since the Galera view or the local wsrep state last changed; `None` unless `mariadbd` answers SQL.
    pub view_age_secs: Option<u64>,
    /// Describes the work still to do after reaching Synced: recording the epoch history, creating databases and users,
    /// upgrading system tables. `None` if all is done or `mariadbd` is down.
    pub pending_post_sync: Option<String>,
    pub maintenance_gate: OverrideAndCooldownStatus,
    /// The disk's loss of commits, if the last position recovery found an older position than the member had recorded.
    pub position_regression: Option<PositionRegression>,
    /// Tables (`schema/table`) that had no data file at the last offline inspection. This includes healthy tables
    /// stored in InnoDB's system tablespace.
    pub tables_without_files: Vec<String>,
    /// Number of consecutive position recovery failures.
    pub position_recovery_failures: u32,
    /// Counter that grows while position recovery reads or writes. InnoDB crash recovery can take an hour, so callers
    /// watch this counter instead of using a fixed timeout.
    pub position_recovery_progress: u64,
    /// Number of uncommitted row changes that position recovery has yet to roll back, while it is doing so.
    pub rollback_rows: Option<u64>,
}

/// Loss of commits on a member's disk: the recovered position is behind one that the member recorded earlier.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct PositionRegression {
    pub previous: Position,
    pub current: Position,
}

/// The stage of the supervisor's lifecycle, as published in its status.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SupervisorPhase {
    /// Creating directories and initializing an empty data directory.
    Preparing,
    /// Determining the data's position, with `--wsrep-recover` if needed.
    RecoveringPosition,
    /// `mariadbd` is down. The supervisor polls its peers until it can decide how to start.
    Waiting,
    /// `mariadbd` is down, and a fence keeps the supervisor from starting it.
    Fenced,
    /// `mariadbd` is waiting for a primary component or receiving a state transfer, and is not serving SQL yet.
    Starting,
    /// `mariadbd` accepts SQL connections. It is not necessarily Synced or in a primary component.
    Serving,
    Stopping,
}

/// Status of the `mariadbd` process that a supervisor started or adopted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SupervisedServerStatus {
    pub pid: i32,
    pub start_mode: StartMode,
    /// Seconds since the supervisor started or adopted the process.
    pub uptime_secs: u64,
    /// Counter that grows while startup makes progress: bytes received, transactions applied, storage read or system
    /// tables upgraded.
    pub startup_progress: u64,
    /// Idle time of the incoming state transfer; `None` unless one is running and has a donor.
    pub joiner_stall: Option<TransferStall>,
    /// Idle time of the outgoing state transfer; `None` unless this member is a donor.
    pub donor_stall: Option<TransferStall>,
    /// Size in bytes of a full SST from this member; `None` unless it is currently a donor.
    pub donor_sst_bytes: Option<u64>,
    /// Progress of the incoming SST, if one is running.
    pub sst_progress: Option<SstProgress>,
}

impl SupervisedServerStatus {
    pub fn new(pid: i32, start_mode: StartMode, uptime_secs: u64) -> SupervisedServerStatus {
        SupervisedServerStatus {
            pid,
            start_mode,
            uptime_secs,
            startup_progress: 0,
            joiner_stall: None,
            donor_stall: None,
            donor_sst_bytes: None,
            sst_progress: None,
        }
    }
}

/// Progress of an incoming SST, as measured on the joiner.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SstProgress {
    pub received_bytes: u64,
    /// Expected size of the SST; `None` if the donor does not report it.
    pub total_bytes: Option<u64>,
    pub elapsed_secs: u64,
}

impl SstProgress {
    /// Returns the percentage received, rounded down to a multiple of 5 so that the status text rarely changes. Never
    /// returns 100, because the files must still be prepared after the transfer.
    pub fn percent_complete(&self) -> Option<u64> {
        let share = u128::from(self.received_bytes) * 100 / u128::from(self.total_bytes.filter(|total| *total > 0)?);
        Some(u64::try_from(share.min(99)).unwrap_or(99) / 5 * 5)
    }

    /// Estimates the remaining minutes from the average rate so far; `None` if there is too little data for an
    /// estimate.
    pub fn minutes_left(&self) -> Option<u64> {
        /// Minimum transfer time for an estimate. A mariabackup donor sleeps for the first 10 s.
        const MIN_SAMPLE_SECS: u64 = 20;
        let left = self.total_bytes.filter(|total| *total > 0)?.saturating_sub(self.received_bytes);
        let seconds = u128::from(left) * u128::from(self.elapsed_secs)
            / u128::from(Some(self.received_bytes).filter(|received| *received > 0)?);
        (self.elapsed_secs >= MIN_SAMPLE_SECS).then(|| u64::try_from(seconds.div_ceil(60)).unwrap_or(u64::MAX).max(1))
    }
}

impl fmt::Display for SstProgress {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match (self.percent_complete(), self.total_bytes) {
            (Some(percent), Some(of)) => write!(f, "{percent} % of {}", format_bytes(of))?,
            _ => write!(f, "{} so far", format_bytes(self.received_bytes))?,
        }
        self.minutes_left().map_or(Ok(()), |minutes| write!(f, ", about {minutes} min more"))
    }
}

/// The time for which a running state transfer has made no progress, and the limit at which it is aborted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TransferStall {
    pub stalled_secs: u64,
    pub timeout_secs: u64,
    /// Whether the transfer is an SST (`true`) or an IST (`false`); `None` if unknown.
    pub is_sst: Option<bool>,
}

/// The way in which the supervisor started `mariadbd`. Logged as `mode` in `mariadbd.started`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StartMode {
    /// Started without `gvwstate.dat`, to join an existing primary component.
    Join,
    /// Started alone with `--wsrep-new-cluster`.
    Bootstrap,
    /// Started with the `gvwstate.dat` that Galera saved, so that `pc.recovery` re-forms that primary component once
    /// all of its members are back.
    PcRecovery,
    /// Already running when the supervisor started, so the original mode is unknown.
    Adopted,
}

/// The MariaDB and Galera ports that have a listener on the member's VM.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListeningPorts {
    /// Whether the client port, 3306, has a listener.
    pub sql: bool,
    /// Whether the Galera group communication port, 4567, has a listener.
    pub galera: bool,
    /// Whether the IST port, 4568, has a listener.
    pub ist: bool,
    /// Whether the SST port, 4444, has a listener.
    pub sst: bool,
}

/// The result of opening a new SQL connection to the local `mariadbd`. The socket file alone does not show that the
/// server is up.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum SqlProbe {
    Open {
        latency_ms: u64,
    },
    /// Nothing is listening on the socket.
    Closed {
        reason: String,
    },
    /// The connection attempt timed out: the server is hung or shutting down.
    TimedOut,
    /// Error 1040, `Too many connections`. The server is running.
    TooManyConnections,
    /// The server rejected the login with error 1045, `Access denied`.
    AccessDenied,
    Failed {
        reason: String,
    },
}

impl SqlProbe {
    /// Returns whether the server accepts connections, even if it rejected this one. Such a server also handles
    /// SIGTERM.
    pub fn accepts_connections(&self) -> bool {
        matches!(self, SqlProbe::Open { .. } | SqlProbe::TooManyConnections | SqlProbe::AccessDenied)
    }
}

/// Health of the member's VM: disks, swap, clock, certificates and load.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct HostStatus {
    /// Free bytes on the data directory's file system.
    pub free_bytes: Option<u64>,
    /// Size in bytes of the data directory's file system.
    pub total_bytes: Option<u64>,
    /// Whether that file system has no room for the [reserve](crate::rules::disk_reserve), which is then released.
    pub needs_reserve: bool,
    /// The space that each kind of file uses on the data directory's file system. Measured only while it is nearly
    /// full.
    pub disk_usage: Option<DiskUsage>,
    /// Free inodes on the data directory's file system.
    pub free_inodes: Option<u64>,
    /// Duration of a small test write and fsync on the data disk; `None` while the write hangs.
    pub write_latency_ms: Option<u64>,
    /// The error from a test write on the data disk that hangs or fails; `None` if it succeeded or has not run yet.
    pub datadir_write_error: Option<String>,
    /// Seconds for which `datadir_write_error` has been set.
    pub datadir_write_error_secs: u64,
    /// The error from a test write in the temporary directory that hangs or fails. Sorts and `ALTER TABLE` need that
    /// directory.
    pub tmpdir_write_error: Option<String>,
    /// Seconds for which `tmpdir_write_error` has been set.
    pub tmpdir_write_error_secs: u64,
    /// The error from a test write in the log directory that hangs or fails. SST scripts exit at once if they cannot
    /// log.
    pub logdir_write_error: Option<String>,
    /// Whether the `backup` job is deployed on this VM, even if it is stopped.
    pub has_backup_job: bool,
    /// Status of the `backup` job; `None` if it is stopped or not deployed.
    #[serde(deserialize_with = "or_default")]
    pub backup_status: Option<Box<MemberBackupStatus>>,
    /// Seconds since the member purged unarchived binary logs; `None` if the archive has caught up since.
    pub unarchived_purge_age_secs: Option<u64>,
    /// Free bytes for temporary files or for logs, whichever is smaller.
    pub ephemeral_free_bytes: Option<u64>,
    /// Bytes of `mariadbd`'s memory that are swapped out.
    pub swapped_bytes: Option<u64>,
    pub clock_unix_secs: Option<u64>,
    /// Of the TLS certificates configured for this member and its agent, the one that expires first.
    pub next_expiring_certificate: Option<CertificateExpiry>,
    /// One-minute load average.
    pub load_average: Option<f64>,
}

impl HostStatus {
    /// Returns whether the `backup` job is deployed on this VM but does not report its status.
    pub fn is_backup_job_stopped(&self) -> bool {
        self.has_backup_job && self.backup_status.is_none()
    }

    /// Returns whether the persistent disk has no more than its reserve left.
    pub fn is_disk_full(&self) -> bool {
        self.needs_reserve || self.free_bytes.is_some_and(|free| free < MIN_FREE_BYTES)
    }

    /// Returns whether less than a tenth of the persistent disk is free. The threshold is at least 512 MiB and at most
    /// 10 GiB. That is ten binary log files or more, because `my.cnf` limits a file to 1 % of the disk and to 1 GiB.
    pub fn is_disk_nearly_full(&self) -> bool {
        self.free_bytes.is_some_and(|free| free < self.low_space_bytes().max(512 << 20))
    }

    /// Returns whether the persistent disk is full, or has less than half the free space at which
    /// [`Self::is_disk_nearly_full`] warns.
    pub fn is_disk_about_to_fill(&self) -> bool {
        self.is_disk_full() || self.free_bytes.is_some_and(|free| free < self.low_space_bytes() / 2)
    }

    fn low_space_bytes(&self) -> u64 {
        (self.total_bytes.unwrap_or_default() / 10).min(10 << 30)
    }
}

/// The remaining validity of a configured TLS certificate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificateExpiry {
    /// Name of the BOSH property that supplies the certificate.
    pub property: String,
    /// Whole days until expiry; negative once the certificate has expired.
    pub days_left: i64,
}

impl CertificateExpiry {
    /// Returns the certificate that expires first. `expiries` maps property names to `notAfter`; that and `now` are
    /// Unix seconds.
    pub fn earliest<'a>(
        expiries: impl IntoIterator<Item = (&'a String, &'a u64)>,
        now: u64,
    ) -> Option<CertificateExpiry> {
        const SECS_PER_DAY: i64 = 24 * 60 * 60;
        let (property, not_after) = expiries.into_iter().min_by_key(|(_, not_after)| **not_after)?;
        let left = i64::try_from(*not_after).ok()?.saturating_sub(i64::try_from(now).ok()?);
        Some(CertificateExpiry { property: property.clone(), days_left: left.div_euclid(SECS_PER_DAY) })
    }
}

impl fmt::Display for CertificateExpiry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.days_left {
            ..0 => write!(f, "{} has expired", self.property),
            0 => write!(f, "{} expires today", self.property),
            1 => write!(f, "{} expires tomorrow", self.property),
            left => write!(f, "{} expires in {left} days", self.property),
        }
    }
}

/// The result of a TCP connect. Unlike a refusal, a timeout proves nothing about the remote host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PortProbe {
    Open,
    /// Connection refused: the VM is up, but nothing listens on the port.
    Refused,
    /// The connect timed out, or there is no route to the host.
    NoResponse,
}

/// The results of TCP connects from this VM to one peer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerPortProbes {
    pub name: String,
    pub agent: PortProbe,
    /// Result for the peer's Galera port, 4567.
    pub galera: PortProbe,
}
