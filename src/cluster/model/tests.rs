use std::sync::Arc;
use std::time::{Duration, Instant};

use stateright::{Checker, HasDiscoveries, Path};

use super::protocol::{Move, happen};
use super::world::Weak;
use super::*;
use crate::cluster::memory::{CaughtUp, Remembered};
use crate::cluster::observation::Sight;
use crate::cluster::situation::*;
use crate::cluster::standing::{Standing, Unknown};

/// Every property that some way through the model breaks, with that way: all ways are tried.
pub fn broken(begin: World, rules: Rules) -> Vec<String> {
    broken_among(usize::MAX, begin, rules)
}

/// The same, among so many worlds at most: a protocol that lacks a rule may have worlds without end.
fn broken_among(worlds: usize, begin: World, rules: Rules) -> Vec<String> {
    let (model, since) = (Protocol { rules, begin }, Instant::now());
    let checker = model.checker().threads(2).finish_when(HasDiscoveries::AnyFailures);
    let checker = checker.target_state_count(worlds).spawn_bfs().join();
    eprintln!(
        "{} worlds, depth {}, {:.1} s",
        checker.unique_state_count(),
        checker.max_depth(),
        since.elapsed().as_secs_f64()
    );
    failures(&checker)
}

fn failures(checker: &impl Checker<Protocol>) -> Vec<String> {
    let failures = checker.discoveries().into_iter().filter(|(name, _)| *name != A_PRIMARY_COMES);
    let told = |(name, path): (&str, Path<World, Move>)| {
        let (rules, end) = (&checker.model().rules, path.last_state().clone());
        let decided =
            || end.members().map(|i| (end.nodes[i].server, rules.decide(&end, i).0, rules.without_primary(&end, i).0));
        let waits =
            if name == WAITS { format!(", and then {:#?}", decided().collect::<Vec<_>>()) } else { String::new() };
        format!("{name}: {:?}{waits}", path.into_actions())
    };
    failures.map(told).collect()
}

/// The first property that so many random ways break, with the way.
fn walked(begin: &World, ways: u64) -> Option<String> {
    let model = Protocol { rules: Rules::PRODUCTION, begin: begin.clone() };
    (0..ways).find_map(|way| {
        let (mut world, mut acts, mut dice) = (begin.clone(), Vec::new(), way);
        for _ in 0..100 {
            let mut possible = Vec::new();
            model.actions(&world, &mut possible);
            if possible.is_empty() {
                return None;
            }
            // Knuth's MMIX generator; the upper half of its state is random enough.
            dice = dice.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            let act = possible.swap_remove((dice >> 33) as usize % possible.len());
            world = model.next_state(&world, act.clone()).unwrap_or(world);
            acts.push(act);
            let always = model.properties().into_iter().filter(|p| p.name != A_PRIMARY_COMES);
            if let Some(broken) = always.into_iter().find(|p| !(p.condition)(&model, &world)) {
                return Some(format!("{}: {acts:?}", broken.name));
            }
        }
        None
    })
}

/// A world in which this has happened, at no price.
pub fn after(mut world: World, acts: &[Move]) -> World {
    let faults = world.faults;
    for act in acts {
        world.faults += 1;
        happen(&Rules::PRODUCTION, &mut world, act);
    }
    world.faults = faults;
    world
}

fn off(member: usize) -> Move {
    Move::Off { member, loses: false }
}

pub fn powered_on() -> Vec<Move> {
    let mut acts = vec![POWER_LOSS];
    acts.extend((0..3).flat_map(|i| [Move::ForgetView(i), Move::Boot(i)]));
    acts
}

/// mysql/0 was alone in the last primary component, and its host is gone; mysql/2 has a new disk.
fn left_last_and_lost() -> Vec<Move> {
    vec![Move::Stop(1), Move::Stop(2), Move::Apply, off(0), Move::Boot(1), Move::Recreate(2), Move::Boot(2)]
}

/// mysql/0 asks mysql/2 for its state, which alone has all of it.
fn one_joins() -> World {
    let acts = [Move::Stop(0), Move::Stop(1), Move::Write, Move::Boot(0), Move::Decide(0)];
    after(World::healthy(3, 2, 2).with_transfers(), &acts)
}

