//! Keeps the health check of a member with stalled or failing writes from flapping.
//!
//! Each failed check can end client sessions, so the member is slow to turn unhealthy and slow to turn healthy
//! again. It turns healthy immediately if no other member is serving.

use std::time::Duration;

use super::health::DAMPING_PERIOD;

/// Time after which peers can see a stall that was detected on this member.
const PUBLISH_DELAY: Duration = Duration::from_secs(1);
/// Maximum age of a peer poll that still counts as evidence that the peer is serving.
const MAX_PEER_POLL_AGE: Duration = Duration::from_secs(30);

/// Hysteresis for diverting clients from a stalled member. All times are offsets from the same starting instant.
#[derive(Debug, Default)]
pub struct WriteStallDamper {
    stalled_since: Option<Duration>,
    unhealthy_until: Option<Duration>,
    healthy_until: Duration,
}

impl WriteStallDamper {
    /// Updates the damper and returns true if clients should be kept away from this member. `peer_serving_at` is the
    /// start time of the last peer poll, or `None` if that poll found no serving peer.
    pub fn should_divert_clients(&mut self, now: Duration, stalled: bool, peer_serving_at: Option<Duration>) -> bool {
        self.stalled_since = stalled.then(|| self.stalled_since.unwrap_or(now));
        let recent_peer_poll = peer_serving_at.filter(|at| now.saturating_sub(*at) < MAX_PEER_POLL_AGE);
        // Each member publishes its stall before polling. If all stall together, the last one sees that and keeps its
        // clients.
        let polled_after_stall =
            self.stalled_since.zip(recent_peer_poll).is_some_and(|(stall_start, at)| at > stall_start + PUBLISH_DELAY);
        match self.unhealthy_until {
            Some(until) if recent_peer_poll.is_none() || (!stalled && now >= until) => {
                (self.unhealthy_until, self.healthy_until) = (None, now + DAMPING_PERIOD);
            }
            Some(_) if stalled => self.unhealthy_until = Some(now + DAMPING_PERIOD),
            None if polled_after_stall && now >= self.healthy_until => {
                self.unhealthy_until = Some(now + DAMPING_PERIOD)
            }
            _ => {}
        }
        self.unhealthy_until.is_some()
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test;
    use proptest::prelude::*;

    use super::*;

    // Covers: T6
    #[test]
    fn clients_are_diverted_and_return_with_delay_except_from_last_writer() {
        let after_diverting = |then: &[_]| [&[(10, true, Some(5), false), (16, true, Some(15), true)], then].concat();
        let rows = [
            (vec![(10, false, Some(5), false), (16, false, Some(15), false)], "no stall"),
            (vec![(10, true, Some(9), false), (15, true, Some(9), false), (20, true, None, false)], "all stall"),
            (
                vec![(10, true, Some(5), false), (12, true, Some(11), false)],
                "the peers may not have seen the stall yet",
            ),
            (after_diverting(&[(60, false, Some(55), true), (61, false, Some(55), false)]), "the stall ends"),
            (
                after_diverting(&[
                    (17, false, Some(15), true),
                    (55, true, Some(50), true),
                    (99, false, Some(95), true),
                ]),
                "the stall recurs",
            ),
            (
                after_diverting(&[(17, false, None, false), (20, false, Some(19), false)]),
                "recovered, and no peer is serving",
            ),
            (
                after_diverting(&[(20, true, None, false), (25, true, Some(24), false), (65, true, Some(64), true)]),
                "others flap",
            ),
            (after_diverting(&[(45, true, Some(15), false)]), "the peer poll is too old"),
        ];
        table_test::check_all_rows(rows, |(steps, case)| {
            let (mut damper, at) = (WriteStallDamper::default(), Duration::from_secs);
            for (now, stalled, recent_peer_poll, diverted) in steps {
                assert_eq!(
                    damper.should_divert_clients(at(now), stalled, recent_peer_poll.map(at)),
                    diverted,
                    "{case}, at {now}"
                );
            }
        });
    }

    proptest! {
        #[test]
        fn damper_never_flaps(steps in prop::collection::vec((1..20u64, any::<bool>(), 0..9u8), 0..200)) {
            let (mut damper, mut now, mut was_diverted, mut changed) =
                (WriteStallDamper::default(), Duration::ZERO, false, None);
            for (seconds, stalled, others) in steps {
                now += Duration::from_secs(seconds);
                let diverted = damper.should_divert_clients(now, stalled, (others > 0).then_some(now));
                prop_assert!(others > 0 || !diverted);
                if diverted != was_diverted {
                    prop_assert!(others == 0 || changed.is_none_or(|at| now >= at + DAMPING_PERIOD));
                    (was_diverted, changed) = (diverted, Some(now));
                }
            }
        }
    }
}
