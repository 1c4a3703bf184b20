//! The join rule: decides whether a stopped member may join a primary component.
//!
//! # Invariant
//!
//! A join never destroys a commit that the cluster lacks. A member joins with its data directory in place only if the
//! cluster is known to have all of that data. If that is likely but unproven, the data directory is quarantined first.
//! Otherwise the join is refused, and the data stays until an operator abandons it ([`check_abandon_data`]).
//!
//! # Why Galera's own check is not enough
//!
//! Galera protects a joiner that is ahead of the cluster only once: it aborts and zeroes `grastate.dat`, so the next
//! start takes an SST and the data is gone. Once the cluster's seqno has passed the joiner's, Galera notices nothing:
//! it sends an IST on top of the diverged data. [`check_join`] therefore runs before `mariadbd` is started.
//!
//! # The rule
//!
//! No member joins until the component has a single state UUID and a single, fully recorded epoch history. A member
//! without data may then always join, provided its member state is readable. So may a member whose SST was interrupted
//! ([`JoinAllowed::RetrySst`]): that SST has already overwritten its data. A member at seqno `s` may join if:
//!
//! 1. it has the cluster's state UUID,
//! 2. every epoch newer than its own started at or after `s`,
//! 3. it has not previously been found ahead of this cluster at a seqno below `s`, and
//! 4. some member of the component has applied `s`.
//!
//! If only an upper bound of the position is known, the same conditions apply to the bound, and the data is
//! quarantined. So is the data of a member without a reliable epoch history, and data that an operator discarded by
//! restoring a backup (the one exception to condition 1). A member with data but neither a position nor a bound is
//! refused.
//!
//! So is a member that Galera found inconsistent, even with a bound, unless it only lacks the effect of a DDL statement.
//! The statement must have failed on the member. The transactions that had queued behind the statement still commit on
//! a writer, so each of those must have succeeded in the cluster too. The member's data is quarantined,
//! unless the statement had [removed every member](super::failed_ddl).
//!
//! A member with all its commits in the cluster may still hold different rows or definitions. An SST then keeps a copy:
//! see [`may_differ`](super::repair::may_differ).
//!
//! # Why it is safe
//!
//! Within an epoch Galera orders all commits, so a state UUID and a seqno identify a transaction. Only a bootstrap can
//! reuse seqnos: an epoch that starts at `b` inherits the commits up to `b` and assigns later seqnos afresh. If every
//! newer epoch has `b >= s`, each inherited all of the member's commits. If one has `b < s`, the cluster lacks the
//! member's commits `b + 1..=s`, however far it has advanced since.
//!
//! For example, a member stops at seqno 37 and the others are bootstrapped from 34 and advance to 100. Galera would
//! send an IST from 38; this rule refuses, reporting three extra commits.
//!
//! Conditions 3 and 4 catch divergence that no epoch records. Condition 4 detects it while the cluster is still behind
//! the member, and condition 3 keeps the refusal in force after the cluster has passed `s`.

use std::fmt;

use galera::position::Position;
use galera::uuid::Uuid;

use super::failed_ddl::position_if_ddl_failed_everywhere;
use super::primary_component::{PrimaryComponent, PrimaryComponents};
use crate::format::format_names;
use crate::shell_commands::REJOIN_COMMAND;
use crate::state::{MemberState, StateIntegrity};
use crate::types::epoch::ExtraCommits;
use crate::types::observation::{HostStatus, Observation};
use crate::types::position_status::{PositionStatus, UnknownPositionDetail, UnknownPositionReason};

