//! What one member's agent reports: facts with their source, no opinion.
//!
//! The agent's `GET /v1/observation` sends exactly this, and every decision reads exactly this.

pub mod peer_status;
#[cfg(test)]
mod tests;

use std::cmp::Ordering;
use std::fmt;

use galera::gvwstate::SavedView;
use galera::log_markers::LogMarker;
use galera::position::Position;
use galera::release_series::ReleaseSeries;
use galera::wsrep::{WsrepClusterStatus, WsrepLocalState, WsrepStatus};
use serde::{Deserialize, Serialize};

pub use self::peer_status::{InstanceMismatch, PeerStatus, PollResult, SignOfLife, verify_identity};
use super::arbitrator::ArbitratorPoll;
use super::auto_recovery::AutoRecovery;
use super::capacity::Capacity;
use super::datadir::DatadirState;
use super::fence::{Fence, OperationOutcome};
use super::journal_stats::JournalStats;
use super::maintenance::{LocalMaintenance, MaintenanceGateStatus};
use super::position_status::{PositionStatus, UnknownPositionReason};
use super::process::{CrashStats, ServerProcess};
use super::schema::SchemaSummary;
use crate::backup::status::MemberBackupStatus;
use crate::format::format_bytes;
use crate::state::MemberState;

/// Everything that one agent can see of its own member.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Observation {
    /// Who answers.
    pub member: MemberIdentity,
    /// When it was taken, in UTC.
    pub observed_at: String,
    /// What `galera-start` says over its socket.
    pub supervisor: SupervisorPoll,
    /// The `mariadbd` that runs on the member's data directory, found in /proc, not by a pid file.
    pub process: Option<ServerProcess>,
    /// For how many seconds that process has run.
    #[serde(default)]
    pub process_uptime_secs: Option<u64>,
    /// How `mariadbd` ended lately.
    #[serde(default)]
    pub crashes: CrashStats,
    /// What the end of MariaDB's error log proves (K8).
    #[serde(default)]
    pub log_findings: Vec<LogMarker>,
    /// Which ports have a listener on this VM.
    pub listening_ports: ListeningPorts,
    /// What a fresh connection to the server met.
    pub sql: SqlProbe,
    /// Writes that do not get through here, once that has lasted.
    #[serde(default)]
    pub write_stall: Option<WriteStall>,
    /// Whether its agent keeps clients away for that, which lasts longer: [`super::hold_down`].
    #[serde(default)]
    pub stall_damping_active: bool,
    /// Tables whose files are missing, as `schema/table`, by what MariaDB says since its start, or its last SST said.
    #[serde(default)]
    pub missing_tables: Vec<String>,
    /// Its tables as they were last looked at, while it is Synced.
    #[serde(default)]
    pub schema: Option<SchemaSummary>,
    /// What was kept aside of this member's data, and lies beside it.
    #[serde(default)]
    pub quarantined_dirs: Vec<String>,
    /// Galera's status, where SQL answered.
    pub wsrep: Option<WsrepStatus>,
    /// What lies in the data directory.
    pub disk: DatadirState,
    /// The VM.
    pub host: HostStatus,
    /// What it has in store for the next failure.
    #[serde(default)]
    pub capacity: Capacity,
    /// What it has met lately.
    #[serde(default)]
    pub journal_stats: JournalStats,
    /// Whom this VM can reach.
    pub peer_ports: Vec<PeerPortProbes>,
    /// What the expected arbitrators say of themselves.
    #[serde(default)]
    pub arbitrators: Vec<ArbitratorPoll>,
    /// What this member remembers outside the data directory.
    pub member_state: MemberState,
    /// What it knows of maintenance.
    #[serde(default)]
    pub maintenance: LocalMaintenance,
    /// Whether BOSH is about to delete this instance, and its disk.
    #[serde(default)]
    pub being_deleted: bool,
    /// Whether an operator has taken it out: it is to have no clients.
    #[serde(default)]
    pub out_of_rotation: bool,
    /// Where the member stands, concluded from the above by [`super::standing::standing`].
    pub position_status: PositionStatus,
    /// Whether all that its group had delivered when it was asked is applied in it. Only told to who asks for it: it
    /// takes a causal read.
    #[serde(default)]
    pub applied_all_delivered: bool,
}

