//! What happens at which second of a life, and what is to be done then.

use super::Duty::*;
use super::Event::{Answered, Began, Probed, PromotionAsked, Time, ToBePromoted};
use super::ascent::{Climb, Elsewhere, Glimpse, Hopeless};
use super::descent::Overdue;
use super::settling::Ended;
use super::*;
use crate::cluster::doing::ToDo;
use crate::cluster::machine::ending::StopReason;
use crate::cluster::memory::Joining;
use crate::cluster::observation::StartMode::{Adopted, Bootstrap, Join, RestoreView};
use crate::cluster::observation::{Child, Copying, File, Observation, Standstill, SupervisorSight};
use crate::cluster::situation::{
    ORDER, at, down, lineage, non_primary, primary, remembering, running, second, seen, silent, view,
};
use crate::galera::log_lines::TransferKind;
use crate::rows::every;

const PATIENCE: Patience = Patience { restore: Duration::from_secs(60), stall: Duration::from_secs(600) };

/// The second from which something is so.
fn first_second(is_so: impl Fn(Instant) -> bool) -> Option<u32> {
    (0..700).find(|n| is_so(second(*n)))
}

fn around(memory: &Memory, held: bool) -> Around<'_> {
    Around { memory, order: held.then_some(ORDER), patience: PATIENCE }
}

/// A life in whose first moment all this has happened.
fn after(mode: StartMode, events: &[Event]) -> Life {
    let mut life = Life::begin(mode, second(0));
    for event in events {
        life.step(event.clone(), &around(&Memory::default(), true), second(0));
    }
    life
}

fn shows(status: ClusterStatus, state: LocalState) -> Event {
    Probed(true, primary(0, 9, &[0, 1]).state(status, state).wsrep.map(Box::new))
}

fn synced_in(view: u64, seqno: u64) -> Event {
    Probed(true, primary(0, seqno, &[0, 1]).wsrep(|w| w.cluster_conf_id = Some(view)).wsrep.map(Box::new))
}

fn synced() -> Event {
    synced_in(3, 9)
}

fn receives() -> Event {
    shows(ClusterStatus::Primary, LocalState::Joining)
}

fn cut_off() -> Event {
    shows(ClusterStatus::NonPrimary, LocalState::Initialized)
}

fn in_no_group() -> Event {
    shows(ClusterStatus::Disconnected, LocalState::Initialized)
}

fn voted_out() -> Event {
    shows(ClusterStatus::Disconnected, LocalState::Inconsistent)
}

fn settled(view: u64, whole: bool) -> Event {
    Event::Settling(Ended::Settled { conf_id: Some(view), whole })
}

fn joining() -> Memory {
    let mut memory = Memory::default();
    memory.joining = Some(Joining { incarnation: Some(Uuid::from_u128(1)), ..Joining::default() });
    memory
}

fn beginning() -> Memory {
    let mut memory = Memory::default();
    memory.beginning = lineage(&[(1, 0)]).newest().cloned();
    memory
}

/// Without what is done at any look.
fn notable(mut duties: Vec<Duty>) -> Vec<Duty> {
    duties.retain(|duty| !matches!(duty, Probe | AskOthers | Examine | KeepView | KeepPosition(_) | ForgetFailures));
    duties.retain(|duty| !matches!(duty, Tell(Told::SqlOpen | Told::ViewChanged)));
    duties
}

