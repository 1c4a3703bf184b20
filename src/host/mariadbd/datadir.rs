//! Inspects MariaDB's data directory, edits Galera's state files in it, and quarantines it.

use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use galera::gcache::{GCACHE_FILE_NAME, parse_gcache_state_uuid};
use galera::grastate::{self, Grastate};
use galera::gvwstate::{self, SavedView};
use galera::lost_vote::parse_gra_file_name;
use galera::position::Position;
use galera::prepare_log::missing_tablespaces;
use galera::release_series::{ReleaseSeries, SERIES_MARKER_FILE, UPGRADE_INFO_FILES};
use galera::uuid::Uuid;
use protocol::state::{DatadirFingerprint, DatadirIdentity};
use protocol::types::datadir::{ABANDONED_PREFIX, DatadirState, FileState, QUARANTINE_PREFIX};
use sha2::{Digest, Sha256};

use crate::files::disk_usage::{GCACHE_PAGE_PREFIX, readable_entries};
use crate::files::{read_if_exists, remove_durably, rename_durably, sync_filesystem, write_atomically};

/// Suffix of the sibling of the data directory into which a backup is restored.
pub const RESTORE_DIR_SUFFIX: &str = "restoring";
/// Databases that exist in a freshly initialized server.
const SYSTEM_DATABASES: [&str; 4] = ["mysql", "performance_schema", "sys", "test"];

/// Name fragments of top-level files that hold no table data. They belong to this release, Galera or the SST scripts.
const NON_DATA_FILE_PATTERNS: [&str; 13] = [
    SERIES_MARKER_FILE,
    "grastate.dat",
    "gvwstate.dat",
    "galera.cache",
    "gcache.page",
    ".pid",
    ".sst",
    "sst_in_progress",
    "xtrabackup_",
    "mariadb_backup_",
    "donor_galera_info",
    // Logs of the last SST. Unless `sst-log-archive = 0` is set, the SST script moves them on every run.
    "mariabackup.",
    "GRA_",
];

/// The pid file that the SST script writes to the data directory.
const SST_PID_FILE_NAME: &str = "wsrep_sst.pid";

/// Returns whether a `.frm` file defines an InnoDB table with its own tablespace. `false` for views and partitioned
/// tables.
fn is_innodb_frm(frm_path: &Path) -> std::io::Result<bool> {
    /// InnoDB's engine code in a `.frm` file, stored after the two magic bytes and the version byte.
    const DB_TYPE_INNODB: u8 = 12;
    let mut head = [0; 4];
    fs::File::open(frm_path)?.read_exact(&mut head)?;
    Ok(matches!(head, [0xfe, 0x01, _, DB_TYPE_INNODB]))
}

/// Handle to a MariaDB data directory, which may not exist yet.
#[derive(Debug, Clone)]
pub struct DataDir {
    path: PathBuf,
}

impl DataDir {
    pub fn new(path: impl Into<PathBuf>) -> DataDir {
        DataDir { path: path.into() }
    }

    /// Reads the files that indicate the member's position: `grastate.dat`, `gvwstate.dat` and the gcache header. Also
    /// checks which databases exist.
    pub fn inspect(&self) -> DatadirState {
        let mut read_error = None;
        let mut record_error = |label: &str, e: std::io::Error| {
            read_error.get_or_insert(format!("{label} in {}: {e}", self.path.display()));
        };
        let mut text = |name: &str| {
            read_if_exists(&self.path.join(name)).unwrap_or_else(|e| {
                record_error(name, e);
                None
            })
        };
        let grastate = parse_file_state(text(grastate::FILE_NAME), |t| Grastate::parse(t).map_err(|g| g.0));
        let saved_view = parse_file_state(text(gvwstate::FILE_NAME), |t| SavedView::parse(t).map_err(|g| g.0));
        let (initialized, has_user_databases) = match self.list_databases() {
            Ok(found) => {
                (found.iter().any(|d| d == "mysql"), found.iter().any(|d| !SYSTEM_DATABASES.contains(&d.as_str())))
            }
            Err(e) => {
                record_error("databases", e);
                (false, false)
            }
        };
        let failed_seqnos = self.list_failed_seqnos().unwrap_or_else(|e| {
            record_error("GRA files", e);
            Vec::new()
        });
        DatadirState {
            failed_seqnos,
            initialized,
            has_user_databases,
            grastate,
            saved_view,
            gcache_state_uuid: self.read_gcache_preamble().and_then(|p| parse_gcache_state_uuid(&p)),
            read_error,
        }
    }

