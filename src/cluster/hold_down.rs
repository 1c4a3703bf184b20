//! When are clients sent away from a member whose writes hang or fail, and when may they come back? Each 503 makes
//! proxies cut sessions, so it is slow to come and slow to go. It goes at once where nobody else serves.

use std::time::Duration;

/// Longer than it takes to find a stall anew: one that was lost from sight for a moment stays one 503.
pub const HOLD: Duration = Duration::from_secs(45);
/// By then the others can see what was found here.
const PUBLISHED: Duration = Duration::from_secs(1);
/// An older look at the others says nothing.
const STALE: Duration = Duration::from_secs(30);

/// What the rule remembers. All times count from one moment.
#[derive(Debug, Default)]
pub struct HoldDown {
    stalled_since: Option<Duration>,
    away_until: Option<Duration>,
    stay_until: Duration,
}

impl HoldDown {
    /// Whether clients are kept away now. `another_served` is when the last look at the others began, if one served.
    pub fn keeps_away(&mut self, now: Duration, stalled: bool, another_served: Option<Duration>) -> bool {
        self.stalled_since = stalled.then(|| self.stalled_since.unwrap_or(now));
        let served = another_served.filter(|at| now.saturating_sub(*at) < STALE);
        // Each tells first and looks then. Of members that stall together, the last one sees that, and stays.
        let looked_since = self.stalled_since.zip(served).is_some_and(|(since, at)| at > since + PUBLISHED);
        match self.away_until {
            Some(until) if served.is_none() || (!stalled && now >= until) => {
                (self.away_until, self.stay_until) = (None, now + HOLD);
            }
            Some(_) if stalled => self.away_until = Some(now + HOLD),
            None if looked_since && now >= self.stay_until => self.away_until = Some(now + HOLD),
            _ => {}
        }
        self.away_until.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn t6_clients_go_late_come_back_late_and_keep_the_last_writer() {
        let gone = |then: &[_]| [&[(10, true, Some(5), false), (16, true, Some(15), true)], then].concat();
        let rows = [
            (vec![(10, false, Some(5), false), (16, false, Some(15), false)], "it is well"),
            (vec![(10, true, Some(9), false), (15, true, Some(9), false), (20, true, None, false)], "all stall"),
            (vec![(10, true, Some(5), false), (12, true, Some(11), false)], "the others may not have seen it yet"),
            (gone(&[(60, false, Some(55), true), (61, false, Some(55), false)]), "it is over"),
            (gone(&[(17, false, Some(15), true), (55, true, Some(50), true), (99, false, Some(95), true)]), "again"),
            (gone(&[(17, false, None, false), (20, false, Some(19), false)]), "it is well, and needed"),
            (gone(&[(20, true, None, false), (25, true, Some(24), false), (65, true, Some(64), true)]), "others flap"),
            (gone(&[(45, true, Some(15), false)]), "nothing is known of the others"),
        ];
        crate::rows::every(rows, |(steps, why)| {
            let (mut rule, at) = (HoldDown::default(), Duration::from_secs);
            for (now, stalled, served, away) in steps {
                assert_eq!(rule.keeps_away(at(now), stalled, served.map(at)), away, "{why}, at {now}");
            }
        });
    }

    proptest! {
        #[test]
        fn t6_nothing_makes_it_flap(steps in prop::collection::vec((1..20u64, any::<bool>(), 0..9u8), 0..200)) {
            let (mut rule, mut now, mut was, mut changed) = (HoldDown::default(), Duration::ZERO, false, None);
            for (seconds, stalled, others) in steps {
                now += Duration::from_secs(seconds);
                let away = rule.keeps_away(now, stalled, (others > 0).then_some(now));
                prop_assert!(others > 0 || !away);
                if away != was {
                    prop_assert!(others == 0 || changed.is_none_or(|at| now >= at + HOLD));
                    (was, changed) = (away, Some(now));
                }
            }
        }
    }
}
