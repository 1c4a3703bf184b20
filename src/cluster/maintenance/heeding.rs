//! Maintenance as a supervisor heeds it: who let it start all the same, and how often it looks afterwards before it
//! does anything automatically.

use std::time::{Duration, Instant};

use super::{LOOKS_AFTER, Stance};
use crate::cluster::hold::LONGEST_HOLD;

/// The longest that a permit lasts; as long as a hold at most.
pub const LONGEST_PERMIT: Duration = Duration::from_secs(LONGEST_HOLD);

/// What a supervisor knows of maintenance besides the notices.
#[derive(Debug, Clone, Default)]
pub struct Heeding {
    /// Who let this member start all the same, and until when.
    permit: Option<(String, Instant)>,
    looks_left: u8,
    /// Whether it was on at the last look.
    on: Option<bool>,
}

impl Heeding {
    /// This one lets the member start once, until then.
    pub fn permit(&mut self, by: &str, until: Instant) {
        self.permit = Some((by.to_owned(), until));
    }

    /// This one holds the member until then: a permit that it gave, and that has not ended, lasts as long.
    pub fn goes_with_hold(&mut self, by: &str, until: Instant, now: Instant) {
        if let Some((_, ends)) = self.permit.as_mut().filter(|(permitted, ends)| permitted == by && now < *ends) {
            *ends = until.max(*ends);
        }
    }

    /// Who was let act in maintenance is done: what was not carried out is not to happen later.
    pub fn take_back(&mut self, by: &str) {
        self.permit.take_if(|(permitted, _)| permitted == by);
    }

    /// The start that was let happen has come to its end.
    pub fn lapse(&mut self) {
        self.permit = None;
    }

    /// Another look has found maintenance on, or not.
    pub fn look(&mut self, on: bool) {
        // The look that finds it over counts down first.
        self.looks_left = if on { LOOKS_AFTER + 1 } else { self.looks_left.saturating_sub(1) };
        // What was let start before is not let start in this one.
        if self.on.replace(on) == Some(false) && on {
            self.lapse();
        }
    }

    /// What the rules go by.
    pub fn stance(&self, now: Instant) -> Stance {
        let permit = self.permit.clone().filter(|(_, until)| now < *until).map(|(by, _)| by);
        Stance { permit, looks_left: if self.on == Some(true) { 0 } else { self.looks_left } }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::situation::second;
    use crate::rows::every;

    #[test]
    fn q21_a_permit_is_good_for_one_start() {
        type Then = fn(&mut Heeding);
        let rows: [(&[bool], Then, u32, bool, &str); 11] = [
            (&[true, true], |_| (), 9, true, "in maintenance"),
            (&[false, false], |_| (), 9, true, "without"),
            (&[true, false, true], |_| (), 9, false, "not in the next one"),
            (&[], |_| (), 10, false, "its time is over"),
            (&[], |it| it.goes_with_hold("ann", second(20), second(9)), 19, true, "who gave it holds the member"),
            (&[], |it| it.goes_with_hold("ann", second(5), second(1)), 9, true, "that makes it no shorter"),
            (&[], |it| it.goes_with_hold("ann", second(20), second(10)), 19, false, "it had ended"),
            (&[], |it| it.goes_with_hold("bob", second(20), second(9)), 19, false, "another one holds it"),
            (&[], Heeding::lapse, 9, false, "it has started"),
            (&[], |it| it.take_back("ann"), 9, false, "who gave it is done"),
            (&[], |it| it.take_back("bob"), 9, true, "another one is"),
        ];
        every(rows, |(looks, then, at, holds, why)| {
            let mut heeding = Heeding::default();
            heeding.permit("ann", second(10));
            looks.iter().for_each(|on| heeding.look(*on));
            then(&mut heeding);
            assert_eq!(heeding.stance(second(at)).permit.is_some(), holds, "{why}");
        });
    }

    #[test]
    fn after_maintenance_it_looks_three_times_first() {
        let mut heeding = Heeding::default();
        let looks = [false, true, true, false, false, false, false, false].map(|on| {
            heeding.look(on);
            heeding.stance(second(0)).looks_left
        });
        assert_eq!(looks, [0, 0, 0, 3, 2, 1, 0, 0]);
    }
}
