use super::*;
use crate::cluster::situation::{ORDER, at, group_uuid, lineage, member, remembering, running, view};
use crate::cluster::together::Seat;
use crate::rows::every;

#[test]
fn a_member_that_remembers_anything_knows_a_cluster() {
    let known = |change: fn(&mut Remembered)| {
        let mut remembered = Remembered::default();
        change(&mut remembered);
        remembered.knows_a_cluster()
    };
    assert!(!known(|_| {}), "a new disk");
    assert!(known(|r| r.damaged = Some("torn".into())), "what it was cannot be told");
    assert!(known(|r| r.lineage = lineage(&[(1, 0)])));
    assert!(known(|r| r.last_position = Some(at(7))));
}

#[test]
fn h13_what_a_join_brought_stays_part_of_what_was_joined() {
    let id = |n| Some(Uuid::from_u128(n));
    let mut memory =
        Memory::from(Remembered { lineage: lineage(&[(1, 0)]), incarnation: id(1), ..Remembered::default() });
    memory.begin_join(Some(at(7)), &lineage(&[(1, 0), (2, 7)]), None, None);
    assert_eq!(memory.incarnation_at(at(7)), id(1), "nothing came yet");
    assert_eq!(memory.incarnation_at(at(11)), id(2), "it caught up by IST, and was killed");
    assert_eq!(memory.lineage.incarnations().len(), 2);
    memory.begin_join(Some(at(11)), &lineage(&[(1, 0), (2, 7)]), None, None);
    assert_eq!(memory.incarnation_at(at(11)), id(2), "and once more");
    memory.begin_join(None, &lineage(&[(1, 0), (2, 7), (3, 20)]), None, None);
    assert_eq!(memory.joining.as_ref().unwrap().from, Some(at(11)), "a transfer was interrupted");
    assert_eq!(memory.incarnation_at(at(30)), id(3));
}

#[test]
fn only_a_person_who_was_told_goes_on_from_what_a_copy_may_have_torn() {
    let torn = || -> Memory { Remembered { copied: Some(Uuid::NIL), ..Remembered::default() }.into() };
    let next = || lineage(&[(1, 0)]).newest().cloned().unwrap();
    every(
        [(true, None, "a person"), (false, Some(Uuid::NIL), "a proof, or a promotion")],
        |(as_it_is, copied, why)| {
            let mut memory = torn();
            memory.intend(next(), Lineage::default(), as_it_is);
            assert_eq!(memory.copied, Some(Uuid::NIL), "{why}: it has not begun");
            memory.began_in(None, None);
            assert_eq!(memory.copied, copied, "{why}");
        },
    );
}

#[test]
fn a_copy_that_is_begun_again_is_of_the_boot_in_which_it_writes() {
    let (one, other) = (Some(Uuid::from_u128(1)), Some(Uuid::from_u128(2)));
    let mut memory = Memory::default();
    memory.begin_join(None, &lineage(&[(1, 0)]), None, one);
    memory.overwritten(one);
    memory.begin_join(None, &lineage(&[(1, 0)]), None, other);
    assert!(memory.joining.as_ref().unwrap().overwritten, "what it had is gone");
    memory.overwritten(other);
    memory.begin_join(Some(at(9)), &lineage(&[(1, 0)]), None, other);
    assert!(!memory.joining.as_ref().unwrap().overwritten, "the copy was complete, and what followed it broke off");
    memory.joined();
    assert_eq!(memory.copied, other);
    memory.overwritten(one);
    assert_eq!(memory.copied, other, "no join, no copy");
    memory.on_disk();
    assert_eq!(memory.copied, None);
}

#[test]
// A12: what was applied before one view says nothing of the next one, whatever its size.
fn a12_only_the_view_that_was_asked_of_is_caught_up_with() {
    let (asked, next) = (view(0, 7, &[0, 1, 2]), view(0, 9, &[0, 1, 3]));
    let (asked, next) = (asked.present().unwrap(), next.present().unwrap());
    for (now, caught_up) in [(asked, true), (next, false)] {
        let mut memory = Memory::from(Remembered { lost_stranger: true, ..Remembered::default() });
        let settled = Settled {
            position: at(9),
            copied: None,
            view: Some(now.clone()),
            known_as: None,
            process: None,
            applied_before: Some(CaughtUp { view: asked.id(), position: at(7) }),
            members: Vec::new(),
            expected: Vec::new(),
            lies: None,
        };
        memory.settle(lineage(&[(1, 0)]), settled);
        // Where it stood after it was asked, not where it was last looked at.
        let claims = memory.caught_up.map(|c| (c.view, c.position)) == Some((now.id(), at(7)));
        assert_eq!((claims, memory.lost_stranger), (caught_up, !caught_up));
    }
}

