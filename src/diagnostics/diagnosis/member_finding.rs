//! Per-member findings and their operator-facing messages.

use std::fmt;

use galera::sst_log::SstRole;
use protocol::compatibility::UnknownFormat;
use protocol::format::format_names;
use protocol::rules::join::{JoinRefused, join_refusal_message};
use protocol::rules::session_defaults::BrokenDefault;
use protocol::types::disk_usage::DiskSpace;
use protocol::types::fence::Fence;
use protocol::types::observation::{SstProgress, TransferStall};
use protocol::types::position_status::PositionStatus;
use protocol::types::stall::{Removal, RemovalRefused, StallCause, WriteStall};
use protocol::types::unsupported_tables::TableCountWithExamples;
use terminal::escape_control_characters;

use super::codes::MemberCode;

/// Diagnosed state of one member, with the details needed for its message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MemberFinding {
    MemberOk,
    /// A different BOSH instance answered at the member's address. Holds the poll error.
    IdentityMismatch(String),
    AgentUnreachableBadResponse,
    AgentUnreachableCertificateExpired,
    AgentUnreachableNameUnresolved,
    ReleaseNotUnderstood(UnknownFormat),
    /// The agent is unreachable, but the member is in the primary component or its Galera port is open.
    AgentUnreachableServerUp {
        in_primary_component: bool,
    },
    /// The VM refuses connections on both the agent port and the Galera port, so its jobs are stopped.
    AgentUnreachableJobsStopped,
    /// The member is unreachable from this VM, but the listed peers can reach it.
    ObserverPartitioned(Vec<String>),
    /// The member is unreachable from this VM, and no peer has reported on it.
    AgentUnreachableNoPeerToAsk,
    /// Neither this VM nor the listed peers can reach the member.
    MemberLost(Vec<String>),
    DiskFull(DiskFault, Option<Removal>),
    Leaving,
    Inconsistent {
        /// True if a statement succeeded on this member but failed on the others, so it may hold acknowledged commits
        /// that they lack.
        succeeded_alone: bool,
        /// True if the supervisor is not running and must be started before the operator can resolve this.
        unsupervised: bool,
        /// The table in which the difference was found, if the error log names it.
        table: Option<String>,
        /// MariaDB's error number, if the vote was over a DDL statement and the error log shows it.
        ddl_error: Option<u16>,
    },
    /// The member is inconsistent, but only lacks the effect of a DDL statement that failed on it.
    InconsistentAfterFailedDdl {
        error: Option<u16>,
        /// Why the supervisor cannot quarantine the data yet.
        obstacle: Option<String>,
    },
    /// One failed DDL statement has removed this member and every other one that is reachable.
    InconsistentLikeAllReachable {
        error: Option<u16>,
    },
    WsrepDisabled,
    NonPrimary,
    MinorityPartitioned,
    Disconnected,
    TooManyConnections {
        /// True if the member is known to be Synced and still serves its existing connections.
        is_serving: bool,
    },
    SqlHung,
    /// The server answers existing sessions, but no login has succeeded for this many seconds.
    LoginsHang(u64),
    AccessDenied,
    AdminAccountMissing,
    /// The agent's SQL probe failed with this error message.
    SqlFailingError(String),
    SqlFailingNoWsrepStatus,
    /// The member is primary but in an unexpected state. Holds `wsrep_local_state_comment`.
    SqlFailingUnexpectedState(String),
    /// The member is Synced, but `wsrep_ready` is OFF.
    SqlFailingNotReady,
    /// The error log shows that the incoming state transfer failed.
    SstStuckFailed {
        /// True if the transfer script has exited, so that only a restart of `mariadbd` helps.
        needs_restart: bool,
    },
    /// A state transfer script is running on the joining member.
    SstReceiving {
        /// True for an SST; `None` until the kind of transfer is known.
        is_sst: Option<bool>,
        /// Seconds since data last arrived; `None` unless the transfer has stalled.
        stalled_secs: Option<u64>,
        progress: Option<SstProgress>,
    },
    /// The incoming state transfer has received no data for at least half of its stall timeout.
    SstStuckNoProgress(TransferStall),
    JoiningIst {
        /// The member's last committed seqno and the cluster's, if both are known.
        member_and_cluster_seqno: Option<(u64, u64)>,
        stall: Option<TransferStall>,
    },
    /// The member is in Galera's Joining state: it has requested a state transfer or is receiving one.
    JoiningStateRequested,
    /// The member is in Galera's Joined state: it has its state and is applying queued write-sets.
    JoiningCatchingUp,
    Evicted(EvictedMemberNextStep),
    ClusterNameMismatch,
    /// The TLS handshake with the Galera peers fails. Holds the error log line.
    TlsFailure(String),
    StuckAtStartup {
        component_size: Option<u32>,
        /// True if the member's `gvwstate.dat` is older than a peer's, which blocks PC recovery.
        has_stale_view: bool,
    },
    /// Position recovery (`--wsrep-recover`) has failed repeatedly and is being retried.
    UnknownPositionRecoveryFailing(PositionStatus),
    StartingPositionRecovery,
    /// The member has this many uncommitted row changes left to roll back.
    StartingRollback(u64),
    /// The member caused the last SST to fail. Holds its error.
    SstStuckOwnError(SstRole, String),
    /// The named donor caused the last SST to this member to fail.
    JoiningAfterDonorFailure(String),
    StartingSqlNotOpen {
        /// True if there is a primary component to join.
        is_joining: bool,
    },
    ManuallyDesynced,
    /// The member is a donor for a state transfer or a backup.
    Donor,
    DonorStuck(TransferStall),
    /// The member stays Donor/Desynced although its state transfer has ended.
    DonorStuckWithoutTransfer,
    /// The member is Donor/Desynced without any joiner, so a backup or a global read lock is the cause.
    DonorReadLocked {
        /// Number of write-sets waiting to be applied.
        recv_queue: u64,
    },
    RejectingQueries,
    SessionsCannotWrite(Vec<BrokenDefault>),
    WritesStalled(WriteStall),
    /// The data files of the listed tables are missing.
    TableMissing(TableCountWithExamples),
    ReadOnly,
    CausingFlowControl {
        /// Number of write-sets waiting to be applied.
        recv_queue: u64,
        /// Latency of a small write and fsync; `None` unless the disk is slow.
        disk_write_ms: Option<u64>,
    },
    /// Peers have listed the member in `wsrep_evs_delayed` this many times.
    Flapping(u32),
    Fenced(Fence),
    /// The member is down and may not join the running cluster, or not yet. Holds the reason.
    JoinRefused(JoinRefused),
    /// Galera found the member ahead of the cluster, aborted and zeroed its position. Holds the error log line.
    AheadOfCluster(String),
    MemberCrashLoop {
        consecutive_crashes: u32,
        last_exit: Option<String>,
    },
    /// The member has data but no known position. Holds the reason.
    UnknownPosition(String),
    NoData,
    /// The member needs an SST, and waits because every possible donor differs. Names those donors.
    DonorsDiffer(Vec<String>),
    /// The member's `gvwstate.dat` is corrupt. Holds the parse error.
    GvwstateUnreadable(String),
    /// The member is too far behind for IST. Holds the oldest seqno in any donor's gcache.
    StaleMemberNeedsSst(u64),
    /// The member is this many transactions behind the most advanced member.
    StaleMemberBehind(u64),
    /// The member is at the highest seqno, but its `gvwstate.dat` is older than a peer's.
    StaleMemberOlderView,
    MemberDown(SupervisorPresence),
}

