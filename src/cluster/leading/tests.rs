mod steps;

use super::*;
use crate::cluster::observation::{Child, File, Observation, StartMode, SupervisorSight};
use crate::cluster::situation::{cluster, down, primary, running, seen, silent};
use crate::galera::gvwstate::SavedView;
use crate::rows::every;

pub fn circumstances(cluster: &Cluster, second: u64) -> Circumstances<'_> {
    let seconds = Duration::from_secs;
    let patience = Patience { stop: seconds(100), start: seconds(100), join_stall: seconds(100) };
    Circumstances { cluster, patience, now: seconds(second), fresh: fresh(), uuids: &UUIDS }
}

pub fn fresh() -> Fresh {
    Fresh { id: Uuid::from_u128(99), at: String::new() }
}

/// A member that this order holds, down and at rest.
pub fn held_by(order: Uuid, of: Observation) -> MemberView {
    seen(of.held().with(|o| o.hold_by(order)))
}

const ORDER: Uuid = Uuid::from_u128(7);
const UUIDS: [Uuid; 3] = [Uuid::from_u128(1 << 100), Uuid::from_u128(2 << 100), Uuid::from_u128(3 << 100)];

/// Members that are down at these positions, and who is primary with whom, as an order finds them.
struct Scene {
    cluster: Cluster,
    leading: Leading,
    second: u64,
}

impl Scene {
    fn new(force: Option<Force>) -> Scene {
        Scene { cluster: cluster(3), leading: Leading::new(ORDER, force, &[0, 1, 2]), second: 0 }
    }

    /// What it does, in short, after each of these.
    fn goes_on(&mut self, all: impl IntoIterator<Item = Came>) -> Vec<String> {
        all.into_iter()
            .map(|came| {
                self.leading.came(came, &circumstances(&self.cluster, self.second));
                self.does()
            })
            .collect()
    }

    fn does(&self) -> String {
        match self.leading.next() {
            Ok(Deed::Hold(i)) => format!("hold {i}"),
            Ok(Deed::Prepare(proof)) => format!("prepare {}", proof.member()),
            Ok(Deed::Renew) => "renew".into(),
            Ok(Deed::Look(Whom::All)) => "look".into(),
            Ok(Deed::Look(Whom::These(who))) => format!("look {who:?}"),
            Ok(Deed::Tell(i, Message::Stop)) => format!("stop {i}"),
            Ok(Deed::Tell(i, Message::Part)) => format!("part {i}"),
            Ok(Deed::Tell(i, Message::Announce(_))) => format!("announce {i}"),
            Ok(Deed::Tell(i, Message::Begin(way, _))) => format!("{way:?} {i}"),
            Ok(Deed::Tell(i, Message::Join)) => format!("join {i}"),
            Ok(Deed::Write(who)) => format!("write {who:?}"),
            Err(ending) => format!("{ending:?}"),
        }
    }
}

fn all_down() -> Came {
    Came::Seen([8, 9, 8].into_iter().zip(0..).map(|(at, n)| held_by(ORDER, down(n, at))).collect())
}

/// The same, and all of them have all that there is.
fn all_level() -> Came {
    Came::Seen((0..3).map(|n| held_by(ORDER, down(n, 9))).collect())
}

/// Both others have what is about to be announced on their disks.
fn told(leading: &Leading, others: [u32; 2]) -> Came {
    let Ok(Deed::Tell(_, Message::Announce(announced))) = leading.next() else { panic!("{:?}", leading.next()) };
    Came::Seen(others.map(|n| seen(down(n, 8).with(|o| o.memory.hear(announced.clone())))).to_vec())
}

fn synced(members: &[u32]) -> Came {
    Came::Seen(members.iter().map(|n| seen(primary(*n, 9, members))).collect())
}

