//! May a session be ended because all members wait for its lock? Galera aborts any transaction that is in an applier's
//! way, but waits for `LOCK TABLES` without end. An idle session has no commit under way, and its end changes no
//! membership. Nothing else is as safe: `wsrep_desync` hangs behind the same lock, and a stop takes a vote away.

use std::time::Duration;

use super::observation::Observation;

/// For so long the member has applied nothing, and the session has done nothing.
pub const BOUND: Duration = Duration::from_secs(60);

/// The session to end on this member, whose position has not moved for the time `stood`.
pub fn to_end(of: &Observation, stood: Duration, maintained: bool) -> Option<u64> {
    let stall = of.stalled.as_ref()?;
    let all_wait = of.wsrep.as_ref().is_some_and(|w| w.is_synced() && w.flow_control_requested);
    let lasts = stood >= BOUND && stall.seconds >= BOUND.as_secs();
    stall.forgotten.filter(|_| all_wait && lasts && stall.behind.is_none() && !maintained)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::observation::WriteStall;
    use crate::cluster::situation::*;
    use crate::galera::wsrep::{ClusterStatus, LocalState};

    #[test]
    fn t6_only_a_lock_that_stops_all_members_is_ended() {
        let stuck = |change: fn(&mut WriteStall)| {
            let mut stall = WriteStall { seconds: 60, forgotten: Some(7), ..WriteStall::default() };
            change(&mut stall);
            primary(0, 9, &[0, 1]).wsrep(|w| w.flow_control_requested = true).with(|o| o.stalled = Some(stall))
        };
        let rows = [
            (stuck(|_| ()), 60, false, Some(7), "all wait"),
            (stuck(|_| ()), 59, false, None, "it is slow, and moves"),
            (stuck(|_| ()), 60, true, None, "a person is at work"),
            (stuck(|s| s.seconds = 59), 900, false, None, "the cluster was idle before"),
            (stuck(|s| s.forgotten = None), 60, false, None, "no session is known"),
            (stuck(|s| s.behind = Some("ALTER".into())), 60, false, None, "a long DDL"),
            (stuck(|_| ()).wsrep(|w| w.flow_control_requested = false), 60, false, None, "the others write on"),
            (stuck(|_| ()).state(ClusterStatus::Primary, LocalState::Donor), 60, false, None, "a backup, or an SST"),
        ];
        crate::rows::every(rows, |(of, stood, maintained, expected, why)| {
            assert_eq!(to_end(&of, Duration::from_secs(stood), maintained), expected, "{why}");
        });
    }
}
