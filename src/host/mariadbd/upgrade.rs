//! MariaDB version changes: checks before the server starts, and running `mariadb-upgrade` on the system tables.

use std::os::unix::process::CommandExt;
use std::process::{Child, Stdio};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use galera::release_series::ReleaseSeries;
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;

use super::datadir::DataDir;
use crate::config::MemberConfig;
use crate::files::open_log_file;
use crate::mariadbd::read_server_version;
use crate::processes::child_command::mariadb_command;
use crate::sql::heartbeat::HEARTBEAT_DATABASE;
use crate::sql::{self, QueryLogSettings, SqlProberWithFallbackConnection};
use crate::{log, processes};
use galera::processlist::{ProcesslistSession, find_session_blocked_by_upgrade, is_user_session_progressing};

const EXIT_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Interval between process list polls, which check the upgrade's progress and look for a blocked session.
const SESSION_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Maximum number of `mariadb-upgrade` runs. It is rerun after it yields to a blocked session.
const MAX_ATTEMPTS: u32 = 20;
const RETRY_DELAY: Duration = Duration::from_secs(3);

/// System tables that are not crash-safe (`transactional=0` in mysql_system_tables.sql), so a power loss can corrupt
/// them permanently. `mariadb-upgrade` fails on a corrupt one but recreates a missing one. Dropping them loses only
/// HELP texts and statistics that ANALYZE collects again.
const NON_CRASH_SAFE_TABLES: [&str; 7] =
    ["column_stats", "index_stats", "table_stats", "help_category", "help_keyword", "help_relation", "help_topic"];

enum UpgradeAttemptOutcome {
    Done,
    /// `mariadb-upgrade` exited with an error, described by the message.
    Failed(String),
    /// `mariadb-upgrade` was killed because another session was waiting for a lock. Describes that session.
    Yielded(String),
}

/// Fails if the data was written by a newer MariaDB series than the installed one. The older server would modify the
/// data before it detected the mismatch.
pub fn ensure_no_downgrade(config: &MemberConfig) -> Result<()> {
    let Some(data_series) = DataDir::new(&config.mariadb.data_dir).newest_series_that_opened_data()? else {
        return Ok(());
    };
    match ReleaseSeries::find_in_version_text(&read_server_version(config, Duration::from_secs(30))?) {
        Some(server_series) if server_series < data_series => {
            bail!(
                "the data was written by MariaDB {data_series}, and this server is MariaDB {server_series}. \
                 A downgrade would damage it. The data was not touched: deploy MariaDB {data_series} again"
            )
        }
        _ => Ok(()),
    }
}

/// Runs `mariadb-upgrade`, which exits immediately if the data directory is already at this version. Each member runs
/// it locally without replication, because other members may still run the previous version.
///
/// The upgrade is killed and retried if it blocks a Galera applier, or may be deadlocked with another session. Its
/// `ALTER TABLE` takes a system table's lock before its metadata lock, and the server does not detect deadlocks between
/// the two kinds. That happens with a replicated `DROP DATABASE` over `mysql.proc`, and with the event scheduler over
/// `mysql.event`, and can stop writes on all members. The server rolls the statement back when its client disconnects,
/// and completed steps are not repeated.
///
/// `progress_count` is incremented while the upgrade advances. The upgrade fails after `timeouts.upgrade_stall` without
/// progress. There is no overall timeout, because it checks every table and rewrites those that need it.
pub fn upgrade_system_tables(config: &MemberConfig, progress_count: &AtomicU64) -> Result<()> {
    let started_at = Instant::now();
    let mut reason = String::new();
    let (socket, user) = (&config.mariadb.socket, &config.mariadb.admin_user);
    // An upgrade orphaned by a dead supervisor would run alongside this one, and would never yield to an applier.
    if processes::kill_clients_of_socket(&config.mariadb.upgrade_program, socket) {
        log::warn("upgrade.orphan_killed", &[("logs", &"general_log and slow_query_log may have been left disabled")]);
    }
    // Without the upgrade info, `mariadb-upgrade` only does more than it must, so a full disk need not fail this step.
    let datadir = DataDir::new(&config.mariadb.data_dir);
    let log_copy_error = |e: anyhow::Error| log::warn("upgrade.info_copy_failed", &[("reason", &format!("{e:#}"))]);
    datadir.import_upgrade_info().unwrap_or_else(log_copy_error);
    let log_settings = sql::get_query_log_settings(socket, user)
        .map_err(sql::to_readable_error)
        .context("could not read the query log settings")?;
    for attempt in 1..=MAX_ATTEMPTS {
        match run_mariadb_upgrade(config, log_settings, progress_count)? {
            UpgradeAttemptOutcome::Done => {
                datadir.export_upgrade_info().unwrap_or_else(log_copy_error);
                log::info("upgrade.done", &[("after_ms", &started_at.elapsed().as_millis())]);
                return Ok(());
            }
            UpgradeAttemptOutcome::Failed(error) => {
                let corrupt_tables = sql::find_corrupt_system_tables(socket, user, &NON_CRASH_SAFE_TABLES)
                    .map_err(sql::to_readable_error)
                    .context(error.clone())?;
                if corrupt_tables.is_empty() {
                    bail!("{error}");
                }
                log::warn(
                    "upgrade.corrupt_tables_dropped",
                    &[("dropped", &corrupt_tables.join(", ")), ("reason", &error)],
                );
                sql::drop_system_tables_locally(socket, user, &corrupt_tables)
                    .map_err(sql::to_readable_error)
                    .context("could not drop the corrupt system tables")?;
                reason = error;
            }
            UpgradeAttemptOutcome::Yielded(blocked) => {
                log::warn("upgrade.yielded", &[("attempt", &attempt), ("blocked_session", &blocked)]);
                reason = format!("mariadb-upgrade was stopped to unblock another session: {blocked}");
                std::thread::sleep(RETRY_DELAY);
            }
        }
    }
    bail!("mariadb-upgrade did not finish in {MAX_ATTEMPTS} attempts; last attempt: {reason}")
}

