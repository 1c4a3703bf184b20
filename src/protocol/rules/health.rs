//! Decides whether a member should receive client connections.
//!
//! Every health endpoint of the agent uses [`evaluate_health`], so all report the same state and code.

use std::fmt;
use std::time::Duration;

use galera::wsrep::{WsrepClusterStatus, WsrepLocalState, WsrepStatus};

use super::session_defaults::BrokenDefault;
use crate::timers::{IMPAIRMENT_DELAY, TMPDIR_IMPAIRMENT_DELAY};
use crate::types::lost_data::RestoreWait;
use crate::types::observation::{Observation, SqlProbe, SupervisorPhase, SupervisorPollResult};
use crate::types::stall::{StallCause, WriteStall};

/// Time without any successful login after which a server counts as hung. Under load logins are slow, and moving the
/// clients would cause the next burst of them.
pub const LOGIN_TIMEOUT: Duration = Duration::from_secs(60);

/// The result of a health check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberHealth {
    /// True if load balancers may send clients to this member.
    pub healthy: bool,
    pub state: HealthState,
}

/// A member's state from the point of view of its clients.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum HealthState {
    Serving {
        /// True if `max_connections` is reached (error 1040). Existing sessions are still served.
        connections_exhausted: bool,
    },
    Stopping,
    /// The member could serve, but an operator took it out of rotation with `galera-ctl member out`.
    OutOfRotation,
    /// The member could serve, but its data is known to differ and a member with a better rank is serving.
    Diverged,
    WsrepOff,
    /// Galera's inconsistency voting evicted the member.
    Inconsistent,
    /// `wsrep_cluster_status` is `Disconnected`.
    Disconnected,
    /// The member is receiving an IST and does not report a primary component yet.
    JoiningNonPrimary,
    /// The member has no quorum. Holds `wsrep_cluster_size`.
    NonPrimary(u32),
    /// The member is receiving a state transfer.
    Joining,
    /// The state transfer is complete and the member is applying its backlog.
    Joined,
    /// The member is donating a state transfer, or was desynced manually.
    Donor,
    /// Galera's local state is Initialized. Holds `wsrep_local_state_comment`.
    Initialized(String),
    /// `wsrep_ready` is OFF.
    NotReady,
    /// The cluster's state UUID is all zeros, so positions cannot be compared.
    NilStateUuid,
    ReadOnly,
    /// `wsrep_reject_queries` is set.
    RejectingQueries,
    /// See [`lost_data`](super::lost_data).
    AwaitingRestore(RestoreWait),
    /// See [`session_defaults`](super::session_defaults).
    Misconfigured(BrokenDefault),
    WritesStalled(Box<WriteStall>),
    /// Writes to the data directory or the temporary directory hang or fail.
    DiskFault(String),
    /// `mariadbd` did not answer a new connection within the timeout.
    Unresponsive,
    /// The agent cannot connect because `max_connections` is reached (error 1040).
    TooManyConnections,
    /// `mariadbd` rejects the agent's credentials (error 1045).
    AccessDenied,
    SqlError(String),
    /// `mariadbd` accepts SQL connections but reports no wsrep status.
    NoWsrepStatus,
    RecoveringPosition,
    /// `mariadbd` listens on the Galera port (4567) but not for SQL (3306), so it is waiting for a primary component.
    WaitingForPrimary,
    /// `mariadbd` is running but does not accept SQL connections yet.
    Starting,
    /// A fence keeps `mariadbd` stopped. Holds the supervisor's status message.
    Fenced(String),
    /// The supervisor is running but `mariadbd` is not. Holds the supervisor's status message.
    ServerStopped(String),
    /// Neither the supervisor nor `mariadbd` is running. Holds the error from polling the supervisor.
    SupervisorDown(String),
    /// The agent has no recent observation.
    Unreachable,
}

impl HealthState {
    /// Returns true if writes hang or fail although Galera reports a healthy node.
    pub fn is_write_impaired(&self) -> bool {
        matches!(self, HealthState::WritesStalled(_) | HealthState::DiskFault(_) | HealthState::Misconfigured(_))
    }

