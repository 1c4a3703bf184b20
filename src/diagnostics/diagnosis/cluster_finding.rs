//! How a cluster is, with what that rests on. The sentence is made in `words`.

use std::fmt;

use protocol::format::format_names;
use protocol::rules::bootstrap::HistoryDivergence;
use protocol::types::fence::CF_COMPAT_OWNER;

use super::codes::ClusterCode;

/// What was found of a cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClusterFinding {
    /// No agent is reachable.
    NoAgentReachable {
        /// How many members there should be.
        member_count: usize,
        /// What may be behind it.
        likely_cause: LikelyCause,
    },
    /// Nobody is primary, and the members do not agree on who they are.
    MembershipConfigMismatch,
    /// Primary components that know nothing of each other, by their members.
    SplitBrain(Vec<Vec<String>>),
    /// The cluster runs on the nil history.
    NilStateUuid,
    /// All members are Synced in one primary component.
    Healthy {
        /// How many there are.
        member_count: usize,
    },
    /// This member is being bootstrapped.
    BootstrapInProgress(String),
    /// An order holds members; whether it is one of Cloud Foundry's clients.
    RecoveryInProgressFenced {
        /// Whether that ends by itself after its last request.
        by_cf_client: bool,
    },
    /// These members are on their way up.
    RecoveryInProgressStarting(Vec<String>),
    /// These members are primary, and none takes clients.
    PrimaryNoUsableMember(Vec<String>),
    /// Primary, and writes do not get through.
    PrimaryWritesStalled(WriteStallCause),
    /// All members are in the primary component, and the agents of these are silent.
    AgentsUnreachable {
        /// How many members there are.
        member_count: usize,
        /// Whose agents are silent.
        unreachable: Vec<String>,
    },
    /// This member is all that is left of the primary component.
    DegradedToOne(Vec<String>),
    /// Primary, and not all is well.
    Degraded {
        /// How many Galera counts.
        primary_size: u32,
        /// How many there should be.
        member_count: usize,
        /// Whether Galera counts somebody who has ended.
        counts_stopped_member: bool,
        /// Who is not well.
        unhealthy: Vec<String>,
    },
    /// No member has ever had data; this one begins, where one is designated.
    FirstDeploy(Option<String>),
    /// These live without quorum, and those that are not reachable may have one.
    MinorityOnly {
        /// Who lives.
        non_primary: Vec<String>,
        /// How many members of the last primary view are not reachable.
        missing_count: usize,
        /// How many it has.
        last_view_size: usize,
    },
    /// Nobody who is reachable is primary, and somebody is not reachable.
    NoPrimaryReachable {
        /// How many are reachable.
        reachable_count: usize,
        /// How many there should be.
        member_count: usize,
        /// Who is not reachable.
        unreachable: Vec<String>,
        /// A member whose component has all of them, without quorum.
        connected_to_all: Option<String>,
    },
    /// Members have data of different histories.
    DivergentHistoriesStateUuids,
    /// Members went on from a common past, each on its own: how that is known.
    DivergentHistoriesForked(Box<HistoryDivergence>),
    /// Each of these left the cluster last, which only one can.
    DivergentHistoriesSafeToBootstrap(Vec<String>),
    /// All live, in several components without quorum.
    AllNonPrimaryPartitioned {
        /// How many there are.
        member_count: usize,
        /// Whether links between them are cut.
        has_links_down: bool,
    },
    /// Nothing tells where these stand.
    NoRecoverablePosition(Vec<String>),
    /// All are down.
    AllDown {
        /// How many there are.
        member_count: usize,
        /// How they ended.
        shutdown_kind: ClusterShutdownKind,
    },
    /// All live in one component without quorum.
    AllNonPrimaryConnected {
        /// How many there are.
        member_count: usize,
    },
    /// All wait at start-up for a primary component.
    AllStuckAtStartup {
        /// How many there are.
        member_count: usize,
    },
    /// These live without quorum since the others went down.
    SurvivorNonPrimary {
        /// Who lives.
        survivors: Vec<String>,
        /// Who is down.
        down: Vec<String>,
    },
    /// Nobody has a quorum, and these do not get one without help.
    NonPrimaryMixed(Vec<String>),
    /// Nobody is primary, and `mariadbd` of these is being stopped.
    RecoveryInProgressStopping(Vec<String>),
    /// Nothing of the above.
    Unknown,
}

