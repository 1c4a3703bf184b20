//! What a diagnosis rests on, one line each on a page.

use std::fmt;

use protocol::format::format_names;
use protocol::rules::primary_component::PrimaryComponent;
use protocol::types::fence::Fence;
use protocol::types::observation::PortProbe;
use protocol::types::position_status::PositionStatus;

use super::MemberDiagnosis;
use super::cluster_finding::ClusterFinding;
use super::member_finding::MemberFinding;

/// What the diagnosis of a cluster rests on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClusterEvidence {
    /// A member that is not well.
    UnhealthyMember(Box<MemberDiagnosis>),
    /// Where a member stands.
    MemberPosition(String, PositionStatus),
    /// A member that is not reachable, and what was met.
    UnreachableMember(String, String),
    /// A member whose agent is silent, and which listens on the group port.
    GaleraPortOpen(String),
    /// A member that is configured for another cluster, or for other members.
    ConfigMismatch(MemberConfigMismatch),
    /// One of several primary components.
    PrimaryComponent(Box<PrimaryComponent>),
    /// What a member's view was when it was looked at: they changed meanwhile.
    ReportedView {
        /// The member.
        member: String,
        /// Galera's number of the view.
        conf_id: u64,
        /// How many members it has.
        size: u32,
        /// Their addresses, as Galera lists them.
        addresses: String,
    },
    /// Its `mariadbd` was started with `--wsrep-new-cluster`, and stands there.
    StartedWithNewCluster(PositionStatus),
    /// A member that an order holds.
    FencedMember(String, Fence),
    /// What `galera-start` of a member says.
    SupervisorDetail(String, String),
    /// A link that lets nothing through.
    LinkDown(BrokenPeerLink),
    /// A member in a component of so many without quorum.
    NonPrimaryComponentSize(String, u32),
    /// A line of a member's error log.
    ErrorLogLine(String, String),
    /// It was so in two looks, so many seconds apart.
    ConfirmedBySecondPoll(u64),
    /// So many seconds earlier it was something else.
    PreviousFinding(u64, ClusterFinding),
    /// What moved between two looks.
    ReplicationProgress {
        /// The member.
        member: String,
        /// How many transactions it applied.
        transactions: u64,
        /// In how many seconds.
        interval_secs: u64,
        /// For how many hundredths of that time replication was paused.
        paused_percent: u64,
    },
}

impl fmt::Display for ClusterEvidence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ClusterEvidence::UnhealthyMember(member) => {
                write!(f, "{}: {}: {}", member.name, member.code, member.message())
            }
            ClusterEvidence::MemberPosition(member, position_status) => {
                write!(f, "{member} stands at {position_status}")
            }
            ClusterEvidence::UnreachableMember(member, reason) => write!(f, "{member}: {reason}"),
            ClusterEvidence::GaleraPortOpen(member) => write!(f, "{member} listens on the group port"),
            ClusterEvidence::ConfigMismatch(member) => member.fmt(f),
            ClusterEvidence::PrimaryComponent(component) => {
                let state_uuid = component.state_uuid.map_or("no history".into(), |state_uuid| state_uuid.to_string());
                write!(
                    f,
                    "{} at {state_uuid}:{}, wsrep_cluster_size {}",
                    format_names(&component.members),
                    component.max_seqno,
                    component.data_member_count
                )?;
                match component.epochs.latest() {
                    Some(epoch) if epoch.created_at.is_empty() => {
                        write!(f, ", bootstrapped by {}", epoch.bootstrapped_member)
                    }
                    Some(epoch) => write!(f, ", bootstrapped by {} at {}", epoch.bootstrapped_member, epoch.created_at),
                    None => Ok(()),
                }
            }
            ClusterEvidence::ReportedView { member, conf_id, size, addresses } => {
                write!(f, "{member} is in view {conf_id} of {size} members, {addresses}")
            }
            ClusterEvidence::StartedWithNewCluster(position_status) => {
                write!(f, "its mariadbd has --wsrep-new-cluster, and stands at {position_status}")
            }
            ClusterEvidence::FencedMember(member, fence) => {
                write!(f, "{member} is held by {} for {} s more: {}", fence.owner, fence.ttl_secs, fence.reason)
            }
            ClusterEvidence::SupervisorDetail(member, detail) => write!(f, "{member}: {detail}"),
            ClusterEvidence::LinkDown(link) => link.fmt(f),
            ClusterEvidence::NonPrimaryComponentSize(member, size) => write!(f, "{member} is in a component of {size}"),
            ClusterEvidence::ErrorLogLine(member, line) => write!(f, "{member}: {line}"),
            ClusterEvidence::ConfirmedBySecondPoll(seconds) => write!(f, "it was so in two looks, {seconds} s apart"),
            ClusterEvidence::PreviousFinding(seconds, earlier) => {
                write!(f, "{seconds} s earlier it was {}: {earlier}", earlier.code())
            }
            ClusterEvidence::ReplicationProgress { member, transactions, interval_secs, paused_percent } => {
                write!(f, "{member} applied {transactions} transactions in {interval_secs} s")?;
                if *paused_percent > 0 {
                    write!(f, ", and was paused for {paused_percent} % of that time")
                } else {
                    Ok(())
                }
            }
        }
    }
}

