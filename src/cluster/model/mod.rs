//! A model of the protocol, checked exhaustively within bounds: what members decide, hold and begin, while
//! they crash, are stopped, cut off, recreated and forced. It holds only the world; every judgement is made by
//! the functions that production calls.
//!
//! Each member is production's own machine ([`super::machine`]), whose effects are carried out here one by one, and
//! break off anywhere: its power goes, or its disk takes no more.
//!
//! What is simplified: agents are asked and members act in one step, except for the leader of a recovery,
//! whose every message is a step of its own; members keep their UUID in the group, but for one that they are offered.
//! Who is started without a view counts as none of an earlier one.

mod foreseen;
mod galera;
mod leader;
mod orders;
mod person;
mod promotion;
mod protocol;
mod sight;
mod supervisor;
mod world;

use std::sync::{Arc, OnceLock};

use stateright::{Model, Property};

use self::protocol::Move;
use self::world::{Leader, World};
use super::bootstrap::{Evidence, Fence, Force, NoProof, forced};
use super::hold::Hold;
use super::member::{Cluster, Member};
use super::observation::{MemberView, Observation, Sight};
use super::situation::cluster;
use super::start::{self, AutoRecovery, ByItself, Start, Wait};
use crate::galera::uuid::Uuid;

/// What is not production's own judgement, so that a test can put something weaker in its place and see that
/// the checker bites.
#[derive(Clone)]
pub struct Rules {
    /// What a decider takes from what it sees of one member, itself included.
    sees: fn(MemberView, Fence) -> MemberView,
    /// Which hold a member believes to have that is given this order.
    holds: fn(Option<&Hold>, Uuid) -> Option<Hold>,
    /// Whether the leader holds the others, and looks again, before it begins.
    fences: bool,
    /// Whether a forced bootstrap that leaves somebody out begins a group of its own.
    own_group: bool,
}

impl Rules {
    const PRODUCTION: Rules =
        Rules { sees: |view, _| view, holds: |hold, _| hold.cloned(), fences: true, own_group: true };

    fn cluster(world: &World) -> &'static Cluster {
        static SIZES: OnceLock<Vec<Cluster>> = OnceLock::new();
        &SIZES.get_or_init(|| (0..9).map(cluster).collect())[world.nodes.len()]
    }

    fn views(&self, views: Vec<MemberView>, fence: Fence) -> Vec<MemberView> {
        views.into_iter().map(|view| (self.sees)(view, fence)).collect()
    }

    /// Member `i` and what it sees of the others.
    fn asked(&self, world: &World, i: usize) -> Option<(Member, Arc<Observation>, Vec<MemberView>)> {
        let views = self.views(sight::all(world, i), Fence::IfHeld);
        let (mut own, others): (Vec<_>, Vec<_>) = views.into_iter().partition(|v| v.member.index as usize == i);
        match own.pop()? {
            MemberView { member, sight: Sight::Seen(seen), .. } => Some((member, seen, others)),
            _ => None,
        }
    }

    /// How member `i` would start, and what it sees of the others.
    fn decide(&self, world: &World, i: usize) -> (Start, Vec<MemberView>) {
        let Some((me, own, others)) = self.asked(world, i) else {
            return (Start::Wait(Wait::NobodySynced(Vec::new())), Vec::new());
        };
        (start::decide(Rules::cluster(world), AutoRecovery::Provable, &me, &own, &others), others)
    }

    /// What it would do that lives without quorum.
    fn without_primary(&self, world: &World, i: usize) -> (ByItself, Vec<MemberView>) {
        let Some((me, own, others)) = self.asked(world, i) else {
            return (ByItself::Wait(Wait::NobodySynced(Vec::new())), Vec::new());
        };
        (start::without_primary(Rules::cluster(world), AutoRecovery::Provable, &me, &own, &others), others)
    }

    /// What a person would run who goes on from this member, as a page says it: everybody is named who must be.
    fn suggested(&self, world: &World, i: usize) -> Option<Force> {
        let (cluster, views) = (Rules::cluster(world), self.views(sight::all(world, i), Fence::IfHeld));
        let force = Force { node: format!("mysql/{i}"), ..Force::default() };
        match forced(&Evidence::of(cluster, &views, Fence::IfHeld), &force) {
            Ok(_) => Some(force),
            Err(NoProof::MustAccept(missing)) => {
                Some(Force { accept_missing: missing.into_iter().map(|(name, _)| name).collect(), ..force })
            }
            Err(_) => None,
        }
    }

    /// What a leader sees of all, who holds them.
    fn seen_by(&self, world: &World, leader: &Leader) -> Vec<MemberView> {
        let views = sight::all(world, leader.home);
        match leader.leading.weighs() {
            true => self.views(views, Fence::HeldBy(leader.leading.order())),
            false => views,
        }
    }
}

