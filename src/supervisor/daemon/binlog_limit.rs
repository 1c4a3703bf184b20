//! Purges binary logs as [`protocol::rules::binlog_limit`] decides.

use std::sync::Arc;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use galera::processlist::ProcesslistSession;
use host::agent_api::client::AgentClient;
use host::config::MemberConfig;
use host::files::disk_usage;
use host::state::backup_status_file::was_archiving_off;
use host::state::journal::Journal;
use host::state::unarchived_purge;
use host::{log, sql};
use mysql::Conn;
use mysql::prelude::Queryable;
use protocol::rules::binlog_limit::{BinlogPurge, plan_binlog_expiry, plan_binlog_purge, unarchived_secs};
use protocol::types::observation::PeerStatus;
use serde_json::json;

const CHECK_INTERVAL: Duration = Duration::from_secs(5);
const SAMPLE_INTERVAL: Duration = Duration::from_millis(100);
const SAMPLE_COUNT: usize = 10;
/// Start of the state of a replica's session at the end of the newest file.
const CAUGHT_UP_STATE: &str = "Master has sent all binlog";

/// Spawns a thread that purges binary logs beyond `binlog.max_disk_percent` and `binlog.expire_days` for the
/// supervisor's lifetime.
pub(super) fn spawn_binlog_purger(config: Arc<MemberConfig>) -> Result<()> {
    let purge_loop = move || {
        let mut previous = Ok(None);
        loop {
            sleep(CHECK_INTERVAL);
            let result = enforce_limits(&config).and_then(|plan| forget_closed_gap(&config).map(|()| plan));
            let result = result.map_err(|e| format!("{e:#}"));
            if result != previous {
                log_result(&config, &result);
            }
            previous = result;
        }
    };
    std::thread::Builder::new().name("binlogs".into()).spawn(purge_loop).map(drop).context("could not watch binlogs")
}

/// Purges the binary logs that exceed their share of the disk or their age, and returns the decision. Does nothing
/// unless the member is Synced.
fn enforce_limits(config: &MemberConfig) -> Result<Option<BinlogPurge>> {
    let server = &config.mariadb;
    // `SHOW BINARY LOGS` would hang behind a commit that waits for disk space.
    let files = disk_usage::list_binlog_files(&server.data_dir);
    let space = disk_usage::observe_disk_space(&config.paths.state_dir);
    let decide = |unarchived_secs| {
        plan_binlog_purge(&files, &space, server.binlog_max_disk_percent, unarchived_secs)
            .or_else(|| plan_binlog_expiry(&files, server.binlog_expire_secs, unarchived_secs))
    };
    // Nothing needs to be polled while the files are within the limits.
    if decide(None).is_none()
        || !sql::probe_server(&server.socket, &server.admin_user).1.is_some_and(|wsrep| wsrep.is_synced())
    {
        return Ok(None);
    }
    let plan = decide(poll_unarchived_secs(config));
    let connect =
        || sql::connect_for_long_statements(&server.socket, &server.admin_user).map_err(sql::to_readable_error);
    match &plan {
        Some(BinlogPurge::Purge(first_kept)) => purge_despite_readers(config, &mut connect()?, first_kept)?,
        Some(BinlogPurge::PurgeUnarchived(first_kept)) => {
            let result = purge_despite_readers(config, &mut connect()?, first_kept);
            if files.first().is_some_and(|oldest| !server.data_dir.join(&oldest.name).exists()) {
                unarchived_purge::record_purge(&config.paths.state_dir)?;
            }
            result?;
        }
        // There is room, so a replica may finish the file that it is reading.
        Some(BinlogPurge::Expire(first_kept)) => {
            if purge(config, &mut connect()?, first_kept)?.is_some() {
                return Ok(None);
            }
        }
        Some(BinlogPurge::AwaitArchive) | None => {}
    }
    Ok(plan)
}

/// Purges the files before `first_kept`, and returns the oldest of them that is still there. The server stops without
/// an error at a file that a replica is reading, or that crash recovery would need.
fn purge(config: &MemberConfig, connection: &mut Conn, first_kept: &str) -> Result<Option<String>> {
    let statement = format!("PURGE BINARY LOGS TO {}", sql::quote_literal(first_kept));
    connection.query_drop(statement).map_err(sql::to_readable_error)?;
    let oldest = disk_usage::list_binlog_files(&config.mariadb.data_dir).into_iter().next();
    Ok(oldest.map(|file| file.name).filter(|name| name != first_kept))
}