#[test]
fn it_looks_closely_while_something_is_about_to_happen_and_never_twice_at_once() {
    let (mut life, memory) = (after(Join, &[]), Memory::default());
    for (now, event, duties, due, why) in [
        (0.0, Time, vec![Probe, AskOthers], 1.0, "at once"),
        (0.1, Probed(false, None), vec![], 0.25, "closely after a start"),
        (0.25, Time, vec![Probe], 1.0, "again"),
        (1.0, Time, vec![Examine], 2.0, "what hangs is not doubled, and holds nothing up"),
        (1.5, Answered, vec![], 1.0, "the pause counts from the question"),
        (10.0, Probed(false, None), vec![], 0.5, "overdue"),
        (10.0, Time, vec![Probe, AskOthers, Examine], 11.0, "all of it"),
        (10.1, Probed(true, None), vec![Tell(Told::SqlOpen)], 11.0, "the start is long ago"),
        (10.5, cut_off(), vec![Tell(Told::ViewChanged), KeepView], 11.0, "a view"),
        (11.0, Time, vec![Probe, Examine], 12.0, "the others have not answered"),
        (11.1, cut_off(), vec![], 11.25, "closely after a change of view"),
        (11.5, synced(), vec![Tell(Told::ViewChanged), KeepView, ForgetFailures, Settle], 11.25, "the view first"),
        (12.0, Time, vec![Probe, Examine], 13.0, "it serves"),
        (12.1, synced(), vec![ForgetFailures], 13.0, "nothing more is about to happen"),
    ] {
        assert_eq!(
            (life.step(event, &around(&memory, false), second(now)), life.due()),
            (duties, second(due)),
            "{why}"
        );
    }
    assert_eq!(life.view_seconds(second(20)), Some(8));
}

#[test]
fn a_transfer_is_examined_closely_until_it_says_whether_it_writes_over_the_data() {
    every(
        [(None, None, 2.0), (Some(0), None, 1.25), (Some(0), Some(TransferKind::Full), 2.0)],
        |(arrived, kind, due)| {
            let mut life = after(Join, &[]);
            life.ascent.look(Glimpse { arrived, kind, ..Glimpse::default() }, second(0));
            life.step(Time, &around(&joining(), false), second(1));
            assert_eq!(life.due(), second(due), "{arrived:?} {kind:?}");
        },
    );
}

#[test]
fn the_others_are_asked_only_by_who_depends_on_them() {
    let rows = [
        (after(Bootstrap, &[]), false, "it begins alone"),
        (after(Bootstrap, &[cut_off()]), true, "it has lost its quorum"),
        (after(Join, &[receives()]), true, "its state still comes in"),
        (after(Join, &[synced()]), false, "it serves"),
    ];
    every(rows, |(mut life, asks, why)| {
        assert_eq!(life.step(Time, &around(&joining(), false), second(1)).contains(&AskOthers), asks, "{why}");
    });
}

#[test]
// A disk that is full takes it later.
fn the_end_of_a_join_or_a_beginning_is_kept_at_each_look_until_it_is() {
    let keeps =
        |memory| after(Join, &[synced()]).step(synced(), &around(&memory, false), second(1)).contains(&KeepView);
    assert_eq!([joining(), beginning(), Memory::default()].map(keeps), [true, true, false]);
}

#[test]
fn a_promotion_is_asked_for_until_it_is_so_or_the_order_is_over() {
    let (mut life, memory) = (after(Join, &[cut_off()]), beginning());
    let refused = || PromotionAsked(Err("1210".into()));
    for (now, held, event, duties, why) in [
        (0, true, Time, vec![Tell(Told::PromotionGivenUp(None)), EndPromotion], "an earlier supervisor left one open"),
        (0, true, ToBePromoted(ORDER), vec![], "ordered"),
        (0, true, Time, vec![Promote], "at once"),
        (0, true, refused(), vec![Tell(Told::PromotionRefused("1210".into()))], "told"),
        (1, true, Time, vec![], "a pause"),
        (2, true, Time, vec![Promote], "again"),
        (2, true, refused(), vec![], "the same is told once"),
        (3, false, Time, vec![Tell(Told::PromotionGivenUp(Some("1210".into()))), EndPromotion], "the order is over"),
        (4, true, ToBePromoted(ORDER), vec![], "ordered anew"),
        (4, false, Time, vec![EndPromotion], "never refused: it may have come about"),
        (5, true, ToBePromoted(ORDER), vec![], "and anew"),
        (5, true, Time, vec![Promote], "at once"),
        (5, true, PromotionAsked(Ok(())), vec![], "OK is no promise"),
        (7, true, Time, vec![Promote], "so again"),
        (7, true, Began, vec![Tell(Told::Promoted)], "it is so"),
    ] {
        assert_eq!(notable(life.step(event, &around(&memory, held), second(now))), duties, "{now}: {why}");
    }
}