    /// Returns the short, stable code that health endpoints report for this state.
    pub fn code(&self) -> &'static str {
        match self {
            HealthState::Serving { .. } => "synced",
            HealthState::Stopping => "leaving",
            HealthState::OutOfRotation => "out-of-rotation",
            HealthState::Diverged => "diverged",
            HealthState::WsrepOff => "wsrep-disabled",
            HealthState::Inconsistent => "inconsistent",
            HealthState::Disconnected => "disconnected",
            HealthState::JoiningNonPrimary | HealthState::Joining => "joining",
            HealthState::NonPrimary(_) => "non-primary",
            HealthState::Joined => "joined",
            HealthState::Donor => "not synced",
            HealthState::Initialized(_) => "initialized",
            HealthState::NotReady => "not-ready",
            HealthState::NilStateUuid => "nil-state-uuid",
            HealthState::ReadOnly => "read-only",
            HealthState::RejectingQueries => "rejecting",
            HealthState::AwaitingRestore(_) => "awaiting-restore",
            HealthState::Misconfigured(_) => "misconfigured",
            HealthState::WritesStalled(_) => "writes-stalled",
            HealthState::DiskFault(_) => "disk-fault",
            HealthState::Unresponsive => "hung",
            HealthState::TooManyConnections => "too-many-connections",
            HealthState::AccessDenied => "denied",
            HealthState::SqlError(_) => "failing",
            HealthState::NoWsrepStatus => "no-galera",
            HealthState::RecoveringPosition => "recovering",
            HealthState::WaitingForPrimary => "waiting-for-primary",
            HealthState::Starting => "starting",
            HealthState::Fenced(_) => "fenced",
            HealthState::ServerStopped(_) | HealthState::SupervisorDown(_) => "stopped",
            HealthState::Unreachable => "unreachable",
        }
    }
}

impl fmt::Display for HealthState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            HealthState::Serving { connections_exhausted: false } => "serving",
            HealthState::Serving { connections_exhausted: true } => "serving, but has no free connections (error 1040)",
            HealthState::Stopping => "this member is being stopped",
            HealthState::OutOfRotation => {
                "an operator took this member out of rotation; to undo, run `galera-ctl member in` on its VM"
            }
            HealthState::Diverged => "this member's data differs from that of other members; run `galera-ctl status`",
            HealthState::WsrepOff => "wsrep_on is OFF: writes on this member are not replicated",
            HealthState::Inconsistent => "this member's data is inconsistent, and Galera evicted it from the cluster",
            HealthState::Disconnected => {
                "mariadbd is running but disconnected from the cluster; galera-start will restart it"
            }
            HealthState::JoiningNonPrimary => "this member is receiving an incremental state transfer (IST)",
            HealthState::NonPrimary(size) => {
                return write!(
                    f,
                    "this member has no quorum (cluster size {size}) and refuses statements (error 1047)"
                );
            }
            HealthState::Joining => "this member is receiving a state transfer",
            HealthState::Joined => "this member has completed its state transfer and is catching up",
            HealthState::Donor => "this member is a donor, or was desynced manually",
            HealthState::Initialized(comment) => return write!(f, "Galera reports state {comment}"),
            HealthState::NotReady => "wsrep_ready is OFF: statements are refused",
            HealthState::NilStateUuid => {
                "the cluster runs with the all-zero UUID, so positions cannot be compared. Stop all members, then \
                 bootstrap"
            }
            HealthState::RejectingQueries => "wsrep_reject_queries is set: statements are refused (error 1047)",
            HealthState::ReadOnly => "read_only is ON",
            HealthState::AwaitingRestore(reason) => return write!(f, "{reason}; run `galera-ctl status`"),
            HealthState::Misconfigured(setting) => return write!(f, "new sessions cannot write: {setting}"),
            HealthState::WritesStalled(stall) => {
                return write!(f, "writes have been stalled for {} s: {}", stall.stalled_secs, stall.cause);
            }
            HealthState::Unresponsive => "mariadbd is running, but a new connection timed out",
            HealthState::TooManyConnections => "the server is running and has no free connections (error 1040)",
            HealthState::AccessDenied => "the server is running but denies access to the agent's user (error 1045)",
            HealthState::SqlError(reason) => return write!(f, "the server returned an error: {reason}"),
            HealthState::NoWsrepStatus => "the server responds but reports no wsrep status",
            HealthState::RecoveringPosition => "this member is recovering its position after a crash",
            HealthState::WaitingForPrimary => {
                "mariadbd is waiting for a primary component: the Galera port (4567) is open, but SQL (3306) is not"
            }
            HealthState::Starting => "mariadbd is running but does not accept SQL connections yet",
            HealthState::DiskFault(reason) | HealthState::Fenced(reason) | HealthState::ServerStopped(reason) => reason,
            HealthState::SupervisorDown(reason) => return write!(f, "mariadbd is not running; {reason}"),
            HealthState::Unreachable => "the agent has no recent observation of its member",
        })
    }
}