/// mysql/2 lives, cut off from the two that went on and lost power.
fn heard_late() -> World {
    let parted = [Move::Isolate(2), Move::Settle(0), Move::Settle(1), Move::Write, Move::Apply];
    let acts = [&parted[..], &[off(0), off(1), Move::Boot(0), Move::Boot(1)]].concat();
    after(World::healthy(3, 0, 2).healing_in_parts(), &acts)
}

/// mysql/0 lives without quorum, and the other two are back from a crash without their views.
fn survivor(faults: u8) -> World {
    let acts = [off(1), off(2), Move::ForgetView(1), Move::ForgetView(2), Move::Boot(1), Move::Boot(2)];
    after(World::healthy(3, faults, 1), &acts)
}

/// Galera was just asked to promote it.
fn promoting(begin: World) -> World {
    let led = std::iter::successors(Some(after(begin, &[Move::Live(0)])), |world| {
        Some(after(world.clone(), &[Move::Lead(0)]))
    });
    led.take(20).find(|world| world.nodes[0].is_being_promoted()).unwrap()
}

/// An errand's order to mysql/0 is on its way when all holds of it end.
fn late_order() -> Vec<Move> {
    let mut acts = vec![Move::Errand(2)];
    // Three are held, looked at twice, and two are told.
    acts.extend((0..7).map(|_| Move::Lead(0)));
    acts.extend((0..3).map(Move::HoldEnds));
    // What was ordered happens without it.
    acts.push(Move::Decide(0));
    acts.extend((0..8).map(|_| Move::Lead(1)));
    acts
}

/// Nothing goes wrong until its leader is done.
fn led_to_its_end(begin: World) -> World {
    let goes_on = |world: &World| {
        let by_itself = |act: &Move| matches!(act, Move::Lead(_) | Move::Settle(_) | Move::Decide(_));
        let mut possible = Vec::new();
        protocol::possible(world, &mut possible);
        Some(after(world.clone(), &possible.into_iter().filter(by_itself).collect::<Vec<_>>()))
    };
    std::iter::successors(Some(begin), goes_on).take(99).find(|world| world.leaders.is_empty()).unwrap()
}

/// mysql/0 has a commit that a person gave up, who went on from mysql/1.
pub fn ahead_of_its_cluster(faults: u8) -> World {
    let forced = forced_without_the_last_to_leave(World::healthy(3, faults, 2).one_by_one());
    let refused = after(led_to_its_end(forced), &[Move::Boot(0), Move::Decide(0)]);
    assert!(refused.nodes[0].memory.superseded);
    refused
}

const POWER_LOSS: Move = Move::PowerLoss { loses: false };

#[test]
fn g9_h12_h13_two_faults_and_whatever_follows_break_nothing() {
    // Crashes, stops, power losses, cuts, recreated members, lost views, joins that fail, dead leaders and
    // holds that end early; after each of them everything that can happen, in every order.
    assert_eq!(broken(World::healthy(3, 2, 1), Rules::PRODUCTION), [""; 0]);
    let errand = || World::healthy(3, 1, 1).with_errands(1);
    assert_eq!(broken(errand(), Rules::PRODUCTION), [""; 0]);
    assert_eq!(broken(errand().one_by_one(), Rules::PRODUCTION), [""; 0]);
}

#[test]
// Power goes, or a disk takes no more, between any two writes of one member.
fn h12_h13_nor_does_anything_that_breaks_off() {
    assert_eq!(broken(World::healthy(3, 1, 1).with_breaks().with_errands(1), Rules::PRODUCTION), [""; 0]);
    assert_eq!(broken(World::empty(3, 1, 1).with_breaks(), Rules::PRODUCTION), [""; 0]);
}

#[test]
// Whoever asks for its state has a vote, and may be left alone with it.
fn t2_nor_do_state_transfers_in_which_anything_happens() {
    assert_eq!(broken(World::healthy(3, 1, 1).with_transfers(), Rules::PRODUCTION), [""; 0]);
}

#[test]
// For some seconds after others are lost a server calls itself primary, and all that it tells is from before.
fn r3_nor_does_a_galera_that_notices_late_who_is_lost() {
    assert_eq!(broken(World::healthy(3, 2, 1).noticing_late(), Rules::PRODUCTION), [""; 0]);
}

