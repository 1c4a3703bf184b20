//! May this member join, or would that discard its data? This is the only place that answers.
//!
//! Galera guards a member that is ahead once, by aborting, and zeroes `grastate.dat` while at it; the
//! next start then takes a full state transfer and the data is gone. And once the cluster has passed
//! the member's seqno, Galera does not guard at all. So the question is asked before any start.

use std::fmt;

use galera::position::Position;
use galera::uuid::Uuid;

use super::primary_component::{PrimaryComponent, PrimaryComponents};
use crate::format::format_names;
use crate::shell_commands::REJOIN_COMMAND;
use crate::state::MemberState;
use crate::types::epoch::ExtraCommits;
use crate::types::observation::Observation;
use crate::types::position_status::{PositionStatus, UnknownPositionDetail, UnknownPositionReason};

/// A member may join.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum JoinAllowed {
    /// It has no data to lose.
    NoData,
    /// Everything that it has is part of the cluster's history.
    Behind {
        /// Where it stands.
        position: Position,
    },
    /// Its own state cannot be gone on from. As far as two witnesses tell, all that it can have is part of the
    /// cluster's history; that is no knowledge, so its data is set aside before Galera gives it a full copy.
    UpperBoundInCluster {
        /// How far its data can go.
        upper_bound: Position,
    },
    /// It has data, and remembers no incarnation of the cluster: what it did before it was looked after is not known,
    /// so its data is set aside before Galera gives it a full copy.
    NoEpochHistory {
        /// Where it stands.
        position: Position,
    },
    /// A person took the cluster back to a backup, and gave up exactly this data. It is set aside.
    DiscardedByRestore {
        /// Where it stands.
        position: Position,
    },
    /// A full copy into it was interrupted; what it had was judged when that one began, and is gone.
    RetrySst,
}

impl JoinAllowed {
    /// Whether it is known that the running cluster has all that is in the member's data directory. Where it is not,
    /// the data is kept aside, whatever the rules concluded.
    pub fn cluster_has_all_data(&self) -> bool {
        match self {
            JoinAllowed::NoData | JoinAllowed::Behind { .. } | JoinAllowed::RetrySst => true,
            JoinAllowed::UpperBoundInCluster { .. }
            | JoinAllowed::NoEpochHistory { .. }
            | JoinAllowed::DiscardedByRestore { .. } => false,
        }
    }
}

impl fmt::Display for JoinAllowed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            JoinAllowed::NoData => f.write_str("this member has no data to lose"),
            JoinAllowed::Behind { position } => write!(f, "all up to {position} is part of the cluster's history"),
            JoinAllowed::UpperBoundInCluster { upper_bound } => write!(
                f,
                "its own state is unusable, and all that it can have, up to {upper_bound}, is part of the cluster's \
                 history; its data is kept aside, and a full copy (SST) follows"
            ),
            JoinAllowed::NoEpochHistory { position } => write!(
                f,
                "it stands at {position} and remembers no incarnation of the cluster, so nothing proves that the \
                 cluster has all of it; its data is kept aside, and a full copy (SST) follows"
            ),
            JoinAllowed::DiscardedByRestore { position } => write!(
                f,
                "an operator restored a backup, and gave up its data at {position}; that is kept aside, and a full \
                 copy (SST) follows"
            ),
            JoinAllowed::RetrySst => f.write_str("its full copy (SST) was interrupted, and starts again"),
        }
    }
}

/// A member may not join (yet).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum JoinRefused {
    /// It has transactions that the cluster lacks (Q10).
    AheadOfCluster {
        /// Where the member stands.
        position: Position,
        /// How many transactions it has that the cluster lacks.
        extra_commits: u64,
        /// Where both parted.
        diverged_at: u64,
    },
    /// Its data is of another history.
    StateUuidMismatch {
        /// Where the member stands.
        position: Position,
        /// The cluster's history.
        cluster_state_uuid: Uuid,
    },
    /// The cluster's history cannot be told.
    ClusterStateUuidUnknown,
    /// It has more than the cluster has applied so far: that may only be on its way.
    NotAppliedYet {
        /// Where the member stands.
        position: Position,
        /// How far the cluster is.
        applied_seqno: u64,
    },
    /// A member of the cluster was bootstrapped by hand, and nobody has recorded from where.
    BootstrapUnrecorded(String),
    /// Members of the cluster remember different pasts.
    ForkedHistory(Vec<String>),
    /// Where the member stands cannot be told, so what would be lost cannot be told either.
    OwnPositionUnknown(String),
}

