//! Detects that the data has changed, or has been replaced.

use std::fs;
use std::path::{Path, PathBuf};

use galera::release_series::SERIES_MARKER_FILE;
use protocol::state::{DatadirFingerprint, DatadirIdentity};
use sha2::{Digest, Sha256};

use super::DataDir;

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

impl DataDir {
    /// Hashes the names, sizes and ctimes of all data files, to detect any change to the data. Galera's state files and
    /// the SST scripts' bookkeeping files are excluded.
    pub fn fingerprint(&self) -> std::io::Result<DatadirFingerprint> {
        self.fingerprint_matching(|_| true)
    }

    /// Hashes the names, sizes and ctimes of the table definitions (`.frm` files), to detect a schema change.
    pub fn schema_fingerprint(&self) -> std::io::Result<DatadirFingerprint> {
        self.fingerprint_matching(|path| path.extension().is_some_and(|extension| extension == "frm"))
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
}

/// Hashes a value that is persisted. The standard library's hashes may change with the compiler.
fn stable_hash(parts: impl IntoIterator<Item = String>) -> u64 {
    let digest = parts.into_iter().fold(Sha256::new(), Sha256::chain_update).finalize();
    digest.iter().take(8).fold(0, |hash, byte| hash << 8 | u64::from(*byte))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mariadbd::datadir::tests::temp_datadir;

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
}
