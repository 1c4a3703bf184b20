//! Cluster-level findings and their operator-facing messages.

use std::fmt;

use protocol::format::format_names;
use protocol::rules::bootstrap::HistoryDivergence;
use protocol::types::lost_data::RestoreWait;

use super::codes::ClusterCode;
use super::member_differences::MemberDifferences;

/// Diagnosed state of the cluster, with the details needed for its message.
///
/// A bare `String` or `Vec<String>` holds the names of the affected members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClusterFinding {
    NoAgentReachable {
        member_count: usize,
        likely_cause: NoAgentReachableCause,
    },
    MembershipConfigMismatch,
    /// Several disjoint primary components exist. Holds the member names of each.
    SplitBrain(Vec<Vec<String>>),
    CommitsMissing {
        /// The members that still have the commits, the most advanced first.
        holders: Vec<String>,
    },
    NilStateUuid,
    ApplierDeadlock {
        members: Vec<String>,
        /// The SQL statement that is blocked by the deadlock on the first of `members`.
        statement: String,
    },
    MembersDiffer(MemberDifferences),
    Healthy {
        member_count: usize,
    },
    BootstrapInProgress(String),
    /// Members are fenced by a recovery operation in progress.
    RecoveryInProgressFenced,
    /// No member is primary yet, and the listed members are starting or recovering their position.
    RecoveryInProgressStarting(Vec<String>),
    /// A primary component exists, but none of its members (listed) accepts client queries.
    PrimaryNoUsableMember(Vec<String>),
    /// A primary component exists, but has no writer. Names the member that holds the role without being open, if any.
    PrimaryWithoutWriter(Option<String>),
    /// An empty cluster takes no clients, because it may have to be restored.
    AwaitingRestore(RestoreWait),
    /// New sessions cannot write on the named writer, which has not handed over its role.
    WriterMisconfigured(String),
    /// A primary component has no writer, because each of its candidates differs. Names them.
    OnlyDifferingCandidates(Vec<String>),
    /// The named writer is in the primary component, but the proxies cannot connect to it.
    WriterUnreached(String),
    PrimaryWritesStalled(WriteStallCause),
    AgentsUnreachable {
        member_count: usize,
        unreachable: Vec<String>,
    },
    /// The primary component has shrunk to the one listed member.
    DegradedToOne(Vec<String>),
    Degraded {
        /// Number of data members that Galera counts in the primary component.
        primary_size: u32,
        member_count: usize,
        /// True if Galera still counts a member whose `mariadbd` has already exited.
        counts_stopped_member: bool,
        unhealthy: Vec<String>,
        /// Members that are not Synced only because they are donating a state transfer or a backup.
        donors: Vec<String>,
    },
    /// No member has ever had data. Holds the designated bootstrap member, if there is one.
    FirstDeploy(Option<String>),
    MinorityOnly {
        non_primary: Vec<String>,
        /// Number of members of the last primary view that are unreachable.
        missing_count: usize,
        last_view_size: usize,
    },
    NoPrimaryReachable {
        reachable_count: usize,
        member_count: usize,
        unreachable: Vec<String>,
        /// A reachable member whose non-primary component contains every expected member, if any.
        connected_to_all: Option<String>,
    },
    /// Members hold data with different state UUIDs.
    DivergentHistoriesStateUuids,
    /// Members share a state UUID, but were bootstrapped separately and have diverged since.
    DivergentHistoriesForked(Box<HistoryDivergence>),
    /// The listed members all have `safe_to_bootstrap: 1` at the highest seqno, which implies separate bootstraps.
    DivergentHistoriesSafeToBootstrap(Vec<String>),
    AllNonPrimaryPartitioned {
        member_count: usize,
        /// True if port probes between members show a broken link.
        has_links_down: bool,
    },
    /// The listed members have data but no known position.
    NoRecoverablePosition(Vec<String>),
    AllDown {
        member_count: usize,
        shutdown_kind: ClusterShutdownKind,
    },
    AllNonPrimaryConnected {
        member_count: usize,
    },
    MembersStuckAllAtStartup {
        member_count: usize,
    },
    SurvivorNonPrimary {
        survivors: Vec<String>,
        down: Vec<String>,
    },
    /// No member has quorum, and the listed members are stuck at startup or disconnected until they are restarted.
    MembersStuck(Vec<String>),
    /// No member is primary, and `mariadbd` is being stopped on the listed members.
    RecoveryInProgressStopping(Vec<String>),
    Unknown,
}

