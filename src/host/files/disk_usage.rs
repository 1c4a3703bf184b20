//! Measures the persistent disk: its free space, and the size of the binlogs.

use std::fs::{self, DirEntry};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use nix::sys::statvfs::statvfs;
use protocol::rules::binlog_limit::BinlogFile;
use protocol::rules::disk_reserve::{has_room_for_reserve, reserve_bytes};
use protocol::types::observation::HostStatus;

/// Name prefix of the binary log files, from `log_bin` in `my.cnf`.
pub const BINLOG_PREFIX: &str = "mysql-bin.";
/// Name prefix of Galera's overflow files for write sets that do not fit into the gcache.
pub const GCACHE_PAGE_PREFIX: &str = "gcache.page.";

/// Name of the [reserve](protocol::rules::disk_reserve) in the state directory.
pub const RESERVE_FILE: &str = "disk-reserve";
/// Size in bytes of the blocks that `st_blocks` counts.
pub const BLOCK_BYTES: u64 = 512;

/// Returns a status with only the size and free space of the file system that contains `dir`. `needs_reserve` is
/// meaningful only for the state directory.
pub fn observe_disk_space(dir: &Path) -> HostStatus {
    let Ok(space) = statvfs(dir) else { return HostStatus::default() };
    let [free, total] = [space.blocks_available(), space.blocks()].map(|n| n.saturating_mul(space.fragment_size()));
    HostStatus {
        free_bytes: Some(free),
        total_bytes: Some(total),
        needs_reserve: !has_room_for_reserve(is_reserve_allocated(dir, total), free, total),
        free_inodes: Some(space.files_available()),
        ..HostStatus::default()
    }
}

/// The file's length does not tell, because BOSH can make it sparse when it copies the disk.
pub fn is_reserve_allocated(state_dir: &Path, total_bytes: u64) -> bool {
    fs::metadata(state_dir.join(RESERVE_FILE))
        .is_ok_and(|file| file.blocks() * BLOCK_BYTES >= reserve_bytes(total_bytes))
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
