//! The transition for a member that has reached Synced: work out the epoch history of its primary component, and
//! persist it.

use std::cmp::Ordering;

use galera::position::Position;
use serde_json::json;

use super::{Effect, EffectBuilder, EpochStamp, Transitions};
use crate::log_event::LogEvent;
use crate::rules::primary_origin::{ManualBootstrapSign, OriginUnknownReason, PrimaryOrigin};
use crate::state::{MemberState, StateIntegrity, SyncedMemberSnapshot};
use crate::types::epoch::{Epoch, EpochHistory, ForkedHistory, merge_epoch_histories};

/// Evidence for the position at which a manually bootstrapped component started.
#[derive(Debug, Clone, Default)]
pub struct ManualBootstrapEvidence {
    /// The bootstrap position from Galera's log. Preferred, because a short non-primary period can fall between two
    /// probes.
    pub logged_position: Option<Position>,
    /// Positions to try if the log has none: the last one seen while non-primary (when nothing can commit), then the
    /// process's start position.
    pub fallback_positions: [Option<Position>; 2],
    /// The process's `wsrep_cluster_name` override, which joiners must also use. `Some(None)` means the configured
    /// name, and `None` means unknown.
    pub group_name: Option<Option<String>>,
}

/// The origin of an epoch that was recorded without a bootstrap proof. Its text is stored in [`Epoch::proof`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, displaydoc::Display)]
pub enum UnprovenEpochOrigin {
    /// A manual bootstrap or promotion, detected by the given sign.
    #[displaydoc("manual bootstrap: {0}")]
    ManualBootstrap(ManualBootstrapSign),
    /// A manual bootstrap whose `mariadbd` exited before the supervisor could record it.
    #[displaydoc("manual bootstrap; mariadbd exited before the supervisor recorded it")]
    ManualBootstrapThenExit,
    /// The member state was lost, and no peer had an epoch history.
    #[displaydoc("the earlier epoch history was lost")]
    EpochHistoryLost,
    /// The cluster was already running when supervision began. Holds its position and size at that time.
    #[displaydoc("found running at {0} in a component of {1}, with no record of its bootstrap")]
    AdoptedRunningCluster(Position, u32),
}

/// The reason why a Synced member cannot record its component's epoch history yet.
#[derive(Debug, Clone, PartialEq, Eq, displaydoc::Display)]
pub enum EpochHistoryUnresolved {
    /// The member cannot tell yet how the component became primary.
    #[displaydoc("{0}")]
    OriginUnknownReason(OriginUnknownReason),
    /// The members' epoch histories have forked: neither is a prefix of the other.
    #[displaydoc(
        "the epoch histories of this member and its peers have forked; an operator must choose whose data to \
         discard (galera-ctl rejoin)"
    )]
    Forked,
}