    fn list_failed_seqnos(&self) -> std::io::Result<Vec<u64>> {
        let entries = match fs::read_dir(&self.path) {
            Err(e) if e.kind() == std::io::ErrorKind::NotFound => return Ok(Vec::new()),
            other => other?,
        };
        let names = entries.map(|entry| Ok(entry?.file_name())).collect::<std::io::Result<Vec<_>>>()?;
        let mut seqnos: Vec<u64> = names.iter().filter_map(|name| parse_gra_file_name(name.to_str()?)).collect();
        seqnos.sort_unstable();
        Ok(seqnos)
    }

    pub fn list_databases(&self) -> std::io::Result<Vec<String>> {
        let entries = match fs::read_dir(&self.path) {
            Err(e) if e.kind() == std::io::ErrorKind::NotFound => return Ok(Vec::new()),
            other => other?,
        };
        let mut names = Vec::new();
        for entry in entries {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            // Skip `lost+found`, dot directories and InnoDB's `#` directories, which are not databases.
            if entry.file_type()?.is_dir() && !name.starts_with(['.', '#']) && name != "lost+found" {
                names.push(name);
            }
        }
        Ok(names)
    }

    fn read_gcache_preamble(&self) -> Option<Vec<u8>> {
        let mut preamble = Vec::new();
        let cache = fs::File::open(self.path.join(GCACHE_FILE_NAME)).ok()?;
        cache.take(1024).read_to_end(&mut preamble).ok()?;
        Some(preamble)
    }

    /// Hashes the names, sizes and ctimes of all data files, to detect any change to the data. Galera's state files and
    /// the SST scripts' bookkeeping files are excluded.
    pub fn fingerprint(&self) -> std::io::Result<DatadirFingerprint> {
        self.fingerprint_matching(|_| true)
    }

    /// Hashes the names, sizes and ctimes of the table definitions (`.frm` files), to detect a schema change.
    pub fn schema_fingerprint(&self) -> std::io::Result<DatadirFingerprint> {
        self.fingerprint_matching(|path| path.extension().is_some_and(|extension| extension == "frm"))
    }

    /// Deletes the gcache pages of a stopped server. After a crash, Galera neither reads nor deletes them.
    pub fn remove_gcache_pages(&self) -> Result<()> {
        let is_page = |entry: &fs::DirEntry| entry.file_name().to_string_lossy().starts_with(GCACHE_PAGE_PREFIX);
        readable_entries(&self.path).filter(is_page).try_for_each(|page| remove_durably(&page.path()))
    }

    fn fingerprint_matching(&self, include: fn(&Path) -> bool) -> std::io::Result<DatadirFingerprint> {
        let mut files: Vec<(PathBuf, u64, i64, i64)> = Vec::new();
        self.collect_file_metadata(&self.path, &mut files)?;
        files.retain(|(path, ..)| include(path));
        files.sort();
        let describe = |(path, bytes, seconds, nanos): &(PathBuf, u64, i64, i64)| {
            format!("{}\0{bytes} {seconds} {nanos}\0", path.display())
        };
        Ok(DatadirFingerprint(stable_hash(files.iter().map(describe))))
    }

    fn collect_file_metadata(&self, dir: &Path, files: &mut Vec<(PathBuf, u64, i64, i64)>) -> std::io::Result<()> {
        use std::os::unix::fs::MetadataExt;
        for entry in fs::read_dir(dir)? {
            let entry = entry?;
            let (path, meta) = (entry.path(), entry.metadata()?);
            let name = entry.file_name().to_string_lossy().into_owned();
            // A directory without a dot in its name is a database, even if the name matches a pattern.
            let database = meta.is_dir() && !name.contains('.');
            if dir == self.path && !database && NON_DATA_FILE_PATTERNS.iter().any(|pattern| name.contains(pattern)) {
                continue;
            }
            if meta.is_dir() {
                self.collect_file_metadata(&path, files)?;
            } else {
                files.push((path, meta.len(), meta.ctime(), meta.ctime_nsec()));
            }
        }
        Ok(())
    }

    /// Identifies `ibdata1` and `state_dir` by inode number and creation time, to detect a replaced data directory. On
    /// a file system without creation times only the inode number is used, which can be reused.
    pub fn identity(&self, state_dir: &Path) -> Option<DatadirIdentity> {
        use std::os::unix::fs::MetadataExt;
        let inode_hash = |path: &Path| {
            let meta = fs::metadata(path).ok()?;
            let created = meta.created().ok().and_then(|at| at.duration_since(std::time::UNIX_EPOCH).ok());
            Some(stable_hash([format!("{} {}", meta.ino(), created.unwrap_or_default().as_nanos())]))
        };
        Some(DatadirIdentity {
            data_file_id: inode_hash(&self.path.join("ibdata1"))?,
            state_dir_id: inode_hash(state_dir)?,
        })
    }

