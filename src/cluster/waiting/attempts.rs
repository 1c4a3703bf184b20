//! When does a member lead another recovery of the cluster? One at a time, and more rarely while they fail alike.

use std::time::Instant;

use super::again::recovery_again;

/// The recoveries that a member has led in this outage.
#[derive(Debug, Clone, Default)]
pub struct Attempts {
    under_way: bool,
    failed: Option<Failed>,
}

#[derive(Debug, Clone)]
struct Failed {
    why: String,
    /// How often it has ended like this since.
    alike: u32,
    again: Instant,
}

impl Attempts {
    /// Whether one begins now.
    pub fn begin(&mut self, now: Instant) -> bool {
        let begins = !self.under_way && self.failed.as_ref().is_none_or(|failed| now >= failed.again);
        self.under_way |= begins;
        begins
    }

    /// It has ended, with this `failure` if not well. Whether that is news: the same again is not told again.
    pub fn end(&mut self, failure: Option<&str>, vetoed: bool, now: Instant) -> bool {
        let same = self.failed.take().filter(|before| Some(before.why.as_str()) == failure);
        let alike = same.map_or(0, |before| before.alike.saturating_add(1));
        let failed = failure.map(|why| Failed { why: why.into(), alike, again: now + recovery_again(alike, vetoed) });
        *self = Attempts { under_way: false, failed };
        alike == 0
    }

    /// Whether the last one failed.
    pub fn have_failed(&self) -> bool {
        self.failed.is_some()
    }

    /// The member is Synced: what failed before was another outage.
    pub fn are_over(&mut self) {
        self.failed = None;
    }
}