impl MemberHealth {
    /// The health to report when the agent has no recent observation of its member.
    pub const UNREACHABLE: MemberHealth = MemberHealth { healthy: false, state: HealthState::Unreachable };

    /// Keeps a former donor healthy while it is Joined, if it passed the `previous` check.
    ///
    /// A donor usually catches up within a second (after a backup, for example), which is not worth moving its clients.
    /// A joiner was not healthy before, so it gets no grace.
    pub fn with_donor_grace(self, previous: Option<&MemberHealth>) -> MemberHealth {
        let was_serving = previous.is_some_and(|previous| previous.healthy);
        MemberHealth { healthy: self.healthy || was_serving && self.state == HealthState::Joined, ..self }
    }

    /// Fails the check while a member with a better data rank is serving. The serving member with the best rank
    /// therefore always passes.
    ///
    /// A member that `may_be_writer` keeps its clients, because it usually holds what the application has seen.
    pub fn unhealthy_if_diverged(self, is_better_peer_serving: bool, may_be_writer: bool) -> MemberHealth {
        if self.healthy && is_better_peer_serving && !may_be_writer {
            MemberHealth { healthy: false, state: HealthState::Diverged }
        } else {
            self
        }
    }

    /// Reports a write-impaired or out-of-rotation member as healthy if no peer is serving, so that clients can still
    /// read when, for example, every disk is full.
    pub fn with_last_member_fallback(self, peer_is_serving: bool) -> MemberHealth {
        let impaired = self.state.is_write_impaired() || self.state == HealthState::OutOfRotation;
        MemberHealth { healthy: self.healthy || impaired && !peer_is_serving, ..self }
    }
}

impl fmt::Display for MemberHealth {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.state {
            HealthState::Serving { connections_exhausted: false } => f.write_str(self.state.code()),
            condition => write!(f, "{}: {condition}", condition.code()),
        }
    }
}

/// Whether a donor or a read-only member counts as healthy. The health check accepts a donor, but planned work does not.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HealthPolicy {
    pub available_when_donor: bool,
    pub available_when_read_only: bool,
}

/// Evaluates a member's health. Only an answer over SQL makes a member healthy: a running process, an open port or a
/// socket file is not enough.
pub fn evaluate_health(observation: &Observation, policy: HealthPolicy) -> MemberHealth {
    let state = match health_state(observation, policy) {
        HealthState::Serving { .. } if observation.out_of_rotation => HealthState::OutOfRotation,
        other => other,
    };
    MemberHealth { healthy: matches!(state, HealthState::Serving { .. }), state }
}

/// Returns true if the member is healthy and shows no sign of a write stall or disk fault, however recent.
///
/// Clients are moved only to such a member. Otherwise a fault that hits all members at once would bounce them from one
/// to the next.
pub fn is_healthy_and_unimpaired(observation: &Observation, policy: HealthPolicy) -> bool {
    !has_write_impairment(observation) && evaluate_health(observation, policy).healthy
}

