//! How one member is, with what that rests on. The sentence is made in `words`.

use std::fmt;

use protocol::format::format_names;
use protocol::rules::join::{JoinRefused, join_refusal_message};
use protocol::supervisor::status::ServerActivity;
use protocol::types::fence::Fence;
use protocol::types::observation::{SstProgress, StartMode, TransferStall, WriteStall};
use protocol::types::position_status::PositionStatus;

use super::codes::MemberCode;
use super::evidence::MemberEvidence;

/// What was found of one member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MemberFinding {
    /// It is Synced in the primary component, and takes clients.
    MemberOk,
    /// Another instance answered in its place, as this says.
    IdentityMismatch(String),
    /// Its agent answers, and nothing that can be used.
    AgentUnreachableBadResponse,
    /// Only its agent is silent: the primary component counts it, or else its `mariadbd` listens.
    AgentUnreachableServerUp {
        /// Whether the primary component counts it.
        in_primary_component: bool,
    },
    /// Its VM answers, and neither agent nor `mariadbd` listens.
    AgentUnreachableJobsStopped,
    /// We do not reach it, and these members do.
    ObserverPartitioned(Vec<String>),
    /// We do not reach it, and nobody else can be asked.
    AgentUnreachableNoPeerToAsk,
    /// Neither we nor these members reach it.
    MemberLost(Vec<String>),
    /// Nothing is known but logs, and there is none of it.
    AgentUnreachableNoLog,
    /// A directory that it needs takes no write.
    DiskFull(DiskFault),
    /// It is being stopped.
    Leaving,
    /// The others voted it out.
    Inconsistent {
        /// Whether it carried out what the others failed at: it may have what clients were told is committed.
        succeeded_alone: bool,
        /// Whether `galera-start` must be started before anything can be decided.
        unsupervised: bool,
    },
    /// It serves without Galera.
    WsrepDisabled,
    /// It lives without quorum, and nobody has one.
    NonPrimary,
    /// It lives without quorum, and others have one.
    MinorityPartitioned,
    /// It lives in no group of members.
    Disconnected,
    /// No connection is left (1040).
    TooManyConnections {
        /// Whether it serves those that are connected.
        is_serving: bool,
    },
    /// It takes connections and does not answer.
    SqlHung,
    /// It refuses the agent's user (1045).
    AccessDenied,
    /// It answers with this error.
    SqlFailingError(String),
    /// It answers, and tells nothing of Galera.
    SqlFailingNoWsrepStatus,
    /// It is in a state that has no name here: what Galera calls it.
    SqlFailingUnexpectedState(String),
    /// `wsrep_ready` is OFF.
    SqlFailingNotReady,
    /// Its state transfer failed.
    SstStuckFailed {
        /// Whether its server ends only when it is restarted.
        needs_restart: bool,
    },
    /// It receives its state by a script.
    SstReceiving {
        /// Whether that is a full copy; none while it is not known.
        is_sst: Option<bool>,
        /// For so many seconds nothing has arrived.
        stalled_secs: Option<u64>,
        /// How far it has come.
        progress: Option<SstProgress>,
    },
    /// It receives its state, and nothing has arrived for half of the time that it is given.
    SstStuckNoProgress(TransferStall),
    /// It receives what it has missed (IST).
    JoiningIst {
        /// Where it is, and where the cluster is.
        member_and_cluster_seqno: Option<(u64, u64)>,
        /// Where it stands still.
        stall: Option<TransferStall>,
    },
    /// It asks for its state, or receives it.
    JoiningStateRequested,
    /// It has its state, and applies what came meanwhile.
    JoiningCatchingUp,
    /// The others evicted it.
    Evicted(EvictionOutcome),
    /// Its peers are of another group.
    ClusterNameMismatch,
    /// It and its peers do not agree on TLS: what the log says.
    TlsFailure(String),
    /// It waits at start-up for a primary component.
    StuckAtStartup {
        /// How many are in its component.
        component_size: Option<u32>,
        /// Whether its saved view is older than another member's, and so keeps the others waiting.
        has_stale_view: bool,
    },
    /// Its position was not found, and is looked for again and again.
    UnknownPositionRecoveryFailing(PositionStatus),
    /// Its position is being found.
    StartingPositionRecovery,
    /// `mariadbd` runs, and has not opened SQL.
    StartingSqlNotOpen {
        /// Whether there is a primary component to join.
        is_joining: bool,
    },
    /// `wsrep_desync` is ON.
    ManuallyDesynced,
    /// It gives its state to another member, or to a backup.
    Donor,
    /// It gives its state, and sends nothing of it any more.
    DonorStuck(TransferStall),
    /// Nobody joins from it: a backup or a read lock holds it, and so many transactions wait.
    DonorReadLocked {
        /// Transactions that wait.
        recv_queue: u64,
    },
    /// `wsrep_reject_queries` is on.
    RejectingQueries,
    /// Writes do not get through.
    WritesStalled(WriteStall),
    /// These tables have no file.
    TableMissing(Vec<String>),
    /// `read_only` is ON.
    ReadOnly,
    /// All others wait for it.
    CausingFlowControl {
        /// Transactions that wait here.
        recv_queue: u64,
        /// How many milliseconds a small write takes, where that is slow.
        disk_write_ms: Option<u64>,
    },
    /// The others found it late so many times.
    Flapping(u32),
    /// An order holds it.
    Fenced(Fence),
    /// It must not join the cluster that runs, or not yet.
    JoinRefused(JoinRefused),
    /// It was ahead of the cluster, and Galera zeroed its position: what the log says.
    AheadOfCluster(String),
    /// `mariadbd` died again and again before it was Synced.
    MemberCrashLoop {
        /// So many times in a row.
        consecutive_crashes: u32,
        /// With what it last ended.
        last_exit: Option<String>,
    },
    /// It has data, and nothing tells where it stands: why.
    UnknownPosition(String),
    /// It has no data.
    NoData,
    /// Its saved view cannot be read: why.
    GvwstateUnreadable(String),
    /// It lacks transactions older than this one, the oldest that IST can bring.
    StaleMemberNeedsSst(u64),
    /// It is so many transactions behind another member.
    StaleMemberBehind(u64),
    /// Its saved view is older than another member's.
    StaleMemberOlderView,
    /// `mariadbd` does not run.
    MemberDown(MemberSupervision),
}