#[test]
// What Galera's file claimed outlives the file, and nothing takes it back but a component that the member settles in.
fn what_a_member_had_is_remembered_beyond_what_its_disk_has() {
    let mut memory: Memory = Remembered { last_position: Some(at(30)), ..Remembered::default() }.into();
    assert_eq!(memory.beyond(at(35)), None);
    memory.had(at(39));
    memory.had(at(20));
    assert_eq!((memory.beyond(at(35)), memory.beyond(at(39))), (Some(at(39)), None));
}

#[test]
fn q11_who_joins_another_branch_forgets_its_own() {
    let id = |n| Some(Uuid::from_u128(n));
    for component in [vec![(1, 0), (3, 7)], vec![(1, 0)], vec![(1, 0), (3, 7), (4, 9)]] {
        let own = lineage(&[(1, 0), (2, 7)]);
        let mut memory = Memory::from(Remembered { lineage: own, incarnation: id(2), ..Remembered::default() });
        let component = lineage(&component);
        memory.begin_join(Some(at(7)), &component, None, None);
        assert_eq!((memory.incarnation_at(at(7)), &memory.lineage), (id(1), &component));
        assert_eq!(memory.incarnation_at(at(8)), component.newest().map(|i| i.id));
    }
}

type Change = fn(&mut Memory);

/// What a member of the first incarnation remembers after this.
fn after(change: impl FnOnce(&mut Memory)) -> Memory {
    let mut memory = remembering(&[(1, 0)]);
    change(&mut memory);
    memory
}

fn saved(seq: u32, members: &[u32]) -> SavedView {
    view(0, seq, members).present().cloned().unwrap()
}

fn promoted(members: &[u32]) -> SavedView {
    SavedView { bootstrap: true, ..saved(7, members) }
}

fn of_another_history(seqno: u64) -> Position {
    Position::new(Uuid::from_u128(9), seqno).unwrap()
}

fn joins(memory: &mut Memory) {
    memory.joining = Some(Joining::default());
}

fn companions(members: &[u32]) -> Vec<Companion> {
    members.iter().map(|n| Companion { name: member(*n).name, id: member(*n).id }).collect()
}

/// `mysql/1` is to begin the second incarnation, together with `mysql/0`.
fn announced() -> Announced {
    let seats = [0, 1].map(|n| Seat { member: member(n).name, uuid: group_uuid(n) }).to_vec();
    let (together, by) = (Some(Together { order: ORDER, at: String::new(), seats }), companions(&[1]).remove(0));
    Announced { id: Uuid::from_u128(2), by, known_as: None, lineage: lineage(&[(1, 0), (2, 7)]), together }
}

/// `mysql/1` lives, and is to be promoted to the second incarnation.
fn to_be_promoted() -> Announced {
    let together = Some(Together { order: ORDER, at: String::new(), seats: Vec::new() });
    Announced { known_as: Some(group_uuid(1)), together, ..announced() }
}

fn comes_for_a_promotion(memory: &mut Memory) {
    memory.enters(&to_be_promoted());
    memory.runs(ProcessMark { pid: 9, started: 1 });
}

fn lives_and_is_told(memory: &mut Memory) {
    memory.runs(ProcessMark { pid: 9, started: 1 });
    memory.hear(to_be_promoted());
}

/// It settles at 9, sees these members, and is in a view of those.
fn settles(memory: &mut Memory, seen: &[u32], in_view: &[u32], expected: &[u32]) {
    let (view, members) = (Some(saved(7, in_view)), companions(seen));
    let expected = expected.iter().map(|n| member(*n).id).collect();
    let (copied, known_as, process, applied_before, lies) = Default::default();
    let settled = Settled { position: at(9), copied, view, known_as, process, applied_before, members, expected, lies };
    memory.settle(lineage(&[(1, 0)]), settled);
}

#[test]
fn data_is_replaced_only_beside_the_same_memory() {
    let rows = [(1, 1, false, "untouched"), (2, 1, true, "other files"), (2, 2, false, "the whole disk was copied")];
    every(rows, |(data, memory, replaced, why)| {
        assert_eq!(DataPlace { data: 1, memory: 1 }.replaced_by(DataPlace { data, memory }), replaced, "{why}");
    });
}

