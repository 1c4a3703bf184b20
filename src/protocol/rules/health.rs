//! Is this member fit for clients? One word for each condition, the same for every health route; the sentence is made
//! in `words`.

use std::fmt;

use galera::wsrep::{WsrepClusterStatus, WsrepLocalState, WsrepStatus};

use super::stall_damping::DAMPING_PERIOD;
use crate::types::observation::{Observation, SqlProbe, SupervisorPhase, SupervisorPoll, WriteStall};

/// What a health route answers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberHealth {
    /// Whether clients may be sent here.
    pub healthy: bool,
    /// How the member is.
    pub state: HealthState,
}

/// How a member is, as its clients meet it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum HealthState {
    /// It serves; whether all connections are taken.
    Serving {
        /// Whether there is none left (1040).
        connections_exhausted: bool,
    },
    /// It is being stopped.
    Stopping,
    /// It could serve, and an operator has taken it out.
    OutOfRotation,
    /// `wsrep_on` is OFF.
    WsrepOff,
    /// The others voted it out.
    Inconsistent,
    /// It is in no group of members.
    Disconnected,
    /// It receives what it has missed.
    JoiningNonPrimary,
    /// It sees so many members, which is no quorum.
    NonPrimary(u32),
    /// It receives its state.
    Joining,
    /// It has its state, and catches up.
    Joined,
    /// It is a donor, or desynced by hand.
    Donor,
    /// It is not Synced, and has so many transactions to apply. Told to readers only.
    ApplyLag(u64),
    /// What Galera calls it.
    Initialized(String),
    /// `wsrep_ready` is OFF.
    NotReady,
    /// The cluster runs on the nil history.
    NilStateUuid,
    /// `read_only` is ON.
    ReadOnly,
    /// `wsrep_reject_queries` is set.
    RejectingQueries,
    /// Writes do not get through.
    WritesStalled(Box<WriteStall>),
    /// They did not a short while ago, or a directory took none.
    RecentlyStalled,
    /// A directory that it needs takes no write.
    DiskFault(String),
    /// It does not answer a new connection in time.
    Unresponsive,
    /// No connection is left (1040).
    TooManyConnections,
    /// It refuses the agent's user (1045).
    AccessDenied,
    /// It answers with this error.
    SqlError(String),
    /// It answers, and has no Galera status.
    NoWsrepStatus,
    /// Its position is being found.
    RecoveringPosition,
    /// 4567 is open and 3306 is not: it waits for a primary component.
    WaitingForPrimary,
    /// `mariadbd` runs, and has not opened SQL.
    Starting,
    /// An order holds it, as this says.
    Fenced(String),
    /// `galera-start` runs, and `mariadbd` does not: what it is at.
    ServerStopped(String),
    /// Neither runs: why.
    SupervisorDown(String),
    /// The agent has no recent observation.
    Unreachable,
}

impl HealthState {
    /// Whether writes hang or fail at a member that Galera calls well. That may come and go: see [`super::hold_down`].
    pub fn is_write_impaired(&self) -> bool {
        matches!(self, HealthState::WritesStalled(_) | HealthState::DiskFault(_))
    }

    /// The same in one word, which programs may rely on.
    pub fn code(&self) -> &'static str {
        match self {
            HealthState::Serving { .. } => "synced",
            HealthState::Stopping => "leaving",
            HealthState::OutOfRotation => "out",
            HealthState::WsrepOff => "outside-galera",
            HealthState::Inconsistent => "inconsistent",
            HealthState::Disconnected => "disconnected",
            HealthState::JoiningNonPrimary | HealthState::Joining => "joining",
            HealthState::NonPrimary(_) => "non-primary",
            HealthState::Joined => "joined",
            HealthState::Donor => "not synced",
            HealthState::ApplyLag(_) => "behind",
            HealthState::Initialized(_) => "initialized",
            HealthState::NotReady => "not-ready",
            HealthState::NilStateUuid => "nil-history",
            HealthState::ReadOnly => "read-only",
            HealthState::RejectingQueries => "rejecting",
            HealthState::WritesStalled(_) | HealthState::RecentlyStalled => "writes-stalled",
            HealthState::DiskFault(_) => "disk-fault",
            HealthState::Unresponsive => "hung",
            HealthState::TooManyConnections => "too-many-connections",
            HealthState::AccessDenied => "denied",
            HealthState::SqlError(_) => "failing",
            HealthState::NoWsrepStatus => "no-galera",
            HealthState::RecoveringPosition => "recovering",
            HealthState::WaitingForPrimary => "waiting-for-primary",
            HealthState::Starting => "starting",
            HealthState::Fenced(_) => "held",
            HealthState::ServerStopped(_) | HealthState::SupervisorDown(_) => "stopped",
            HealthState::Unreachable => "blind",
        }
    }
}