/// A directory that `mariadbd` cannot write to. String fields hold the error from the write test.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DiskFault {
    DatadirNotWritable(String),
    DatadirFull(DiskSpace),
    TmpDirNotWritable(String),
    LogDirNotWritable(String),
}

impl fmt::Display for DiskFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DiskFault::DatadirNotWritable(fault) => f.write_str(fault),
            DiskFault::DatadirFull(space) => write!(f, "the persistent disk is full: {space}"),
            DiskFault::TmpDirNotWritable(fault) => {
                write!(f, "{fault}; statements that need a temporary file fail")
            }
            DiskFault::LogDirNotWritable(fault) => {
                write!(f, "{fault}; state transfer scripts fail when they write their logs")
            }
        }
    }
}

/// Next step for a member that Galera has evicted, which can rejoin only after a restart.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EvictedMemberNextStep {
    RestartedBySupervisor,
    /// The supervisor is not running, so an operator must restart `mariadbd`.
    NeedsManualRestart,
    /// `mariadbd` has already exited and can be started again.
    Exited,
}

/// Whether the supervisor is running on a member whose `mariadbd` is down.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SupervisorPresence {
    /// The supervisor is running. Holds its status message.
    Supervised(String),
    /// The supervisor is not running. Holds the error from contacting it.
    Unsupervised(String),
}

