//! Turns a stored backup into a data directory. The backup is not trusted: its checksum and position are checked, and
//! its server options are filtered.

use std::fs;
use std::io::{Read, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::{Context, Result, bail, ensure};
use galera::mariabackup_log::{MariabackupSummary, parse_summary};
use host::datadir_and_galera_files::RESTORE_DIR_SUFFIX;
use host::mariadbd::{self, CancellableJobProgress, wait_with_stall_timeout};
use host::observe::free_disk_bytes;
use host::progress_meter::{ProgressMeter, describe_transfer};
use protocol::backup::manifest_and_retention::BackupManifest;
use protocol::backup::restore_rules::disk_bytes_for_restore;

use crate::context_and_task_lock::BackupContext;
use crate::io_guards_and_hashing::{KillOnDropChild, enlarge_pipe_buffer, ensure_disk_reserve, run_with_stall_timeout};
use crate::repository::{CHUNK_BYTES, CorruptBackupError, data_object_key_from_manifest};
use crate::scratch_server;

/// File in which `mariadb-backup` records the options of the source server.
const BACKUP_CNF_FILE: &str = "backup-my.cnf";
/// Options from `backup-my.cnf` that the restored data needs. Others are dropped, because they could load a plugin or
/// point to one of the member's directories.
const ALLOWED_OPTION_PREFIXES: [&str; 4] =
    ["innodb_page_size=", "innodb_data_file_path=", "innodb_undo_tablespaces=", "innodb_log_file_size="];
/// Name prefixes of files that `mariadb-backup` leaves in the data directory and that are not needed after `--prepare`.
const LEFTOVER_FILE_PREFIXES: [&str; 5] =
    ["xtrabackup_", "mariadb_backup_", "donor_galera_info", "mysql-bin.", BACKUP_CNF_FILE];

/// Extension that a staging directory is given while it is being deleted.
const REMOVING_EXTENSION: &str = "removing";

/// A backup unpacked into a staging directory next to the member's data directory. Deleted on drop unless it was moved.
pub(crate) struct PreparedDatadir {
    pub path: PathBuf,
    /// Command-line options that `mariadbd` needs to run on this data.
    pub server_options: Vec<String>,
}

impl Drop for PreparedDatadir {
    fn drop(&mut self) {
        let _ = remove_dir_atomically(&self.path);
    }
}

fn staging_dir(context: &BackupContext) -> PathBuf {
    context.member.mariadb.data_dir.with_extension(RESTORE_DIR_SUFFIX)
}

/// Returns whether a staging directory exists, including a partly deleted one.
pub(crate) fn has_leftover_staging_dir(context: &BackupContext) -> bool {
    staging_dir(context).exists() || staging_dir(context).with_extension(REMOVING_EXTENSION).exists()
}

/// Removes the scratch server and staging directory left by a killed task. The caller must hold the task lock.
pub(crate) fn remove_scratch_server_and_staging_dir(context: &BackupContext) -> Result<()> {
    scratch_server::kill_orphaned_scratch_server(context);
    remove_dir_atomically(&staging_dir(context)).context("could not remove the staging directory of an earlier run")
}

/// Renames a directory and then deletes it, so that a supervisor that moves it concurrently gets all of it or nothing.
fn remove_dir_atomically(dir: &Path) -> std::io::Result<()> {
    let renamed = dir.with_extension(REMOVING_EXTENSION);
    if renamed.exists() {
        fs::remove_dir_all(&renamed)?;
    }
    if dir.exists() { fs::rename(dir, &renamed).and_then(|()| fs::remove_dir_all(&renamed)) } else { Ok(()) }
}

/// Unpacks a backup into the staging directory and applies its redo log with `mariadb-backup --prepare`.
pub(crate) fn prepare_datadir(context: &BackupContext, backup: &BackupManifest) -> Result<PreparedDatadir> {
    ensure_same_release_series(context, backup)?;
    remove_scratch_server_and_staging_dir(context)?;
    let (free, needed) = (
        free_disk_bytes(&context.member.paths.state_dir).unwrap_or(u64::MAX),
        disk_bytes_for_restore(backup.data_bytes),
    );
    ensure!(free > needed, "this member's disk has {} MiB free, but the data needs {} MiB", free >> 20, needed >> 20);
    let mut data = PreparedDatadir { path: staging_dir(context), server_options: Vec::new() };
    fs::DirBuilder::new()
        .mode(0o750)
        .create(&data.path)
        .with_context(|| format!("could not create {}", data.path.display()))?;
    extract_mbstream(context, backup, &data.path)?;
    let options = fs::read_to_string(data.path.join(BACKUP_CNF_FILE))
        .with_context(|| format!("could not read {BACKUP_CNF_FILE}"))?;
    let needed = |line: &&str| ALLOWED_OPTION_PREFIXES.iter().any(|name| line.starts_with(name)) && !line.contains('/');
    let options: Vec<&str> = options.lines().filter(needed).collect();
    // mariadb-backup reads this file regardless of its arguments, so the file itself must be filtered.
    fs::write(data.path.join(BACKUP_CNF_FILE), format!("[mysqld]\n{}\n", options.join("\n")))?;
    data.server_options.extend(options.iter().map(|line| format!("--{line}")));
    data.server_options.push(format!("--lower-case-table-names={}", backup.lower_case_table_names));
    run_mariabackup_prepare(context, backup, &data.path)?;
    Ok(data)
}

/// Fails unless the installed MariaDB version belongs to the same release series as the backup.
pub(crate) fn ensure_same_release_series(context: &BackupContext, backup: &BackupManifest) -> Result<()> {
    let version = installed_server_version(context)?;
    ensure!(
        backup.matches_server_series(&version),
        "MariaDB {version} cannot restore a backup of {}",
        backup.server_version
    );
    Ok(())
}

/// Returns the version of the installed `mariadbd`, in the form with which `SELECT VERSION()` begins.
pub(crate) fn installed_server_version(context: &BackupContext) -> Result<String> {
    let output = mariadbd::read_server_version(&context.member, context.config.stall_timeout)?;
    let version = output.split_whitespace().find(|word| word.starts_with(|c: char| c.is_ascii_digit()));
    Ok(version.context("mariadbd reported no version")?.to_owned())
}

fn extract_mbstream(context: &BackupContext, backup: &BackupManifest, destination: &Path) -> Result<()> {
    let stall_timeout = context.config.stall_timeout;
    let mut unpacker = KillOnDropChild::spawn(
        context.mariadb_tool_command("mbstream").args(["-x", "-C"]).arg(destination).stdin(Stdio::piped()),
    )?;
    let mut stream = unpacker.0.stdin.take().context("could not open the input of mbstream")?;
    enlarge_pipe_buffer(&stream);
    let (bytes_read, total) = (Arc::new(AtomicU64::new(0)), backup.data_bytes);
    let unpacked = Arc::clone(&bytes_read);
    let _meter = ProgressMeter::start(move || describe_transfer("Unpacking", unpacked.load(Ordering::Relaxed), total));
    context.repository.read_object(&data_object_key_from_manifest(backup), Some(&backup.sha256), move |reader| {
        loop {
            let mut chunk = Vec::with_capacity(CHUNK_BYTES);
            if reader.take(CHUNK_BYTES as u64).read_to_end(&mut chunk)? == 0 {
                return Ok(());
            }
            ensure_disk_reserve(destination)?;
            bytes_read.fetch_add(chunk.len() as u64, Ordering::Relaxed);
            let write_chunk = move || stream.write_all(&chunk).map(|()| stream).context("could not write to mbstream");
            stream = run_with_stall_timeout("mbstream", stall_timeout, || 0, write_chunk)?;
        }
    })?;
    let status =
        wait_with_stall_timeout(&mut unpacker.0, "mbstream", stall_timeout, &CancellableJobProgress::default())?;
    ensure!(status.success(), "mbstream ended with {status}");
    Ok(())
}

fn run_mariabackup_prepare(context: &BackupContext, backup: &BackupManifest, data: &Path) -> Result<()> {
    let _meter = ProgressMeter::for_activity("Applying the redo log");
    let (log, log_path) = context.create_tool_log("mariadb-backup-prepare")?;
    let mut child = KillOnDropChild::spawn(
        context
            .mariadb_tool_command("mariadb-backup")
            .arg(format!("--defaults-file={}", data.join(BACKUP_CNF_FILE).display()))
            .arg("--prepare")
            .arg(format!("--target-dir={}", data.display()))
            .stdout(log.try_clone().context("could not duplicate the log file handle")?)
            .stderr(log),
    )?;
    let found = wait_for_mariabackup(context, &mut child, &log_path)?.position;
    if !found.is_some_and(|position| backup.accepts_recovered_position(position)) {
        let found = found.map_or("no position".into(), |position| position.to_string());
        bail!(CorruptBackupError(format!(
            "the restored data is at {found}, but the backup was taken at {}",
            backup.position
        )));
    }
    for entry in fs::read_dir(data).with_context(|| format!("could not read {}", data.display()))? {
        let entry = entry?;
        if entry.file_type()?.is_file()
            && LEFTOVER_FILE_PREFIXES.iter().any(|name| entry.file_name().to_string_lossy().starts_with(name))
        {
            fs::remove_file(entry.path()).with_context(|| format!("could not remove {}", entry.path().display()))?;
        }
    }
    Ok(())
}

/// Waits for `mariadb-backup` to exit and parses its log. Fails if the tool stalls or does not complete successfully.
pub(crate) fn wait_for_mariabackup(
    context: &BackupContext,
    child: &mut KillOnDropChild,
    log_path: &Path,
) -> Result<MariabackupSummary> {
    let stall_timeout = context.config.stall_timeout;
    let status =
        wait_with_stall_timeout(&mut child.0, "mariadb-backup", stall_timeout, &CancellableJobProgress::default())?;
    let tool_log = parse_summary(&String::from_utf8_lossy(
        &fs::read(log_path).with_context(|| format!("could not read {}", log_path.display()))?,
    ));
    let reason = tool_log.last_error.as_deref().unwrap_or("no error was logged");
    ensure!(
        status.success() && tool_log.completed,
        "mariadb-backup ended with {status}: {reason}; see {}",
        log_path.display()
    );
    Ok(tool_log)
}