#[test]
// H14: whatever a decision reads was observed after all were held: what was seen before tells of no hold.
fn h14_nor_does_an_answer_from_before_the_holds() {
    assert_eq!(broken(World::healthy(3, 1, 0).with_errands(1).answering_late(), Rules::PRODUCTION), [""; 0]);
}

#[test]
// S13: whoever cannot read what it remembers is no witness, and nothing is begun beside it.
fn s13_nor_does_a_memory_or_a_view_that_is_torn() {
    assert_eq!(broken(World::healthy(3, 2, 1).with_torn_files(), Rules::PRODUCTION), [""; 0]);
}

#[test]
// R1: it is asked for until it takes, or its order ends.
fn r1_nor_does_a_promotion_that_galera_drops() {
    for begin in [survivor(0), survivor(0).one_by_one()] {
        assert_eq!(broken(after(promoting(begin), &[Move::DropPromotion(0)]), Rules::PRODUCTION), [""; 0]);
    }
}

#[test]
// Whoever comes a moment later is not in the view that Galera marks, and is all that is left to tell of the promotion.
fn h13_nor_does_a_member_that_is_promoted_and_leaves_at_once() {
    let acts = [Move::Decide(1), Move::Promote(0), Move::Write, Move::Stop(0)];
    assert_eq!(broken(after(promoting(survivor(0)), &acts), Rules::PRODUCTION), [""; 0]);
}

#[test]
fn t2_nor_does_a_member_that_is_heard_late() {
    assert_eq!(broken(heard_late(), Rules::PRODUCTION), [""; 0]);
}

#[test]
fn q11_g14_nor_does_a_forced_bootstrap_with_a_fault_before_or_after() {
    assert_eq!(broken(World::healthy(3, 1, 1).with_force(), Rules::PRODUCTION), [""; 0]);
}

#[test]
// A1, A3, A4: whoever is named is all that is lost, and whoever knows nothing is no witness.
fn a1_a3_a4_nor_does_one_with_agents_that_fail() {
    let forced = || World::healthy(3, 0, 1).with_force();
    for acts in [
        vec![Move::Stop(1), Move::Write, Move::Boot(1), Move::Mute(0)],
        vec![Move::Stop(1), Move::Write, Move::Stop(2), Move::Boot(1), Move::Mute(0)],
        vec![Move::Write, POWER_LOSS, Move::Boot(0), Move::Boot(1), Move::Mute(0)],
    ] {
        assert_eq!(broken(after(forced().with_mute_agents(), &acts), Rules::PRODUCTION), [""; 0]);
    }
    let joined = [Move::Stop(1), Move::Stop(2), Move::Write, Move::Boot(2), Move::Decide(2)];
    for comes in [vec![], vec![Move::Overwrite(2)]] {
        let fails = Move::Off { member: 2, loses: true };
        let acts: Vec<Move> = joined.iter().cloned().chain(comes).chain([fails, Move::Boot(2), off(0)]).collect();
        assert_eq!(broken(after(forced().with_transfers(), &acts), Rules::PRODUCTION), [""; 0]);
    }
}

/// mysql/0 left last, and is off; the other two are up, and a person goes on from one of them.
pub fn forced_without_the_last_to_leave(begin: World) -> World {
    let stopped =
        [Move::Stop(2), Move::Stop(1), Move::Write, Move::Stop(0), Move::Boot(1), Move::Boot(2), Move::Force(1)];
    after(begin.with_force(), &stopped)
}

/// The other two have new disks, and a person goes on from mysql/0.
fn forced_beside_empty_disks() -> World {
    let lost = [POWER_LOSS, Move::Recreate(1), Move::Recreate(2), Move::Boot(0), Move::Boot(1), Move::Boot(2)];
    after(World::healthy(3, 1, 1).with_retry(), &[&lost[..], &[Move::Force(0)]].concat())
}

#[test]
// A1: those that were named have joined since, and serve where nobody sees them.
fn a1_nor_does_an_errand_that_tries_again() {
    assert_eq!(broken(led_to_its_end(forced_beside_empty_disks()), Rules::PRODUCTION), [""; 0]);
}

#[test]
// G14: the primary component may fall between a person's look and the order, and the power go between data and memory.
fn g14_nor_does_a_person_who_gives_data_up() {
    let behind = after(World::healthy(3, 1, 2), &[Move::Stop(2), Move::Write, Move::Boot(2)]);
    for begin in [behind, ahead_of_its_cluster(1)] {
        assert_eq!(broken(begin.with_rejoin().with_breaks(), Rules::PRODUCTION), [""; 0]);
    }
}