/// Purges the files before `first_kept`, and disconnects the replicas that prevent it.
fn purge_despite_readers(config: &MemberConfig, connection: &mut Conn, first_kept: &str) -> Result<()> {
    if purge(config, connection, first_kept)?.is_none() {
        return Ok(());
    }
    let readers = find_lagging_readers(connection).map_err(sql::to_readable_error)?;
    let Some(mut blocked) = purge(config, connection, first_kept)? else { return Ok(()) };
    for reader in readers {
        // This fails if the session has just ended. The next purge shows the effect.
        if connection.query_drop(format!("KILL CONNECTION {}", reader.id)).is_ok() {
            let reader = format!("{}@{}", reader.user, reader.host);
            log::warn("binlog.reader_disconnected", &[("reader", &reader), ("file", &blocked)]);
            Journal::in_dir(&config.paths.state_dir)
                .record_event("binlog.reader_disconnected", json!({ "reader": reader, "file": blocked }));
        }
    }
    for _ in 0..SAMPLE_COUNT {
        let Some(file) = purge(config, connection, first_kept)? else { return Ok(()) };
        blocked = file;
        sleep(SAMPLE_INTERVAL);
    }
    bail!("the server keeps {blocked}, because a replica reads it or crash recovery needs it")
}

/// Returns the replicas that do not reach the end of the logs within a second. The server does not show which file a
/// replica reads. One that is disconnected although its file stays continues where it was.
fn find_lagging_readers(connection: &mut Conn) -> mysql::Result<Vec<ProcesslistSession>> {
    let is_lagging = |it: &ProcesslistSession| it.command == "Binlog Dump" && !it.state.starts_with(CAUGHT_UP_STATE);
    let mut readers: Vec<_> = sql::show_sessions(connection)?.into_iter().filter(is_lagging).collect();
    for _ in 0..SAMPLE_COUNT {
        sleep(SAMPLE_INTERVAL);
        let sessions = sql::show_sessions(connection)?;
        readers.retain(|reader| sessions.iter().any(|session| session.id == reader.id && is_lagging(session)));
    }
    Ok(readers)
}

/// Ends the report of a purge of unarchived logs once the archive has all commits again, or has been turned off.
fn forget_closed_gap(config: &MemberConfig) -> Result<()> {
    let dir = &config.paths.state_dir;
    match unarchived_purge::secs_since_purge(dir) {
        Some(since) if poll_unarchived_secs(config).is_none_or(|secs| secs < since) => unarchived_purge::forget(dir),
        _ => Ok(()),
    }
}

/// Returns the seconds for which transactions may not have been archived. Polls all members, because any of them may
/// be the one that archives.
fn poll_unarchived_secs(config: &MemberConfig) -> Option<u64> {
    let polled =
        AgentClient::from_config(config).poll_cached_observations(&config.cluster.members.iter().collect::<Vec<_>>());
    let observations: Vec<_> = polled.iter().filter_map(PeerStatus::observation).collect();
    unarchived_secs(&observations, was_archiving_off(&config.paths.run_dir))
}

fn log_result(config: &MemberConfig, result: &Result<Option<BinlogPurge>, String>) {
    match result {
        Ok(None) => {}
        Ok(Some(BinlogPurge::Purge(first_kept) | BinlogPurge::Expire(first_kept))) => {
            log::info("binlog.purged", &[("before", first_kept)]);
        }
        Ok(Some(BinlogPurge::AwaitArchive)) => {
            let reason = "the binary logs exceed binlog.max_disk_percent, but have not been archived yet";
            log::warn("binlog.kept", &[("reason", &reason)]);
        }
        Ok(Some(BinlogPurge::PurgeUnarchived(first_kept))) => {
            let reason = "the disk is about to fill; point-in-time recovery has a gap until the next full backup";
            log::error("binlog.purged_unarchived", &[("before", first_kept), ("reason", &reason)]);
            Journal::in_dir(&config.paths.state_dir)
                .record_event("binlog.purged_unarchived", json!({ "before": first_kept, "reason": reason }));
        }
        Err(reason) => log::warn("binlog.purge_failed", &[("reason", reason)]),
    }
}
