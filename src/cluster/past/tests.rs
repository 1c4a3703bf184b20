use serde_json::json;

use super::*;
use crate::cluster::observation::{Child, Copying, StartMode, SupervisorSight};
use crate::cluster::situation::{down, primary, running, second};
use crate::galera::log_lines::evidence;
use crate::rows::every;

const HOUR: u64 = 3600;

/// Each event was so many hours ago.
fn past(events: &[(u64, &str, Value)]) -> Past {
    let now = Moment::parse("2026-11-21T10:00:00Z").unwrap();
    let at = |ago: &u64| now.before(Duration::from_secs(ago * HOUR)).rfc3339();
    let lines = events.iter().map(|(ago, event, details)| json!({"at": at(ago), "event": event, "details": details}));
    Past::of(&lines.map(|line| line.to_string()).collect::<Vec<_>>().join("\ntorn\n"), now)
}

#[test]
fn t12_deaths_count_for_a_day_and_a_copy_until_the_next() {
    let sst = |seconds| Sst { at: Moment(1), bytes: 2, seconds };
    let mut events = vec![(9000, SST_MEASURED, json!(sst(9))), (8000, SST_MEASURED, json!(sst(7)))];
    events.extend([25, 24, 1].map(|ago| (ago, "mariadbd.died", json!({}))));
    events.extend([25, 1].map(|ago| (ago, OOM_KILLED, json!({}))));
    let found = past(&events);
    assert_eq!((found.deaths, found.oom_kills, found.last_sst), (2, 1, Some(sst(7))));
}

#[test]
fn the_last_events_are_few_and_hold_no_statement() {
    let died = |ago| (ago, "mariadbd.died", json!({"status": ago, "errors": "SET PASSWORD"}));
    let events: Vec<_> = (1..9).rev().map(died).chain([(0, "hold.granted", json!({}))]).collect();
    let told: Vec<Value> = past(&events).events.into_iter().map(|it| it.details).collect();
    assert_eq!(told, [1, 2, 3, 4, 5, 6].map(|ago| json!({"status": ago})));
}

#[test]
fn the_longest_absence_of_a_month() {
    let view = |ago, primary, members| (ago, "view.changed", json!({"primary": primary, "members": members}));
    let (all, alone) = (|ago| view(ago, true, "a:1,b:1,"), |ago| view(ago, true, "a:1,"));
    let rows = [
        (vec![all(9), alone(8), alone(7), all(5), alone(2), all(1)], Some(3), "the longer one"),
        (vec![all(9), alone(8)], None, "it may be gone for good"),
        (vec![alone(8), all(1)], None, "it is new"),
        (vec![all(900), alone(800), all(721)], None, "long ago"),
        (vec![all(9), view(8, false, "a:1"), all(1)], None, "nothing was written"),
        (vec![all(9), alone(8), (1, "mariadbd.started", json!({})), all(1)], None, "all were stopped"),
        (vec![all(9), view(8, true, "a:1,b:1"), all(1)], None, "an arbitrator needs no transfer"),
    ];
    every(rows, |(events, hours, why)| assert_eq!(past(&events).longest_absence, hours.map(|h| h * HOUR), "{why}"));
}

#[test]
fn a_copy_is_timed_until_its_server_has_the_data() {
    let copies = |mode| {
        running(0, 1).with(|o| {
            let SupervisorSight::Present(supervisor) = &mut o.supervisor else { unreachable!() };
            let copying = Some(Copying { bytes: 1, of: None, seconds: 4 });
            supervisor.child = Some(Child { copying, ..Child::new(1, mode, 99) });
        })
    };
    let ist = running(0, 1).with(|o| o.log = evidence("WSREP_SST: [INFO] mariabackup IST completed on joiner"));
    let serves = || primary(0, 9, &[0, 1]);
    let rows = [
        (copies(StartMode::Join), running(0, 1), vec![Met::Sst(24)], "once, without the wait for a donor"),
        (copies(StartMode::Join), down(0, 1), vec![], "it broke off"),
        (copies(StartMode::Adopted), running(0, 1), vec![], "its beginning is not known"),
        (running(0, 1), running(0, 1), vec![], "an IST"),
        (copies(StartMode::Join), ist, vec![], "one that looked like a copy"),
    ];
    every(rows, |(first, then, met, why)| {
        let mut witness = Witness::default();
        let looks = [first, then, serves(), serves()].into_iter().zip([10, 20, 30, 40]);
        assert_eq!(looks.flat_map(|(o, at)| witness.sees(&o, None, second(at))).collect::<Vec<_>>(), met, "{why}");
    });
}

#[test]
fn a_kill_for_memory_is_ours_only_where_our_server_was_killed() {
    let rows = [
        (5, 35, true, 1, "it took its time to be gone"),
        (6, 5, true, 1, "the count was read a moment too early"),
        (5, 36, true, 0, "long after"),
        (99, 5, true, 0, "by hand"),
        (5, 5, false, 0, "it crashed"),
        (5, 99, true, 0, "in another container"),
    ];
    every(rows, |(counted, died, killed, times, why)| {
        let mut witness = Witness::default();
        let met = (0..60).flat_map(|at| {
            let o = down(0, 1).with(|o| (o.deaths.counted, o.deaths.killed) = (u64::from(at >= died), killed));
            witness.sees(&o, Some(7 + u64::from(at >= counted)), second(at))
        });
        assert_eq!(met.count(), times, "{why}");
    });
}
