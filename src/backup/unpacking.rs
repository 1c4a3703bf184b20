//! Makes a data directory of a backup, and believes nothing of it that was not found out on the way.

use std::fs;
use std::io::{Read, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use anyhow::{Context, Result, bail, ensure};

use super::job::Job;
use super::moving::{Running, leaves_room, while_it_moves, widen};
use super::shelf::{CHUNK, Damaged, data_of};
use crate::cluster::backup::going_back::room_for;
use crate::cluster::backup::kept::Backup;
use crate::galera::backup_words::{Told, told};
use crate::host::datadir::RESTORING;
use crate::host::mariadbd::{self, Work, wait_while_it_works};
use crate::host::observe::free_bytes;

/// The options that the server had which this data is from.
const OPTIONS: &str = "backup-my.cnf";
/// Those of them that the data needs. Others could load a plugin, or name a folder of the member's.
const NEEDED: [&str; 4] =
    ["innodb_page_size=", "innodb_data_file_path=", "innodb_undo_tablespaces=", "innodb_log_file_size="];
/// What `mariadb-backup` leaves beside the data, and nobody needs any more.
const LEFT: [&str; 5] = ["xtrabackup_", "mariadb_backup_", "donor_galera_info", "mysql-bin.", OPTIONS];

/// What ends the name of unpacked data that is being removed.
const GOING: &str = "removing";

/// A data directory beside the member's. It is removed unless it was moved away.
pub(super) struct Unpacked {
    pub folder: PathBuf,
    /// What a server needs to be told to run on it.
    pub options: Vec<String>,
}

impl Drop for Unpacked {
    fn drop(&mut self) {
        let _ = remove(&self.folder);
    }
}

fn folder(job: &Job) -> PathBuf {
    job.member.mariadb.data_dir.with_extension(RESTORING)
}

/// Whether something lies there.
pub(super) fn is_left(job: &Job) -> bool {
    folder(job).exists() || folder(job).with_extension(GOING).exists()
}

/// Removes what a run left that was killed. Only who has the lock may.
pub(super) fn clear(job: &Job) -> Result<()> {
    super::scratch::end_orphan(job);
    remove(&folder(job)).context("remove what an earlier run has unpacked")
}

/// Under another name: a supervisor that takes it at this moment gets all of it, or nothing.
fn remove(folder: &Path) -> std::io::Result<()> {
    let going = folder.with_extension(GOING);
    if going.exists() {
        fs::remove_dir_all(&going)?;
    }
    if folder.exists() { fs::rename(folder, &going).and_then(|()| fs::remove_dir_all(&going)) } else { Ok(()) }
}

/// Unpacks a backup, and applies the redo log that was copied with it.
pub(super) fn unpack(job: &Job, backup: &Backup) -> Result<Unpacked> {
    fits_server(job, backup)?;
    clear(job)?;
    let (free, needed) = (free_bytes(&job.member.paths.state_dir).unwrap_or(u64::MAX), room_for(backup.data_bytes));
    ensure!(free > needed, "this member's disk has {} MiB free, and the data takes {} MiB", free >> 20, needed >> 20);
    let mut data = Unpacked { folder: folder(job), options: Vec::new() };
    fs::DirBuilder::new()
        .mode(0o750)
        .create(&data.folder)
        .with_context(|| format!("make {}", data.folder.display()))?;
    extract(job, backup, &data.folder)?;
    let options = fs::read_to_string(data.folder.join(OPTIONS)).with_context(|| format!("read {OPTIONS}"))?;
    let needed = |line: &&str| NEEDED.iter().any(|name| line.starts_with(name)) && !line.contains('/');
    let options: Vec<&str> = options.lines().filter(needed).collect();
    // mariadb-backup reads this file, whatever it is told.
    fs::write(data.folder.join(OPTIONS), format!("[mysqld]\n{}\n", options.join("\n")))?;
    data.options.extend(options.iter().map(|line| format!("--{line}")));
    data.options.push(format!("--lower-case-table-names={}", backup.lower_case_table_names));
    prepare(job, backup, &data.folder)?;
    Ok(data)
}

/// Whether the programs of this VM can restore it.
pub(super) fn fits_server(job: &Job, backup: &Backup) -> Result<()> {
    let version = server_version(job)?;
    ensure!(backup.is_of_series(&version), "MariaDB {version} cannot restore a backup of {}", backup.server);
    Ok(())
}

/// As `SELECT VERSION()` begins.
pub(super) fn server_version(job: &Job) -> Result<String> {
    let said = mariadbd::version(&job.member, job.member.timeouts.recover_stall)?;
    let version = said.split_whitespace().find(|word| word.starts_with(|c: char| c.is_ascii_digit()));
    Ok(version.context("mariadbd tells no version")?.to_owned())
}

fn extract(job: &Job, backup: &Backup, into: &Path) -> Result<()> {
    let stall = job.member.timeouts.recover_stall;
    let mut unpacker = Running::start(job.program("mbstream").args(["-x", "-C"]).arg(into).stdin(Stdio::piped()))?;
    let mut stream = unpacker.0.stdin.take().context("its input")?;
    widen(&stream);
    job.shelf.fetch(&data_of(backup), Some(&backup.sha256), move |from| {
        loop {
            let mut chunk = Vec::with_capacity(CHUNK);
            if from.take(CHUNK as u64).read_to_end(&mut chunk)? == 0 {
                return Ok(());
            }
            leaves_room(into)?;
            let give = move || stream.write_all(&chunk).map(|()| stream).context("give it to mbstream");
            stream = while_it_moves("mbstream", stall, || 0, give)?;
        }
    })?;
    let status = wait_while_it_works(&mut unpacker.0, "mbstream", stall, &Work::default())?;
    ensure!(status.success(), "mbstream ended with {status}");
    Ok(())
}

fn prepare(job: &Job, backup: &Backup, data: &Path) -> Result<()> {
    let (log, said) = job.log_for("mariadb-backup-prepare")?;
    let mut child = Running::start(
        job.program("mariadb-backup")
            .arg(format!("--defaults-file={}", data.join(OPTIONS).display()))
            .arg("--prepare")
            .arg(format!("--target-dir={}", data.display()))
            .stdout(log.try_clone().context("share a log")?)
            .stderr(log),
    )?;
    let found = completed(job, &mut child, &said)?.position;
    if !found.is_some_and(|at| backup.may_stand_at(at)) {
        let found = found.map_or("no position".into(), |at| at.to_string());
        bail!(Damaged(format!("its data stands at {found}, and it was taken at {}", backup.position)));
    }
    for entry in fs::read_dir(data).with_context(|| format!("read {}", data.display()))? {
        let entry = entry?;
        if entry.file_type()?.is_file() && LEFT.iter().any(|name| entry.file_name().to_string_lossy().starts_with(name))
        {
            fs::remove_file(entry.path()).with_context(|| format!("remove {}", entry.path().display()))?;
        }
    }
    Ok(())
}

/// Waits for `mariadb-backup`, and reads what it `said`.
pub(super) fn completed(job: &Job, child: &mut Running, said: &Path) -> Result<Told> {
    let stall = job.member.timeouts.recover_stall;
    let status = wait_while_it_works(&mut child.0, "mariadb-backup", stall, &Work::default())?;
    let told = told(&String::from_utf8_lossy(&fs::read(said).with_context(|| format!("read {}", said.display()))?));
    let why = told.error.as_deref().unwrap_or("it names no error");
    ensure!(status.success() && told.completed, "mariadb-backup ended with {status}: {why}; see {}", said.display());
    Ok(told)
}