/// What the diagnosis of a member rests on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MemberEvidence {
    /// Where it stands.
    Position(PositionStatus),
    /// What its `galera-start` says.
    SupervisorDetail(String),
    /// With what its `mariadbd` last ended.
    LastExit(String),
    /// What its error log says, and how often.
    ErrorLogLine(String, u32),
    /// What was met when it was asked.
    Unreachable(String),
    /// What its group port did, asked from here.
    GaleraPortProbe(PortProbe),
    /// Who reaches it.
    ReachableFrom(Vec<String>),
    /// Who does not.
    UnreachableFrom(Vec<String>),
    /// The primary component counts it.
    InPrimaryComponent,
    /// So many seconds earlier it was something else.
    PreviousFinding(u64, Box<MemberFinding>),
}

impl fmt::Display for MemberEvidence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            MemberEvidence::Position(position_status) => write!(f, "stands at {position_status}"),
            MemberEvidence::SupervisorDetail(detail) => write!(f, "galera-start: {detail}"),
            MemberEvidence::LastExit(end) => write!(f, "mariadbd last ended with: {end}"),
            MemberEvidence::ErrorLogLine(line, 1) => write!(f, "log: {line}"),
            MemberEvidence::ErrorLogLine(line, times) => write!(f, "log, {times} times: {line}"),
            MemberEvidence::Unreachable(reason) => f.write_str(reason),
            MemberEvidence::GaleraPortProbe(answer) => f.write_str(match answer {
                PortProbe::Open => "its group port, asked from here: open",
                PortProbe::Refused => "its group port, asked from here: refused",
                PortProbe::NoResponse => "its group port, asked from here: silent",
            }),
            MemberEvidence::ReachableFrom(members) => write!(f, "reached by {}", format_names(members)),
            MemberEvidence::UnreachableFrom(members) => write!(f, "not reached by {}", format_names(members)),
            MemberEvidence::InPrimaryComponent => f.write_str("the primary component counts it as a member"),
            MemberEvidence::PreviousFinding(seconds, then) => {
                write!(f, "{seconds} s earlier it was {}: {then}", then.code())
            }
        }
    }
}

/// A member that is configured for another cluster, or for other members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberConfigMismatch {
    /// The member.
    pub member: String,
    /// The cluster's name in its configuration.
    pub cluster_name: String,
    /// The members in its configuration.
    pub expected_members: Vec<String>,
}

impl fmt::Display for MemberConfigMismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} is of {} and expects {}", self.member, self.cluster_name, format_names(&self.expected_members))
    }
}

/// A link on the group port that lets nothing through.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BrokenPeerLink {
    /// Who does not reach.
    pub from: String,
    /// Whom.
    pub to: String,
}

impl fmt::Display for BrokenPeerLink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} does not reach {} on the group port", self.from, self.to)
    }
}