impl fmt::Display for HealthState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            HealthState::Serving { connections_exhausted: false } => "serves",
            HealthState::Serving { connections_exhausted: true } => {
                "serves, and has no connection left for others (error 1040)"
            }
            HealthState::Stopping => "this member is being stopped",
            HealthState::OutOfRotation => {
                "an operator has taken this member out; `galera-ctl member in` on its VM ends that"
            }
            HealthState::WsrepOff => "wsrep_on is OFF: what is written here reaches no other member",
            HealthState::Inconsistent => "this member's data differs from the others'; they voted it out",
            HealthState::Disconnected => {
                "mariadbd runs, but is in no group of members; it needs a restart, which galera-start does"
            }
            HealthState::JoiningNonPrimary => "this member is receiving what it has missed (IST)",
            HealthState::NonPrimary(size) => {
                return write!(
                    f,
                    "this member sees {size} of the members, which is no quorum; it refuses statements (error 1047)"
                );
            }
            HealthState::Joining => "this member is receiving its state",
            HealthState::Joined => "this member has its state and is catching up",
            HealthState::Donor => "this member is a donor, or desynced by hand",
            HealthState::ApplyLag(queue) => {
                return write!(f, "this member is not Synced, and has {queue} transactions to apply");
            }
            HealthState::Initialized(comment) => return write!(f, "Galera says {comment}"),
            HealthState::NotReady => "wsrep_ready is OFF: statements are refused",
            HealthState::NilStateUuid => {
                "the cluster runs with the all-zero UUID, so positions cannot be compared. Stop all members, then \
                 bootstrap"
            }
            HealthState::RejectingQueries => "wsrep_reject_queries is set: statements are refused (error 1047)",
            HealthState::ReadOnly => "read_only is ON",
            HealthState::WritesStalled(stall) => {
                return write!(
                    f,
                    "writes have not got through for {} s: {}",
                    stall.stalled_secs, stall.blocked_statement
                );
            }
            HealthState::RecentlyStalled => {
                let seconds = DAMPING_PERIOD.as_secs();
                return write!(
                    f,
                    "writes hung or failed here a short while ago; it takes clients again {seconds} s after that"
                );
            }
            HealthState::Unresponsive => "mariadbd runs and does not answer a new connection in time",
            HealthState::TooManyConnections => "the server is running and has no free connections (error 1040)",
            HealthState::AccessDenied => "the server is running and refuses this agent's user (error 1045)",
            HealthState::SqlError(reason) => return write!(f, "the server answers with an error: {reason}"),
            HealthState::NoWsrepStatus => "the server answers, and has no Galera status",
            HealthState::RecoveringPosition => "finding its position after a crash",
            HealthState::WaitingForPrimary => {
                "mariadbd is connected to its group (4567) and has not opened SQL (3306): it waits for a primary \
                 component"
            }
            HealthState::Starting => "mariadbd runs and has not opened SQL yet",
            HealthState::DiskFault(reason) | HealthState::Fenced(reason) | HealthState::ServerStopped(reason) => reason,
            HealthState::SupervisorDown(reason) => return write!(f, "mariadbd does not run; {reason}"),
            HealthState::Unreachable => "the agent has no recent observation of its member",
        })
    }
}

impl MemberHealth {
    /// Where the agent has no recent observation of its member.
    pub const UNREACHABLE: MemberHealth = MemberHealth { healthy: false, state: HealthState::Unreachable };

    /// The same after what it was before. A donor that served clients catches up when it is done, for a second mostly,
    /// and they stay: after a backup, say. A joiner has served nobody yet.
    pub fn with_donor_grace(self, previous: Option<&MemberHealth>, policy: HealthPolicy) -> MemberHealth {
        let was_serving = policy.available_when_donor && previous.is_some_and(|previous| previous.healthy);
        MemberHealth { healthy: self.healthy || was_serving && self.state == HealthState::Joined, ..self }
    }

    /// The same for clients that read what was written elsewhere. Flow control keeps a Synced member close to the
    /// others. Nobody waits for any other one: a donor, or one with a global read lock, falls behind without a bound.
    pub fn for_readers(self, wsrep: Option<&WsrepStatus>) -> MemberHealth {
        let behind = wsrep.filter(|w| self.healthy && !w.is_synced() && w.local_recv_queue > 0);
        behind.map_or(self, |w| MemberHealth { healthy: false, state: HealthState::ApplyLag(w.local_recv_queue) })
    }

