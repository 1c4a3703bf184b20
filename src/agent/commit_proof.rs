//! The thread that makes sure that the local server replicates what it commits. [`protocol::rules::commit_proof`]
//! decides when. A test commit can hang, so nothing else waits for this thread.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use host::clock;
use host::processes::find_mariadbd;
use host::sql::heartbeat::commit_without_effect;
use host::sql::{self, to_readable_error};
use mysql::Conn;
use mysql::prelude::Queryable;
use nix::sys::signal::Signal;
use protocol::log_event::LogEvent;
use protocol::rules::commit_proof::{CommitSample, CommitWatch, unreplicated_commits};
use protocol::types::consistency::ConsistencyRecord;
use protocol::types::writer::WriterStatus;
use serde_json::json;

use crate::failure_log::FailureLog;
use crate::state::AgentState;

const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);
const RETRY_INTERVAL: Duration = Duration::from_millis(200);
/// A commit waits for flow control and schema changes.
const STATEMENT_TIMEOUT: Duration = Duration::from_hours(24);

pub(crate) fn spawn(agent: &Arc<AgentState>) -> std::io::Result<()> {
    let agent = Arc::clone(agent);
    let run = move || {
        let mut failures = FailureLog::of_writer();
        loop {
            std::thread::sleep(SAMPLE_INTERVAL);
            if takes_writes(&agent) {
                failures.check(watch_server(&agent).context("could not check that commits are replicated"));
            }
        }
    };
    std::thread::Builder::new().name("commit-proof".into()).spawn(run).map(drop)
}

fn takes_writes(agent: &AgentState) -> bool {
    let is_writer = agent.writer.status.borrow().as_ref().is_some_and(WriterStatus::is_open);
    (is_writer || !agent.member_config.single_writer) && agent.health().healthy
}

/// Returns when the server no longer takes writes.
fn watch_server(agent: &AgentState) -> Result<()> {
    let server = &agent.member_config.mariadb;
    let mut connection =
        sql::connect_long_lived(&server.socket, &server.admin_user, STATEMENT_TIMEOUT).map_err(to_readable_error)?;
    let mut watch = CommitWatch::default();
    while takes_writes(agent) {
        let is_due = watch.on_sample(read_sample(&mut connection)?, agent.writer.now());
        // A copying schema change counts rows too, and a commit would only queue behind it.
        let is_blocked = agent.latest_snapshot().is_none_or(|snapshot| snapshot.observation.disk.is_ddl_in_progress());
        if is_due && !is_blocked {
            let before = count_write_sets(&mut connection)?;
            let has_committed = commit_without_effect(&mut connection).map_err(to_readable_error)?;
            if has_committed && count_write_sets(&mut connection)? == before {
                return stop_unreplicated_server(agent);
            }
        }
        std::thread::sleep(SAMPLE_INTERVAL);
    }
    // The fault that took the binary log can also have taken the role, and a closed server allows no proof.
    match read_sample(&mut connection) {
        Ok(sample) if sample.has_lost_binlog => stop_unreplicated_server(agent),
        _ => Ok(()),
    }
}

fn read_sample(connection: &mut Conn) -> Result<CommitSample> {
    let query = "SHOW GLOBAL STATUS WHERE Variable_name IN \
                 ('Handler_write', 'Handler_update', 'Handler_delete', 'wsrep_last_committed')";
    let rows: Vec<(String, u64)> = connection.query(query).map_err(to_readable_error)?;
    let mut counters = BTreeMap::from_iter(rows);
    let seqno = counters.remove("wsrep_last_committed").context("the server reports no seqno")?;
    let has_binlog = connection.query_first::<mysql::Row, _>("SHOW MASTER STATUS")?.is_some();
    let has_lost_binlog = !has_binlog && connection.query_first("SELECT @@log_bin")? == Some(true);
    Ok(CommitSample { changed_rows: counters.values().sum(), seqno, has_lost_binlog })
}

/// Returns the number of this server's own write sets that have been given a seqno.
pub(crate) fn count_write_sets(connection: &mut Conn) -> mysql::Result<Option<u64>> {
    let row: Option<(String, u64)> = connection.query_first("SHOW GLOBAL STATUS LIKE 'wsrep_replicated'")?;
    Ok(row.map(|(_, count)| count))
}

/// Kills the server, which the supervisor then starts again, and records that this member differs. That keeps its data,
/// and keeps the role from it.
pub(crate) fn stop_unreplicated_server(agent: &AgentState) -> Result<()> {
    let config = &agent.member_config;
    if let Some((process, _)) = find_mariadbd(&config.mariadb.defaults_file) {
        process.send_signal(Signal::SIGKILL)?;
    }
    agent.report(LogEvent::error("writer.unreplicated", &[]).with_journal(json!({})));
    let others: Vec<String> = config.self_and_peers()?.1.iter().map(|member| member.name.clone()).collect();
    if others.is_empty() {
        return Ok(());
    }
    let (difference, store) =
        (unreplicated_commits(&config.instance, others, clock::now()), Arc::clone(&agent.consistency));
    let add = move |record: &mut ConsistencyRecord| {
        record.differences.retain(|known| known.object != difference.object);
        record.differences.push(difference.clone());
    };
    // The disk may be the cause. The server cannot start either until it takes writes again.
    let persist = move || {
        let mut failures = FailureLog::of_writer();
        while failures.check(store.update(&add)).is_none() {
            std::thread::sleep(RETRY_INTERVAL);
        }
    };
    Ok(std::thread::Builder::new().name("report".into()).spawn(persist).map(drop)?)
}