impl Observation {
    /// The last primary view that this stopped or waiting member was in, unless it left it gracefully.
    /// Galera's own file counts before what we remember: it was written at the very moment of the view.
    pub fn last_primary_view(&self) -> Option<&SavedView> {
        let saved = self.disk.saved_view.content();
        saved.or(self.member_state.last_primary_view.as_ref().filter(|_| !self.member_state.left_gracefully))
    }

    /// Whether this member has all that was committed before this view: it lives since, or it was seen to have
    /// applied what came before, and still has that much. Galera writes the saved view the moment that the
    /// group changes, when commits of a member that just left may still wait in this one's memory.
    pub fn is_caught_up_with(&self, view: &SavedView) -> bool {
        let caught_up_position =
            self.member_state.apply_checkpoint.filter(|caught_up| caught_up.view == view.id()).map(|c| c.position);
        let has_reached = |caught_up_position: Position| {
            self.position_status
                .position()
                .and_then(|current| current.try_cmp(caught_up_position).ok())
                .is_some_and(|ordering| ordering != Ordering::Less)
        };
        // One whose join has not ended receives what the others had before it came; Galera calls it by the same state.
        self.is_non_primary() && self.member_state.pending_join.is_none() || caught_up_position.is_some_and(has_reached)
    }

    /// Whether this member, being primary, does not know how its component came about: somebody began or promoted it
    /// behind the back of its supervisor, by whatever means, or it came there by another way than a join that was
    /// judged.
    pub fn is_in_unrecorded_component(&self) -> bool {
        let Some(wsrep) = self.wsrep.as_ref().filter(|w| w.is_primary()) else { return false };
        !self.member_state.knows_origin_of_current_view(
            self.process.as_ref(),
            self.disk.saved_view.content(),
            wsrep.gcomm_uuid,
        )
    }

    /// Whether nothing is known of its data before its `galera-start`, which does not run, has looked at it. With a
    /// memory that cannot be read, the files alone tell nothing.
    pub fn is_datadir_uninspected(&self) -> bool {
        let never_recovered = matches!(
            self.position_status,
            PositionStatus::Unknown { reason: UnknownPositionReason::NotRecoveredYet, .. }
        );
        (never_recovered || self.member_state.read_error.is_some()) && self.supervisor.status().is_none()
    }

    /// Whether its position was looked for so often that nobody waits for the next time.
    pub fn is_position_recovery_stuck(&self) -> bool {
        self.position_recovery_failures().is_some_and(|failures| failures > MAX_FAST_RECOVERY_RETRIES)
    }

    /// Whether its position was not found, and is looked for again within seconds: most of what prevents it (a full
    /// disk, a kill) is over by then.
    pub fn retries_position_recovery_soon(&self) -> bool {
        self.position_recovery_failures().is_some_and(|failures| failures <= MAX_FAST_RECOVERY_RETRIES)
    }

    /// How often in a row its position was not found, if it was not.
    fn position_recovery_failures(&self) -> Option<u32> {
        let failed = self.position_status.is_recovery_retryable();
        self.supervisor.status().filter(|_| failed).map(|s| s.position_recovery_failures.unwrap_or(u32::MAX))
    }

    /// Whether this member and another one, both primary, are in one and the same view. Galera writes the view to disk
    /// the moment that the group changes; SQL tells of it once all that came before is applied, and is asked where a
    /// file is not there.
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

    /// Whether the others voted it out: its server runs, for whoever looks into it, and takes part in nothing any more.
    pub fn is_inconsistent(&self) -> bool {
        self.wsrep.as_ref().is_some_and(|w| w.local_state == WsrepLocalState::Inconsistent)
    }

    /// Whether it was voted out for having carried out what the others failed at: it may have the only copy of what
    /// clients were told is committed.
    pub fn has_write_that_failed_on_peers(&self) -> bool {
        self.log_findings.iter().any(LogMarker::lost_vote_after_success)
    }

    /// How much was done to find where its data stands. That a position is looked for again and again, in vain, is no
    /// progress.
    pub fn position_recovery_progress(&self) -> u64 {
        self.supervisor
            .status()
            .filter(|_| !self.is_position_recovery_stuck())
            .map_or(0, |s| s.position_recovery_progress)
    }