/// Most likely explanation when no member's agent is reachable.
#[derive(Debug, Clone, Copy, PartialEq, Eq, displaydoc::Display)]
pub enum NoAgentReachableCause {
    /// Every agent responded, but with an invalid response or as the wrong instance.
    #[displaydoc("all agents return invalid responses: check password, certificates and addresses")]
    WrongCredentials,
    #[displaydoc("the agents' TLS certificates have expired")]
    CertificateExpired,
    #[displaydoc("DNS does not resolve the members' names")]
    DnsFailure,
    /// Every VM refused the connection, so the VMs are up and the agents are not.
    #[displaydoc("all VMs are up, but no agent is running on them")]
    AgentsNotRunning,
    /// All members are in one availability zone, which may have failed.
    #[displaydoc("all members are in one availability zone: the zone or its network is down, or this VM is isolated")]
    AzOutage,
    #[displaydoc("power or the network is down, or this VM is isolated")]
    Unknown,
}

/// Reason why writes are stalled although a primary component exists. Variants list the members involved.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WriteStallCause {
    /// Writes are blocked on every Synced member.
    BlockedOnAllMembers(Vec<String>),
    WriterBlocked(String),
    /// The persistent disk of the listed members is full or not writable.
    DiskFull(Vec<String>),
    /// The listed members have paused replication through flow control.
    FlowControl(Vec<String>),
    /// Replication is paused, and the listed members do not answer SQL queries.
    MembersHung(Vec<String>),
    /// Galera throttles writes so that the listed joiners can catch up.
    CatchUp(Vec<String>),
    /// Replication is paused, but no reachable member is requesting flow control.
    Unknown,
}

impl fmt::Display for WriteStallCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            WriteStallCause::BlockedOnAllMembers(members) => {
                write!(f, "writes are blocked on every member: {}", format_names(members))
            }
            WriteStallCause::WriterBlocked(writer) => write!(f, "writes are blocked on the writer, {writer}"),
            WriteStallCause::DiskFull(members) => {
                write!(f, "the disk of {} is full or not writable, which stops writes", format_names(members))
            }
            WriteStallCause::FlowControl(members) => {
                write!(f, "replication is paused by flow control from {}", format_names(members))
            }
            WriteStallCause::MembersHung(members) => {
                write!(f, "replication is paused, and {} is not responding", format_names(members))
            }
            WriteStallCause::CatchUp(members) => {
                write!(f, "writes are throttled until {} has caught up", format_names(members))
            }
            WriteStallCause::Unknown => {
                f.write_str("replication is paused, but no reachable member requests flow control")
            }
        }
    }
}

/// Whether the members of a fully stopped cluster shut down cleanly or crashed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, displaydoc::Display)]
pub enum ClusterShutdownKind {
    #[displaydoc("all were stopped cleanly")]
    Clean,
    #[displaydoc("none was stopped cleanly")]
    Crashed,
    #[displaydoc("some were stopped cleanly, some were not")]
    Mixed,
    #[displaydoc("none has data")]
    NoData,
}

impl ClusterFinding {
    /// Returns true if the members' seqnos cannot be compared, so that only an operator can choose the data to keep.
    pub fn is_divergence(&self) -> bool {
        matches!(
            self,
            Self::DivergentHistoriesStateUuids
                | Self::DivergentHistoriesForked(_)
                | Self::DivergentHistoriesSafeToBootstrap(_)
        )
    }