#[test]
fn what_follows_synced_comes_one_after_the_other_and_what_fails_is_tried_again() {
    let (mut life, memory) = (after(Join, &[]), Memory::default());
    let (ended, no) = (Event::Settling, || "no".to_owned());
    let (failed, serves) = (|| Some(ToDo::Failed(no())), || Tell(Told::Synced(vec![])));
    for (now, event, duties, to_do, why) in [
        (0, receives(), vec![], Some(ToDo::Everything), "not before it is Synced"),
        (1, synced(), vec![Settle], Some(ToDo::Everything), "the past first"),
        (2, synced(), vec![], Some(ToDo::Everything), "one at a time"),
        (2, ended(Ended::NotSettled(no())), vec![Tell(Told::NotSettled(no()))], failed(), "told"),
        (4, synced(), vec![], failed(), "a pause"),
        (5, synced(), vec![Settle], failed(), "again"),
        (5, settled(3, true), vec![Seed], Some(ToDo::DatabasesAndUsers), "then users"),
        (6, ended(Ended::Seeded(Err(no()))), vec![], failed(), "the same is told once"),
        (9, synced(), vec![Settle], failed(), "again, in the same view"),
        (9, settled(3, true), vec![Seed], Some(ToDo::DatabasesAndUsers), "users again"),
        (10, synced_in(4, 9), vec![Settle], Some(ToDo::DatabasesAndUsers), "a new view does not wait for them"),
        (10, settled(4, false), vec![], Some(ToDo::DatabasesAndUsers), "nor makes them twice"),
        (11, ended(Ended::Seeded(Ok(vec![]))), vec![serves(), Upgrade], Some(ToDo::SystemTables), "then tables"),
        (12, ended(Ended::Upgraded(Err(no()))), vec![Tell(Told::NotUpgraded(no()))], failed(), "told"),
        (19, synced_in(4, 9), vec![], failed(), "still good"),
        (20, synced_in(4, 9), vec![Settle], failed(), "soon: not all were seen"),
        (20, settled(4, true), vec![], failed(), "too early for another upgrade"),
        (79, synced_in(4, 9), vec![], failed(), "good for a minute"),
        (80, synced_in(4, 9), vec![Settle], failed(), "and no longer"),
        (80, settled(4, true), vec![Upgrade], Some(ToDo::SystemTables), "tables again"),
        (81, ended(Ended::Upgraded(Ok(()))), vec![], None, "done"),
        (82, synced_in(5, 9), vec![Settle], None, "each view"),
        (82, ended(Ended::Outdated), vec![], None, "that one is over"),
        (82, synced_in(6, 9), vec![Settle], None, "the next one at once"),
        (83, settled(6, true), vec![serves()], None, "users and tables once in a life"),
    ] {
        let done = notable(life.step(event, &around(&memory, false), second(now)));
        assert_eq!((done, life.settling.to_do()), (duties, to_do), "{now}: {why}");
    }
}

#[test]
fn who_loses_its_quorum_while_users_are_made_goes_on_once_it_is_synced_again() {
    let mut life = after(Join, &[synced(), settled(3, true), cut_off()]);
    for (event, duties, stood) in [
        (Event::Settling(Ended::Seeded(Ok(vec![]))), vec![Tell(Told::Seeded(vec![]))], Some(at(9))),
        (synced_in(3, 12), vec![Settle], Some(at(9))),
        (settled(3, true), vec![Tell(Told::Synced(vec![])), Upgrade], None),
    ] {
        let done = notable(life.step(event, &around(&Memory::default(), false), second(1)));
        assert_eq!((done, life.settling.stood_without_quorum), (duties, stood));
    }
}