/// A directory that takes no write, with what was met.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DiskFault {
    /// That of the data, which can halt all members.
    DatadirNotWritable(String),
    /// The same: so many bytes are left.
    DatadirFull(u64),
    /// That of temporary files.
    TmpDirNotWritable(String),
    /// That of logs.
    LogDirNotWritable(String),
}

impl fmt::Display for DiskFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const CLUSTER_HALT_NOTE: &str = "a member that cannot write can halt all others";
        match self {
            DiskFault::DatadirNotWritable(fault) => write!(f, "{fault}; {CLUSTER_HALT_NOTE}"),
            DiskFault::DatadirFull(left) => write!(f, "the persistent disk has {left} bytes left; {CLUSTER_HALT_NOTE}"),
            DiskFault::TmpDirNotWritable(fault) => {
                write!(f, "{fault}; statements that need a temporary file fail")
            }
            DiskFault::LogDirNotWritable(fault) => write!(f, "{fault}; scripts of state transfers end where they log"),
        }
    }
}

/// What becomes of a member that the others evicted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EvictionOutcome {
    /// `galera-start` restarts it.
    RestartedBySupervisor,
    /// A person must restart it.
    NeedsManualRestart,
    /// It has ended.
    Exited,
}

/// Who looks after a member that is down.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MemberSupervision {
    /// `galera-start`, which says what it is at.
    Supervised(String),
    /// Nobody: why.
    Unsupervised(String),
}

