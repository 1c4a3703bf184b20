//! What follows once a member is Synced: how its component came about becomes part of what it remembers.

use std::cmp::Ordering;

use super::{Effect, Fresh, Machine, News, Steps};
use crate::cluster::lineage::{Branches, Incarnation, Lineage, one_past};
use crate::cluster::memory::{Memory, Settled};
use crate::cluster::origin::{Handiwork, Origin, Untold};
use crate::galera::position::Position;

/// What tells where a component began that somebody began by hand.
#[derive(Debug, Clone, Default)]
pub struct ByHand {
    /// Galera's own word: the moment without quorum may have been too short to be seen.
    pub told: Option<Position>,
    /// The position at which it was last seen without quorum, where nothing is committed, and the one that its process
    /// was started with.
    pub others: [Option<Position>; 2],
    /// The name of the group that it was given; another member finds it under that name.
    pub group: Option<Option<String>>,
}

/// How an incarnation came about that was begun on no proof. It is remembered as the sentence that it is in `words`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WithoutProof {
    /// Somebody began it, as this shows.
    ByHand(Handiwork),
    /// Somebody began it, and it ended before it was looked after.
    ByHandAndEnded,
    /// What was remembered is lost.
    PastLost,
    /// It ran there, in a component of so many, before anybody looked after it.
    FoundRunning(Position, u32),
}

/// Why the past of a component cannot be written down yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Unsettled {
    /// How it came about cannot be told.
    Unknown(Untold),
    /// Its members remember pasts of which none goes on from the other.
    Branches,
}

impl Machine<'_> {
    /// It is Synced, its memory is [mended](Machine::mends), and this is how its component came about.
    pub fn settles(
        &self,
        origin: &Origin,
        by_hand: &ByHand,
        size: u32,
        settled: Settled,
        fresh: Fresh,
    ) -> Result<Vec<Effect>, Unsettled> {
        let mut steps = self.steps();
        let lineage = self.past_of(origin, by_hand, size, settled.position, fresh, &mut steps)?;
        steps.remember(|memory| memory.settle(lineage, settled));
        Ok(steps.effects)
    }

    /// The past of its component: as the others tell it, or one incarnation more where somebody began it by hand.
    fn past_of(
        &self,
        origin: &Origin,
        by_hand: &ByHand,
        size: u32,
        position: Position,
        fresh: Fresh,
        steps: &mut Steps,
    ) -> Result<Lineage, Unsettled> {
        let before = steps.memory.clone();
        let own = before.lineage_as_primary();
        match origin {
            Origin::Unknown(why) => Err(Unsettled::Unknown(*why)),
            Origin::Explained(others) => {
                let past = one_past([&own, others]).map_err(|Branches| Unsettled::Branches)?;
                // A first deploy that got here, or a cluster that ran before this release looked after it.
                Ok(if past.is_empty() { past.with(self.first(&before, position, size, fresh)) } else { past })
            }
            // Whoever was put here by hand has the data of the others, whatever it remembers.
            Origin::Theirs(theirs) => {
                if !theirs.extends(&own) {
                    steps.then(Effect::Tell(News::PastGivenUp { own, theirs: theirs.clone() }));
                }
                Ok(theirs.clone())
            }
            Origin::BegunByHand(how) => {
                let [stood, started] = by_hand.others;
                let began_at = began_at_most(by_hand.told, [stood, started, before.last_position], position);
                let next = before.lineage.next(fresh.id, position.history(), began_at, self.member);
                let incarnation = Incarnation {
                    group: by_hand.group.clone().unwrap_or_else(|| own.group().map(str::to_owned)),
                    at: fresh.at,
                    proof: WithoutProof::ByHand(*how).to_string(),
                    ..next
                };
                steps.then(Effect::Tell(News::BegunByHand(incarnation.clone())));
                Ok(own.with(incarnation))
            }
        }
    }

    /// The first incarnation that is written down. Its id is the history's: members of a cluster that ran before this
    /// release looked after it each make one up at the same time, and it must be the same one.
    fn first(&self, memory: &Memory, position: Position, size: u32, fresh: Fresh) -> Incarnation {
        let first = memory.lineage.next(position.history(), position.history(), 0, self.member);
        let (id, proof) = match (memory.past_lost, memory.founding) {
            // Its own past is lost, and nobody tells it: whoever comes with data is told from it by this.
            (true, _) => (fresh.id, WithoutProof::PastLost.to_string()),
            (false, true) => (first.id, "FirstDeploy".to_owned()),
            // What was before is one history as far as anybody can tell; it counts as the first incarnation.
            (false, false) => (first.id, WithoutProof::FoundRunning(position, size).to_string()),
        };
        Incarnation { id, proof, at: fresh.at, ..first }
    }
}

/// Where what somebody began by hand began, as a member that stands here can tell: by Galera's own word, or the first
/// other one that is about the same history and goes no further. Where nothing tells, or Galera's word is about another
/// history, at 0: whoever comes with data is told from it.
pub(super) fn began_at_most<const N: usize>(
    told: Option<Position>,
    others: [Option<Position>; N],
    stands: Position,
) -> u64 {
    if told.is_some_and(|told| told.history() != stands.history()) {
        return 0;
    }
    let possible = |at: &Position| at.against(stands).is_ok_and(|than| than != Ordering::Greater);
    [told].into_iter().chain(others).flatten().find(possible).map_or(0, Position::seqno)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::situation::at;
    use crate::galera::uuid::Uuid;
    use crate::rows::every;

    #[test]
    fn h13_t2_where_a_beginning_by_hand_was_is_told_by_what_is_possible() {
        let other = Position::new(Uuid::from_u128(9), 30).unwrap();
        let rows = [
            (Some(at(30)), Some(at(20)), at(40), 30, "Galera's own word comes first"),
            (None, Some(at(20)), at(40), 20, "what was remembered"),
            (Some(other), Some(at(20)), at(40), 0, "a word about another history: nobody knows what happened"),
            (None, Some(other), at(40), 0, "the same was remembered"),
            (Some(at(50)), Some(at(20)), at(40), 20, "it cannot have begun after where it stands"),
            (None, Some(at(50)), at(40), 0, "its disk fell back behind what was remembered"),
            (None, None, at(40), 0, "nothing tells"),
        ];
        every(rows, |(told, remembered, stands, expected, why)| {
            assert_eq!(began_at_most(told, [remembered], stands), expected, "{why}");
        });
    }
}