    /// The same where clients have another member to go to, or none. Where a disk is full or writes hang on all, each
    /// goes on with what it can do: all that clients read would be gone otherwise. So does one that was taken out.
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

/// What counts as fit besides Synced; properties of the job.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HealthPolicy {
    /// A donor serves.
    pub available_when_donor: bool,
    /// A server with `read_only` serves.
    pub available_when_read_only: bool,
}

/// How this member is. A running process, an open port or a socket file prove nothing (S2, K4): only a
/// fresh connection that answers does.
pub fn evaluate_health(observation: &Observation, policy: HealthPolicy) -> MemberHealth {
    let state = match health_state(observation, policy) {
        HealthState::Serving { .. } if observation.out_of_rotation => HealthState::OutOfRotation,
        HealthState::Serving { .. } if observation.stall_damping_active => HealthState::RecentlyStalled,
        other => other,
    };
    MemberHealth { healthy: matches!(state, HealthState::Serving { .. }), state }
}

/// Whether the clients of a member that is hindered are better off at this one: it serves, and nothing of that kind has
/// even begun there. Where it begins on all at about the same time, clients would be sent around otherwise.
pub fn is_healthy_and_unimpaired(observation: &Observation, policy: HealthPolicy) -> bool {
    !has_write_impairment(observation) && evaluate_health(observation, policy).healthy
}

/// Whether its writes hang, or a disk of it takes none, for however short a time.
pub fn has_write_impairment(observation: &Observation) -> bool {
    observation.write_stall.is_some()
        || observation.host.datadir_write_error.is_some()
        || observation.host.tmpdir_write_error.is_some()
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
        (_, WsrepLocalState::Joined) => HealthState::Joined,
        (_, WsrepLocalState::Donor) if !policy.available_when_donor => HealthState::Donor,
        (_, WsrepLocalState::Synced | WsrepLocalState::Donor) => match serving_state(wsrep, &observation.sql, policy) {
            serving_state @ HealthState::Serving { .. } => write_impairment(observation).unwrap_or(serving_state),
            // A hindered member may be fit as the last one. This one never is.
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
        // Who is connected is served, and nobody is better off cut: others would take the places at the next one.
        HealthState::Serving { connections_exhausted: matches!(sql, SqlProbe::TooManyConnections) }
    }
}

/// What keeps a member that Galera calls well from doing what clients ask for: they are better off at another one. What
/// ends by itself is waited for.
fn write_impairment(observation: &Observation) -> Option<HealthState> {
    /// A moment's fault is none of the member's.
    const DISK_FAULT_THRESHOLD_SECS: u64 = 30;
    let host = &observation.host;
    match (&observation.write_stall, &host.datadir_write_error, &host.tmpdir_write_error) {
        (_, Some(fault), _) if host.datadir_write_error_secs >= DISK_FAULT_THRESHOLD_SECS => {
            Some(HealthState::DiskFault(fault.clone()))
        }
        (.., Some(fault)) if host.tmpdir_write_error_secs >= DISK_FAULT_THRESHOLD_SECS => {
            Some(HealthState::DiskFault(fault.clone()))
        }
        (Some(stall), ..) if stall.running_statement.is_none() => {
            Some(HealthState::WritesStalled(Box::new(stall.clone())))
        }
        _ => None,
    }
}

fn is_stopping(observation: &Observation) -> bool {
    observation.supervisor.status().is_some_and(|s| s.phase == SupervisorPhase::Stopping)
}

/// Why there is no answer from SQL, from what else is known (S9, K5).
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
        // 4567 without 3306: connected to the group or trying to, and SQL not opened.
        (Some(_), SqlProbe::Closed { .. }) if observation.listening_ports.galera => HealthState::WaitingForPrimary,
        (Some(_), SqlProbe::Closed { .. }) => HealthState::Starting,
        (None, _) => match &observation.supervisor {
            SupervisorPoll::Present(supervisor) if supervisor.phase == SupervisorPhase::Fenced => {
                HealthState::Fenced(supervisor.detail.clone())
            }
            SupervisorPoll::Present(supervisor) => HealthState::ServerStopped(supervisor.detail.clone()),
            SupervisorPoll::Absent { reason } => HealthState::SupervisorDown(reason.clone()),
        },
    }
}