impl MemberFinding {
    /// Its code.
    pub fn code(&self) -> MemberCode {
        match self {
            MemberFinding::MemberOk => MemberCode::MemberOk,
            MemberFinding::IdentityMismatch(_) => MemberCode::IdentityMismatch,
            MemberFinding::AgentUnreachableBadResponse
            | MemberFinding::AgentUnreachableServerUp { .. }
            | MemberFinding::AgentUnreachableJobsStopped
            | MemberFinding::AgentUnreachableNoPeerToAsk
            | MemberFinding::AgentUnreachableNoLog => MemberCode::AgentUnreachable,
            MemberFinding::ObserverPartitioned(_) => MemberCode::ObserverPartitioned,
            MemberFinding::MemberLost(_) => MemberCode::MemberLost,
            MemberFinding::DiskFull(_) => MemberCode::DiskFull,
            MemberFinding::Leaving => MemberCode::Leaving,
            MemberFinding::Inconsistent { .. } => MemberCode::Inconsistent,
            MemberFinding::WsrepDisabled => MemberCode::WsrepDisabled,
            MemberFinding::NonPrimary => MemberCode::NonPrimary,
            MemberFinding::MinorityPartitioned => MemberCode::MinorityPartitioned,
            MemberFinding::Disconnected => MemberCode::Disconnected,
            MemberFinding::TooManyConnections { .. } => MemberCode::TooManyConnections,
            MemberFinding::SqlHung => MemberCode::SqlHung,
            MemberFinding::AccessDenied => MemberCode::AccessDenied,
            MemberFinding::SqlFailingError(_)
            | MemberFinding::SqlFailingNoWsrepStatus
            | MemberFinding::SqlFailingUnexpectedState(_)
            | MemberFinding::SqlFailingNotReady => MemberCode::SqlFailing,
            MemberFinding::SstStuckFailed { .. } | MemberFinding::SstStuckNoProgress(_) => MemberCode::SstStuck,
            MemberFinding::SstReceiving { .. } => MemberCode::SstReceiving,
            MemberFinding::JoiningIst { .. }
            | MemberFinding::JoiningStateRequested
            | MemberFinding::JoiningCatchingUp => MemberCode::Joining,
            MemberFinding::Evicted(_) => MemberCode::Evicted,
            MemberFinding::ClusterNameMismatch => MemberCode::ClusterNameMismatch,
            MemberFinding::TlsFailure(_) => MemberCode::TlsFailure,
            MemberFinding::StuckAtStartup { .. } => MemberCode::StuckAtStartup,
            MemberFinding::UnknownPositionRecoveryFailing(_) | MemberFinding::UnknownPosition(_) => {
                MemberCode::UnknownPosition
            }
            MemberFinding::StartingPositionRecovery => MemberCode::Starting,
            MemberFinding::StartingSqlNotOpen { is_joining } => {
                if *is_joining {
                    MemberCode::Joining
                } else {
                    MemberCode::Starting
                }
            }
            MemberFinding::ManuallyDesynced => MemberCode::ManuallyDesynced,
            MemberFinding::Donor | MemberFinding::DonorReadLocked { .. } => MemberCode::Donor,
            MemberFinding::DonorStuck(_) => MemberCode::DonorStuck,
            MemberFinding::RejectingQueries => MemberCode::RejectingQueries,
            MemberFinding::WritesStalled(_) => MemberCode::WritesStalled,
            MemberFinding::TableMissing(_) => MemberCode::TableMissing,
            MemberFinding::ReadOnly => MemberCode::ReadOnly,
            MemberFinding::CausingFlowControl { .. } => MemberCode::CausingFlowControl,
            MemberFinding::Flapping(_) => MemberCode::Flapping,
            MemberFinding::Fenced(_) => MemberCode::Fenced,
            MemberFinding::AheadOfCluster(_) => MemberCode::AheadOfCluster,
            MemberFinding::JoinRefused(refusal) => match refusal {
                JoinRefused::AheadOfCluster { .. } => MemberCode::AheadOfCluster,
                JoinRefused::StateUuidMismatch { .. } => MemberCode::StateUuidMismatch,
                JoinRefused::OwnPositionUnknown(_) => MemberCode::UnknownPosition,
                JoinRefused::NotAppliedYet { .. } => MemberCode::Joining,
                JoinRefused::ClusterStateUuidUnknown
                | JoinRefused::BootstrapUnrecorded(_)
                | JoinRefused::ForkedHistory(_) => MemberCode::MemberDown,
            },
            MemberFinding::MemberCrashLoop { .. } => MemberCode::MemberCrashLoop,
            MemberFinding::NoData => MemberCode::NoData,
            MemberFinding::GvwstateUnreadable(_) => MemberCode::GvwstateUnreadable,
            MemberFinding::StaleMemberNeedsSst(_)
            | MemberFinding::StaleMemberBehind(_)
            | MemberFinding::StaleMemberOlderView => MemberCode::StaleMember,
            MemberFinding::MemberDown(_) => MemberCode::MemberDown,
        }
    }

    /// Whether nothing of ours runs on its VM that could look after it: it is started before anything else is decided.
    pub fn is_unsupervised(&self) -> bool {
        matches!(
            self,
            MemberFinding::MemberDown(MemberSupervision::Unsupervised(_))
                | MemberFinding::Inconsistent { unsupervised: true, .. }
        )
    }
}