impl MemberFinding {
    pub fn code(&self) -> MemberCode {
        match self {
            Self::MemberOk => MemberCode::MemberOk,
            Self::IdentityMismatch(_)
            | Self::AgentUnreachableBadResponse
            | Self::AgentUnreachableCertificateExpired
            | Self::AgentUnreachableNameUnresolved
            | Self::ReleaseNotUnderstood(_)
            | Self::AgentUnreachableServerUp { .. }
            | Self::AgentUnreachableJobsStopped
            | Self::AgentUnreachableNoPeerToAsk => MemberCode::AgentUnreachable,
            Self::ObserverPartitioned(_) | Self::MinorityPartitioned | Self::Evicted(_) | Self::Flapping(_) => {
                MemberCode::NetworkFault
            }
            Self::WritesStalled(WriteStall { cause: StallCause::Flapping, .. }) => MemberCode::NetworkFault,
            Self::MemberLost(_) => MemberCode::MemberLost,
            Self::DiskFull(..) => MemberCode::DiskFull,
            Self::Leaving
            | Self::Fenced(_)
            | Self::NoData
            | Self::DonorsDiffer(_)
            | Self::GvwstateUnreadable(_)
            | Self::StaleMemberNeedsSst(_)
            | Self::StaleMemberBehind(_)
            | Self::StaleMemberOlderView
            | Self::MemberDown(_) => MemberCode::MemberDown,
            Self::Inconsistent { .. }
            | Self::InconsistentAfterFailedDdl { .. }
            | Self::InconsistentLikeAllReachable { .. } => MemberCode::Inconsistent,
            Self::WsrepDisabled
            | Self::ClusterNameMismatch
            | Self::TlsFailure(_)
            | Self::ManuallyDesynced
            | Self::RejectingQueries
            | Self::SessionsCannotWrite(_)
            | Self::ReadOnly => MemberCode::Misconfigured,
            Self::NonPrimary | Self::Disconnected => MemberCode::NonPrimary,
            Self::TooManyConnections { .. } => MemberCode::TooManyConnections,
            Self::SqlHung | Self::WritesStalled(_) | Self::CausingFlowControl { .. } => MemberCode::WritesStalled,
            Self::AccessDenied
            | Self::AdminAccountMissing
            | Self::LoginsHang(_)
            | Self::SqlFailingError(_)
            | Self::SqlFailingNoWsrepStatus
            | Self::SqlFailingUnexpectedState(_)
            | Self::SqlFailingNotReady => MemberCode::SqlFailing,
            Self::SstStuckFailed { .. }
            | Self::SstStuckOwnError(..)
            | Self::SstStuckNoProgress(_)
            | Self::DonorStuck(_)
            | Self::DonorStuckWithoutTransfer => MemberCode::TransferStuck,
            Self::SstReceiving { .. }
            | Self::JoiningIst { .. }
            | Self::JoiningAfterDonorFailure(_)
            | Self::JoiningStateRequested
            | Self::JoiningCatchingUp
            | Self::StartingSqlNotOpen { is_joining: true } => MemberCode::Joining,
            Self::StuckAtStartup { .. } => MemberCode::StuckAtStartup,
            Self::UnknownPositionRecoveryFailing(_) | Self::UnknownPosition(_) => MemberCode::JoinRefused,
            Self::StartingPositionRecovery
            | Self::StartingRollback(_)
            | Self::StartingSqlNotOpen { is_joining: false } => MemberCode::Starting,
            Self::Donor | Self::DonorReadLocked { .. } => MemberCode::Donor,
            Self::TableMissing(_) => MemberCode::TableMissing,
            Self::AheadOfCluster(_) => MemberCode::AheadOfCluster,
            Self::MemberCrashLoop { .. } => MemberCode::MemberCrashLoop,
            Self::JoinRefused(refusal) => match refusal {
                JoinRefused::AheadOfCluster { .. } => MemberCode::AheadOfCluster,
                JoinRefused::StateUuidMismatch { .. } | JoinRefused::UnknownPosition(_) => MemberCode::JoinRefused,
                JoinRefused::NotAppliedYet { .. } => MemberCode::Joining,
                JoinRefused::ClusterStateUuidUnknown
                | JoinRefused::BootstrapUnrecorded(_)
                | JoinRefused::ForkedHistory(_) => MemberCode::MemberDown,
            },
        }
    }

