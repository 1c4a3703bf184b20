//! Stores incident reports on disk: one directory per report, with limits on their number and total size.

use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, SystemTime};
use std::{fs, io};

use anyhow::{Context, Result, bail};
use galera::timestamp::Timestamp;
use host::observe::free_disk_bytes;
use host::processes::child_command::external_command;
use host::random::random_uuid;

const MAX_RETAINED_REPORTS: usize = 5;
/// Limit on the total size of the retained reports. The oldest are removed first, and the newest is always kept.
const MAX_TOTAL_BYTES: u64 = 256 * 1024 * 1024;
/// Minimum free disk space for creating a report. Below it, the database needs the space more.
const MIN_FREE_BYTES: u64 = 256 * 1024 * 1024;

/// Creates the directory for a new report, such as `20261121T083915Z-5b2c01ff`, accessible only to its owner and group.
/// Fails if the disk is nearly full.
pub fn create_report_dir(parent: &Path) -> Result<PathBuf> {
    if !parent.exists() {
        let created = fs::DirBuilder::new().recursive(true).mode(0o750).create(parent);
        created.with_context(|| format!("could not create {}", parent.display()))?;
    }
    if free_disk_bytes(parent).is_some_and(|free| free < MIN_FREE_BYTES) {
        let message = format!("less than {} MiB are free in {}", MIN_FREE_BYTES >> 20, parent.display());
        return Err(io::Error::new(io::ErrorKind::StorageFull, message).into());
    }
    let now = Timestamp::from(SystemTime::now()).to_string().replace(['-', ':'], "").replace(' ', "T");
    let id = random_uuid()?.to_string();
    let dir = parent.join(format!("{now}Z-{}", id.get(..8).unwrap_or_default()));
    fs::DirBuilder::new().mode(0o750).create(&dir).with_context(|| format!("could not create {}", dir.display()))?;
    Ok(dir)
}

/// Returns the report directories in `parent`, oldest first.
pub fn list_report_dirs(parent: &Path) -> Vec<PathBuf> {
    let names = fs::read_dir(parent).into_iter().flatten().flatten().map(|e| e.path());
    let mut dirs: Vec<PathBuf> = names.filter(|p| p.is_dir() && is_report_dir_name(p)).collect();
    dirs.sort();
    dirs
}

/// Returns true if the newest report directory in `parent` was modified less than `age` ago.
pub fn has_report_newer_than(parent: &Path, age: Duration) -> bool {
    let modified_at = list_report_dirs(parent).pop().and_then(|dir| fs::metadata(dir).and_then(|m| m.modified()).ok());
    modified_at.is_some_and(|at| at.elapsed().is_ok_and(|elapsed| elapsed < age))
}

/// Returns true if `dir` is named like a report directory. Pruning never removes anything else.
fn is_report_dir_name(dir: &Path) -> bool {
    let name = dir.file_name().and_then(|n| n.to_str()).unwrap_or_default();
    let digits = |text: Option<&str>| text.is_some_and(|t| t.bytes().all(|b| b.is_ascii_digit()));
    name.len() == 25
        && digits(name.get(..8))
        && name.get(8..9) == Some("T")
        && digits(name.get(9..15))
        && name.get(15..17) == Some("Z-")
        && name.get(17..).is_some_and(|id| id.bytes().all(|b| b.is_ascii_hexdigit()))
}

/// Packs `dir` into `dir/bundle.tar.gz`, then deletes the packed files except those named in `keep_unpacked`.
///
/// Uses the system's `tar`, which streams its output and is on every stemcell because BOSH itself needs it.
pub fn pack_bundle_and_delete_originals(dir: &Path, keep_unpacked: &[&str]) -> Result<PathBuf> {
    let (parent, name) = dir
        .parent()
        .zip(dir.file_name())
        .with_context(|| format!("report directory {} has no parent", dir.display()))?;
    // Write the archive outside `dir`: tar fails if a directory changes while it is being read.
    let temp_path = temp_bundle_path(dir);
    let bundle = dir.join("bundle.tar.gz");
    // `create_new` refuses to overwrite a file or follow a symlink that another user put there.
    let file = fs::OpenOptions::new().write(true).create_new(true).mode(0o640).open(&temp_path);
    let output = external_command("tar")
        .args(["--create", "--gzip", "--owner=0", "--group=0", "--directory"])
        .arg(parent)
        .arg(name)
        .stdin(Stdio::null())
        .stdout(file.with_context(|| format!("could not create {}", temp_path.display()))?)
        .output()
        .context("could not run tar")?;
    if !output.status.success() {
        let _ = fs::remove_file(&temp_path);
        let stderr = String::from_utf8_lossy(&output.stderr);
        bail!("tar failed with {}: {}", output.status, stderr.lines().next().unwrap_or_default());
    }
    fs::rename(&temp_path, &bundle).with_context(|| format!("could not rename the bundle to {}", bundle.display()))?;
    for entry in fs::read_dir(dir).with_context(|| format!("could not read {}", dir.display()))?.flatten() {
        let path = entry.path();
        let keep = path == bundle || keep_unpacked.iter().any(|name| path.ends_with(name));
        match path.is_dir() {
            _ if keep => {}
            true => fs::remove_dir_all(&path)?,
            false => fs::remove_file(&path)?,
        }
    }
    Ok(bundle)
}

