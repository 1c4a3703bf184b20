//! Kills an idle session whose table lock blocks the whole cluster.
//!
//! Galera aborts any transaction that blocks an applier, but waits indefinitely for `LOCK TABLES`. Killing the session
//! is safe because an idle session has no commit in progress and cluster membership does not change. The alternatives
//! are worse: `wsrep_desync` blocks on the same lock, and stopping the member removes a vote.

use std::path::Path;
use std::time::Duration;

use host::sql::{LossyUtf8Column, connect};
use mysql::prelude::Queryable;
use protocol::types::observation::Observation;

/// Minimum time that the member must have applied nothing, and the session been idle, before the session is killed.
pub const IDLE_LOCK_TIMEOUT: Duration = Duration::from_secs(60);

/// Returns the ID of the idle session to kill, if its table lock has been blocking the cluster through flow control.
/// `seqno_stalled_for` is the time since this member's seqno last advanced.
pub fn lock_holder_to_kill(
    observation: &Observation,
    seqno_stalled_for: Duration,
    in_maintenance: bool,
) -> Option<u64> {
    let stall = observation.write_stall.as_ref()?;
    let cluster_blocked = observation.wsrep.as_ref().is_some_and(|w| w.is_synced() && w.flow_control_requested);
    let timed_out = seqno_stalled_for >= IDLE_LOCK_TIMEOUT && stall.stalled_secs >= IDLE_LOCK_TIMEOUT.as_secs();
    stall
        .idle_lock_session_id
        .filter(|_| cluster_blocked && timed_out && stall.running_statement.is_none() && !in_maintenance)
}

/// Kills a session if it has been idle for at least `min_idle`. Returns its user name, or `None` if it was not killed.
pub fn kill_session_if_idle(
    socket: &Path,
    user: &str,
    session: u64,
    min_idle: Duration,
) -> mysql::Result<Option<String>> {
    let mut connection = connect(socket, user)?;
    // Avoid a prepared statement, because any client can exhaust `max_prepared_stmt_count`.
    let owner: Option<LossyUtf8Column> = connection.query_first(format!(
        "SELECT USER FROM information_schema.PROCESSLIST WHERE ID = {session} AND COMMAND = 'Sleep' AND TIME >= {}",
        min_idle.as_secs()
    ))?;
    if owner.is_some() {
        connection.query_drop(format!("KILL CONNECTION {session}"))?;
    }
    Ok(owner.map(|LossyUtf8Column(name)| name))
}

#[cfg(test)]
mod tests {
    use galera::table_test;
    use galera::wsrep::{WsrepClusterStatus, WsrepLocalState};
    use protocol::fixtures::*;
    use protocol::types::observation::WriteStall;

    use super::*;

    // Covers: T6
    #[test]
    fn lock_holder_is_killed_only_when_it_blocks_the_whole_cluster() {
        let stuck = |change: fn(&mut WriteStall)| {
            let mut stall = WriteStall { stalled_secs: 60, idle_lock_session_id: Some(7), ..WriteStall::default() };
            change(&mut stall);
            primary_member(0, 9, &[0, 1])
                .with_wsrep(|w| w.flow_control_requested = true)
                .with(|o| o.write_stall = Some(stall))
        };
        let rows = [
            (stuck(|_| ()), 60, false, Some(7), "the whole cluster is blocked"),
            (stuck(|_| ()), 59, false, None, "the member is slow but advancing"),
            (stuck(|_| ()), 60, true, None, "maintenance mode"),
            (stuck(|s| s.stalled_secs = 59), 900, false, None, "the cluster was idle before"),
            (stuck(|s| s.idle_lock_session_id = None), 60, false, None, "no session is known"),
            (stuck(|s| s.running_statement = Some("ALTER".into())), 60, false, None, "a long DDL"),
            (
                stuck(|_| ()).with_wsrep(|w| w.flow_control_requested = false),
                60,
                false,
                None,
                "the other members can still write",
            ),
            (
                stuck(|_| ()).with_wsrep_state(WsrepClusterStatus::Primary, WsrepLocalState::Donor),
                60,
                false,
                None,
                "a backup, or an SST",
            ),
        ];
        table_test::check_all_rows(rows, |(observation, seqno_stalled_for, in_maintenance, expected, case)| {
            assert_eq!(
                lock_holder_to_kill(&observation, Duration::from_secs(seqno_stalled_for), in_maintenance),
                expected,
                "{case}"
            );
        });
    }
}
