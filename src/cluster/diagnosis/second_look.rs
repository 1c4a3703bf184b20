//! Two looks are more than one: what was only late is back by then, what only paused
//! goes on, and what moved in between is evidence of its own (S10, S15).

use std::sync::Arc;

use super::{ClusterCode, Confidence, Diagnosis, Ground, MemberGround};
use crate::cluster::observation::{MemberView, Sight};

/// Paused for so many hundredths of the time, replication stands still, whatever one moment shows.
const MOSTLY: u64 = 80;

/// The second look as it is to be judged. Flow control lets a few writes through between two pauses, and a look may
/// fall there.
pub fn with_pauses(before: &[MemberView], now: &[MemberView], seconds: u64) -> Vec<MemberView> {
    let mostly = |moved: &Ground| matches!(moved, Ground::Applied { paused, .. } if *paused >= MOSTLY);
    let mut views = now.to_vec();
    if progress(before, now, seconds).iter().any(mostly) {
        for view in &mut views {
            if let Sight::Seen(seen) = &mut view.sight {
                Arc::make_mut(seen).wsrep.iter_mut().for_each(|wsrep| wsrep.flow_control_active = true);
            }
        }
    }
    views
}

/// The verdict of the second look, with what the first one adds to it. `seconds` lie between them.
pub fn confirmed(
    first: (&Diagnosis, &[MemberView]),
    second: Diagnosis,
    views: &[MemberView],
    seconds: u64,
) -> Diagnosis {
    let mut found = second;
    let (before, before_views) = first;
    if before.code == found.code {
        found.evidence.push(Ground::Twice(seconds));
        // Only that it was a moment spoke against it.
        if found.code == ClusterCode::PrimaryWritesStalled {
            found.confidence = Confidence::Certain;
        }
    } else {
        found.evidence.push(Ground::Earlier(seconds, before.finding.clone()));
        if found.confidence == Confidence::Certain {
            found.confidence = Confidence::OneWitness;
        }
    }
    for now in &mut found.members {
        if let Some(then) = before.members.iter().find(|m| m.name == now.name && m.code != now.code) {
            now.evidence.push(MemberGround::Earlier(seconds, Box::new(then.finding.clone())));
        }
    }
    found.evidence.extend(progress(before_views, views, seconds));
    found.needs_second_look = false;
    found
}

/// What moved between the looks in the primary component, and for how much of the time replication was paused.
fn progress(before: &[MemberView], now: &[MemberView], seconds: u64) -> Vec<Ground> {
    let pairs = before.iter().zip(now).filter_map(|(b, n)| Some((&n.member.name, b.seen()?, n.seen()?)));
    let moved = pairs.filter_map(|(name, before, now)| {
        let (was, is) = (before.wsrep.as_ref()?, now.wsrep.as_ref().filter(|w| w.is_primary())?);
        let transactions = is.last_committed?.checked_sub(was.last_committed?)?;
        let paused = is.flow_control_paused_ns?.checked_sub(was.flow_control_paused_ns?)?;
        let paused = paused / (seconds.max(1) * 10_000_000);
        Some(Ground::Applied { member: name.clone(), transactions, seconds, paused })
    });
    moved.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::diagnosis::diagnose;
    use crate::cluster::situation::*;
    use crate::galera::wsrep::Wsrep;

    #[test]
    fn s10_a_look_between_two_pauses_is_not_healthy() {
        let look = |queue: u64, ms: u64| {
            let set = |w: &mut Wsrep| (w.local_recv_queue, w.flow_control_paused_ns) = (queue, Some(ms * 1_000_000));
            [0, 1, 2].map(|n| seen(primary(n, 9, &[0, 1, 2]).wsrep(set)))
        };
        assert_eq!([9, 10].map(|queue| diagnose(&cluster(3), &look(queue, 0)).needs_second_look), [false, true]);
        let codes = [3900, 4000].map(|ms| diagnose(&cluster(3), &with_pauses(&look(0, 0), &look(10, ms), 5)).code);
        assert_eq!(codes, [ClusterCode::Healthy, ClusterCode::PrimaryWritesStalled]);
    }
}
