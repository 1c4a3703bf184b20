//! Is this member fit for clients? One word for each condition, the same for every health route; the sentence is made
//! in `words`.

use super::observation::{Observation, Phase, Sql, SupervisorSight, WriteStall};
use crate::galera::wsrep::{ClusterStatus, LocalState, Wsrep};

/// What a health route answers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Health {
    /// Whether clients may be sent here.
    pub fit: bool,
    /// How the member is.
    pub condition: Condition,
}

/// How a member is, as its clients meet it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Condition {
    /// It serves; whether all connections are taken.
    Serves {
        /// Whether there is none left (1040).
        full: bool,
    },
    /// It is being stopped.
    Leaving,
    /// It could serve, and an operator has taken it out.
    Out,
    /// `wsrep_on` is OFF.
    OutsideGalera,
    /// The others voted it out.
    VotedOut,
    /// It is in no group of members.
    InNoGroup,
    /// It receives what it has missed.
    Missed,
    /// It sees so many members, which is no quorum.
    NonPrimary(u32),
    /// It receives its state.
    Joining,
    /// It has its state, and catches up.
    CatchingUp,
    /// It is a donor, or desynced by hand.
    Donor,
    /// It is not Synced, and has so many transactions to apply. Told to readers only.
    Behind(u64),
    /// What Galera calls it.
    GaleraSays(String),
    /// `wsrep_ready` is OFF.
    NotReady,
    /// The cluster runs on the nil history.
    NilHistory,
    /// `read_only` is ON.
    ReadOnly,
    /// `wsrep_reject_queries` is set.
    Rejecting,
    /// Writes do not get through.
    WritesStalled(Box<WriteStall>),
    /// They did not a short while ago, or a directory took none.
    StalledLately,
    /// A directory that it needs takes no write.
    DiskFault(String),
    /// It does not answer a new connection in time.
    Hung,
    /// No connection is left (1040).
    NoConnectionLeft,
    /// It refuses the agent's user (1045).
    Denied,
    /// It answers with this error.
    Failing(String),
    /// It answers, and has no Galera status.
    NoStatus,
    /// Its position is being found.
    Recovering,
    /// 4567 is open and 3306 is not: it waits for a primary component.
    WaitingForPrimary,
    /// `mariadbd` runs, and has not opened SQL.
    Starting,
    /// An order holds it, as this says.
    Held(String),
    /// `galera-start` runs, and `mariadbd` does not: what it is at.
    Stopped(String),
    /// Neither runs: why.
    Down(String),
    /// The agent has no recent observation.
    Blind,
}

impl Condition {
    /// Whether writes hang or fail at a member that Galera calls well. That may come and go: see [`super::hold_down`].
    pub fn hinders_writes(&self) -> bool {
        matches!(self, Condition::WritesStalled(_) | Condition::DiskFault(_))
    }

    /// The same in one word, which programs may rely on.
    pub fn word(&self) -> &'static str {
        match self {
            Condition::Serves { .. } => "synced",
            Condition::Leaving => "leaving",
            Condition::Out => "out",
            Condition::OutsideGalera => "outside-galera",
            Condition::VotedOut => "inconsistent",
            Condition::InNoGroup => "disconnected",
            Condition::Missed | Condition::Joining => "joining",
            Condition::NonPrimary(_) => "non-primary",
            Condition::CatchingUp => "joined",
            Condition::Donor => "not synced",
            Condition::Behind(_) => "behind",
            Condition::GaleraSays(_) => "initialized",
            Condition::NotReady => "not-ready",
            Condition::NilHistory => "nil-history",
            Condition::ReadOnly => "read-only",
            Condition::Rejecting => "rejecting",
            Condition::WritesStalled(_) | Condition::StalledLately => "writes-stalled",
            Condition::DiskFault(_) => "disk-fault",
            Condition::Hung => "hung",
            Condition::NoConnectionLeft => "too-many-connections",
            Condition::Denied => "denied",
            Condition::Failing(_) => "failing",
            Condition::NoStatus => "no-galera",
            Condition::Recovering => "recovering",
            Condition::WaitingForPrimary => "waiting-for-primary",
            Condition::Starting => "starting",
            Condition::Held(_) => "held",
            Condition::Stopped(_) | Condition::Down(_) => "stopped",
            Condition::Blind => "blind",
        }
    }
}

impl Health {
    /// Where the agent has no recent observation of its member.
    pub const BLIND: Health = Health { fit: false, condition: Condition::Blind };

    /// The same after what it was before. A donor that served clients catches up when it is done, for a second mostly,
    /// and they stay: after a backup, say. A joiner has served nobody yet.
    pub fn after(self, before: Option<&Health>, fitness: Fitness) -> Health {
        let served = fitness.when_donor && before.is_some_and(|before| before.fit);
        Health { fit: self.fit || served && self.condition == Condition::CatchingUp, ..self }
    }