/// Reason why a member may join the primary component.
#[derive(Debug, Clone, PartialEq, Eq, displaydoc::Display)]
pub enum JoinAllowed {
    #[displaydoc("this member has no data to lose")]
    NoData,
    /// The cluster has every commit of the member.
    #[displaydoc("the cluster has all commits up to {position}")]
    Behind { position: Position },
    /// Only an upper bound on the member's position is known, and the cluster has everything up to it. A position after
    /// an unrecorded bootstrap also counts as a bound. A bound is not proof, so the data is quarantined before the SST.
    #[displaydoc(
        "the exact position is unknown, but the cluster has all commits up to its upper bound {upper_bound}; the \
         data directory is quarantined and an SST follows"
    )]
    UpperBoundInCluster { upper_bound: Position },
    /// The member has data but no reliable epoch history, so it may have diverged unnoticed. The data is quarantined
    /// before the SST.
    #[displaydoc(
        "position {position} has no epoch history, so the cluster may lack some of its commits; the data directory \
         is quarantined and an SST follows"
    )]
    NoEpochHistory { position: Position },
    /// An operator restored a backup and discarded the data at exactly this position. The data is quarantined before
    /// the SST.
    #[displaydoc(
        "an operator restored a backup and discarded this member's data at {position}; the data directory is \
         quarantined and an SST follows"
    )]
    DiscardedByRestore { position: Position },
    /// An earlier SST was interrupted. The join rule was checked before that SST, which has already overwritten the old
    /// data.
    #[displaydoc("the previous SST was interrupted and will be retried")]
    RetrySst,
}

impl JoinAllowed {
    /// Returns true if the cluster is known to have everything in the member's data directory. If false, the directory
    /// must be quarantined before the join.
    pub fn cluster_has_all_data(&self) -> bool {
        match self {
            JoinAllowed::NoData | JoinAllowed::Behind { .. } | JoinAllowed::RetrySst => true,
            JoinAllowed::UpperBoundInCluster { .. }
            | JoinAllowed::NoEpochHistory { .. }
            | JoinAllowed::DiscardedByRestore { .. } => false,
        }
    }
}

/// Reason why a member may not join the primary component.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum JoinRefused {
    /// The member has commits that the cluster lacks.
    AheadOfCluster {
        position: Position,
        extra_commits: u64,
        /// The last seqno that the member and the cluster have in common.
        diverged_at: u64,
    },
    StateUuidMismatch {
        position: Position,
        cluster_state_uuid: Uuid,
    },
    /// The primary component's state UUID is nil, or its members disagree on it.
    ClusterStateUuidUnknown,
    /// The member is ahead of the cluster's applied seqno, but the difference may still be in the cluster's receive
    /// queues.
    NotAppliedYet {
        position: Position,
        applied_seqno: u64,
    },
    /// The named member was bootstrapped manually, and no epoch has been recorded for that bootstrap yet.
    BootstrapUnrecorded(String),
    /// The listed members of the primary component have conflicting epoch histories.
    ForkedHistory(Vec<String>),
    /// The joiner's position is unknown, so the data that a join would discard cannot be determined. Holds the reason.
    UnknownPosition(String),
}

impl JoinRefused {
    /// Returns whether the supervisor retries the join instead of reporting it as refused.
    ///
    /// `false` does not always mean that this member's data is the problem: `ClusterStateUuidUnknown` describes the
    /// primary component, and can clear without any change to this member.
    pub fn is_transient(&self) -> bool {
        match self {
            JoinRefused::NotAppliedYet { .. } | JoinRefused::BootstrapUnrecorded(_) | JoinRefused::ForkedHistory(_) => {
                true
            }
            JoinRefused::AheadOfCluster { .. }
            | JoinRefused::StateUuidMismatch { .. }
            | JoinRefused::ClusterStateUuidUnknown
            | JoinRefused::UnknownPosition(_) => false,
        }
    }
}

impl fmt::Display for JoinRefused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            JoinRefused::AheadOfCluster { .. } => "AheadOfCluster: ",
            JoinRefused::StateUuidMismatch { .. } | JoinRefused::UnknownPosition(_) => "JoinRefused: ",
            JoinRefused::ClusterStateUuidUnknown
            | JoinRefused::NotAppliedYet { .. }
            | JoinRefused::BootstrapUnrecorded(_)
            | JoinRefused::ForkedHistory(_) => "",
        })?;
        f.write_str(&join_refusal_message(self))?;
        match self {
            JoinRefused::AheadOfCluster { .. }
            | JoinRefused::StateUuidMismatch { .. }
            | JoinRefused::UnknownPosition(_) => {
                write!(f, ". To list the options without changing anything, run `{REJOIN_COMMAND}`")
            }
            JoinRefused::ClusterStateUuidUnknown
            | JoinRefused::NotAppliedYet { .. }
            | JoinRefused::BootstrapUnrecorded(_)
            | JoinRefused::ForkedHistory(_) => Ok(()),
        }
    }
}