fn run_mariadb_upgrade(
    config: &MemberConfig,
    log_settings: QueryLogSettings,
    progress_count: &AtomicU64,
) -> Result<UpgradeAttemptOutcome> {
    let path = config.paths.log_dir.join("mariadb-upgrade.log");
    let output = open_log_file(&path)?;
    let mut command = mariadb_command(&config.mariadb.upgrade_program);
    match sql::usable_admin_option_file(&config.mariadb.socket) {
        Some(file) => command.arg(format!("--defaults-file={}", file.display())),
        None => command
            .arg("--no-defaults")
            // Since 11.4 the client requires TLS even on the Unix socket, and the operator may have disabled TLS.
            .arg("--skip-ssl")
            .arg(format!("--socket={}", config.mariadb.socket.display()))
            .arg(format!("--user={}", config.mariadb.admin_user)),
    };
    // Data has no version file if its donor had not finished an upgrade. Without a series marker either, it comes from
    // the oldest supported series and the server still runs that series, so user tables need no check. Skipping the
    // check matters: it prepares every view, which can run a client's `SQL SECURITY INVOKER` function as the
    // administrator.
    if DataDir::new(&config.mariadb.data_dir).newest_series_that_opened_data()?.is_none() {
        command.arg("--upgrade-system-tables");
    }
    let prober = SqlProberWithFallbackConnection::default();
    // If the query fails, treat the list as empty and try again at the next poll.
    let list_sessions = || prober.list_sessions(&config.mariadb.socket, &config.mariadb.admin_user).unwrap_or_default();
    // The agent's busy sessions have the same user, but select none of the databases that the upgrade works on.
    let may_be_upgrade = |session: &ProcesslistSession| {
        session.user == config.mariadb.admin_user
            && session.database.as_deref().is_some_and(|name| name != HEARTBEAT_DATABASE)
    };
    let mut child = command
        .current_dir(&config.mariadb.data_dir)
        // Child processes do the actual work, and must be killed together with it.
        .process_group(0)
        .stdin(Stdio::null())
        .stdout(output.try_clone().context("could not duplicate the log file descriptor")?)
        .stderr(output)
        .spawn()
        .with_context(|| format!("could not start {}", config.mariadb.upgrade_program.display()))?;
    let (mut last_polled_at, mut previous): (Instant, Vec<ProcesslistSession>) = (Instant::now(), Vec::new());
    let mut last_progress_at = last_polled_at;
    loop {
        match child.try_wait().context("could not wait for mariadb-upgrade")? {
            Some(status) if status.success() => return Ok(UpgradeAttemptOutcome::Done),
            Some(status) => {
                let error = format!("mariadb-upgrade ended with {status}; see {}", path.display());
                return Ok(UpgradeAttemptOutcome::Failed(error));
            }
            None if last_progress_at.elapsed() >= config.timeouts.upgrade_stall => {
                kill_and_restore_log_settings(&mut child, config, log_settings);
                let seconds = last_progress_at.elapsed().as_secs();
                bail!("mariadb-upgrade made no progress for {seconds} s; see {}", path.display())
            }
            None if last_polled_at.elapsed() >= SESSION_POLL_INTERVAL => {
                let current = list_sessions();
                if let Some(blocked) = find_session_blocked_by_upgrade(&previous, &current, may_be_upgrade) {
                    kill_and_restore_log_settings(&mut child, config, log_settings);
                    return Ok(UpgradeAttemptOutcome::Yielded(blocked));
                }
                let own: Vec<ProcesslistSession> = current.iter().filter(|s| may_be_upgrade(s)).cloned().collect();
                if is_user_session_progressing(&previous, &own, &config.mariadb.admin_user) {
                    progress_count.fetch_add(1, Ordering::Relaxed);
                    last_progress_at = Instant::now();
                }
                (last_polled_at, previous) = (Instant::now(), current);
            }
            None => std::thread::sleep(EXIT_POLL_INTERVAL),
        }
    }
}

/// Kills `mariadb-upgrade` and restores the query log settings, which it disables while altering the log tables.
fn kill_and_restore_log_settings(child: &mut Child, config: &MemberConfig, log_settings: QueryLogSettings) {
    if let Ok(pid) = i32::try_from(child.id()) {
        let _ = killpg(Pid::from_raw(pid), Signal::SIGKILL);
    }
    let _ = child.wait();
    if let Err(e) = sql::set_query_log_settings(&config.mariadb.socket, &config.mariadb.admin_user, log_settings) {
        log::warn(
            "upgrade.log_settings_restore_failed",
            &[("logs", &format!("{log_settings:?}")), ("reason", &sql::to_readable_error(e))],
        );
    }
}