#[test]
// Until the restored data serves, the old data is all there; and nobody goes on with that beside the restored cluster.
fn nor_does_one_who_goes_back_to_a_backup() {
    let written = || after(World::healthy(3, 1, 1).with_restore(), &[Move::Write]);
    assert_eq!(broken(World { only_breaks: true, ..written() }, Rules::PRODUCTION), [""; 0]);
    assert_eq!(broken(after(written(), &[Move::GoBack(1)]), Rules::PRODUCTION), [""; 0]);
}

#[test]
// What one member began alone, and took away with it, is known to those that were told.
fn nor_does_one_that_begins_alone_and_is_lost() {
    for begin in [World::healthy(3, 1, 1), World::healthy(3, 1, 1).one_by_one()] {
        assert_eq!(broken(forced_without_the_last_to_leave(begin), Rules::PRODUCTION), [""; 0]);
    }
}

#[test]
// T2, T18: a component that a person begins by hand, by whatever means, is told from what grew.
fn t2_t18_nor_does_a_person_who_begins_one_by_hand() {
    let begin = after(World::healthy(3, 0, 2).with_hands(), &[Move::Write, Move::PowerLoss { loses: true }]);
    assert_eq!(broken(begin, Rules::PRODUCTION), [""; 0]);
    let begin =
        after(World::healthy(3, 0, 2).with_hands(), &[Move::Stop(0), Move::Write, Move::Stop(1), Move::Stop(2)]);
    assert_eq!(broken(begin, Rules::PRODUCTION), [""; 0]);
}

#[test]
// T2: what is remembered of a start that led nowhere explains no later one. mysql/1 is behind.
fn t2_nor_does_one_who_begins_a_member_by_hand_that_was_on_its_way_up() {
    use Move::*;
    let whole = || World::healthy(3, 0, 3).with_hands();
    let restores = after(whole(), &[Write, PowerLoss { loses: true }, Boot(2), Boot(0), Boot(1), Decide(2), Decide(1)]);
    let led = after(restores.clone(), &[GiveUp(2), GiveUp(1), Decide(0)]);
    let let_start = |world: &World| world.nodes[1].hold.as_ref().is_some_and(|hold| hold.started);
    let led = std::iter::successors(Some(led), |world| Some(after(world.clone(), &[Lead(0)]))).find(let_start).unwrap();
    let enters = after(led, &[Decide(1), LeaderDies(0)]);
    assert!(enters.nodes[1].is_offered_a_view());
    let joins = after(whole().with_transfers(), &[Stop(1), Write, Boot(1), Decide(1)]);
    let rows = [
        (after(restores, &[Stop(1)]), "it restored its view"),
        (after(enters.clone(), &[GiveUp(1)]), "it did not find those with which it was to begin"),
        (after(enters, &[Stop(1)]), "it waited for them"),
        (after(joins, &[Stop(1), Stop(2), Stop(0)]), "it joined"),
    ];
    crate::rows::every(rows, |(world, why)| assert_eq!(broken(world, Rules::PRODUCTION), [""; 0], "{why}"));
}

#[test]
fn h1_in_maintenance_nothing_is_begun_by_itself_whatever_fails() {
    assert_eq!(broken(World::healthy(3, 2, 1).in_maintenance(), Rules::PRODUCTION), [""; 0]);
    assert_eq!(broken(World::empty(3, 1, 0).in_maintenance(), Rules::PRODUCTION), [""; 0]);
}

#[test]
fn q17_nor_do_faults_while_a_cluster_is_made() {
    assert_eq!(broken(World::empty(3, 1, 1), Rules::PRODUCTION), [""; 0]);
}

#[test]
fn g9_h12_h13_five_members_walked_at_random_break_nothing() {
    for begin in [World::healthy(5, 4, 2).with_errands(1), World::healthy(4, 3, 2).with_force()] {
        assert_eq!(walked(&begin, 3_000), None);
    }
}