    /// Whether its server runs, and may be in a component or come into one.
    pub fn may_be_in_group(&self) -> bool {
        self.process.is_some() && !self.is_inconsistent()
    }

    /// Whether its server may have been in a primary component: SQL is closed before. Whoever was voted out is in none.
    pub fn is_server_live(&self) -> bool {
        let sql_opened = self.wsrep.is_some() || !matches!(self.sql, SqlProbe::Closed { .. });
        self.may_be_in_group() && self.process.as_ref().is_some_and(|p| !p.is_offline_run) && sql_opened
    }

    /// Whether its server was started, and SQL is not open yet: what it is, or is about to be, nobody is told by then.
    pub fn is_server_starting(&self) -> bool {
        self.process.is_some() && self.supervisor.status().is_some_and(|s| s.phase == SupervisorPhase::Starting)
    }

    /// Whether nothing tells that it ever had data of a cluster.
    pub fn never_had_data(&self) -> bool {
        // Its supervisor may not have looked since data came.
        self.position_status == PositionStatus::Empty
            && !self.disk.has_data()
            && !self.member_state.has_been_in_cluster()
    }

    /// Whether SQL is open and Galera says that there is no quorum.
    pub fn is_non_primary(&self) -> bool {
        self.wsrep.as_ref().is_some_and(|w| w.cluster_status == WsrepClusterStatus::NonPrimary)
    }
}

/// So often in a row a position is looked for again within seconds: for half a minute in all.
const MAX_FAST_RECOVERY_RETRIES: u32 = 3;

/// Who answers, and what it believes the cluster to be.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberIdentity {
    /// `mysql/0`.
    pub name: String,
    /// BOSH's instance id.
    pub id: String,
    /// Availability zone.
    pub az: Option<String>,
    /// The cluster's name.
    pub cluster_name: String,
    /// The names of the members that it expects.
    pub expected_members: Vec<String>,
    /// Version of these executables.
    pub version: String,
    /// The kernel's boot id: changes when the VM restarts.
    pub boot_id: String,
    /// Whether it brings the cluster back by itself where that is proven; an older agent does not say.
    #[serde(default)]
    pub auto_recovery: Option<AutoRecovery>,
    /// The series of its MariaDB; an older agent does not say.
    #[serde(default)]
    pub mariadb_series: Option<ReleaseSeries>,
}

/// What the agent learns from `galera-start`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "snake_case")]
pub enum SupervisorPoll {
    /// It does not run, or does not answer; why.
    Absent {
        /// What was met instead.
        reason: String,
    },
    /// It answers.
    Present(Box<SupervisorStatus>),
}

impl SupervisorPoll {
    /// The supervisor, where it answers.
    pub fn status(&self) -> Option<&SupervisorStatus> {
        match self {
            SupervisorPoll::Present(supervisor) => Some(supervisor),
            SupervisorPoll::Absent { .. } => None,
        }
    }
}

/// What `galera-start` publishes about itself.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct SupervisorStatus {
    /// What it is doing.
    pub phase: SupervisorPhase,
    /// For how many seconds.
    pub phase_elapsed_secs: u64,
    /// The same in a sentence: what it waits for, and why.
    pub detail: String,
    /// The position that it found when `mariadbd` was last down.
    pub offline_position: PositionStatus,
    /// Who holds this member, with the seconds left.
    pub fence: Option<Fence>,
    /// How the last order ended.
    pub last_outcome: Option<OperationOutcome>,
    /// Why it does not join, where a person must decide.
    pub join_refusal: Option<String>,
    /// The process that it owns.
    pub child: Option<SupervisedServer>,
    /// For how many seconds Galera's view has been the same, where SQL is open.
    #[serde(default)]
    pub view_age_secs: Option<u64>,
    /// What of that which follows Synced (lineage, system tables, databases and users) is not done yet, while
    /// `mariadbd` runs.
    #[serde(default)]
    pub pending_post_sync: Option<String>,
    /// What maintenance means to it.
    #[serde(default)]
    pub maintenance_gate: MaintenanceGateStatus,
    /// What it had, and what its disk had instead when that was last looked at: the disk lost what is in between.
    #[serde(default)]
    pub position_regression: Option<PositionRegression>,
    /// Tables without their file, as `schema/table`, when it last looked at data at rest. One that InnoDB keeps in its
    /// system tablespace looks the same.
    #[serde(default)]
    pub tables_without_files: Vec<String>,
    /// How often in a row its position was looked for and not found; none where an earlier release does not tell.
    #[serde(default)]
    pub position_recovery_failures: Option<u32>,
    /// How often the look at its data at rest was seen to read or write: the storage engine's recovery may take an
    /// hour.
    #[serde(default)]
    pub position_recovery_progress: u64,
}

