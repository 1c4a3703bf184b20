//! The grace period that open transactions get before a handover ends their sessions. It has two parts:
//!
//! 1. The writer serves as usual, until the transactions that were open at the start have ended. A long transaction
//!    therefore delays the handover, but no other client. This part also outlasts whatever would keep the server from
//!    becoming read-only: the rollback of a large transaction, and sessions that cannot be ended.
//! 2. The proxies hold new clients, until the transactions that were open by then have ended, or for `LAST_PART`.

use std::collections::BTreeSet;
use std::time::Duration;

use galera::processlist::ProcesslistSession;

/// InnoDB refreshes `INNODB_TRX` only after it has not been read for 100 ms. One interval also lets the proxies notice
/// the handover, and short sessions disconnect.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(105);
const LAST_PART: Duration = Duration::from_secs(1);
/// Number of changed rows from which a rollback would noticeably extend the clients' pause.
const LARGE_TRANSACTION_ROWS: u64 = 10_000;

/// A row of `information_schema.INNODB_TRX`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OpenTransaction {
    pub session_id: u64,
    /// 0 until the transaction has locked something.
    pub id: u64,
    /// Has a resolution of one second.
    pub started_at: String,
    /// Whether `started_at` is early enough to tell the transaction from the session's next one.
    pub is_old: bool,
    /// Counts down during a rollback.
    pub changed_rows: u64,
}

/// What the sessions of the writer are doing.
#[derive(Debug, Clone, Default)]
pub struct SessionSample {
    pub admin_user: String,
    pub sessions: Vec<ProcesslistSession>,
    pub transactions: Vec<OpenTransaction>,
    /// IDs of the sessions that hold `LOCK TABLES ... WRITE`, which blocks `read_only`.
    pub table_lock_holders: Vec<u64>,
}

/// Identifies a transaction by its session, its InnoDB ID and its start time.
type TransactionKey = (u64, u64, String);

/// How a session would keep the server from closing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Blocker {
    LargeTransaction {
        changed_rows: u64,
    },
    /// A long statement or a table lock of the local administrator, whose session a switchover does not end.
    Administrator,
    /// A long schema change, or a session that has been killed and is still committing or rolling back.
    Unkillable,
}

impl SessionSample {
    fn transaction_of(&self, session: &ProcesslistSession) -> Option<&OpenTransaction> {
        self.transactions.iter().find(|transaction| transaction.session_id == session.id)
    }

    fn application_transactions(&self) -> BTreeSet<TransactionKey> {
        let applications: BTreeSet<u64> =
            self.sessions.iter().filter(|s| s.is_application(&self.admin_user)).map(|s| s.id).collect();
        let distinct = self.transactions.iter().filter(|t| t.id != 0 || t.is_old);
        distinct
            .filter(|t| applications.contains(&t.session_id))
            .map(|t| (t.session_id, t.id, t.started_at.clone()))
            .collect()
    }

    fn classify(&self, session: &ProcesslistSession) -> Option<Blocker> {
        let is_application = session.is_application(&self.admin_user);
        if !is_application && !session.is_local_administrator(&self.admin_user) {
            return None;
        }
        let transaction = self.transaction_of(session);
        let changed_rows = transaction.map_or(0, |transaction| transaction.changed_rows);
        let is_long = session.seconds >= 1 && !session.statement_prefix.is_empty();
        let is_long_write = is_long && transaction.is_some_and(|transaction| transaction.id != 0);
        if is_long && session.may_be_in_total_order() {
            Some(Blocker::Unkillable)
        } else if !is_application {
            (is_long_write || self.table_lock_holders.contains(&session.id)).then_some(Blocker::Administrator)
        } else if changed_rows >= LARGE_TRANSACTION_ROWS {
            Some(Blocker::LargeTransaction { changed_rows })
        } else {
            (session.is_killed() && is_long_write).then_some(Blocker::Unkillable)
        }
    }
}

#[derive(Debug, PartialEq, Eq)]
pub enum GraceState {
    /// The sessions with these IDs must be killed, because they have had their time and would delay the closing.
    Running {
        overdue: Vec<u64>,
    },
    Ended,
}

/// The grace period of one handover. All times are offsets from the same starting instant.
#[derive(Debug)]
pub struct SessionGrace {
    /// `None` unless a switchover requested the handover. Clients may then be without service, so no session is spared.
    first_part: Option<Duration>,
    holds_new_clients: bool,
    awaited_rows: u64,
    current_part: Option<GracePart>,
}

#[derive(Debug)]
struct GracePart {
    started_at: Duration,
    sampled_at: Duration,
    awaited: BTreeSet<TransactionKey>,
}

impl SessionGrace {
    pub fn new(first_part: Option<Duration>) -> SessionGrace {
        SessionGrace { first_part, holds_new_clients: false, awaited_rows: 0, current_part: None }
    }

    pub fn holds_new_clients(&self) -> bool {
        self.holds_new_clients
    }

    /// Returns the rows of the large transactions that delay the handover, rounded so that the number rarely changes.
    pub fn awaited_rows(&self) -> u64 {
        self.awaited_rows / LARGE_TRANSACTION_ROWS * LARGE_TRANSACTION_ROWS
    }

    pub fn is_sample_due(&self, now: Duration) -> bool {
        self.current_part.as_ref().is_none_or(|part| now >= part.sampled_at + SAMPLE_INTERVAL)
    }

