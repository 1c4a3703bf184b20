//! Whom a refusal names, and what becomes of those whom a person names.

use super::*;
use crate::cluster::lineage::Incarnation;
use crate::cluster::memory::Announced;
use crate::galera::uuid::Uuid;

/// From `mysql/0`, without `mysql/2`.
fn without_the_third() -> Force {
    Force { node: "mysql/0".into(), accept_missing: vec!["mysql/2".into()], ..Force::default() }
}

/// `mysql/N`, which was told that this one begins incarnation 2.
fn told(n: u32, by: &str) -> Observation {
    let (by, lineage) = (company(&[by]).remove(0), lineage(&[(1, 0), (2, 9)]));
    let announced = Announced { id: Uuid::from_u128(2), by, known_as: None, lineage, together: None };
    down(n, 9).with(|o| o.memory.hear(announced))
}

/// Whom a person must name to go on from `mysql/0`.
fn at_stake(views: &[MemberView]) -> Vec<(String, Reason)> {
    let force = Force { node: "mysql/0".into(), ..Force::default() };
    match forced(&Evidence::of(&cluster(3), views, Fence::IfHeld), &force) {
        Ok(_) => Vec::new(),
        Err(NoProof::MustAccept(missing)) => missing,
        Err(no) => panic!("{no:?}"),
    }
}

fn the_third(reason: Option<Reason>) -> Vec<(String, Reason)> {
    reason.into_iter().map(|reason| ("mysql/2".into(), reason)).collect()
}

#[test]
fn a_refusal_names_those_that_are_in_the_way() {
    let ahead = NoProof::AheadOfChoice(the_third(Some(Reason::Stands(bounded(2, 10).position))));
    assert_eq!(unfenced(&[down(0, 9), down(1, 9), bounded(2, 10)].map(seen)), Err(ahead));
    let apart = NoProof::Apart(vec!["mysql/0".into(), "mysql/2".into()]);
    assert_eq!(unfenced(&[alive(0, 9, &[0]), down(1, 9), alive(2, 9, &[2])].map(seen)), Err(apart));
}

#[test]
fn who_is_configured_no_more_is_missed_unless_it_left_in_order() {
    let rows = [
        ("mysql/2", None, "one saw it leave"),
        ("mysql/7", Some(Reason::NotConfigured), "another one left; both expect this one, which is named once"),
    ];
    every(rows, |(departed, expected, why)| {
        let witness = down(1, 9).with(|o| o.memory.part_with(departed));
        let found = vanished(&[&down(0, 9), &witness], &[("mysql/0", "id-0"), ("mysql/1", "id-1")]);
        assert_eq!(found, the_third(expected), "{why}");
    });
}

#[test]
fn only_the_one_that_was_ordered_to_begin_can_tell_that_it_did_not() {
    let began = |id| {
        down(2, 9).with(|o| {
            o.memory.beginning = lineage(&[(1, 0), (id, 9)]).newest().cloned();
            o.memory.begun = true;
        })
    };
    let open = |forgot| Some(Reason::Ordered { forgot });
    let rows = [
        (down(2, 9), None, "it did not"),
        (began(2), open(true), "it was started for that"),
        (began(3), None, "it was started for something else"),
        (empty(2), open(true), "its disk is lost"),
        (down(2, 9).with(|o| o.member.id = "new".into()), open(false), "another instance has its name"),
    ];
    every(rows, |(third, expected, why)| {
        assert_eq!(open_beginnings(&[&told(0, "mysql/2"), &told(1, "mysql/2"), &third]), the_third(expected), "{why}");
    });
}

#[test]
fn whoever_may_have_begun_must_be_named_once() {
    let rows = [
        ("mysql/2", vec!["mysql/2"], "it is not seen anyway"),
        ("mysql/7", vec!["mysql/2", "mysql/7"], "it is no member any more"),
    ];
    every(rows, |(by, expected, why)| {
        let found = at_stake(&[seen(down(0, 9)), seen(told(1, by)), silent(2)]);
        assert_eq!(found.iter().map(|(name, _)| name).collect::<Vec<_>>(), expected, "{why}");
    });
}

#[test]
fn a_person_is_told_what_is_at_stake_on_a_member() {
    let (all, two): (&[u32], &[u32]) = (&[0, 1, 2], &[0, 1]);
    let other = down(2, 9).of_history(5);
    let rows = [
        (all, other.clone(), other.position.position().map(Reason::OtherHistory), "all of its data"),
        (all, empty(2), Some(Reason::EarlierDisk), "it was in the last view, and lost its disk"),
        (two, empty(2), None, "it had left before, and the others have all that it had"),
        (all, down(2, 9).unknown(Unknown::TransferInterrupted), None, "half of a copy"),
        (all, down(2, 9).without_supervisor(), Some(Reason::Unsupervised), "it cannot be held"),
        (all, running(2, 9).without_supervisor(), Some(Reason::LeftRunning), "nor stopped, and it may serve"),
    ];
    every(rows, |(last, third, expected, why)| {
        let of = |n| down(n, 9).saved(view(n, 7, last)).caught_up();
        // No proof names one of which only a bound is known.
        assert_eq!(at_stake(&[of(0).bounded(), of(1), third].map(seen)), the_third(expected), "{why}");
    });
}

#[test]
fn only_who_is_named_and_not_in_hand_is_left_alone() {
    let hung = running(2, 11).held_running();
    let lives = alive(2, 11, &[2]).held_running();
    let rows = [
        (down(1, 9).held(), down(2, 11), Ok(Some(at(9))), "it could not be held"),
        (down(1, 9).held(), hung, Ok(Some(at(9))), "it hangs"),
        (down(1, 9).held(), lives, Err(NoProof::Running(vec!["mysql/2".into()])), "it can be stopped, and must be"),
        (down(1, 9), down(2, 11), Err(NoProof::NotHeld(vec!["mysql/1".into()])), "who is not named must be held"),
    ];
    every(rows, |(second, third, begins_at, why)| {
        let views = [down(0, 9).held(), second, third].map(seen);
        let found = forced(&Evidence::of(&cluster(3), &views, Fence::HeldBy(ORDER)), &without_the_third());
        assert_eq!(found.map(|proof| proof.position()), begins_at, "{why}");
    });
}

#[test]
fn from_where_a_person_is_advised_to_go_on() {
    let past = lineage(&[(1, 0)]);
    let backup = Incarnation { restored: Some("monday".into()), ..past.next(Uuid::from_u128(2), H, 5, "mysql/0") };
    let went_back = |o: Observation| {
        o.remembers(remembering(&[(1, 0)])).with(|o| o.memory.go_back(past.with(backup.clone()), None))
    };
    let rows = [
        (went_back(down(0, 5)), down(1, 9), Some("mysql/0"), "a person went back to a backup there"),
        (went_back(empty(0).unknown(Unknown::DataGone)), down(1, 9), Some("mysql/1"), "which is lost since"),
        (empty(0), down(1, 9).unknown(Unknown::NotLookedYet), None, "no new history before anybody has looked"),
        (down(0, 9), running(1, 9).without_supervisor(), None, "never beside a server that tells nothing"),
    ];
    every(rows, |(first, second, expected, why)| {
        let views = [seen(first), seen(second), silent(2)];
        let found = suggested_force(&Evidence::of(&cluster(3), &views, Fence::IfHeld));
        assert_eq!(found.map(|force| force.node).as_deref(), expected, "{why}");
    });
}