#[test]
fn a_recovery_by_proof_step_by_step() {
    let mut scene = Scene::new(None);
    scene.leading = scene.leading.one_by_one();
    assert_eq!(scene.does(), "hold 0");
    let refused = || Came::Refused("its disk is full".into());
    assert_eq!(scene.goes_on([Came::Done, Came::Done, Came::Done]), ["hold 1", "hold 2", "look"]);
    assert_eq!(scene.goes_on([all_down(), Came::Done, Came::Done]), ["prepare mysql/1", "renew", "look"]);
    assert_eq!(scene.goes_on([all_down()]), ["announce 0"]);
    let told = told(&scene.leading, [0, 2]);
    assert_eq!(scene.goes_on([Came::Done, Came::Done]), ["announce 2", "look [0, 2]"]);
    // That a hold has ended must not pass unnoticed now: none is renewed.
    scene.second = 9;
    assert_eq!(scene.goes_on([told, Came::Done]), ["Bootstrap 1", "renew"]);
    assert_eq!(scene.goes_on([Came::Done, all_down(), synced(&[1])]), ["look [1]", "look [1]", "join 0"]);
    assert_eq!(scene.goes_on([refused(), Came::Done]), ["join 2", "look [1, 0, 2]"]);
    // Whoever does not take the order is told again, for a while.
    let without_0 = || {
        let Came::Seen(views) = synced(&[1, 2]) else { panic!() };
        Came::Seen(views.into_iter().chain([held_by(ORDER, down(0, 8))]).collect())
    };
    assert_eq!(scene.goes_on([without_0()]), ["look [1, 0, 2]"]);
    assert_eq!(scene.leading.waits_for(), [0]);
    scene.second = 16;
    assert_eq!(scene.goes_on([without_0(), refused()]), ["join 0", "look [1, 0, 2]"]);
    scene.second = 30;
    // Nor does a member that is gone keep the others from being held.
    assert_eq!(scene.goes_on([without_0(), refused()]), ["renew", "look"]);
    assert_eq!(scene.goes_on([synced(&[1, 2])]), ["write [1, 2]"]);
    scene.goes_on([Came::Done]);
    let Err(Ending::Recovered(begun)) = scene.leading.next() else { panic!("{}", scene.does()) };
    assert_eq!(begun.inside, [1, 2]);
    assert_eq!(begun.unjoined, [(0, NotJoined::Refused("its disk is full".into()))]);
}

/// All are told what is to begin, and have it on their disks.
fn about_to_begin() -> Scene {
    let mut scene = Scene::new(None);
    scene.goes_on([Came::Done, Came::Done, Came::Done, all_level(), Came::Done, Came::Done, all_level()]);
    let told = told(&scene.leading, [1, 2]);
    assert_eq!(scene.goes_on([Came::Done, Came::Done, told]), ["announce 2", "look [1, 2]", "join 1"]);
    scene
}

/// They run, and Galera has written down this view, or none.
fn they_wait(view: File<SavedView>) -> Came {
    let waits = |n| seen(running(n, 9).saved(view.clone()).with(|o| o.hold_by(ORDER)));
    Came::Seen((0..3).map(waits).collect())
}

#[test]
fn members_with_data_begin_together() {
    let mut scene = about_to_begin();
    assert_eq!(scene.goes_on([Came::Done, Came::Done, Came::Done]), ["join 2", "Bootstrap 0", "look [0, 1, 2]"]);
    // SQL may be closed for long after they have found each other: there is a component, and it is not torn apart.
    scene.second = 30;
    let view = SavedView::offered(UUIDS[0], UUIDS.to_vec());
    let found = File::Present(SavedView { seq: 3, bootstrap: true, ..view });
    assert_eq!(scene.goes_on([they_wait(found), Came::Done]), ["renew", "look [0, 1, 2]"]);
    // The one that began may be lost by then.
    assert_eq!(scene.goes_on([synced(&[1, 2]), synced(&[1, 2])]), ["look [0, 1, 2]", "look [0, 1, 2]"]);
    assert_eq!(scene.leading.waits_for(), [0]);
    assert_eq!(scene.goes_on([synced(&[0, 1, 2]), synced(&[0, 1, 2])]), ["look", "write [0, 1, 2]"]);
}

#[test]
fn where_they_do_not_find_each_other_one_begins_alone() {
    let waits = || they_wait(File::Absent);
    let mut scene = about_to_begin();
    let mut refused = about_to_begin();
    let said = || Came::Refused("an older release".into());
    assert_eq!(refused.goes_on([Came::Done, said()]), ["join 2", "look [0, 1, 2]"]);
    scene.goes_on([Came::Done, Came::Done, Came::Done, waits()]);
    (scene.second, refused.second) = (21, 21);
    assert_eq!(scene.goes_on([waits(), Came::Done]), ["renew", "look [0, 1, 2]"]);
    assert_eq!(refused.does(), "look [0, 1, 2]");
    for mut scene in [scene, refused] {
        assert!(scene.leading.parted().is_some());
        assert_eq!(scene.leading.waits_for(), [0, 1, 2]);
        let mut parts = scene.goes_on([waits(), Came::Done, said(), Came::Done, waits()]);
        parts.retain(|deed| deed.starts_with("part"));
        parts.dedup();
        assert_eq!(parts, ["part 0", "part 1", "part 2"]);
        let alone = scene.goes_on([all_level(), all_level(), Came::Done, Came::Done]);
        assert_eq!(alone, ["look", "announce 1", "announce 2", "look [1, 2]"]);
    }
}