/// Makes a finished report readable by its owner and group only, and removes the oldest reports beyond the limits.
pub fn restrict_access_and_prune_old_reports(dir: &Path) -> Result<()> {
    restrict_permissions(dir)?;
    for entry in fs::read_dir(dir)?.flatten() {
        restrict_permissions(&entry.path())?;
    }
    let parent = dir.parent().with_context(|| format!("report directory {} has no parent", dir.display()))?;
    let mut all = list_report_dirs(parent);
    let size = |dirs: &[PathBuf]| dirs.iter().map(|d| dir_size_bytes(d)).sum::<u64>();
    while all.len() > MAX_RETAINED_REPORTS || (all.len() > 1 && size(&all) > MAX_TOTAL_BYTES) {
        let oldest = all.remove(0);
        fs::remove_dir_all(&oldest).with_context(|| format!("could not remove {}", oldest.display()))?;
        // A temporary bundle is left behind if the process was killed while packing.
        let _ = fs::remove_file(temp_bundle_path(&oldest));
    }
    Ok(())
}

/// Returns the temporary path, next to `dir`, at which the report's bundle is written.
fn temp_bundle_path(dir: &Path) -> PathBuf {
    let name = dir.file_name().unwrap_or_default().to_string_lossy();
    dir.with_file_name(format!(".{name}.unfinished"))
}

fn dir_size_bytes(dir: &Path) -> u64 {
    fs::read_dir(dir).into_iter().flatten().flatten().filter_map(|e| Some(e.metadata().ok()?.len())).sum()
}

/// Restricts a file or directory to its owner and group. Symlinks and their targets are left unchanged.
fn restrict_permissions(path: &Path) -> Result<()> {
    let meta = fs::symlink_metadata(path)?;
    let mode = if meta.is_dir() { 0o750 } else { 0o640 };
    if !meta.is_symlink() {
        fs::set_permissions(path, fs::Permissions::from_mode(mode))
            .with_context(|| format!("could not set permissions of {}", path.display()))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    // Covers: H15
    #[test]
    fn pruning_keeps_last_five_reports_and_ignores_other_files() {
        let temp_dir = tempfile::tempdir().unwrap();
        let parent = temp_dir.path().join("incidents");
        fs::create_dir(&parent).unwrap();
        fs::create_dir(parent.join("mine")).unwrap();
        for day in 1..=7 {
            fs::create_dir(parent.join(format!("2026110{day}T000000Z-0000000{day}"))).unwrap();
        }
        let dir = create_report_dir(&parent).unwrap();
        fs::create_dir(dir.join("mysql-0")).unwrap();
        fs::write(dir.join("mysql-0/x.log"), "x").unwrap();
        fs::write(dir.join("report.txt"), "summary").unwrap();
        let bundle = pack_bundle_and_delete_originals(&dir, &["report.txt"]).unwrap();
        restrict_access_and_prune_old_reports(&dir).unwrap();
        assert!(bundle.exists() && dir.join("report.txt").exists() && !dir.join("mysql-0").exists());
        assert_eq!(fs::metadata(&bundle).unwrap().permissions().mode() & 0o777, 0o640);
        let packed = external_command("tar").arg("tzf").arg(&bundle).output().unwrap();
        let packed = String::from_utf8(packed.stdout).unwrap();
        assert!(packed.contains("/mysql-0/x.log") && packed.contains("/report.txt") && !packed.contains("unfinished"));
        let remaining = list_report_dirs(&parent);
        assert_eq!(remaining.len(), 5);
        assert!(remaining.contains(&dir) && parent.join("mine").exists());
        assert!(
            has_report_newer_than(&parent, Duration::from_secs(60))
                && !has_report_newer_than(temp_dir.path(), Duration::from_secs(60))
        );
    }

    // Covers: C1
    #[test]
    fn report_does_not_modify_symlink_targets() {
        use std::os::unix::fs::symlink;

        let temp_dir = tempfile::tempdir().unwrap();
        let (parent, secret) = (temp_dir.path().join("incidents"), temp_dir.path().join("shadow"));
        fs::write(&secret, "root").unwrap();
        fs::set_permissions(&secret, fs::Permissions::from_mode(0o600)).unwrap();
        let dir = create_report_dir(&parent).unwrap();
        symlink(&secret, dir.join("report.txt")).unwrap();
        symlink(&secret, temp_bundle_path(&dir)).unwrap();
        assert!(pack_bundle_and_delete_originals(&dir, &["report.txt"]).is_err());
        fs::remove_file(temp_bundle_path(&dir)).unwrap();
        pack_bundle_and_delete_originals(&dir, &["report.txt"]).unwrap();
        restrict_access_and_prune_old_reports(&dir).unwrap();
        assert_eq!(fs::read_to_string(&secret).unwrap(), "root");
        assert_eq!(fs::metadata(&secret).unwrap().permissions().mode() & 0o777, 0o600);
    }
}
