//! Per-member details for bootstrap refusals and proofs, with their operator-facing messages.

use std::fmt;

use galera::position::Position;

use crate::format::format_names;
use crate::shell_commands::BOOTSTRAP_COMMAND;
use crate::types::epoch::Epoch;
use crate::types::position_status::PositionStatus;

/// The reason why a member blocks a bootstrap proof, or the data that a forced bootstrap could lose on that member.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum MemberBlockerOrLoss {
    NotPolled,
    Unreachable(String),
    /// Other members expect the member, but it is missing from the local configuration.
    NotConfigured,
    /// The member was removed from the deployment without leaving the cluster gracefully.
    RemovedWithoutLeaving,
    /// A coordinator announced that the member would bootstrap, and the bootstrap cannot be ruled out.
    UnresolvedIntent {
        /// `true` if the member is reachable but cannot rule out that it bootstrapped; `false` if it is unreachable.
        member_reachable: bool,
    },
    /// The member cannot be polled but shows the described sign of life.
    MayBeRunning(String),
    /// The member's `mariadbd` responds to clients but rejects the agent's probe.
    ServingClients,
    /// The member's `mariadbd` was serving but does not report its wsrep status.
    NoWsrepStatus,
    StateUnreadable(String),
    NoData,
    PositionUnknown(String),
    AtPosition(PositionStatus),
    /// The member's `mariadbd` is unresponsive. A forced bootstrap leaves it running.
    RunningUnresponsive,
    StartingUnfenced,
    NoSupervisor,
    CommitsUnknownStateUnreadable(String),
    /// The member's supervisor is busy with the described activity, so the member's position is not final.
    SupervisorBusy(String),
    CommitsUnknownUnreachable,
    /// The number of transactions on the member that would be lost, and the member's position.
    ExtraCommits(u64, Position),
    StateUuidMismatch(Position),
    /// The member is empty, and its previous disk may have had commits that no other member has.
    DiskLost,
    PositionInconclusive(PositionStatus),
    /// The chosen member (first field) was bootstrapped manually, so it is unknown where it diverged from this member,
    /// whose position is the second field.
    DivergedAtManualBootstrap(String, PositionStatus),
    /// Galera removed the chosen member, which is named, so equal seqnos do not mean equal data.
    DiffersFromInconsistentMember(String),
}

impl fmt::Display for MemberBlockerOrLoss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            MemberBlockerOrLoss::NotPolled => f.write_str("it was not polled"),
            MemberBlockerOrLoss::Unreachable(reason)
            | MemberBlockerOrLoss::MayBeRunning(reason)
            | MemberBlockerOrLoss::PositionUnknown(reason) => f.write_str(reason),
            MemberBlockerOrLoss::NotConfigured => {
                f.write_str("other members expect it, but the local member list lacks it")
            }
            MemberBlockerOrLoss::RemovedWithoutLeaving => {
                f.write_str("it was removed from the deployment without leaving the cluster gracefully")
            }
            MemberBlockerOrLoss::UnresolvedIntent { member_reachable: true } => {
                f.write_str("it was instructed to bootstrap the cluster and has no record of whether it did")
            }
            MemberBlockerOrLoss::UnresolvedIntent { member_reachable: false } => {
                f.write_str("it was instructed to bootstrap the cluster and may have committed since")
            }
            MemberBlockerOrLoss::ServingClients => {
                f.write_str("its mariadbd responds to clients but rejects the agent's probe")
            }
            MemberBlockerOrLoss::NoWsrepStatus => f.write_str("its mariadbd does not respond to SQL"),
            MemberBlockerOrLoss::StateUnreadable(damage) => write!(f, "its member state is unreadable: {damage}"),
            MemberBlockerOrLoss::NoData => f.write_str("it is empty"),
            MemberBlockerOrLoss::AtPosition(position_status) => position_status.fmt(f),
            MemberBlockerOrLoss::RunningUnresponsive => {
                f.write_str("its mariadbd is unresponsive and will be left running, outside the new cluster")
            }
            MemberBlockerOrLoss::StartingUnfenced => {
                f.write_str("its mariadbd is starting and could not be fenced, so it may become primary")
            }
            MemberBlockerOrLoss::NoSupervisor => {
                f.write_str("its galera-start is not running; it may have unreplicated commits")
            }
            MemberBlockerOrLoss::CommitsUnknownStateUnreadable(damage) => {
                write!(f, "its member state is unreadable ({damage}); it may have unreplicated commits")
            }
            MemberBlockerOrLoss::SupervisorBusy(activity) => {
                write!(f, "it is busy ({activity}) and may have unreplicated commits")
            }
            MemberBlockerOrLoss::CommitsUnknownUnreachable => f.write_str("it may have unreplicated commits"),
            MemberBlockerOrLoss::ExtraCommits(transactions, position) => {
                write!(f, "the new cluster lacks its last {transactions} transactions (it is at {position})")
            }
            MemberBlockerOrLoss::StateUuidMismatch(position) => {
                write!(f, "all of its data belongs to a different state UUID ({position})")
            }
            MemberBlockerOrLoss::DiskLost => {
                f.write_str("it is empty, and its old disk may have had unreplicated commits")
            }
            MemberBlockerOrLoss::PositionInconclusive(position_status) => {
                write!(f, "it may have unreplicated commits (its position is {position_status})")
            }
            MemberBlockerOrLoss::DiffersFromInconsistentMember(node) => {
                write!(f, "its data may differ from that of {node}, which Galera removed from the cluster")
            }
            MemberBlockerOrLoss::DivergedAtManualBootstrap(node, position_status) => write!(
                f,
                "{node} was bootstrapped manually and diverged at an unknown point; this member is at {position_status}"
            ),
        }
    }
}