#[test]
fn a_join_explains_any_view_but_a_first_one_alone() {
    let process = running(0, 9).process.unwrap();
    let mut memory = after(joins);
    memory.runs(process.mark());
    let rows = [
        (saved(1, &[0]), false, "begun by hand"),
        (saved(1, &[0, 1]), true, "in company"),
        (saved(3, &[0]), true, "the others left"),
    ];
    every(rows, |(view, known, why)| assert_eq!(memory.explains(Some(&process), Some(&view), None), known, "{why}"));
}

#[test]
fn each_known_way_into_a_saved_view_is_enough() {
    let rows: [(Change, &[u32], bool, &str); 8] = [
        (|_| (), &[0, 1], false, "nothing tells"),
        (|m| m.starts(true), &[0], true, "begun from here"),
        (joins, &[0, 1], true, "joined from here"),
        (joins, &[0], false, "nobody joins alone"),
        (|m| m.explained = Some(saved(7, &[0]).id()), &[0], true, "settled in it"),
        (|m| m.explained_as = Some(group_uuid(0)), &[0], true, "settled on the same connection"),
        (|m| m.explained_as = Some(group_uuid(5)), &[0], false, "on another one"),
        (|m| m.was_in(saved(6, &[0])), &[0], true, "an older memory tells it by the view"),
    ];
    every(rows, |(before, members, known, why)| {
        assert_eq!(after(before).explains_saved(&saved(7, members)), known, "{why}")
    });
}

#[test]
fn where_a_join_began_counts_as_had() {
    let rows =
        [(at(12), at(12), "further"), (at(5), at(9), "never back"), (of_another_history(12), at(9), "not comparable")];
    every(rows, |(from, furthest, why)| {
        let mut memory = after(|m| m.stood(at(9)));
        memory.begin_join(Some(from), &lineage(&[(1, 0)]), None, None);
        assert_eq!(memory.furthest(), Some(furthest), "{why}");
    });
}

#[test]
fn a_stop_takes_the_last_position_only_forward() {
    let rows: [(Change, _, _, _); 4] = [
        (|_| (), at(12), at(12), "further"),
        (|_| (), at(5), at(9), "it never caught up, and does not forget what it had"),
        (|_| (), of_another_history(5), of_another_history(5), "another history counts anew"),
        (joins, at(12), at(9), "what a join brought is not settled"),
    ];
    every(rows, |(before, position, last, why)| {
        let mut memory = after(before);
        memory.stood(at(9));
        memory.stopped(CleanStop { position, alone: false, in_order: true });
        assert_eq!(
            (memory.last_position, memory.left_alone, memory.ended_at),
            (Some(last), None, Some(position)),
            "{why}"
        );
    });
}

#[test]
fn a_member_is_taken_in_by_its_join_or_by_what_was_announced() {
    let rows: [(Change, _, _, _, _); 11] = [
        (joins, saved(7, &[0, 1]), true, 1, "by its join"),
        (joins, saved(7, &[0]), false, 1, "by nobody"),
        (joins, promoted(&[0, 1]), false, 1, "by somebody's hand"),
        (|_| (), saved(7, &[0, 1]), false, 1, "no join was judged"),
        (|m| m.enters(&announced()), saved(1, &[0, 1]), true, 2, "they began together"),
        (|m| m.enters(&announced()), saved(2, &[0]), true, 2, "and who began is gone"),
        (|m| m.enters(&announced()), saved(2, &[0, 2]), false, 1, "a component of others"),
        (comes_for_a_promotion, saved(8, &[0, 1]), true, 2, "it came after the promotion"),
        (|m| m.enters(&to_be_promoted()), saved(6, &[0, 1]), false, 1, "it was not started: its view from before"),
        (comes_for_a_promotion, saved(8, &[0, 2]), false, 1, "others have taken it in"),
        (lives_and_is_told, saved(8, &[0, 1]), false, 1, "it was only told, and Galera merged them"),
    ];
    every(rows, |(before, view, known, incarnation, why)| {
        let mut memory = after(before);
        memory.taken_in(&view);
        assert_eq!(
            (memory.explained_as.is_some(), memory.incarnation),
            (known, Some(Uuid::from_u128(incarnation))),
            "{why}"
        );
    });
}

#[test]
fn a_member_enters_by_one_order_once() {
    assert_eq!(after(|m| m.enters(&announced())).announced[0].together.as_ref().unwrap().order, Uuid::NIL);
}

