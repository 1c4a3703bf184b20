//! The upgrade step: after a new version of the server, its system tables are changed to what it expects.

use std::fs::{self, File, OpenOptions};
use std::os::unix::fs::OpenOptionsExt;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use galera::release_series::ReleaseSeries;
use galera::removed_options::{RemovedOptionEffect, find_rejected_option, find_removed_options};
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use protocol::rules::upgrade_check::UpgradeBlocker;

use crate::config::MemberConfig;
use crate::datadir::DataDir;
use crate::datadir_refusal::DatadirRefusal;
use crate::log_reason::LogReason;
use crate::mariadbd::{ProgressCounter, read_server_version, search_path, wait_with_stall_timeout};
use crate::sql::{self, QueryLogSettings, SqlProber};
use crate::write_stalls::{ProcesslistSession, find_blocked_applier, is_client_progressing};
use crate::{log, processes};

/// Pause between two looks at whether it has ended.
const EXIT_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Pause between two looks at what its sessions are at, and whether an applier waits for a lock.
const SESSION_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// How often it is run where it has to make way, and the pause before it is run again.
const MAX_ATTEMPTS: u32 = 20;
const RETRY_DELAY: Duration = Duration::from_secs(3);

/// The tables of `mysql` that are kept without a log (`transactional=0` in mysql_system_tables.sql): a power loss may
/// tear them, and nothing brings them back. The upgrade fails where one cannot be read, and makes those that are not
/// there. What is lost with them are texts of HELP, and statistics that ANALYZE collects again.
const NON_CRASH_SAFE_TABLES: [&str; 7] =
    ["column_stats", "index_stats", "table_stats", "help_category", "help_keyword", "help_relation", "help_topic"];

/// How one run ended.
enum UpgradeAttemptOutcome {
    Done,
    /// Why.
    Failed(String),
    /// What the group applies waited for a lock meanwhile; in words.
    YieldedToApplier(String),
}

/// Fails where the data was written by a later series than the server's, which would begin to change it before it finds
/// out.
pub fn ensure_no_downgrade(config: &MemberConfig) -> Result<()> {
    let Some(data_series) = DataDir::new(&config.mariadb.data_dir).latest_release_series()? else { return Ok(()) };
    match ReleaseSeries::find_in_version_text(&read_server_version(config, Duration::from_secs(30))?) {
        Some(server_series) if server_series < data_series => {
            bail!(DatadirRefusal::Downgrade { data_series, server_series })
        }
        _ => Ok(()),
    }
}

/// The text of `my.cnf`.
pub fn read_my_cnf(config: &MemberConfig) -> Result<String> {
    let path = &config.mariadb.defaults_file;
    fs::read_to_string(path).with_context(|| format!("read {}", path.display()))
}

/// Fails where 11.8 would end for an option. It opens the data first, and then there is no way back.
pub fn ensure_options_supported(config: &MemberConfig) -> Result<()> {
    if config.mariadb.series < Some(ReleaseSeries::V11_8) {
        return Ok(());
    }
    if let Some((option, effect)) = find_removed_options(&read_my_cnf(config)?)
        .into_iter()
        .find(|(_, effect)| *effect == RemovedOptionEffect::FailsStartup)
    {
        bail!(UpgradeBlocker::RemovedOption(option, effect));
    }
    // Only before that step: without the data it knows no plugin that `INSTALL SONAME` has brought.
    if DataDir::new(&config.mariadb.data_dir).latest_release_series()?.is_some_and(|data| data < ReleaseSeries::V11_8) {
        let (succeeded, stderr) = dry_run_server_options(config).context("have mariadbd read its options")?;
        let option = find_rejected_option(&stderr).map(str::to_owned);
        ensure!(succeeded && option.is_none(), UpgradeBlocker::ConfigRejected(option));
    }
    Ok(())
}

/// Whether the server ends well that only reads its options, in an empty directory, and what it says.
fn dry_run_server_options(config: &MemberConfig) -> Result<(bool, String)> {
    let empty = tempfile::tempdir_in(&config.paths.tmp_dir)?;
    let stderr_path = empty.path().join("said");
    let mut child = Command::new(&config.mariadb.program)
        .arg(format!("--defaults-file={}", config.mariadb.defaults_file.display()))
        .arg(format!("--datadir={}", empty.path().display()))
        .args(["--help", "--verbose"])
        .env("PATH", search_path(config))
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(File::create(&stderr_path)?)
        .spawn()?;
    let status = wait_with_stall_timeout(
        &mut child,
        "mariadbd --help",
        config.timeouts.wsrep_recover_stall,
        &ProgressCounter::default(),
    )?;
    Ok((status.success(), String::from_utf8_lossy(&fs::read(stderr_path)?).into_owned()))
}