/// Evidence that members committed different transactions after a common starting point.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum HistoryDivergence {
    /// The members' epoch histories have forked. Holds each member's name and latest epoch.
    ForkedEpochs(Vec<(String, Epoch)>),
    /// Several members claim to have been the last to leave the primary component.
    MultipleLastToLeave,
    /// A member is ahead of the one that left the primary component last, although both are in the same epoch.
    AheadOfLastToLeave { last_to_leave: (String, Position), ahead: (String, Position) },
    /// A member has transactions that are not part of the latest epoch.
    ExtraCommits {
        member: (String, Position),
        transactions: u64,
        /// The last seqno that the member and the cluster have in common.
        diverged_at: u64,
        latest_epoch: Option<Box<Epoch>>,
    },
}

impl fmt::Display for HistoryDivergence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            HistoryDivergence::ForkedEpochs(newest) => {
                let descriptions = newest.iter().map(|(member, newest)| {
                    format!(
                        "{member} has epoch {} bootstrapped by {} at {}",
                        newest.number, newest.bootstrapped_member, newest.start_seqno
                    )
                });
                write!(f, "the members were bootstrapped separately: {}", descriptions.collect::<Vec<_>>().join(", "))
            }
            HistoryDivergence::MultipleLastToLeave => {
                f.write_str("several members each claim to have left the primary component last")
            }
            HistoryDivergence::AheadOfLastToLeave { last_to_leave: (last, left_at), ahead: (further, at) } => write!(
                f,
                "{last} was the last to leave the primary component, at {left_at}, but {further} is at {at} in the \
                 same epoch"
            ),
            HistoryDivergence::ExtraCommits { member: (member, at), transactions, diverged_at, latest_epoch } => {
                let epoch = match latest_epoch {
                    Some(newest) => format!("epoch {} bootstrapped by {}", newest.number, newest.bootstrapped_member),
                    None => "the cluster's epoch history".to_owned(),
                };
                write!(
                    f,
                    "{member} at {at} has {transactions} transactions after {diverged_at} that are not part of {epoch}"
                )
            }
        }
    }
}

/// The reason why the operator's forced bootstrap cannot be carried out.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum ForcedBootstrapRefused {
    /// The given name is not a member. The second field lists the valid names.
    UnknownMember(String, Vec<String>),
    /// The member to bootstrap is also listed in `--accept-missing` or `--accept-alive`.
    ChosenMemberExcluded(String),
    Unreachable(String),
    /// A backup restore would replace the data of these members, but they cannot be fenced.
    RestoreMembersNotFenceable(Vec<String>),
    ChosenMemberNotReady(String, MemberBlockerOrLoss),
    /// A new state UUID was requested, but the chosen member's data already has a Galera position.
    HasPosition(String, Position),
    NoPosition {
        node: String,
        position: PositionStatus,
        hint: NoPositionHint,
    },
}