    /// Returns true if the finding says that the member's supervisor is not running and must be started first.
    pub fn is_unsupervised(&self) -> bool {
        matches!(
            self,
            MemberFinding::MemberDown(SupervisorPresence::Unsupervised(_))
                | MemberFinding::Inconsistent { unsupervised: true, .. }
        )
    }
}

impl fmt::Display for MemberFinding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            MemberFinding::MemberOk => f.write_str("serving clients"),
            MemberFinding::IdentityMismatch(reason) => f.write_str(reason),
            MemberFinding::ReleaseNotUnderstood(error) => error.fmt(f),
            MemberFinding::AgentUnreachableBadResponse => f.write_str("the agent returned an invalid response"),
            MemberFinding::AgentUnreachableCertificateExpired => f.write_str("a TLS certificate has expired"),
            MemberFinding::AgentUnreachableNameUnresolved => f.write_str("DNS does not resolve its name"),
            MemberFinding::AgentUnreachableServerUp { in_primary_component: true } => {
                f.write_str("the agent is not responding, but the member is in the primary component")
            }
            MemberFinding::AgentUnreachableServerUp { in_primary_component: false } => {
                f.write_str("the agent is not responding, but mariadbd listens on the Galera port")
            }
            MemberFinding::AgentUnreachableJobsStopped => {
                f.write_str("the VM is up, but neither the agent nor mariadbd is listening: its jobs are stopped")
            }
            MemberFinding::ObserverPartitioned(others) => {
                write!(
                    f,
                    "not reachable from this VM, but reachable from {}: this VM's network is at fault",
                    format_names(others)
                )
            }
            MemberFinding::AgentUnreachableNoPeerToAsk => {
                f.write_str("not reachable from this VM, and no other member can be asked")
            }
            MemberFinding::MemberLost(by) => write!(
                f,
                "not reachable from this VM or from {}: its VM is gone, or the network to it is down",
                format_names(by)
            ),
            MemberFinding::DiskFull(fault, removal) => match removal {
                Some(Removal::Done) => write!(f, "{fault}; it has left the cluster"),
                Some(Removal::Refused(reason)) => write!(f, "{fault}; it stays in the cluster because {reason}"),
                Some(Removal::Pending) | None => fault.fmt(f),
            },
            MemberFinding::Leaving => f.write_str("mariadbd is being stopped"),
            MemberFinding::Inconsistent { succeeded_alone, unsupervised, table, ddl_error } => {
                let ddl = ddl_error.map(|error| format!("a DDL statement ({})", describe_ddl_error(error)));
                let subject = ddl.or(table.as_ref().map(|table| format!("table {}", escape_control_characters(table))));
                write_inconsistent_message(f, *succeeded_alone, *unsupervised, subject)
            }
            MemberFinding::InconsistentAfterFailedDdl { error, obstacle } => {
                write_failed_ddl_message(f, *error, obstacle.as_deref())
            }
            MemberFinding::InconsistentLikeAllReachable { error } => write!(
                f,
                "was removed over a DDL statement that failed on every reachable member{}. Nothing is lost if the \
                 cluster recovers with all members",
                error.map_or(String::new(), |error| format!(" ({})", describe_ddl_error(error)))
            ),
            MemberFinding::WsrepDisabled => {
                f.write_str("mariadbd is running without Galera: writes to it are not replicated")
            }
            MemberFinding::NonPrimary => f.write_str("running without quorum and refusing statements (error 1047)"),
            MemberFinding::MinorityPartitioned => f.write_str(
                "running without quorum, partitioned from the primary component; it rejoins once the network is back",
            ),
            MemberFinding::Disconnected => f.write_str(
                "mariadbd is running but disconnected from the cluster; it needs a restart, which galera-start \
                 performs",
            ),
            MemberFinding::TooManyConnections { is_serving: true } => {
                f.write_str("serving connected clients, but refusing new ones: too many connections (error 1040)")
            }
            MemberFinding::TooManyConnections { is_serving: false } => {
                f.write_str("mariadbd is running, but has too many connections (error 1040)")
            }
            MemberFinding::SqlHung => f.write_str("mariadbd accepts connections, but queries time out"),
            MemberFinding::LoginsHang(seconds) => {
                write!(f, "serving connected clients, but new logins have been hanging for {seconds} s")
            }
            MemberFinding::AccessDenied => {
                f.write_str("mariadbd is running, but denies access to the agent's user (error 1045)")
            }
            MemberFinding::AdminAccountMissing => {
                f.write_str("the grant tables lack the administrator account; other accounts may be lost too")
            }
            MemberFinding::SqlFailingError(reason) => write!(f, "the SQL probe failed: {reason}"),
            MemberFinding::SqlFailingNoWsrepStatus => {
                f.write_str("mariadbd answers queries, but reports no wsrep status")
            }
            MemberFinding::SqlFailingUnexpectedState(comment) => write!(f, "unexpected Galera state: {comment}"),
            MemberFinding::SqlFailingNotReady => f.write_str("wsrep_ready is OFF, so statements are refused"),
            MemberFinding::SstStuckFailed { needs_restart: true } => {
                f.write_str("the state transfer failed, and mariadbd needs a restart")
            }
            MemberFinding::SstStuckFailed { needs_restart: false } => {
                f.write_str("the state transfer failed, but mariadbd is still waiting for it")
            }
            MemberFinding::SstReceiving { is_sst, stalled_secs: stall, progress } => {
                write!(f, "receiving {}", if *is_sst == Some(true) { "an SST" } else { "a state transfer" })?;
                progress.map_or(Ok(()), |progress| write!(f, ", {progress}"))?;
                stall.map_or(Ok(()), |seconds| {
                    write!(f, "; no data received for {seconds} s. If that lasts, check port 4444")
                })
            }
            MemberFinding::SstStuckNoProgress(TransferStall { stalled_secs, timeout_secs, is_sst }) => write!(
                f,
                "the {} has received no data for {stalled_secs} s; galera-start aborts it after {timeout_secs} s and \
                 restarts mariadbd",
                if *is_sst == Some(true) { "SST" } else { "state transfer" }
            ),
            MemberFinding::JoiningIst { member_and_cluster_seqno, stall } => {
                write_ist_progress(f, *member_and_cluster_seqno, *stall)
            }
            MemberFinding::JoiningStateRequested => f.write_str("receiving a state transfer"),
            MemberFinding::JoiningCatchingUp => f.write_str("state transfer complete; catching up with the cluster"),
            MemberFinding::Evicted(EvictedMemberNextStep::Exited) => {
                f.write_str("evicted by its peers before mariadbd exited; it can be started again")
            }
            MemberFinding::Evicted(then) => write!(
                f,
                "evicted by its peers; it can rejoin only after a restart, and {}",
                if *then == EvictedMemberNextStep::RestartedBySupervisor {
                    "galera-start restarts it"
                } else {
                    "an operator must restart it, because galera-start is not running"
                }
            ),
            MemberFinding::ClusterNameMismatch => {
                f.write_str("this member's cluster name differs from that of its peers")
            }
            MemberFinding::TlsFailure(line) => write!(f, "the TLS handshake with its peers fails: {line}"),
            MemberFinding::StuckAtStartup { component_size, has_stale_view } => {
                let group = component_size.map_or(String::new(), |size| format!(" of {size}"));
                let stale = if *has_stale_view {
                    "; its saved view is older than another member's, which keeps the others from becoming primary"
                } else {
                    ""
                };
                write!(
                    f,
                    "stuck at startup in a component{group} without quorum: port 4567 is open and 3306 is not{stale}; \
                     Galera never times out here, and mariadbd ignores SIGTERM meanwhile"
                )
            }
            MemberFinding::UnknownPositionRecoveryFailing(position) => {
                write!(f, "galera-start is retrying position recovery, which failed before: {position}")
            }
            MemberFinding::StartingRollback(rows) => {
                write!(f, "rolling back an uncommitted transaction before it joins; about {rows} rows are left")
            }
            MemberFinding::SstStuckOwnError(SstRole::Donor, error) => write!(f, "could not send an SST: {error}"),
            MemberFinding::SstStuckOwnError(SstRole::Joiner, error) => write!(f, "could not receive an SST: {error}"),
            MemberFinding::JoiningAfterDonorFailure(donor) => {
                write!(f, "its SST failed on the donor, {donor}; the next attempt prefers another donor")
            }
            MemberFinding::StartingPositionRecovery => {
                f.write_str("galera-start is recovering its position (--wsrep-recover)")
            }
            MemberFinding::StartingSqlNotOpen { .. } => {
                f.write_str("mariadbd is starting and does not accept SQL connections yet")
            }
            MemberFinding::ManuallyDesynced => {
                f.write_str("desynced manually (wsrep_desync = ON): it can fall behind without triggering flow control")
            }
            MemberFinding::Donor => f.write_str("donor for a state transfer or a backup"),
            MemberFinding::DonorStuck(TransferStall { stalled_secs, timeout_secs, .. }) => write!(
                f,
                "the outgoing state transfer has sent no data for {stalled_secs} s; galera-start aborts it after \
                 {timeout_secs} s, and this member returns to Synced"
            ),
            MemberFinding::DonorStuckWithoutTransfer => f.write_str(
                "the state transfer has ended, but Galera keeps this member desynced, and it rejects clients until \
                 mariadbd is restarted",
            ),
            MemberFinding::DonorReadLocked { recv_queue } => write!(
                f,
                "desynced although no member is joining: the cause is a backup or a global read lock (FLUSH TABLES \
                 WITH READ LOCK){}",
                format_queue_suffix(*recv_queue)
            ),
            MemberFinding::SessionsCannotWrite(settings) => {
                let settings: Vec<String> = settings.iter().map(ToString::to_string).collect();
                write!(f, "new sessions cannot write, because of its global settings: {}", settings.join("; "))
            }
            MemberFinding::RejectingQueries => {
                f.write_str("wsrep_reject_queries is set, so client queries are rejected")
            }
            MemberFinding::WritesStalled(stall) => write_stall_message(f, stall),
            MemberFinding::TableMissing(tables) => write!(
                f,
                "{tables}: the table's data file is missing or corrupt on this member. A write to the table can make it leave \
                 the cluster as inconsistent"
            ),
            MemberFinding::ReadOnly => f.write_str("read_only is ON"),
            MemberFinding::CausingFlowControl { recv_queue, disk_write_ms } => {
                write!(f, "pausing replication through flow control{}", format_queue_suffix(*recv_queue))?;
                disk_write_ms
                    .map_or(Ok(()), |took| write!(f, "; its disk is slow: {took} ms for a small write and fsync"))
            }
            MemberFinding::Flapping(times) => {
                write!(f, "serving, but reported as delayed {times} times: check its network link")
            }
            MemberFinding::Fenced(fence) => {
                write!(f, "fenced by {} for another {} s: {}", fence.owner, fence.ttl_secs, fence.reason)
            }
            MemberFinding::JoinRefused(refusal) => f.write_str(&join_refusal_message(refusal)),
            MemberFinding::AheadOfCluster(line) => write!(
                f,
                "Galera removed it for being ahead of the cluster, and zeroed its position; its data is kept ({line})"
            ),
            MemberFinding::MemberCrashLoop { consecutive_crashes, last_exit } => {
                write!(f, "mariadbd crashed {consecutive_crashes} times in a row before reaching Synced")?;
                last_exit.as_ref().map_or(Ok(()), |end| write!(f, "; last exit: {end}"))
            }
            MemberFinding::UnknownPosition(reason) => f.write_str(reason),
            MemberFinding::NoData => f.write_str("no data: the persistent disk is new or was replaced"),
            MemberFinding::DonorsDiffer(donors) => {
                write!(f, "it needs an SST, but the data of {} is known to differ", format_names(donors))
            }
            MemberFinding::GvwstateUnreadable(reason) => write!(f, "{reason}; the file is ignored"),
            MemberFinding::StaleMemberNeedsSst(oldest) => {
                write!(
                    f,
                    "this member lacks transactions before seqno {oldest}, the oldest available for IST, so it needs \
                     an SST"
                )
            }
            MemberFinding::StaleMemberBehind(by) => {
                write!(f, "{by} transaction{} behind another member", if *by == 1 { "" } else { "s" })
            }
            MemberFinding::StaleMemberOlderView => f.write_str("its saved view is older than another member's"),
            MemberFinding::MemberDown(SupervisorPresence::Supervised(detail)) => {
                write!(f, "mariadbd is down; galera-start: {detail}")
            }
            MemberFinding::MemberDown(SupervisorPresence::Unsupervised(reason)) => {
                write!(f, "mariadbd is not running; {reason}")
            }
        }
    }
}