    /// Returns the newest MariaDB release series that is known to have opened this data directory.
    pub fn newest_series_that_opened_data(&self) -> Result<Option<ReleaseSeries>> {
        let read_series =
            |name: &&str| ReleaseSeries::find_in_version_text(&fs::read_to_string(self.path.join(name)).ok()?);
        Ok(UPGRADE_INFO_FILES.iter().filter_map(read_series).max().max(self.read_series_marker()?))
    }

    /// Copies the upgrade info files to where `mariadb-backup` finds them, so that SSTs and backups carry the version of
    /// their system tables. Call it after `mariadb-upgrade` has succeeded.
    pub fn export_upgrade_info(&self) -> Result<()> {
        for name in UPGRADE_INFO_FILES {
            let copy = self.upgrade_info_copy(name);
            match read_upgrade_info(&self.path.join(name))? {
                info if info == read_upgrade_info(&copy)? => {}
                Some(info) => write_atomically(&copy, info.as_bytes(), 0o640)?,
                None => remove_durably(&copy)?,
            }
        }
        Ok(())
    }

    /// Recreates the upgrade info files from their [copies](Self::export_upgrade_info), if the data arrived without any.
    pub fn import_upgrade_info(&self) -> Result<()> {
        if UPGRADE_INFO_FILES.iter().any(|name| self.path.join(name).exists()) {
            return Ok(());
        }
        for name in UPGRADE_INFO_FILES {
            if let Some(info) = read_upgrade_info(&self.upgrade_info_copy(name))? {
                write_atomically(&self.path.join(name), info.as_bytes(), 0o640)?;
            }
        }
        Ok(())
    }

    /// `mariadb-backup` copies only files with known extensions. The server reads no `.opt` file but `db.opt`.
    fn upgrade_info_copy(&self, name: &str) -> PathBuf {
        self.path.join("mysql").join(format!("{name}.opt"))
    }

    fn read_series_marker(&self) -> Result<Option<ReleaseSeries>> {
        let path = self.path.join(SERIES_MARKER_FILE);
        let read = || ReleaseSeries::try_from(fs::read_to_string(&path)?).map_err(anyhow::Error::msg);
        path.exists().then(read).transpose().with_context(|| format!("could not read {}", path.display()))
    }

    /// Records that a server of release `series` is about to open the data. The oldest supported series needs no
    /// marker.
    pub fn write_release_series_marker(&self, series: ReleaseSeries) -> Result<()> {
        if series <= self.read_series_marker()?.unwrap_or(ReleaseSeries::V10_11) {
            return Ok(());
        }
        write_atomically(&self.path.join(SERIES_MARKER_FILE), format!("{series}\n").as_bytes(), 0o640)
    }

    /// Returns whether a mariabackup SST was started here. The SST script creates `.sst` before it deletes any data.
    pub fn has_sst_staging_dir(&self) -> bool {
        self.path.join(".sst").exists()
    }

    /// Returns whether `table` (`schema/table`) has a `.frm` file but no tablespace file.
    pub fn is_tablespace_missing(&self, table: &str) -> bool {
        let Some((schema, name)) = table.split_once('/').filter(|(schema, name)| {
            [schema, name].iter().all(|part| !part.is_empty() && !part.contains('/') && !part.starts_with('.'))
        }) else {
            return false;
        };
        let exists = |name: &str, kind: &str| self.path.join(schema).join(format!("{name}.{kind}")).exists();
        // A partition has its own tablespace but shares the table's `.frm` file.
        let defined = name.split_once("#P#").or_else(|| name.split_once("#p#")).map_or(name, |(table, _)| table);
        exists(defined, "frm") && !exists(name, "ibd") && !exists(name, "isl")
    }

    /// Returns up to 20 tables that the last SST failed to copy, in cases that [`galera::mbstream_repair`]
    /// does not repair. If their `.frm` files are missing too, the server does not notice the loss.
    pub fn tables_missing_from_sst(&self) -> Vec<String> {
        let text = fs::read(self.path.join("mariabackup.prepare.log")).unwrap_or_default();
        let still_missing = |table: &&str| {
            let file = self.path.join(format!("{table}.ibd"));
            !file.exists() && file.parent().is_some_and(Path::exists)
        };
        missing_tablespaces(&String::from_utf8_lossy(&text)).filter(still_missing).take(20).map(str::to_owned).collect()
    }

