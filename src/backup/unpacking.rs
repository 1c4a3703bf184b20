//! Makes a data directory of a backup, and believes nothing of it that was not found out on the way.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::Path;
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};

use super::config::BackupConfig;
use super::kept::{Backup, Shelf};
use super::moving::{Counted, Running, tied, while_it_moves};
use crate::galera::backup_words::told;
use crate::host::mariadbd::{Work, wait_while_it_works};
use crate::host::observe::free_bytes;

/// The options that the server had which this data is from, as far as the data needs them.
pub(super) const OPTIONS: &str = "backup-my.cnf";
/// What `mariadb-backup` leaves beside the data, and nobody needs any more.
const LEFT: [&str; 3] = ["xtrabackup_", "mariadb_backup_", "donor_galera_info"];

/// Whether the data of this backup has room in this folder, with what preparing it takes.
pub(super) fn room_for(backup: &Backup, folder: &Path) -> Result<()> {
    let (free, needed) = (free_bytes(folder).unwrap_or(u64::MAX), backup.data_bytes + backup.data_bytes / 10);
    let mib = |bytes: u64| bytes >> 20;
    ensure!(free > needed, "{} has {} MiB free, and the data takes {} MiB", folder.display(), mib(free), mib(needed));
    Ok(())
}

/// Unpacks a backup into a new folder, and makes it a data directory. `stall`: given up where nothing moves for so
/// long.
pub(super) fn unpack(
    config: &BackupConfig,
    shelf: &Shelf,
    backup: &Backup,
    into: &Path,
    stall: Duration,
) -> Result<()> {
    let made = fs::DirBuilder::new().mode(0o750).create(into);
    made.with_context(|| format!("make {}", into.display()))?;
    let path = shelf.data_of(backup);
    let stored = File::open(&path).with_context(|| format!("open {}", path.display()))?;
    let unpacker = tied(&config.unpack_program).arg("-x").arg("-C").arg(into).stdin(Stdio::piped()).spawn();
    let mut unpacker = Running(unpacker.with_context(|| format!("start {}", config.unpack_program.display()))?);
    let mut stream = unpacker.0.stdin.take().context("its input")?;
    let moved = Arc::new(AtomicU64::new(0));
    let counts = Arc::clone(&moved);
    let (unpacked, sum) = while_it_moves(
        "the backup",
        stall,
        || moved.load(Ordering::Relaxed),
        move || {
            let mut decoder = zstd::Decoder::new(Counted::new(stored, counts)).context("read the backup")?;
            let unpacked = io::copy(&mut decoder, &mut stream);
            // All of it has a sum, wherever the decoder stopped.
            let mut rest = decoder.finish();
            io::copy(&mut rest, &mut io::sink()).context("read the backup")?;
            Ok((unpacked, rest.into_inner().end().2))
        },
    )?;
    ensure!(sum == backup.sha256, "{} is not what was written: its SHA-256 is {sum}", path.display());
    unpacked.context("unpack the backup")?;
    let status = wait_while_it_works(&mut unpacker.0, "mbstream", stall, &Work::default())?;
    ensure!(status.success(), "mbstream ended with {status}");
    prepare(config, backup, into, stall)
}

/// Applies the redo log that was copied with the data.
fn prepare(config: &BackupConfig, backup: &Backup, data: &Path, stall: Duration) -> Result<()> {
    let said = config.log_dir.join("mariadb-backup-prepare.log");
    let log = OpenOptions::new().create(true).truncate(true).write(true).mode(0o640).open(&said);
    let log = log.with_context(|| format!("make {}", said.display()))?;
    let mut child = tied(&config.program)
        .arg(format!("--defaults-file={}", data.join(OPTIONS).display()))
        .arg("--prepare")
        .arg(format!("--target-dir={}", data.display()))
        .stdin(Stdio::null())
        .stdout(log.try_clone().context("share a log")?)
        .stderr(log)
        .spawn()
        .with_context(|| format!("start {}", config.program.display()))?;
    let status = wait_while_it_works(&mut child, "preparing the backup", stall, &Work::default())?;
    let output = fs::read(&said).with_context(|| format!("read {}", said.display()))?;
    let told = told(&String::from_utf8_lossy(&output));
    if !status.success() || !told.completed {
        let why = told.error.unwrap_or_else(|| "it names no error".into());
        bail!("mariadb-backup --prepare ended with {status}: {why}; see {}", said.display());
    }
    ensure!(
        told.position == Some(backup.position),
        "its data stands at {}, and it was taken at {}",
        told.position.map_or("no position".into(), |p| p.to_string()),
        backup.position
    );
    for entry in fs::read_dir(data).with_context(|| format!("read {}", data.display()))? {
        let entry = entry?;
        if LEFT.iter().any(|name| entry.file_name().to_string_lossy().starts_with(name)) {
            fs::remove_file(entry.path()).with_context(|| format!("remove {}", entry.path().display()))?;
        }
    }
    Ok(())
}