#[test]
// C4: it is torn apart only where nothing more comes of any of them.
fn one_with_much_to_read_is_waited_for() {
    let mut scene = about_to_begin();
    scene.goes_on([Came::Done, Came::Done, Came::Done]);
    let reads = |work| {
        let Came::Seen(mut views) = they_wait(File::Absent) else { panic!() };
        let busy = running(2, 9).with(|o| {
            o.hold_by(ORDER);
            if let SupervisorSight::Present(supervisor) = &mut o.supervisor {
                supervisor.child = Some(Child { work, ..Child::new(7, StartMode::RestoreView, work) });
            }
        });
        views[2] = seen(busy);
        Came::Seen(views)
    };
    for second in 1..60 {
        scene.second = second;
        let does = scene.goes_on([reads(second), Came::Done]);
        assert!(does.iter().all(|deed| !deed.starts_with("part")), "{second}: {does:?}");
    }
}

#[test]
// Nobody else has a component then: it is looked anew at once.
fn the_furthest_is_lost_once_they_found_each_other() {
    let mut scene = about_to_begin();
    scene.goes_on([Came::Done, Came::Done, Came::Done]);
    let view = SavedView { seq: 3, bootstrap: true, ..SavedView::offered(UUIDS[0], UUIDS.to_vec()) };
    let down = |n| seen(down(n, 9).saved(File::Present(view.clone())).with(|o| o.hold_by(ORDER)));
    assert_eq!(scene.goes_on([Came::Seen((0..3).map(down).collect())]), ["Fell(NotTogether(Stopped))"]);
}

#[test]
fn who_is_lost_before_they_found_each_other_keeps_nobody_waiting() {
    let mut scene = about_to_begin();
    scene.goes_on([Came::Done, Came::Done, Came::Done]);
    scene.second = 9;
    let lost = |view| {
        let Came::Seen(mut views) = view else { panic!() };
        views[2] = silent(2);
        Came::Seen(views)
    };
    let gone = Came::Refused("mysql/2 does not answer".into());
    assert_eq!(scene.goes_on([lost(they_wait(File::Absent)), gone]), ["renew", "look [0, 1, 2]"]);
    assert_eq!(scene.goes_on([lost(they_wait(File::Absent))]), ["part 0"]);
    scene.goes_on([Came::Done, Came::Done, Came::Refused(String::new())]);
    assert_eq!(scene.goes_on([lost(all_level()), lost(all_level())]), ["look", "announce 1"]);
    // Where its hold may have ended since, it is decided anew.
    let mut late = about_to_begin();
    late.goes_on([Came::Done, said_no()]);
    late.second = 40;
    late.goes_on([they_wait(File::Absent), Came::Done, Came::Done, Came::Done, Came::Done]);
    assert!(!late.does().starts_with("announce"), "{}", late.does());
}

fn said_no() -> Came {
    Came::Refused("no".into())
}

#[test]
fn what_runs_is_stopped_and_looked_for_until_it_rests() {
    let up = || {
        let runs = running(2, 9).with(|o| o.hold_by(ORDER));
        Came::Seen(vec![held_by(ORDER, down(0, 9)), held_by(ORDER, down(1, 9)), seen(runs)])
    };
    let mut scene = Scene::new(None);
    scene.goes_on([Came::Done, Came::Done, Came::Done, all_down(), Came::Done, Came::Done]);
    assert_eq!(scene.goes_on([up(), Came::Done, up()]), ["stop 2", "look [0, 1, 2]", "look [0, 1, 2]"]);
    assert_eq!(scene.leading.waits_for(), [2]);
    scene.second = 101;
    let mut late = Scene { cluster: cluster(3), leading: scene.leading.clone(), second: 101 };
    assert_eq!(late.goes_on([up()]), ["Failed(StillUp(100s, [2], None))"]);
    // Its answer may be lost, or the order.
    scene.second = 5;
    assert_eq!(scene.goes_on([up(), Came::Refused("timed out".into())]), ["stop 2", "look [0, 1, 2]"]);
    // What it decides by was seen after that.
    assert_eq!(scene.goes_on([all_down(), all_down()]), ["look", "announce 0"]);
}