impl JoinRefused {
    /// Whether it ends by itself, or once another member is looked after; a person has nothing to decide.
    pub fn is_transient(&self) -> bool {
        match self {
            JoinRefused::NotAppliedYet { .. } | JoinRefused::BootstrapUnrecorded(_) | JoinRefused::ForkedHistory(_) => {
                true
            }
            JoinRefused::AheadOfCluster { .. }
            | JoinRefused::StateUuidMismatch { .. }
            | JoinRefused::ClusterStateUuidUnknown
            | JoinRefused::OwnPositionUnknown(_) => false,
        }
    }
}

impl fmt::Display for JoinRefused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            JoinRefused::AheadOfCluster { .. } => "AheadOfCluster: ",
            JoinRefused::StateUuidMismatch { .. } => "OtherHistory: ",
            JoinRefused::OwnPositionUnknown(_) => "UnknownPosition: ",
            JoinRefused::ClusterStateUuidUnknown
            | JoinRefused::NotAppliedYet { .. }
            | JoinRefused::BootstrapUnrecorded(_)
            | JoinRefused::ForkedHistory(_) => "",
        })?;
        f.write_str(&join_refusal_message(self))?;
        match self {
            JoinRefused::AheadOfCluster { .. }
            | JoinRefused::StateUuidMismatch { .. }
            | JoinRefused::OwnPositionUnknown(_) => {
                write!(f, ". This shows the choices, and changes nothing: `{REJOIN_COMMAND}`")
            }
            _ => Ok(()),
        }
    }
}

/// What is lost where a person gives a member's data up.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DataLoss {
    /// It has no data.
    NoData,
    /// Nothing that the cluster lacks: it would join anyway.
    AllInCluster(JoinAllowed),
    /// What it has and the cluster has not, or may not have.
    UniqueData(JoinRefused),
}

impl fmt::Display for DataLoss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DataLoss::NoData => f.write_str("nothing: it has no data"),
            DataLoss::AllInCluster(JoinAllowed::DiscardedByRestore { position }) => {
                write!(f, "its data of before the restore, {position}")
            }
            DataLoss::AllInCluster(reason) => write!(f, "nothing that the cluster lacks ({reason})"),
            DataLoss::UniqueData(JoinRefused::AheadOfCluster { position, extra_commits, diverged_at }) => {
                write!(f, "{extra_commits} transactions that the cluster lacks ({} to {position})", diverged_at + 1)
            }
            DataLoss::UniqueData(JoinRefused::StateUuidMismatch { position, .. }) => {
                write!(f, "a whole database of another history, {position}")
            }
            DataLoss::UniqueData(JoinRefused::OwnPositionUnknown(reason)) => {
                write!(f, "data that cannot be told ({reason})")
            }
            DataLoss::UniqueData(refusal) => refusal.fmt(f),
        }
    }
}

/// Why a member's data cannot be given up now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AbandonRefused {
    /// `galera-start` does not run on this member, and has not looked at its data.
    DatadirUninspected(String),
    /// No member of the primary component has all of its data yet.
    NoDonor,
    /// There is no primary component to join.
    NoPrimary,
    /// There is more than one.
    SplitBrain,
    /// Nobody may join yet.
    JoinBlocked(JoinRefused),
}

impl fmt::Display for AbandonRefused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            AbandonRefused::DatadirUninspected(member) => write!(
                f,
                "galera-start does not run on {member}, so its data is not known. Start it there: it looks, and mostly \
                 joins without help: `monit start mariadb`"
            ),
            AbandonRefused::NoDonor => f.write_str(
                "no member of the primary component has all of its data yet, so none can give it; run this again in a \
                 moment",
            ),
            AbandonRefused::NoPrimary => f.write_str(
                "no primary component is reachable, so there is nothing to join; this data may be all there is",
            ),
            AbandonRefused::SplitBrain => {
                f.write_str("there is more than one primary component; first it must be settled which one stays")
            }
            AbandonRefused::JoinBlocked(refusal) => refusal.fmt(f),
        }
    }
}

