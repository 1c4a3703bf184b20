//! A state transfer out of this member: one of which nothing is sent any more holds a donor, which is desynced as long.
//! Its joiner gives it up by itself, and with it the script here; where the joiner is gone without a word, TCP takes a
//! quarter of an hour to notice.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::ascent::Patience;
use crate::cluster::observation::{ProcessMark, Standstill};

/// A state transfer out of a server.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Given {
    /// Its scripts: another transfer has others.
    pub scripts: Vec<ProcessMark>,
    /// How far the programs have come that send it. The scripts themselves, and mariabackup, are at something also
    /// while nothing is sent.
    pub sent: BTreeMap<ProcessMark, u64>,
}

/// Since when nothing more of it was sent, where there is one.
#[derive(Debug, Clone, Default)]
pub struct Giving {
    given: Given,
    since: Option<Instant>,
}

impl Giving {
    /// After another look at what is given, if anything is; whether it has begun since the last one.
    pub fn look(&mut self, given: Option<Given>, now: Instant) -> bool {
        let Some(given) = given else {
            *self = Giving::default();
            return false;
        };
        // The next transfer may begin before the end of this one was seen. Within one, a process that is new has sent
        // nothing yet that would not be seen at the next look.
        let another = given.scripts.iter().all(|script| !self.given.scripts.contains(script));
        let before = |process| self.given.sent.get(process);
        let further = given.sent.iter().any(|(process, bytes)| before(process).is_some_and(|before| before < bytes));
        self.given = given;
        self.since.replace(self.since.filter(|_| !further && !another).unwrap_or(now)).is_none()
    }

    /// What is published of it.
    pub fn standstill(&self, limit: Duration, now: Instant) -> Option<Standstill> {
        let seconds = now.saturating_duration_since(self.since?).as_secs();
        Some(Standstill { seconds, limit: limit.as_secs(), full: None })
    }

    /// Whether it is given up.
    pub fn is_over(&self, limit: Duration, now: Instant) -> bool {
        self.since.is_some_and(|since| now.saturating_duration_since(since) > limit)
    }
}

impl Patience {
    /// How long nothing may be sent: longer than the joiner waits, which tells both sides more than an end from here.
    pub fn giving(&self) -> Duration {
        self.stall + self.stall / 4
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rows::every;

    #[test]
    fn t8_a_donor_that_sends_nothing_any_more_is_known_by_what_its_programs_move() {
        let by = |script: i32, pairs: &[(i32, u64)]| {
            let mark = |pid| ProcessMark { pid, started: 1 };
            let sent = pairs.iter().map(|(pid, bytes)| (mark(*pid), *bytes)).collect();
            Some(Given { scripts: vec![mark(script)], sent })
        };
        let sent = |pairs: &[(i32, u64)]| by(1, pairs);
        let limit = Patience { restore: Duration::ZERO, stall: Duration::from_secs(20) }.giving();
        let rows = [
            (vec![(0, sent(&[(7, 10)])), (20, sent(&[(7, 10)]))], 26, true, "nothing"),
            (vec![(0, sent(&[(7, 10)])), (20, sent(&[(7, 11)]))], 45, false, "something, and not long ago"),
            (vec![(0, sent(&[(7, 10)])), (20, sent(&[(7, 11)]))], 46, true, "something, and long ago"),
            (vec![(0, sent(&[])), (20, sent(&[(8, 900)]))], 26, true, "what is new has yet to move"),
            (vec![(0, sent(&[(7, 10)])), (20, by(2, &[]))], 44, false, "another transfer"),
            (vec![(0, sent(&[(7, 10)])), (20, None)], 60, false, "it is over"),
            (vec![(0, None)], 60, false, "there is none"),
        ];
        every(rows, |(looks, at, over, why)| {
            let (begun, mut giving) = (Instant::now(), Giving::default());
            for (second, sent) in looks {
                let begins = second == 0 && sent.is_some();
                assert_eq!(giving.look(sent, begun + Duration::from_secs(second)), begins, "{why}");
            }
            assert_eq!(giving.is_over(limit, begun + Duration::from_secs(at)), over, "{why}");
            let told = giving.standstill(limit, begun + Duration::from_secs(at));
            assert_eq!(told.is_some_and(|it| it.seconds > it.limit), over, "{why}");
        });
    }
}
