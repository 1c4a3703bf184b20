//! Notices that the writer has lost quorum while its appliers are blocked.
//!
//! The server rejects queries only once it has applied the new view, which waits behind any DDL statement or lock.
//! `wsrep_cluster_weight` comes from the group layer, and is 0 at once, or missing if that layer has closed. Reading it
//! can hang with the disk, so the writer thread does not do it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::Context;
use host::sql;
use mysql::Conn;
use protocol::rules::writer::election::POLL_INTERVAL;

use crate::failure_log::FailureLog;
use crate::state::AgentState;

const STATEMENT_TIMEOUT: Duration = Duration::from_secs(3);

/// Starts a thread, and returns a flag that is true while the server is open without quorum.
pub(super) fn spawn(agent: &Arc<AgentState>) -> std::io::Result<Arc<AtomicBool>> {
    let (agent, has_lost_quorum) = (Arc::clone(agent), Arc::new(AtomicBool::new(false)));
    let shared = Arc::clone(&has_lost_quorum);
    std::thread::Builder::new().name("quorum-watch".into()).spawn(move || {
        let (mut connection, mut failures) = (None, FailureLog::of_writer());
        loop {
            let result = if agent.writer.may_be_open() { has_no_weight(&agent, &mut connection) } else { Ok(false) };
            // After a failure the flag keeps its value. The health check covers a server that does not answer.
            let is_lost = failures.check(result.map_err(sql::to_readable_error).context("could not check the quorum"));
            if let Some(is_lost) = is_lost {
                let was_lost = shared.swap(is_lost, Ordering::Relaxed);
                if is_lost && !was_lost {
                    agent.writer.expect_change();
                }
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    })?;
    Ok(has_lost_quorum)
}

fn has_no_weight(agent: &AgentState, kept: &mut Option<Conn>) -> mysql::Result<bool> {
    let server = &agent.member_config.mariadb;
    let connect = || sql::connect_long_lived(&server.socket, &server.admin_user, STATEMENT_TIMEOUT);
    let mut connection = kept.take().map_or_else(connect, Ok)?;
    let rows = sql::query_name_value_pairs(&mut connection, "SHOW GLOBAL STATUS LIKE 'wsrep_cluster_weight'")?;
    *kept = Some(connection);
    Ok(rows.iter().all(|(_, weight)| weight == "0"))
}
