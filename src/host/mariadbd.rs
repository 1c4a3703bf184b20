//! Running `mariadbd`: to recover its position, and to serve.

use std::fs::{self, File, OpenOptions};
use std::io::{Read, Seek, SeekFrom, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use galera::log_markers::{LogMarker, has_received_sst, parse_startup_pid, scan_last_run};
use galera::position::Position;
use galera::untrusted_log_text;
use galera::wsrep_recover::{RecoveredPosition, parse_recovered_position};
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use protocol::supervisor::transitions::StartOptions;
use protocol::types::observation::StartMode;

use crate::config::MemberConfig;
use crate::datadir::DataDir;
use crate::files::remove_durably;
use crate::log;
use crate::log_reason::LogReason;
use crate::processes::{DATADIR_TAG_ENV_VAR, ProcessHandle, find_mariadbd, kill_process_tree, process_tree_io_bytes};

/// Starts `mariadbd` for service, in a process group of its own, so that it can be killed together
/// with its state transfer scripts and does not get a terminal's signals.
pub fn spawn_server(config: &MemberConfig, options: &StartOptions) -> Result<Child> {
    let StartOptions { mode, position, group_name, donors, datadir_fingerprint: _ } = options;
    let mut command = server_command(config)?;
    if let Some(share) = config.mariadb.buffer_pool {
        // Only the VM knows its memory: templates are rendered by the director.
        let memory = nix::sys::sysinfo::sysinfo().context("ask for the size of the memory")?.ram_total();
        let bytes = (memory / 100 * u64::from(share.percent)).max(share.min_bytes);
        command.arg(format!("--innodb-buffer-pool-size={}M", bytes >> 20));
    }
    if !donors.is_empty() {
        // Without a comma at the end Galera takes no other one.
        command.arg(format!("--wsrep-sst-donor={}", donors.join(",")));
    }
    if let Some(group) = group_name {
        command.arg(format!("--wsrep-cluster-name={group}"));
    }
    if let Some(position) = position {
        // Without it a crashed node comes up on the nil history and counts from 0.
        command.arg(format!("--wsrep_start_position={position}"));
    }
    if *mode == StartMode::Bootstrap {
        command.arg("--wsrep-new-cluster");
    }
    command.spawn().with_context(|| format!("start {}", config.mariadb.program.display()))
}

/// Kills a `mariadbd` that was just started, and what it started, where it cannot be watched.
pub fn kill_process_group(pid: u32) {
    if let Ok(pid) = i32::try_from(pid) {
        let _ = killpg(Pid::from_raw(pid), Signal::SIGKILL);
    }
}

fn server_command(config: &MemberConfig) -> Result<Command> {
    // The server changes the data long before `mariadb-upgrade` notes its version.
    if let Some(series) = config.mariadb.series {
        DataDir::new(&config.mariadb.data_dir).write_series_marker(series)?;
    }
    let error_log = open_error_log(config)?;
    let mut command = Command::new(&config.mariadb.program);
    command
        .arg(format!("--defaults-file={}", config.mariadb.defaults_file.display()))
        // State transfer scripts are found by PATH, and may live beside the server.
        .env("PATH", search_path(config))
        // By this whatever it starts is known, however that leaves its group and its parent.
        .env(DATADIR_TAG_ENV_VAR, &config.mariadb.data_dir)
        .current_dir(&config.mariadb.data_dir)
        .stdin(Stdio::null())
        .stdout(error_log.try_clone().context("share the error log")?)
        .stderr(error_log)
        .process_group(0);
    Ok(command)
}

/// Where the server's own programs are found first.
pub(crate) fn search_path(config: &MemberConfig) -> String {
    let system = std::env::var("PATH").unwrap_or_else(|_| "/usr/sbin:/usr/bin:/sbin:/bin".into());
    match config.mariadb.program.parent() {
        Some(bin) => format!("{}:{system}", bin.display()),
        None => system,
    }
}

fn open_error_log(config: &MemberConfig) -> Result<File> {
    let path = &config.mariadb.error_log;
    OpenOptions::new()
        .create(true)
        .append(true)
        .mode(0o640)
        .open(path)
        .with_context(|| format!("open MariaDB's error log {}", path.display()))
}

/// What a program does with data at rest, for whoever waits for it: that may take an hour.
#[derive(Debug, Default)]
pub struct ProgressCounter {
    cancelled: AtomicBool,
    progress_count: AtomicU64,
}

impl ProgressCounter {
    /// Nobody waits for it any more: what is under way is ended, and nothing is begun.
    pub fn cancel(&self) {
        self.cancelled.store(true, Ordering::Relaxed);
    }

    /// Whether it was given up.
    pub fn is_cancelled(&self) -> bool {
        self.cancelled.load(Ordering::Relaxed)
    }

    /// How often it was seen to have read or written.
    pub fn progress_count(&self) -> u64 {
        self.progress_count.load(Ordering::Relaxed)
    }
}

/// What the server says of its version. Fails where it stands still for `stall` instead.
pub fn read_server_version(config: &MemberConfig, stall_timeout: Duration) -> Result<String> {
    let program = &config.mariadb.program;
    let description = format!("{} --version", program.display());
    let mut command = Command::new(program);
    command.args(["--no-defaults", "--version"]).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut child = command.spawn().with_context(|| format!("run {description}"))?;
    wait_with_stall_timeout(&mut child, &description, stall_timeout, &ProgressCounter::default())?;
    let mut output = String::new();
    child.stdout.take().map(|out| out.take(500).read_to_string(&mut output)).transpose().context(description)?;
    Ok(output.trim().to_owned())
}

/// Pauses before a recovery that was killed from outside is run again.
const RECOVERY_RETRY_DELAYS: [Duration; 3] =
    [Duration::from_millis(500), Duration::from_secs(1), Duration::from_secs(2)];

/// Asks the storage engine for its position with `--wsrep-recover`. After a crash this runs InnoDB's
/// recovery, which may take long; it is bounded by progress, not by the clock. Ends early once `work` is given up.
///
/// One that somebody killed (a person, the kernel for want of memory) says nothing about the data, and is run again:
/// who reads that the position is unknown is told how to go on without it.
pub fn recover_position(config: &MemberConfig, progress: &ProgressCounter) -> Result<RecoveredPosition> {
    for delay in RECOVERY_RETRY_DELAYS {
        match run_wsrep_recover(config, progress)? {
            WsrepRecoverOutcome::Completed(recovered) => return Ok(recovered),
            WsrepRecoverOutcome::Killed(signal) => {
                log::warn("recovery.killed", &[("signal", &signal), ("again_after_ms", &delay.as_millis())])
            }
        }
        std::thread::sleep(delay);
    }
    match run_wsrep_recover(config, progress)? {
        WsrepRecoverOutcome::Completed(recovered) => Ok(recovered),
        WsrepRecoverOutcome::Killed(signal) => {
            bail!("mariadbd --wsrep-recover was killed again and again, at last by {signal}")
        }
    }
}

/// How one run of the recovery ended.
enum WsrepRecoverOutcome {
    Completed(RecoveredPosition),
    Killed(Signal),
}

/// The signal by which somebody ended it; a crash of its own is told by others.
fn external_kill_signal(status: ExitStatus) -> Option<Signal> {
    [Signal::SIGKILL, Signal::SIGTERM].into_iter().find(|s| status.signal() == Some(*s as i32))
}

fn run_wsrep_recover(config: &MemberConfig, progress: &ProgressCounter) -> Result<WsrepRecoverOutcome> {
    kill_orphaned_recovery(config)?;
    let datadir = DataDir::new(&config.mariadb.data_dir);
    // A log of two-phase commits that a power loss has torn ends each start. Without it no transaction that was
    // prepared can be decided, and the server says so where there is one; where there is none, nothing was in it that
    // counts.
    let tc_log_corrupt = datadir.is_tc_log_corrupt().context("read tc.log")?;
    let temp_tc_log = config.paths.state_dir.join("recovery.tc.log");
    let output_path = config.paths.state_dir.join("recovery.log");
    // Its own file: the answer must not be mixed with what a server says.
    let _ = fs::remove_file(&output_path);
    let mut child = server_command(config)?
        .arg("--wsrep-recover")
        .args(tc_log_corrupt.then(|| format!("--log-tc={}", temp_tc_log.display())))
        .arg(format!("--log-error={}", output_path.display()))
        .spawn()
        .with_context(|| format!("start {} --wsrep-recover", config.mariadb.program.display()))?;
    let status =
        wait_with_stall_timeout(&mut child, "position recovery", config.timeouts.wsrep_recover_stall, progress);
    remove_durably(&temp_tc_log)?;
    let status = status?;
    if let Some(signal) = external_kill_signal(status) {
        return Ok(WsrepRecoverOutcome::Killed(signal));
    }
    let output = fs::read(&output_path).with_context(|| format!("read {}", output_path.display()))?;
    let output = String::from_utf8_lossy(&output);
    match parse_recovered_position(&output) {
        Some(recovered) if status.success() => {
            if tc_log_corrupt {
                datadir.quarantine_tc_log()?;
                log::warn("tc_log.set_aside", &[("why", &LogReason::TcLogTornAndUnused)]);
            }
            Ok(WsrepRecoverOutcome::Completed(recovered))
        }
        _ => {
            let errors: Vec<&str> = output.lines().filter(|l| l.contains("[ERROR]")).collect();
            let message =
                errors.first().or(output.lines().collect::<Vec<_>>().last()).copied().unwrap_or("it said nothing");
            bail!(
                "mariadbd --wsrep-recover ended with {status} and told no position: {message} (all of it: {})",
                output_path.display()
            )
        }
    }
}

/// Sets the view in the server's own tables back to `position`, where it is one ahead of that.
///
/// The server commits each view to `mysql.wsrep_cluster`, and gives the storage engine its seqno afterwards
/// (sql/wsrep_server_service.cc, `log_view`). Killed in between, it aborts at every IST from then on (wsrep-lib,
/// `sst_received`). A view holds nothing of a client's, and the IST brings it again. One that is further ahead would
/// tell of commits beyond the position, and is left alone.
pub fn rewind_stored_view(config: &MemberConfig, position: Position, progress: &ProgressCounter) -> Result<()> {
    let (state_uuid, seqno) = (position.state_uuid(), position.seqno());
    let mut statement = tempfile::tempfile_in(&config.paths.state_dir).context("make a file for a statement")?;
    let row = format!("cluster_uuid = '{state_uuid}' AND view_seqno = {seqno} + 1");
    writeln!(statement, "UPDATE mysql.wsrep_cluster SET view_seqno = {seqno} WHERE {row};")?;
    statement.rewind()?;
    let log_path = config.paths.state_dir.join("set-view-back.log");
    let _ = fs::remove_file(&log_path);
    let description = "mariadbd --bootstrap";
    let mut child = server_command(config)?
        .args(["--bootstrap", "--wsrep-on=OFF", "--wsrep-provider=none"])
        // In the error log it would pass for a life of the server that nobody has watched.
        .arg(format!("--log-error={}", log_path.display()))
        .stdin(statement)
        .spawn()
        .with_context(|| format!("start {description}"))?;
    let status = wait_with_stall_timeout(&mut child, description, config.timeouts.wsrep_recover_stall, progress)?;
    ensure!(status.success(), "{description} ended with {status}; see {}", log_path.display());
    Ok(())
}

/// A recovery whose supervisor died still has the data directory open. It changes nothing that the
/// next one would not do again, so it is killed.
fn kill_orphaned_recovery(config: &MemberConfig) -> Result<()> {
    while let Some((handle, process)) = find_mariadbd(&config.mariadb.defaults_file) {
        if !process.is_offline_run {
            bail!("mariadbd runs (process {}); a position is recovered only while it is down", process.pid);
        }
        handle.send_signal(Signal::SIGKILL)?;
        wait_for_exit(handle, Duration::from_secs(30))?;
    }
    Ok(())
}

/// Waits for a program that has work to do with a data directory, for as long as it or what it started reads or writes;
/// ends all of them otherwise, and once it is given up.
pub fn wait_with_stall_timeout(
    child: &mut Child,
    description: &str,
    stall_timeout: Duration,
    progress: &ProgressCounter,
) -> Result<ExitStatus> {
    let pid = i32::try_from(child.id()).context("process number")?;
    let (mut io_bytes, mut last_progress_at) = (0, Instant::now());
    loop {
        if let Some(status) = child.try_wait().with_context(|| format!("wait for {description}"))? {
            return Ok(status);
        }
        // Not the processor's time: a torn Aria log makes it compute for ever (T1).
        let current_io_bytes = process_tree_io_bytes(pid);
        if current_io_bytes != io_bytes {
            (io_bytes, last_progress_at) = (current_io_bytes, Instant::now());
            progress.progress_count.fetch_add(1, Ordering::Relaxed);
        }
        let reason = if progress.is_cancelled() {
            "was asked to stop".to_owned()
        } else if last_progress_at.elapsed() > stall_timeout {
            format!("computed for {} s without reading or writing anything", stall_timeout.as_secs())
        } else {
            std::thread::sleep(Duration::from_millis(20));
            continue;
        };
        kill_process_tree(pid);
        child.wait().with_context(|| format!("wait for {description}"))?;
        bail!("{description} {reason}");
    }
}

/// Waits until a process is really gone.
pub fn wait_for_exit(process: ProcessHandle, timeout: Duration) -> Result<()> {
    let started_at = Instant::now();
    while process.is_alive() {
        if started_at.elapsed() > timeout {
            bail!("process {} is still there {} s after it was killed", process.pid, timeout.as_secs());
        }
        std::thread::sleep(Duration::from_millis(20));
    }
    Ok(())
}

/// An exit status as this program passes it on: 128 + number for a signal, and never 0, because a
/// server that ended by itself did not do what it was started for.
pub fn to_failure_exit_code(status: ExitStatus) -> u8 {
    let code = status.code().or_else(|| status.signal().map(|s| s + 128)).unwrap_or(1);
    u8::try_from(code).ok().filter(|c| *c != 0).unwrap_or(1)
}

/// Has what the error log says outlast a power loss.
pub fn sync_error_log(config: &MemberConfig) -> Result<()> {
    open_error_log(config)?.sync_data().context("write MariaDB's error log to disk")
}

/// How long the error log is now: where the lines of the next life begin.
pub fn error_log_size_bytes(config: &MemberConfig) -> u64 {
    fs::metadata(&config.mariadb.error_log).map(|m| m.len()).unwrap_or_default()
}

/// The error log from `since` on; at most its last megabyte.
pub fn read_error_log_from(config: &MemberConfig, offset: u64) -> String {
    let (_, bytes) = read_masked_error_log(config, offset).unwrap_or_default();
    untrusted_log_text::masked_to_string(&bytes)
}

/// Where in the error log the life of this process begins: what is said before that was said by others. A log that was
/// rotated away since has its lines only.
pub fn run_start_offset(config: &MemberConfig, pid: i32) -> u64 {
    match find_last_run_start(config) {
        (None, _) => 0,
        (Some((process, start_offset)), _) if process == pid => start_offset,
        // Its own lines are not there.
        (Some(_), end) => end,
    }
}

/// The process whose life began last, and where that is in the error log; and where the log ends.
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

/// Whether the last life is that of this process, and a full copy came in it.
pub fn received_sst_in_run(config: &MemberConfig, pid: i32) -> bool {
    let own_run = find_last_run_start(config).0.filter(|(process, _)| *process == pid);
    own_run.is_some_and(|(_, start_offset)| has_received_sst(&read_error_log_from(config, start_offset)))
}

/// Where what was read begins, and that, with the words of clients marked: nothing that is concluded from the log rests
/// on them.
fn read_masked_error_log(config: &MemberConfig, offset: u64) -> std::io::Result<(u64, Vec<u8>)> {
    const MAX_BYTES: u64 = 1024 * 1024;
    let mut file = File::open(&config.mariadb.error_log)?;
    let length = file.metadata()?.len();
    // A log that was rotated away in between begins anew.
    let offset = if offset > length { 0 } else { offset };
    let from = offset.max(length.saturating_sub(MAX_BYTES));
    let lookbehind = from.min(untrusted_log_text::MASK_LOOKBEHIND_BYTES);
    file.seek(SeekFrom::Start(from - lookbehind))?;
    let mut bytes = Vec::new();
    file.take(MAX_BYTES + lookbehind).read_to_end(&mut bytes)?;
    untrusted_log_text::mask_client_text(&mut bytes);
    bytes.drain(..usize::try_from(lookbehind).unwrap_or(usize::MAX).min(bytes.len()));
    Ok((from, bytes))
}

/// What the error log proves of the server's last life. Only what it says counts.
pub fn last_run_markers(config: &MemberConfig) -> Vec<LogMarker> {
    scan_last_run(&read_error_log_from(config, 0))
}

/// The lines of the error log, from `since` on, that say why a server ended: its last errors, and before them what
/// is behind many of them, which scripts of state transfers tell in words of their own.
pub fn last_error_lines(config: &MemberConfig, offset: u64) -> Vec<String> {
    let text = read_error_log_from(config, offset);
    let cause = text.lines().find(|l| l.contains("No space left on device") && !l.contains("[ERROR]"));
    let mut errors: Vec<&str> = text.lines().rev().filter(|l| l.contains("[ERROR]")).take(3).collect();
    errors.extend(cause);
    errors.into_iter().rev().map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;
    use std::path::Path;

    use super::*;
    use crate::config;

    /// A member whose files are all in a folder of its own, and whose `mariadbd` is this script.
    fn test_config(dir: &Path, mariadbd: &str) -> MemberConfig {
        let golden = include_str!("../../spec/golden/member.json").replace("/var/vcap", &dir.display().to_string());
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
        let found = recover_position(&test_config(dir.path(), &script), &ProgressCounter::default()).unwrap();
        assert!(matches!(found, RecoveredPosition::Known(position) if position.seqno() == 42), "{found:?}");

        let always = "#!/bin/sh\nkill -KILL $$\n";
        let failed = recover_position(&test_config(dir.path(), always), &ProgressCounter::default()).unwrap_err();
        assert!(failed.to_string().contains("killed again and again"), "{failed:#}");
    }

    #[test]
    // A1, H17: a supervisor that takes a server over reads the lines of that one's life.
    fn log_lines_of_earlier_runs_are_skipped() {
        let dir = tempfile::tempdir().unwrap();
        let config = test_config(dir.path(), "");
        let log_of_run = |log: &[u8], pid| {
            fs::write(&config.mariadb.error_log, log).unwrap();
            read_error_log_from(&config, run_start_offset(&config, pid))
        };
        let first: &[u8] = b"\xff x\nStarting MariaDB 1 as process 7\nrsync SST completed on joiner\n";
        let second: &[u8] = b"Starting MariaDB 1 as process 8\nshort\n";
        let both = [first, second].concat();
        assert_eq!(log_of_run(&both, 8), String::from_utf8_lossy(second));
        assert_eq!(log_of_run(&both, 9), "", "its lines are not there");
        assert!(log_of_run(first, 7).ends_with("on joiner\n"));
        assert_eq!(log_of_run(b"short\n", 8), "short\n", "its first line was rotated away");
    }

    #[test]
    fn exit_status_is_propagated_but_never_zero() {
        for (raw, code) in [(0, 1), (7 << 8, 7), (9, 137), (6, 134)] {
            assert_eq!(to_failure_exit_code(ExitStatus::from_raw(raw)), code);
        }
    }
}