impl MemberFinding {
    pub(super) fn already_states(&self, evidence: &MemberEvidence) -> bool {
        match (self, evidence) {
            (
                MemberFinding::MemberDown(MemberSupervision::Supervised(detail)),
                MemberEvidence::SupervisorDetail(same),
            ) => detail == same,
            (MemberFinding::Inconsistent { .. }, MemberEvidence::SupervisorDetail(detail)) => {
                *detail == ServerActivity::Inconsistent.to_string()
            }
            (MemberFinding::StartingSqlNotOpen { .. }, MemberEvidence::SupervisorDetail(detail)) => {
                *detail == ServerActivity::Starting(StartMode::Join).to_string()
            }
            (MemberFinding::IdentityMismatch(reason), MemberEvidence::Unreachable(same)) => reason == same,
            (
                MemberFinding::TlsFailure(line) | MemberFinding::AheadOfCluster(line),
                MemberEvidence::ErrorLogLine(same, _),
            ) => line == same,
            (MemberFinding::MemberCrashLoop { last_exit: Some(end), .. }, MemberEvidence::LastExit(same)) => {
                end == same
            }
            (MemberFinding::MemberLost(by), MemberEvidence::UnreachableFrom(same)) => by == same,
            (
                MemberFinding::AgentUnreachableJobsStopped,
                MemberEvidence::Unreachable(_) | MemberEvidence::GaleraPortProbe(_),
            ) => true,
            (
                MemberFinding::AgentUnreachableServerUp { in_primary_component: true },
                MemberEvidence::InPrimaryComponent,
            ) => true,
            (
                MemberFinding::AgentUnreachableServerUp { in_primary_component: false },
                MemberEvidence::GaleraPortProbe(_),
            ) => true,
            _ => false,
        }
    }
}

