//! Single steps of a leader: for whom each waits, for how long, and what comes of it.

use super::*;
use crate::cluster::observation::Phase;
use crate::cluster::situation::{empty, group_uuid, non_primary};
use crate::galera::wsrep::{ClusterStatus, LocalState};

impl Scene {
    /// All are held, are seen so, and it has decided.
    fn decides(mut self, views: Came) -> Scene {
        self.goes_on([Came::Done, Came::Done, Came::Done, views.clone(), Came::Done, Came::Done, views]);
        self
    }

    /// Both others have written down that `mysql/0` begins, and so many messages were obeyed since.
    fn announces(mut self, obeyed: usize) -> Scene {
        let told = told(&self.leading, [1, 2]);
        self.goes_on([Came::Done, Came::Done]);
        assert_eq!(self.leading.waits_for(), [1, 2]);
        self.goes_on([told]);
        self.goes_on(vec![Came::Done; obeyed]);
        self
    }

    /// What it does after it saw these at this time, and has renewed its holds.
    fn sees(&mut self, second: u64, all: impl IntoIterator<Item = Observation>) -> String {
        self.second = second;
        if self.goes_on([Came::Seen(all.into_iter().map(seen).collect())]) == ["renew"] {
            self.goes_on([Came::Done]);
        }
        self.does()
    }

    fn at(step: Step) -> Scene {
        let mut scene = Scene::new(None);
        scene.leading.step = step;
        scene
    }
}

fn rests(n: u32) -> Observation {
    down(n, 9).held()
}

/// `mysql/0` without quorum, in a component of so many.
fn lives(size: u32) -> Observation {
    non_primary(0, 9, size).held_running()
}

fn survivor() -> Scene {
    Scene::new(None).decides(Came::Seen([lives(1), rests(1), rests(2)].map(seen).to_vec()))
}

fn promoted() -> Scene {
    let mut scene = survivor().announces(2);
    scene.sees(0, [lives(3)]);
    scene.goes_on([Came::Done]);
    scene
}

fn bootstrapped_alone() -> Scene {
    let mut scene = Scene::new(None);
    scene.leading = scene.leading.one_by_one();
    scene.decides(all_level()).announces(1)
}

fn proof_for(all: [Observation; 3]) -> Proof {
    proven(&Evidence::of(&cluster(3), &all.map(seen), Fence::HeldBy(ORDER)), None).unwrap()
}

fn begun_by_the_first() -> Begun {
    Begun::alone(proof_for([0, 1, 2].map(rests)), 0)
}

fn without_the_third() -> Option<Force> {
    Some(Force { node: "mysql/0".into(), accept_missing: vec!["mysql/2".into()], ..Force::default() })
}

#[test]
// Only its answer may have been lost, so it is let go in the end like the others.
fn who_refused_a_hold_is_not_counted_on_and_not_forgotten() {
    let mut scene = Scene::new(without_the_third());
    scene.goes_on([Came::Done, Came::Done, said_no()]);
    assert_eq!(scene.leading.held(), [0, 1]);
    assert_eq!(scene.leading.asked(), [0, 1, 2]);
    assert_eq!(scene.leading.force(), without_the_third().as_ref());
}

#[test]
fn whom_a_person_left_out_need_only_be_down() {
    let looks = running(2, 9).with(|o| o.process.as_mut().unwrap().recovering = true);
    let rows = [
        (seen(running(2, 9)), vec![0, 1, 2], "it runs"),
        (silent(2), vec![0, 1, 2], "it may run"),
        (seen(looks), vec![0, 1], "where it stands was given up"),
    ];
    every(rows, |(third, expected, why)| {
        let leading = Leading { held: vec![0, 1, 2], ..Leading::new(ORDER, without_the_third(), &[]) };
        let views = [seen(rests(0)), seen(rests(1)), third];
        assert_eq!(leading.to_rest(&views, &circumstances(&cluster(3), 0)), expected, "{why}");
    });
}