/// May a person give this member's data up, so that it gets a copy of the cluster's? Only where there is a
/// cluster to get it from.
pub fn check_abandon(own: &Observation, components: &PrimaryComponents) -> Result<DataLoss, AbandonRefused> {
    // Who gives up data that nobody has looked at may give up what would have joined by itself.
    if own.is_datadir_uninspected() {
        return Err(AbandonRefused::DatadirUninspected(own.member.name.clone()));
    }
    let primary = match components {
        PrimaryComponents::One(primary) if primary.has_donor => primary,
        PrimaryComponents::One(_) => return Err(AbandonRefused::NoDonor),
        PrimaryComponents::None => return Err(AbandonRefused::NoPrimary),
        PrimaryComponents::Split(_) => return Err(AbandonRefused::SplitBrain),
    };
    match check_join(&own.position_status, &own.member_state, primary) {
        Ok(JoinAllowed::NoData) => Ok(DataLoss::NoData),
        Ok(allowed) => Ok(DataLoss::AllInCluster(allowed)),
        Err(refusal) => match refusal {
            JoinRefused::AheadOfCluster { .. }
            | JoinRefused::StateUuidMismatch { .. }
            | JoinRefused::OwnPositionUnknown(_) => Ok(DataLoss::UniqueData(refusal)),
            JoinRefused::ClusterStateUuidUnknown
            | JoinRefused::NotAppliedYet { .. }
            | JoinRefused::BootstrapUnrecorded(_)
            | JoinRefused::ForkedHistory(_) => Err(AbandonRefused::JoinBlocked(refusal)),
        },
    }
}

/// May a stopped member join this primary component?
pub fn check_join(
    status: &PositionStatus,
    member_state: &MemberState,
    primary: &PrimaryComponent,
) -> Result<JoinAllowed, JoinRefused> {
    let cluster_state_uuid = primary.state_uuid.ok_or(JoinRefused::ClusterStateUuidUnknown)?;
    // A member without data too: it would vouch later for a past that is not the whole one.
    if let Some(member) = &primary.unrecorded_member {
        return Err(JoinRefused::BootstrapUnrecorded(member.clone()));
    }
    if !primary.forked_members.is_empty() {
        return Err(JoinRefused::ForkedHistory(primary.forked_members.clone()));
    }
    if let Some(error) = &member_state.read_error {
        return Err(JoinRefused::OwnPositionUnknown(UnknownPositionDetail::MemberStateUnreadable(error).to_string()));
    }
    let (position, is_exact) = match status {
        PositionStatus::Empty | PositionStatus::Unknown { reason: UnknownPositionReason::DatadirEmptied, .. } => {
            return Ok(JoinAllowed::NoData);
        }
        PositionStatus::Unknown { reason: UnknownPositionReason::SstInterrupted, .. } => {
            return Ok(JoinAllowed::RetrySst);
        }
        // What the others found to differ is given up by a person only.
        PositionStatus::Unknown { reason: UnknownPositionReason::Inconsistent, detail, .. } => {
            return Err(JoinRefused::OwnPositionUnknown(detail.clone()));
        }
        // A bound is enough: all that it can have must be part of the cluster's history.
        PositionStatus::Unknown { upper_bound: Some(position), .. } => (*position, false),
        PositionStatus::Unknown { detail, .. } => {
            return Err(JoinRefused::OwnPositionUnknown(detail.clone()));
        }
        // Somebody made its last component primary by hand, and nobody has recorded from where.
        PositionStatus::Known { position, .. } => (*position, member_state.unrecorded_bootstrap_view.is_none()),
    };
    if position.state_uuid() != cluster_state_uuid {
        let discarded = primary.epochs.last_backup_restore().is_some_and(|epoch| {
            epoch.state_uuid == cluster_state_uuid && epoch.discarded_positions.contains(&position)
        });
        return if discarded {
            Ok(JoinAllowed::DiscardedByRestore { position })
        } else {
            Err(JoinRefused::StateUuidMismatch { position, cluster_state_uuid })
        };
    }
    let ahead = |diverged_at: u64| {
        let extra_commits = position.seqno() - diverged_at;
        Err(JoinRefused::AheadOfCluster { position, extra_commits, diverged_at })
    };
    if let ExtraCommits::Present { diverged_at, .. } =
        primary.epochs.extra_commits(position, member_state.epoch_id_at(position), &member_state.epoch_history)
    {
        return ahead(diverged_at);
    }
    // It was ahead of this cluster once, for no reason that any incarnation tells; what the cluster has committed at
    // those numbers since is something else.
    if let Some(divergence) =
        member_state.diverged_at.filter(|p| p.state_uuid() == cluster_state_uuid && p.seqno() < position.seqno())
    {
        return ahead(divergence.seqno());
    }
    match primary.fully_applied_seqno {
        Some(applied) if applied < position.seqno() => return ahead(applied),
        // What this member has was delivered to all of its component. Others may have it in a queue (A2).
        None if primary.max_seqno < position.seqno() => {
            return Err(JoinRefused::NotAppliedYet { position, applied_seqno: primary.max_seqno });
        }
        Some(_) | None => {}
    }
    Ok(match is_exact {
        _ if !member_state.has_reliable_epoch_history() => JoinAllowed::NoEpochHistory { position },
        true => JoinAllowed::Behind { position },
        false => JoinAllowed::UpperBoundInCluster { upper_bound: position },
    })
}