/// The data that is lost if an operator abandons a member's data directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AbandonDataLoss {
    NoData,
    /// The join rule would let the member join anyway. The cluster may still lack some of its data: commits that no
    /// epoch history accounts for (`NoEpochHistory`), or the data from before a restore (`DiscardedByRestore`).
    JoinableData(JoinAllowed),
    /// The member has, or may have, commits that the cluster lacks.
    UniqueData(JoinRefused),
}

impl fmt::Display for AbandonDataLoss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            AbandonDataLoss::NoData => f.write_str("nothing: this member has no data"),
            AbandonDataLoss::JoinableData(JoinAllowed::DiscardedByRestore { position }) => {
                write!(f, "this member's data from before the backup restore, at {position}")
            }
            AbandonDataLoss::JoinableData(JoinAllowed::NoEpochHistory { position }) => {
                write!(
                    f,
                    "any commits up to {position} that the cluster lacks; this member has no epoch history to check"
                )
            }
            AbandonDataLoss::JoinableData(reason) => write!(f, "nothing that the cluster lacks ({reason})"),
            AbandonDataLoss::UniqueData(JoinRefused::AheadOfCluster { position, extra_commits, diverged_at }) => {
                write!(f, "{extra_commits} transactions that the cluster lacks ({} to {position})", diverged_at + 1)
            }
            AbandonDataLoss::UniqueData(JoinRefused::StateUuidMismatch { position, .. }) => {
                write!(f, "an entire database with a different state UUID, {position}")
            }
            AbandonDataLoss::UniqueData(JoinRefused::UnknownPosition(reason)) => {
                write!(f, "an unknown amount of data ({reason})")
            }
            AbandonDataLoss::UniqueData(refusal) => refusal.fmt(f),
        }
    }
}

/// Reason why an operator cannot abandon a member's data right now.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AbandonDataRefused {
    /// The named member's supervisor is not running, so its position has not been recovered.
    #[error(
        "galera-start is not running on {0}, so its position is unknown. Start it there; it usually rejoins \
         automatically: `monit start mariadb`"
    )]
    DatadirUninspected(String),
    /// No member of the primary component is Synced or Donor, so none can provide an SST.
    #[error("no member of the primary component can be a donor yet; try again in a moment")]
    NoDonor,
    #[error("no primary component is reachable, so there is nothing to join; this data may be the only copy")]
    NoPrimary,
    #[error("there is more than one primary component; resolve the split brain first")]
    SplitBrain,
    /// The primary component cannot be joined yet, even after abandoning the data.
    #[error("{0}")]
    JoinBlocked(JoinRefused),
}

/// Checks whether an operator may abandon this member's data in favor of an SST, and returns what would be lost.
/// Requires exactly one primary component, with a member that can donate.
pub fn check_abandon_data(
    own: &Observation,
    components: &PrimaryComponents,
) -> Result<AbandonDataLoss, AbandonDataRefused> {
    // A member whose position was never recovered might be able to join without losing anything.
    if own.needs_supervisor_to_inspect_datadir() {
        return Err(AbandonDataRefused::DatadirUninspected(own.member.name.clone()));
    }
    let primary = match components {
        PrimaryComponents::One(primary) if primary.has_donor => primary,
        PrimaryComponents::One(_) => return Err(AbandonDataRefused::NoDonor),
        PrimaryComponents::None => return Err(AbandonDataRefused::NoPrimary),
        PrimaryComponents::Split(_) => return Err(AbandonDataRefused::SplitBrain),
    };
    match check_join(&own.position_status, &own.member_state, primary) {
        Ok(JoinAllowed::NoData) => Ok(AbandonDataLoss::NoData),
        Ok(allowed) => Ok(AbandonDataLoss::JoinableData(allowed)),
        Err(refusal) => match refusal {
            JoinRefused::AheadOfCluster { .. }
            | JoinRefused::StateUuidMismatch { .. }
            | JoinRefused::UnknownPosition(_) => Ok(AbandonDataLoss::UniqueData(refusal)),
            JoinRefused::ClusterStateUuidUnknown
            | JoinRefused::NotAppliedYet { .. }
            | JoinRefused::BootstrapUnrecorded(_)
            | JoinRefused::ForkedHistory(_) => Err(AbandonDataRefused::JoinBlocked(refusal)),
        },
    }
}