    /// The same for clients that read what was written elsewhere. Flow control keeps a Synced member close to the
    /// others. Nobody waits for any other one: a donor, or one with a global read lock, falls behind without a bound.
    pub fn for_readers(self, wsrep: Option<&Wsrep>) -> Health {
        let behind = wsrep.filter(|w| self.fit && !w.is_synced() && w.local_recv_queue > 0);
        behind.map_or(self, |w| Health { fit: false, condition: Condition::Behind(w.local_recv_queue) })
    }

    /// The same where clients have another member to go to, or none. Where a disk is full or writes hang on all, each
    /// goes on with what it can do: all that clients read would be gone otherwise. So does one that was taken out.
    pub fn beside(self, another_serves: bool) -> Health {
        let hindered = self.condition.hinders_writes() || self.condition == Condition::Out;
        Health { fit: self.fit || hindered && !another_serves, ..self }
    }
}

/// What counts as fit besides Synced; properties of the job.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Fitness {
    /// A donor serves.
    pub when_donor: bool,
    /// A server with `read_only` serves.
    pub when_read_only: bool,
}

/// How this member is. A running process, an open port or a socket file prove nothing (S2, K4): only a
/// fresh connection that answers does.
pub fn health(of: &Observation, fitness: Fitness) -> Health {
    let condition = match condition(of, fitness) {
        Condition::Serves { .. } if of.out => Condition::Out,
        Condition::Serves { .. } if of.held_down => Condition::StalledLately,
        other => other,
    };
    Health { fit: matches!(condition, Condition::Serves { .. }), condition }
}

/// Whether the clients of a member that is hindered are better off at this one: it serves, and nothing of that kind has
/// even begun there. Where it begins on all at about the same time, clients would be sent around otherwise.
pub fn unhindered(of: &Observation, fitness: Fitness) -> bool {
    !hindrance_begins(of) && health(of, fitness).fit
}

/// Whether its writes hang, or a disk of it takes none, for however short a time.
pub fn hindrance_begins(of: &Observation) -> bool {
    of.stalled.is_some() || of.host.write_fault.is_some() || of.host.tmp_fault.is_some()
}

fn condition(of: &Observation, fitness: Fitness) -> Condition {
    let Some(wsrep) = &of.wsrep else { return without_sql(of) };
    if leaving(of) {
        return Condition::Leaving;
    }
    if !wsrep.on {
        return Condition::OutsideGalera;
    }
    match (wsrep.cluster_status, wsrep.local_state) {
        (_, LocalState::Inconsistent) => Condition::VotedOut,
        (ClusterStatus::Disconnected, _) => Condition::InNoGroup,
        (ClusterStatus::NonPrimary, LocalState::Joining) => Condition::Missed,
        (ClusterStatus::NonPrimary, _) => Condition::NonPrimary(wsrep.cluster_size),
        (_, LocalState::Joining) => Condition::Joining,
        (_, LocalState::Joined) => Condition::CatchingUp,
        (_, LocalState::Donor) if !fitness.when_donor => Condition::Donor,
        (_, LocalState::Synced | LocalState::Donor) => match serving(wsrep, &of.sql, fitness) {
            serves @ Condition::Serves { .. } => hindered(of).unwrap_or(serves),
            // A hindered member may be fit as the last one. This one never is.
            unfit => unfit,
        },
        (_, LocalState::Initialized) => Condition::GaleraSays(wsrep.local_state_comment.clone()),
    }
}

fn serving(wsrep: &Wsrep, sql: &Sql, fitness: Fitness) -> Condition {
    if !wsrep.ready {
        Condition::NotReady
    } else if wsrep.cluster_state_uuid.is_none() {
        Condition::NilHistory
    } else if wsrep.reject_queries {
        Condition::Rejecting
    } else if wsrep.read_only && !fitness.when_read_only {
        Condition::ReadOnly
    } else {
        // Who is connected is served, and nobody is better off cut: others would take the places at the next one.
        Condition::Serves { full: matches!(sql, Sql::TooManyConnections) }
    }
}

/// What keeps a member that Galera calls well from doing what clients ask for: they are better off at another one. What
/// ends by itself is waited for.
fn hindered(of: &Observation) -> Option<Condition> {
    /// A moment's fault is none of the member's.
    const LASTING: u64 = 30;
    let host = &of.host;
    match (&of.stalled, &host.write_fault, &host.tmp_fault) {
        (_, Some(fault), _) if host.write_fault_seconds >= LASTING => Some(Condition::DiskFault(fault.clone())),
        (.., Some(fault)) if host.tmp_fault_seconds >= LASTING => Some(Condition::DiskFault(fault.clone())),
        (Some(stall), ..) if stall.behind.is_none() => Some(Condition::WritesStalled(Box::new(stall.clone()))),
        _ => None,
    }
}

