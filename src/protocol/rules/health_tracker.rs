//! Decides a member's health from a series of observations. [`evaluate_health`] judges one observation; the tracker adds
//! what depends on earlier ones and on the peers.

use std::time::Duration;

use super::health::{HealthPolicy, MemberHealth, evaluate_health};
use super::stall_damping::WriteStallDamper;
use crate::types::observation::Observation;

/// The health of the local member over time. All times are offsets from the same starting instant.
#[derive(Debug)]
pub struct HealthTracker {
    policy: HealthPolicy,
    damper: WriteStallDamper,
    previous: Option<MemberHealth>,
}

impl HealthTracker {
    pub fn new(policy: HealthPolicy) -> HealthTracker {
        HealthTracker { policy, damper: WriteStallDamper::default(), previous: None }
    }

    /// Returns the member's health, and sets `stall_damping_active` in the observation for its peers to see.
    /// `peer_served_at` is the start time of the last peer poll, or `None` if that poll found no serving peer.
    pub fn on_observation(
        &mut self,
        observation: &mut Observation,
        now: Duration,
        peer_served_at: Option<Duration>,
    ) -> MemberHealth {
        let stalled = evaluate_health(observation, self.policy).state.is_write_impaired();
        observation.stall_damping_active = self.damper.should_divert_clients(now, stalled, peer_served_at);
        // For an out-of-rotation member, stall damping must not decide whether clients come back.
        let peer_serves = if stalled && !observation.out_of_rotation {
            observation.stall_damping_active
        } else {
            peer_served_at.is_some()
        };
        let health = evaluate_health(observation, self.policy)
            .with_donor_grace(self.previous.as_ref(), self.policy)
            .with_last_member_fallback(peer_serves);
        self.previous = Some(health.clone());
        health
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;
    use galera::wsrep::{WsrepClusterStatus, WsrepLocalState};

    use super::*;
    use crate::fixtures::primary_member;

    #[test]
    fn health_depends_on_earlier_observations_and_on_peers() {
        let synced = || primary_member(0, 9, &[0, 1]);
        let faulty = || {
            synced()
                .with(|o| o.host.datadir_write_error = Some("I/O error".into()))
                .with(|o| o.host.datadir_write_error_secs = 60)
        };
        let out = || synced().with(|o| o.out_of_rotation = true);
        let in_state = |state| synced().with_wsrep_state(WsrepClusterStatus::Primary, state);
        let (donor, joined) = (|| in_state(WsrepLocalState::Donor), || in_state(WsrepLocalState::Joined));
        // Each step is (observation, whether a peer serves, expected health), five seconds after the last.
        let rows = [
            (vec![(faulty(), true, true), (faulty(), true, false), (synced(), true, false)], "a fault diverts clients"),
            (vec![(faulty(), false, true), (faulty(), false, true)], "the last member keeps its clients"),
            (vec![(out(), true, false), (out(), false, true)], "out of rotation, unless it is the last"),
            (vec![(donor(), true, true), (joined(), true, true)], "a donor catches up"),
            (vec![(joined(), true, false)], "a joiner catches up"),
        ];
        check_all_rows(rows, |(steps, case)| {
            let mut tracker =
                HealthTracker::new(HealthPolicy { available_when_donor: true, available_when_read_only: false });
            for (step, (mut observation, peer_serves, healthy)) in (1..).zip(steps) {
                let now = Duration::from_secs(5 * step);
                let health = tracker.on_observation(&mut observation, now, peer_serves.then_some(now));
                assert_eq!(health.healthy, healthy, "{case}, step {step}");
            }
        });
    }
}