impl Transitions<'_> {
    /// Resolves the epoch history of a Synced member's component, and persists it together with `snapshot` in one
    /// write. Call [`Transitions::rebuild_state_if_unreadable`] first.
    pub fn on_synced(
        &self,
        origin: &PrimaryOrigin,
        evidence: &ManualBootstrapEvidence,
        cluster_size: u32,
        snapshot: SyncedMemberSnapshot,
        stamp: EpochStamp,
    ) -> Result<Vec<Effect>, EpochHistoryUnresolved> {
        let mut builder = self.effect_builder();
        let epoch_history =
            self.resolve_epoch_history(origin, evidence, cluster_size, snapshot.position, stamp, &mut builder)?;
        builder.update_state(|state| state.record_synced(epoch_history, snapshot));
        Ok(builder.effects)
    }

    /// Returns the component's epoch history: the local one merged with the peers', the peers' alone, or the local one
    /// plus a new epoch after a manual bootstrap.
    fn resolve_epoch_history(
        &self,
        origin: &PrimaryOrigin,
        evidence: &ManualBootstrapEvidence,
        cluster_size: u32,
        position: Position,
        stamp: EpochStamp,
        builder: &mut EffectBuilder,
    ) -> Result<EpochHistory, EpochHistoryUnresolved> {
        let before = builder.state.clone();
        let own = before.epoch_history_with_pending();
        match origin {
            PrimaryOrigin::Unknown(reason) => Err(EpochHistoryUnresolved::OriginUnknownReason(*reason)),
            PrimaryOrigin::KnownLocally(peer_history) => {
                let merged = merge_epoch_histories([&own, peer_history])
                    .map_err(|ForkedHistory| EpochHistoryUnresolved::Forked)?;
                // No epoch exists yet after a first deploy, or if the cluster ran before this release managed it.
                Ok(if merged.is_empty() {
                    merged.with_epoch(self.first_epoch(&before, position, cluster_size, stamp))
                } else {
                    merged
                })
            }
            // A member that was joined manually now has its peers' data, whatever its own history says.
            PrimaryOrigin::KnownToPeers(peer_history) => {
                if !peer_history.extends(&own) {
                    let reason = "this member was started manually and joined members with a different epoch history";
                    let event = LogEvent::warn("epoch_history.replaced", &[("reason", &reason)]);
                    builder.push(Effect::Log(event.with_journal(json!({ "own": own, "adopted": peer_history }))));
                }
                Ok(peer_history.clone())
            }
            PrimaryOrigin::ManualBootstrap(sign) => {
                let [non_primary_position, start_position] = evidence.fallback_positions;
                let start_seqno = estimate_bootstrap_seqno(
                    evidence.logged_position,
                    [non_primary_position, start_position, before.data.durable_position],
                    position,
                );
                let next = before.epoch_history.next_epoch(
                    stamp.epoch_id,
                    position.state_uuid(),
                    start_seqno,
                    self.member_name,
                );
                let epoch = Epoch {
                    group_name: evidence.group_name.clone().unwrap_or_else(|| own.group_name().map(str::to_owned)),
                    created_at: stamp.created_at,
                    proof: UnprovenEpochOrigin::ManualBootstrap(*sign).to_string(),
                    ..next
                };
                builder.push(Effect::Log(manual_bootstrap_event(&epoch)));
                Ok(own.with_epoch(epoch))
            }
        }
    }

    /// Creates the first epoch of an empty history. Its ID is normally the state UUID, because all members of an
    /// adopted cluster create this epoch independently and must agree on it.
    fn first_epoch(&self, state: &MemberState, position: Position, cluster_size: u32, stamp: EpochStamp) -> Epoch {
        let first = state.epoch_history.next_epoch(position.state_uuid(), position.state_uuid(), 0, self.member_name);
        let (id, proof) =
            match (state.integrity == StateIntegrity::EpochHistoryLost, state.bootstrap.first_deploy_pending) {
                // The history was lost and no peer has it. A unique ID makes any returning member with data count as
                // diverged.
                (true, _) => (stamp.epoch_id, UnprovenEpochOrigin::EpochHistoryLost.to_string()),
                (false, true) => (first.id, "FirstDeploy".to_owned()),
                // Nothing is known of earlier bootstraps, so the cluster's whole past counts as the first epoch.
                (false, false) => {
                    (first.id, UnprovenEpochOrigin::AdoptedRunningCluster(position, cluster_size).to_string())
                }
            };
        Epoch { id, proof, created_at: stamp.created_at, ..first }
    }
}

pub(super) fn manual_bootstrap_event(epoch: &Epoch) -> LogEvent {
    LogEvent::warn("bootstrap.manual", &[("start_seqno", &epoch.start_seqno), ("proof", &epoch.proof)])
        .with_journal(json!({ "epoch": epoch }))
}

/// Estimates the seqno at which a manual bootstrap happened.
///
/// Uses the first of `logged_position` and `fallback_positions` that has the state UUID of `current` and is not ahead
/// of it. Returns 0 if there is none, or if the logged position has another state UUID. 0 is the safe answer: every
/// member that missed the bootstrap and has data then counts as diverged.
pub(super) fn estimate_bootstrap_seqno<const N: usize>(
    logged_position: Option<Position>,
    fallback_positions: [Option<Position>; N],
    current: Position,
) -> u64 {
    if logged_position.is_some_and(|logged_position| logged_position.state_uuid() != current.state_uuid()) {
        return 0;
    }
    let is_plausible = |at: &Position| at.try_cmp(current).is_ok_and(|ordering| ordering != Ordering::Greater);
    [logged_position].into_iter().chain(fallback_positions).flatten().find(is_plausible).map_or(0, Position::seqno)
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;
    use galera::uuid::Uuid;

    use super::*;
    use crate::fixtures::position_at;

    // Covers: H13, T2
    #[test]
    fn manual_bootstrap_seqno_is_the_first_plausible_position() {
        let other = Position::new(Uuid::from_u128(9), 30).unwrap();
        let rows = [
            (Some(position_at(30)), Some(position_at(20)), position_at(40), 30, "the logged position takes precedence"),
            (None, Some(position_at(20)), position_at(40), 20, "fallback to the persisted position"),
            (Some(other), Some(position_at(20)), position_at(40), 0, "the logged position has another state UUID"),
            (None, Some(other), position_at(40), 0, "the persisted position has another state UUID"),
            (
                Some(position_at(50)),
                Some(position_at(20)),
                position_at(40),
                20,
                "the logged position is ahead of the current one",
            ),
            (None, Some(position_at(50)), position_at(40), 0, "the disk is behind the persisted position"),
            (None, None, position_at(40), 0, "no evidence"),
        ];
        check_all_rows(rows, |(logged_position, persisted, current, expected, case)| {
            assert_eq!(estimate_bootstrap_seqno(logged_position, [persisted], current), expected, "{case}");
        });
    }
}
