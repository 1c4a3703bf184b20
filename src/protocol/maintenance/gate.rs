//! A supervisor's in-memory maintenance state: the operator's override that allows one start, and the cooldown before
//! automatic actions resume.

use std::time::{Duration, Instant};

use super::COOLDOWN_POLLS;
use crate::types::fence::MAX_FENCE_SECS;
use crate::types::maintenance::OverrideAndCooldownStatus;

/// Maximum duration of a maintenance override, equal to the maximum duration of a fence.
pub const MAX_OVERRIDE_DURATION: Duration = Duration::from_secs(MAX_FENCE_SECS);

/// Tracks one member's maintenance override and the cooldown after maintenance mode ends.
#[derive(Debug, Clone, Default)]
pub struct MaintenanceGate {
    /// The owner and expiry time of the override that lets this member start during maintenance mode.
    active_override: Option<(String, Instant)>,
    cooldown_polls_left: u8,
    /// Whether maintenance mode was on at the last poll; `None` before the first poll.
    was_on: Option<bool>,
}

impl MaintenanceGate {
    /// Allows the member to start once before `until`, despite maintenance mode.
    pub fn grant_override(&mut self, owner: &str, until: Instant) {
        self.active_override = Some((owner.to_owned(), until));
    }

    /// Extends an unexpired maintenance override to `until`, if it was granted by `owner`, who now fences the member.
    pub fn extend_override_with_fence(&mut self, owner: &str, until: Instant, now: Instant) {
        if let Some((_, expires_at)) =
            self.active_override.as_mut().filter(|(granted_by, expires_at)| granted_by == owner && now < *expires_at)
        {
            *expires_at = until.max(*expires_at);
        }
    }

    /// Revokes the override if `owner` granted it, so that an unused override cannot cause a start later.
    pub fn revoke_override(&mut self, owner: &str) {
        self.active_override.take_if(|(granted_by, _)| granted_by == owner);
    }

    /// Clears the maintenance override, once the start that it allowed has finished.
    pub fn clear_override(&mut self) {
        self.active_override = None;
    }

    /// Records whether a poll found maintenance mode on, and advances the cooldown.
    pub fn on_poll(&mut self, on: bool) {
        // Add one, because the poll that finds maintenance mode off already decrements the counter.
        self.cooldown_polls_left = if on { COOLDOWN_POLLS + 1 } else { self.cooldown_polls_left.saturating_sub(1) };
        // An override granted earlier does not carry over into a new maintenance period.
        if self.was_on.replace(on) == Some(false) && on {
            self.clear_override();
        }
    }

    pub fn status(&self, now: Instant) -> OverrideAndCooldownStatus {
        let override_owner = self.active_override.clone().filter(|(_, until)| now < *until).map(|(owner, _)| owner);
        OverrideAndCooldownStatus {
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
            (&[true, true], |_| (), 9, true, "maintenance mode is on"),
            (&[false, false], |_| (), 9, true, "maintenance mode is off"),
            (&[true, false, true], |_| (), 9, false, "not valid in the next maintenance period"),
            (&[], |_| (), 10, false, "expired"),
            (
                &[],
                |gate| gate.extend_override_with_fence("ann", instant_at_secs(20), instant_at_secs(9)),
                19,
                true,
                "extended by its owner's fence",
            ),
            (
                &[],
                |gate| gate.extend_override_with_fence("ann", instant_at_secs(5), instant_at_secs(1)),
                9,
                true,
                "a shorter fence does not shorten it",
            ),
            (
                &[],
                |gate| gate.extend_override_with_fence("ann", instant_at_secs(20), instant_at_secs(10)),
                19,
                false,
                "an expired override is not extended",
            ),
            (
                &[],
                |gate| gate.extend_override_with_fence("bob", instant_at_secs(20), instant_at_secs(9)),
                19,
                false,
                "not extended by another owner's fence",
            ),
            (&[], MaintenanceGate::clear_override, 9, false, "cleared after the start"),
            (&[], |gate| gate.revoke_override("ann"), 9, false, "revoked by its owner"),
            (&[], |gate| gate.revoke_override("bob"), 9, true, "not revoked by another owner"),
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
