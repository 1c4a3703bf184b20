//! Measures the persistent disk: its free space, and the size of the binlogs.

use std::fs::{self, DirEntry};
use std::path::Path;

use nix::sys::statvfs::statvfs;
use protocol::rules::binlog_limit::BinlogFile;
use protocol::types::observation::HostStatus;

/// Name prefix of the binary log files, from `log_bin` in `my.cnf`.
pub const BINLOG_PREFIX: &str = "mysql-bin.";

/// Returns a status with only the size and free space of the file system that contains `dir`.
pub fn observe_disk_space(dir: &Path) -> HostStatus {
    let space = statvfs(dir).ok();
    HostStatus {
        free_bytes: space.map(|s| s.blocks_available().saturating_mul(s.fragment_size())),
        total_bytes: space.map(|s| s.blocks().saturating_mul(s.fragment_size())),
        free_inodes: space.map(|s| s.files_available()),
        ..HostStatus::default()
    }
}

/// Lists the binary log files in a data directory, oldest first.
pub fn list_binlog_files(data_dir: &Path) -> Vec<BinlogFile> {
    let numbered_file = |entry: DirEntry| {
        let name = entry.file_name().into_string().ok()?;
        let number: u64 = name.strip_prefix(BINLOG_PREFIX)?.parse().ok()?;
        let metadata = entry.metadata().ok()?;
        let age_secs = metadata.modified().ok()?.elapsed().unwrap_or_default().as_secs();
        Some((number, BinlogFile { name, bytes: metadata.len(), age_secs }))
    };
    let mut files: Vec<(u64, BinlogFile)> = readable_entries(data_dir).filter_map(numbered_file).collect();
    files.sort_by_key(|(number, _)| *number);
    files.into_iter().map(|(_, file)| file).collect()
}

/// Lists the entries of `dir`, and skips whatever cannot be read.
pub fn readable_entries(dir: &Path) -> impl Iterator<Item = DirEntry> + use<> {
    fs::read_dir(dir).into_iter().flatten().flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write_files(root: &Path, files: &[(&str, usize)]) {
        for (name, kib) in files {
            fs::create_dir_all(root.join(name).parent().unwrap()).unwrap();
            fs::write(root.join(name), vec![1; kib << 10]).unwrap();
        }
    }

    #[test]
    fn binlog_files_are_sorted_by_number() {
        let dir = tempfile::tempdir().unwrap();
        write_files(dir.path(), &[("mysql-bin.1000000", 1), ("mysql-bin.999999", 1), ("mysql-bin.index", 1)]);
        let names: Vec<String> = list_binlog_files(dir.path()).into_iter().map(|file| file.name).collect();
        assert_eq!(names, ["mysql-bin.999999", "mysql-bin.1000000"]);
    }
}