    /// Returns up to 20 InnoDB tables whose tablespace file is missing, as `schema/table`.
    pub fn tables_missing_tablespace(&self) -> std::io::Result<Vec<String>> {
        const MAX_TABLES: usize = 20;
        let mut found = self.tables_missing_from_sst();
        for schema in self.list_databases()? {
            for entry in fs::read_dir(self.path.join(&schema))? {
                let path = entry?.path();
                let Some(name) = path.file_stem().and_then(|n| n.to_str()).filter(|n| !n.starts_with('#')) else {
                    continue;
                };
                let table = format!("{schema}/{name}");
                let definition = path.extension().is_some_and(|e| e == "frm");
                if definition && self.is_tablespace_missing(&table) && is_innodb_frm(&path).unwrap_or(false) {
                    found.push(table);
                }
            }
        }
        found.sort();
        found.truncate(MAX_TABLES);
        Ok(found)
    }

    /// Removes the SST script's stale pid file. Call only while no SST is running. If a PID were reused, the next
    /// SST would mistake that process for an earlier script and wait for it.
    pub fn remove_sst_pid_file(&self) -> Result<()> {
        remove_durably(&self.path.join(SST_PID_FILE_NAME))
    }

    /// Lists the quarantined and abandoned data directories next to this one.
    pub fn list_quarantined_and_abandoned_dirs(&self) -> Vec<PathBuf> {
        let (Some(parent), Some(name)) = (self.path.parent(), self.path.file_name()) else { return Vec::new() };
        let prefix = format!("{}.", name.to_string_lossy());
        let is_quarantined = |path: &PathBuf| {
            let name = path.file_name().map(|n| n.to_string_lossy().into_owned()).unwrap_or_default();
            name.strip_prefix(&prefix)
                .is_some_and(|rest| rest.starts_with(QUARANTINE_PREFIX) || rest.starts_with(ABANDONED_PREFIX))
        };
        let entries = fs::read_dir(parent).into_iter().flatten().flatten().map(|entry| entry.path());
        let mut found: Vec<PathBuf> = entries.filter(is_quarantined).collect();
        found.sort();
        found
    }

    /// Renames `gvwstate.dat` to disable PC recovery, and copies it to `backup_dir`. Without the file, Galera waits for
    /// a primary component with its normal timeout instead of indefinitely.
    pub fn back_up_and_disable_gvwstate(&self, backup_dir: &Path) -> Result<()> {
        let from = self.path.join(gvwstate::FILE_NAME);
        if !from.try_exists().with_context(|| format!("could not check for {}", from.display()))? {
            return Ok(());
        }
        rename_durably(&from, &self.path.join("gvwstate.dat.saved"))?;
        let content = fs::read(self.path.join("gvwstate.dat.saved")).context("could not read gvwstate.dat.saved")?;
        write_atomically(&backup_dir.join("gvwstate.dat.saved"), &content, 0o640)
    }

    /// Reads `gvwstate.dat`, so that it can be restored after a shutdown deletes it. Returns `None` if it is missing.
    pub fn read_gvwstate_text(&self) -> Result<Option<String>> {
        read_if_exists(&self.path.join(gvwstate::FILE_NAME)).context("could not read gvwstate.dat")
    }

    /// Atomically replaces `gvwstate.dat` with `text`.
    pub fn write_gvwstate_text(&self, text: &str) -> Result<()> {
        write_atomically(&self.path.join(gvwstate::FILE_NAME), text.as_bytes(), 0o640)
    }

    /// Makes `grastate.dat` name the state UUID of `position`, so that Galera accepts it as the start position. Used if
    /// an operator forces a bootstrap although the file has no state UUID. The old file is copied to `backup_dir`.
    pub fn write_grastate_uuid(&self, position: Position, backup_dir: &Path) -> Result<()> {
        // A seqno in `grastate.dat` overrides the start position, so a different one must be cleared too.
        if let FileState::Present(state) = self.inspect().grastate
            && state.uuid == position.state_uuid()
            && state.clean_shutdown_position().is_none_or(|recorded| recorded == position)
        {
            return Ok(());
        }
        self.write_grastate_without_seqno(position.state_uuid(), backup_dir)
    }