    pub fn on_sample(&mut self, sample: &SessionSample, now: Duration) -> GraceState {
        let open = sample.application_transactions();
        let new_part = || GracePart { started_at: now, sampled_at: now, awaited: open.clone() };
        let part = self.current_part.get_or_insert_with(new_part);
        part.awaited.retain(|key| open.contains(key));
        part.sampled_at = now;
        let limit = if self.holds_new_clients { LAST_PART } else { self.first_part.unwrap_or_default() };
        let has_time = now.saturating_sub(part.started_at) < limit;
        let sessions = sample.sessions.iter().filter(|_| !self.holds_new_clients);
        let blockers: Vec<(u64, Blocker)> = sessions.filter_map(|s| Some((s.id, sample.classify(s)?))).collect();
        let rows = |(_, blocker): &(u64, Blocker)| match blocker {
            Blocker::LargeTransaction { changed_rows } => *changed_rows,
            Blocker::Administrator | Blocker::Unkillable => 0,
        };
        self.awaited_rows = blockers.iter().map(rows).sum();
        let is_overdue = |(_, blocker): &&(u64, Blocker)| match blocker {
            Blocker::LargeTransaction { .. } => !has_time,
            Blocker::Administrator => self.first_part.is_none(),
            Blocker::Unkillable => false,
        };
        let awaits_transactions = has_time && !part.awaited.is_empty();
        if awaits_transactions || !blockers.is_empty() {
            return GraceState::Running { overdue: blockers.iter().filter(is_overdue).map(|(id, _)| *id).collect() };
        }
        if !self.holds_new_clients {
            (self.holds_new_clients, self.current_part) = (true, Some(new_part()));
            return GraceState::Running { overdue: Vec::new() };
        }
        GraceState::Ended
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;

    /// Returns a sample in which session 7 has been running `statement` for five seconds.
    fn running(user: &str, statement: &str, transaction: Option<(u64, u64)>) -> SessionSample {
        let (user, host, statement_prefix) = (user.into(), "localhost".into(), statement.into());
        let session = ProcesslistSession { id: 7, user, host, seconds: 5, statement_prefix, ..Default::default() };
        let open = |(id, changed_rows)| OpenTransaction { session_id: 7, id, changed_rows, ..Default::default() };
        SessionSample {
            admin_user: "vcap".into(),
            sessions: vec![session],
            transactions: transaction.map(open).into_iter().collect(),
            table_lock_holders: Vec::new(),
        }
    }

    fn small(id: u64) -> SessionSample {
        running("app", "", Some((id, 1)))
    }

    fn import() -> SessionSample {
        SessionSample { table_lock_holders: vec![7], ..running("vcap", "", None) }
    }

    #[test]
    fn failover_waits_only_for_what_it_cannot_end() {
        let rows = [
            (running("vcap", "UPDATE t", Some((1, 1))), vec![7]),
            (import(), vec![7]),
            (running("vcap", "ALTER TABLE t", Some((1, 1))), vec![]),
        ];
        check_all_rows(rows, |(sample, overdue)| {
            let mut grace = SessionGrace::new(None);
            let state = grace.on_sample(&sample, Duration::ZERO);
            assert_eq!((state, grace.holds_new_clients()), (GraceState::Running { overdue }, false));
        });
    }

    #[test]
    fn clients_are_held_once_nothing_would_delay_the_closing() {
        type SampleAt = fn(u64) -> Option<SessionSample>;
        let committing: SampleAt = |at| {
            let mut sample = running("app", "COMMIT", Some((1, 1)));
            sample.sessions[0].command = "Killed".into();
            (at < 20).then_some(sample)
        };
        // Each row gives the samples, taken every 200 ms.
        let rows: [(SampleAt, _, _, _, _); 11] = [
            (|_| None, 0..0, 0, 1, "no transaction"),
            (|at| Some(small(at + 1)), 0..0, 1, 2, "short transactions without a pause"),
            (|at| (at < 4).then(|| small(1)), 0..0, 4, 5, "a transaction that ends in time"),
            (|_| Some(small(1)), 0..0, 10, 15, "a transaction that does not end"),
            (|_| Some(running("app", "CREATE TABLE t SELECT 1", Some((1, 1)))), 0..0, 10, 15, "a slow copy"),
            (|at| (at < 20).then(|| running("app", "", Some((1, 50_000)))), 10..20, 20, 21, "a large transaction"),
            (|at| (at < 20).then(|| running("vcap", "UPDATE t", Some((1, 1)))), 0..0, 20, 21, "galera-ctl sql"),
            (|_| Some(running("vcap", "", Some((1, 1)))), 0..0, 0, 1, "an idle administrator"),
            (|at| (at < 20).then(import), 0..0, 20, 21, "an import"),
            (|at| (at < 20).then(|| running("app", "ALTER TABLE t", None)), 0..0, 20, 21, "a schema change"),
            (committing, 0..0, 20, 21, "a commit under flow control"),
        ];
        check_all_rows(rows, |(sample_at, killed_in, held_from, ended_at, case)| {
            let mut grace = SessionGrace::new(Some(Duration::from_secs(2)));
            for at in 0..=ended_at {
                let state = grace.on_sample(&sample_at(at).unwrap_or_default(), Duration::from_millis(200 * at));
                let is_killed = state == GraceState::Running { overdue: vec![7] };
                assert_eq!(
                    (is_killed, grace.holds_new_clients(), state == GraceState::Ended),
                    (killed_in.contains(&at), at >= held_from, at == ended_at),
                    "{case}"
                );
            }
        });
    }
}