    pub fn code(&self) -> ClusterCode {
        match self {
            Self::NoAgentReachable { .. } => ClusterCode::NoAgentReachable,
            Self::MembershipConfigMismatch => ClusterCode::DeployIncomplete,
            Self::SplitBrain(_) => ClusterCode::SplitBrain,
            Self::CommitsMissing { .. } => ClusterCode::CommitsMissing,
            Self::ApplierDeadlock { .. } => ClusterCode::ApplierDeadlock,
            Self::NilStateUuid => ClusterCode::NilStateUuid,
            Self::MembersDiffer(_) => ClusterCode::MembersDiffer,
            Self::Healthy { .. } => ClusterCode::Healthy,
            Self::BootstrapInProgress(_)
            | Self::RecoveryInProgressFenced
            | Self::RecoveryInProgressStarting(_)
            | Self::RecoveryInProgressStopping(_)
            | Self::FirstDeploy(_) => ClusterCode::ClusterStarting,
            Self::PrimaryNoUsableMember(_)
            | Self::PrimaryWithoutWriter(_)
            | Self::OnlyDifferingCandidates(_)
            | Self::AwaitingRestore(_)
            | Self::WriterMisconfigured(_)
            | Self::WriterUnreached(_) => ClusterCode::NoWriter,
            Self::PrimaryWritesStalled(_) => ClusterCode::WritesStalled,
            Self::AgentsUnreachable { .. } | Self::DegradedToOne(_) | Self::Degraded { .. } => ClusterCode::Degraded,
            Self::MinorityOnly { .. } | Self::NoPrimaryReachable { .. } | Self::AllNonPrimaryPartitioned { .. } => {
                ClusterCode::MembersUnreachable
            }
            Self::DivergentHistoriesStateUuids
            | Self::DivergentHistoriesForked(_)
            | Self::DivergentHistoriesSafeToBootstrap(_)
            | Self::NoRecoverablePosition(_) => ClusterCode::BootstrapUnsafe,
            Self::AllDown { .. }
            | Self::AllNonPrimaryConnected { .. }
            | Self::MembersStuckAllAtStartup { .. }
            | Self::MembersStuck(_)
            | Self::SurvivorNonPrimary { .. }
            | Self::Unknown => ClusterCode::NoQuorum,
        }
    }
}

