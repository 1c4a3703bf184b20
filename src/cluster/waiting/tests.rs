//! What has happened, and at which second what is to be done.

use super::Duty::*;
use super::Event::*;
use super::attempts::Attempts;
use super::*;
use crate::cluster::situation::second;
use crate::cluster::start::Wait;
use crate::rows::every;

const FREE: Around = Around { held: false, begins: false };
const HELD: Around = Around { held: true, ..FREE };
const BEGINS: Around = Around { held: true, begins: true };
const IN_VAIN: Event = Looked { in_vain: true };
const GAVE_UP: Event = GaveUp(Hopeless::NothingToJoin);

/// A supervisor in whose second 1 all this has happened.
fn after(deaths: u32, events: Vec<Event>) -> Waiting {
    let mut waiting = Waiting::begin(deaths, second(0));
    for event in events {
        waiting.step(event, FREE, second(1));
    }
    waiting
}

#[test]
fn s3_whatever_has_happened_something_is_due() {
    let rows = [
        (vec![Waits], FREE, (1, AskOthers), "at once"),
        (vec![Waits, Time], FREE, (91, AskOthers), "no answer ever comes"),
        (vec![Failed], FREE, (31, AskOthers), "the disk took no write"),
        (vec![IN_VAIN, Waits, Time], FREE, (5, Prepare), "no position"),
        (vec![IN_VAIN, IN_VAIN, Failed], FREE, (9, Prepare), "again none"),
        (vec![IN_VAIN, Failed], HELD, (31, AskOthers), "not behind the back of who holds it"),
        (vec![IN_VAIN, Looked { in_vain: false }, Failed], FREE, (31, AskOthers), "found at last"),
        (vec![Failed], BEGINS, (5, FindPosition), "it could not begin"),
    ];
    every(rows, |(events, around, (at, duty), why)| {
        let mut waiting = after(0, events);
        assert_eq!(waiting.due(around), second(at), "{why}");
        let first = (1..99).find_map(|n| Some((n, waiting.step(Time, around, second(n))?)));
        assert_eq!(first, Some((at, duty)), "{why}");
    });
    assert_eq!(after(0, vec![IN_VAIN; 2]).unfound(), 2);
}

#[test]
fn the_others_are_asked_closely_at_first_and_then_each_second() {
    let mut waiting = after(0, vec![Waits]);
    let asked = [(); 6].map(|()| {
        let now = waiting.due(FREE);
        assert_eq!([Time, Answered].map(|event| waiting.step(event, FREE, now)), [Some(AskOthers), None]);
        now
    });
    assert_eq!(asked, [1.0, 1.25, 1.5, 1.75, 2.0, 3.0].map(second));
}

#[test]
fn starts_that_lead_nowhere_are_followed_by_a_pause() {
    let starts = Start::Restore { members: Vec::new(), renamed: false };
    let waits = Start::Wait(Wait::Unsettled(Vec::new()));
    let rows = [
        (2, vec![], &starts, false, 1, "twice is free"),
        (3, vec![], &starts, false, 10, "it died three times"),
        (3, vec![], &starts, true, 1, "an order does not wait"),
        (3, vec![], &waits, false, 1, "it waits for something else"),
        (0, vec![GAVE_UP; 4], &starts, false, 21, "four were given up"),
        (0, vec![GAVE_UP, GAVE_UP, Synced, GAVE_UP], &starts, false, 1, "not in a row"),
    ];
    every(rows, |(deaths, events, decision, ordered, at, why)| {
        let waiting = after(deaths, events);
        assert_eq!((1..99).find(|n| waiting.pauses(decision, ordered, second(*n)).is_none()), Some(at), "{why}");
    });
}

#[test]
fn b10_one_recovery_at_a_time_and_each_failure_told_once() {
    let mut attempts = Attempts::default();
    assert_eq!([0, 99].map(|n| attempts.begin(second(n))), [true, false]);
    let ends = [(Some("a"), false), (Some("a"), false), (None, false), (Some("a"), false), (Some("b"), true)];
    let then = ends.map(|(failure, vetoed)| {
        let news = attempts.end(failure, vetoed, second(0));
        (news, attempts.have_failed(), (0..99).find(|n| attempts.begin(second(*n))).unwrap())
    });
    assert_eq!(then, [(true, true, 5), (false, true, 10), (true, false, 0), (true, true, 5), (true, true, 60)]);
    attempts.are_over();
    assert!(!attempts.have_failed());
}
