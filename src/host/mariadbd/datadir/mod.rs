//! Inspects MariaDB's data directory. Each submodule adds the methods for one job.

mod fingerprint;
mod galera_files;
mod quarantine;
mod series;
mod table_files;
mod table_sizes;
mod tablespaces;

use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use galera::gcache::{GCACHE_FILE_NAME, parse_gcache_state_uuid};
use galera::grastate::{self, Grastate};
use galera::gvwstate::{self, SavedView};
use galera::lost_vote::parse_gra_file_name;
use protocol::types::datadir::{DatadirState, FileState};

use crate::files::{read_if_exists, remove_durably};

/// Suffix of the sibling of the data directory into which a backup is restored.
pub const RESTORE_DIR_SUFFIX: &str = "restoring";
/// Databases that exist in a freshly initialized server.
const SYSTEM_DATABASES: [&str; 4] = ["mysql", "performance_schema", "sys", "test"];

/// The pid file that the SST script writes to the data directory.
const SST_PID_FILE_NAME: &str = "wsrep_sst.pid";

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

    /// Returns whether a mariabackup SST was started here. The SST script creates `.sst` before it deletes any data.
    pub fn has_sst_staging_dir(&self) -> bool {
        self.path.join(".sst").exists()
    }

    /// Removes the SST script's stale pid file. Call only while no SST is running. If a PID were reused, the next
    /// SST would mistake that process for an earlier script and wait for it.
    pub fn remove_sst_pid_file(&self) -> Result<()> {
        remove_durably(&self.path.join(SST_PID_FILE_NAME))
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
}

fn parse_file_state<T>(text: Option<String>, parse: impl FnOnce(&str) -> Result<T, String>) -> FileState<T> {
    match text {
        None => FileState::Absent,
        Some(text) => parse(&text).map_or_else(FileState::Corrupt, FileState::Present),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    pub(super) fn temp_datadir() -> (tempfile::TempDir, DataDir) {
        let temp = tempfile::tempdir().unwrap();
        let dir = DataDir::new(temp.path());
        (temp, dir)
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
    fn unreadable_datadir_counts_as_data() {
        let (temp, _) = temp_datadir();
        let file = temp.path().join("file");
        fs::write(&file, "").unwrap();
        let disk = DataDir::new(&file).inspect();
        assert!(disk.read_error.is_some() && disk.has_data());
    }
}