impl fmt::Display for MemberFinding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            MemberFinding::MemberOk => f.write_str("it serves"),
            MemberFinding::IdentityMismatch(reason) => f.write_str(reason),
            MemberFinding::AgentUnreachableBadResponse => {
                f.write_str("its agent answers, and the answer cannot be used")
            }
            MemberFinding::AgentUnreachableServerUp { in_primary_component: true } => {
                f.write_str("only its agent does not answer; it is in the primary component")
            }
            MemberFinding::AgentUnreachableServerUp { in_primary_component: false } => {
                f.write_str("only its agent does not answer; its mariadbd listens on the group port")
            }
            MemberFinding::AgentUnreachableJobsStopped => {
                f.write_str("its VM answers, and neither agent nor mariadbd listens: its jobs do not run")
            }
            MemberFinding::ObserverPartitioned(others) => {
                write!(
                    f,
                    "it is not reached from here, and {} can reach it: the network here is at fault",
                    format_names(others)
                )
            }
            MemberFinding::AgentUnreachableNoPeerToAsk => {
                f.write_str("it is not reached from here, and no other member can be asked")
            }
            MemberFinding::MemberLost(by) => write!(
                f,
                "it is reached neither from here nor by {}: its VM is gone, or the network to it is cut",
                format_names(by)
            ),
            MemberFinding::AgentUnreachableNoLog => f.write_str("there is no log of it, so nothing is known of it"),
            MemberFinding::DiskFull(fault) => fault.fmt(f),
            MemberFinding::Leaving => f.write_str("it is being stopped"),
            MemberFinding::Inconsistent { succeeded_alone, unsupervised } => {
                write_inconsistent_message(f, *succeeded_alone, *unsupervised)
            }
            MemberFinding::WsrepDisabled => {
                f.write_str("it serves without Galera: what is written to it reaches no other member")
            }
            MemberFinding::NonPrimary => f.write_str("it runs without quorum and refuses statements (error 1047)"),
            MemberFinding::MinorityPartitioned => f.write_str(
                "it runs without quorum, cut off from the members that have one; it rejoins once the network is back",
            ),
            MemberFinding::Disconnected => f.write_str(
                "its mariadbd runs, and is in no group of members; it needs a restart, which galera-start does",
            ),
            MemberFinding::TooManyConnections { is_serving: true } => f.write_str(
                "it serves the clients that are connected, and has no connection left for others (error 1040)",
            ),
            MemberFinding::TooManyConnections { is_serving: false } => {
                f.write_str("it runs, and has no connection left (error 1040)")
            }
            MemberFinding::SqlHung => f.write_str("it takes connections and does not answer in time"),
            MemberFinding::AccessDenied => f.write_str("it runs, and refuses the agent's user (error 1045)"),
            MemberFinding::SqlFailingError(reason) => write!(f, "it answers with an error: {reason}"),
            MemberFinding::SqlFailingNoWsrepStatus => f.write_str("it answers, and has no Galera status"),
            MemberFinding::SqlFailingUnexpectedState(comment) => write!(f, "Galera calls its state {comment}"),
            MemberFinding::SqlFailingNotReady => f.write_str("wsrep_ready is OFF: it refuses statements"),
            MemberFinding::SstStuckFailed { needs_restart: true } => {
                f.write_str("its state transfer failed, and it needs a restart")
            }
            MemberFinding::SstStuckFailed { needs_restart: false } => {
                f.write_str("its state transfer failed, and it still waits for it")
            }
            MemberFinding::SstReceiving { is_sst, stalled_secs: stall, progress } => {
                write!(f, "it receives {}", if *is_sst == Some(true) { "a full copy (SST)" } else { "its state" })?;
                progress.map_or(Ok(()), |progress| write!(f, ", {progress}"))?;
                stall.map_or(Ok(()), |seconds| write!(f, "; nothing has arrived for {seconds} s"))
            }
            MemberFinding::SstStuckNoProgress(TransferStall { stalled_secs, timeout_secs, is_sst }) => write!(
                f,
                "nothing of its {} has arrived for {stalled_secs} s; galera-start gives the transfer up after {timeout_secs} s, \
                 and restarts it",
                if *is_sst == Some(true) { "full copy (SST)" } else { "state" }
            ),
            MemberFinding::JoiningIst { member_and_cluster_seqno, stall } => {
                write_ist_progress(f, *member_and_cluster_seqno, *stall)
            }
            MemberFinding::JoiningStateRequested => f.write_str("it is receiving its state"),
            MemberFinding::JoiningCatchingUp => f.write_str("it has its state and is catching up"),
            MemberFinding::Evicted(EvictionOutcome::Exited) => {
                f.write_str("the others evicted it before it ended; it may be started again")
            }
            MemberFinding::Evicted(then) => write!(
                f,
                "the others evicted it; it takes part again only after a restart, and {}",
                if *then == EvictionOutcome::RestartedBySupervisor {
                    "galera-start restarts it"
                } else {
                    "an operator must restart it, because galera-start does not run"
                }
            ),
            MemberFinding::ClusterNameMismatch => f.write_str("its peers are of a group of another name"),
            MemberFinding::TlsFailure(line) => write!(f, "it and its peers do not agree on TLS: {line}"),
            MemberFinding::StuckAtStartup { component_size, has_stale_view } => {
                let group = component_size.map_or(String::new(), |size| format!(" of {size}"));
                let stale = if *has_stale_view {
                    "; its saved view is older than another member's, which keeps the others from becoming primary"
                } else {
                    ""
                };
                write!(
                    f,
                    "it waits at start-up in a component{group} without quorum: port 4567 is open and 3306 is \
                     not{stale}; Galera has no time-out for that, and mariadbd ignores SIGTERM meanwhile"
                )
            }
            MemberFinding::UnknownPositionRecoveryFailing(position) => {
                write!(f, "galera-start looks for its position once more, which failed before: {position}")
            }
            MemberFinding::StartingPositionRecovery => f.write_str("galera-start is finding its position"),
            MemberFinding::StartingSqlNotOpen { .. } => {
                f.write_str("its mariadbd was started and has not opened SQL yet")
            }
            MemberFinding::ManuallyDesynced => f.write_str(
                "it was desynced by hand (wsrep_desync = ON): it may fall behind without holding up the others",
            ),
            MemberFinding::Donor => f.write_str("it gives its state to another member, or to a backup"),
            MemberFinding::DonorStuck(TransferStall { stalled_secs, timeout_secs, .. }) => write!(
                f,
                "its transfer has sent nothing for {stalled_secs} s; galera-start ends it after {timeout_secs} s, and this member \
                 is Synced again"
            ),
            MemberFinding::DonorReadLocked { recv_queue } => write!(
                f,
                "no member joins from it: a backup, or a session with a global read lock (FLUSH TABLES WITH READ \
                 LOCK), holds it{}",
                format_queue_suffix(*recv_queue)
            ),
            MemberFinding::RejectingQueries => f.write_str("wsrep_reject_queries turns clients away"),
            MemberFinding::WritesStalled(stall) => write_stall_message(f, stall),
            MemberFinding::TableMissing(tables) => write!(
                f,
                "{}: the file of this table is missing here. After the first write to it, the others vote this member \
                 out",
                format_names(tables)
            ),
            MemberFinding::ReadOnly => f.write_str("read_only is ON"),
            MemberFinding::CausingFlowControl { recv_queue, disk_write_ms } => {
                write!(f, "all others wait for it{}", format_queue_suffix(*recv_queue))?;
                disk_write_ms
                    .map_or(Ok(()), |took| write!(f, "; its disk is slow: {took} ms for a small write and its sync"))
            }
            MemberFinding::Flapping(times) => write!(f, "it serves, and was late {times} times: look at its link"),
            MemberFinding::Fenced(fence) => {
                write!(f, "held by {} for {} s more: {}", fence.owner, fence.ttl_secs, fence.reason)
            }
            MemberFinding::JoinRefused(refusal) => f.write_str(&join_refusal_message(refusal)),
            MemberFinding::AheadOfCluster(line) => write!(
                f,
                "it is ahead of the cluster: Galera found out, aborted, and zeroed its position; its data is still \
                 there ({line})"
            ),
            MemberFinding::MemberCrashLoop { consecutive_crashes, last_exit } => {
                write!(f, "its mariadbd died {consecutive_crashes} times in a row before it was Synced")?;
                last_exit.as_ref().map_or(Ok(()), |end| write!(f, ", at last with: {end}"))
            }
            MemberFinding::UnknownPosition(reason) => f.write_str(reason),
            MemberFinding::NoData => f.write_str("it has no data: its disk is new, or another one than before"),
            MemberFinding::GvwstateUnreadable(reason) => write!(f, "{reason}; it counts as none"),
            MemberFinding::StaleMemberNeedsSst(oldest) => {
                write!(f, "it lacks transactions older than {oldest}, the oldest that IST can bring: it needs an SST")
            }
            MemberFinding::StaleMemberBehind(by) => {
                write!(f, "it is {by} transaction{} behind another member", if *by == 1 { "" } else { "s" })
            }
            MemberFinding::StaleMemberOlderView => f.write_str("its saved view is older than another member's"),
            MemberFinding::MemberDown(MemberSupervision::Supervised(detail)) => {
                write!(f, "its mariadbd is down; galera-start: {detail}")
            }
            MemberFinding::MemberDown(MemberSupervision::Unsupervised(reason)) => {
                write!(f, "its mariadbd does not run; {reason}")
            }
        }
    }
}