#[test]
fn settling_drops_a_last_position_that_the_component_does_not_have() {
    let rows = [
        (at(5), Some(at(5)), "9 may not be on disk yet"),
        (at(12), None, "given up"),
        (of_another_history(5), None, "replaced"),
    ];
    every(rows, |(before, last, why)| {
        let mut memory = after(|m| m.stood(before));
        settles(&mut memory, &[0], &[0], &[0]);
        assert_eq!(memory.last_position, last, "{why}");
    });
}

#[test]
fn a_member_is_sole_while_nobody_else_can_have_had_its_data() {
    let rows = [
        (false, vec![0], vec![0], vec![0], true, "a cluster of one"),
        (false, vec![0], vec![0], vec![0, 1], false, "the other one is only away"),
        (true, vec![0], vec![0], vec![0, 1], true, "scaled up, and nobody has come yet"),
        (true, vec![0], vec![0, 1], vec![0, 1], false, "somebody has come, unseen"),
        (true, vec![0, 1], vec![0], vec![0, 1], false, "or before Galera's file tells"),
    ];
    every(rows, |(before, seen, in_view, expected, sole, why)| {
        let mut memory = after(|m| m.sole = before);
        settles(&mut memory, &seen, &in_view, &expected);
        assert_eq!(memory.sole, sole, "{why}");
        memory.was_in(saved(8, &[0, 1]));
        assert!(!memory.sole, "{why}: a view with another one ends it");
    });
}

#[test]
fn settling_keeps_who_is_away_and_forgives_the_member() {
    let mut memory = after(|m| m.company = companions(&[0, 1, 2, 3]));
    ["mysql/1", "mysql/2", "mysql/2"].into_iter().for_each(|name| memory.part_with(name));
    memory.vote_out();
    memory.supersede(Some(at(5)));
    settles(&mut memory, &[0, 1], &[0, 1], &[0, 1, 2]);
    assert_eq!(memory.departed, ["mysql/2"], "1 is back");
    assert_eq!(memory.company, companions(&[0, 1, 2]), "3 is expected no more");
    assert_eq!((memory.voted_out, memory.superseded, memory.passed_at), (false, false, None));
}

#[test]
fn a_member_that_leaves_before_it_is_in_the_company_is_a_lost_stranger() {
    let rows: [(&[u32], &[u32], bool, &str); 3] = [
        (&[0, 1], &[0, 1], true, "it came and went"),
        (&[0, 1, 2], &[0, 1], false, "it is known"),
        (&[0, 1], &[0, 1, 2], false, "the view still tells of it"),
    ];
    every(rows, |(company, then, lost, why)| {
        let mut memory = after(|m| m.company = companions(company));
        [saved(7, &[0, 1, 2]), saved(8, then), saved(9, then)].into_iter().for_each(|view| memory.was_in(view));
        assert_eq!(memory.lost_stranger, lost, "{why}");
    });
    let mut memory = after(|m| m.company = companions(&[0, 1, 2]));
    settles(&mut memory, &[0, 1], &[0, 1], &[0, 1, 2, 3]);
    [saved(8, &[0, 1, 3]), saved(9, &[0, 1])].into_iter().for_each(|view| memory.was_in(view));
    assert!(memory.lost_stranger, "it is not taken for a companion that is away");
}

#[test]
fn what_outlives_the_data_and_what_a_torn_memory() {
    let (lineage, announced, company) = (lineage(&[(1, 0)]), vec![announced()], companions(&[0, 1]));
    let of_the_cluster = Remembered { lineage, announced, company, ..Remembered::default() };
    let of_its_past = Remembered {
        incarnation: Some(Uuid::from_u128(1)),
        last_position: Some(at(9)),
        started: Some(ProcessMark { pid: 9, started: 1 }),
        accounted: Some(9),
        explained: Some(saved(6, &[0]).id()),
        explained_as: Some(group_uuid(0)),
        copied: Some(Uuid::NIL),
        strange: Some(saved(7, &[0]).id()),
        lost_stranger: true,
        ..of_the_cluster.clone()
    };
    let mut all = Memory(Remembered { left_alone: Some(at(9)), sole: true, ..of_its_past.clone() });
    assert_eq!(*Memory::mended(Some(&all)), Remembered { left: true, ..of_its_past }, "no claim to be the last one");
    assert!(Memory::mended(None).past_lost);
    all.abandon();
    assert_eq!(*all, of_the_cluster, "it stays a witness");
}