    /// Resets the seqno in `grastate.dat` to -1, so that Galera does not request an IST from a position that the data
    /// may not have. The old file is copied to `backup_dir`.
    pub fn clear_grastate_seqno(&self, backup_dir: &Path) -> Result<()> {
        match self.inspect().grastate {
            FileState::Present(state) if state.clean_shutdown_position().is_some() => {
                self.write_grastate_without_seqno(state.uuid, backup_dir)
            }
            _ => Ok(()),
        }
    }

    fn write_grastate_without_seqno(&self, state_uuid: Uuid, backup_dir: &Path) -> Result<()> {
        let path = self.path.join(grastate::FILE_NAME);
        let before = match fs::read(&path) {
            Err(e) if e.kind() == std::io::ErrorKind::NotFound => Vec::new(),
            other => other.with_context(|| format!("could not read {}", path.display()))?,
        };
        write_atomically(&backup_dir.join("grastate.dat.saved"), &before, 0o640)?;
        let confirmed = Grastate { version: "2.1".into(), uuid: state_uuid, seqno: -1, safe_to_bootstrap: false };
        write_atomically(&path, confirmed.render().as_bytes(), 0o640)
    }

    /// Removes `grastate.dat` and the gcache, so that Galera generates a new state UUID. Only done on an operator's
    /// request. `grastate.dat` is first copied to `backup_dir`.
    pub fn delete_grastate_and_gcache(&self, backup_dir: &Path) -> Result<()> {
        let path = self.path.join(grastate::FILE_NAME);
        if let Some(before) = read_if_exists(&path).with_context(|| format!("could not read {}", path.display()))? {
            write_atomically(&backup_dir.join("grastate.dat.saved"), before.as_bytes(), 0o640)?;
            remove_durably(&path)?;
        }
        remove_durably(&self.path.join(GCACHE_FILE_NAME))
    }

    /// Returns the total size of all files in the data directory.
    pub fn size_bytes(&self) -> Result<u64> {
        self.size_excluding(&[])
    }

    /// Estimates the size of an SST: the data directory without each member's own logs and caches.
    pub fn estimate_sst_size_bytes(&self) -> Result<u64> {
        self.size_excluding(&["galera.cache", "gcache.page.", "mysql-bin.", "ib_logfile", "ibtmp"])
    }

    /// Sums the sizes of all files whose names do not start with one of `excluded_prefixes`.
    fn size_excluding(&self, excluded_prefixes: &[&str]) -> Result<u64> {
        fn dir_size(path: &Path, excluded_prefixes: &[&str]) -> std::io::Result<u64> {
            let mut bytes = 0;
            for entry in fs::read_dir(path)? {
                let entry = entry?;
                let meta = match entry.metadata() {
                    // A running server may delete files during the scan.
                    Err(e) if e.kind() == std::io::ErrorKind::NotFound => continue,
                    meta => meta?,
                };
                let name = entry.file_name();
                if meta.is_dir() {
                    bytes += dir_size(&entry.path(), excluded_prefixes)?;
                } else if !excluded_prefixes.iter().any(|prefix| name.to_string_lossy().starts_with(prefix)) {
                    bytes += meta.len();
                }
            }
            Ok(bytes)
        }
        dir_size(&self.path, excluded_prefixes)
            .with_context(|| format!("could not measure the size of {}", self.path.display()))
    }

    /// Returns the path `<data directory>.<suffix>`.
    pub fn sibling_path(&self, suffix: &str) -> PathBuf {
        self.path.with_extension(suffix)
    }

    /// Renames the data directory to `<data directory>.<suffix>` and returns the new path. The rename is atomic, so a
    /// crash cannot leave a partial data directory.
    pub fn quarantine(&self, suffix: &str) -> Result<PathBuf> {
        let target = self.sibling_path(suffix);
        rename_durably(&self.path, &target)?;
        Ok(target)
    }

    /// Makes `<data directory>.<suffix>` a copy of hard links, which keeps the files that an SST unlinks.
    pub fn link_into_sibling(&self, suffix: &str) -> Result<PathBuf> {
        fn link_tree(from: &Path, to: &Path) -> std::io::Result<()> {
            fs::create_dir(to)?;
            for entry in fs::read_dir(from)? {
                let entry = entry?;
                let (source, target) = (entry.path(), to.join(entry.file_name()));
                match source.extension().and_then(|extension| extension.to_str()) {
                    _ if entry.file_type()?.is_dir() => link_tree(&source, &target)?,
                    // The SST script keeps these files, and Galera and the server write to them again.
                    Some("cache" | "dat" | "tmp" | "pid") => {}
                    Some("log") => drop(fs::copy(source, target)?),
                    _ => fs::hard_link(source, target)?,
                }
            }
            Ok(())
        }
        let (partial, target) = (self.sibling_path("linking"), self.sibling_path(suffix));
        let cleared = if partial.exists() { fs::remove_dir_all(&partial) } else { Ok(()) };
        cleared
            .and_then(|()| link_tree(&self.path, &partial))
            .with_context(|| format!("could not link the data into {}", partial.display()))?;
        sync_filesystem(&partial)?;
        rename_durably(&partial, &target)?;
        Ok(target)
    }