/// The same without the name of its code and the command: a page has those elsewhere.
pub fn join_refusal_message(refusal: &JoinRefused) -> String {
    match refusal {
        JoinRefused::AheadOfCluster { position, extra_commits, diverged_at } => format!(
            "this member stands at {position}, and its last {extra_commits} transactions (after {diverged_at}) are not in \
             the running cluster; joining would discard them. Its data is kept until an operator decides"
        ),
        JoinRefused::StateUuidMismatch { position, cluster_state_uuid } => format!(
            "this member's data is of history {}, the running cluster's is {cluster_state_uuid}; joining would discard all of it. \
             Its data is kept until an operator decides",
            position.state_uuid()
        ),
        JoinRefused::ClusterStateUuidUnknown => {
            "the running cluster reports no history (nil, or its members disagree); no member joins that".into()
        }
        JoinRefused::NotAppliedYet { position, applied_seqno } => format!(
            "this member stands at {position}, and the running cluster has applied {applied_seqno} so far; it joins once the \
             rest is applied there"
        ),
        JoinRefused::BootstrapUnrecorded(member) => format!(
            "{member} was bootstrapped by hand, and its galera-start has not recorded from where; this member joins \
             once that is done (on {member}: `monit start mariadb`)"
        ),
        JoinRefused::ForkedHistory(members) => format!(
            "{} are in one primary component, and remember different incarnations of the cluster; this member joins \
             once they agree. A member that was started by hand agrees with the others when its galera-start runs",
            format_names(members)
        ),
        JoinRefused::OwnPositionUnknown(reason) => {
            format!("{reason}; what a join would discard cannot be told. Its data is kept until an operator decides")
        }
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;
    use crate::fixtures::{STATE_UUID, down_member, epoch_history};
    use crate::state::{MemberStateFields, PendingJoin};
    use crate::types::epoch::{Epoch, EpochHistory};
    use crate::types::position_status::PositionSource;

    fn known_at(seqno: u64) -> PositionStatus {
        PositionStatus::Known {
            position: Position::new(STATE_UUID, seqno).unwrap(),
            source: PositionSource::CleanShutdown,
        }
    }

    fn primary_component(max_seqno: u64) -> PrimaryComponent {
        PrimaryComponent {
            members: vec!["mysql/1".into()],
            synced_members: vec!["mysql/1".into()],
            has_donor: true,
            arbitrator_count: 0,
            data_member_count: 1,
            state_uuid: Some(STATE_UUID),
            max_seqno,
            has_lagging_member: false,
            fully_applied_seqno: None,
            forked_members: Vec::new(),
            is_view_changing: false,
            epochs: epoch_history(&[(1, 0), (2, 34)]),
            unrecorded_member: None,
            awaits_first_epoch: false,
        }
    }

    fn state_in_epoch(epoch_id: u128, epoch_specs: &[(u128, u64)]) -> MemberState {
        state_fields(epoch_id, epoch_specs).into()
    }

    fn state_fields(epoch_id: u128, epoch_specs: &[(u128, u64)]) -> MemberStateFields {
        MemberStateFields {
            epoch_history: epoch_history(epoch_specs),
            own_epoch_id: Some(Uuid::from_u128(epoch_id)),
            ..MemberStateFields::default()
        }
    }

    fn label(verdict: Result<JoinAllowed, JoinRefused>) -> &'static str {
        match verdict {
            Ok(JoinAllowed::NoData) => "no data",
            Ok(JoinAllowed::Behind { .. }) => "behind",
            Ok(JoinAllowed::UpperBoundInCluster { .. }) => "replaced",
            Ok(JoinAllowed::NoEpochHistory { .. }) => "unremembered",
            Ok(JoinAllowed::RetrySst) => "resume",
            Err(JoinRefused::AheadOfCluster { .. }) => "ahead",
            Err(JoinRefused::StateUuidMismatch { .. }) => "other history",
            Ok(JoinAllowed::DiscardedByRestore { .. }) => "given up",
            Err(JoinRefused::NotAppliedYet { .. }) => "not yet",
            Err(JoinRefused::ForkedHistory(_)) => "branches",
            Err(JoinRefused::ClusterStateUuidUnknown) => "cluster unknown",
            Err(JoinRefused::BootstrapUnrecorded(_)) => "unrecorded",
            Err(JoinRefused::OwnPositionUnknown(_)) => "own position unknown",
        }
    }

    // Covers: Q9, Q10, H13, A1, A2, A8, A11, T9
    #[test]
    fn join_is_refused_when_it_would_discard_commits() {
        let first = state_in_epoch(1, &[(1, 0)]);
        let both = state_in_epoch(2, &[(1, 0), (2, 34)]);
        let other = PositionStatus::Known {
            position: Position::new(Uuid::from_u128(0xdef), 5).unwrap(),
            source: PositionSource::CleanShutdown,
        };
        let unknown = PositionStatus::unknown(UnknownPositionReason::NoPosition, "crash in a DDL");
        let inconsistent = PositionStatus::unknown(UnknownPositionReason::Inconsistent, "differs");
        let join_interrupted = PositionStatus::Unknown {
            reason: UnknownPositionReason::JoinInterrupted,
            detail: String::new(),
            upper_bound: Position::new(STATE_UUID, 37),
        };
        let elsewhere = PrimaryComponent { state_uuid: Some(Uuid::from_u128(0xdef)), ..primary_component(100) };
        let bound = |seqno| PositionStatus::Unknown {
            reason: UnknownPositionReason::NoPosition,
            detail: String::new(),
            upper_bound: Position::new(STATE_UUID, seqno),
        };
        let gone = PositionStatus::unknown(UnknownPositionReason::DatadirEmptied, "emptied");
        let transfer = PositionStatus::unknown(UnknownPositionReason::SstInterrupted, "sst");
        let manual_bootstrap = PrimaryComponent { unrecorded_member: Some("mysql/1".into()), ..primary_component(100) };
        let nil = PrimaryComponent { state_uuid: None, ..primary_component(100) };
        let unlisted = PrimaryComponent { epochs: EpochHistory::default(), ..primary_component(36) };
        let known = || state_fields(1, &[(1, 0)]);
        let state_ahead_of_disk: MemberState =
            MemberStateFields { last_durable_position: Position::new(STATE_UUID, 37), ..known() }.into();
        let replaced = PositionStatus::Unknown {
            reason: UnknownPositionReason::DatadirReplaced,
            detail: String::new(),
            upper_bound: Position::new(STATE_UUID, 37),
        };
        let lost_power: MemberState = MemberStateFields {
            last_durable_position: Position::new(STATE_UUID, 50),
            ..state_fields(2, &[(1, 0), (2, 34)])
        }
        .into();
        let (start_position, epoch_id) = (Position::new(STATE_UUID, 30), Some(Uuid::from_u128(2)));
        let pending_join = Some(PendingJoin { start_position, target_epoch_id: epoch_id, ..PendingJoin::default() });
        let failed_join: MemberState = MemberStateFields { pending_join, ..known() }.into();
        let damaged = MemberState::unreadable("torn".into());
        let diverged: MemberState =
            MemberStateFields { diverged: true, diverged_at: Position::new(STATE_UUID, 40), ..known() }.into();
        let restored = first.epoch_history.next_epoch(Uuid::from_u128(9), Uuid::from_u128(0xdef), 2, "mysql/2");
        let restored = Epoch {
            restored_backup: Some("monday".into()),
            discarded_positions: Position::new(STATE_UUID, 37).into_iter().collect(),
            ..restored
        };
        let after_restore = |state_uuid| PrimaryComponent {
            epochs: first.epoch_history.with_epoch(restored.clone()),
            state_uuid: Some(Uuid::from_u128(state_uuid)),
            ..primary_component(100)
        };
        let applied = |seqno| PrimaryComponent {
            fully_applied_seqno: Some(seqno),
            epochs: epoch_history(&[(1, 0)]),
            ..primary_component(seqno)
        };
        let grown = |seqno| PrimaryComponent { epochs: epoch_history(&[(1, 0)]), ..primary_component(seqno) };
        let forked =
            PrimaryComponent { forked_members: vec!["mysql/0".into(), "mysql/1".into()], ..primary_component(100) };
        let rows = [
            (PositionStatus::Empty, &MemberState::default(), primary_component(100), "no data", "a fresh disk"),
            (
                gone,
                &state_ahead_of_disk,
                primary_component(100),
                "no data",
                "its data directory was emptied: nothing is left to lose",
            ),
            (known_at(37), &first, after_restore(0xdef), "given up", "it was stopped by the restore"),
            (known_at(30), &first, after_restore(0xdef), "other history", "an old VM, or a snapshot of its disk"),
            (known_at(38), &first, after_restore(0xdef), "other history", "it has committed since"),
            (
                known_at(37),
                &first,
                after_restore(0xaaa),
                "other history",
                "the cluster did not go on from that restore",
            ),
            (known_at(30), &first, primary_component(100), "behind", "an ordinary restart"),
            (known_at(34), &first, primary_component(100), "behind", "exactly where the new incarnation began"),
            (known_at(37), &first, primary_component(36), "ahead", "Galera would abort: Reversing history"),
            (
                known_at(37),
                &first,
                primary_component(100),
                "ahead",
                "the silent fork: Galera would take it back by IST",
            ),
            (known_at(50), &both, primary_component(100), "behind", "was there for the bootstrap"),
            (known_at(120), &both, primary_component(100), "not yet", "A2: the cluster may have it in a queue"),
            (known_at(50), &first, applied(50), "behind", "A2: it has applied all of it by now"),
            (known_at(50), &first, applied(49), "ahead", "A2: it has applied all that it got, and lacks the last"),
            (
                known_at(50),
                &diverged,
                grown(90),
                "ahead",
                "it was ahead at 40, and what came there since is something else",
            ),
            (known_at(40), &diverged, grown(90), "behind", "exactly where it was passed"),
            (known_at(37), &MemberState::default(), unlisted, "not yet", "nobody keeps a lineage, and it is ahead"),
            (
                known_at(30),
                &MemberState::default(),
                primary_component(100),
                "unremembered",
                "A11: new to all of this, with data",
            ),
            (known_at(37), &MemberState::default(), primary_component(100), "ahead", "A11: and with a tail"),
            (
                known_at(30),
                &state_ahead_of_disk,
                primary_component(100),
                "behind",
                "T9: its disk lost what it remembers",
            ),
            (
                replaced,
                &both,
                primary_component(100),
                "replaced",
                "a copy of what it had in a branch that was left out, say",
            ),
            (
                known_at(37),
                &lost_power,
                primary_component(100),
                "behind",
                "its disk has less than it had: the rest comes by IST",
            ),
            (known_at(30), &first, forked, "branches", "A8: nobody knows which past is the cluster's"),
            (
                known_at(40),
                &failed_join,
                primary_component(100),
                "behind",
                "a join was interrupted while it caught up by IST",
            ),
            (known_at(30), &damaged, primary_component(100), "own position unknown", "its memory is torn"),
            (known_at(30), &first, manual_bootstrap, "unrecorded", "bootstrapped by hand behind our back"),
            (other, &first, primary_component(100), "other history", "another cluster's data"),
            (unknown, &first, primary_component(100), "own position unknown", "cannot be told"),
            (
                bound(30),
                &first,
                primary_component(100),
                "replaced",
                "a crash in a DDL, and all of it is in the cluster",
            ),
            (bound(37), &first, primary_component(100), "ahead", "a crash in a DDL, with a tail"),
            (inconsistent, &first, primary_component(100), "own position unknown", "voted out: its data differs"),
            (
                transfer,
                &first,
                primary_component(100),
                "resume",
                "a full copy that broke off: nothing is left of what it had",
            ),
            (
                join_interrupted.clone(),
                &first,
                primary_component(100),
                "ahead",
                "A1: a join broke off, and its tail may still be there",
            ),
            (join_interrupted, &first, elsewhere, "other history", "A1: and it is of another history"),
            (known_at(30), &first, nil, "cluster unknown", "a cluster on the nil history"),
        ];
        check_all_rows(rows, |(status, member_state, primary, expected, case)| {
            assert_eq!(label(check_join(&status, member_state, &primary)), expected, "{case}");
        });
    }
    // Covers: G14, Q11
    #[test]
    fn abandon_requires_a_primary_component_with_a_donor() {
        let first = state_in_epoch(1, &[(1, 0)]);
        let starting = PrimaryComponent { synced_members: Vec::new(), has_donor: false, ..primary_component(100) };
        let rows = [
            (
                known_at(37),
                PrimaryComponents::One(primary_component(100)),
                "3 transactions that the cluster lacks (35 to",
                "the one that is ahead",
            ),
            (
                known_at(30),
                PrimaryComponents::One(primary_component(100)),
                "nothing that the cluster lacks",
                "one that is only behind",
            ),
            (PositionStatus::Empty, PrimaryComponents::One(primary_component(100)), "no data", "nothing to give up"),
            (
                PositionStatus::unknown(UnknownPositionReason::Inconsistent, "voted out"),
                PrimaryComponents::One(primary_component(100)),
                "cannot be told (voted out",
                "voted out",
            ),
            (known_at(37), PrimaryComponents::None, "no primary component", "it may be all there is"),
            (known_at(37), PrimaryComponents::One(starting), "none can give", "nobody is Synced"),
            (
                known_at(37),
                PrimaryComponents::Split(vec![primary_component(100), primary_component(9)]),
                "more than one",
                "two writers",
            ),
        ];
        check_all_rows(rows, |(status, components, expected, case)| {
            let own = down_member(1, 30).with(|o| (o.position_status, o.member_state) = (status, first.clone()));
            let actual = check_abandon(&own, &components);
            let text = actual.map_or_else(|refusal| refusal.to_string(), |loss| loss.to_string());
            assert!(text.contains(expected), "{case}: {text}");
        });
        let uninspected =
            down_member(1, 30).with_unknown_position(UnknownPositionReason::NotRecoveredYet).without_supervisor();
        let actual = check_abandon(&uninspected, &PrimaryComponents::One(primary_component(100)));
        assert!(
            actual.is_err_and(|refusal| matches!(refusal, AbandonRefused::DatadirUninspected(_))),
            "nobody has looked"
        );
    }

    #[test]
    fn cluster_has_all_data_only_when_that_is_proven() {
        let position = Position::new(STATE_UUID, 5).unwrap();
        for (allowed, expected) in [
            (JoinAllowed::NoData, true),
            (JoinAllowed::Behind { position }, true),
            (JoinAllowed::RetrySst, true),
            (JoinAllowed::UpperBoundInCluster { upper_bound: position }, false),
            (JoinAllowed::DiscardedByRestore { position }, false),
            (JoinAllowed::NoEpochHistory { position }, false),
        ] {
            assert_eq!(allowed.cluster_has_all_data(), expected, "{allowed:?}");
        }
    }
}