/// Checks whether a stopped member may join `primary` without losing commits. The module documentation states the rule
/// and why it is safe.
pub fn check_join(
    status: &PositionStatus,
    member_state: &MemberState,
    primary: &PrimaryComponent,
) -> Result<JoinAllowed, JoinRefused> {
    let cluster_state_uuid = primary.state_uuid.ok_or(JoinRefused::ClusterStateUuidUnknown)?;
    // These checks also apply to a member without data, which would copy an incomplete epoch history and later vouch
    // for it.
    if let Some(member) = &primary.unrecorded_member {
        return Err(JoinRefused::BootstrapUnrecorded(member.clone()));
    }
    if !primary.forked_members.is_empty() {
        return Err(JoinRefused::ForkedHistory(primary.forked_members.clone()));
    }
    if let Some(error) = member_state.read_error() {
        return Err(JoinRefused::UnknownPosition(UnknownPositionDetail::MemberStateUnreadable(error).to_string()));
    }
    // The member's commits were delivered to its whole component, so the others may still have them queued.
    let may_have_queued =
        |position: Position| primary.fully_applied_seqno.is_none() && primary.max_seqno < position.seqno();
    let (position, is_exact) = match status {
        PositionStatus::Empty | PositionStatus::Unknown { reason: UnknownPositionReason::DatadirEmptied, .. } => {
            return Ok(JoinAllowed::NoData);
        }
        PositionStatus::Unknown { reason: UnknownPositionReason::SstInterrupted, .. } => {
            return Ok(JoinAllowed::RetrySst);
        }
        PositionStatus::Unknown { reason: UnknownPositionReason::Inconsistent, detail, upper_bound } => {
            match (position_if_ddl_failed_everywhere(status, member_state, &primary.epochs), *upper_bound) {
                (Some(position), _) => (position, true),
                (None, Some(position)) if only_lacks_ddl(member_state, position, primary) => (position, false),
                // The others may be waiting for the same vote. If it removes them too, this member's data must win, so
                // nobody may be told to abandon it.
                (None, Some(position)) if member_state.data.failed_ddl().is_some() && may_have_queued(position) => {
                    return Err(JoinRefused::NotAppliedYet { position, applied_seqno: primary.max_seqno });
                }
                (None, _) => return Err(JoinRefused::UnknownPosition(detail.clone())),
            }
        }
        // An upper bound is enough to check that the cluster has everything the member might have.
        PositionStatus::Unknown { upper_bound: Some(position), .. } => (*position, false),
        PositionStatus::Unknown { detail, .. } => {
            return Err(JoinRefused::UnknownPosition(detail.clone()));
        }
        // After an unrecorded manual bootstrap the member's epoch is uncertain, and a rebuilt state may lack the record
        // of an inconsistency, so treat the position as a bound.
        PositionStatus::Known { position, .. } => {
            let is_state_complete = member_state.integrity == StateIntegrity::Intact;
            (*position, is_state_complete && member_state.origin.unrecorded_bootstrap_view.is_none())
        }
    };
    if position.state_uuid() != cluster_state_uuid {
        let discarded = primary.epochs.last_backup_restore().is_some_and(|epoch| {
            epoch.state_uuid == cluster_state_uuid
                && epoch.restore.as_ref().is_some_and(|restore| restore.discarded_positions.contains(&position))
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
    if let ExtraCommits::Present { diverged_at, .. } = primary.epochs.commits_missing_from_cluster(
        position,
        member_state.epoch_id_at(position),
        &member_state.epoch_history,
    ) {
        return ahead(diverged_at);
    }
    // The member was once seen ahead of this cluster with no epoch to explain it. The cluster has since reused those
    // seqnos for other transactions.
    if let Some(divergence) = member_state
        .data
        .divergence
        .and_then(|divergence| divergence.at)
        .filter(|p| p.state_uuid() == cluster_state_uuid && p.seqno() < position.seqno())
    {
        return ahead(divergence.seqno());
    }
    match primary.fully_applied_seqno {
        Some(applied) if applied < position.seqno() => return ahead(applied),
        None if may_have_queued(position) => {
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

/// Returns whether an inconsistent member that stopped at `position` has committed nothing that failed in the cluster.
/// Seqnos alone do not show this, because a write set that fails keeps its seqno. The statement itself may have failed
/// there too.
fn only_lacks_ddl(member_state: &MemberState, position: Position, primary: &PrimaryComponent) -> bool {
    let Some(ddl) = member_state.data.failed_ddl() else { return false };
    let queued = ddl.seqno.saturating_add(1)..=position.seqno();
    queued.is_empty()
        || primary.failed_seqnos.as_ref().is_some_and(|failed| !failed.iter().any(|it| queued.contains(it)))
}

/// Explains an unknown position that is probably caused by a full disk. In that case the operator must free space
/// instead of abandoning the data. Returns `None` in any other case.
pub fn explain_full_disk(position: &PositionStatus, host: &HostStatus) -> Option<String> {
    (host.is_disk_full() && position.is_position_recovery_retryable()).then(|| {
        format!(
            "DiskFull: the persistent disk is full, and the position is {position}. Free space or enlarge the disk; \
             position recovery is then retried automatically. Do not abandon the data"
        )
    })
}

/// Formats a join refusal without the diagnosis code and the suggested command, which status pages show separately.
pub fn join_refusal_message(refusal: &JoinRefused) -> String {
    match refusal {
        JoinRefused::AheadOfCluster { position, extra_commits, diverged_at } => format!(
            "this member is at {position}, and its last {extra_commits} transactions (after {diverged_at}) are not in \
             the running cluster; joining would discard them. Its data is kept until an operator decides"
        ),
        JoinRefused::StateUuidMismatch { position, cluster_state_uuid } => format!(
            "this member's state UUID is {}, but the running cluster's is {cluster_state_uuid}; joining would discard \
             all of its data. The data is kept until an operator decides",
            position.state_uuid()
        ),
        JoinRefused::ClusterStateUuidUnknown => {
            "the running cluster's state UUID is nil or differs between its members; no member can join it".into()
        }
        JoinRefused::NotAppliedYet { position, applied_seqno } => format!(
            "this member is at {position}, but the running cluster has only applied up to {applied_seqno}; it will \
             join once the cluster catches up"
        ),
        JoinRefused::BootstrapUnrecorded(member) => format!(
            "{member} was bootstrapped manually, and its galera-start has not recorded the new epoch; this member \
             will join once it has (on {member}: `monit start mariadb`)"
        ),
        JoinRefused::ForkedHistory(members) => format!(
            "{} are in one primary component but have conflicting epoch histories; this member will join once they \
             agree. A manually started member adopts the others' history once its galera-start runs",
            format_names(members)
        ),
        JoinRefused::UnknownPosition(reason) => {
            format!("{reason}; a join could discard commits. The data is kept until an operator decides")
        }
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;
    use crate::fixtures::{STATE_UUID, down_member, epoch_history, position_at, restore_record};
    use crate::state::{Divergence, MemberStateFields, PendingJoin};
    use crate::types::epoch::{Epoch, EpochHistory};
    use crate::types::position_status::PositionSource;

    #[test]
    fn full_disk_explains_only_a_failed_position_recovery() {
        let rows = [
            (UnknownPositionReason::RecoveryFailed, 0, true),
            (UnknownPositionReason::RecoveryFailed, 1 << 30, false),
            (UnknownPositionReason::Inconsistent, 0, false),
        ];
        check_all_rows(rows, |(reason, free_bytes, expected)| {
            let host = HostStatus { free_bytes: Some(free_bytes), ..HostStatus::default() };
            assert_eq!(explain_full_disk(&PositionStatus::unknown(reason, "it failed"), &host).is_some(), expected);
        });
    }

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
            failed_seqnos: Some([].into()),
            forked_members: Vec::new(),
            is_view_changing: false,
            epochs: epoch_history(&[(1, 0), (2, 34)]),
            unrecorded_member: None,
            awaits_first_epoch: false,
        }
    }

    // Covers: T4, Q11
    #[test]
    fn inconsistent_member_joins_only_if_it_lacks_nothing_but_failed_ddl() {
        use crate::state::FailedDdl;
        let rows: [(_, _, Option<&[u64]>, _, _); 8] = [
            (Some(40), 40, None, true, "the statement was the member's last write set"),
            (Some(40), 43, Some(&[12, 44]), true, "queued transactions succeeded everywhere"),
            (Some(40), 43, Some(&[43]), false, "a queued transaction failed in the cluster"),
            (Some(40), 43, Some(&[40]), true, "the statement failed in the cluster too, and the vote did not finish"),
            (Some(40), 43, Some(&[41]), false, "the first queued transaction failed in the cluster"),
            (Some(40), 43, None, false, "a member may hide a failure"),
            (Some(40), 101, Some(&[]), false, "the cluster has not applied the queued transactions"),
            (None, 40, Some(&[]), false, "a vote over rows, or a statement that succeeded"),
        ];
        check_all_rows(rows, |(ddl_seqno, seqno, failed, may_join, case)| {
            let mut state = state_in_epoch(2, &[(1, 0), (2, 34)]);
            ddl_seqno.into_iter().for_each(|seqno| state.mark_ddl_failed(FailedDdl { seqno, error: None }));
            state.mark_inconsistent();
            let upper_bound = Position::new(STATE_UUID, seqno).unwrap();
            let status =
                PositionStatus::unknown(UnknownPositionReason::Inconsistent, "").with_upper_bound(Some(upper_bound));
            let failed_seqnos = failed.map(|seqnos| seqnos.iter().copied().collect());
            let result = check_join(&status, &state, &PrimaryComponent { failed_seqnos, ..primary_component(100) });
            assert_eq!(result.ok(), may_join.then_some(JoinAllowed::UpperBoundInCluster { upper_bound }), "{case}");
        });
    }

    #[test]
    fn member_with_failed_ddl_waits_while_the_others_are_stuck_in_its_vote() {
        let member = crate::fixtures::removed_over_ddl(0, 101, 108);
        let stuck = PrimaryComponent { failed_seqnos: None, ..primary_component(100) };
        let verdict = check_join(&member.position_status, &member.member_state, &stuck);
        assert!(matches!(verdict, Err(JoinRefused::NotAppliedYet { applied_seqno: 100, .. })), "{verdict:?}");
        let continued = PrimaryComponent { failed_seqnos: None, ..primary_component(200) };
        let verdict = check_join(&member.position_status, &member.member_state, &continued);
        assert!(matches!(verdict, Err(JoinRefused::UnknownPosition(_))), "{verdict:?}");
    }

    fn state_in_epoch(epoch_id: u128, epoch_specs: &[(u128, u64)]) -> MemberState {
        state_fields(epoch_id, epoch_specs).into()
    }

    fn state_fields(epoch_id: u128, epoch_specs: &[(u128, u64)]) -> MemberStateFields {
        MemberStateFields::default().with(|s| {
            s.epoch_history = epoch_history(epoch_specs);
            s.data.epoch_id = Some(Uuid::from_u128(epoch_id));
        })
    }

    fn label(verdict: Result<JoinAllowed, JoinRefused>) -> &'static str {
        match verdict {
            Ok(JoinAllowed::NoData) => "no data",
            Ok(JoinAllowed::Behind { .. }) => "behind",
            Ok(JoinAllowed::UpperBoundInCluster { .. }) => "upper bound",
            Ok(JoinAllowed::NoEpochHistory { .. }) => "no epoch history",
            Ok(JoinAllowed::RetrySst) => "retry SST",
            Err(JoinRefused::AheadOfCluster { .. }) => "ahead",
            Err(JoinRefused::StateUuidMismatch { .. }) => "state UUID mismatch",
            Ok(JoinAllowed::DiscardedByRestore { .. }) => "discarded by restore",
            Err(JoinRefused::NotAppliedYet { .. }) => "not yet",
            Err(JoinRefused::ForkedHistory(_)) => "forked history",
            Err(JoinRefused::ClusterStateUuidUnknown) => "cluster unknown",
            Err(JoinRefused::BootstrapUnrecorded(_)) => "unrecorded",
            Err(JoinRefused::UnknownPosition(_)) => "own position unknown",
        }
    }

    #[test]
    fn rebuilt_state_keeps_its_flags_and_never_allows_an_ist() {
        let previous = state_fields(1, &[(1, 0)]);
        let join = |previous| {
            label(check_join(&known_at(30), &MemberState::rebuild(Some(&previous)), &primary_component(100)))
        };
        assert_eq!(join(previous.clone()), "upper bound");
        assert_eq!(
            join(previous.clone().with(|s| s.data.divergence = Some(Divergence { at: Some(position_at(20)) }))),
            "ahead"
        );
        assert!(
            MemberState::rebuild(Some(
                &previous.with(|s| s.data.inconsistency = Some(crate::state::Inconsistency::Other))
            ))
            .data
            .is_inconsistent()
        );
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
        let unknown = PositionStatus::unknown(UnknownPositionReason::NoPosition, "crash during DDL");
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
            known().with(|s| s.data.durable_position = Position::new(STATE_UUID, 37)).into();
        let replaced = PositionStatus::Unknown {
            reason: UnknownPositionReason::DatadirReplaced,
            detail: String::new(),
            upper_bound: Position::new(STATE_UUID, 37),
        };
        let lost_power: MemberState = state_fields(2, &[(1, 0), (2, 34)])
            .with(|s| s.data.durable_position = Position::new(STATE_UUID, 50))
            .into();
        let (start_position, epoch_id) = (Position::new(STATE_UUID, 30), Some(Uuid::from_u128(2)));
        let pending_join = Some(PendingJoin { start_position, target_epoch_id: epoch_id, ..PendingJoin::default() });
        let failed_join: MemberState = known().with(|s| s.join.pending = pending_join).into();
        let damaged = MemberState::unreadable("torn".into());
        let diverged: MemberState =
            known().with(|s| s.data.divergence = Some(Divergence { at: Position::new(STATE_UUID, 40) })).into();
        let restored = first.epoch_history.next_epoch(Uuid::from_u128(9), Uuid::from_u128(0xdef), 2, "mysql/2");
        let restored = Epoch { restore: Some(restore_record("monday", &[position_at(37)])), ..restored };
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
                "the data directory was emptied, so there is nothing to lose",
            ),
            (known_at(37), &first, after_restore(0xdef), "discarded by restore", "stopped by the restore"),
            (known_at(30), &first, after_restore(0xdef), "state UUID mismatch", "an old VM, or a snapshot of its disk"),
            (known_at(38), &first, after_restore(0xdef), "state UUID mismatch", "committed more after the restore"),
            (
                known_at(37),
                &first,
                after_restore(0xaaa),
                "state UUID mismatch",
                "the cluster does not descend from that restore",
            ),
            (known_at(30), &first, primary_component(100), "behind", "an ordinary restart"),
            (known_at(34), &first, primary_component(100), "behind", "exactly at the start of the new epoch"),
            (known_at(37), &first, primary_component(36), "ahead", "Galera would abort: Reversing history"),
            (
                known_at(37),
                &first,
                primary_component(100),
                "ahead",
                "silent divergence: Galera would accept it with an IST",
            ),
            (known_at(50), &both, primary_component(100), "behind", "took part in the new epoch"),
            (known_at(120), &both, primary_component(100), "not yet", "A2: the cluster may have the rest queued"),
            (known_at(50), &first, applied(50), "behind", "A2: the cluster has caught up"),
            (known_at(50), &first, applied(49), "ahead", "A2: the cluster drained its queue and lacks the last commit"),
            (
                known_at(50),
                &diverged,
                grown(90),
                "ahead",
                "diverged at 40, and the cluster has since reused those seqnos",
            ),
            (known_at(40), &diverged, grown(90), "behind", "exactly at the point of divergence"),
            (
                known_at(37),
                &MemberState::default(),
                unlisted,
                "not yet",
                "no epoch history anywhere, and the member is ahead",
            ),
            (
                known_at(30),
                &MemberState::default(),
                primary_component(100),
                "no epoch history",
                "A11: has data but is new to this release",
            ),
            (
                known_at(37),
                &MemberState::default(),
                primary_component(100),
                "ahead",
                "A11: new to this release, with extra commits",
            ),
            (
                known_at(30),
                &state_ahead_of_disk,
                primary_component(100),
                "behind",
                "T9: the disk is behind the member state",
            ),
            (
                replaced,
                &both,
                primary_component(100),
                "upper bound",
                "the data directory was replaced, perhaps by a copy from an excluded branch",
            ),
            (
                known_at(37),
                &lost_power,
                primary_component(100),
                "behind",
                "the disk lost commits, which an IST brings back",
            ),
            (known_at(30), &first, forked, "forked history", "A8: the cluster's epoch history is ambiguous"),
            (
                known_at(40),
                &failed_join,
                primary_component(100),
                "behind",
                "the previous join was interrupted during an IST",
            ),
            (known_at(30), &damaged, primary_component(100), "own position unknown", "the member state is corrupt"),
            (known_at(30), &first, manual_bootstrap, "unrecorded", "unrecorded manual bootstrap"),
            (other, &first, primary_component(100), "state UUID mismatch", "another cluster's data"),
            (unknown, &first, primary_component(100), "own position unknown", "no position and no upper bound"),
            (
                bound(30),
                &first,
                primary_component(100),
                "upper bound",
                "crash during DDL, and the cluster has all commits",
            ),
            (bound(37), &first, primary_component(100), "ahead", "crash during DDL, with extra commits"),
            (inconsistent, &first, primary_component(100), "own position unknown", "evicted as inconsistent"),
            (transfer, &first, primary_component(100), "retry SST", "an interrupted SST has overwritten the old data"),
            (
                join_interrupted.clone(),
                &first,
                primary_component(100),
                "ahead",
                "A1: extra commits may have survived an interrupted join",
            ),
            (
                join_interrupted,
                &first,
                elsewhere,
                "state UUID mismatch",
                "A1: interrupted join with a different state UUID",
            ),
            (known_at(30), &first, nil, "cluster unknown", "the cluster has a nil state UUID"),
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
                "the member is ahead",
            ),
            (
                known_at(30),
                PrimaryComponents::One(primary_component(100)),
                "nothing that the cluster lacks",
                "the member is only behind",
            ),
            (PositionStatus::Empty, PrimaryComponents::One(primary_component(100)), "no data", "nothing to abandon"),
            (
                PositionStatus::unknown(UnknownPositionReason::Inconsistent, "inconsistent"),
                PrimaryComponents::One(primary_component(100)),
                "an unknown amount of data (inconsistent",
                "inconsistent",
            ),
            (known_at(37), PrimaryComponents::None, "no primary component", "the data may be the only copy"),
            (known_at(37), PrimaryComponents::One(starting), "can be a donor yet", "no member is Synced"),
            (
                known_at(37),
                PrimaryComponents::Split(vec![primary_component(100), primary_component(9)]),
                "more than one",
                "split brain",
            ),
        ];
        check_all_rows(rows, |(status, components, expected, case)| {
            let own = down_member(1, 30).with(|o| (o.position_status, o.member_state) = (status, first.clone()));
            let actual = check_abandon_data(&own, &components);
            let text = actual.map_or_else(|refusal| refusal.to_string(), |loss| loss.to_string());
            assert!(text.contains(expected), "{case}: {text}");
        });
        let uninspected =
            down_member(1, 30).with_unknown_position(UnknownPositionReason::NotRecoveredYet).without_supervisor();
        let actual = check_abandon_data(&uninspected, &PrimaryComponents::One(primary_component(100)));
        assert!(
            actual.is_err_and(|refusal| matches!(refusal, AbandonDataRefused::DatadirUninspected(_))),
            "the position was never recovered"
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