/// Returns true if the member has a write stall or a disk write error, regardless of its duration. A member that is
/// running on its disk reserve has neither.
pub fn has_write_impairment(observation: &Observation) -> bool {
    observation.write_stall.as_ref().is_some_and(|stall| stall.is_removed() || stall.cause != StallCause::DiskFull)
        || observation.monitoring.host.datadir_write_error.is_some()
        || observation.monitoring.host.tmpdir_write_error.is_some()
}

fn health_state(observation: &Observation, policy: HealthPolicy) -> HealthState {
    let Some(wsrep) = &observation.wsrep else { return state_without_wsrep(observation) };
    if is_stopping(observation) {
        return HealthState::Stopping;
    }
    if !wsrep.wsrep_on {
        return HealthState::WsrepOff;
    }
    match (wsrep.cluster_status, wsrep.local_state) {
        (_, WsrepLocalState::Inconsistent) => HealthState::Inconsistent,
        (WsrepClusterStatus::Disconnected, _) => HealthState::Disconnected,
        (WsrepClusterStatus::NonPrimary, WsrepLocalState::Joining) => HealthState::JoiningNonPrimary,
        (WsrepClusterStatus::NonPrimary, _) => HealthState::NonPrimary(wsrep.cluster_size),
        (_, WsrepLocalState::Joining) => HealthState::Joining,
        (_, WsrepLocalState::Joined | WsrepLocalState::Donor | WsrepLocalState::Synced)
            if let Some(reason) = &observation.monitoring.lost_data.restore_wait =>
        {
            HealthState::AwaitingRestore(reason.clone())
        }
        (_, WsrepLocalState::Joined) => HealthState::Joined,
        (_, WsrepLocalState::Donor) if !policy.available_when_donor => HealthState::Donor,
        (_, WsrepLocalState::Synced | WsrepLocalState::Donor) => match serving_state(wsrep, &observation.sql, policy) {
            serving_state @ HealthState::Serving { .. } => {
                let misconfigured =
                    || observation.monitoring.broken_defaults.first().cloned().map(HealthState::Misconfigured);
                write_impairment(observation).or_else(misconfigured).unwrap_or(serving_state)
            }
            // These states take precedence over a write impairment, because the last-member fallback must not apply to
            // them.
            unhealthy => unhealthy,
        },
        (_, WsrepLocalState::Initialized) => HealthState::Initialized(wsrep.local_state_comment.clone()),
    }
}

fn serving_state(wsrep: &WsrepStatus, sql: &SqlProbe, policy: HealthPolicy) -> HealthState {
    if !wsrep.ready {
        HealthState::NotReady
    } else if wsrep.cluster_state_uuid.is_none() {
        HealthState::NilStateUuid
    } else if wsrep.reject_queries {
        HealthState::RejectingQueries
    } else if wsrep.read_only && !policy.available_when_read_only {
        HealthState::ReadOnly
    } else {
        // Stay healthy at max_connections: a failover would cut working sessions and fill up the next member too.
        HealthState::Serving { connections_exhausted: matches!(sql, SqlProbe::TooManyConnections) }
    }
}

/// Returns the disk fault or write stall that justifies moving clients to another member. Ignores a stall behind a
/// statement that is still running, which resolves on its own.
pub fn write_impairment(observation: &Observation) -> Option<HealthState> {
    let host = &observation.monitoring.host;
    let is_lasting = |stall: &WriteStall| stall.is_removed() || stall.stalled_secs >= IMPAIRMENT_DELAY.as_secs();
    match (&observation.write_stall, &host.datadir_write_error, &host.tmpdir_write_error) {
        (_, Some(fault), _) if host.datadir_write_error_secs >= IMPAIRMENT_DELAY.as_secs() => {
            Some(HealthState::DiskFault(fault.clone()))
        }
        (.., Some(fault)) if host.tmpdir_write_error_secs >= TMPDIR_IMPAIRMENT_DELAY.as_secs() => {
            Some(HealthState::DiskFault(fault.clone()))
        }
        (Some(stall), ..) if is_lasting(stall) && stall.is_blocked() => {
            Some(HealthState::WritesStalled(Box::new(stall.clone())))
        }
        _ => None,
    }
}

