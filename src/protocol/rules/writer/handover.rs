//! The timers of a handover: when a writer wants to give up its role, when it tries again, and when it stops trying.
//!
//! A handover uses the writer's SQL connection, its agent and the peers' connections to that agent. Any of them can be the
//! fault, so a handover after a fault that is [overdue](HandoverDeadline) counts as a [stall](crate::rules::stall),
//! and the member leaves the cluster. Until that has been refused, the member takes no clients, which it would cut off again.

use std::time::Duration;

use super::HandoverReason;
use crate::rules::health::{HealthState, LOGIN_TIMEOUT, MemberHealth};
use crate::timers::{FIRST_HANDOVER_RETRY_DELAY, HANDOVER_TIMEOUT, REMOVAL_CHECK_TIMEOUT};
use crate::types::stall::{Removal, WriterFault};

/// Time for which the writer must fail its health check before it hands over.
const UNHEALTHY_DELAY: Duration = Duration::from_secs(1);
/// The delay between attempts doubles up to this, because each one disconnects the clients.
const MAX_RETRY_DELAY: Duration = Duration::from_secs(300);

/// What an agent knows about its member without asking the server.
#[derive(Debug, Clone, Copy)]
pub struct HandoverFacts<'a> {
    /// Whether the server may be open, or the record still names it.
    pub holds_role: bool,
    pub health: &'a MemberHealth,
    /// Time since the agent last logged in to the server; `None` if it never has.
    pub time_since_login: Option<Duration>,
    pub is_draining: bool,
    /// Whether the deployment has proxies, and the contact with them is lastingly lost.
    pub is_unreached: bool,
    /// See [`WriterFacts::awaits_read_only`](super::WriterFacts::awaits_read_only).
    pub awaits_read_only: bool,
}

/// The time at which a handover after a fault becomes overdue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HandoverDeadline {
    pub fault: WriterFault,
    pub at: Duration,
}

impl HandoverDeadline {
    /// Returns the fault if the member should have handed over by now.
    pub fn overdue(self, now: Duration) -> Option<WriterFault> {
        (now >= self.at).then_some(self.fault)
    }
}

/// How far a handover after a fault has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FaultHandover {
    NotStarted,
    /// A successor may still open, or the member may leave.
    Undecided,
    /// No successor has opened, and the member stays in the cluster.
    Abandoned,
}

/// The handovers of the local member over time. All times are offsets from the same starting instant.
#[derive(Debug, Default)]
pub struct HandoverTracker {
    unhealthy_since: Option<Duration>,
    /// The reason that the last poll would have found without an operator's request.
    unrequested_reason: Option<HandoverReason>,
    /// That reason, if it can become overdue.
    fault: Option<WriterFault>,
    /// When the member first tried to hand over for that fault.
    attempted_at: Option<Duration>,
    was_draining: bool,
    retry_delay: Duration,
    retry_at: Duration,
}

impl HandoverTracker {
    /// Returns why the member should hand over now, if it is the writer.
    pub fn on_poll(&mut self, facts: &HandoverFacts, now: Duration) -> Option<HandoverReason> {
        self.unhealthy_since = (!facts.health.healthy).then(|| self.unhealthy_since.unwrap_or(now));
        let (reason, had_fault) = (self.find_reason(facts, now), self.fault.is_some());
        self.unrequested_reason = self.find_reason(&HandoverFacts { is_draining: false, ..*facts }, now);
        // A closing server rejects queries, which hides the fault from the health check.
        if facts.health.state != HealthState::RejectingQueries || !facts.holds_role {
            self.fault = match self.unrequested_reason {
                Some(reason) if facts.holds_role => as_fault(reason, &facts.health.state),
                _ => None,
            };
        }
        self.attempted_at = self.fault.and(self.attempted_at);
        let is_new_request = facts.is_draining && !self.was_draining;
        self.was_draining = facts.is_draining;
        // The failed attempts of a request must not delay the handover after a fault.
        let is_new_fault = self.fault.is_some() && !had_fault;
        if reason.is_none() || !facts.holds_role || is_new_request || is_new_fault {
            (self.retry_delay, self.retry_at) = (Duration::ZERO, Duration::ZERO);
        }
        reason.filter(|reason| *reason == HandoverReason::Stopping || now >= self.retry_at)
    }

    /// See [`WriterFacts::fault`](super::WriterFacts::fault).
    pub fn fault_reason(&self) -> Option<HandoverReason> {
        self.unrequested_reason.filter(|reason| reason.is_fault())
    }

    fn find_reason(&self, facts: &HandoverFacts, now: Duration) -> Option<HandoverReason> {
        let is_slow = matches!(facts.health.state, HealthState::Unresponsive | HealthState::Unreachable);
        let refuses_logins = facts.time_since_login.is_some_and(|waited| waited >= LOGIN_TIMEOUT);
        let delay = if is_slow && !refuses_logins { LOGIN_TIMEOUT } else { UNHEALTHY_DELAY };
        if facts.health.state == HealthState::Stopping {
            Some(HandoverReason::Stopping)
        } else if facts.is_draining {
            Some(HandoverReason::Requested)
        } else if self.unhealthy_since.is_some_and(|since| now >= since + delay) {
            Some(HandoverReason::Unhealthy)
        } else if facts.is_unreached {
            Some(HandoverReason::Unreached)
        } else {
            facts.awaits_read_only.then_some(HandoverReason::ReadOnly)
        }
    }