#[test]
fn a_position_is_kept_once_it_is_on_disk_and_only_in_a_settled_view() {
    let (mut life, mut memory) = (after(Join, &[synced(), settled(3, true)]), Memory::default());
    // One commit a second.
    for (now, view, kept, why) in [
        (1u32, 3, None, "just committed"),
        (4, 3, None, "it may not be on disk"),
        (5, 3, Some(1), "what was then, not what is now"),
        (14, 3, None, "less often from then on"),
        (15, 3, Some(5), "again"),
        (25, 4, None, "somebody may have begun this view by hand"),
    ] {
        for duty in life.step(synced_in(view, now.into()), &around(&memory, false), second(now)) {
            if let KeepPosition(position) = duty {
                assert!(kept.is_some(), "{why}");
                memory.stood(position);
            }
        }
        assert!(kept.is_none_or(|seqno| memory.last_position == Some(at(seqno))), "{why}");
    }
}

#[test]
fn it_says_what_it_is_at() {
    let rows = [
        (Join, Time, false, Running::Starts(Join)),
        (Join, Time, true, Running::Climbs(Some(Climb::Queues))),
        (Bootstrap, Time, true, Running::Starts(Bootstrap)),
        (Join, Probed(true, None), false, Running::Silent),
        (Join, synced(), false, Running::Synced(2)),
        (Join, receives(), false, Running::Primary("Joining".into())),
        (Join, voted_out(), false, Running::VotedOut),
        (Join, in_no_group(), false, Running::InNoGroup(15)),
        (Join, shows(ClusterStatus::NonPrimary, LocalState::Joining), false, Running::Climbs(None)),
        (Join, cut_off(), false, Running::WithoutQuorum("Initialized".into(), None)),
    ];
    every(rows, |(mode, event, queues, expected)| {
        let mut life = after(mode, &[event]);
        life.ascent.look(Glimpse { queues, ..Glimpse::default() }, second(0));
        assert_eq!(life.doing(None, second(1)), expected);
    });
}

#[test]
fn k2_from_which_second_a_life_leads_nowhere() {
    let (restart, gone) = ("[ERROR] node restart required", "[ERROR] backend must be restarted");
    let waits = |mode| {
        let mut life = after(mode, &[]);
        life.ascent.look(Glimpse { primary: Some(false), ..Glimpse::default() }, second(0));
        life
    };
    let rows = [
        (after(Join, &[synced()]), restart, false, None, "it serves, whatever is in its log"),
        (after(Join, &[cut_off()]), "", false, None, "its quorum may come back"),
        (after(Join, &[voted_out()]), "", false, None, "it stays for whoever looks into it"),
        (after(Join, &[in_no_group()]), "", false, Some(16), "it does not come back"),
        (after(Join, &[in_no_group()]), gone, false, Some(0), "Galera says so"),
        (after(Join, &[in_no_group(), synced()]), "", false, None, "it did come back"),
        (after(Join, &[]), restart, false, Some(0), "its transfer failed"),
        (after(Join, &[]), "", false, Some(601), "nothing comes of it"),
        (after(Adopted, &[]), restart, false, None, "that may be of an earlier life"),
        (Life { withdrawn: true, ..after(Adopted, &[]) }, "", false, Some(0), "it was about to end"),
        (waits(RestoreView), "", false, Some(61), "the others of its view do not come"),
        (waits(RestoreView), "", true, Some(601), "whoever leads sees to that"),
        (waits(Join), "", true, Some(61), "but not for a joiner"),
    ];
    every(rows, |(life, log, held, from, why)| {
        let memory = Memory::default();
        assert_eq!(
            first_second(|now| life.leads_nowhere(|| log.into(), &around(&memory, held), now).is_some()),
            from,
            "{why}"
        );
    });
}

