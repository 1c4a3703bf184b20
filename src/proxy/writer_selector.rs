//! Pure state machine that chooses the writer and decides when new clients may reach it.
//!
//! Invariant: clients are admitted to a writer only after it has passed a catch-up check that began after it became the
//! writer, and after the last time that one of this proxy's sessions on another member ended. A client that reconnects
//! therefore sees its own commits. The second condition needs a poll within HAProxy's retry interval, and does not
//! hold if the new writer is draining too.
//!
//! All times are measured from an arbitrary origin.

use std::collections::BTreeMap;
use std::time::Duration;

use super::haproxy_state::{Admission, HaproxySnapshot};

/// Time for which a draining writer keeps getting clients. The other proxies must notice the drain, and in a rolling
/// deploy the previously updated member must pass its health checks. Otherwise the writer would move once per member.
const SWITCHOVER_DELAY: Duration = Duration::from_millis(1500);
/// Time by which a member must pass its catch-up check before the preferred candidate to become the writer instead. The
/// preference makes concurrent elections on several proxies agree.
const REQUIRED_LEAD: Duration = Duration::from_millis(500);
/// Lead that a member needs over the preferred candidate to win the first writer election. Replaces [`REQUIRED_LEAD`]
/// there, because no client has been interrupted.
const INITIAL_REQUIRED_LEAD: Duration = Duration::from_secs(2);
const RECHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The actions that follow from one poll of HAProxy. Members are given by server ID.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RoutingDecision {
    pub admission: Admission,
    /// The newly elected writer, to be stored in HAProxy's stick table.
    pub elected: Option<u32>,
    /// The members on which to start a catch-up check.
    pub checks: Vec<u32>,
}

/// The latest catch-up check of a member.
#[derive(Debug, Clone, Copy)]
enum CatchUpCheck {
    Running { started_at: Duration },
    Passed { started_at: Duration, finished_at: Duration },
    Failed { finished_at: Duration },
}

#[derive(Debug, Default)]
pub struct WriterSelector {
    writer: Option<u32>,
    /// Number of sessions on members other than the writer.
    sessions_elsewhere: u32,
    /// Time at or after which a catch-up check must start to confirm the writer; `None` once the writer is confirmed.
    unconfirmed_since: Option<Duration>,
    draining_since: Option<Duration>,
    election_since: Option<Duration>,
    checks: BTreeMap<u32, CatchUpCheck>,
}

impl WriterSelector {
    /// Creates a selector whose initial writer is `saved_writer`, the member that clients were last admitted to.
    pub fn new(saved_writer: Option<u32>) -> WriterSelector {
        WriterSelector { writer: saved_writer, ..WriterSelector::default() }
    }

    pub fn on_check_finished(&mut self, member: u32, passed: bool, now: Duration) {
        let check = match self.checks.get(&member) {
            Some(&CatchUpCheck::Running { started_at }) if passed => {
                CatchUpCheck::Passed { started_at, finished_at: now }
            }
            _ => CatchUpCheck::Failed { finished_at: now },
        };
        self.checks.insert(member, check);
    }

    pub fn on_poll(&mut self, snapshot: &HaproxySnapshot, now: Duration) -> RoutingDecision {
        let writer = snapshot.writer_id.or(self.writer);
        let sessions_elsewhere = snapshot.sessions_except_on(writer);
        if writer != self.writer {
            (self.draining_since, self.election_since) = (None, None);
        }
        if (writer, sessions_elsewhere) != (self.writer, self.sessions_elsewhere) {
            (self.writer, self.sessions_elsewhere, self.unconfirmed_since) = (writer, sessions_elsewhere, Some(now));
        }
        let mut checks = Vec::new();
        let admission = self.decide_admission(snapshot, now, &mut checks);
        let elected = self.run_election(snapshot, now, &mut checks);
        // Hold clients before the stick table changes, because a new session on the old writer would change it back.
        RoutingDecision { admission: if elected.is_some() { Admission::Held } else { admission }, elected, checks }
    }

    fn decide_admission(&mut self, snapshot: &HaproxySnapshot, now: Duration, checks: &mut Vec<u32>) -> Admission {
        let Some(writer) = snapshot.member(self.writer) else { return Admission::Held };
        let (id, is_healthy) = (writer.server_id, writer.is_up || writer.is_draining);
        if let Some(since) = self.unconfirmed_since {
            if !is_healthy || self.require_check(id, since, now, checks).is_none() {
                return Admission::Held;
            }
            self.unconfirmed_since = None;
        }
        // HAProxy never retries on a draining member, so its clients cannot be delayed.
        if self.sessions_elsewhere > 0 && !writer.is_draining {
            return Admission::Delayed(id);
        }
        if is_healthy && snapshot.waiting_clients > 0 {
            // The writer may be refusing connections. The check detects a crash sooner than HAProxy's health checks.
            self.require_check(id, now.saturating_sub(RECHECK_INTERVAL), now, checks);
        }
        Admission::Open(id)
    }

    /// Returns the new writer once one is needed and a candidate has caught up.
    fn run_election(&mut self, snapshot: &HaproxySnapshot, now: Duration, checks: &mut Vec<u32>) -> Option<u32> {
        let candidates = self.find_candidates(snapshot, now);
        self.election_since = (!candidates.is_empty()).then(|| self.election_since.unwrap_or(now));
        let since = self.election_since?;
        let lead = if self.writer.is_some() { REQUIRED_LEAD } else { INITIAL_REQUIRED_LEAD };
        let eligible = candidates.into_iter().enumerate().filter_map(|(rank, id)| {
            let passed_at = self.require_check(id, since, now, checks)?;
            Some((if rank == 0 { passed_at } else { passed_at + lead }, id))
        });
        eligible.min().filter(|(eligible_at, _)| *eligible_at <= now).map(|(_, id)| id)
    }