    /// Sets `safe_to_bootstrap: 1`, without which Galera refuses `--wsrep-new-cluster`. Fails if `grastate.dat` is
    /// missing, corrupt or has a nil state UUID.
    pub fn set_safe_to_bootstrap(&self) -> Result<()> {
        match self.inspect().grastate {
            FileState::Present(state) if state.uuid.is_nil() => {
                bail!("grastate.dat has no state UUID; Galera would generate a new one")
            }
            FileState::Present(state) if state.safe_to_bootstrap => Ok(()),
            FileState::Present(state) => {
                let allowed = Grastate { safe_to_bootstrap: true, ..state };
                write_atomically(&self.path.join(grastate::FILE_NAME), allowed.render().as_bytes(), 0o640)
            }
            FileState::Absent => bail!("grastate.dat is missing; Galera would generate a new state UUID"),
            FileState::Corrupt(reason) => {
                bail!("grastate.dat is corrupt ({reason}); Galera would generate a new state UUID")
            }
        }
    }
}

fn parse_file_state<T>(text: Option<String>, parse: impl FnOnce(&str) -> Result<T, String>) -> FileState<T> {
    match text {
        None => FileState::Absent,
        Some(text) => parse(&text).map_or_else(FileState::Corrupt, FileState::Present),
    }
}

/// Hashes a value that is persisted. The standard library's hashes may change with the compiler.
fn stable_hash(parts: impl IntoIterator<Item = String>) -> u64 {
    let digest = parts.into_iter().fold(Sha256::new(), Sha256::chain_update).finalize();
    digest.iter().take(8).fold(0, |hash, byte| hash << 8 | u64::from(*byte))
}