/// A position that a disk does not reach any more.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct PositionRegression {
    /// What the member was known to have had.
    pub previous: Position,
    /// What was found.
    pub current: Position,
}

/// What `galera-start` is doing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SupervisorPhase {
    /// Making directories and the empty data directory.
    Preparing,
    /// Finding its own position.
    RecoveringPosition,
    /// Asking the peers, and waiting for something named in the detail.
    Waiting,
    /// Held by an order: does not start `mariadbd`.
    Fenced,
    /// `mariadbd` runs and has not opened SQL: waits for a primary component, or receives state.
    Starting,
    /// SQL is open.
    Serving,
    /// Stopping `mariadbd`.
    Stopping,
}

/// The `mariadbd` that a supervisor started or adopted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SupervisedServer {
    /// Process id.
    pub pid: i32,
    /// How it was started.
    pub start_mode: StartMode,
    /// Seconds since it was started or adopted.
    pub uptime_secs: u64,
    /// How often it was seen to have come further on its way up: bytes that arrived, transactions applied, storage
    /// read, system tables changed.
    pub startup_progress: u64,
    /// A state transfer that a donor was found for, and since when nothing of it arrives.
    #[serde(default)]
    pub joiner_stall: Option<TransferStall>,
    /// A state transfer out of this member, and since when nothing of it is sent.
    #[serde(default)]
    pub donor_stall: Option<TransferStall>,
    /// How many bytes a full copy of this member's data has, while it gives its state.
    #[serde(default)]
    pub donor_sst_bytes: Option<u64>,
    /// A full copy that comes in.
    #[serde(default)]
    pub sst_progress: Option<SstProgress>,
}

impl SupervisedServer {
    /// One of which nothing more is known than how long ago it was started.
    pub fn new(pid: i32, start_mode: StartMode, uptime_secs: u64) -> SupervisedServer {
        SupervisedServer {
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

/// How far a full copy has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SstProgress {
    /// So many bytes have arrived.
    pub received_bytes: u64,
    /// Of so many, where the donor tells.
    #[serde(default)]
    pub total_bytes: Option<u64>,
    /// In so many seconds.
    pub elapsed_secs: u64,
}

impl SstProgress {
    /// In steps of five: each is told once. Never all: what was copied is made ready after that.
    pub fn percent_complete(&self) -> Option<u64> {
        let share = u128::from(self.received_bytes) * 100 / u128::from(self.total_bytes.filter(|total| *total > 0)?);
        Some(u64::try_from(share.min(99)).unwrap_or(99) / 5 * 5)
    }

    /// How many minutes more it takes at its pace so far, once there is one.
    pub fn minutes_left(&self) -> Option<u64> {
        /// Seconds. A donor by mariabackup sleeps for the first ten.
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

/// A state transfer that stands still.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TransferStall {
    /// For so many seconds nothing of it has come further.
    pub stalled_secs: u64,
    /// After so many it is given up.
    pub timeout_secs: u64,
    /// Whether it is a full copy; none while that is not known.
    #[serde(default)]
    pub is_sst: Option<bool>,
}

/// How a `mariadbd` was started.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StartMode {
    /// To join a primary component.
    Join,
    /// With `--wsrep-new-cluster`.
    Bootstrap,
    /// With its saved view kept, together with all members of that view.
    PcRecovery,
    /// It ran already; how it was started is not known.
    Adopted,
}

/// Statements that write and do not come further, on a member that Galera itself calls well.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteStall {
    /// For so many seconds.
    pub stalled_secs: u64,
    /// The one that all others wait for, or has waited longest: its session, its first words, its state.
    pub blocked_statement: String,
    /// What is at work meanwhile, and ends by itself; none where nothing is.
    pub running_statement: Option<String>,
    /// Sessions that may hold the lock, the likeliest first.
    pub lock_holders: Vec<String>,
    /// Whether the server's list of locks shows that they do. Otherwise it is a guess.
    #[serde(default)]
    pub lock_holders_confirmed: bool,
    /// One of them that surely does, by `LOCK TABLES`, and has long been idle.
    #[serde(default)]
    pub idle_lock_session_id: Option<u64>,
}

/// Which ports have a listener.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListeningPorts {
    /// SQL, 3306.
    pub sql: bool,
    /// Group communication, 4567.
    pub galera: bool,
    /// Incremental state transfer, 4568.
    pub ist: bool,
    /// Full state transfer, 4444.
    pub sst: bool,
}