/// What may be behind it where no agent is reachable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LikelyCause {
    /// All answer, and no answer can be used.
    WrongCredentials,
    /// All VMs answer, and no agent runs on them.
    AgentsNotRunning,
    /// All are in one availability zone.
    AzOutage,
    /// Anything between here and there.
    Unknown,
}

impl fmt::Display for LikelyCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            LikelyCause::WrongCredentials => {
                "all answer, and no answer can be used: password, certificates or addresses"
            }
            LikelyCause::AgentsNotRunning => "all VMs answer, and no agent runs on them",
            LikelyCause::AzOutage => {
                "all are in one availability zone: that zone, its network, or only this place is cut off"
            }
            LikelyCause::Unknown => "power, the network, or only this place is cut off",
        })
    }
}

/// Why writes do not get through in a primary component.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WriteStallCause {
    /// They get through on none of these.
    BlockedOnAllMembers(Vec<String>),
    /// The disk of these takes no write.
    DiskFull(Vec<String>),
    /// All wait for these.
    FlowControl(Vec<String>),
    /// Replication stands still, and these do not answer.
    MembersHung(Vec<String>),
    /// Replication stands still, and no member that is reachable asks for it.
    Unknown,
}

impl fmt::Display for WriteStallCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            WriteStallCause::BlockedOnAllMembers(members) => {
                write!(f, "writes get through on no member: {}", format_names(members))
            }
            WriteStallCause::DiskFull(members) => {
                write!(f, "the disk of {} takes no writes, which holds up all members", format_names(members))
            }
            WriteStallCause::FlowControl(members) => {
                write!(f, "replication stands still, and all wait for {}", format_names(members))
            }
            WriteStallCause::MembersHung(members) => {
                write!(f, "replication stands still, and {} does not answer", format_names(members))
            }
            WriteStallCause::Unknown => f.write_str("replication stands still, and no reachable member asks for it"),
        }
    }
}

/// How members that are down ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClusterShutdownKind {
    /// All were stopped cleanly.
    Clean,
    /// None was.
    Crashed,
    /// Some were.
    Mixed,
    /// None has data.
    NoData,
}

impl fmt::Display for ClusterShutdownKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            ClusterShutdownKind::Clean => "all were stopped cleanly",
            ClusterShutdownKind::Crashed => "none was stopped cleanly",
            ClusterShutdownKind::Mixed => "some were stopped cleanly, some were not",
            ClusterShutdownKind::NoData => "none has data",
        })
    }
}

