//! What refusals and choices rest on, for each member. The sentences are made in `words`.

use std::fmt;

use galera::position::Position;

use crate::format::format_names;
use crate::types::epoch::Epoch;
use crate::types::position_status::PositionStatus;

/// What of a member stands in the way of a proof, or may be lost with it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum MemberBlocker {
    /// It was not asked.
    NotPolled,
    /// There is no observation of it, as this says.
    Unreachable(String),
    /// Other members expect it, and this configuration does not have it.
    NotConfigured,
    /// It was part of the cluster, was taken out of the deployment, and had not left in order.
    RemovedWithoutLeaving,
    /// It was ordered to begin the cluster anew.
    UnresolvedIntent {
        /// Whether it is seen, and does not remember whether it did.
        outcome_unknown: bool,
    },
    /// Something of it answers, as this says.
    MayBeRunning(String),
    /// Its server answers clients, and not its agent.
    ServingClients,
    /// Its server takes connections and tells nothing.
    NoWsrepStatus,
    /// What it remembers cannot be read: why.
    StateUnreadable(String),
    /// It has no data.
    NoData,
    /// Where it stands is not known: why.
    PositionUnknown(String),
    /// It stands there.
    AtPosition(PositionStatus),
    /// Its server runs and does not answer, and is left running.
    RunningUnresponsive,
    /// Its server is coming up, and could not be held.
    StartingUnfenced,
    /// Its `galera-start` does not run: what its server committed and the others have not.
    NoSupervisor,
    /// What it remembers cannot be read: whatever it committed and the others have not.
    CommitsUnknownStateUnreadable(String),
    /// It is at something else, as this says: whatever it committed and the others have not.
    SupervisorBusy(String),
    /// It is not seen: whatever it committed and the others have not.
    CommitsUnknownUnreachable,
    /// So many transactions, up to where it stands.
    ExtraCommits(u64, Position),
    /// All of its data, which is of another history.
    StateUuidMismatch(Position),
    /// It is empty: whatever its earlier disk had.
    DiskLost,
    /// Its position tells too little: whatever it committed and the others have not.
    PositionInconclusive(PositionStatus),
    /// The chosen member was made primary by hand, and where both parted is not recorded; this one stands there.
    DivergedAtManualBootstrap(String, PositionStatus),
}

impl fmt::Display for MemberBlocker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const UNREPLICATED_COMMITS_TEXT: &str = "whatever it committed and the others have not";
        match self {
            MemberBlocker::NotPolled => f.write_str("it was not asked"),
            MemberBlocker::Unreachable(reason)
            | MemberBlocker::MayBeRunning(reason)
            | MemberBlocker::PositionUnknown(reason) => f.write_str(reason),
            MemberBlocker::NotConfigured => f.write_str("other members expect it, and this configuration does not"),
            MemberBlocker::RemovedWithoutLeaving => {
                f.write_str("it was part of the cluster, was taken out of the deployment, and had not left in order")
            }
            MemberBlocker::UnresolvedIntent { outcome_unknown } => write!(
                f,
                "it was ordered to bootstrap the cluster, and {}",
                if *outcome_unknown { "does not remember whether it did" } else { "may have committed since" }
            ),
            MemberBlocker::ServingClients => f.write_str("its mariadbd answers clients, and not its agent"),
            MemberBlocker::NoWsrepStatus => f.write_str("its SQL does not answer"),
            MemberBlocker::StateUnreadable(damage) => write!(f, "what it remembers cannot be read: {damage}"),
            MemberBlocker::NoData => f.write_str("it is empty"),
            MemberBlocker::AtPosition(position_status) => position_status.fmt(f),
            MemberBlocker::RunningUnresponsive => {
                f.write_str("its mariadbd runs and does not answer: it is left running, in a group of its own")
            }
            MemberBlocker::StartingUnfenced => {
                f.write_str("its mariadbd is starting, and could not be held: it may become primary")
            }
            MemberBlocker::NoSupervisor => {
                f.write_str("its galera-start does not run; what its mariadbd committed and the others have not")
            }
            MemberBlocker::CommitsUnknownStateUnreadable(damage) => {
                write!(f, "what it remembers cannot be read ({damage}); {UNREPLICATED_COMMITS_TEXT}")
            }
            MemberBlocker::SupervisorBusy(activity) => write!(f, "{UNREPLICATED_COMMITS_TEXT} ({activity})"),
            MemberBlocker::CommitsUnknownUnreachable => f.write_str(UNREPLICATED_COMMITS_TEXT),
            MemberBlocker::ExtraCommits(transactions, position) => {
                write!(f, "its last {transactions} transactions (it stands at {position})")
            }
            MemberBlocker::StateUuidMismatch(position) => {
                write!(f, "all of its data, which is of another history ({position})")
            }
            MemberBlocker::DiskLost => {
                f.write_str("whatever its earlier disk had and the others have not (it is empty)")
            }
            MemberBlocker::PositionInconclusive(position_status) => {
                write!(f, "{UNREPLICATED_COMMITS_TEXT} (its position is {position_status})")
            }
            MemberBlocker::DivergedAtManualBootstrap(node, position_status) => write!(
                f,
                "{node} was made primary by hand, and where both parted is not recorded; it stands at {position_status}"
            ),
        }
    }
}

/// How members went on separately from a common past.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum HistoryDivergence {
    /// They remember newest incarnations of which none goes on from the other.
    ForkedEpochs(Vec<(String, Epoch)>),
    /// More than one member left last, which only one can.
    MultipleLastToLeave,
    /// One was alone in the last primary component when it left it there, and another one of that incarnation is
    /// further.
    AheadOfLastToLeave {
        /// Who was alone, and where.
        last_to_leave: (String, Position),
        /// Who is further, and where.
        ahead: (String, Position),
    },
    /// A member has transactions that are not part of the newest incarnation.
    ExtraCommits {
        /// The member, and where it stands.
        member: (String, Position),
        /// How many.
        transactions: u64,
        /// After which one.
        diverged_at: u64,
        /// The newest incarnation, where one is known.
        latest_epoch: Option<Epoch>,
    },
}

