//! After a restore, or the loss of all disks, the store has backups of more than one history.

use super::*;
use crate::cluster::backup::going_back::{forced_by, interrupted, present_histories};
use crate::cluster::backup::protection::Protection;
use crate::cluster::bootstrap::{CannotForce, Evidence, Fence, NoProof, Reason, forced};
use crate::cluster::diagnosis::advice::Step;
use crate::cluster::lineage::Incarnation;
use crate::cluster::memory::Memory;
use crate::cluster::standing::{Provenance, Standing, Trace, Unknown};

/// mysql/2 has taken restored data, when the members stood so.
fn restored(before: [Observation; 3]) -> Observation {
    let (past, next) = begun_by(&before.map(seen), "mysql/2", ORDER, elsewhere());
    down(2, 0).with(|o| o.memory.go_back(past.with(Incarnation { restored: Some("5".into()), ..next }), Some(7)))
}

fn brief(name: &str, position: Position, proven: bool) -> Brief {
    Brief { name: name.into(), position, seconds: 1, proven, has_point: true }
}

fn sees(of: Observation, kept: Vec<Brief>) -> Observation {
    of.with(|o| o.host.backups = Some(Box::new(Backups { kept, ..Backups::default() })))
}

#[test]
fn a_gtid_that_two_histories_may_have_needs_the_name_of_a_backup() {
    let all = kept("5h 1 2");
    let rows = [
        (Target::BeforeGtid(gtid(7)), Some("5")),
        (Target::Gtid(gtid(7)), Some("5")),
        (Target::Gtid(gtid(4)), None),
        (Target::Time(time(7)), None),
        (Target::End, None),
    ];
    every(rows, |(target, rival)| assert_eq!(target.rival_in(&all).map(|it| &*it.backup.name), rival, "{target:?}"));
}

#[test]
fn a_backup_of_the_clusters_history_comes_first_also_while_all_are_down() {
    let (own, other) = (|proven| brief("own", at(5), proven), || brief("other", elsewhere(), true));
    let rows = [
        (primary(0, 9, &[0]), vec![own(false), other()], ("own", false)),
        (down(0, 9), vec![own(false), other()], ("own", false)),
        (down(0, 9), vec![own(true), brief("later", at(6), false)], ("own", false)),
        (down(0, 9), vec![other()], ("other", true)),
        (empty(0), vec![own(true), other()], ("other", false)),
    ];
    every(rows, |(member, kept, expected)| {
        let member = sees(member, kept);
        let all = Protection::of([&member].into_iter()).unwrap();
        assert_eq!(all.best().map(|(_, it)| (&*it.name, all.is_of_other_history(it))), Some(expected));
    });
}

#[test]
fn a_backup_of_unknown_data_is_told_until_a_person_has_restored() {
    let unknown = Position::new(Uuid::from_u128(6), 1).unwrap();
    let member = sees(down(0, 9), vec![brief("unknown", unknown, true), brief("own", at(5), true)]);
    let all = Protection::of([&member].into_iter()).unwrap();
    let told = |of: &Observation| all.of_unknown_past(&of.memory.lineage).map(|it| &*it.name);
    assert_eq!([told(&member), told(&restored([0, 1, 2].map(|n| down(n, 9))))], [Some("unknown"), None]);
}

#[test]
fn g14_a_backup_is_told_that_has_more_than_the_cluster() {
    let serves = || primary(0, 9, &[0]);
    let rows = [
        (serves(), at(9), 15, false, "the cluster stands there"),
        (serves(), at(10), 15, true, "all went back"),
        (serves(), at(10), 14, false, "it may be later than the look"),
        (serves(), Position::new(Uuid::from_u128(6), 10).unwrap(), 15, false, "another history"),
        (down(0, 9), at(10), 15, false, "another member may have more"),
    ];
    every(rows, |(member, position, seconds, told, why)| {
        let member = sees(member, vec![Brief { seconds, ..brief("b", position, true) }]);
        assert_eq!(Protection::of([&member].into_iter()).unwrap().ahead().is_some(), told, "{why}");
    });
}

#[test]
fn an_interrupted_restore_is_undone_only_from_a_member_that_has_all() {
    let undone = down(1, 9).remembers(remembering(&[(1, 0), (2, 9)]));
    let rows = [
        (down(2, 7), down(1, 9), Some(Some("mysql/1")), "it was furthest"),
        (down(2, 9), down(1, 9), Some(Some("mysql/1")), "as far as the restored one"),
        (down(2, 10), down(1, 9), Some(None), "the restored one was ahead"),
        (empty(2), down(1, 9), Some(None), "the restored one told no position"),
        (down(2, 7), down(1, 11), Some(None), "that is not the data of then"),
        (down(2, 7), undone, None, "a person has gone on since"),
    ];
    every(rows, |(before, second, expected, why)| {
        let third = restored([down(0, 8), down(1, 9), before]);
        let found = interrupted(&[&down(0, 8), &second, &third]);
        assert_eq!(found.as_ref().map(|it| it.has_all.as_deref()), expected, "{why}");
    });
}

