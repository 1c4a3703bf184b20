//! What follows once a member is Synced: how its component came about becomes part of what it remembers.

use std::cmp::Ordering;
use std::fmt;

use galera::position::Position;

use super::{Effect, EffectBuilder, EpochStamp, TransitionLogEvent, Transitions};
use crate::rules::primary_origin::{ManualBootstrapSign, OriginUnknown, PrimaryOrigin};
use crate::state::{MemberState, SyncedSnapshot};
use crate::types::epoch::{Epoch, EpochHistory, ForkedHistory, merge_epoch_histories};

/// What tells where a component began that somebody began by hand.
#[derive(Debug, Clone, Default)]
pub struct ManualBootstrapEvidence {
    /// Galera's own word: the moment without quorum may have been too short to be seen.
    pub logged_position: Option<Position>,
    /// The position at which it was last seen without quorum, where nothing is committed, and the one that its process
    /// was started with.
    pub fallback_positions: [Option<Position>; 2],
    /// The name of the group that it was given; another member finds it under that name.
    pub group_name: Option<Option<String>>,
}

/// How an incarnation came about that was begun on no proof. It is remembered as the sentence that it is in `words`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UnprovenEpochOrigin {
    /// Somebody began it, as this shows.
    ManualBootstrap(ManualBootstrapSign),
    /// Somebody began it, and it ended before it was looked after.
    ManualBootstrapThenExit,
    /// What was remembered is lost.
    EpochHistoryLost,
    /// It ran there, in a component of so many, before anybody looked after it.
    AdoptedRunningCluster(Position, u32),
}

impl fmt::Display for UnprovenEpochOrigin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            UnprovenEpochOrigin::ManualBootstrap(sign) => write!(f, "begun by hand: {sign}"),
            UnprovenEpochOrigin::ManualBootstrapThenExit => {
                f.write_str("begun by hand, and ended before it was looked after")
            }
            UnprovenEpochOrigin::EpochHistoryLost => f.write_str("what was remembered is lost"),
            UnprovenEpochOrigin::AdoptedRunningCluster(position, size) => {
                write!(f, "found running at {position} in a component of {size}")
            }
        }
    }
}

/// Why the past of a component cannot be written down yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EpochHistoryUnresolved {
    /// How it came about cannot be told.
    OriginUnknown(OriginUnknown),
    /// Its members remember pasts of which none goes on from the other.
    Forked,
}

impl fmt::Display for EpochHistoryUnresolved {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            EpochHistoryUnresolved::OriginUnknown(reason) => reason.fmt(f),
            EpochHistoryUnresolved::Forked => f.write_str(
                "the others remember another lineage of this cluster than this member does, and neither continues the \
                 other: an operator must choose whose data is given up (galera-ctl rejoin)",
            ),
        }
    }
}

impl Transitions<'_> {
    /// It is Synced, its memory is [mended](Machine::mends), and this is how its component came about.
    pub fn on_synced(
        &self,
        origin: &PrimaryOrigin,
        evidence: &ManualBootstrapEvidence,
        cluster_size: u32,
        snapshot: SyncedSnapshot,
        stamp: EpochStamp,
    ) -> Result<Vec<Effect>, EpochHistoryUnresolved> {
        let mut builder = self.effect_builder();
        let epoch_history =
            self.resolve_epoch_history(origin, evidence, cluster_size, snapshot.position, stamp, &mut builder)?;
        builder.update_state(|state| state.record_synced(epoch_history, snapshot));
        Ok(builder.effects)
    }

    /// The past of its component: as the others tell it, or one incarnation more where somebody began it by hand.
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
            PrimaryOrigin::Unknown(reason) => Err(EpochHistoryUnresolved::OriginUnknown(*reason)),
            PrimaryOrigin::KnownLocally(peer_history) => {
                let merged = merge_epoch_histories([&own, peer_history])
                    .map_err(|ForkedHistory| EpochHistoryUnresolved::Forked)?;
                // A first deploy that got here, or a cluster that ran before this release looked after it.
                Ok(if merged.is_empty() {
                    merged.with_epoch(self.first_epoch(&before, position, cluster_size, stamp))
                } else {
                    merged
                })
            }
            // Whoever was put here by hand has the data of the others, whatever it remembers.
            PrimaryOrigin::KnownToPeers(peer_history) => {
                if !peer_history.extends(&own) {
                    builder.push(Effect::Log(TransitionLogEvent::EpochHistoryReplaced {
                        own,
                        adopted: peer_history.clone(),
                    }));
                }
                Ok(peer_history.clone())
            }
            PrimaryOrigin::ManualBootstrap(sign) => {
                let [non_primary_position, start_position] = evidence.fallback_positions;
                let start_seqno = estimate_bootstrap_seqno(
                    evidence.logged_position,
                    [non_primary_position, start_position, before.last_durable_position],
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
                builder.push(Effect::Log(TransitionLogEvent::ManualBootstrapRecorded(epoch.clone())));
                Ok(own.with_epoch(epoch))
            }
        }
    }

    /// The first incarnation that is written down. Its id is the history's: members of a cluster that ran before this
    /// release looked after it each make one up at the same time, and it must be the same one.
    fn first_epoch(&self, state: &MemberState, position: Position, cluster_size: u32, stamp: EpochStamp) -> Epoch {
        let first = state.epoch_history.next_epoch(position.state_uuid(), position.state_uuid(), 0, self.member_name);
        let (id, proof) = match (state.epoch_history_lost, state.first_bootstrap_pending) {
            // Its own past is lost, and nobody tells it: whoever comes with data is told from it by this.
            (true, _) => (stamp.epoch_id, UnprovenEpochOrigin::EpochHistoryLost.to_string()),
            (false, true) => (first.id, "FirstDeploy".to_owned()),
            // What was before is one history as far as anybody can tell; it counts as the first incarnation.
            (false, false) => {
                (first.id, UnprovenEpochOrigin::AdoptedRunningCluster(position, cluster_size).to_string())
            }
        };
        Epoch { id, proof, created_at: stamp.created_at, ..first }
    }
}

/// Where what somebody began by hand began, as a member that stands here can tell: by Galera's own word, or the first
/// other one that is about the same history and goes no further. Where nothing tells, or Galera's word is about another
/// history, at 0: whoever comes with data is told from it.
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
            (Some(position_at(30)), Some(position_at(20)), position_at(40), 30, "Galera's own word comes first"),
            (None, Some(position_at(20)), position_at(40), 20, "what was remembered"),
            (
                Some(other),
                Some(position_at(20)),
                position_at(40),
                0,
                "a word about another history: nobody knows what happened",
            ),
            (None, Some(other), position_at(40), 0, "the same was remembered"),
            (
                Some(position_at(50)),
                Some(position_at(20)),
                position_at(40),
                20,
                "it cannot have begun after where it stands",
            ),
            (None, Some(position_at(50)), position_at(40), 0, "its disk fell back behind what was remembered"),
            (None, None, position_at(40), 0, "nothing tells"),
        ];
        check_all_rows(rows, |(logged_position, persisted, current, expected, case)| {
            assert_eq!(estimate_bootstrap_seqno(logged_position, [persisted], current), expected, "{case}");
        });
    }
}