/// A queue may be empty at the moment at which it is read, which says nothing.
fn format_queue_suffix(queue: u64) -> String {
    if queue == 0 { String::new() } else { format!("; {queue} transactions are queued here") }
}

fn write_inconsistent_message(f: &mut fmt::Formatter<'_>, succeeded_alone: bool, unsupervised: bool) -> fmt::Result {
    f.write_str(
        "the others voted it out: its data differs from theirs, and the minority may be right; its data is kept until \
         an operator decides",
    )?;
    // Galera counts members, and not what they say.
    if succeeded_alone {
        f.write_str(
            ". It carried out what the others failed at: look what they failed with (\"initiates vote\" in \
             mariadb.err.log). Where their disks were full, say, it has what clients were told is committed, and they \
             do not",
        )?;
    }
    if unsupervised {
        f.write_str(". galera-start does not run, and is needed for that: `monit start mariadb` first")?;
    }
    Ok(())
}

/// Only what it has missed: how far that is, and whether it goes on.
fn write_ist_progress(f: &mut fmt::Formatter<'_>, at: Option<(u64, u64)>, stall: Option<TransferStall>) -> fmt::Result {
    let progress = at.map_or(String::new(), |(own, all)| format!(" at {own} of {all}"));
    match stall {
        None => write!(f, "it receives what it has missed (IST){progress}"),
        Some(stall) => write!(
            f,
            "IST stands{progress} for {} s: is port 4568 open between it and the others? galera-start gives it up after {} \
             s, and restarts it",
            stall.stalled_secs, stall.timeout_secs
        ),
    }
}

/// Writes that do not get through; what they wait for, and who may be behind it.
fn write_stall_message(f: &mut fmt::Formatter<'_>, stall: &WriteStall) -> fmt::Result {
    write!(f, "writes have not got through for {} s: {}", stall.stalled_secs, stall.blocked_statement)?;
    match (&stall.running_statement, stall.lock_holders.as_slice()) {
        (Some(behind), _) => write!(f, ", and waits for {behind}, which is at work"),
        (None, []) => Ok(()),
        (None, before) if stall.lock_holders_confirmed => {
            write!(f, "; the lock is held by session {}", before.join("; "))
        }
        (None, before) => write!(f, "; a guess: one of these sessions may hold the lock: {}", before.join("; ")),
    }
}