impl fmt::Display for ForcedBootstrapRefused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ForcedBootstrapRefused::UnknownMember(unknown_name, members) => {
                write!(f, "{unknown_name} is not a member; members are {}", format_names(members))
            }
            ForcedBootstrapRefused::ChosenMemberExcluded(node) => {
                write!(f, "{node} cannot be both bootstrapped and excluded")
            }
            ForcedBootstrapRefused::Unreachable(node) => {
                write!(f, "{node} is not reachable, so it cannot be bootstrapped")
            }
            ForcedBootstrapRefused::RestoreMembersNotFenceable(members) => write!(
                f,
                "{} can no longer be fenced and could serve the old data alongside the restored cluster",
                format_names(members)
            ),
            ForcedBootstrapRefused::ChosenMemberNotReady(node, reason) => {
                write!(f, "{node} cannot be bootstrapped now: {reason}")
            }
            ForcedBootstrapRefused::HasPosition(node, position) => {
                write!(f, "{node} is at {position}; --new-state-uuid is only for data that has no position")
            }
            ForcedBootstrapRefused::NoPosition { node, position, hint } => {
                write!(f, "{node} cannot be bootstrapped: its position is {position}")?;
                match hint {
                    NoPositionHint::UseNewStateUuid => write!(
                        f,
                        "; if its data is a restored backup, bootstrap it with a new state UUID: \
                         `{BOOTSTRAP_COMMAND} {node} --new-state-uuid`"
                    ),
                    NoPositionHint::IncompleteSst => f.write_str("; an incomplete SST is not a usable database"),
                    NoPositionHint::OthersHaveData => {
                        f.write_str("; an empty member can be bootstrapped only if no reachable member has data")
                    }
                }
            }
        }
    }
}

/// Advice for an operator who tried to force a bootstrap of a member that has no position.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum NoPositionHint {
    /// The data may be a restored backup, which can be bootstrapped with a new state UUID.
    UseNewStateUuid,
    /// The data directory holds an incomplete SST and cannot be bootstrapped.
    IncompleteSst,
    /// The member is empty and cannot be bootstrapped while other members have data.
    OthersHaveData,
}

/// A remark or warning that is shown to the operator along with a bootstrap proof.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum ProofNote {
    EmptyAndNotInLastView(String),
    UnreachableAndLeftEarlier(String),
    UnreachableAndNotInLastView(String),
    /// The member is reachable, but cannot take part in the bootstrap.
    Bystander(String),
    /// Only a minority of the members records this forced bootstrap. The others could bootstrap a second cluster until
    /// they reach a member that knows of it.
    NoMajorityNotified {
        bootstrapped: String,
        not_notified: Vec<String>,
    },
    /// An SST may have left partially written files on the chosen member, and joiners would receive copies of them.
    DataMayBeTorn,
    /// Galera removed every member over the [DDL statement](crate::rules::failed_ddl) with this seqno.
    DdlFailedEverywhere(u64),
}

impl fmt::Display for ProofNote {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ProofNote::EmptyAndNotInLastView(member) => {
                write!(f, "{member} has no data, and was not in the last primary view")
            }
            ProofNote::UnreachableAndLeftEarlier(member) => {
                write!(f, "{member} is not reachable; it left the cluster earlier")
            }
            ProofNote::UnreachableAndNotInLastView(member) => {
                write!(f, "{member} is not reachable; it was not in the last primary view")
            }
            ProofNote::Bystander(member) => {
                write!(f, "{member} cannot take part, and is not needed: it was not in the last primary view")
            }
            ProofNote::NoMajorityNotified { bootstrapped, not_notified } => {
                let (them, they) = if not_notified.len() == 1 { ("it", "it") } else { ("them", "they") };
                write!(
                    f,
                    "split-brain risk: {} could form a second cluster. Do not start {them} until {they} can reach \
                     {bootstrapped}",
                    format_names(not_notified)
                )
            }
            ProofNote::DdlFailedEverywhere(seqno) => {
                write!(f, "all members left over the DDL statement with seqno {seqno}, which failed on each of them")
            }
            ProofNote::DataMayBeTorn => f.write_str(
                "an SST may have left torn files on the bootstrapped member; check its tables before clients write: \
                 `/var/vcap/packages/mariadb/bin/mariadb-check --all-databases \
                 --socket=/var/vcap/sys/run/mariadb/mysqld.sock`",
            ),
        }
    }
}