/// Runs `mariadb-upgrade`, which ends at once where its mark in the data directory is of this version. Each member does
/// so for itself: it does not replicate what it changes, because others may still run the version before.
///
/// It makes way for what the group applies. Its `ALTER TABLE mysql.proc`, say, and another member's `DROP DATABASE`
/// wait for each other for ever: one has the lock of the table and wants the one of its definition, the other the other
/// way round; Galera aborts no session that has `wsrep_on=OFF`, and flow control then stops the writes of all members.
/// The server rolls the statement back once its client is gone, and what was done is not done again.
///
/// `steps` grows while it comes further; it is given up where it has not for as long as a start may stand still. How
/// long it takes in all is the size of the data's affair: it checks every table, and rewrites those that need it.
pub fn upgrade_system_tables(config: &MemberConfig, progress_count: &AtomicU64) -> Result<()> {
    let started_at = Instant::now();
    let mut reason = String::new();
    let (socket, user) = (&config.mariadb.socket, &config.mariadb.admin_user);
    // One that a supervisor left behind when it died would be beside ours, and nobody would look whether it makes way.
    if processes::kill_clients_of_socket(&config.mariadb.upgrade_program, socket) {
        log::warn("upgrade.ended_one_left_behind", &[("logs", &LogReason::QueryLogsMayBeOff)]);
    }
    let log_settings = sql::get_query_log_settings(socket, user)
        .map_err(sql::to_readable_error)
        .context("ask which logs the server writes")?;
    for attempt in 1..=MAX_ATTEMPTS {
        match run_mariadb_upgrade(config, log_settings, progress_count)? {
            UpgradeAttemptOutcome::Done => {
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
                log::warn("upgrade.torn_tables", &[("dropped", &corrupt_tables.join(", ")), ("why", &error)]);
                sql::drop_system_tables_locally(socket, user, &corrupt_tables)
                    .map_err(sql::to_readable_error)
                    .context("drop what a power loss tore")?;
                reason = error;
            }
            UpgradeAttemptOutcome::YieldedToApplier(blocked_applier) => {
                log::warn("upgrade.made_way", &[("tried", &attempt), ("waits", &blocked_applier)]);
                reason = format!("it made way for what the group applies: {blocked_applier}");
                std::thread::sleep(RETRY_DELAY);
            }
        }
    }
    bail!("mariadb-upgrade was not done in {MAX_ATTEMPTS} tries; the last time {reason}")
}

fn run_mariadb_upgrade(
    config: &MemberConfig,
    log_settings: QueryLogSettings,
    progress_count: &AtomicU64,
) -> Result<UpgradeAttemptOutcome> {
    let path = config.paths.log_dir.join("mariadb-upgrade.log");
    let output = open_log_file(&path)?;
    let mut child = Command::new(&config.mariadb.upgrade_program)
        .arg("--no-defaults")
        // Since 11.4 a client demands TLS also on the socket, and an operator may have switched it off.
        .arg("--skip-ssl")
        .arg(format!("--socket={}", config.mariadb.socket.display()))
        .arg(format!("--user={}", config.mariadb.admin_user))
        .env("PATH", search_path(config))
        .current_dir(&config.mariadb.data_dir)
        // It starts others, which do the work; they are ended with it.
        .process_group(0)
        .stdin(Stdio::null())
        .stdout(output.try_clone().context("share a log")?)
        .stderr(output)
        .spawn()
        .with_context(|| format!("start {}", config.mariadb.upgrade_program.display()))?;
    let prober = SqlProber::default();
    let (mut last_polled_at, mut previous): (Instant, Vec<ProcesslistSession>) = (Instant::now(), Vec::new());
    let mut last_progress_at = last_polled_at;
    loop {
        match child.try_wait().context("wait for mariadb-upgrade")? {
            Some(status) if status.success() => return Ok(UpgradeAttemptOutcome::Done),
            Some(status) => {
                let error = format!("mariadb-upgrade ended with {status}; {} tells why", path.display());
                return Ok(UpgradeAttemptOutcome::Failed(error));
            }
            None if last_progress_at.elapsed() >= config.timeouts.join_stall => {
                kill_and_restore_log_settings(&mut child, config, log_settings);
                let seconds = last_progress_at.elapsed().as_secs();
                bail!("mariadb-upgrade came no further for {seconds} s; {} tells how far it came", path.display())
            }
            None if last_polled_at.elapsed() >= SESSION_POLL_INTERVAL => {
                // Without an answer nothing is known of them; the next look tells.
                let current =
                    prober.list_sessions(&config.mariadb.socket, &config.mariadb.admin_user).unwrap_or_default();
                if let Some(blocked_applier) = find_blocked_applier(&previous, &current) {
                    kill_and_restore_log_settings(&mut child, config, log_settings);
                    return Ok(UpgradeAttemptOutcome::YieldedToApplier(blocked_applier));
                }
                if is_client_progressing(&previous, &current, &config.mariadb.admin_user) {
                    progress_count.fetch_add(1, Ordering::Relaxed);
                    last_progress_at = Instant::now();
                }
                (last_polled_at, previous) = (Instant::now(), current);
            }
            None => std::thread::sleep(EXIT_POLL_INTERVAL),
        }
    }
}

/// It switches the server's logs off while it alters their tables, and on again; whoever ends it in between does that.
fn kill_and_restore_log_settings(child: &mut Child, config: &MemberConfig, log_settings: QueryLogSettings) {
    if let Ok(pid) = i32::try_from(child.id()) {
        let _ = killpg(Pid::from_raw(pid), Signal::SIGKILL);
    }
    let _ = child.wait();
    if let Err(e) = sql::set_query_log_settings(&config.mariadb.socket, &config.mariadb.admin_user, log_settings) {
        log::warn(
            "upgrade.logs_not_set_back",
            &[("logs", &format!("{log_settings:?}")), ("why", &sql::to_readable_error(e))],
        );
    }
}

fn open_log_file(path: &std::path::Path) -> Result<File> {
    let file = OpenOptions::new().create(true).append(true).mode(0o640).open(path);
    file.with_context(|| format!("open {}", path.display()))
}
