//! Derives from the members' states when the cluster accepted writes.

use galera::timestamp::Timestamp;
use serde::Serialize;

use super::state_facts::Signal;
use super::state_intervals::{MariadbdIntervalState as State, MemberHistory, StateInterval};

/// Whether the cluster accepted writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum WriteAvailability {
    /// At least one member was Synced in a primary component.
    Accepted,
    /// No member could accept writes: the logs rule out every one of them.
    Refused,
    /// A primary component existed, but an agent diagnosed that it took no writes.
    Stalled,
    Unknown,
}

/// A period of unchanged [`WriteAvailability`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WriteInterval {
    pub from: Timestamp,
    pub to: Timestamp,
    pub state: WriteAvailability,
}

/// Derives the cluster's write availability from the members' histories, as consecutive intervals up to `end`.
/// `cluster_size` exceeds the number of histories if members have no log.
pub(super) fn build_write_intervals(
    members: &[MemberHistory],
    cluster_size: usize,
    end: Timestamp,
) -> Vec<WriteInterval> {
    // Each time at which the answer can change, and whether a diagnosis at that time reports a stall.
    let mut changes: Vec<(Timestamp, Option<bool>)> = Vec::new();
    for member in members {
        changes.extend(member.intervals.iter().map(|interval| (interval.from, None)));
        changes.extend(member.signals.iter().filter_map(|(at, signal)| match signal {
            Signal::Diagnosis { stall } => Some((*at, Some(stall.is_some()))),
            _ => None,
        }));
    }
    changes.sort();
    let (mut intervals, mut is_stalled): (Vec<WriteInterval>, bool) = (Vec::new(), false);
    for (at, diagnosed_stall) in changes {
        let state = availability_at(members, cluster_size, at);
        is_stalled = state == WriteAvailability::Accepted && diagnosed_stall.unwrap_or(is_stalled);
        let state = if is_stalled { WriteAvailability::Stalled } else { state };
        if intervals.last().is_some_and(|last| last.state == state) {
            continue;
        }
        if let Some(last) = intervals.last_mut() {
            last.to = at;
        }
        intervals.push(WriteInterval { from: at, to: end, state });
    }
    intervals.retain(|interval| interval.from < interval.to);
    intervals
}

fn availability_at(members: &[MemberHistory], cluster_size: usize, at: Timestamp) -> WriteAvailability {
    let current = || members.iter().filter_map(|member| member.intervals_until(at).last());
    if current().any(|interval| interval.state == State::Primary) {
        return WriteAvailability::Accepted;
    }
    let spans_cluster = |interval: &StateInterval| {
        interval.state == State::NonPrimary && usize::try_from(interval.component_size).is_ok_and(|n| n >= cluster_size)
    };
    let is_ruled_out = |member: &MemberHistory| match member.intervals_until(at) {
        [.., before, last] if last.state == State::Unknown && before.state == State::Primary => {
            members.iter().any(|peer| has_left_component(peer.intervals_until(at), before))
        }
        [.., last] => last.state != State::NoLog,
        [] => false,
    };
    if current().any(spans_cluster) || (members.len() >= cluster_size && members.iter().all(is_ruled_out)) {
        WriteAvailability::Refused
    } else {
        WriteAvailability::Unknown
    }
}

/// Returns true if a peer with these `intervals` is known to have left the primary component of `silent`.
///
/// The silent member can then no longer commit: Galera would first have to install a view without the peer, and the
/// member would have logged that view.
fn has_left_component(intervals: &[StateInterval], silent: &StateInterval) -> bool {
    let mut has_left = false;
    for interval in intervals.iter().rev() {
        match interval.state {
            State::Primary | State::Joining => return has_left && interval.component_size == silent.component_size,
            State::Unknown | State::NoLog => {}
            _ if interval.from <= silent.from => return false,
            _ => has_left = true,
        }
    }
    false
}