impl ClusterFinding {
    /// Its code.
    pub fn code(&self) -> ClusterCode {
        match self {
            ClusterFinding::NoAgentReachable { .. } => ClusterCode::NoAgentReachable,
            ClusterFinding::MembershipConfigMismatch => ClusterCode::MembershipConfigMismatch,
            ClusterFinding::SplitBrain(_) => ClusterCode::SplitBrain,
            ClusterFinding::NilStateUuid => ClusterCode::NilStateUuid,
            ClusterFinding::Healthy { .. } => ClusterCode::Healthy,
            ClusterFinding::BootstrapInProgress(_) => ClusterCode::BootstrapInProgress,
            ClusterFinding::RecoveryInProgressFenced { .. }
            | ClusterFinding::RecoveryInProgressStarting(_)
            | ClusterFinding::RecoveryInProgressStopping(_) => ClusterCode::RecoveryInProgress,
            ClusterFinding::PrimaryNoUsableMember(_) => ClusterCode::PrimaryNoUsableMember,
            ClusterFinding::PrimaryWritesStalled(_) => ClusterCode::PrimaryWritesStalled,
            ClusterFinding::AgentsUnreachable { .. } => ClusterCode::AgentsUnreachable,
            ClusterFinding::DegradedToOne(_) => ClusterCode::DegradedToOne,
            ClusterFinding::Degraded { .. } => ClusterCode::Degraded,
            ClusterFinding::FirstDeploy(_) => ClusterCode::FirstDeploy,
            ClusterFinding::MinorityOnly { .. } => ClusterCode::MinorityOnly,
            ClusterFinding::NoPrimaryReachable { .. } => ClusterCode::NoPrimaryReachable,
            ClusterFinding::DivergentHistoriesStateUuids
            | ClusterFinding::DivergentHistoriesForked(_)
            | ClusterFinding::DivergentHistoriesSafeToBootstrap(_) => ClusterCode::DivergentHistories,
            ClusterFinding::AllNonPrimaryPartitioned { .. } => ClusterCode::AllNonPrimaryPartitioned,
            ClusterFinding::NoRecoverablePosition(_) => ClusterCode::NoRecoverablePosition,
            ClusterFinding::AllDown { shutdown_kind: ClusterShutdownKind::Clean, .. } => ClusterCode::AllDownClean,
            ClusterFinding::AllDown { shutdown_kind: ClusterShutdownKind::Crashed, .. } => ClusterCode::AllDownCrashed,
            ClusterFinding::AllDown {
                shutdown_kind: ClusterShutdownKind::Mixed | ClusterShutdownKind::NoData, ..
            } => ClusterCode::AllDownMixed,
            ClusterFinding::AllNonPrimaryConnected { .. } => ClusterCode::AllNonPrimaryConnected,
            ClusterFinding::AllStuckAtStartup { .. } => ClusterCode::AllStuckAtStartup,
            ClusterFinding::SurvivorNonPrimary { .. } => ClusterCode::SurvivorNonPrimary,
            ClusterFinding::NonPrimaryMixed(_) => ClusterCode::NonPrimaryMixed,
            ClusterFinding::Unknown => ClusterCode::Unknown,
        }
    }
}