/// Formats the receive queue length. Omits an empty queue, which may be a momentary reading.
fn format_queue_suffix(queue: u64) -> String {
    if queue == 0 { String::new() } else { format!("; {queue} transactions are in its receive queue") }
}

/// Returns the error number, with the usual cause if the error is one that makes DDL fail on some members only.
pub(super) fn describe_ddl_error(error: u16) -> String {
    let cause = match error {
        1317 => ": the statement was interrupted",
        // Only on a server without the release's patches.
        1969 => ": max_statement_time was exceeded",
        1021 | 1114 | 1878 => ": a disk is full",
        _ => "",
    };
    format!("error {error}{cause}")
}

fn write_failed_ddl_message(f: &mut fmt::Formatter<'_>, error: Option<u16>, obstacle: Option<&str>) -> fmt::Result {
    let error = error.map_or(String::new(), |error| format!(" ({})", describe_ddl_error(error)));
    write!(f, "was removed because a DDL statement failed here{error}. It may have taken effect on the other members")?;
    match obstacle {
        Some(obstacle) => write!(f, ". The member waits: {obstacle}"),
        None => f.write_str(". The member quarantines its data and rejoins by SST"),
    }
}

fn write_inconsistent_message(
    f: &mut fmt::Formatter<'_>,
    succeeded_alone: bool,
    unsupervised: bool,
    subject: Option<String>,
) -> fmt::Result {
    write!(
        f,
        "lost an inconsistency vote{} and was removed from the cluster. It may hold rows that no other member has. Its \
         data is kept until an operator decides",
        subject.map_or(String::new(), |subject| format!(" over {subject}"))
    )?;
    // Galera's vote follows the majority, even if the majority's result was the failure.
    if succeeded_alone {
        f.write_str(
            ". A statement succeeded here but failed on the others: check their error (\"initiates vote\" in \
             mariadb.err.log). If their disks were full, for example, only this member has commits that clients saw \
             acknowledged",
        )?;
    }
    if unsupervised {
        f.write_str(". galera-start must be running to resolve this: run `monit start mariadb` first")?;
    }
    Ok(())
}

