//! Turns a stored backup into a data directory. The backup is not trusted: its checksum and position are checked, and
//! its server options are filtered.

use std::fs;
use std::io::Write;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::{Context, Result, bail, ensure};
use host::files::enlarge_pipe_buffer;
use host::mariadbd;
use host::mariadbd::datadir::RESTORE_DIR_SUFFIX;
use host::processes::tool_process::{KillOnDropChild, ensure_tool_succeeded, logged_tool_error};
use host::program::progress_meter::{ProgressMeter, WorkUnit};
use protocol::rules::restore::disk_bytes_for_restore;

use crate::context::BackupContext;
use crate::io_guards::{bytes_above_disk_reserve, ensure_disk_reserve, run_with_stall_timeout};
use crate::rebuild::mariabackup_log::{MariabackupSummary, parse_summary};
use crate::rebuild::scratch_server;
use crate::rebuild::server_settings::to_server_options;
use crate::rebuild::tool_errors::mariabackup_failure_cause;
use crate::repository::manifest::BackupManifest;
use crate::repository::{CHUNK_BYTES, CorruptBackupError, data_object_key_from_manifest};
use crate::sandbox::Sandbox;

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

/// A backup unpacked into a staging directory, which is in the sandbox if there is one, and otherwise next to the
/// member's data directory. Deleted on drop unless it was moved.
///
/// Its files must be accessed through [`BackupContext::with_tool_file_access`].
pub(crate) struct PreparedDatadir {
    pub path: PathBuf,
    /// Command-line options that `mariadbd` needs to run on this data.
    pub server_options: Vec<String>,
    sandbox: Option<Sandbox>,
}

impl PreparedDatadir {
    /// Creates an empty staging directory.
    fn create(context: &BackupContext) -> Result<PreparedDatadir> {
        let sandbox = context.sandbox.clone();
        let path = sandbox.as_ref().map_or_else(|| staging_dir(context), |sandbox| sandbox.dir.join("data"));
        let data = PreparedDatadir { path, server_options: Vec::new(), sandbox };
        let create_dir = |dir: &Path| {
            fs::DirBuilder::new().mode(0o750).create(dir).with_context(|| format!("could not create {}", dir.display()))
        };
        context.with_tool_file_access(|| {
            create_dir(&data.path)?;
            data.sandbox.as_ref().map_or(Ok(()), |sandbox| create_dir(&sandbox.tmp_dir()))
        })?;
        Ok(data)
    }

    /// Fails if the disk that holds the staging directory is nearly full.
    pub fn ensure_disk_reserve(&self) -> Result<()> {
        ensure_disk_reserve(self.parent_dir()?)
    }

    /// The tools can replace the staging directory, but not its parent.
    fn parent_dir(&self) -> Result<&Path> {
        self.path.parent().context("the staging directory has no parent directory")
    }
}

impl Drop for PreparedDatadir {
    fn drop(&mut self) {
        // If this fails, the daemon and the next task try again.
        match &self.sandbox {
            Some(sandbox) => drop(sandbox.clear()),
            None => drop(remove_dir_atomically(&self.path)),
        }
    }
}

fn staging_dir(context: &BackupContext) -> PathBuf {
    context.member.mariadb.data_dir.with_extension(RESTORE_DIR_SUFFIX)
}

/// Returns whether a staging directory exists, including a partly deleted one.
pub(crate) fn has_leftover_staging_dir(context: &BackupContext) -> bool {
    staging_dir(context).exists()
        || staging_dir(context).with_extension(REMOVING_EXTENSION).exists()
        || context.sandbox.as_ref().is_some_and(Sandbox::has_files)
}

/// Removes the scratch server and staging directory left by a killed task. The caller must hold the task lock.
pub(crate) fn remove_scratch_server_and_staging_dir(context: &BackupContext) -> Result<()> {
    scratch_server::kill_orphaned_scratch_server(context);
    remove_dir_atomically(&staging_dir(context)).context("could not remove the staging directory of an earlier run")?;
    context.sandbox.as_ref().map_or(Ok(()), Sandbox::clear)
}

/// Renames a directory and then deletes it, so that a supervisor that moves it concurrently gets all of it or nothing.
fn remove_dir_atomically(dir: &Path) -> std::io::Result<()> {
    let renamed = dir.with_extension(REMOVING_EXTENSION);
    if renamed.exists() {
        fs::remove_dir_all(&renamed)?;
    }
    if dir.exists() { fs::rename(dir, &renamed).and_then(|()| fs::remove_dir_all(&renamed)) } else { Ok(()) }
}

/// Returns the disk space for an unpacked backup, including the redo log that a scratch server creates.
pub(crate) fn staging_bytes(context: &BackupContext, backup: &BackupManifest) -> Result<u64> {
    Ok(disk_bytes_for_restore(backup.data_bytes).saturating_add(context.member.mariadb.sizing.redo_log_bytes()?))
}

