//! The grace period that open transactions get before a handover ends their sessions. It has three parts:
//!
//! 1. The writer serves as usual, until the transactions that were open at the start have ended. A long transaction
//!    therefore delays the handover, but no other client. This part also outlasts whatever would keep the server from
//!    becoming read-only: the rollback of a large transaction, and sessions that cannot be ended.
//! 2. The proxies hold new clients, until the transactions that were open by then have ended, or for `HOLDING_TIMEOUT`. A
//!    planned handover meanwhile ends each session as soon as it is idle, which a pool that tests its connections hides
//!    from the application.
//! 3. The proxies cut the remaining connections, which takes at most `PROXY_CUT_TIMEOUT`. A closing server rejects queries
//!    before it ends the sessions, and some applications survive a lost connection, but not that error 1047.

use std::collections::BTreeSet;
use std::time::Duration;

use galera::processlist::ProcesslistSession;

use crate::timers::{HOLDING_TIMEOUT, PROXY_CUT_TIMEOUT};

/// InnoDB refreshes `INNODB_TRX` only after it has not been read for 100 ms. One interval also lets the proxies notice
/// the handover, and short sessions disconnect.
pub const SAMPLE_INTERVAL: Duration = Duration::from_millis(105);
/// For this time, only the idle sessions that are also quiet are ended. Those of a saturated pool never are.
const QUIET_SESSIONS_TIMEOUT: Duration = Duration::from_millis(150);
/// A kill takes a fraction of a millisecond, in which the sessions after it in the sample can become busy.
const MAX_IDLE_KILLS_PER_SAMPLE: usize = 20;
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
    /// See [`ProcesslistSession::may_be_in_total_order`].
    pub is_ddl_in_progress: bool,
    pub transactions: Vec<OpenTransaction>,
    /// `None` if the server does not list them.
    pub locks: Option<Vec<MetadataLock>>,
    /// Number of statements in total order that the server's clients have begun.
    pub schema_change_count: u64,
}

/// A row of `information_schema.METADATA_LOCK_INFO`: a `GET_LOCK`, a table lock, or a table that a transaction has used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MetadataLock {
    pub session_id: u64,
    /// Whether it is from `LOCK TABLES ... WRITE`.
    pub blocks_read_only: bool,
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

    /// Returns the application sessions that have not been killed.
    fn live_applications(&self) -> impl Iterator<Item = &ProcesslistSession> {
        self.sessions.iter().filter(|session| session.is_application(&self.admin_user) && !session.is_killed())
    }

    /// Returns whether a client may send a statement at any moment. The server ends such a session soon after its
    /// connection was cut, but one in a long statement only after that statement.
    fn has_session_to_cut(&self) -> bool {
        self.live_applications().any(|session| session.command == "Sleep" || session.seconds == 0)
    }

    /// Returns the sessions that lose nothing if they end now. A transaction cannot be seen before it has used a table.
    pub fn idle_applications(&self) -> Vec<&ProcesslistSession> {
        let Some(locks) = &self.locks else { return Vec::new() };
        // The list of transactions can be one interval old, so it only adds the snapshots that outlast their locks.
        let in_snapshot = self.transactions.iter().filter(|t| t.is_old).map(|t| t.session_id);
        let busy: BTreeSet<u64> = locks.iter().map(|lock| lock.session_id).chain(in_snapshot).collect();
        self.live_applications().filter(|s| s.command == "Sleep" && !busy.contains(&s.id)).collect()
    }

    /// Returns the idle sessions to kill after this sample.
    fn idle_sessions(&self) -> Vec<u64> {
        let mut idle = self.idle_applications();
        // A session that was used recently is the most likely to be in use at the closing.
        idle.sort_by_key(|session| session.seconds);
        idle.iter().take(MAX_IDLE_KILLS_PER_SAMPLE).map(|session| session.id).collect()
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
        if is_long && session.may_be_in_total_order(self.is_ddl_in_progress) {
            Some(Blocker::Unkillable)
        } else if !is_application {
            let locks_table = self.locks.iter().flatten().any(|l| l.session_id == session.id && l.blocks_read_only);
            (is_long_write || locks_table).then_some(Blocker::Administrator)
        } else if changed_rows >= LARGE_TRANSACTION_ROWS {
            Some(Blocker::LargeTransaction { changed_rows })
        } else {
            (session.is_killed() && is_long_write).then_some(Blocker::Unkillable)
        }
    }
}

#[derive(Debug, PartialEq, Eq)]
pub enum GraceState {
    /// The sessions with these IDs must be killed, because they are idle, or have had their time and would delay the closing.
    Running {
        to_kill: Vec<u64>,
    },
    /// These sessions are idle, and must be killed if they are also quiet.
    AwaitingQuiet {
        idle: Vec<u64>,
    },
    Ended,
}