fn leaving(of: &Observation) -> bool {
    of.supervisor.present().is_some_and(|s| s.phase == Phase::Stopping)
}

/// Why there is no answer from SQL, from what else is known (S9, K5).
fn without_sql(of: &Observation) -> Condition {
    if leaving(of) {
        return Condition::Leaving;
    }
    match (&of.process, &of.sql) {
        (Some(_), Sql::TimedOut) => Condition::Hung,
        (Some(_), Sql::TooManyConnections) => Condition::NoConnectionLeft,
        (Some(_), Sql::Denied) => Condition::Denied,
        (Some(_), Sql::Failed { why }) => Condition::Failing(why.clone()),
        (Some(_), Sql::Open { .. }) => Condition::NoStatus,
        (Some(process), Sql::Closed { .. }) if process.recovering => Condition::Recovering,
        (Some(process), Sql::Closed { .. }) if process.state_transfer => Condition::Joining,
        // 4567 without 3306: connected to the group or trying to, and SQL not opened.
        (Some(_), Sql::Closed { .. }) if of.ports.galera => Condition::WaitingForPrimary,
        (Some(_), Sql::Closed { .. }) => Condition::Starting,
        (None, _) => match &of.supervisor {
            SupervisorSight::Present(supervisor) if supervisor.phase == Phase::Held => {
                Condition::Held(supervisor.detail.clone())
            }
            SupervisorSight::Present(supervisor) => Condition::Stopped(supervisor.detail.clone()),
            SupervisorSight::Absent { why } => Condition::Down(why.clone()),
        },
    }
}