#[test]
fn a_stop_is_waited_for_while_something_comes_of_it() {
    let looks = |looked| {
        rests(0).phase(Phase::Recovering).with(|o| {
            if let SupervisorSight::Present(supervisor) = &mut o.supervisor {
                supervisor.looked = looked;
            }
        })
    };
    let cluster = cluster(3);
    let first = Rest::of(&[0], &[seen(running(0, 9))], &circumstances(&cluster, 0)).unwrap();
    let mut rest = first.told(Some("busy".into()));
    for (second, member, told_again, why) in [
        (6, running(0, 9), true, "it has not heard"),
        (7, running(0, 9), false, "it was told a moment ago"),
        (20, running(0, 9).phase(Phase::Stopping), false, "it stops"),
        (90, looks(5), false, "it is down, and its storage engine recovers"),
        (180, looks(5), false, "the time counts from its last progress"),
    ] {
        rest = rest.seen(&[0], &[seen(member)], &circumstances(&cluster, second)).expect(why).expect(why);
        assert_eq!(rest.to_tell().is_some(), told_again, "{why}");
        rest = rest.told(None);
    }
    let still_up = Failure::StillUp(Duration::from_secs(100), vec![0], Some("busy".into()));
    assert_eq!(rest.seen(&[0], &[seen(looks(5))], &circumstances(&cluster, 191)), Err(still_up));
}

#[test]
// Otherwise they would take its view for one that somebody made by hand.
fn the_others_are_told_by_what_they_will_know_the_beginning() {
    let rows = [
        (lives(1), group_uuid(0), vec![], "it lives, and keeps its name in the group"),
        (rests(0), UUIDS[0], UUIDS.to_vec(), "all get new ones"),
    ];
    every(rows, |(first, known_as, seats, why)| {
        let all = [first, rests(1), rests(2)];
        let (proof, fresh) = (proof_for(all.clone()), Fresh { at: "noon".into(), ..fresh() });
        let it = Beginning::by(&proof, &[0, 1, 2], &all.map(seen), &cluster(3), fresh, Some((ORDER, &UUIDS))).unwrap();
        let Telling::Tell(_, Message::Announce(announced)) = it.next() else { panic!("{why}") };
        assert_eq!((announced.known_as, it.seats()), (Some(known_as), seats), "{why}");
        assert_eq!(announced.lineage.newest().unwrap().at, "noon", "{why}");
    });
}

#[test]
fn a_survivor_is_promoted_once_the_others_are_with_it_or_late() {
    let rows = [
        (1, 3, "Promote 0", "all are in its component"),
        (9, 2, "look [0]", "one is on its way"),
        (11, 2, "Promote 0", "it may join afterwards"),
    ];
    every(rows, |(second, size, expected, why)| {
        let mut scene = survivor().announces(0);
        assert_eq!(scene.leading.beginning().map(Beginning::member), Some(0));
        assert_eq!(scene.goes_on([said_no(), Came::Done]), ["join 2", "look [0]"], "nobody's refusal ends it");
        assert_eq!(scene.leading.waits_for(), [0]);
        assert_eq!(scene.sees(second, [lives(size)]), expected, "{why}");
    });
}

#[test]
fn a_promotion_that_galera_keeps_dropping_is_given_up() {
    let catches_up = primary(0, 9, &[0]).state(ClusterStatus::Primary, LocalState::Joining);
    let rows = [
        (promoted(), 59, lives(3), "look [0, 1, 2]", "its supervisor asks again"),
        (promoted(), 61, lives(3), "Fell(NotPromoted(0, 61s))", "in vain"),
        (promoted(), 61, catches_up, "look [0, 1, 2]", "it is primary, and not Synced yet"),
        (bootstrapped_alone(), 61, running(0, 9), "look [0]", "a start may take longer"),
    ];
    every(rows, |(mut scene, second, first, expected, why)| {
        assert_eq!(scene.sees(second, [first]), expected, "{why}");
    });
}

#[test]
fn a_hold_is_lost_while_the_first_comes_up() {
    let rows = [
        (promoted(), lives(3), "look", vec![0, 1, 2], "one that lives needs nobody"),
        (bootstrapped_alone(), running(0, 9), "Fell(Refused", vec![], "it is looked anew"),
    ];
    every(rows, |(mut scene, first, expected, awaited, why)| {
        scene.second = 9;
        let does = scene.goes_on([Came::Seen(vec![seen(first)]), said_no()]);
        assert!(does[0] == "renew" && does[1].starts_with(expected), "{why}: {does:?}");
        assert_eq!(scene.leading.waits_for(), awaited, "{why}");
    });
}