impl fmt::Display for ClusterFinding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ClusterFinding::NoAgentReachable { member_count, likely_cause } => write!(
                f,
                "no agent of {member_count} members is reachable, which says nothing about the database; {likely_cause}"
            ),
            ClusterFinding::MembershipConfigMismatch => f.write_str(
                "no member is primary, and the members do not agree on who they are: a deployment is under way, or a \
                 VM has an old configuration",
            ),
            ClusterFinding::SplitBrain(sides) => {
                let sides: Vec<String> = sides.iter().map(|component| format_names(component)).collect();
                write!(
                    f,
                    "{} primary components take writes, and know nothing of each other: {}",
                    sides.len(),
                    sides.join(" | ")
                )
            }
            ClusterFinding::NilStateUuid => f.write_str(
                "the cluster runs with the all-zero UUID, so positions cannot be compared: all members crashed in a \
                 DDL, and nobody has compared their data since",
            ),
            ClusterFinding::Healthy { member_count } => {
                write!(f, "all {member_count} members are Synced in one primary component")
            }
            ClusterFinding::BootstrapInProgress(member) => write!(f, "{member} is being bootstrapped"),
            ClusterFinding::RecoveryInProgressFenced { by_cf_client: false } => {
                f.write_str("an order holds members; its owner is at work")
            }
            ClusterFinding::RecoveryInProgressFenced { by_cf_client: true } => write!(
                f,
                "{CF_COMPAT_OWNER} holds members; that ends automatically, seconds after its last request, and at \
                 once by the errand: `/var/vcap/jobs/bootstrap/bin/run`"
            ),
            ClusterFinding::RecoveryInProgressStarting(members) => {
                write!(f, "no member is primary yet; on the way: {}", format_names(members))
            }
            ClusterFinding::PrimaryNoUsableMember(members) => {
                write!(f, "there is a primary component ({}), and no member of it takes clients", format_names(members))
            }
            ClusterFinding::PrimaryWritesStalled(reason) => reason.fmt(f),
            ClusterFinding::AgentsUnreachable { member_count, unreachable } => write!(
                f,
                "all {member_count} members are in the primary component; only the agent of {} is not reachable",
                format_names(unreachable)
            ),
            ClusterFinding::DegradedToOne(members) => write!(
                f,
                "{} is all that is left of the primary component: if it stops, so does the service",
                format_names(members)
            ),
            ClusterFinding::Degraded { primary_size, member_count, counts_stopped_member, unhealthy } => write!(
                f,
                "the primary component has {primary_size} of {member_count} members{}; unhealthy: {}",
                if *counts_stopped_member { " by Galera's count, which lags some seconds behind" } else { "" },
                format_names(unhealthy)
            ),
            ClusterFinding::FirstDeploy(Some(by)) => {
                write!(f, "no member has ever had data; {by} bootstraps the cluster")
            }
            ClusterFinding::FirstDeploy(None) => {
                f.write_str("no member has ever had data, and none is designated to bootstrap the cluster")
            }
            ClusterFinding::MinorityOnly { non_primary, missing_count, last_view_size } => write!(
                f,
                "{} runs without quorum; {missing_count} of the {last_view_size} members of the last primary view are not reachable, and \
                 may have a quorum without it",
                format_names(non_primary)
            ),
            ClusterFinding::NoPrimaryReachable { reachable_count, member_count, unreachable, connected_to_all } => {
                write!(
                    f,
                    "{reachable_count} of {member_count} members are reachable, and none of them is primary; not reachable: {}",
                    format_names(unreachable)
                )?;
                connected_to_all
                    .as_ref()
                    .map_or(Ok(()), |member| write!(f, "; {member} is connected to all of them, and none has quorum"))
            }
            ClusterFinding::DivergentHistoriesStateUuids => f.write_str("members have data of different histories"),
            ClusterFinding::DivergentHistoriesForked(divergence) => divergence.fmt(f),
            ClusterFinding::DivergentHistoriesSafeToBootstrap(members) => {
                write!(
                    f,
                    "{} each left the cluster last, which only one can: they were bootstrapped apart",
                    format_names(members)
                )
            }
            ClusterFinding::AllNonPrimaryPartitioned { member_count, has_links_down } => write!(
                f,
                "all {member_count} members run, in several components, and none has a quorum; {}",
                if *has_links_down { "links between them are cut" } else { "no cut link is seen from here" }
            ),
            ClusterFinding::NoRecoverablePosition(members) => {
                write!(
                    f,
                    "the position of {} is not known, so nothing proves which data is the newest",
                    format_names(members)
                )
            }
            ClusterFinding::AllDown { member_count, shutdown_kind } => {
                write!(f, "all {member_count} members are down: {shutdown_kind}")
            }
            ClusterFinding::AllNonPrimaryConnected { member_count } => {
                write!(f, "all {member_count} members run in one component, and none of them has a quorum")
            }
            ClusterFinding::AllStuckAtStartup { member_count } => write!(
                f,
                "all {member_count} members wait at start-up for a primary component that none of them will be; port 4567 \
                 is open, 3306 is not, and Galera has no time-out for that"
            ),
            ClusterFinding::SurvivorNonPrimary { survivors, down } => {
                write!(f, "{} runs, and lost its quorum when {} went down", format_names(survivors), format_names(down))
            }
            ClusterFinding::NonPrimaryMixed(members) => {
                write!(f, "no member has a quorum, and {} cannot get one without a restart", format_names(members))
            }
            ClusterFinding::RecoveryInProgressStopping(members) => {
                write!(f, "no member is primary; mariadbd is being stopped on {}", format_names(members))
            }
            ClusterFinding::Unknown => f.write_str("what the members report fits no known situation"),
        }
    }
}