/// `/mysql_status` as Cloud Foundry's clients know it, in monit's words.
pub fn monit_word(of: &Observation) -> &'static str {
    match (&of.supervisor, &of.process, &of.wsrep) {
        (_, _, Some(_)) => "running",
        (SupervisorSight::Absent { .. }, None, _) => "stopped",
        (SupervisorSight::Absent { .. }, Some(_), _) => "failing",
        (SupervisorSight::Present(supervisor), _, _) => match supervisor.phase {
            Phase::Held => "stopped",
            Phase::Stopping => "pending",
            Phase::Preparing | Phase::Recovering | Phase::Waiting | Phase::Starting | Phase::Serving => "initializing",
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::situation::*;

    #[test]
    fn readers_are_kept_from_a_member_that_nobody_waits_for() {
        let rows = [
            (LocalState::Synced, 9, (true, "synced")),
            (LocalState::Donor, 0, (true, "synced")),
            (LocalState::Donor, 1, (false, "behind")),
            (LocalState::Joining, 1, (false, "joining")),
        ];
        crate::rows::every(rows, |(state, queue, expected)| {
            let o = primary(0, 9, &[0, 1]).state(ClusterStatus::Primary, state).wsrep(|w| w.local_recv_queue = queue);
            let found = health(&o, Fitness { when_donor: true, when_read_only: false }).for_readers(o.wsrep.as_ref());
            assert_eq!((found.fit, found.condition.word()), expected, "{state:?}, {queue}");
        });
    }

    #[test]
    fn a_donor_keeps_its_clients_when_it_is_done() {
        let fitness = |when_donor| Fitness { when_donor, when_read_only: false };
        let told = |fit, condition| Health { fit, condition };
        for (before, when_donor, fit) in
            [(Some(true), true, true), (Some(true), false, false), (Some(false), true, false), (None, true, false)]
        {
            let before = before.map(|fit| told(fit, Condition::Serves { full: false }));
            let now = told(false, Condition::CatchingUp).after(before.as_ref(), fitness(when_donor));
            assert_eq!(now, told(fit, Condition::CatchingUp), "{before:?} {when_donor}");
        }
        let left = told(false, Condition::Leaving).after(Some(&told(true, Condition::Donor)), fitness(true));
        assert!(!left.fit);
    }

    #[test]
    fn t6_t13_the_last_member_is_not_taken_away() {
        let full = || Condition::DiskFault("/store: a small write fails".into());
        for (fit, condition, another_serves, expected) in [
            (false, full(), true, false),
            (false, full(), false, true),
            (false, Condition::NonPrimary(1), false, false),
            (false, Condition::Leaving, false, false),
            (true, Condition::Serves { full: false }, true, true),
        ] {
            let told = Health { fit, condition }.beside(another_serves);
            assert_eq!(told.fit, expected, "{told} {another_serves}");
        }
    }

    #[test]
    fn k4_k5_k14_s2_s9_t6_t13_every_state_has_its_word() {
        use crate::galera::wsrep::ClusterStatus::{Disconnected, NonPrimary, Primary};
        use crate::galera::wsrep::LocalState::{Donor, Inconsistent, Initialized, Joined, Joining, Synced};
        let live = |status, state| primary(0, 9, &[0]).state(status, state);
        let met = |sql| {
            let mut o = running(0, 9);
            o.sql = sql;
            o
        };
        let wedged = {
            let mut o = running(0, 9);
            o.ports.galera = true;
            o
        };
        let receiving = {
            let mut o = running(0, 9);
            o.process.as_mut().unwrap().state_transfer = true;
            o
        };
        let read_only = {
            let mut o = primary(0, 9, &[0]);
            o.wsrep.as_mut().unwrap().read_only = true;
            o
        };
        let nil = {
            let mut o = primary(0, 9, &[0]);
            o.wsrep.as_mut().unwrap().cluster_state_uuid = None;
            o
        };
        let stalled = |behind: Option<&str>| {
            primary(0, 9, &[0]).with(|o| {
                let (waits, behind) = ("session 118 (ALTER TABLE) is \"x\"".to_owned(), behind.map(str::to_owned));
                o.stalled = Some(WriteStall { seconds: 31, waits, behind, ..WriteStall::default() });
            })
        };
        let full = |seconds| {
            primary(0, 9, &[0]).with(|o| {
                (o.host.tmp_fault, o.host.tmp_fault_seconds) = (Some("/tmp: a small write fails".into()), seconds);
            })
        };
        let logs_full = primary(0, 9, &[0]).with(|o| o.host.log_fault = Some("/log: a small write fails".into()));
        let hangs = primary(0, 9, &[0]).with(|o| {
            (o.host.write_fault, o.host.write_fault_seconds) = (Some("/store: hangs".into()), 31);
        });
        let strict = Fitness { when_donor: false, when_read_only: false };
        let lenient = Fitness { when_donor: true, when_read_only: true };
        for (of, fitness, expected) in [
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
            (live(Primary, Initialized).wsrep(|w| w.on = false), lenient, "outside-galera"),
            (live(Primary, Synced).phase(Phase::Stopping), lenient, "leaving"),
            (live(Primary, Synced).wsrep(|w| w.reject_queries = true), lenient, "rejecting"),
            (read_only.clone(), strict, "read-only"),
            (read_only, lenient, "synced"),
            (nil, lenient, "nil-history"),
            (wedged, lenient, "waiting-for-primary"),
            (receiving, lenient, "joining"),
            (stalled(None), lenient, "writes-stalled"),
            (stalled(None).wsrep(|w| w.reject_queries = true), lenient, "rejecting"),
            (stalled(Some("session 9 (ALTER TABLE)")), lenient, "synced"),
            (live(Primary, Synced).with(|o| o.held_down = true), lenient, "writes-stalled"),
            (full(29), lenient, "synced"),
            (full(30), lenient, "disk-fault"),
            (hangs.clone().with(|o| o.host.write_fault_seconds = 29), lenient, "synced"),
            (hangs, lenient, "disk-fault"),
            (logs_full, lenient, "synced"),
            (running(0, 9).with(|o| o.process.as_mut().unwrap().recovering = true), lenient, "recovering"),
            (running(0, 9), lenient, "starting"),
            (met(Sql::TimedOut), lenient, "hung"),
            (met(Sql::TooManyConnections), lenient, "too-many-connections"),
            (live(Primary, Synced).with(|o| o.sql = Sql::TooManyConnections), lenient, "synced"),
            (live(NonPrimary, Synced).with(|o| o.sql = Sql::TooManyConnections), lenient, "non-primary"),
            (met(Sql::Denied), lenient, "denied"),
            (down(0, 9), lenient, "stopped"),
            (down(0, 9).held(), lenient, "held"),
        ] {
            let found = health(&of, fitness);
            assert_eq!(found.condition.word(), expected, "{found}");
            assert_eq!(found.fit, expected == "synced");
        }
        // What only begins leaves a member fit, and yet no better place for the clients of another one.
        let begins = full(29);
        assert!(health(&begins, lenient).fit && !unhindered(&begins, lenient));
        assert!(!unhindered(&stalled(Some("session 9 (ALTER TABLE)")), lenient));
        assert!(unhindered(&live(Primary, Synced), lenient));
    }

    #[test]
    fn clients_of_mysql_status_get_the_words_of_monit() {
        let rows = [
            (non_primary(0, 9, 1), "running"),
            (down(0, 9), "initializing"),
            (down(0, 9).held(), "stopped"),
            (running(0, 9).phase(Phase::Stopping), "pending"),
            (down(0, 9).without_supervisor(), "stopped"),
            (running(0, 9).without_supervisor(), "failing"),
        ];
        crate::rows::every(rows, |(of, word)| assert_eq!(monit_word(&of), word));
    }
}
