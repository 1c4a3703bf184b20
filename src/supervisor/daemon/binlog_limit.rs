//! Purges binary logs as [`protocol::rules::binlog_limit`] decides.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use host::agent_api::client::AgentClient;
use host::config::MemberConfig;
use host::files::disk_usage;
use host::state::journal::Journal;
use host::{log, sql};
use mysql::prelude::Queryable;
use protocol::backup_status::cluster_status::ClusterBackupStatus;
use protocol::rules::binlog_limit::{BinlogPurge, plan_binlog_purge, unarchived_secs};
use protocol::types::observation::PeerStatus;
use serde_json::json;

const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Spawns a thread that purges binary logs beyond `binlog.max_disk_percent` for the supervisor's lifetime.
pub(super) fn spawn_binlog_purger(config: Arc<MemberConfig>) -> Result<()> {
    let purge_loop = move || {
        let mut previous = Ok(None);
        loop {
            std::thread::sleep(CHECK_INTERVAL);
            let result = enforce_limit(&config).map_err(|e| format!("{e:#}"));
            if result != previous {
                log_result(&config, &result);
            }
            previous = result;
        }
    };
    std::thread::Builder::new().name("binlogs".into()).spawn(purge_loop).map(drop).context("could not watch binlogs")
}

/// Purges the binary logs that exceed their share of the disk, and returns the decision. Does nothing unless the member
/// is Synced.
fn enforce_limit(config: &MemberConfig) -> Result<Option<BinlogPurge>> {
    let server = &config.mariadb;
    let percent = server.binlog_max_disk_percent;
    // `SHOW BINARY LOGS` would hang behind a commit that waits for disk space.
    let files = disk_usage::list_binlog_files(&server.data_dir);
    let space = disk_usage::observe_disk_space(&config.paths.state_dir);
    // Nothing needs to be polled while the files are within the limit.
    if plan_binlog_purge(&files, &space, percent, None).is_none()
        || !sql::probe_server(&server.socket, &server.admin_user).1.is_some_and(|wsrep| wsrep.is_synced())
    {
        return Ok(None);
    }
    let plan = plan_binlog_purge(&files, &space, percent, poll_unarchived_secs(config));
    if let Some(BinlogPurge::Purge(first_kept) | BinlogPurge::PurgeUnarchived(first_kept)) = &plan {
        let statement = format!("PURGE BINARY LOGS TO {}", sql::quote_literal(first_kept));
        sql::connect_for_long_statements(&server.socket, &server.admin_user)
            .and_then(|mut connection| connection.query_drop(statement))
            .map_err(sql::to_readable_error)?;
    }
    Ok(plan)
}

/// Returns the seconds for which transactions may not have been archived. Polls all members, because any of them may
/// be the one that archives.
fn poll_unarchived_secs(config: &MemberConfig) -> Option<u64> {
    let polled =
        AgentClient::from_config(config).poll_cached_observations(&config.cluster.members.iter().collect::<Vec<_>>());
    let observations = polled.iter().filter_map(PeerStatus::observation);
    // Without any answer, it is unknown whether the files have been archived.
    if observations.clone().next().is_none() {
        return Some(u64::MAX);
    }
    unarchived_secs(&ClusterBackupStatus::from_observations(observations)?)
}

fn log_result(config: &MemberConfig, result: &Result<Option<BinlogPurge>, String>) {
    match result {
        Ok(None) => {}
        Ok(Some(BinlogPurge::Purge(first_kept))) => log::info("binlog.purged", &[("before", first_kept)]),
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