#[test]
fn one_begins_alone_only_where_its_company_cannot_be_primary() {
    let rows = [
        (vec![1, 2], vec![rests(0), rests(1)], 1, "alone", "one of three is gone, and has no quorum"),
        (vec![1], vec![rests(0)], 1, "alone", "nor has one of two"),
        (vec![1, 2], vec![rests(0)], 19, "waits", "two of three may have one"),
        (vec![1, 2], vec![rests(0)], 21, "gives up", "and are not waited for without end"),
        (vec![1, 2], vec![rests(1), rests(2)], 21, "gives up", "nor is the one that is to begin"),
        (vec![1, 2], vec![rests(0), running(1, 9)], 21, "waits", "one is seen, and still stops"),
    ];
    every(rows, |(company, there, second, expected, why)| {
        let begun = Box::new(Begun { company, seats: UUIDS.to_vec(), ..begun_by_the_first() });
        let parting = Parting::new(begun, Parted::Stopped, Duration::ZERO, (Vec::new(), Duration::ZERO));
        let views: Vec<MemberView> = there.into_iter().map(seen).collect();
        let found = match parting.seen(&views, &circumstances(&cluster(3), second)) {
            Seen::Apart(_) => "alone",
            Seen::Waits(_) => "waits",
            Seen::Stays(_) => "gives up",
            Seen::Found(..) => "found",
        };
        assert_eq!(found, expected, "{why}");
    });
}

#[test]
fn who_joins_in_which_order() {
    let dies = |n| rests(n).with(|o| o.deaths.in_a_row = 3);
    let rows = [
        (rests(0), seen(rests(2)), 3, vec![vec![1, 2]], None, "those with data at once"),
        (rests(0), seen(empty(2).held()), 3, vec![vec![1], vec![2]], None, "a full copy comes after them"),
        (rests(0), silent(2), 2, vec![vec![1]], Some(NotJoined::Unseen), "it is gone"),
        (rests(0), seen(down(2, 9)), 2, vec![vec![1]], Some(NotJoined::LeftOut), "not held, it takes no order"),
        (rests(0), seen(dies(2)), 3, vec![vec![1]], Some(NotJoined::Dies(3)), "nobody waits for one that dies"),
        (dies(0), seen(dies(2)), 3, vec![vec![1, 2]], None, "unless the one that begins did, too"),
    ];
    every(rows, |(first, third, held, groups, unjoined, why)| {
        let leading = Leading { held: (0..held).collect(), ..Leading::new(ORDER, without_the_third(), &[]) };
        let step = leading.one_by_one().decide(&[seen(first), seen(rests(1)), third], &circumstances(&cluster(3), 0));
        let Step::Begin(_, begun) = step else { panic!("{why}: {step:?}") };
        assert_eq!(begun.unjoined, Vec::from_iter(unjoined.map(|not| (2, not))), "{why}");
        assert_eq!(begun.groups.into_iter().rev().collect::<Vec<_>>(), groups, "{why}");
    });
}

#[test]
fn the_cluster_is_back_once_all_are_in_it_that_are_not_known_to_be_missing() {
    let of = |n| primary(n, 9, &[0, 1, 2]);
    let is = |state| of(1).state(ClusterStatus::Primary, state);
    let stranger = of(1).wsrep(|w| w.cluster_state_uuid = Some(Uuid::from_u128(5)));
    let rows = [
        (1, of(1), of(2), "write [0, 1, 2]", vec![], "the missing one came by itself"),
        (59, is(LocalState::Donor), of(2), "look", vec![1], "its donor is Synced in a moment"),
        (61, is(LocalState::Donor), of(2), "Failed(NotAll(2, 3))", vec![], "or never"),
        (1, is(LocalState::Donor), rests(2), "write [0]", vec![], "a copy for the missing one may take hours"),
        (1, is(LocalState::Joining), rests(2), "look", vec![1], "a joiner is not in it yet"),
        (61, stranger, of(2), "Failed(NoHistory)", vec![], "Synced, and of another history"),
    ];
    every(rows, |(time, second, third, expected, late, why)| {
        let begun = Box::new(Begun { unjoined: vec![(2, NotJoined::Unseen)], ..begun_by_the_first() });
        let mut scene = Scene::at(Step::Verify { since: Duration::ZERO, late: Vec::new(), begun });
        assert_eq!(scene.sees(time, [of(0), second, third]), expected, "{why}");
        assert_eq!(scene.leading.waits_for(), late, "{why}");
    });
}

#[test]
// It is not begun anew for that: clients may be served by now.
fn a_write_that_is_not_seen_is_a_failure() {
    let mut scene = Scene::at(Step::Write(vec![0], Box::new(begun_by_the_first())));
    scene.goes_on([said_no()]);
    assert_eq!(scene.leading.next(), Err(&Ending::Failed(Failure::NoWrite("no".into()))));
}