fn read_upgrade_info(path: &Path) -> Result<Option<String>> {
    read_if_exists(path).with_context(|| format!("could not read {}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn temp_datadir() -> (tempfile::TempDir, DataDir) {
        let temp = tempfile::tempdir().unwrap();
        let dir = DataDir::new(temp.path());
        (temp, dir)
    }

    #[test]
    fn upgrade_info_returns_only_to_data_that_has_none() {
        let dir = tempfile::tempdir().unwrap();
        let data = DataDir::new(dir.path());
        let [new, old] = UPGRADE_INFO_FILES.map(|name| dir.path().join(name));
        fs::create_dir(dir.path().join("mysql")).unwrap();
        fs::write(&old, "10.11.19-MariaDB").unwrap();
        data.export_upgrade_info().unwrap();

        // What an upgrade to the next series does.
        fs::remove_file(&old).unwrap();
        fs::write(&new, "11.8.10-MariaDB").unwrap();
        data.import_upgrade_info().unwrap();
        assert!(!old.exists());
        data.export_upgrade_info().unwrap();

        // What an SST does.
        fs::remove_file(&new).unwrap();
        data.import_upgrade_info().unwrap();
        assert_eq!((fs::read_to_string(&new).unwrap().as_str(), old.exists()), ("11.8.10-MariaDB", false));
    }

    #[test]
    fn latest_series_is_recorded_without_changing_fingerprint() {
        let dir = tempfile::tempdir().unwrap();
        let data = DataDir::new(dir.path());
        fs::write(dir.path().join("mysql_upgrade_info"), "10.11.19-MariaDB").unwrap();
        let (old, new, fingerprint) = (ReleaseSeries::V10_11, ReleaseSeries::V11_8, data.fingerprint().unwrap());
        for (server, expected) in [(old, old), (new, new), (old, new)] {
            data.write_release_series_marker(server).unwrap();
            assert_eq!(
                (data.newest_series_that_opened_data().unwrap(), data.fingerprint().unwrap()),
                (Some(expected), fingerprint)
            );
        }
        fs::write(dir.path().join(SERIES_MARKER_FILE), "").unwrap();
        assert!(data.newest_series_that_opened_data().is_err());
    }

    #[test]
    fn empty_or_missing_datadir_has_no_data() {
        let (temp, dir) = temp_datadir();
        assert!(!dir.inspect().has_data() && !dir.inspect().initialized);
        assert!(!DataDir::new(temp.path().join("nowhere")).inspect().has_data());
    }

    #[test]
    fn user_database_counts_as_data() {
        let (temp, dir) = temp_datadir();
        fs::create_dir(temp.path().join("mysql")).unwrap();
        assert!(dir.inspect().initialized && !dir.inspect().has_data());
        fs::create_dir(temp.path().join("shop")).unwrap();
        assert!(dir.inspect().has_data());
    }

    // Covers: T14
    #[test]
    fn missing_tablespace_is_detected_from_frm_file() {
        let dir = tempfile::tempdir().unwrap();
        let schema = dir.path().join("ledger");
        fs::create_dir(&schema).unwrap();
        let (innodb, aria) = ([0xfe, 0x01, 0x0a, 12, 0], [0xfe, 0x01, 0x0a, 42, 0]);
        for (name, bytes) in [
            ("entries.frm", &innodb[..]),
            ("whole.frm", &innodb),
            ("whole.ibd", b"x"),
            ("elsewhere.frm", &innodb),
            ("elsewhere.isl", b"x"),
            ("other.frm", &aria),
            ("view.frm", b"TYPE=VIEW"),
            ("#sql-1.frm", &innodb),
        ] {
            fs::write(schema.join(name), bytes).unwrap();
        }
        let data = DataDir::new(dir.path());
        assert_eq!(data.tables_missing_tablespace().unwrap(), ["ledger/entries"]);
        for (table, is_missing) in [
            ("ledger/entries", true),
            ("ledger/entries#P#p0", true),
            ("ledger/whole", false),
            ("ledger/dropped", false),
            ("../etc", false),
            ("entries", false),
        ] {
            assert_eq!(data.is_tablespace_missing(table), is_missing, "{table}");
        }
    }

    // Covers: K17
    #[test]
    fn gvwstate_is_moved_aside_and_backed_up() {
        let (temp, dir) = temp_datadir();
        let backup_dir = tempfile::tempdir().unwrap();
        dir.back_up_and_disable_gvwstate(backup_dir.path()).unwrap();
        fs::write(temp.path().join("gvwstate.dat"), "view").unwrap();
        assert_eq!(dir.read_gvwstate_text().unwrap().unwrap(), "view");
        dir.back_up_and_disable_gvwstate(backup_dir.path()).unwrap();
        assert_eq!(dir.inspect().saved_view, FileState::Absent);
        assert_eq!(fs::read(backup_dir.path().join("gvwstate.dat.saved")).unwrap(), b"view");
    }

    // Covers: G14
    #[test]
    fn quarantined_datadir_is_preserved_and_listed() {
        let (temp, _) = temp_datadir();
        let dir = DataDir::new(temp.path().join("data"));
        fs::create_dir_all(temp.path().join("data/shop")).unwrap();
        fs::write(temp.path().join("data/shop/t.ibd"), "12345").unwrap();
        fs::create_dir(temp.path().join("data.initializing")).unwrap();
        assert_eq!(dir.size_bytes().unwrap(), 5);
        let quarantined = dir.quarantine("quarantined-1").unwrap();
        assert!(!temp.path().join("data").exists());
        assert_eq!(fs::read(quarantined.join("shop/t.ibd")).unwrap(), b"12345");
        assert_eq!(dir.list_quarantined_and_abandoned_dirs(), [quarantined]);
    }

    // The fingerprint shows whether a join has modified the data.
    // Covers: A1
    #[test]
    fn fingerprint_changes_only_with_data_files() {
        let (temp, dir) = temp_datadir();
        fs::create_dir(temp.path().join("shop")).unwrap();
        for file in ["ibdata1", "shop/t.ibd", "grastate.dat"] {
            fs::write(temp.path().join(file), "x").unwrap();
        }
        let fingerprint = dir.fingerprint().unwrap();
        let logs = ["mariabackup.move.log", "donor_galera_info"];
        for file in
            ["grastate.dat", "gvwstate.dat", "wsrep_sst.pid", "sst_in_progress", "galera.cache"].iter().chain(&logs)
        {
            fs::write(temp.path().join(file), "something else").unwrap();
        }
        fs::create_dir(temp.path().join(".sst")).unwrap();
        assert_eq!(dir.fingerprint().unwrap(), fingerprint, "non-data files must not change the fingerprint");
        assert!(dir.has_sst_staging_dir());
        let assert_changes_fingerprint = |change: &dyn Fn()| {
            let before = dir.fingerprint().unwrap();
            change();
            assert_ne!(dir.fingerprint().unwrap(), before);
        };
        assert_changes_fingerprint(&|| fs::write(temp.path().join("shop/t.ibd"), "xy").unwrap());
        assert_changes_fingerprint(&|| fs::write(temp.path().join("shop/new.ibd"), "").unwrap());
        assert_changes_fingerprint(&|| fs::remove_file(temp.path().join("ibdata1")).unwrap());
    }

    // Covers: T3
    #[test]
    fn only_sst_pid_file_is_removed() {
        let (temp, dir) = temp_datadir();
        for name in ["wsrep_sst.pid", "mariadbd.pid"] {
            fs::write(temp.path().join(name), "1").unwrap();
        }
        dir.remove_sst_pid_file().unwrap();
        dir.remove_sst_pid_file().unwrap();
        assert_eq!(fs::read_dir(temp.path()).unwrap().count(), 1);
    }

    #[test]
    fn grastate_uuid_is_written_and_old_file_backed_up() {
        let (temp, dir) = temp_datadir();
        let backup_dir = tempfile::tempdir().unwrap();
        let path = temp.path().join("grastate.dat");
        let position: Position = "746e46f3-8f76-11e7-9c1c-a220eabab4ba:9".parse().unwrap();
        for before in [
            "",
            "garbage",
            &Grastate { version: "2.1".into(), uuid: Uuid::NIL, seqno: -1, safe_to_bootstrap: true }.render(),
        ] {
            fs::write(&path, before).unwrap();
            dir.write_grastate_uuid(position, backup_dir.path()).unwrap();
            assert_eq!(fs::read_to_string(backup_dir.path().join("grastate.dat.saved")).unwrap(), before);
            let state = dir.inspect().grastate.content().cloned().unwrap();
            assert_eq!((state.uuid, state.seqno, state.safe_to_bootstrap), (position.state_uuid(), -1, false));
        }
        fs::remove_file(&path).unwrap();
        dir.write_grastate_uuid(position, backup_dir.path()).unwrap();
        dir.set_safe_to_bootstrap().unwrap();
    }

    // Otherwise Galera would request an IST from the seqno in the file.
    #[test]
    fn grastate_seqno_is_cleared_and_old_file_backed_up() {
        let (temp, dir) = temp_datadir();
        let backup_dir = tempfile::tempdir().unwrap();
        let path = temp.path().join("grastate.dat");
        let state =
            |seqno| Grastate { version: "2.1".into(), uuid: Uuid::from_u128(7), seqno, safe_to_bootstrap: false };
        for (recorded, backed_up) in [(13, true), (-1, false)] {
            fs::write(&path, state(recorded).render()).unwrap();
            dir.clear_grastate_seqno(backup_dir.path()).unwrap();
            assert_eq!(dir.inspect().grastate, FileState::Present(state(-1)), "{recorded}");
            let backup_path = backup_dir.path().join("grastate.dat.saved");
            assert_eq!(
                fs::read_to_string(&backup_path).is_ok_and(|text| text == state(recorded).render()),
                backed_up,
                "{recorded}"
            );
            let _ = fs::remove_file(backup_path);
        }
        fs::remove_file(&path).unwrap();
        dir.clear_grastate_seqno(backup_dir.path()).unwrap();
        assert!(!path.exists());
    }

    #[test]
    fn safe_to_bootstrap_requires_known_state_uuid() {
        let (temp, dir) = temp_datadir();
        let path = temp.path().join("grastate.dat");
        assert!(dir.set_safe_to_bootstrap().is_err());
        fs::write(&path, "").unwrap();
        assert!(dir.set_safe_to_bootstrap().is_err());
        let state = |uuid: u128| Grastate {
            version: "2.1".into(),
            uuid: Uuid::from_u128(uuid),
            seqno: -1,
            safe_to_bootstrap: false,
        };
        fs::write(&path, state(0).render()).unwrap();
        assert!(dir.set_safe_to_bootstrap().is_err());
        fs::write(&path, state(7).render()).unwrap();
        dir.set_safe_to_bootstrap().unwrap();
        assert_eq!(dir.inspect().grastate, FileState::Present(Grastate { safe_to_bootstrap: true, ..state(7) }));
    }

    #[test]
    fn unreadable_datadir_counts_as_data() {
        let (temp, _) = temp_datadir();
        let file = temp.path().join("file");
        fs::write(&file, "").unwrap();
        let disk = DataDir::new(&file).inspect();
        assert!(disk.read_error.is_some() && disk.has_data());
    }
}