const TWO: &str = "one primary component at most";
const BEHIND: &str = "every primary has all that was acknowledged";
const WIPED: &str = "nobody's own commits are wiped";
const NAMED: &str = "what a person gives up was named";
const WAITS: &str = "nobody waits for ever";
const MISLED: &str = "Galera is told where the data stands";
const IN_VAIN: &str = "Galera finds the files that its start needs";
const FENCED: &str = "what a decision reads was observed after the fence";
const PRESSED: &str = "a promotion that Galera drops is not waited for in vain";
const LEFT_ALONE: &str = "in maintenance nothing is begun by itself";
const A_PRIMARY_COMES: &str = "a primary after a power loss";

/// The protocol with these rules, from this world on.
#[derive(Clone)]
pub struct Protocol {
    rules: Rules,
    begin: World,
}

impl Model for Protocol {
    type State = World;
    type Action = Move;

    fn init_states(&self) -> Vec<World> {
        vec![self.begin.clone()]
    }

    fn actions(&self, world: &World, actions: &mut Vec<Move>) {
        protocol::possible(world, actions);
    }

    fn next_state(&self, before: &World, act: Move) -> Option<World> {
        let mut after = before.clone();
        protocol::happen(&self.rules, &mut after, &act);
        (after != *before).then_some(after)
    }

    fn properties(&self) -> Vec<Property<Protocol>> {
        vec![
            // H12, H11: two elections, or two writers.
            Property::always(TWO, |_: &Protocol, world: &World| world.second || world.primaries().len() <= 1),
            // G2, G10, H13: no bootstrap behind a commit that a client was told of, and that no person gave up.
            Property::always(BEHIND, |_: &Protocol, world: &World| {
                world.second || world.primaries().iter().all(|members| world.has_all_acknowledged(*members))
            }),
            // A1, A4, A10: a person loses nothing but what that person named.
            Property::always(NAMED, |_: &Protocol, world: &World| !world.unnamed),
            // Q10, G14: also after a person forced a bootstrap elsewhere.
            Property::always(WIPED, |_: &Protocol, world: &World| !world.wiped),
            // G6: from another position it would take, or give, other commits under the same numbers.
            Property::always(MISLED, |_: &Protocol, world: &World| !world.misled),
            // Whoever tries again and again, in vain each time, does not wait, and gets nowhere all the same.
            Property::always(IN_VAIN, |_: &Protocol, world: &World| !world.started_in_vain),
            // H14: before its hold a member may still have done anything.
            Property::always(FENCED, |_: &Protocol, world: &World| !world.read_before_fence),
            // G8, G16: whoever is up, connected and not damaged gets somewhere.
            Property::always(WAITS, |model: &Protocol, world: &World| protocol::goes_on(&model.rules, world)),
            // R1: whoever ordered it would wait for ten minutes.
            Property::always(PRESSED, |_: &Protocol, world: &World| !world.dropped_for_good),
            // H1: whatever fails meanwhile.
            Property::always(LEFT_ALONE, |_: &Protocol, world: &World| !world.begun_in_maintenance),
            Property::sometimes(A_PRIMARY_COMES, |_: &Protocol, world: &World| {
                world.power_lost && !world.primaries().is_empty()
            }),
        ]
    }
}

#[cfg(test)]
mod tests;