/// For hours, not for each change: `ci/model` runs it.
#[test]
#[ignore = "takes long; ci/model runs it"]
fn g9_h12_h13_more_faults_break_nothing() {
    let by_hand = after(World::healthy(3, 1, 2).with_hands(), &[Move::Write, Move::PowerLoss { loses: true }]);
    let worlds = [
        ("3 members, 2 faults, whatever is done breaks off", World::healthy(3, 2, 1).with_breaks()),
        ("3 members, forced, 1 fault, whatever is done breaks off", World::healthy(3, 1, 1).with_breaks().with_force()),
        ("3 members, 2 faults, transfers", World::healthy(3, 2, 1).with_transfers()),
        ("3 members, 2 faults between two looks", World::healthy(3, 2, 1).with_haste()),
        ("3 members, 2 faults while one joins", one_joins()),
        ("3 members, one lives without quorum, 1 more fault", survivor(1)),
        ("4 members, 1 fault", World::healthy(4, 1, 1)),
        ("3 members, begun by hand, 1 more fault", by_hand),
        ("3 members, forced, agents that fail, 1 fault", World::healthy(3, 1, 1).with_force().with_mute_agents()),
        ("3 members, a restore, 1 fault", World::healthy(3, 1, 1).with_restore()),
        ("3 members, data is given up, 2 faults", ahead_of_its_cluster(2).with_rejoin()),
        ("3 members, forced beside new disks, tried again, 1 fault", forced_beside_empty_disks()),
        ("3 members, made new, 2 faults", World::empty(3, 2, 1)),
        ("3 members, an errand, 2 faults", World::healthy(3, 2, 1).with_errands(1)),
        ("3 members, forced, 2 faults", World::healthy(3, 2, 1).with_force()),
        ("5 members, 1 fault", World::healthy(5, 1, 1)),
        ("3 members, 3 faults", World::healthy(3, 3, 1)),
        ("4 members, 2 faults", World::healthy(4, 2, 1)),
        ("3 members, forced, agents that fail, 2 faults", World::healthy(3, 2, 1).with_force().with_mute_agents()),
    ];
    let limit = Duration::from_secs(std::env::var("MODEL_SECONDS").map_or(3600, |seconds| seconds.parse().unwrap()));
    let wanted = std::env::var("MODEL_WORLDS").unwrap_or_default();
    for (name, begin) in worlds.into_iter().filter(|(name, _)| name.contains(&wanted)) {
        let since = Instant::now();
        let model = Protocol { rules: Rules::PRODUCTION, begin };
        // Depth first: breadth first would keep millions of worlds at a time, and 10 GiB do not hold them.
        let checker =
            model.checker().threads(2).finish_when(HasDiscoveries::AnyFailures).timeout(limit).spawn_dfs().join();
        let (states, depth, took) = (checker.unique_state_count(), checker.max_depth(), since.elapsed());
        let all = if took < limit { "all" } else { "not all" };
        println!("| {name} | {states}, {all} | {depth} | {} s |", took.as_secs());
        assert_eq!(failures(&checker), [""; 0], "{name}");
    }
    let ways = 100 * limit.as_secs();
    for members in [3, 4, 5].into_iter().filter(|_| wanted.is_empty()) {
        let since = Instant::now();
        assert_eq!(walked(&World::healthy(members, 6, 3).with_errands(2).with_force(), ways), None);
        println!(
            "{members} members, 6 faults, errands, forced: {ways} ways at random, {} s",
            since.elapsed().as_secs()
        );
    }
}

#[test]
fn s2_after_a_power_loss_a_primary_component_comes() {
    let model = Protocol { rules: Rules::PRODUCTION, begin: World::healthy(3, 1, 0) };
    model.checker().spawn_bfs().join().assert_any_discovery(A_PRIMARY_COMES);
}

/// That a rule is missed shows among so many.
const MISSED_AMONG: usize = 3_000_000;