    /// Records that the member is handing over, or cannot even query its server to begin.
    pub fn on_attempt(&mut self, now: Duration) {
        self.attempted_at = self.fault.map(|_| self.attempted_at.unwrap_or(now));
    }

    /// Records that no fault moves the role although the writer has a reason to hand over: no member is better, or maintenance mode is on.
    pub fn on_handover_refused(&mut self) {
        self.attempted_at = None;
    }

    /// Records that the writer serves again, because it could not close or no member took the role.
    pub fn on_attempt_failed(&mut self, now: Duration) {
        self.retry_delay = (2 * self.retry_delay).clamp(FIRST_HANDOVER_RETRY_DELAY, MAX_RETRY_DELAY);
        self.retry_at = now + self.retry_delay;
    }

    /// `removal` is that of the stall which the member has published.
    pub fn progress(&self, removal: Option<&Removal>, now: Duration) -> FaultHandover {
        let Some(deadline) = self.deadline() else { return FaultHandover::NotStarted };
        match removal {
            Some(Removal::Refused(_)) if now >= deadline.at => FaultHandover::Abandoned,
            // The stall thread publishes nothing during a schema change.
            None if now >= deadline.at + REMOVAL_CHECK_TIMEOUT => FaultHandover::Abandoned,
            _ => FaultHandover::Undecided,
        }
    }

    /// Returns `None` unless the member is trying to hand over after a fault.
    pub fn deadline(&self) -> Option<HandoverDeadline> {
        Some(HandoverDeadline { fault: self.fault?, at: self.attempted_at? + HANDOVER_TIMEOUT })
    }
}