#[test]
fn r3_a_joiner_gives_up_soon_where_the_component_that_was_judged_is_gone() {
    let alone = |n| primary(n, 9, &[n]);
    let rows = [
        ([seen(alone(1)), silent(2)], 601, "it stands"),
        ([seen(alone(1)), seen(alone(2))], 601, "it may be one of both"),
        ([seen(alone(1).remembers(remembering(&[(1, 0), (2, 5)]))), silent(2)], 6, "another one was not judged"),
        ([seen(down(1, 9)), silent(2)], 6, "an agent may be away"),
        ([seen(non_primary(1, 9, 1)), silent(2)], 2, "it has lost its quorum"),
        ([seen(down(1, 9)), seen(down(2, 9))], 2, "all are down"),
    ];
    every(rows, |(others, from, why)| {
        let mut life = after(Join, &[]);
        life.hears(&others, &joining(), second(0));
        assert_eq!(first_second(|now| life.ascent.doubt(Join, PATIENCE, now).is_some()), Some(from), "{why}");
    });
}

#[test]
fn a_joiner_hears_what_keeps_its_donor_busy() {
    let donor = || primary(1, 9, &[1]);
    let alters = |o: &mut Observation| {
        let File::Present(grastate) = &mut o.disk.grastate else { return };
        grastate.uuid = Uuid::NIL;
    };
    let gives = |seconds| {
        donor().with(|o| {
            let SupervisorSight::Present(it) = &mut o.supervisor else { return };
            let (giving, gives) = (Some(Standstill { seconds, limit: 600, full: None }), Some(99));
            it.child =
                Some(Child { pid: 9, mode: Join, seconds, work: 0, standstill: None, giving, gives, copying: None });
        })
    };
    let rows = [
        (donor(), (false, false, None), "nothing"),
        (donor().with(alters), (true, false, None), "a DDL"),
        (down(1, 9).with(alters), (false, false, None), "it died in one"),
        (gives(599), (false, true, Some(99)), "a copy"),
        (gives(600), (false, false, Some(99)), "one that stands still is not waited for"),
    ];
    every(rows, |(other, expected, why)| {
        let mut life = after(Join, &[]);
        life.hears(&[seen(other)], &joining(), second(0));
        assert_eq!((life.ascent.others_alter, life.ascent.others_give, life.ascent.copy_has), expected, "{why}");
    });
}

#[test]
fn a_saved_view_is_given_up_at_the_third_look_in_a_row_that_is_in_vain() {
    let own = running(0, 9).saved(view(0, 7, &[0, 1]));
    let gave_up = [seen(down(1, 9).with(|o| o.memory.last_view = view(1, 7, &[0, 1]).present().cloned())), silent(2)];
    let (unseen, serves) = ([silent(1), silent(2)], [seen(primary(1, 9, &[1])), silent(2)]);
    let came = "New COMPONENT: primary = yes";
    let stateless = "New COMPONENT: primary = yes\n[ERROR] Failed to establish quorum";
    let rows = [
        (RestoreView, [&gave_up; 4], "", false, Some(3), "the other one will not come"),
        (RestoreView, [&gave_up, &gave_up, &unseen, &gave_up], "", false, None, "not in a row"),
        (RestoreView, [&gave_up; 4], "", true, None, "whoever holds it decides"),
        (RestoreView, [&gave_up; 4], came, false, None, "it is primary by now"),
        (Join, [&gave_up; 4], "", false, None, "it waits for no view"),
        (Join, [&unseen; 4], stateless, false, Some(1), "primary, and nobody has the state"),
        (Join, [&serves; 4], stateless, false, None, "a client may have written that"),
    ];
    every(rows, |(mode, looks, log, held, expected, why)| {
        let mut life = after(mode, &[]);
        let found = looks.into_iter().position(|others| life.waits_in_vain(&own, others, log, held).is_some());
        assert_eq!(found.map(|before| before + 1), expected, "{why}");
    });
}

