//! Do the machines do what a forecast says? It is made of a world that serves. Then the failure comes, and its repair,
//! and all that members and Galera do by themselves, in every order.

use std::collections::HashSet;

use super::protocol::{Move, happen, possible};
use super::tests::after;
use super::world::{Server, World, in_set};
use super::{Rules, sight};
use crate::cluster::forecast::{Back, Case, Course, Kind, forecast};
use crate::cluster::situation::{member, seen};
use crate::rows::every;

fn index(name: &String) -> usize {
    (0..8).position(|n| member(n).name == *name).unwrap()
}

/// Each member has a zone of its own, and syncs its commits.
fn cases(world: &World) -> Vec<Case> {
    let mut cluster = Rules::cluster(world).clone();
    cluster.members.iter_mut().for_each(|m| m.az = Some(m.name.clone()));
    let mut views = sight::all(world, 0);
    for view in &mut views {
        if let Some(o) = view.seen().cloned() {
            *view = seen(o.with(|o| o.reserves.syncs_commits = Some(true)));
        }
    }
    // The model cuts off one member at most; and such a zone fails as its VM does.
    let made = |case: &Case| ![Kind::Network, Kind::Zone].contains(&case.failure.kind);
    forecast(&cluster, &views).unwrap().cases.into_iter().filter(made).collect()
}

/// The world in the failure, and the acts of its repair. Whoever is out today stays so.
fn failed(today: &World, case: &Case, loses: bool) -> (World, Vec<Move>) {
    if case.failure.kind == Kind::ZoneCut {
        return (after(today.clone(), &[Move::Isolate(index(&case.failure.of[0]))]), vec![Move::Heal]);
    }
    let off: Vec<usize> = case.failure.off.iter().map(index).filter(|i| today.nodes[*i].is_live()).collect();
    let mut world = today.clone();
    // In one moment: no view is formed in between. Of one VM the model's Galera knows that by itself.
    if off.len() > 1 && 2 * off.len() >= in_set(today.primaries()[0]).count() {
        for node in &mut world.nodes {
            if let Server::Live { primary, .. } = &mut node.server {
                *primary = false;
            }
        }
    }
    let emptied = case.failure.emptied.iter().map(index).map(Move::Recreate);
    let acts: Vec<Move> = off.iter().map(|i| Move::Off { member: *i, loses }).chain(emptied).collect();
    (after(world, &acts), off.into_iter().map(Move::Boot).collect())
}

/// The worlds in which nothing happens any more without a person.
fn ends(begin: World) -> Vec<World> {
    let (mut known, mut open, mut ends) = (HashSet::from([begin.clone()]), vec![begin], Vec::new());
    while let Some(world) = open.pop() {
        let (mut acts, mut rests) = (Vec::new(), true);
        possible(&world, &mut acts);
        for act in acts.iter().filter(|act| !matches!(act, Move::Boot(_) | Move::Heal)) {
            let mut next = world.clone();
            happen(&Rules::PRODUCTION, &mut next, act);
            rests &= next == world;
            open.extend(known.insert(next.clone()).then_some(next));
        }
        ends.extend(rests.then_some(world));
        assert!(known.len() < 20_000, "it has no end");
    }
    assert!(!ends.is_empty(), "it never rests");
    ends
}

fn agree(today: &World, case: &Case, loses: bool) {
    let serves = |world: &World| !world.primaries().is_empty();
    let said = |course: &Course| !matches!(course, Course::Waits(_));
    let (world, repair) = failed(today, case, loses);
    assert_eq!(serves(&world), case.meanwhile == Course::GoesOn, "at once: {case:?}");
    for meanwhile in ends(world) {
        assert_eq!(serves(&meanwhile), said(&case.meanwhile), "meanwhile: {case:?}");
        for end in ends(after(meanwhile, &repair)) {
            assert_eq!(serves(&end), said(&case.repaired), "repaired: {case:?}");
            let kept = |commit| end.nodes.iter().any(|node| node.data.iter().flatten().any(|has| has == commit));
            assert!(case.loss.is_some() || today.acknowledged.iter().all(kept), "lost: {case:?}");
            for (name, back) in &case.back {
                let joined = matches!(end.nodes[index(name)].server, Server::Live { primary: true, .. });
                assert_eq!(joined, !matches!(back, Back::Waits(_)), "{name}: {case:?}");
            }
        }
    }
}

#[test]
fn the_machines_do_what_a_forecast_says() {
    let healthy = |members| World::healthy(members, 0, 1);
    let one_out = [Move::Off { member: 2, loses: false }, Move::Settle(0), Move::Settle(1), Move::Apply];
    let worlds = [healthy(1), healthy(2), healthy(3), healthy(3).in_maintenance(), after(healthy(3), &one_out)];
    every(worlds, |world| {
        // One member has this commit on its disk, and the others in memory.
        let today = after(world, &[Move::Write]);
        every(cases(&today), |case| [false, true].into_iter().for_each(|loses| agree(&today, &case, loses)));
    });
}