/// The grace period of one handover. All times are offsets from the same starting instant.
#[derive(Debug)]
pub struct SessionGrace {
    /// `None` unless an operator requested the handover. Clients may then be without service, so no session is spared.
    first_part: Option<Duration>,
    stage: GraceStage,
    /// The count of schema changes at the start; `None` if this handover does not end idle sessions.
    schema_change_count: Option<u64>,
    awaited_rows: u64,
    current_part: Option<GracePart>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum GraceStage {
    Serving,
    Holding,
    Cutting,
}

#[derive(Debug)]
struct GracePart {
    started_at: Duration,
    sampled_at: Duration,
    awaited: BTreeSet<TransactionKey>,
}

impl SessionGrace {
    pub fn new(first_part: Option<Duration>) -> SessionGrace {
        SessionGrace {
            first_part,
            stage: GraceStage::Serving,
            schema_change_count: None,
            awaited_rows: 0,
            current_part: None,
        }
    }

    pub fn is_planned(&self) -> bool {
        self.first_part.is_some()
    }

    pub fn holds_new_clients(&self) -> bool {
        self.stage != GraceStage::Serving
    }

    pub fn cuts_connections(&self) -> bool {
        self.stage == GraceStage::Cutting
    }

    /// Returns the rows of the large transactions that delay the handover, rounded so that the number rarely changes.
    pub fn awaited_rows(&self) -> u64 {
        self.awaited_rows / LARGE_TRANSACTION_ROWS * LARGE_TRANSACTION_ROWS
    }

    pub fn is_sample_due(&self, now: Duration) -> bool {
        self.ends_idle_sessions()
            || self.cuts_connections()
            || self.current_part.as_ref().is_none_or(|part| now >= part.sampled_at + SAMPLE_INTERVAL)
    }

    pub fn ends_idle_sessions(&self) -> bool {
        self.stage == GraceStage::Holding && self.schema_change_count.is_some()
    }

    /// A session that is listed as idle can begin a schema change before the kill arrives. That change would fail on this
    /// member only, and remove it. So the sign of a running migration leaves all sessions to the closing, which is safe.
    fn watch_schema_changes(&mut self, sample: &SessionSample) {
        if self.current_part.is_none() {
            self.schema_change_count = self.first_part.map(|_| sample.schema_change_count);
        }
        let is_running = sample.sessions.iter().any(ProcesslistSession::is_ddl);
        self.schema_change_count
            .take_if(|count| is_running || *count != sample.schema_change_count || sample.locks.is_none());
    }

    pub fn on_sample(&mut self, sample: &SessionSample, now: Duration) -> GraceState {
        self.watch_schema_changes(sample);
        let (open, ends_idle_sessions) = (sample.application_transactions(), self.ends_idle_sessions());
        let holds_new_clients = self.holds_new_clients();
        let new_part = || GracePart { started_at: now, sampled_at: now, awaited: open.clone() };
        let part = self.current_part.get_or_insert_with(new_part);
        part.awaited.retain(|key| open.contains(key));
        part.sampled_at = now;
        let limit = match self.stage {
            GraceStage::Serving => self.first_part.unwrap_or_default(),
            GraceStage::Holding => HOLDING_TIMEOUT,
            GraceStage::Cutting => PROXY_CUT_TIMEOUT,
        };
        let elapsed = now.saturating_sub(part.started_at);
        let has_time = elapsed < limit;
        if self.stage == GraceStage::Cutting {
            let is_waiting = has_time && sample.has_session_to_cut();
            return if is_waiting { GraceState::Running { to_kill: Vec::new() } } else { GraceState::Ended };
        }
        let sessions = if holds_new_clients { &[] } else { sample.sessions.as_slice() };
        let blockers: Vec<(u64, Blocker)> = sessions.iter().filter_map(|s| Some((s.id, sample.classify(s)?))).collect();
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
        // A session that has been in one statement or lock for a second is not about to become idle.
        let awaits_idleness = ends_idle_sessions && sample.live_applications().any(|session| session.seconds == 0);
        // In the first part, this time lets a migration show itself.
        let is_too_early = elapsed < SAMPLE_INTERVAL;
        let is_waiting = has_time && (is_too_early || awaits_idleness || !part.awaited.is_empty());
        if is_waiting && ends_idle_sessions && elapsed < QUIET_SESSIONS_TIMEOUT {
            return GraceState::AwaitingQuiet { idle: sample.idle_applications().iter().map(|it| it.id).collect() };
        }
        if is_waiting || !blockers.is_empty() {
            let overdue = blockers.iter().filter(is_overdue).map(|(id, _)| *id).collect();
            return GraceState::Running { to_kill: if ends_idle_sessions { sample.idle_sessions() } else { overdue } };
        }
        // The client of a schema change must get its result, which the closing waits for.
        let changes_schema =
            sample.sessions.iter().any(|session| session.may_be_in_total_order(sample.is_ddl_in_progress));
        self.stage = match self.stage {
            GraceStage::Serving => GraceStage::Holding,
            GraceStage::Holding if sample.has_session_to_cut() && !changes_schema => GraceStage::Cutting,
            GraceStage::Holding | GraceStage::Cutting => return GraceState::Ended,
        };
        self.current_part = Some(new_part());
        GraceState::Running { to_kill: Vec::new() }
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
            is_ddl_in_progress: statement.starts_with("ALTER"),
            transactions: transaction.map(open).into_iter().collect(),
            ..SessionSample::default()
        }
    }