#[test]
fn an_interrupted_restore_is_finished_or_undone_first() {
    let views = [down(0, 9), down(1, 9), restored([0, 1, 2].map(|n| down(n, 9))).of_history(5)].map(seen);
    let first = diagnose(&cluster(3), &views).advice.first;
    assert!(matches!(first[..], [Step::FinishRestore(_), Step::UndoRestore(_)]), "{first:?}");
}

#[test]
fn a_higher_seqno_has_not_all_where_the_restored_member_had_a_tail() {
    let went_on = |n| down(n, 90).remembers(remembering(&[(1, 0), (2, 40)]));
    every([(40, Some("mysql/0")), (50, None)], |(seqno, expected)| {
        let third = restored([went_on(0), went_on(1), down(2, seqno)]);
        assert_eq!(interrupted(&[&went_on(0), &went_on(1), &third]).unwrap().has_all.as_deref(), expected);
    });
}

#[test]
fn the_present_history_is_the_one_that_was_served_last() {
    let half_way = restored([0, 1, 2].map(|n| down(n, 9)));
    let (past, new) = (half_way.memory.lineage.clone(), elsewhere().history());
    let begun = down(2, 0).with(|o| o.memory.lineage = past.with(past.next(Uuid::from_u128(9), new, 1, "mysql/2")));
    let apart = down(2, 9).remembers(remembering(&[(7, 0)]));
    every([(half_way, vec![H]), (begun, vec![new]), (apart, vec![H, H])], |(third, expected)| {
        assert_eq!(present_histories([&down(0, 9), &third].into_iter()), expected);
    });
}

#[test]
fn the_log_of_before_a_restore_says_nothing_of_the_restored_data() {
    let memory = restored([0, 1, 2].map(|n| down(n, 9))).memory;
    let said = |process| Trace::of(Some(process), |_| true, &memory);
    assert_eq!([7, 8].map(said).map(|it| (it.began, it.voted_out)), [(false, false), (true, true)]);
}

#[test]
// Those that are not told of the restored cluster would go on with the old data, beside it.
fn a_restore_goes_without_nobody_whom_the_person_has_not_named() {
    let taken = || seen(restored([down(0, 9), down(1, 9), down(2, 9)]).with(|o| o.position = rests_at(elsewhere())));
    let (whole, torn) = (|| seen(down(1, 9)), || seen(down(1, 9).with(|o| o.memory = Memory::torn("torn".into()))));
    let untold = || Some(NoProof::CannotForce(Box::new(CannotForce::Untold(vec!["mysql/1".into()]))));
    let further = rests_at(Position::new(elsewhere().history(), elsewhere().seqno() + 1).unwrap());
    let joined = down(1, 0).with(|o| (o.memory, o.position) = (taken().seen().unwrap().memory.clone(), further));
    let asks = empty(1).with(|o| o.memory.begin_join(None, &joined.memory.lineage, None, None));
    let vague = joined.clone().unknown(Unknown::NoPosition);
    let unknown = Some(NoProof::MustAccept(vec![("mysql/1".into(), Reason::Vague(vague.position.clone()))]));
    let ahead = Reason::Tail(1, joined.position.position().unwrap());
    let rows = [
        (whole(), seen(joined), &[][..], Some(NoProof::MustAccept(vec![("mysql/1".into(), ahead)])), "it has served"),
        (whole(), seen(vague), &[], unknown, "it has served, and nothing tells how far"),
        (whole(), seen(asks), &[], None, "it has set its data aside, and nothing has come yet"),
        (whole(), whole(), &[], None, "all are held"),
        (seen(empty(1)), seen(empty(1)), &[], None, "one has a new disk"),
        (whole(), silent(1), &[], untold(), "it is lost since the data was taken"),
        (whole(), silent(1), &["mysql/1"], untold(), "it was named, and was there all the same"),
        (whole(), seen(down(1, 9).without_supervisor()), &[], untold(), "it cannot be held any more"),
        (torn(), torn(), &[], None, "it can be told nothing, and begins nothing"),
        (silent(1), silent(1), &["mysql/1"], None, "the person named it"),
        (whole(), whole(), &["mysql/2", "mysql/9"], None, "names of nobody who is missing are no reason to stop here"),
        (seen(down_of(4, 1, 9)), seen(down_of(4, 1, 9)), &["mysql/3"], None, "it misses one that was taken out"),
    ];
    every(rows, |(before, now, named, refused, why)| {
        let consent = Consent { accept_missing: named.iter().map(ToString::to_string).collect(), ..Consent::default() };
        let force = forced_by(&cluster(3), &[seen(down(0, 9)), before, taken()], "mysql/2", &consent);
        let proof = forced(&Evidence::of(&cluster(3), &[seen(down(0, 9)), now, taken()], Fence::IfHeld), &force);
        assert_eq!(proof.err(), refused, "{why}");
    });
}

fn rests_at(position: Position) -> Standing {
    Standing::At { position, from: Provenance::CleanStop }
}
