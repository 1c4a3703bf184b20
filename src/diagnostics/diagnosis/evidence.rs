//! Facts that support the diagnosis of a cluster. Each is rendered as one line of the status page.

use std::fmt;

use protocol::format::format_names;
use protocol::rules::primary_component::PrimaryComponent;
use protocol::types::fence::Fence;
use protocol::types::position_status::PositionStatus;

use super::cluster_finding::ClusterFinding;
use super::member_diagnosis::MemberDiagnosis;

/// A fact that supports the cluster diagnosis. In tuple variants, the first `String` is a member name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClusterEvidence {
    UnhealthyMember(Box<MemberDiagnosis>),
    MemberPosition(String, PositionStatus),
    /// Name of an unreachable member, and the error from polling it.
    UnreachableMember(String, String),
    /// A member whose agent is unreachable, but whose Galera port is open.
    GaleraPortOpen(String),
    ConfigMismatch(MemberConfigMismatch),
    /// One of several primary components in a split brain.
    PrimaryComponent(Box<PrimaryComponent>),
    /// The Galera view that one member reported, listed if the members' views differ.
    ReportedView {
        member: String,
        /// Number of the member's view (`wsrep_cluster_conf_id`).
        conf_id: u64,
        size: u32,
        /// Client addresses of the members in the view (`wsrep_incoming_addresses`).
        addresses: String,
    },
    /// Position of the member whose `mariadbd` was started with `--wsrep-new-cluster`.
    StartedWithNewCluster(PositionStatus),
    FencedMember(String, Fence),
    /// A member's name and its supervisor's status message.
    SupervisorDetail(String, String),
    LinkDown(BrokenPeerLink),
    /// A member's name and the size of its non-primary component.
    NonPrimaryComponentSize(String, u32),
    ErrorLogLine(String, String),
    /// Two polls, this many seconds apart, gave the same diagnosis code.
    ConfirmedBySecondPoll(u64),
    /// The different finding of the previous poll, and how many seconds earlier that poll was taken.
    PreviousFinding(u64, ClusterFinding),
    /// Transactions that one member applied between two polls.
    ReplicationProgress {
        member: String,
        transactions: u64,
        interval_secs: u64,
        /// Percentage of the interval during which flow control paused replication.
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
                write!(f, "{member} is at position {position_status}")
            }
            ClusterEvidence::UnreachableMember(member, reason) => write!(f, "{member}: {reason}"),
            ClusterEvidence::GaleraPortOpen(member) => write!(f, "{member} listens on the Galera port"),
            ClusterEvidence::ConfigMismatch(member) => member.fmt(f),
            ClusterEvidence::PrimaryComponent(component) => {
                let state_uuid =
                    component.state_uuid.map_or("no state UUID".into(), |state_uuid| state_uuid.to_string());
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
                write!(f, "mariadbd was started with --wsrep-new-cluster at position {position_status}")
            }
            ClusterEvidence::FencedMember(member, fence) => {
                write!(f, "{member} is fenced by {} for another {} s: {}", fence.owner, fence.ttl_secs, fence.reason)
            }
            ClusterEvidence::SupervisorDetail(member, detail) => write!(f, "{member}: {detail}"),
            ClusterEvidence::LinkDown(link) => link.fmt(f),
            ClusterEvidence::NonPrimaryComponentSize(member, size) => write!(f, "{member} is in a component of {size}"),
            ClusterEvidence::ErrorLogLine(member, line) => write!(f, "{member}: {line}"),
            ClusterEvidence::ConfirmedBySecondPoll(seconds) => write!(f, "confirmed by two polls, {seconds} s apart"),
            ClusterEvidence::PreviousFinding(seconds, earlier) => {
                write!(f, "{seconds} s earlier the diagnosis was {}: {earlier}", earlier.code())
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

/// A member whose configured cluster name or member list differs from the observer's, with its configured values.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberConfigMismatch {
    pub member: String,
    pub cluster_name: String,
    pub expected_members: Vec<String>,
}

impl fmt::Display for MemberConfigMismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} is configured for cluster {} with members {}",
            self.member,
            self.cluster_name,
            format_names(&self.expected_members)
        )
    }
}

/// A pair of members in which `from` cannot connect to the Galera port of `to`.
#[derive(Debug, Clone, PartialEq, Eq, displaydoc::Display)]
#[displaydoc("{from} cannot reach {to} on the Galera port")]
pub struct BrokenPeerLink {
    pub from: String,
    pub to: String,
}