    fn small(id: u64) -> SessionSample {
        running("app", "", Some((id, 1)))
    }

    fn import() -> SessionSample {
        SessionSample {
            locks: Some(vec![MetadataLock { session_id: 7, blocks_read_only: true }]),
            ..running("vcap", "", None)
        }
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
            assert_eq!((state, grace.holds_new_clients()), (GraceState::Running { to_kill: overdue }, false));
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
        let reading_administrator: SampleAt = |_| {
            Some(SessionSample {
                locks: Some(vec![MetadataLock { session_id: 7, blocks_read_only: false }]),
                ..import()
            })
        };
        // Each row gives the samples, taken every 200 ms.
        let rows: [(SampleAt, _, _, _, _); 13] = [
            (|_| None, 0..0, 1, 2, "no transaction"),
            (|at| Some(small(at + 1)), 0..0, 1, 2, "short transactions without a pause"),
            (|at| (at < 4).then(|| small(1)), 0..0, 4, 5, "a transaction that ends in time"),
            (|_| Some(small(1)), 0..0, 10, 15, "a transaction that does not end"),
            (|_| Some(running("app", "CREATE TABLE t SELECT 1", Some((1, 1)))), 0..0, 10, 15, "a slow copy"),
            (|at| (at < 20).then(|| running("app", "", Some((1, 50_000)))), 10..20, 20, 21, "a large transaction"),
            (|at| (at < 20).then(|| running("vcap", "UPDATE t", Some((1, 1)))), 0..0, 20, 21, "galera-ctl sql"),
            (|_| Some(running("vcap", "", Some((1, 1)))), 0..0, 1, 2, "an idle administrator"),
            (reading_administrator, 0..0, 1, 2, "an administrator's read lock"),
            (|at| (at < 20).then(import), 0..0, 20, 21, "an import"),
            (|at| (at < 20).then(|| running("app", "ALTER TABLE t", None)), 0..0, 20, 21, "a schema change"),
            (
                |_| Some(running("app", "SET STATEMENT /* FOR ALTER */ v=1 FOR DO 1", None)),
                0..0,
                1,
                2,
                "disguised as one",
            ),
            (committing, 0..0, 20, 21, "a commit under flow control"),
        ];
        check_all_rows(rows, |(sample_at, killed_in, held_from, ended_at, case)| {
            let mut grace = SessionGrace::new(Some(Duration::from_secs(2)));
            for at in 0..=ended_at {
                let state = grace.on_sample(&sample_at(at).unwrap_or_default(), Duration::from_millis(200 * at));
                let is_killed = state == GraceState::Running { to_kill: vec![7] };
                assert_eq!(
                    (is_killed, grace.holds_new_clients(), state == GraceState::Ended),
                    (killed_in.contains(&at), at >= held_from, at == ended_at),
                    "{case}"
                );
            }
        });
    }

    /// Returns a sample in which the application's session 7 has just entered the state `command`.
    fn pooled(command: &str, has_lock: bool) -> SessionSample {
        let mut sample = running("app", "", None);
        (sample.sessions[0].command, sample.sessions[0].seconds) = (command.into(), 0);
        sample.locks =
            Some(has_lock.then_some(MetadataLock { session_id: 7, blocks_read_only: false }).into_iter().collect());
        sample
    }

