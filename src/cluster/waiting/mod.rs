//! When does a supervisor do what while its `mariadbd` is down? [`Waiting::step`] takes what happened and the time, and
//! returns what is to be done; [`Waiting::due`] is when it next wants to be told the time. It outlasts each
//! [`super::life`], and counts those that led nowhere.
//!
//! | | |
//! |---|---|
//! | how long the pauses are | [`again`] |
//! | when it leads another recovery of the cluster | [`attempts`] |

pub mod again;
pub mod attempts;
#[cfg(test)]
mod tests;

use std::time::{Duration, Instant};

use self::again::{back_off, position_again};
use super::life::ascent::Hopeless;
use super::life::pending::Pending;
use super::life::{LOOK_CLOSELY, LOOK_EVERY};
use super::start::Start;

/// Pause after something that could not be done on this VM.
pub const AFTER_A_FAILURE: Duration = Duration::from_secs(30);
/// Members that come back together find their positions within so long of each other.
const TOGETHER: Duration = Duration::from_secs(1);

/// What happens to a member that waits.
#[derive(Debug, Clone)]
pub enum Event {
    /// Time has passed.
    Time,
    /// Its position was looked for; whether that is to be done again.
    Looked {
        /// Nothing was found, for a reason that may pass.
        in_vain: bool,
    },
    /// It begins to wait.
    Waits,
    /// The same, after a write that the disk did not take, or a program that did not start.
    Failed,
    /// The others have answered, or had their time.
    Answered,
    /// A start was given up.
    GaveUp(Hopeless),
    /// It is Synced: what failed before was another outage.
    Synced,
}

/// What the supervisor is to do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Duty {
    /// Begin with the data directory again: a full disk, or a wrong option, may have been mended meanwhile.
    Prepare,
    /// Look at the data again: what was to begin here could not be started, and so long nobody else begins.
    FindPosition,
    /// Ask the agents of the others.
    AskOthers,
}

/// What is so of the member.
#[derive(Debug, Clone, Copy, Default)]
pub struct Around {
    /// Whether an order holds it, and has not let it start.
    pub held: bool,
    /// Whether it remembers an incarnation that is to begin here.
    pub begins: bool,
}

/// Why it does not start `mariadbd` at once: each start that leads nowhere costs the others a donor.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pause {
    /// How many starts in a row led nowhere.
    pub starts: u32,
    /// Why the last one was given up; none where `mariadbd` died.
    pub given_up: Option<Hopeless>,
    since: Instant,
}

impl Pause {
    /// How long it is in all.
    pub fn length(&self) -> Duration {
        back_off(self.starts)
    }
}

/// A supervisor between the lives of its `mariadbd`.
#[derive(Debug, Clone)]
pub struct Waiting {
    since: Instant,
    asking: Pending,
    /// How often in a row the position could not be found.
    unfound: u32,
    /// How often in a row a start was given up.
    given_up: u32,
    pause: Pause,
}

impl Waiting {
    /// Of a supervisor that begins after `mariadbd` died so often in a row. The pause counts from now, and not from the
    /// death: monit restarts at once, and clocks jump.
    pub fn begin(deaths: u32, now: Instant) -> Waiting {
        let pause = Pause { starts: deaths, given_up: None, since: now };
        Waiting { since: now, asking: Pending::from(now), unfound: 0, given_up: 0, pause }
    }

    /// What is to be done after this.
    pub fn step(&mut self, event: Event, around: Around, now: Instant) -> Option<Duty> {
        match event {
            Event::Time => {
                let again = self.looks_again(around).find(|(at, _)| now >= *at).map(|(_, duty)| duty);
                let pause = if now < self.since + TOGETHER { LOOK_CLOSELY } else { LOOK_EVERY };
                return again.or_else(|| self.asking.begin(now, pause).then_some(Duty::AskOthers));
            }
            Event::Looked { in_vain } => self.unfound = if in_vain { self.unfound.saturating_add(1) } else { 0 },
            Event::Waits => (self.since, self.asking) = (now, Pending::from(now)),
            Event::Failed => (self.since, self.asking) = (now, Pending::from(now + AFTER_A_FAILURE)),
            Event::Answered => self.asking.end(),
            Event::GaveUp(why) => {
                self.given_up = self.given_up.saturating_add(1);
                self.pause = Pause { starts: self.given_up, given_up: Some(why), since: now };
            }
            Event::Synced => self.given_up = 0,
        }
        None
    }

    /// When [`Event::Time`] next has something to do, if nothing else happens.
    pub fn due(&self, around: Around) -> Instant {
        self.looks_again(around).map(|(at, _)| at).fold(self.asking.due(), Instant::min)
    }

    /// Whoever holds it counts on the position that it told.
    fn looks_again(&self, around: Around) -> impl Iterator<Item = (Instant, Duty)> {
        let prepares = (self.unfound > 0 && !around.held).then_some((self.unfound, Duty::Prepare));
        let finds = around.begins.then_some((1, Duty::FindPosition));
        prepares.into_iter().chain(finds).map(|(times, duty)| (self.since + position_again(times), duty))
    }

    /// What keeps it from carrying this out now. Nothing does where it was `ordered` to.
    pub fn pauses(&self, decision: &Start, ordered: bool, now: Instant) -> Option<&Pause> {
        Some(&self.pause).filter(|pause| !decision.stands() && !ordered && now < pause.since + pause.length())
    }

    /// How often in a row the position could not be found.
    pub fn unfound(&self) -> u32 {
        self.unfound
    }
}