fn is_stopping(observation: &Observation) -> bool {
    observation.supervisor.status().is_some_and(|s| s.phase == SupervisorPhase::Stopping)
}

/// Derives the health state from the process, ports and supervisor when no wsrep status is available.
fn state_without_wsrep(observation: &Observation) -> HealthState {
    if is_stopping(observation) {
        return HealthState::Stopping;
    }
    match (&observation.process, &observation.sql) {
        (Some(_), SqlProbe::TimedOut) => HealthState::Unresponsive,
        (Some(_), SqlProbe::TooManyConnections) => HealthState::TooManyConnections,
        (Some(_), SqlProbe::AccessDenied) => HealthState::AccessDenied,
        (Some(_), SqlProbe::Failed { reason }) => HealthState::SqlError(reason.clone()),
        (Some(_), SqlProbe::Open { .. }) => HealthState::NoWsrepStatus,
        (Some(process), SqlProbe::Closed { .. }) if process.is_offline_run => HealthState::RecoveringPosition,
        (Some(process), SqlProbe::Closed { .. }) if process.has_sst_script => HealthState::Joining,
        // Port 4567 is open but 3306 is not: the server is connected or connecting to its group.
        (Some(_), SqlProbe::Closed { .. }) if observation.monitoring.listening_ports.galera => {
            HealthState::WaitingForPrimary
        }
        (Some(_), SqlProbe::Closed { .. }) => HealthState::Starting,
        (None, _) => match &observation.supervisor {
            SupervisorPollResult::Present(supervisor) if supervisor.phase == SupervisorPhase::Fenced => {
                HealthState::Fenced(supervisor.detail.clone())
            }
            SupervisorPollResult::Present(supervisor) => HealthState::ServerStopped(supervisor.detail.clone()),
            SupervisorPollResult::Absent { reason } => HealthState::SupervisorDown(reason.clone()),
        },
    }
}