/// Returns `None` if the role moves by an operator's choice, which includes a donor and a member out of rotation.
fn as_fault(reason: HandoverReason, health: &HealthState) -> Option<WriterFault> {
    use HealthState::{DiskFault, SqlError, Unreachable, Unresponsive};
    match (reason, health) {
        (HandoverReason::Unhealthy, DiskFault(_) | SqlError(_) | Unreachable | Unresponsive) => {
            Some(WriterFault::Unhealthy)
        }
        (HandoverReason::Unreached, _) => Some(WriterFault::Unreached),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::HandoverReason::{Requested, Stopping, Unhealthy, Unreached};
    use super::*;

    static SERVING: MemberHealth =
        MemberHealth { healthy: true, state: HealthState::Serving { connections_exhausted: false } };
    static DISK_FAULT: MemberHealth = unhealthy(HealthState::DiskFault(String::new()));
    static SLOW: MemberHealth = unhealthy(HealthState::Unresponsive);
    static REJECTING: MemberHealth = unhealthy(HealthState::RejectingQueries);
    static DONOR: MemberHealth = unhealthy(HealthState::Donor);
    static STOPPING: MemberHealth = unhealthy(HealthState::Stopping);

    const fn unhealthy(state: HealthState) -> MemberHealth {
        MemberHealth { healthy: false, state }
    }

    fn writer(health: &MemberHealth) -> HandoverFacts<'_> {
        HandoverFacts {
            holds_role: true,
            health,
            time_since_login: None,
            is_draining: false,
            is_unreached: false,
            awaits_read_only: false,
        }
    }

    fn unreached() -> HandoverFacts<'static> {
        HandoverFacts { is_unreached: true, ..writer(&SERVING) }
    }

    fn secs(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    #[test]
    fn only_a_handover_after_a_fault_becomes_overdue() {
        let refusing = HandoverFacts { time_since_login: Some(LOGIN_TIMEOUT), ..writer(&SLOW) };
        let rows = [
            (writer(&SERVING), None, None, "healthy"),
            (writer(&DISK_FAULT), Some((1, Unhealthy)), Some(6), "a full temporary directory"),
            (writer(&SLOW), Some((60, Unhealthy)), Some(65), "a busy server"),
            (refusing, Some((1, Unhealthy)), Some(6), "no login for a minute"),
            (unreached(), Some((0, Unreached)), Some(5), "no new connections"),
            (writer(&DONOR), Some((1, Unhealthy)), None, "a donor"),
            (writer(&STOPPING), Some((0, Stopping)), None, "a stop"),
            (HandoverFacts { is_draining: true, ..writer(&SERVING) }, Some((0, Requested)), None, "a switchover"),
            (HandoverFacts { is_draining: true, ..unreached() }, Some((0, Requested)), Some(5), "a fault meanwhile"),
            (
                HandoverFacts { awaits_read_only: true, ..writer(&SERVING) },
                Some((0, HandoverReason::ReadOnly)),
                None,
                "read-only",
            ),
            (HandoverFacts { holds_role: false, ..unreached() }, Some((0, Unreached)), None, "a standby"),
        ];
        check_all_rows(rows, |(facts, begins, overdue_at, case)| {
            let (mut tracker, mut first_attempt) = (HandoverTracker::default(), None);
            let overdue = (0..100).find(|at| {
                if let Some(reason) = tracker.on_poll(&facts, secs(*at)) {
                    first_attempt.get_or_insert((*at, reason));
                    tracker.on_attempt(secs(*at));
                }
                tracker.deadline().is_some_and(|deadline| secs(*at) >= deadline.at)
            });
            assert_eq!((first_attempt, overdue), (begins, overdue_at), "{case}");
        });
    }

    #[test]
    fn handover_stays_overdue_until_the_fault_or_the_role_is_gone() {
        type Event = fn(&mut HandoverTracker);
        let rows: [(Event, _, _, _); 5] = [
            (|_| (), writer(&REJECTING), Some(Unreached), "the server is closing"),
            (|tracker| tracker.on_attempt_failed(secs(2)), unreached(), Some(Unreached), "the writer has reopened"),
            (HandoverTracker::on_handover_refused, unreached(), None, "no proxy reaches any member"),
            (|_| (), writer(&SERVING), None, "the fault has ended"),
            (|_| (), HandoverFacts { holds_role: false, ..unreached() }, None, "the role has moved"),
        ];
        check_all_rows(rows, |(event, facts, expected, case)| {
            let mut tracker = HandoverTracker::default();
            tracker.on_poll(&unreached(), secs(0));
            tracker.on_attempt(secs(0));
            event(&mut tracker);
            tracker.on_poll(&facts, secs(5));
            assert_eq!(
                tracker.deadline().and_then(|deadline| deadline.overdue(secs(5))).map(HandoverReason::from),
                expected,
                "{case}"
            );
        });
    }

    #[test]
    fn handover_is_abandoned_only_if_the_member_stays() {
        use FaultHandover::{Abandoned, NotStarted, Undecided};
        let mut tracker = HandoverTracker::default();
        tracker.on_poll(&unreached(), secs(0));
        assert_eq!(tracker.progress(None, secs(99)), NotStarted);
        tracker.on_attempt(secs(0));
        let refused = Some(Removal::Refused(crate::types::stall::RemovalRefused::Quorum));
        let rows = [
            (refused.clone(), 4, Undecided),
            (refused, 5, Abandoned),
            (Some(Removal::Pending), 99, Undecided),
            (Some(Removal::Done), 99, Undecided),
            (None, 9, Undecided),
            (None, 10, Abandoned),
        ];
        check_all_rows(rows, |(removal, at, expected)| {
            assert_eq!(tracker.progress(removal.as_ref(), secs(at)), expected)
        });
    }

    #[test]
    fn retries_slow_down_while_the_reason_lasts() {
        let mut tracker = HandoverTracker::default();
        let mut fails = |at: &u64| {
            tracker.on_poll(&unreached(), secs(*at)).inspect(|_| tracker.on_attempt_failed(secs(*at))).is_some()
        };
        assert_eq!((0..40).filter(|at| fails(at)).collect::<Vec<_>>(), [0, 5, 15, 35]);
        assert_eq!(tracker.on_poll(&writer(&STOPPING), secs(40)), Some(Stopping));
        assert_eq!(tracker.on_poll(&HandoverFacts { is_draining: true, ..unreached() }, secs(40)), Some(Requested));
        tracker.on_attempt_failed(secs(40));
        tracker.on_poll(&writer(&SERVING), secs(41));
        assert_eq!(tracker.on_poll(&unreached(), secs(42)), Some(Unreached));
    }

    #[test]
    fn retry_delay_ends_with_the_reason_or_the_role() {
        let request = HandoverFacts { awaits_read_only: true, ..writer(&SERVING) };
        let rows = [(request, false), (writer(&SERVING), true), (HandoverFacts { holds_role: false, ..request }, true)];
        check_all_rows(rows, |(meanwhile, is_retried)| {
            let mut tracker = HandoverTracker::default();
            tracker.on_poll(&request, secs(0));
            tracker.on_attempt_failed(secs(0));
            tracker.on_poll(&meanwhile, secs(1));
            assert_eq!(tracker.on_poll(&request, secs(2)).is_some(), is_retried, "{meanwhile:?}");
        });
    }

    #[test]
    fn failed_request_does_not_delay_the_handover_after_a_fault() {
        let (mut tracker, request) =
            (HandoverTracker::default(), HandoverFacts { is_draining: true, ..writer(&SERVING) });
        tracker.on_poll(&request, secs(0));
        tracker.on_attempt_failed(secs(0));
        assert_eq!(tracker.on_poll(&request, secs(1)), None);
        assert_eq!(tracker.on_poll(&HandoverFacts { is_unreached: true, ..request }, secs(2)), Some(Requested));
        assert_eq!(tracker.fault_reason(), Some(Unreached));
    }
}
