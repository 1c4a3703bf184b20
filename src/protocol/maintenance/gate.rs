//! Maintenance as a supervisor heeds it: who let it start all the same, and how often it looks afterwards before it
//! does anything automatically.

use std::time::{Duration, Instant};

use super::COOLDOWN_POLLS;
use crate::types::fence::MAX_FENCE_SECS;
use crate::types::maintenance::MaintenanceGateStatus;

/// The longest that a permit lasts; as long as a hold at most.
pub const MAX_OVERRIDE_DURATION: Duration = Duration::from_secs(MAX_FENCE_SECS);

/// What a supervisor knows of maintenance besides the notices.
#[derive(Debug, Clone, Default)]
pub struct MaintenanceGate {
    /// Who let this member start all the same, and until when.
    active_override: Option<(String, Instant)>,
    cooldown_polls_left: u8,
    /// Whether it was on at the last look.
    was_on: Option<bool>,
}

impl MaintenanceGate {
    /// This one lets the member start once, until then.
    pub fn grant_override(&mut self, owner: &str, until: Instant) {
        self.active_override = Some((owner.to_owned(), until));
    }

    /// This one holds the member until then: a permit that it gave, and that has not ended, lasts as long.
    pub fn extend_override_with_fence(&mut self, owner: &str, until: Instant, now: Instant) {
        if let Some((_, expires_at)) =
            self.active_override.as_mut().filter(|(granted_by, expires_at)| granted_by == owner && now < *expires_at)
        {
            *expires_at = until.max(*expires_at);
        }
    }

    /// Who was let act in maintenance is done: what was not carried out is not to happen later.
    pub fn revoke_override(&mut self, owner: &str) {
        self.active_override.take_if(|(granted_by, _)| granted_by == owner);
    }

    /// The start that was let happen has come to its end.
    pub fn clear_override(&mut self) {
        self.active_override = None;
    }

    /// Another look has found maintenance on, or not.
    pub fn on_poll(&mut self, on: bool) {
        // The look that finds it over counts down first.
        self.cooldown_polls_left = if on { COOLDOWN_POLLS + 1 } else { self.cooldown_polls_left.saturating_sub(1) };
        // What was let start before is not let start in this one.
        if self.was_on.replace(on) == Some(false) && on {
            self.clear_override();
        }
    }

    /// What the rules go by.
    pub fn status(&self, now: Instant) -> MaintenanceGateStatus {
        let override_owner = self.active_override.clone().filter(|(_, until)| now < *until).map(|(owner, _)| owner);
        MaintenanceGateStatus {
            override_owner,
            cooldown_polls_left: if self.was_on == Some(true) { 0 } else { self.cooldown_polls_left },
        }
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;
    use crate::fixtures::instant_at_secs;

    // Covers: Q21
    #[test]
    fn override_is_valid_for_one_start() {
        type GateMutation = fn(&mut MaintenanceGate);
        let rows: [(&[bool], GateMutation, u32, bool, &str); 11] = [
            (&[true, true], |_| (), 9, true, "in maintenance"),
            (&[false, false], |_| (), 9, true, "without"),
            (&[true, false, true], |_| (), 9, false, "not in the next one"),
            (&[], |_| (), 10, false, "its time is over"),
            (
                &[],
                |gate| gate.extend_override_with_fence("ann", instant_at_secs(20), instant_at_secs(9)),
                19,
                true,
                "who gave it holds the member",
            ),
            (
                &[],
                |gate| gate.extend_override_with_fence("ann", instant_at_secs(5), instant_at_secs(1)),
                9,
                true,
                "that makes it no shorter",
            ),
            (
                &[],
                |gate| gate.extend_override_with_fence("ann", instant_at_secs(20), instant_at_secs(10)),
                19,
                false,
                "it had ended",
            ),
            (
                &[],
                |gate| gate.extend_override_with_fence("bob", instant_at_secs(20), instant_at_secs(9)),
                19,
                false,
                "another one holds it",
            ),
            (&[], MaintenanceGate::clear_override, 9, false, "it has started"),
            (&[], |gate| gate.revoke_override("ann"), 9, false, "who gave it is done"),
            (&[], |gate| gate.revoke_override("bob"), 9, true, "another one is"),
        ];
        check_all_rows(rows, |(polls, mutate, at, is_active, case)| {
            let mut gate = MaintenanceGate::default();
            gate.grant_override("ann", instant_at_secs(10));
            polls.iter().for_each(|on| gate.on_poll(*on));
            mutate(&mut gate);
            assert_eq!(gate.status(instant_at_secs(at)).override_owner.is_some(), is_active, "{case}");
        });
    }

    #[test]
    fn automatic_actions_wait_three_polls_after_maintenance() {
        let mut gate = MaintenanceGate::default();
        let polls = [false, true, true, false, false, false, false, false].map(|on| {
            gate.on_poll(on);
            gate.status(instant_at_secs(0)).cooldown_polls_left
        });
        assert_eq!(polls, [0, 0, 0, 3, 2, 1, 0, 0]);
    }
}
