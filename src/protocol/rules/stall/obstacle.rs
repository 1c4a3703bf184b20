//! Finds out why a server has not committed since the last sample.
//!
//! One write set can take hours, during which the seqno stands still. It counts as progressing while the thread that
//! executes it runs. A thread that spins is therefore reported, but never causes a removal.

use crate::types::stall::StallCause;
use galera::processlist::{ISOLATION_WAIT_STATE, ProcesslistSession};

/// Process list states of a statement that waits for its turn in Galera's total order.
const TOTAL_ORDER_WAIT_STATES: [&str; 3] = ["Waiting for certification", ISOLATION_WAIT_STATE, "Waiting for TOI DDL"];

/// What a server has been doing since the last sample.
#[derive(Debug, Default)]
pub struct ReplicationActivity {
    /// The appliers, and the sessions that are running a statement.
    pub sessions: Vec<ProcesslistSession>,
    /// IDs of the sessions whose threads have worked on one statement or write set.
    pub working: Vec<u64>,
    pub row_lock_waiters: Vec<u64>,
    /// Whether the server has write sets to apply.
    pub is_behind: bool,
    pub is_ddl_in_progress: bool,
    pub is_writer: bool,
    /// Whether the member has left the cluster, but has not applied that view yet.
    pub is_draining_queue: bool,
    /// Whether the backup job or an SST is copying the data. Each has its own timeout.
    pub is_being_copied: bool,
    pub has_disk_writes: bool,
}

/// Returns what the next commit waits for, or `None` if no write is waiting.
pub fn find_obstacle(activity: &ReplicationActivity) -> Option<StallCause> {
    let sessions = || activity.sessions.iter();
    let is_ordered_ddl = |s: &ProcesslistSession| activity.is_ddl_in_progress && s.is_ddl();
    let replicating = || sessions().filter(|s| s.is_applier() || is_ordered_ddl(s));
    let is_working = |s: &&ProcesslistSession| activity.working.contains(&s.id);
    let lock = if activity.is_writer && sessions().any(is_write_behind_backup_lock) {
        Some(if activity.is_being_copied {
            StallCause::LongStatement("a backup or an SST is still running".into())
        } else {
            StallCause::GlobalReadLock
        })
    } else if let Some(waiter) = replicating().find(|s| s.is_waiting_for_lock()) {
        Some(StallCause::Lock(format!("{} is \"{}\"", waiter.describe_statement(), waiter.state)))
    } else {
        replicating().any(|s| activity.row_lock_waiters.contains(&s.id)).then_some(StallCause::RowLock)
    };
    let is_ddl_awaited =
        activity.is_ddl_in_progress && sessions().any(|s| TOTAL_ORDER_WAIT_STATES.contains(&s.state.as_str()));
    if lock.is_none() && !activity.is_behind && !is_ddl_awaited && !activity.is_draining_queue {
        return None;
    }
    let as_running = |s: &ProcesslistSession| StallCause::LongStatement(s.describe_progress());
    // Unless a lock explains the wait, any work may be part of the awaited write: a commit, or the flushing of its pages.
    let flushing = activity.has_disk_writes.then(|| StallCause::LongStatement("a statement is still running".into()));
    let may_write = |s: &&ProcesslistSession| s.command != "Binlog Dump" && s.leading_keywords(1) != "SELECT";
    let other_work = sessions().filter(may_write).find(is_working).map(as_running).or(flushing);
    // No client waits for a member that has left, so the lock's holder gets time to roll back.
    let lock = if activity.is_draining_queue && other_work.is_some() { None } else { lock };
    Some(replicating().find(is_working).map(as_running).or(lock).or(other_work).unwrap_or(StallCause::Unknown))
}

fn is_write_behind_backup_lock(session: &ProcesslistSession) -> bool {
    session.state == "Waiting for backup lock" && !["BACKUP", "FLUSH"].contains(&session.leading_keywords(1).as_str())
}

#[cfg(test)]
mod tests {
    use galera::processlist::{METADATA_LOCK_WAIT_STATE, SYSTEM_USER};
    use galera::table_test::check_all_rows;

    use super::*;

    // Covers: S9, T6
    #[test]
    fn waiting_is_told_from_working() {
        let session = |id, user: &str, state: &str, statement: &str| ProcesslistSession {
            id,
            user: user.into(),
            state: state.into(),
            statement_prefix: statement.into(),
            ..ProcesslistSession::default()
        };
        let applier = |state| session(2, SYSTEM_USER, state, "");
        let client = |state, statement| session(7, "app", state, statement);
        let (locked, dump) = (METADATA_LOCK_WAIT_STATE, || client("Sending data", "SELECT"));
        type Change = fn(&mut ReplicationActivity);
        let rows: [(_, Change, _, _); 17] = [
            (vec![applier(""), dump()], |a| (a.working, a.is_behind) = (vec![7], true), Some("unknown"), "a report"),
            (
                vec![applier(locked), client("Rollback", "")],
                |a| (a.working, a.is_draining_queue) = (vec![7], true),
                Some("long_statement"),
                "after the removal",
            ),
            (
                vec![client("Waiting for backup lock", "INSERT")],
                |a| (a.is_writer, a.is_being_copied) = (true, true),
                Some("long_statement"),
                "the backup job",
            ),
            (vec![applier("wsrep applier idle")], |_| (), None, "idle"),
            (
                vec![applier(locked), dump()],
                |a| (a.working, a.has_disk_writes) = (vec![7], true),
                Some("lock"),
                "a dump",
            ),
            (vec![client(locked, "INSERT")], |a| a.is_writer = true, None, "an ordinary table lock"),
            (vec![client(locked, "ALTER")], |a| a.is_ddl_in_progress = true, Some("lock"), "DDL behind a lock"),
            (vec![client("altering table", "ALTER")], |a| a.is_ddl_in_progress = true, None, "no write waits for DDL"),
            (
                vec![client("Waiting for TOI DDL", "INSERT")],
                |a| a.is_ddl_in_progress = true,
                Some("unknown"),
                "one does",
            ),
            (vec![client(locked, "ALTER")], |_| (), None, "DDL outside the total order"),
            (
                vec![client("Waiting for backup lock", "INSERT")],
                |a| a.is_writer = true,
                Some("global_read_lock"),
                "FTWRL",
            ),
            (vec![client("Waiting for backup lock", "BACKUP STAGE")], |a| a.is_writer = true, None, "a second backup"),
            (
                vec![applier("")],
                |a| (a.row_lock_waiters, a.has_disk_writes) = (vec![2], true),
                Some("row_lock"),
                "rollback",
            ),
            (vec![applier("")], |a| (a.working, a.is_behind) = (vec![2], true), Some("long_statement"), "applying"),
            (
                vec![client("", "COMMIT")],
                |a| (a.working, a.is_behind) = (vec![7], true),
                Some("long_statement"),
                "commit",
            ),
            (
                vec![applier("")],
                |a| (a.has_disk_writes, a.is_behind) = (true, true),
                Some("long_statement"),
                "flushing",
            ),
            (vec![applier("")], |a| a.is_behind = true, Some("unknown"), "nothing moves"),
        ];
        check_all_rows(rows, |(sessions, change, expected, case)| {
            let mut activity = ReplicationActivity { sessions, ..ReplicationActivity::default() };
            change(&mut activity);
            assert_eq!(find_obstacle(&activity).map(|cause| cause.code()), expected, "{case}");
        });
    }
}