    #[test]
    fn planned_handover_ends_each_session_once_it_is_idle() {
        type SampleAt = fn(u64) -> SessionSample;
        let lasting_lock: SampleAt = |_| {
            let mut sample = pooled("Sleep", true);
            sample.sessions[0].seconds = 5;
            sample
        };
        let snapshot = |_| {
            let transactions = vec![OpenTransaction { session_id: 7, is_old: true, ..Default::default() }];
            SessionSample { transactions, ..pooled("Sleep", false) }
        };
        let migration: SampleAt = |at| SessionSample { schema_change_count: at.min(1), ..pooled("Sleep", false) };
        let administrator: SampleAt = |_| SessionSample { admin_user: "app".into(), ..pooled("Sleep", false) };
        let planned = Some(Duration::from_millis(150));
        // Each row gives the samples, taken every 50 ms. A planned handover holds new clients from sample 3. No proxy
        // cuts a session, which adds ten samples if one remains.
        let rows: [(SampleAt, _, _, _, _); 10] = [
            (|_| pooled("Sleep", false), planned, Some(4), 6, "idle"),
            (|at| pooled(if at < 9 { "Query" } else { "Sleep" }, false), planned, Some(9), 10, "a statement"),
            (|at| pooled("Sleep", at < 9), planned, Some(9), 10, "between the statements of a transaction"),
            (|_| pooled("Query", true), planned, None, 33, "never idle"),
            (lasting_lock, planned, None, 16, "GET_LOCK or LOCK TABLES"),
            (snapshot, planned, None, 33, "a dump between two tables"),
            (administrator, planned, None, 6, "the local administrator"),
            (migration, planned, None, 16, "a migration"),
            (|_| SessionSample { locks: None, ..pooled("Sleep", false) }, planned, None, 16, "no list of locks"),
            (|_| pooled("Sleep", false), None, None, 13, "a failover"),
        ];
        check_all_rows(rows, |(sample_at, first_part, expected_kill, expected_end, case)| {
            let (mut grace, mut killed_at) = (SessionGrace::new(first_part), None);
            let ended_at = (0..100).find(|at| {
                let mut sample = sample_at(*at);
                sample.sessions.retain(|_| killed_at.is_none());
                let state = grace.on_sample(&sample, Duration::from_millis(50 * at));
                let ends_session =
                    [GraceState::Running { to_kill: vec![7] }, GraceState::AwaitingQuiet { idle: vec![7] }];
                killed_at = killed_at.or(ends_session.contains(&state).then_some(*at));
                state == GraceState::Ended
            });
            assert_eq!((killed_at, ended_at), (expected_kill, Some(expected_end)), "{case}");
        });
    }

    #[test]
    fn idle_session_that_is_never_quiet_is_killed_later() {
        let mut grace = SessionGrace::new(Some(Duration::from_secs(2)));
        let states =
            [0, 200, 210, 340, 350].map(|ms| grace.on_sample(&pooled("Sleep", false), Duration::from_millis(ms)));
        let if_quiet = || GraceState::AwaitingQuiet { idle: vec![7] };
        assert_eq!(states[2..], [if_quiet(), if_quiet(), GraceState::Running { to_kill: vec![7] }]);
    }

    #[test]
    fn closing_waits_until_the_proxies_have_cut_the_sessions_that_could_send_a_statement() {
        let mut migrating = pooled("Query", true);
        migrating.sessions[0].statement_prefix = "ALTER TABLE t FORCE".into();
        let rows = [
            (pooled("Sleep", true), true),
            (pooled("Query", true), true),
            (running("app", "SELECT", None), false),
            (migrating, false),
        ];
        check_all_rows(rows, |(sample, is_cut)| {
            let mut grace = SessionGrace::new(None);
            grace.on_sample(&sample, Duration::ZERO);
            let has_ended = grace.on_sample(&sample, SAMPLE_INTERVAL) == GraceState::Ended;
            assert_eq!((grace.cuts_connections(), has_ended), (is_cut, !is_cut), "{sample:?}");
            assert_eq!(grace.on_sample(&SessionSample::default(), SAMPLE_INTERVAL), GraceState::Ended);
        });
    }

    #[test]
    fn sessions_are_sampled_without_a_pause_only_while_they_are_ended() {
        let (start, sample) = (Duration::from_secs(1), pooled("Query", false));
        check_all_rows([Some(Duration::from_secs(2)), None], |first_part| {
            let mut grace = SessionGrace::new(first_part);
            assert_eq!((grace.is_sample_due(start), grace.is_planned()), (true, first_part.is_some()));
            grace.on_sample(&sample, start);
            let next = start + SAMPLE_INTERVAL;
            assert_eq!([start, next].map(|now| grace.is_sample_due(now)), [false, true]);
            grace.on_sample(&sample, next);
            assert_eq!((grace.is_sample_due(next), grace.cuts_connections()), (true, first_part.is_none()));
        });
    }

    #[test]
    fn awaited_rows_are_rounded_down() {
        let mut grace = SessionGrace::new(Some(Duration::from_secs(2)));
        grace.on_sample(&running("app", "", Some((1, 25_000))), Duration::ZERO);
        assert_eq!(grace.awaited_rows(), 20_000);
    }
}