/// One line for each rule that is taken away: what is left of it, where it begins, and what breaks.
#[test]
fn g9_h12_h13_q10_each_rule_that_is_taken_away_is_missed() {
    let whole = || World::healthy(3, 2, 2);
    let forced = || World::healthy(3, 1, 2).with_force();
    let left_out = [Move::Isolate(2), Move::Write, POWER_LOSS, Move::Boot(2), Move::Force(2)];
    let parted = [Move::Isolate(0), Move::Write];
    let (rules, mut not_missed) = (Rules::PRODUCTION, Vec::new());
    for (rule, rules, begin, breaks) in [
        (
            "who is not seen may be ahead",
            Rules { sees: unseen_is_behind, ..rules.clone() },
            whole(),
            &[TWO, BEHIND][..],
        ),
        (
            "an empty disk may have had more",
            Rules { sees: empty_is_behind, ..rules.clone() },
            after(
                World::healthy(3, 1, 2),
                &[&parted[..], &[Move::PowerLoss { loses: true }, Move::Heal, Move::Boot(0), Move::Boot(2)]].concat(),
            ),
            &[BEHIND][..],
        ),
        (
            "a view says nothing of what came before it",
            Rules { sees: all_caught_up, ..rules.clone() },
            whole(),
            &[BEHIND][..],
        ),
        (
            "a closed port is no empty disk",
            Rules { sees: refused_is_empty, ..rules.clone() },
            after(whole(), &[Move::Stop(0), Move::Stop(1), Move::Stop(2)]),
            &[BEHIND][..],
        ),
        (
            "lineage before a join",
            Rules { sees: no_lineage, ..rules.clone() },
            after(forced(), &[&left_out[..], &[const { Move::Lead(0) }; 4], &[Move::Heal, Move::Boot(0)]].concat()),
            &[WIPED][..],
        ),
        (
            "the others are held, and looked at again",
            Rules { fences: false, holds: held_by_any, ..rules.clone() },
            after(whole(), &powered_on()).with_errands(1),
            &[TWO][..],
        ),
        (
            "what is weighed was observed after all were held",
            Rules { sees: as_if_held, ..rules.clone() },
            after(World::healthy(3, 0, 0), &powered_on()).answering_late(),
            &[FENCED][..],
        ),
        (
            "an order is of the hold, and good for once",
            Rules { holds: held_by_any, ..rules.clone() },
            after(after(whole().one_by_one(), &powered_on()).with_errands(1), &late_order()),
            &[TWO][..],
        ),
        (
            "maintenance",
            Rules { sees: no_maintenance, ..rules.clone() },
            World::healthy(3, 2, 0).in_maintenance(),
            &[LEFT_ALONE][..],
        ),
        (
            "what was left out is kept out",
            Rules { own_group: false, ..rules.clone() },
            after(forced(), &[Move::Isolate(2), Move::Write, off(0)]),
            &[WIPED][..],
        ),
        (
            "a beginning that was announced may have come about",
            Rules { sees: nothing_is_announced, ..rules.clone() },
            forced_without_the_last_to_leave(World::healthy(3, 1, 1).one_by_one()),
            // Whichever of two threads is first to find one.
            &[BEHIND, TWO][..],
        ),
        (
            "A2: what is not applied yet may be on its way",
            Rules { sees: what_is_applied_is_all, ..rules.clone() },
            whole(),
            &[WAITS][..],
        ),
        (
            "A3: whoever remembers nothing is no witness",
            Rules { sees: all_are_witnesses, ..rules.clone() },
            after(forced(), &left_last_and_lost()),
            &[TWO][..],
        ),
        (
            "A3: an open port is a member that lives",
            Rules { sees: silence_is_absence, ..rules.clone() },
            after(
                forced().with_mute_agents(),
                &[Move::Stop(1), Move::Stop(2), Move::Apply, Move::Boot(1), Move::Mute(0)],
            ),
            &[TWO][..],
        ),
        (
            "T2: a component that nobody explains was begun by hand",
            Rules { sees: all_is_explained, ..rules.clone() },
            after(whole().with_hands(), &[Move::Stop(1), Move::Write, POWER_LOSS, Move::Boot(1)]),
            &[WIPED][..],
        ),
    ] {
        let begun = Instant::now();
        let broken = broken_among(MISSED_AMONG, begin, rules);
        eprintln!("{rule}: {broken:?} ({:.1} s)", begun.elapsed().as_secs_f64());
        if !broken.iter().any(|b| breaks.iter().any(|rule| b.starts_with(rule))) {
            not_missed.push(format!("{rule}: {broken:?}"));
        }
    }
    assert!(not_missed.is_empty(), "nobody misses these rules: {not_missed:#?}");
}