#[test]
fn only_what_may_have_served_gets_all_its_time_to_end() {
    let (leaves, given_up) = (StopReason::Leave(String::new()), StopReason::GivenUp(Hopeless::NothingToJoin));
    let rows = [
        (after(Join, &[receives()]), &leaves, 10, (100, false), "counted from when it was asked to"),
        (after(Join, &[synced()]), &leaves, 99, (104, false), "a moment at least"),
        (after(Join, &[synced(), cut_off()]), &given_up, 10, (100, false), "it has served"),
        (after(Adopted, &[cut_off()]), &given_up, 10, (100, false), "it may have"),
        (after(Join, &[receives()]), &given_up, 10, (15, false), "it never had its state"),
        (after(Join, &[synced(), in_no_group()]), &given_up, 10, (15, false), "it often hears nothing then"),
        (after(Join, &[]), &given_up, 10, (15, true), "SIGTERM is ignored before SQL is open"),
    ];
    every(rows, |(life, reason, now, (deadline, killed), why)| {
        let descent = life.descends(reason, Duration::from_secs(100), second(0), second(now));
        assert_eq!((descent.deadline, descent.killed), (second(deadline), killed), "{why}");
    });
}

#[test]
fn t8_what_does_not_end_is_killed_once() {
    let rows = [
        (200, (100, Overdue::Late), "it writes to the last"),
        (10, (70, Overdue::StandsStill(Duration::from_secs(60))), "it waits for a joiner that is gone"),
        (0, (100, Overdue::Late), "what cannot be read says nothing"),
    ];
    every(rows, |(writes_until, expected, why)| {
        let mut descent =
            after(Join, &[synced()]).descends(&StopReason::Part, Duration::from_secs(100), second(0), second(0));
        let kills = (0..200u32).filter_map(|now| Some((now, descent.step(now.min(writes_until).into(), second(now))?)));
        assert_eq!(kills.collect::<Vec<_>>(), [expected], "{why}");
    });
}

#[test]
fn t5_what_a_log_said_of_a_start_stands_when_it_is_rotated() {
    let mut waits = Ascent::begin(second(0));
    waits.look(Glimpse { primary: Some(false), ..Glimpse::default() }, second(10));
    waits.look(Glimpse::default(), second(30));
    assert_eq!(first_second(|now| waits.doubt(RestoreView, PATIENCE, now).is_some()), Some(71));

    let mut copies = Ascent::begin(second(0));
    let arrives = |bytes, donor, kind| Glimpse { arrived: Some(bytes), donor, kind, ..Glimpse::default() };
    copies.look(arrives(0, false, None), second(1));
    assert_eq!(copies.climb(second(1)), Some(Climb::Asks));
    copies.look(arrives(5, true, Some(TransferKind::Full)), second(10));
    copies.look(arrives(8, true, None), second(30));
    assert_eq!(copies.copying(second(40)), Some(Copying { bytes: 8, of: None, seconds: 30 }));
    assert_eq!(copies.standstill(PATIENCE, second(40)), Some(Standstill { seconds: 10, limit: 600, full: Some(true) }));
    assert_eq!(first_second(|now| copies.doubt(Join, PATIENCE, now).is_some()), Some(631));
    copies.hear(Elsewhere::Fallen, second(40));
    assert_eq!(first_second(|now| copies.doubt(Join, PATIENCE, now).is_some()), Some(46), "a copy gets longer");
}

#[test]
fn who_catches_up_comes_further_only_while_something_is_applied() {
    let mut ascent = Ascent::begin(second(0));
    for (applied, steps) in [(5, 1), (5, 1), (9, 2)] {
        ascent.catches_up(applied);
        assert_eq!(ascent.steps, steps);
    }
}

#[test]
fn who_has_found_nobody() {
    let primary = "[Note] WSREP: New COMPONENT: primary = yes, bootstrap = no, my_idx = 0, memb_num = 3";
    let rows = [
        (false, false, "", true, "nothing tells of a view"),
        (true, false, "", false, "Galera has saved one"),
        (false, true, "", false, "SQL was open"),
        (false, false, primary, false, "its log tells of one"),
    ];
    every(rows, |(saved, open, log, nobody, why)| {
        assert_eq!(after(RestoreView, &[Probed(open, None)]).has_found_nobody(saved, || log.into()), nobody, "{why}");
    });
}