impl fmt::Display for HistoryDivergence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            HistoryDivergence::ForkedEpochs(newest) => {
                let descriptions = newest.iter().map(|(member, newest)| {
                    format!(
                        "{member} remembers incarnation {} bootstrapped by {} at {}",
                        newest.number, newest.bootstrapped_member, newest.start_seqno
                    )
                });
                write!(f, "the members were bootstrapped apart: {}", descriptions.collect::<Vec<_>>().join(", "))
            }
            HistoryDivergence::MultipleLastToLeave => f.write_str("more than one member was the last to leave"),
            HistoryDivergence::AheadOfLastToLeave { last_to_leave: (last, left_at), ahead: (further, at) } => write!(
                f,
                "{last} was alone in the last primary component when it left it at {left_at}, and {further} of the \
                 same incarnation is at {at}: they diverged"
            ),
            HistoryDivergence::ExtraCommits { member: (member, at), transactions, diverged_at, latest_epoch } => {
                write!(
                    f,
                    "{member} at {at} has {transactions} transactions after {diverged_at} that are not part of "
                )?;
                match latest_epoch {
                    Some(newest) => {
                        write!(f, "incarnation {} bootstrapped by {}", newest.number, newest.bootstrapped_member)
                    }
                    None => f.write_str("the cluster's lineage"),
                }
            }
        }
    }
}

/// Why a person's choice cannot be carried out.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum ForceRefused {
    /// This is no member; those are.
    UnknownMember(String, Vec<String>),
    /// This one is named to go on from, and to be left out.
    ChosenMemberExcluded(String),
    /// This one is not reachable.
    Unreachable(String),
    /// A restore gives up the data of these, and they cannot be told so.
    RestoreMembersNotFenceable(Vec<String>),
    /// Not now.
    ChosenMemberNotReady(String, MemberBlocker),
    /// It stands there, and a new history starts only with data that has no position.
    HasPosition(String, Position),
    /// Its position is not known.
    NoPosition {
        /// The member.
        node: String,
        /// What is known.
        position: PositionStatus,
        /// What else could be done with its data.
        hint: NoPositionHint,
    },
}

impl fmt::Display for ForceRefused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ForceRefused::UnknownMember(unknown_name, members) => {
                write!(f, "{unknown_name} is no member; members are {}", format_names(members))
            }
            ForceRefused::ChosenMemberExcluded(node) => write!(f, "{node} cannot be bootstrapped and left out"),
            ForceRefused::Unreachable(node) => write!(f, "{node} is not reachable, so it cannot be bootstrapped"),
            ForceRefused::RestoreMembersNotFenceable(members) => write!(
                f,
                "{} cannot be held any more, and may go on with the old data beside the restored cluster",
                format_names(members)
            ),
            ForceRefused::ChosenMemberNotReady(node, reason) => {
                write!(f, "{node} cannot be bootstrapped now: {reason}")
            }
            ForceRefused::HasPosition(node, position) => {
                write!(f, "{node} stands at {position}; a new history starts only with data that has no position")
            }
            ForceRefused::NoPosition { node, position, hint } => {
                write!(f, "{node} cannot be bootstrapped: its position is {position}")?;
                match hint {
                    NoPositionHint::UseNewStateUuid => write!(
                        f,
                        "; where its data is what a backup restored, a new history can begin with it: --node {node} \
                         --new-history"
                    ),
                    NoPositionHint::IncompleteSst => f.write_str("; a half of a copy is no database"),
                    NoPositionHint::OthersHaveData => {
                        f.write_str("; a cluster begins empty only where no reachable member has data")
                    }
                }
            }
        }
    }
}

/// What could be done with data that has no position.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum NoPositionHint {
    /// A new history can begin with it, where it is what a backup restored.
    UseNewStateUuid,
    /// Nothing: it is a half of a copy.
    IncompleteSst,
    /// Nothing: it is empty, and others have data.
    OthersHaveData,
}

/// What a person should know of a proof besides.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum ProofNote {
    /// This member has no data, and was not in the last primary view.
    EmptyAndNotInLastView(String),
    /// This member is not reachable, and had left before.
    UnreachableAndLeftEarlier(String),
    /// This member is not reachable, and was not in the last primary view.
    UnreachableAndNotInLastView(String),
    /// Those that cannot be told know nothing of it until they see a member that does.
    NoMajorityNotified,
    /// A full copy may have left torn files: a copy of them would be given to all others.
    DataMayBeTorn,
}

impl fmt::Display for ProofNote {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ProofNote::EmptyAndNotInLastView(member) => {
                write!(f, "{member} has no data, and was not in the last primary view")
            }
            ProofNote::UnreachableAndLeftEarlier(member) => write!(f, "{member} is not reachable; it had left before"),
            ProofNote::UnreachableAndNotInLastView(member) => {
                write!(f, "{member} is not reachable; it was not in the last primary view")
            }
            ProofNote::NoMajorityNotified => f.write_str(
                "most members cannot be told of this: where they run and reach none that was told, they may bootstrap \
                 automatically. Start them only where they reach this one",
            ),
            ProofNote::DataMayBeTorn => f.write_str(
                "a full copy (SST) may have left torn files on that member: check its tables before clients write: \
                 `/var/vcap/packages/mariadb/bin/mariadb-check --all-databases \
                 --socket=/var/vcap/sys/run/mariadb/mysqld.sock`",
            ),
        }
    }
}