/// Returns the monit-style status word that Cloud Foundry clients expect from `/mysql_status`.
pub fn monit_status(observation: &Observation) -> &'static str {
    match (&observation.supervisor, &observation.process, &observation.wsrep) {
        (_, _, Some(_)) => "running",
        (SupervisorPollResult::Absent { .. }, None, _) => "stopped",
        (SupervisorPollResult::Absent { .. }, Some(_), _) => "failing",
        (SupervisorPollResult::Present(supervisor), _, _) => match supervisor.phase {
            SupervisorPhase::Fenced => "stopped",
            SupervisorPhase::Stopping => "pending",
            SupervisorPhase::Preparing
            | SupervisorPhase::RecoveringPosition
            | SupervisorPhase::Waiting
            | SupervisorPhase::Starting
            | SupervisorPhase::Serving => "initializing",
        },
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test;

    use super::*;
    use crate::fixtures::*;

    #[test]
    fn differing_member_is_unhealthy_unless_it_is_the_writer_or_the_best() {
        let rows = [(true, false, "diverged"), (true, true, "synced"), (false, false, "synced")];
        table_test::check_all_rows(rows, |(is_better_peer_serving, may_be_writer, expected)| {
            let health = MemberHealth { healthy: true, state: HealthState::Serving { connections_exhausted: false } }
                .unhealthy_if_diverged(is_better_peer_serving, may_be_writer);
            assert_eq!((health.healthy, health.state.code()), (expected == "synced", expected));
        });
    }

    #[test]
    fn donor_stays_healthy_while_catching_up() {
        let health = |healthy, state| MemberHealth { healthy, state };
        for (before, healthy) in [(Some(true), true), (Some(false), false), (None, false)] {
            let before = before.map(|healthy| health(healthy, HealthState::Serving { connections_exhausted: false }));
            let now = health(false, HealthState::Joined).with_donor_grace(before.as_ref());
            assert_eq!(now, health(healthy, HealthState::Joined), "{before:?}");
        }
        let left = health(false, HealthState::Stopping).with_donor_grace(Some(&health(true, HealthState::Donor)));
        assert!(!left.healthy);
    }

    // Covers: T6, T13
    #[test]
    fn impaired_member_stays_healthy_when_no_peer_serves() {
        let full = || HealthState::DiskFault("/store: a small write fails".into());
        for (healthy, state, peer_is_serving, expected) in [
            (false, full(), true, false),
            (false, full(), false, true),
            (false, HealthState::NonPrimary(1), false, false),
            (false, HealthState::Stopping, false, false),
            (true, HealthState::Serving { connections_exhausted: false }, true, true),
        ] {
            let health = MemberHealth { healthy, state }.with_last_member_fallback(peer_is_serving);
            assert_eq!(health.healthy, expected, "{health} {peer_is_serving}");
        }
    }

    // Covers: K4, K5, K14, S2, S9, T6, T13
    #[test]
    fn every_state_maps_to_its_health_code() {
        use galera::wsrep::WsrepClusterStatus::Disconnected;
        use galera::wsrep::WsrepClusterStatus::NonPrimary;
        use galera::wsrep::WsrepClusterStatus::Primary;
        use galera::wsrep::WsrepLocalState::Donor;
        use galera::wsrep::WsrepLocalState::Inconsistent;
        use galera::wsrep::WsrepLocalState::Initialized;
        use galera::wsrep::WsrepLocalState::Joined;
        use galera::wsrep::WsrepLocalState::Joining;
        use galera::wsrep::WsrepLocalState::Synced;
        let live = |status, state| primary_member(0, 9, &[0]).with_wsrep_state(status, state);
        let with_sql = |sql| {
            let mut o = running(0, 9);
            o.sql = sql;
            o
        };
        let wedged = {
            let mut o = running(0, 9);
            o.monitoring.listening_ports.galera = true;
            o
        };
        let receiving = {
            let mut o = running(0, 9);
            o.process.as_mut().unwrap().has_sst_script = true;
            o
        };
        let read_only = {
            let mut o = primary_member(0, 9, &[0]);
            o.wsrep.as_mut().unwrap().read_only = true;
            o
        };
        let nil = {
            let mut o = primary_member(0, 9, &[0]);
            o.wsrep.as_mut().unwrap().cluster_state_uuid = None;
            o
        };
        let stalled = |running_statement: Option<&str>| {
            primary_member(0, 9, &[0]).with(|o| {
                let cause = running_statement.map_or(StallCause::RowLock, |s| StallCause::LongStatement(s.into()));
                o.write_stall = Some(WriteStall { stalled_secs: 31, cause, ..WriteStall::default() });
            })
        };
        let full = |seconds| {
            primary_member(0, 9, &[0]).with(|o| {
                (o.monitoring.host.tmpdir_write_error, o.monitoring.host.tmpdir_write_error_secs) =
                    (Some("/tmp: a small write fails".into()), seconds);
            })
        };
        let logs_full = primary_member(0, 9, &[0])
            .with(|o| o.monitoring.host.logdir_write_error = Some("/log: a small write fails".into()));
        let hangs = primary_member(0, 9, &[0]).with(|o| {
            (o.monitoring.host.datadir_write_error, o.monitoring.host.datadir_write_error_secs) =
                (Some("/store: hangs".into()), 31);
        });
        let broken = BrokenDefault { variable: "tx_read_only".into(), value: "1".into() };
        let waiting =
            |state| live(Primary, state).with(|o| o.monitoring.lost_data.restore_wait = Some(RestoreWait::NotListed));
        let strict = HealthPolicy { available_when_donor: false, available_when_read_only: false };
        let lenient = HealthPolicy { available_when_donor: true, available_when_read_only: true };
        for (observation, policy, expected) in [
            (live(Primary, Synced), strict, "synced"),
            (live(Primary, Donor), lenient, "synced"),
            (live(Primary, Donor), strict, "not synced"),
            (live(Primary, Joined), lenient, "joined"),
            (live(Primary, Joining), lenient, "joining"),
            (live(NonPrimary, Initialized), lenient, "non-primary"),
            (live(NonPrimary, Synced), lenient, "non-primary"),
            (live(NonPrimary, Joining), lenient, "joining"),
            (live(Disconnected, Initialized), lenient, "disconnected"),
            (live(Disconnected, Inconsistent), lenient, "inconsistent"),
            (live(Primary, Initialized).with_wsrep(|w| w.wsrep_on = false), lenient, "wsrep-disabled"),
            (live(Primary, Synced).with_phase(SupervisorPhase::Stopping), lenient, "leaving"),
            (live(Primary, Synced).with_wsrep(|w| w.reject_queries = true), lenient, "rejecting"),
            (live(Primary, Synced).with(|o| o.monitoring.broken_defaults = vec![broken]), lenient, "misconfigured"),
            (waiting(Synced), lenient, "awaiting-restore"),
            (waiting(Donor), lenient, "awaiting-restore"),
            (waiting(Synced).with(|o| o.out_of_rotation = true), lenient, "awaiting-restore"),
            (read_only.clone(), strict, "read-only"),
            (read_only, lenient, "synced"),
            (nil, lenient, "nil-state-uuid"),
            (wedged, lenient, "waiting-for-primary"),
            (receiving, lenient, "joining"),
            (stalled(None), lenient, "writes-stalled"),
            (stalled(None).with_wsrep(|w| w.reject_queries = true), lenient, "rejecting"),
            (stalled(Some("session 9 (ALTER TABLE)")), lenient, "synced"),
            (full(14), lenient, "synced"),
            (full(15), lenient, "disk-fault"),
            (hangs.clone().with(|o| o.monitoring.host.datadir_write_error_secs = 29), lenient, "synced"),
            (hangs, lenient, "disk-fault"),
            (logs_full, lenient, "synced"),
            (running(0, 9).with(|o| o.process.as_mut().unwrap().is_offline_run = true), lenient, "recovering"),
            (running(0, 9), lenient, "starting"),
            (with_sql(SqlProbe::TimedOut), lenient, "hung"),
            (with_sql(SqlProbe::TooManyConnections), lenient, "too-many-connections"),
            (live(Primary, Synced).with(|o| o.sql = SqlProbe::TooManyConnections), lenient, "synced"),
            (live(NonPrimary, Synced).with(|o| o.sql = SqlProbe::TooManyConnections), lenient, "non-primary"),
            (with_sql(SqlProbe::AccessDenied), lenient, "denied"),
            (down_member(0, 9), lenient, "stopped"),
            (down_member(0, 9).fenced(), lenient, "fenced"),
        ] {
            let actual = evaluate_health(&observation, policy);
            assert_eq!(actual.state.code(), expected, "{actual}");
            assert_eq!(actual.healthy, expected == "synced");
        }
        // A fault below the threshold leaves the member healthy, but disqualifies it from taking over clients.
        let early_fault = full(14);
        assert!(evaluate_health(&early_fault, lenient).healthy && !is_healthy_and_unimpaired(&early_fault, lenient));
        assert!(!is_healthy_and_unimpaired(&stalled(Some("session 9 (ALTER TABLE)")), lenient));
        assert!(is_healthy_and_unimpaired(&live(Primary, Synced), lenient));
    }

    #[test]
    fn mysql_status_reports_monit_states() {
        let rows = [
            (non_primary_member(0, 9, 1), "running"),
            (down_member(0, 9), "initializing"),
            (down_member(0, 9).fenced(), "stopped"),
            (running(0, 9).with_phase(SupervisorPhase::Stopping), "pending"),
            (down_member(0, 9).without_supervisor(), "stopped"),
            (running(0, 9).without_supervisor(), "failing"),
        ];
        table_test::check_all_rows(rows, |(observation, expected)| assert_eq!(monit_status(&observation), expected));
    }
}
