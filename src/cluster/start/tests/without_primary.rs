//! A member that is in no primary component: what an order lets it do, and what it says of its wait.

use super::*;
use crate::cluster::hold::Hold;
use crate::cluster::lineage::Incarnation;
use crate::cluster::memory::Companion;
use crate::cluster::observation::Phase;
use crate::cluster::together::Together;
use crate::galera::uuid::Uuid;

/// What `mysql/0` decides.
fn decides(own: &Observation, others: &[MemberView]) -> Start {
    decide(&cluster(3), AutoRecovery::Provable, &member(0), own, others)
}

#[test]
fn a_member_that_is_held_begins_nothing_by_itself() {
    let saved = |n| down(n, 9).saved(view(n, 6, &[0, 1, 2]));
    let rows = [
        (down(0, 9), [silent(1), silent(2)], true, "it may wait"),
        (down(0, 9), [seen(primary(1, 9, &[1])), silent(2)], true, "and join"),
        (down(0, 9), [down(1, 8), down(2, 8)].map(seen), false, "but not recover"),
        (saved(0), [saved(1), saved(2)].map(seen), false, "nor restore a view"),
        (empty(0), [empty(1), empty(2)].map(seen), false, "nor found a cluster"),
    ];
    every(rows, |(own, others, held, why)| {
        let start = decides(&own, &others);
        assert_eq!((start.is_let(true), start.is_let(false)), (held, true), "{why}: {start:?}");
    });
}

#[test]
fn it_begins_with_another_one_only_by_its_order_and_where_that_discards_nothing() {
    let rows = [
        (down(0, 8), ORDER, true, true, "it is behind, and was let join"),
        (down(0, 8), ORDER, false, false, "it was not let yet"),
        (down(0, 8), Uuid::from_u128(8), true, false, "that was announced by another order"),
        (down(0, 10), ORDER, true, false, "it has more"),
        (empty(0), ORDER, true, false, "it needs a full copy"),
    ];
    every(rows, |(own, order, started, expected, why)| {
        let announced = Announced {
            id: Uuid::from_u128(2),
            by: Companion { name: member(1).name, id: member(1).id },
            known_as: None,
            lineage: lineage(&[(1, 0), (2, 9)]),
            together: Some(Together { order, at: String::new(), seats: Vec::new() }),
        };
        let own = own.held().with(|o| o.memory.hear(announced));
        let hold = Hold { started, ..own.supervisor.present().unwrap().hold.clone().unwrap() };
        let found = decides(&own.held_as(hold, Phase::Held), &[seen(down(1, 9)), seen(down(2, 9))]);
        assert_eq!(matches!(found, Start::Enter(_)), expected, "{why}: {found:?}");
    });
}

#[test]
fn a_wait_tells_why_there_is_no_cheaper_way() {
    let not_first = Besides::NotFirst(NoProof::HasData("mysql/1".into()));
    let too_few = Besides::NotRestored(NotRestored::FewWitnesses(1, 3));
    let rows = [
        (empty(0), seen(down(1, 9)), Some(not_first), "a new disk"),
        (empty(0), silent(1), None, "the same reason is not told twice"),
        (down(0, 9).saved(view(0, 6, &[0, 1])), silent(1), Some(too_few), "it has a saved view"),
        (down(0, 9), silent(1), None, "there never was one"),
    ];
    every(rows, |(own, second, expected, why)| {
        let Start::Wait(Wait::NoPrimary(waits)) = decides(&own, &[second, silent(2)]) else { panic!("{why}") };
        assert_eq!(waits.besides, expected, "{why}");
    });
}

#[test]
fn maintenance_does_not_hide_that_nothing_is_proven() {
    let found = decides(&down(0, 9).maintained(), &[silent(1), silent(2)]);
    let Start::Wait(wait @ Wait::Maintenance { .. }) = found else { panic!("{found:?}") };
    assert!(matches!(wait.no_proof(), Some(NoProof::NotSeen(_))), "{wait:?}");
}

#[test]
fn one_that_lives_is_ended_only_where_galera_would_never_take_it_in() {
    let rows = [
        (non_primary(0, 9, 1), Some("apart"), true, "the others went on under another name"),
        (non_primary(0, 9, 1), None, false, "under the same name it is merged"),
        (down(0, 9), Some("apart"), false, "there is nothing to end"),
    ];
    every(rows, |(own, group, ends, why)| {
        let next = own.memory.lineage.next(Uuid::from_u128(2), H, 9, "mysql/1");
        let next = Incarnation { group: group.map(str::to_owned), ..next };
        let others = [seen(primary(1, 9, &[1]).with(|o| o.memory.record(next, None, None))), silent(2)];
        let found = without_primary(&cluster(3), AutoRecovery::Provable, &member(0), &own, &others);
        assert_eq!(matches!(found, ByItself::End(_)), ends, "{why}: {found:?}");
    });
}