/// The same for what a member does with its disk and its server. In which order it does that is tried in `orders.rs`.
#[test]
fn h12_t2_each_effect_that_is_taken_away_is_missed() {
    for (weak, begin, breaks) in [
        (Weak::RemembersNothing, World::empty(3, 1, 1), WAITS),
        (Weak::ConfirmsNothing, one_joins(), MISLED),
        (Weak::LeavesJoiners, one_joins(), BEHIND),
        (Weak::AsksOnce, promoting(survivor(1)), PRESSED),
        (Weak::LeavesTornViews, World::healthy(3, 2, 0).with_torn_files(), IN_VAIN),
        (Weak::KeepsNames, heard_late(), BEHIND),
        (Weak::ForcesAgain, led_to_its_end(forced_beside_empty_disks()), TWO),
        (Weak::RestoresWithoutAnybody, World::healthy(3, 1, 0).with_restore(), TWO),
    ] {
        let broken = broken_among(MISSED_AMONG, begin.weakened(weak), Rules::PRODUCTION);
        assert!(broken.iter().any(|b| b.starts_with(breaks)), "nobody misses it: {weak:?}: {broken:?}");
    }
}

fn seen_as(view: MemberView, change: impl FnOnce(&mut Observation)) -> MemberView {
    let sight = match view.sight {
        Sight::Seen(mut o) => {
            change(Arc::make_mut(&mut o));
            Sight::Seen(o)
        }
        other => other,
    };
    MemberView { sight, ..view }
}

fn stands_in(view: MemberView, o: Observation, fence: Fence) -> MemberView {
    let o = match fence {
        Fence::HeldBy(order) => o.held().with(|o| o.hold_by(order)),
        Fence::IfHeld => o,
    };
    MemberView { sight: Sight::Seen(Arc::new(o)), ..view }
}

fn unseen_is_behind(view: MemberView, fence: Fence) -> MemberView {
    let behind = down(view.member.index, 0);
    if view.seen().is_some() { view } else { stands_in(view, behind, fence) }
}

fn refused_is_empty(view: MemberView, fence: Fence) -> MemberView {
    let nothing = empty(view.member.index);
    if view.sight == Sight::Refused { stands_in(view, nothing, fence) } else { view }
}

fn empty_is_behind(view: MemberView, _: Fence) -> MemberView {
    let n = view.member.index;
    seen_as(view, |o| {
        if matches!(o.position, Standing::Empty | Standing::Unknown { why: Unknown::DataGone, .. }) {
            o.position = down(n, 0).position;
        }
    })
}

fn all_caught_up(view: MemberView, _: Fence) -> MemberView {
    seen_as(view, |o| {
        let last = o.last_view().map(|v| v.id());
        o.memory.caught_up = last.zip(o.position.position()).map(|(view, position)| CaughtUp { view, position });
    })
}

fn no_lineage(view: MemberView, _: Fence) -> MemberView {
    seen_as(view, |o| {
        let remembered = Remembered::clone(&o.memory);
        o.memory =
            Remembered { lineage: lineage(&[(1, 0)]), incarnation: Some(Uuid::from_u128(1)), ..remembered }.into();
    })
}

fn what_is_applied_is_all(view: MemberView, _: Fence) -> MemberView {
    seen_as(view, |o| o.applied_all = true)
}

fn nothing_is_announced(view: MemberView, _: Fence) -> MemberView {
    seen_as(view, |o| o.memory.announced.clear())
}

fn all_are_witnesses(view: MemberView, _: Fence) -> MemberView {
    seen_as(view, |o| {
        if o.memory.lineage.is_empty() {
            o.memory.lineage = lineage(&[(1, 0)]);
        }
    })
}

fn silence_is_absence(view: MemberView, _: Fence) -> MemberView {
    MemberView { galera_port: None, ..view }
}

fn all_is_explained(view: MemberView, _: Fence) -> MemberView {
    seen_as(view, |o| o.memory.explained_as = o.wsrep.as_ref().and_then(|w| w.gcomm_uuid))
}

fn no_maintenance(view: MemberView, _: Fence) -> MemberView {
    seen_as(view, |o| *o = crate::cluster::maintenance::lifted(o))
}

fn as_if_held(view: MemberView, fence: Fence) -> MemberView {
    match fence {
        Fence::HeldBy(order) => seen_as(view, |o| *o = o.clone().held().with(|o| o.hold_by(order))),
        Fence::IfHeld => view,
    }
}

fn held_by_any(_: Option<&Hold>, order: Uuid) -> Option<Hold> {
    Some(leader::hold_by(order))
}