/// `/mysql_status` as Cloud Foundry's clients know it, in monit's words.
pub fn monit_status(observation: &Observation) -> &'static str {
    match (&observation.supervisor, &observation.process, &observation.wsrep) {
        (_, _, Some(_)) => "running",
        (SupervisorPoll::Absent { .. }, None, _) => "stopped",
        (SupervisorPoll::Absent { .. }, Some(_), _) => "failing",
        (SupervisorPoll::Present(supervisor), _, _) => match supervisor.phase {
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
    fn lagging_unsynced_member_is_unhealthy_for_readers() {
        let rows = [
            (WsrepLocalState::Synced, 9, (true, "synced")),
            (WsrepLocalState::Donor, 0, (true, "synced")),
            (WsrepLocalState::Donor, 1, (false, "behind")),
            (WsrepLocalState::Joining, 1, (false, "joining")),
        ];
        table_test::check_all_rows(rows, |(state, queue, expected)| {
            let o = primary_member(0, 9, &[0, 1])
                .with_wsrep_state(WsrepClusterStatus::Primary, state)
                .with_wsrep(|w| w.local_recv_queue = queue);
            let actual =
                evaluate_health(&o, HealthPolicy { available_when_donor: true, available_when_read_only: false })
                    .for_readers(o.wsrep.as_ref());
            assert_eq!((actual.healthy, actual.state.code()), expected, "{state:?}, {queue}");
        });
    }

    #[test]
    fn donor_stays_healthy_while_catching_up() {
        let policy = |available_when_donor| HealthPolicy { available_when_donor, available_when_read_only: false };
        let health = |healthy, state| MemberHealth { healthy, state };
        for (before, available_when_donor, healthy) in
            [(Some(true), true, true), (Some(true), false, false), (Some(false), true, false), (None, true, false)]
        {
            let before = before.map(|healthy| health(healthy, HealthState::Serving { connections_exhausted: false }));
            let now =
                health(false, HealthState::Joined).with_donor_grace(before.as_ref(), policy(available_when_donor));
            assert_eq!(now, health(healthy, HealthState::Joined), "{before:?} {available_when_donor}");
        }
        let left = health(false, HealthState::Stopping)
            .with_donor_grace(Some(&health(true, HealthState::Donor)), policy(true));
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
            o.listening_ports.galera = true;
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
                let (blocked_statement, running_statement) =
                    ("session 118 (ALTER TABLE) is \"x\"".to_owned(), running_statement.map(str::to_owned));
                o.write_stall = Some(WriteStall {
                    stalled_secs: 31,
                    blocked_statement,
                    running_statement,
                    ..WriteStall::default()
                });
            })
        };
        let full = |seconds| {
            primary_member(0, 9, &[0]).with(|o| {
                (o.host.tmpdir_write_error, o.host.tmpdir_write_error_secs) =
                    (Some("/tmp: a small write fails".into()), seconds);
            })
        };
        let logs_full =
            primary_member(0, 9, &[0]).with(|o| o.host.logdir_write_error = Some("/log: a small write fails".into()));
        let hangs = primary_member(0, 9, &[0]).with(|o| {
            (o.host.datadir_write_error, o.host.datadir_write_error_secs) = (Some("/store: hangs".into()), 31);
        });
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
            (live(Primary, Initialized).with_wsrep(|w| w.wsrep_on = false), lenient, "outside-galera"),
            (live(Primary, Synced).with_phase(SupervisorPhase::Stopping), lenient, "leaving"),
            (live(Primary, Synced).with_wsrep(|w| w.reject_queries = true), lenient, "rejecting"),
            (read_only.clone(), strict, "read-only"),
            (read_only, lenient, "synced"),
            (nil, lenient, "nil-history"),
            (wedged, lenient, "waiting-for-primary"),
            (receiving, lenient, "joining"),
            (stalled(None), lenient, "writes-stalled"),
            (stalled(None).with_wsrep(|w| w.reject_queries = true), lenient, "rejecting"),
            (stalled(Some("session 9 (ALTER TABLE)")), lenient, "synced"),
            (live(Primary, Synced).with(|o| o.stall_damping_active = true), lenient, "writes-stalled"),
            (full(29), lenient, "synced"),
            (full(30), lenient, "disk-fault"),
            (hangs.clone().with(|o| o.host.datadir_write_error_secs = 29), lenient, "synced"),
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
            (down_member(0, 9).fenced(), lenient, "held"),
        ] {
            let actual = evaluate_health(&observation, policy);
            assert_eq!(actual.state.code(), expected, "{actual}");
            assert_eq!(actual.healthy, expected == "synced");
        }
        // What only begins leaves a member fit, and yet no better place for the clients of another one.
        let early_fault = full(29);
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