/// What a fresh connection met. An existing socket file proves nothing (K4).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "snake_case")]
pub enum SqlProbe {
    /// It answered.
    Open {
        /// After so many milliseconds.
        latency_ms: u64,
    },
    /// Nobody listens on the socket.
    Closed {
        /// What was met.
        reason: String,
    },
    /// No answer in time: a hung server, or one that is shutting down.
    TimedOut,
    /// `Too many connections` (1040): the server lives.
    TooManyConnections,
    /// Access denied (1045).
    AccessDenied,
    /// Any other error.
    Failed {
        /// The server's words.
        reason: String,
    },
}

impl SqlProbe {
    /// Whether the server takes connections, if only to refuse this one: then it hears SIGTERM too.
    pub fn accepts_connections(&self) -> bool {
        matches!(self, SqlProbe::Open { .. } | SqlProbe::TooManyConnections | SqlProbe::AccessDenied)
    }
}

/// The VM.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct HostStatus {
    /// Free bytes for the data directory.
    pub free_bytes: Option<u64>,
    /// Free inodes there.
    pub free_inodes: Option<u64>,
    /// How long a small write and fsync took there, in milliseconds; none while it hangs.
    pub write_latency_ms: Option<u64>,
    /// That this write hangs or failed, and where, in words; none while all is well, or nothing is known yet.
    #[serde(default)]
    pub datadir_write_error: Option<String>,
    /// For how many seconds that has been so.
    #[serde(default)]
    pub datadir_write_error_secs: u64,
    /// The same of the directory of temporary files: sorting, and what changes tables, fails without it.
    #[serde(default)]
    pub tmpdir_write_error: Option<String>,
    /// For how many seconds that has been so.
    #[serde(default)]
    pub tmpdir_write_error_secs: u64,
    /// The same of the directory of logs: scripts of state transfers end at their first line.
    #[serde(default)]
    pub logdir_write_error: Option<String>,
    /// What job `backup` says, where that runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup_status: Option<Box<MemberBackupStatus>>,
    /// Free bytes for temporary files, or for logs, whichever is less.
    #[serde(default)]
    pub ephemeral_free_bytes: Option<u64>,
    /// How many bytes of `mariadbd` are in swap.
    #[serde(default)]
    pub swapped_bytes: Option<u64>,
    /// Its clock, in seconds since the epoch.
    #[serde(default)]
    pub clock_unix_secs: Option<u64>,
    /// The certificate that ends first, of those that this member and its agent are given.
    #[serde(default)]
    pub next_expiring_certificate: Option<CertificateExpiry>,
    /// Load average over one minute.
    pub load_average: Option<f64>,
}

/// A certificate that will end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificateExpiry {
    /// The property that it is given with.
    pub property: String,
    /// In so many days; below 0 once it has ended.
    pub days_left: i64,
}

impl CertificateExpiry {
    /// The first of these that ends, each with its last second since the epoch.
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
            ..0 => write!(f, "{} has ended", self.property),
            0 => write!(f, "{} ends today", self.property),
            1 => write!(f, "{} ends tomorrow", self.property),
            left => write!(f, "{} ends in {left} days", self.property),
        }
    }
}

/// What a TCP connect met. A time-out is not a refusal: it says nothing about the other side (G11).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PortProbe {
    /// Somebody listens.
    Open,
    /// The VM is there and nobody listens.
    Refused,
    /// No answer, or no route.
    NoResponse,
}

/// Whether this VM reaches a peer's ports.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerPortProbes {
    /// The peer.
    pub name: String,
    /// Its agent.
    pub agent: PortProbe,
    /// Its port 4567.
    pub galera: PortProbe,
}