/// Unpacks a backup into the staging directory and applies its redo log with `mariadb-backup --prepare`.
pub(crate) fn prepare_datadir(context: &BackupContext, backup: &BackupManifest) -> Result<PreparedDatadir> {
    ensure_same_release_series(context, backup)?;
    remove_scratch_server_and_staging_dir(context)?;
    let (free, needed) = (bytes_above_disk_reserve(&context.member.paths.state_dir)?, staging_bytes(context, backup)?);
    ensure!(
        free > needed,
        "this member's disk has {} MiB free above its reserve, but the data needs {} MiB",
        free >> 20,
        needed >> 20
    );
    let mut data = PreparedDatadir::create(context)?;
    extract_mbstream(context, backup, &data)?;
    let options = context.with_tool_file_access(|| filter_backup_cnf(&data.path.join(BACKUP_CNF_FILE)));
    let options = options.with_context(|| format!("could not rewrite {BACKUP_CNF_FILE}"))?;
    data.server_options.extend(options.iter().map(|line| format!("--{line}")));
    data.server_options.extend(to_server_options(&backup.server_settings));
    run_mariabackup_prepare(context, backup, &data.path)?;
    Ok(data)
}

/// Removes all but the allowed options from `backup-my.cnf`, because `mariadb-backup` reads that file regardless of its
/// arguments. Returns the remaining options.
fn filter_backup_cnf(path: &Path) -> Result<Vec<String>> {
    // Reading a FIFO or a device would never end.
    ensure!(fs::symlink_metadata(path)?.is_file(), "it is not a regular file");
    let needed = |line: &&str| ALLOWED_OPTION_PREFIXES.iter().any(|name| line.starts_with(name)) && !line.contains('/');
    let options: Vec<String> = fs::read_to_string(path)?.lines().filter(needed).map(str::to_owned).collect();
    fs::write(path, format!("[mysqld]\n{}\n", options.join("\n")))?;
    Ok(options)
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

/// Error context for a failed write to the input of `mbstream`.
#[derive(Debug, displaydoc::Display)]
#[displaydoc("mbstream exited before the end of the backup")]
struct MbstreamExited;

fn extract_mbstream(context: &BackupContext, backup: &BackupManifest, data: &PreparedDatadir) -> Result<()> {
    let stall_timeout = context.config.stall_timeout;
    let (log, log_path) = context.create_tool_log("mbstream")?;
    let mut unpacker = KillOnDropChild::spawn(
        context.mariadb_tool_command("mbstream").args(["-x", "-C"]).arg(&data.path).stdin(Stdio::piped()).stderr(log),
    )?;
    let mut stream = unpacker.0.stdin.take().context("could not open the input of mbstream")?;
    enlarge_pipe_buffer(&stream);
    let bytes_read = Arc::new(AtomicU64::new(0));
    let _meter = ProgressMeter::with_estimate("Unpacking", WorkUnit::Bytes, &bytes_read, backup.data_bytes);
    let key = data_object_key_from_manifest(backup);
    let (repository, sha256) = (context.repository.clone(), backup.sha256.clone());
    let (disk, counter) = (data.parent_dir()?.to_owned(), Arc::clone(&bytes_read));
    let copy = move || {
        repository.read_object(&key, Some(&sha256), |reader| {
            let mut buffer = vec![0; CHUNK_BYTES];
            while let length @ 1.. = reader.read(&mut buffer)? {
                ensure_disk_reserve(&disk)?;
                stream.write_all(buffer.get(..length).unwrap_or_default()).context(MbstreamExited)?;
                counter.fetch_add(length as u64, Ordering::Relaxed);
            }
            Ok(())
        })
    };
    let copied = run_with_stall_timeout(
        "the backup storage or mbstream",
        stall_timeout,
        || bytes_read.load(Ordering::Relaxed),
        copy,
    );
    // If mbstream has exited, its log has the cause. Any other error is itself the reason why mbstream fails.
    if copied.as_ref().is_err_and(|e| !e.is::<MbstreamExited>()) {
        return copied;
    }
    let status = context.wait_for_tool(&mut unpacker, "mbstream")?;
    ensure_tool_succeeded("mbstream", status, &log_path)?;
    // mbstream exits with 0 if it cannot create a file.
    ensure!(copied.is_ok(), "{MbstreamExited}: {}", logged_tool_error("mbstream", &log_path));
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
            .arg(format!("--use-memory={}M", context.scratch_pool_mib()?))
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
    context.with_tool_file_access(|| remove_mariabackup_files(data))
}

fn remove_mariabackup_files(data: &Path) -> Result<()> {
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
    let status = context.wait_for_tool(child, "mariadb-backup")?;
    let tool_log = parse_summary(&String::from_utf8_lossy(
        &fs::read(log_path).with_context(|| format!("could not read {}", log_path.display()))?,
    ));
    let reason = mariabackup_failure_cause(&tool_log);
    ensure!(
        status.success() && tool_log.completed,
        "mariadb-backup ended with {status}: {reason}; see {}",
        log_path.display()
    );
    Ok(tool_log)
}