    /// Returns the members that could replace the writer, in order of preference, or none if it should stay.
    fn find_candidates(&mut self, snapshot: &HaproxySnapshot, now: Duration) -> Vec<u32> {
        let writer = snapshot.member(self.writer);
        let up: Vec<u32> = snapshot.members().filter(|m| m.is_up).map(|m| m.server_id).collect();
        let draining: Vec<u32> = snapshot.members().filter(|m| m.is_draining).map(|m| m.server_id).collect();
        self.draining_since = writer.filter(|w| w.is_draining).map(|_| self.draining_since.unwrap_or(now));
        match self.draining_since {
            Some(since) if now >= since + SWITCHOVER_DELAY => up,
            Some(_) => Vec::new(),
            None if writer.is_some_and(|w| w.is_up) => Vec::new(),
            // An idle proxy that cannot reach the writer must not disconnect the clients of the other proxies.
            None if snapshot.waiting_clients == 0 && draining.is_empty() && self.election_since.is_none() => Vec::new(),
            None if up.is_empty() => draining,
            None => up,
        }
    }

    /// Returns the time at which `member` passed a catch-up check that started at or after `since`. If it has not, adds
    /// the member to `checks` when a check is due.
    fn require_check(
        &mut self,
        member: u32,
        since: Duration,
        now: Duration,
        checks: &mut Vec<u32>,
    ) -> Option<Duration> {
        match self.checks.get(&member).copied() {
            Some(CatchUpCheck::Passed { started_at, finished_at }) if started_at >= since => return Some(finished_at),
            Some(CatchUpCheck::Running { .. }) => {}
            Some(CatchUpCheck::Failed { finished_at }) if now < finished_at + RECHECK_INTERVAL => {}
            _ => {
                self.checks.insert(member, CatchUpCheck::Running { started_at: now });
                checks.push(member);
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::super::haproxy_state::parse_haproxy_state;
    use super::*;

    /// Builds a snapshot with one waiting client, and `sessions` on member 1.
    fn snapshot(writer: u32, health: [&str; 3], sessions: u32) -> HaproxySnapshot {
        let members: String = (1..).zip(health).map(|(id, status)| format!("members,m,0,{status},{id},2\n")).collect();
        let statistics = format!("# pxname,svname,scur,status,sid,type\n{members}mariadb,m,{sessions},UP,1,2\n");
        HaproxySnapshot { waiting_clients: 1, ..parse_haproxy_state(&format!("server_id={writer}"), &statistics) }
    }

    fn ms(millis: u64) -> Duration {
        Duration::from_millis(millis)
    }

    #[test]
    fn failover_prefers_the_first_member_unless_another_is_well_ahead() {
        for (first_passes, expected) in [(true, 2), (false, 3)] {
            let (mut selector, failed) = (WriterSelector::new(Some(1)), snapshot(1, ["DOWN", "UP", "UP"], 0));
            assert_eq!(selector.on_poll(&failed, ms(0)).checks, [2, 3]);
            selector.on_check_finished(3, true, ms(10));
            assert_eq!(selector.on_poll(&failed, ms(400)).elected, None);
            selector.on_check_finished(2, first_passes, ms(450));
            assert_eq!(selector.on_poll(&failed, ms(600)).elected, Some(expected));
        }
    }

    #[test]
    fn idle_proxy_starts_no_failover() {
        let idle = HaproxySnapshot { waiting_clients: 0, ..snapshot(1, ["DOWN", "UP", "UP"], 0) };
        assert!(WriterSelector::new(Some(1)).on_poll(&idle, ms(0)).checks.is_empty());
    }

    #[test]
    fn draining_writer_gets_clients_until_a_successor_has_caught_up() {
        let (mut selector, draining) = (WriterSelector::new(Some(1)), snapshot(1, ["NOLB", "NOLB", "UP"], 5));
        assert_eq!(selector.on_poll(&draining, ms(0)).checks, [1]);
        assert_eq!(selector.on_poll(&draining, ms(1500)).checks, [3]);
        selector.on_check_finished(3, false, ms(3500));
        let retry = RoutingDecision { admission: Admission::Open(1), elected: None, checks: vec![3] };
        assert_eq!(selector.on_poll(&draining, ms(3600)), retry);
        selector.on_check_finished(3, true, ms(3700));
        let switch = RoutingDecision { admission: Admission::Held, elected: Some(3), checks: vec![] };
        assert_eq!(selector.on_poll(&draining, ms(3700)), switch);
    }

    #[test]
    fn new_writer_is_checked_again_whenever_an_old_session_ends() {
        let mut selector = WriterSelector::new(Some(1));
        let steps = [
            (2, Admission::Held),
            (1, Admission::Held),
            (1, Admission::Delayed(2)),
            (0, Admission::Held),
            (0, Admission::Open(2)),
        ];
        for (step, (sessions, expected)) in (0..).zip(steps) {
            let decision = selector.on_poll(&snapshot(2, ["NOLB", "UP", "UP"], sessions), ms(100 * step));
            assert_eq!(decision.admission, expected, "step {step}");
            decision.checks.iter().for_each(|member| selector.on_check_finished(*member, true, ms(100 * step + 10)));
        }
    }

    #[test]
    fn draining_member_is_the_last_resort() {
        let decision = WriterSelector::new(Some(1)).on_poll(&snapshot(1, ["DOWN", "DOWN", "NOLB"], 0), ms(0));
        assert_eq!(decision.checks, [3]);
    }
}