#[test]
// What it was told counts by what is seen of it, not by the answer, which may be lost.
fn a_joiner_whose_answer_was_lost_is_waited_for() {
    let at = Duration::from_secs;
    let (cluster, patience) = (cluster(3), at(600));
    let begun = || primary(1, 9, &[1]);
    let idles = || held_by(ORDER, down(0, 9));
    let let_join = || {
        seen(down(0, 9).held().with(|o| {
            o.hold_by(ORDER);
            if let SupervisorSight::Present(supervisor) = &mut o.supervisor {
                supervisor.hold.as_mut().unwrap().started = true;
            }
        }))
    };
    let rows = [
        (1, let_join(), false, false, "it heard"),
        (30, let_join(), false, false, "it heard, and takes its time"),
        (1, idles(), false, false, "what is seen may be a second old"),
        (5, idles(), true, false, "it did not hear"),
        (21, idles(), true, true, "nor ever"),
        (1, silent(0), false, false, "nobody knows"),
        (21, silent(0), false, true, "it is gone"),
    ];
    every(rows, |(second, view, again, unjoined, why)| {
        let mut arrivals = Arrivals::ordered(ORDER, &[0], at(0)).told(at(0), Some("timed out".into()));
        let came = arrivals.look(&cluster, &[seen(begun()), view], at(second), patience).unwrap();
        assert_eq!(came.is_some(), unjoined, "{why}");
        assert!(unjoined || arrivals.to_tell().is_some() == again, "{why}");
    });
}

#[test]
fn where_it_ends_before_anything_is_begun() {
    let held = || vec![Came::Done, Came::Done, Came::Done];
    let without = |name: &str| Force { node: "mysql/1".into(), accept_missing: vec![name.into()], ..Force::default() };
    let leader = || Leader { order: Uuid::from_u128(8), owner: "another".into() };
    let refused = || Came::Refused("why".into());
    let and = |more: Vec<Came>| held().into_iter().chain(more).collect::<Vec<_>>();
    let rows = [
        (None, vec![Came::HeldBy(leader())], "ByAnother", "whoever has the first member leads"),
        (None, vec![Came::Done, refused()], "NotHeld(1", "all that answer must be held"),
        (Some(without("mysql/0")), vec![refused()], "hold 1", "but those whom a person left out"),
        (None, and(vec![synced(&[0, 1, 2])]), "NotCalledFor", "it came back meanwhile"),
        (None, and(vec![Came::Seen(vec![silent(0), silent(1), seen(down(2, 9))])]), "NotProven", "others are away now"),
        (None, and(vec![all_down(), refused()]), "Vetoed", "a hook objects"),
        (None, and(vec![all_down(), Came::HoldLost("gone".into())]), "HoldLost", "and was slow"),
        (None, and(vec![all_down(), Came::Done, refused()]), "Fell(Refused", "a hold has ended"),
        (None, and(vec![all_down(), Came::Done, Came::Done, all_down(), refused()]), "Fell(Refused", "nobody was told"),
    ];
    every(rows, |(force, came, ends, why)| {
        let mut scene = Scene::new(force);
        scene.goes_on(came);
        assert!(scene.does().starts_with(ends), "{why}: {}", scene.does());
    });
}

#[test]
// A leader that was stopped for longer than its holds last finds a cluster that serves.
fn whoever_serves_meanwhile_is_not_stopped() {
    let up = || Came::Seen(vec![held_by(ORDER, down(0, 9)), seen(running(1, 9)), held_by(ORDER, down(2, 9))]);
    let mut scene = Scene::new(None);
    scene.goes_on([Came::Done, Came::Done, Came::Done, all_down(), Came::Done, Came::Done]);
    let mut later = Scene { cluster: cluster(3), leading: scene.leading.clone(), second: 0 };
    assert!(scene.goes_on([synced(&[0, 1, 2])])[0].starts_with("NotCalledFor"), "{}", scene.does());
    assert!(later.goes_on([up(), Came::Done, synced(&[0, 1, 2])])[2].starts_with("NotCalledFor"), "{}", later.does());
}

#[test]
fn whoever_was_to_begin_and_has_ended_is_not_waited_for() {
    let mut scene = Scene::new(None);
    scene.leading = scene.leading.one_by_one();
    scene.goes_on([Came::Done, Came::Done, Came::Done, all_down(), Came::Done, Came::Done, all_down()]);
    let told = told(&scene.leading, [0, 2]);
    scene.goes_on([Came::Done, Came::Done, told, Came::Done]);
    assert_eq!(scene.goes_on([Came::Seen(vec![seen(down(1, 9))])]), ["Fell(Ended(1))"]);
}

#[test]
fn one_that_dies_at_each_start_does_not_begin_with_the_others() {
    let dies = |n| held_by(ORDER, down(n, 9).with(|o| o.deaths.in_a_row = if n == 2 { 3 } else { 0 }));
    let rest = || Came::Seen((0..3).map(dies).collect());
    let mut scene = Scene::new(None);
    scene.goes_on([Came::Done, Came::Done, Came::Done, rest(), Came::Done, Came::Done, rest()]);
    let told = told(&scene.leading, [1, 2]);
    let does = scene.goes_on([Came::Done, Came::Done, told, Came::Done]);
    assert_eq!(does, ["announce 2", "look [1, 2]", "join 1", "Bootstrap 0"]);
}