/// Writes the progress or stall of an IST. `at` holds the member's seqno and the cluster's.
fn write_ist_progress(f: &mut fmt::Formatter<'_>, at: Option<(u64, u64)>, stall: Option<TransferStall>) -> fmt::Result {
    let progress = at.map_or(String::new(), |(own, all)| format!(" at seqno {own} of {all}"));
    match stall {
        None => write!(f, "receiving an IST{progress}"),
        Some(stall) => write!(
            f,
            "IST stalled{progress} for {} s: check that port 4568 is open between the members. galera-start aborts it \
             after {} s and restarts mariadbd",
            stall.stalled_secs, stall.timeout_secs
        ),
    }
}

fn write_stall_message(f: &mut fmt::Formatter<'_>, stall: &WriteStall) -> fmt::Result {
    let WriteStall { stalled_secs, cause, removal } = stall;
    match removal {
        // While the fault lasts, the finding is `DiskFull`.
        Removal::Done if cause.is_disk() => {
            f.write_str("left the cluster because of its disk, which is writable again")
        }
        Removal::Done if *cause == StallCause::Flapping => {
            write!(f, "stays out of the cluster for a while, because {cause}, which pauses writes each time")
        }
        Removal::Done => write!(f, "left the cluster because it blocked writes: {cause}"),
        Removal::Pending | Removal::Refused(RemovalRefused::Progressing) => {
            write!(f, "writes have been blocked for {stalled_secs} s: {cause}")
        }
        Removal::Refused(reason) => {
            write!(
                f,
                "writes have been blocked for {stalled_secs} s: {cause}; it stays in the cluster because {reason}"
            )
        }
    }
}