impl fmt::Display for ClusterFinding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ClusterFinding::NoAgentReachable { member_count, likely_cause } => write!(
                f,
                "none of the {member_count} members' agents is reachable, so the database state is unknown; \
                 {likely_cause}"
            ),
            ClusterFinding::MembershipConfigMismatch => f.write_str(
                "no member is primary, and the members disagree on the member list: a deployment is in progress, or a \
                 VM has an old configuration",
            ),
            ClusterFinding::SplitBrain(sides) => {
                let sides: Vec<String> = sides.iter().map(|component| format_names(component)).collect();
                write!(f, "{} separate primary components are accepting writes: {}", sides.len(), sides.join(" | "))
            }
            ClusterFinding::CommitsMissing { holders } => write!(
                f,
                "acknowledged commits are missing: Galera continued from a node that was behind. They exist only on {}",
                format_names(holders)
            ),
            ClusterFinding::ApplierDeadlock { members, statement } => write!(
                f,
                "the appliers of {} are deadlocked (MDL BF-BF conflict), which blocks writes and does not end on its \
                 own: {statement}",
                format_names(members)
            ),
            ClusterFinding::NilStateUuid => f.write_str(
                "the cluster runs with the all-zero state UUID, so positions cannot be compared: all members crashed \
                 during a DDL, and their data has not been compared since",
            ),
            ClusterFinding::MembersDiffer(differences) => differences.fmt(f),
            ClusterFinding::Healthy { member_count } => {
                write!(f, "all {member_count} members are Synced in one primary component")
            }
            ClusterFinding::BootstrapInProgress(member) => write!(f, "{member} is being bootstrapped"),
            ClusterFinding::RecoveryInProgressFenced => f.write_str("members are fenced by an operation in progress"),
            ClusterFinding::RecoveryInProgressStarting(members) => {
                write!(f, "no member is primary yet; starting: {}", format_names(members))
            }
            ClusterFinding::PrimaryWithoutWriter(holder) => {
                f.write_str("the cluster has quorum, but no writer")?;
                holder.as_ref().map_or(Ok(()), |holder| write!(f, ": {holder} has not finished opening or closing"))
            }
            ClusterFinding::OnlyDifferingCandidates(members) => write!(
                f,
                "the cluster has quorum, but no writer, because the data of {} is known to differ",
                format_names(members)
            ),
            ClusterFinding::AwaitingRestore(reason) => write!(f, "no member takes clients, because {reason}"),
            ClusterFinding::WriterMisconfigured(writer) => {
                write!(f, "new sessions cannot write on the writer, {writer}")
            }
            ClusterFinding::WriterUnreached(writer) => {
                write!(f, "the cluster has quorum, but new connections do not reach the writer, {writer}")
            }
            ClusterFinding::PrimaryNoUsableMember(members) => {
                write!(
                    f,
                    "there is a primary component ({}), but none of its members accepts clients",
                    format_names(members)
                )
            }
            ClusterFinding::PrimaryWritesStalled(reason) => reason.fmt(f),
            ClusterFinding::AgentsUnreachable { member_count, unreachable } => write!(
                f,
                "all {member_count} members are in the primary component; only the agent of {} is not reachable",
                format_names(unreachable)
            ),
            ClusterFinding::DegradedToOne(members) => write!(
                f,
                "{} is the last member of the primary component: if it stops, the database is down",
                format_names(members)
            ),
            ClusterFinding::Degraded { primary_size, member_count, counts_stopped_member, unhealthy, donors } => {
                write!(
                    f,
                    "the primary component has {primary_size} of {member_count} members{}",
                    if *counts_stopped_member { " by Galera's count, which lags some seconds behind" } else { "" }
                )?;
                let mut groups =
                    [("unhealthy", unhealthy), ("donor", donors)].into_iter().filter(|(_, names)| !names.is_empty());
                groups.try_for_each(|(label, names)| write!(f, "; {label}: {}", format_names(names)))
            }
            ClusterFinding::FirstDeploy(Some(by)) => {
                write!(f, "no member has ever had data; {by} bootstraps the cluster")
            }
            ClusterFinding::FirstDeploy(None) => {
                f.write_str("no member has ever had data, and none is designated to bootstrap the cluster")
            }
            ClusterFinding::MinorityOnly { non_primary, missing_count, last_view_size } => write!(
                f,
                "{} is running without quorum; {missing_count} of the {last_view_size} members of the last primary \
                 view are not reachable{}",
                format_names(non_primary),
                if 2 * missing_count > *last_view_size { ", and may still have quorum" } else { "" }
            ),
            ClusterFinding::NoPrimaryReachable { reachable_count, member_count, unreachable, connected_to_all } => {
                write!(
                    f,
                    "{reachable_count} of {member_count} members are reachable, and none of them is primary; not \
                     reachable: {}",
                    format_names(unreachable)
                )?;
                connected_to_all.as_ref().map_or(Ok(()), |member| {
                    write!(f, "; {member} is connected to all unreachable members, and none has quorum")
                })
            }
            ClusterFinding::DivergentHistoriesStateUuids => f.write_str("members have data with different state UUIDs"),
            ClusterFinding::DivergentHistoriesForked(divergence) => divergence.fmt(f),
            ClusterFinding::DivergentHistoriesSafeToBootstrap(members) => {
                write!(
                    f,
                    "{} each have safe_to_bootstrap set, but only the last member to leave should: they were \
                     bootstrapped separately",
                    format_names(members)
                )
            }
            ClusterFinding::AllNonPrimaryPartitioned { member_count, has_links_down } => write!(
                f,
                "all {member_count} members are running, split into several components without quorum; {}",
                if *has_links_down { "links between them are down" } else { "no broken link was detected" }
            ),
            ClusterFinding::NoRecoverablePosition(members) => {
                write!(
                    f,
                    "the position of {} is unknown, so the most advanced member cannot be determined",
                    format_names(members)
                )
            }
            ClusterFinding::AllDown { member_count, shutdown_kind } => {
                write!(f, "all {member_count} members are down: {shutdown_kind}")
            }
            ClusterFinding::AllNonPrimaryConnected { member_count } => {
                write!(f, "all {member_count} members are running in one component without quorum")
            }
            ClusterFinding::MembersStuckAllAtStartup { member_count } => write!(
                f,
                "all {member_count} members are stuck at startup, waiting for a primary component that will not form; \
                 port 4567 is open, 3306 is not, and Galera never times out"
            ),
            ClusterFinding::SurvivorNonPrimary { survivors, down } => {
                write!(
                    f,
                    "{} is running, but lost quorum when {} went down",
                    format_names(survivors),
                    format_names(down)
                )
            }
            ClusterFinding::MembersStuck(members) => {
                write!(f, "no member has quorum, and {} cannot regain it without a restart", format_names(members))
            }
            ClusterFinding::RecoveryInProgressStopping(members) => {
                write!(f, "no member is primary; mariadbd is being stopped on {}", format_names(members))
            }
            ClusterFinding::Unknown => f.write_str("the members' reports match no known situation"),
        }
    }
}
