//! Runs `mariadbd`, as a server or for position recovery, and reads its error log.

mod crash_rollback;
pub mod datadir;
pub mod eviction;
pub mod offline_position;
pub mod option_file;
pub mod sizing;
pub mod sst_stream;
pub mod start_marks;
pub mod upgrade;
pub mod variables;

use std::fs::{self, File, OpenOptions};
use std::io::{Read, Seek, SeekFrom, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use galera::log_markers::{LogMarker, has_received_sst, log_markers_of_last_run, parse_startup_pid};
use galera::node_name::node_name_of;
use galera::position::Position;
use galera::server_errors::error_messages;
use galera::untrusted_log_text;
use galera::wsrep_recover::{RecoveredPosition, parse_recovered_position};
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use protocol::supervisor::transitions::StartOptions;
use protocol::types::observation::StartMode;

use self::datadir::DataDir;
use crate::config::MemberConfig;
use crate::files::remove_durably;
use crate::log;
use crate::processes::child_command::mariadb_command;
use crate::processes::{DATADIR_TAG_ENV_VAR, ProcessHandle, find_mariadbd, kill_process_tree, process_tree_io_bytes};
use crate::sql::admin_port;

/// Overrides an operator's session defaults for `mariadbd --bootstrap`, which runs a script of ours or of MariaDB's.
pub(crate) const SCRIPT_SESSION_OPTIONS: [&str; 5] =
    ["--sql-mode=", "--autocommit=1", "--completion-type=0", "--sql-safe-updates=0", "--max-statement-time=0"];

/// Starts the `mariadbd` server in its own process group, so that it can be killed together with its SST scripts and
/// does not receive terminal signals.
pub fn spawn_server(config: &MemberConfig, options: &StartOptions) -> Result<Child> {
    let StartOptions { mode, position, group_name, donors, datadir_fingerprint: _ } = options;
    let mut command = server_command(config)?;
    if let Some(port) = config.mariadb.admin_port {
        command.arg(format!("--init-file={}", admin_port::write_credentials(&config.mariadb, port)?.display()));
    }
    if !donors.is_empty() {
        // Without a trailing comma, Galera uses only the listed donors.
        command.arg(format!("--wsrep-sst-donor={}", node_name_of(&donors.join(","))));
    }
    if let Some(group) = group_name {
        command.arg(format!("--wsrep-cluster-name={group}"));
    }
    if let Some(position) = position {
        // Without a start position, a crashed node starts with the nil state UUID and seqno 0.
        command.arg(format!("--wsrep_start_position={position}"));
    }
    if *mode == StartMode::Bootstrap {
        command.arg("--wsrep-new-cluster");
    }
    let status_file = wsrep_status_path(config);
    // A server that is stopped before it rewrites the file must not inherit the errors of the last one.
    if let Err(e) = std::fs::remove_file(&status_file)
        && e.kind() != std::io::ErrorKind::NotFound
    {
        return Err(e).with_context(|| format!("could not remove {}", status_file.display()));
    }
    command.arg(format!("{}{}", start_marks::SUPERVISED_ARGUMENT, status_file.display()));
    // A full log disk must not prevent a start. A missing line proves nothing.
    if let Err(e) = start_marks::mark_supervised_start(config) {
        log::warn("error_log.mark_failed", &[("reason", &format!("{e:#}"))]);
    }
    command.spawn().with_context(|| format!("could not start {}", config.mariadb.program.display()))
}

fn wsrep_status_path(config: &MemberConfig) -> std::path::PathBuf {
    config.paths.run_dir.join("wsrep-status.json")
}

/// Returns the `wsrep_status_file` of the server that the supervisor started last. Returns `None` if the file cannot be
/// read, or an operator has started a server since.
pub fn read_wsrep_status_file(config: &MemberConfig) -> Option<String> {
    let bytes = std::fs::read(wsrep_status_path(config)).ok().filter(|_| !start_marks::has_manual_start(config))?;
    Some(String::from_utf8_lossy_owned(bytes))
}

/// Returns whether the server that the supervisor started last has [lost a vote](galera::lost_vote::is_vote_within_sst)
/// that says nothing about its data. Returns `false` if a file cannot be read.
pub fn has_lost_vote_within_sst(config: &MemberConfig) -> bool {
    let sst_info = std::fs::read_to_string(config.mariadb.data_dir.join("donor_galera_info")).ok();
    let files = sst_info.zip(read_wsrep_status_file(config));
    files.is_some_and(|(sst_info, status_file)| galera::lost_vote::is_vote_within_sst(&status_file, &sst_info))
}

/// Kills a newly started `mariadbd` and its children. Used if the supervisor cannot monitor the process.
pub fn kill_process_group(pid: u32) {
    if let Ok(pid) = i32::try_from(pid) {
        let _ = killpg(Pid::from_raw(pid), Signal::SIGKILL);
    }
}

fn server_command(config: &MemberConfig) -> Result<Command> {
    // Record the series first: the server modifies the data long before `mariadb-upgrade` records its version.
    if let Some(series) = config.mariadb.series {
        DataDir::new(&config.mariadb.data_dir).write_release_series_marker(series)?;
    }
    let error_log = open_error_log(config)?;
    let mut command = mariadb_command(&config.mariadb.program);
    command
        .arg(format!("--defaults-file={}", config.mariadb.defaults_file.display()))
        .arg(start_marks::SUPERVISED_ARGUMENT)
        // Tags every descendant, so that it can be found even after it changes its process group or parent.
        .env(DATADIR_TAG_ENV_VAR, &config.mariadb.data_dir)
        .current_dir(&config.mariadb.data_dir)
        .stdin(Stdio::null())
        .stdout(error_log.try_clone().context("could not duplicate the error log's file descriptor")?)
        .stderr(error_log)
        .process_group(0);
    Ok(command)
}

fn open_error_log(config: &MemberConfig) -> Result<File> {
    let path = &config.mariadb.error_log;
    OpenOptions::new()
        .create(true)
        .append(true)
        .mode(0o640)
        .open(path)
        .with_context(|| format!("could not open MariaDB's error log {}", path.display()))
}

/// Progress counter and cancellation flag for an offline job, such as position recovery, that can take an hour.
#[derive(Debug, Default)]
pub struct CancellableJobProgress {
    cancelled: AtomicBool,
    progress_count: AtomicU64,
    rollback_rows: AtomicU64,
}

impl CancellableJobProgress {
    /// Cancels the offline job: its running process is killed, and no further step is started.
    pub fn cancel(&self) {
        self.cancelled.store(true, Ordering::Relaxed);
    }

    pub fn is_cancelled(&self) -> bool {
        self.cancelled.load(Ordering::Relaxed)
    }

    /// Returns the number of row changes that the job has yet to roll back, while it is doing so.
    pub fn rollback_rows(&self) -> Option<u64> {
        Some(self.rollback_rows.load(Ordering::Relaxed)).filter(|rows| *rows > 0)
    }

    /// Returns the number of polls in which the job had done I/O since the previous poll.
    pub fn progress_count(&self) -> u64 {
        self.progress_count.load(Ordering::Relaxed)
    }
}

/// Returns the output of `mariadbd --version`. Fails if the process does no I/O for `stall_timeout`.
pub fn read_server_version(config: &MemberConfig, stall_timeout: Duration) -> Result<String> {
    let program = &config.mariadb.program;
    let description = format!("{} --version", program.display());
    let mut command = mariadb_command(program);
    command.args(["--no-defaults", "--version"]).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut child = command.spawn().with_context(|| format!("could not run {description}"))?;
    wait_with_stall_timeout(&mut child, &description, stall_timeout, &CancellableJobProgress::default())?;
    let mut output = String::new();
    child
        .stdout
        .take()
        .map(|out| out.take(500).read_to_string(&mut output))
        .transpose()
        .with_context(|| format!("could not read the output of {description}"))?;
    Ok(output.trim().to_owned())
}

/// Delays before each retry of a position recovery that was killed externally.
const RECOVERY_RETRY_DELAYS: [Duration; 3] =
    [Duration::from_millis(500), Duration::from_secs(1), Duration::from_secs(2)];

/// Recovers the storage engine's position with `mariadbd --wsrep-recover`.
///
/// After a crash this runs InnoDB recovery, which can be slow, so it times out only if I/O stalls. It returns early if
/// `progress` is canceled.
///
/// A run that is killed externally (by an operator or the OOM killer) reveals nothing about the data and is retried.
/// Reporting an unknown position would lead the operator to proceed without this member's data.
pub fn recover_position(config: &MemberConfig, progress: &CancellableJobProgress) -> Result<RecoveredPosition> {
    for delay in RECOVERY_RETRY_DELAYS {
        match run_wsrep_recover(config, progress)? {
            WsrepRecoverOutcome::Completed(recovered) => return Ok(recovered),
            WsrepRecoverOutcome::Killed(signal) => {
                log::warn("position_recovery.killed", &[("signal", &signal), ("again_after_ms", &delay.as_millis())])
            }
        }
        std::thread::sleep(delay);
    }
    match run_wsrep_recover(config, progress)? {
        WsrepRecoverOutcome::Completed(recovered) => Ok(recovered),
        WsrepRecoverOutcome::Killed(signal) => {
            bail!("mariadbd --wsrep-recover was killed repeatedly, most recently by {signal}")
        }
    }
}

/// Time after which a recovery that has reported its position is killed, and that position is used. It is durable by
/// then. MariaDB 10.11.19 can spin in its shutdown, if it is purging a table with an indexed virtual column or a long
/// unique key (`close_and_reopen` in `trx0purge.cc`). I/O is no sign of progress then, because a hung shutdown can do some.
const RECOVERY_SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(10);

enum WsrepRecoverOutcome {
    Completed(RecoveredPosition),
    Killed(Signal),
}

/// Returns the signal if the process was terminated by SIGKILL or SIGTERM. A crash raises other signals.
fn external_kill_signal(status: ExitStatus) -> Option<Signal> {
    [Signal::SIGKILL, Signal::SIGTERM].into_iter().find(|s| status.signal() == Some(*s as i32))
}

fn run_wsrep_recover(config: &MemberConfig, progress: &CancellableJobProgress) -> Result<WsrepRecoverOutcome> {
    kill_orphaned_recovery(config)?;
    let datadir = DataDir::new(&config.mariadb.data_dir);
    datadir.remove_gcache_pages()?;
    let output_path = config.paths.state_dir.join("recovery.log");
    // Use a separate log file, so that the result cannot be confused with a server's output.
    remove_durably(&output_path)?;
    let mut child = server_command(config)?
        .arg("--wsrep-recover")
        .arg(format!("--log-error={}", output_path.display()))
        .spawn()
        .with_context(|| format!("could not start {} --wsrep-recover", config.mariadb.program.display()))?;
    let read_output = || {
        let output = fs::read(&output_path).with_context(|| format!("could not read {}", output_path.display()))?;
        anyhow::Ok(String::from_utf8_lossy_owned(output))
    };
    let has_position = || read_output().is_ok_and(|output| parse_recovered_position(&output).is_some());
    let mut reported_at = None;
    let is_stalled = |idle| {
        if reported_at.is_none() && has_position() {
            reported_at = Some(Instant::now());
        }
        let has_hung_shutdown = reported_at.is_some_and(|at| at.elapsed() > RECOVERY_SHUTDOWN_TIMEOUT);
        has_hung_shutdown || idle > config.timeouts.wsrep_recover_stall
    };
    let waited = wait_until_stalled(&mut child, "position recovery", is_stalled, progress);
    let status = match waited {
        Err(_) if has_position() && !progress.is_cancelled() => {
            log::warn("position_recovery.shutdown_hung", &[("log", &output_path.display())]);
            ExitStatus::default()
        }
        waited => waited?,
    };
    if let Some(signal) = external_kill_signal(status) {
        return Ok(WsrepRecoverOutcome::Killed(signal));
    }
    let output = read_output()?;
    match parse_recovered_position(&output) {
        Some(recovered) if status.success() => {
            crash_rollback::finish_before_join(config, &output, progress);
            Ok(WsrepRecoverOutcome::Completed(recovered))
        }
        _ => {
            let message = error_messages(&output).next().unwrap_or_else(|| "no error was logged".into());
            bail!(
                "mariadbd --wsrep-recover ended with {status} and reported no position: {message} (full log: {})",
                output_path.display()
            )
        }
    }
}

/// Rewinds the view stored in `mysql.wsrep_cluster` to `position` if it is exactly one seqno ahead.
///
/// The server commits each view to that table before it updates the storage engine's seqno
/// (sql/wsrep_server_service.cc, `log_view`). If it is killed in between, it aborts on every later IST (wsrep-lib,
/// `sst_received`). Rewinding is safe because a view holds no client data and the IST delivers it again. A view that is
/// further ahead would indicate commits beyond `position`, and is left unchanged.
pub fn rewind_wsrep_cluster_view_seqno(
    config: &MemberConfig,
    position: Position,
    progress: &CancellableJobProgress,
) -> Result<()> {
    let (state_uuid, seqno) = (position.state_uuid(), position.seqno());
    let mut statement =
        tempfile::tempfile_in(&config.paths.state_dir).context("could not create a temporary SQL file")?;
    let row = format!("cluster_uuid = '{state_uuid}' AND view_seqno = {seqno} + 1");
    writeln!(statement, "UPDATE mysql.wsrep_cluster SET view_seqno = {seqno} WHERE {row};")?;
    statement.rewind()?;
    let log_path = config.paths.state_dir.join("reset-view.log");
    let _ = fs::remove_file(&log_path);
    let description = "mariadbd --bootstrap";
    let mut child = server_command(config)?
        .args(["--bootstrap", "--wsrep-on=OFF", "--wsrep-provider=none"])
        .args(SCRIPT_SESSION_OPTIONS)
        // In the main error log, this would look like an unsupervised server run.
        .arg(format!("--log-error={}", log_path.display()))
        .stdin(statement)
        .spawn()
        .with_context(|| format!("could not start {description}"))?;
    let status = wait_with_stall_timeout(&mut child, description, config.timeouts.wsrep_recover_stall, progress)?;
    ensure!(status.success(), "{description} ended with {status}; see {}", log_path.display());
    Ok(())
}

/// Kills a position recovery left running by a dead supervisor, because it still has the data directory open. This is
/// safe because the next recovery repeats its work. Fails if a regular server is running.
fn kill_orphaned_recovery(config: &MemberConfig) -> Result<()> {
    while let Some((handle, process)) = find_mariadbd(&config.mariadb.defaults_file) {
        if !process.is_offline_run {
            bail!("mariadbd is running (process {}); position recovery requires it to be stopped", process.pid);
        }
        handle.send_signal(Signal::SIGKILL)?;
        wait_for_exit(handle, Duration::from_secs(30))?;
    }
    Ok(())
}

/// Waits for `child` as long as its process tree keeps doing I/O. Kills the tree and fails if there is no I/O for
/// `stall_timeout`, or if `progress` is canceled.
pub fn wait_with_stall_timeout(
    child: &mut Child,
    description: &str,
    stall_timeout: Duration,
    progress: &CancellableJobProgress,
) -> Result<ExitStatus> {
    wait_until_stalled(child, description, |idle| idle > stall_timeout, progress)
}

/// Like [`wait_with_stall_timeout`]. `is_stalled` receives the time since the last I/O.
fn wait_until_stalled(
    child: &mut Child,
    description: &str,
    mut is_stalled: impl FnMut(Duration) -> bool,
    progress: &CancellableJobProgress,
) -> Result<ExitStatus> {
    let pid = i32::try_from(child.id()).context("could not convert the process ID")?;
    let (mut io_bytes, mut last_progress_at) = (0, Instant::now());
    loop {
        if let Some(status) = child.try_wait().with_context(|| format!("could not wait for {description}"))? {
            return Ok(status);
        }
        // Measure I/O, not CPU time: a torn Aria log makes the server spin forever.
        let current_io_bytes = process_tree_io_bytes(pid);
        if current_io_bytes != io_bytes {
            (io_bytes, last_progress_at) = (current_io_bytes, Instant::now());
            progress.progress_count.fetch_add(1, Ordering::Relaxed);
        }
        let reason = if progress.is_cancelled() {
            "was canceled".to_owned()
        } else if is_stalled(last_progress_at.elapsed()) {
            format!("stalled for {} s without reading or writing anything", last_progress_at.elapsed().as_secs())
        } else {
            std::thread::sleep(Duration::from_millis(20));
            continue;
        };
        kill_process_tree(pid);
        child.wait().with_context(|| format!("could not wait for {description}"))?;
        bail!("{description} {reason}");
    }
}

/// Waits for a killed process to exit. Fails after `timeout`.
pub fn wait_for_exit(process: ProcessHandle, timeout: Duration) -> Result<()> {
    let started_at = Instant::now();
    while process.is_alive() {
        if started_at.elapsed() > timeout {
            bail!("process {} is still running {} s after it was killed", process.pid, timeout.as_secs());
        }
        std::thread::sleep(Duration::from_millis(20));
    }
    Ok(())
}

/// Converts the exit status of `mariadbd` to the supervisor's exit code. A signal becomes 128 + its number. The result
/// is never 0, because an unrequested server exit is always a failure.
pub fn to_failure_exit_code(status: ExitStatus) -> u8 {
    let code = status.code().or_else(|| status.signal().map(|s| s + 128)).unwrap_or(1);
    u8::try_from(code).ok().filter(|c| *c != 0).unwrap_or(1)
}

/// Fsyncs the MariaDB error log, so that its contents survive a power loss.
pub fn sync_error_log(config: &MemberConfig) -> Result<()> {
    open_error_log(config)?.sync_data().context("could not write MariaDB's error log to disk")
}

/// Returns the size of the error log, which is the offset at which the next server run starts logging.
pub fn error_log_size_bytes(config: &MemberConfig) -> u64 {
    fs::metadata(&config.mariadb.error_log).map(|m| m.len()).unwrap_or_default()
}

/// Reads the error log from `offset`, limited to its last 1 MiB, with client-controlled text masked.
pub fn read_error_log_from(config: &MemberConfig, offset: u64) -> String {
    let (_, bytes) = read_masked_error_log(config, offset).unwrap_or_default();
    untrusted_log_text::masked_to_string(&bytes)
}

/// Returns the error log offset at which the run of process `pid` starts.
///
/// Returns 0 if the log has no startup line, because a log rotated since the start contains only that run.
pub fn error_log_offset_of_run(config: &MemberConfig, pid: i32) -> u64 {
    match find_last_run_start(config) {
        (None, _) => 0,
        (Some((process, start_offset)), _) if process == pid => start_offset,
        // The last startup line belongs to another process, so `pid` has logged nothing here.
        (Some(_), end) => end,
    }
}

/// Returns the PID and offset of the last startup line in the error log, if any, and the log's end offset.
fn find_last_run_start(config: &MemberConfig) -> (Option<(i32, u64)>, u64) {
    let (mut offset, bytes) = read_masked_error_log(config, 0).unwrap_or_default();
    let mut last = None;
    for line in bytes.split_inclusive(|byte| *byte == b'\n') {
        if let Some(process) = parse_startup_pid(&String::from_utf8_lossy(line)) {
            last = Some((process, offset));
        }
        offset = offset.saturating_add(u64::try_from(line.len()).unwrap_or_default());
    }
    (last, offset)
}

/// Returns whether the last run in the error log belongs to `pid` and received an SST.
pub fn received_sst_in_run(config: &MemberConfig, pid: i32) -> bool {
    let own_run = find_last_run_start(config).0.filter(|(process, _)| *process == pid);
    own_run.is_some_and(|(_, start_offset)| has_received_sst(&read_error_log_from(config, start_offset)))
}

/// Reads the error log with client-controlled text masked, so that no decision can be based on it. Returns the offset
/// of the first byte read, and the bytes.
fn read_masked_error_log(config: &MemberConfig, offset: u64) -> std::io::Result<(u64, Vec<u8>)> {
    const MAX_BYTES: u64 = 1024 * 1024;
    let mut file = File::open(&config.mariadb.error_log)?;
    let length = file.metadata()?.len();
    // A log shorter than `offset` was rotated, so read it from the start.
    let offset = if offset > length { 0 } else { offset };
    let from = offset.max(length.saturating_sub(MAX_BYTES));
    let lookbehind = from.min(untrusted_log_text::MASK_LOOKBEHIND_BYTES);
    file.seek(SeekFrom::Start(from - lookbehind))?;
    let mut bytes = Vec::new();
    file.take(MAX_BYTES + lookbehind).read_to_end(&mut bytes)?;
    let token = start_marks::read_token(config).map(|token| token.to_string());
    untrusted_log_text::mask_forged_startup_evidence(
        &mut bytes,
        token.as_deref(),
        start_marks::has_manual_start(config),
    );
    untrusted_log_text::mask_client_text(&mut bytes);
    bytes.drain(..usize::try_from(lookbehind).unwrap_or(usize::MAX).min(bytes.len()));
    Ok((from, bytes))
}

/// Returns the markers that the last server run wrote to the error log. A missing marker proves nothing.
pub fn last_run_log_markers(config: &MemberConfig) -> Vec<LogMarker> {
    log_markers_of_last_run(&read_error_log_from(config, 0))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;
    use std::path::Path;

    use super::*;
    use crate::config;

    /// Returns a member configuration rooted in `dir`, with the script `mariadbd` as its server.
    fn test_config(dir: &Path, mariadbd: &str) -> MemberConfig {
        let golden = include_str!("../../../spec/golden/member.json").replace("/var/vcap", &dir.display().to_string());
        fs::write(dir.join("member.yml"), golden).unwrap();
        let mut config: MemberConfig = config::load(&dir.join("member.yml")).unwrap();
        config.mariadb.program = dir.join("mariadbd");
        fs::write(&config.mariadb.program, mariadbd).unwrap();
        fs::set_permissions(&config.mariadb.program, fs::Permissions::from_mode(0o755)).unwrap();
        for directory in [&config.mariadb.data_dir, &config.paths.state_dir, &config.paths.log_dir] {
            fs::create_dir_all(directory).unwrap();
        }
        config
    }

    // Covers: S3
    #[test]
    fn killed_position_recovery_is_retried() {
        let dir = tempfile::tempdir().unwrap();
        let recovered_line = "WSREP: Recovered position: 7851e18c-ebf3-11f1-ac17-33b11858d683:42";
        let script = format!(
            "#!/bin/sh\n[ -e {0}/once ] || {{ touch {0}/once; kill -KILL $$; }}\n\
             for a in \"$@\"; do case $a in --log-error=*) echo '{recovered_line}' >\"${{a#*=}}\";; esac; done\n",
            dir.path().display()
        );
        let found = recover_position(&test_config(dir.path(), &script), &CancellableJobProgress::default()).unwrap();
        assert!(matches!(found, RecoveredPosition::Known(position) if position.seqno() == 42), "{found:?}");

        let always = "#!/bin/sh\nkill -KILL $$\n";
        let failed =
            recover_position(&test_config(dir.path(), always), &CancellableJobProgress::default()).unwrap_err();
        assert!(failed.to_string().contains("killed repeatedly"), "{failed:#}");
    }

    #[test]
    fn position_is_used_if_only_the_shutdown_hangs() {
        let dir = tempfile::tempdir().unwrap();
        let recover = |line: &str, hang: &str| {
            let script = format!(
                "#!/bin/sh\nfor a in \"$@\"; do case $a in --log-error=*) echo '{line}' >\"${{a#*=}}\";; esac; done\n\
                 {hang}\n"
            );
            let mut config = test_config(dir.path(), &script);
            config.timeouts.wsrep_recover_stall = Duration::from_secs(2);
            recover_position(&config, &CancellableJobProgress::default())
        };
        let (sleep, read_files) =
            ("exec sleep 60", "for _ in $(seq 60); do cat \"$0\" >/dev/null; sleep 1; done; exit 1");
        for hang in [sleep, read_files] {
            let found = recover("WSREP: Recovered position: 7851e18c-ebf3-11f1-ac17-33b11858d683:42", hang).unwrap();
            assert!(matches!(found, RecoveredPosition::Known(position) if position.seqno() == 42), "{found:?}");
        }
        assert!(recover("InnoDB: Starting crash recovery", sleep).unwrap_err().to_string().contains("stalled"));
    }

    // A supervisor that adopts a running server reads only the log lines of that run.
    // Covers: A1, H17
    #[test]
    fn log_lines_of_earlier_runs_are_skipped() {
        let dir = tempfile::tempdir().unwrap();
        let config = test_config(dir.path(), "");
        let log_of_run = |log: &[u8], pid| {
            fs::write(&config.mariadb.error_log, log).unwrap();
            fs::write(config.paths.log_dir.join(".manual-start"), "").unwrap();
            read_error_log_from(&config, error_log_offset_of_run(&config, pid))
        };
        let first: &[u8] = b"\xff x\nStarting MariaDB 1 as process 7\nmariabackup SST completed on joiner\n";
        let second: &[u8] = b"Starting MariaDB 1 as process 8\nshort\n";
        let both = [first, second].concat();
        assert_eq!(log_of_run(&both, 8), String::from_utf8_lossy(second));
        assert_eq!(log_of_run(&both, 9), "", "the process has no lines in the log");
        assert!(log_of_run(first, 7).ends_with("on joiner\n"));
        assert_eq!(log_of_run(b"short\n", 8), "short\n", "the startup line was rotated away");
    }

    #[test]
    fn exit_status_is_propagated_but_never_zero() {
        for (raw, code) in [(0, 1), (7 << 8, 7), (9, 137), (6, 134)] {
            assert_eq!(to_failure_exit_code(ExitStatus::from_raw(raw)), code);
        }
    }
}
