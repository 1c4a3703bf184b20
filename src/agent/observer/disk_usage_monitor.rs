//! Measures what uses the space on the persistent disk.

use std::fs::DirEntry;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use host::config::MemberConfig;
use host::files::disk_usage::{BINLOG_PREFIX, BLOCK_BYTES, GCACHE_PAGE_PREFIX, RESERVE_FILE, readable_entries};
use host::mariadbd::datadir::DataDir;
use host::sql;
use mysql::prelude::Queryable;
use nix::sys::statvfs::statvfs;
use protocol::types::disk_usage::{DiskUsage, OldestTransaction};

/// The directory that `backup-local.yml` sets, relative to the persistent disk.
const BACKUP_DIR: &str = "backups";
const MIN_SCAN_INTERVAL: Duration = Duration::from_secs(10);
/// Keeps the cost the same for any number of files, up to the maximum interval.
const INTERVAL_TO_DURATION_RATIO: u32 = 500;
const MAX_SCAN_INTERVAL: Duration = Duration::from_mins(2);

/// Measures [`DiskUsage`] in the background, because there may be many files and the disk may hang.
#[derive(Debug, Default)]
pub struct DiskUsageMonitor {
    latest: Option<DiskUsage>,
    /// When the last scan started, and the free bytes at that time.
    last_start: Option<(Instant, u64)>,
    /// The time that the last scan needed for the files.
    last_duration: Duration,
    scan_thread: Option<JoinHandle<(DiskUsage, Duration)>>,
}

impl DiskUsageMonitor {
    /// Returns the latest measurement without blocking, and starts another one if it is due. A disk can fill between two
    /// regular scans, so one is also due when the free space has changed by a tenth.
    pub fn poll(&mut self, config: &MemberConfig, free_bytes: u64) -> Option<DiskUsage> {
        if let Some(scan) = self.scan_thread.take_if(|scan| scan.is_finished()) {
            let (usage, duration) = scan.join().ok().unzip();
            (self.latest, self.last_duration) = (usage, duration.unwrap_or_default());
        }
        let interval = (self.last_duration * INTERVAL_TO_DURATION_RATIO).clamp(MIN_SCAN_INTERVAL, MAX_SCAN_INTERVAL);
        let is_outdated =
            |(at, free): (Instant, u64)| at.elapsed() >= interval || free.abs_diff(free_bytes) > free / 10;
        if self.scan_thread.is_none() && self.last_start.is_none_or(is_outdated) {
            let data_dir = config.mariadb.data_dir.clone();
            let backup_dir = config.paths.persistent_disk.as_ref().map(|disk| disk.join(BACKUP_DIR));
            let reserve = config.paths.state_dir.join(RESERVE_FILE);
            let (socket, user) = (config.mariadb.socket.clone(), config.mariadb.admin_user.clone());
            let scan = move || {
                let (oldest_transaction, started_at) = (query_oldest_transaction(&socket, &user), Instant::now());
                let usage = measure_disk_usage(&data_dir, backup_dir.as_deref(), &reserve);
                (DiskUsage { oldest_transaction, ..usage }, started_at.elapsed())
            };
            self.scan_thread = std::thread::Builder::new().name("disk-usage".into()).spawn(scan).ok();
            self.last_start = Some((Instant::now(), free_bytes));
        }
        self.latest
    }
}

/// Returns `None` if no client has a transaction, or the server does not answer.
fn query_oldest_transaction(socket: &Path, user: &str) -> Option<OldestTransaction> {
    let query = "SELECT trx_mysql_thread_id, TIMESTAMPDIFF(SECOND, trx_started, NOW()) \
        FROM information_schema.INNODB_TRX WHERE trx_mysql_thread_id <> 0 ORDER BY trx_started LIMIT 1";
    let mut connection = sql::connect(socket, user).ok()?;
    // A member that has left the cluster rejects the query otherwise. InnoDB reports its times in the system's zone.
    connection.query_drop("SET SESSION wsrep_on = OFF, time_zone = SYSTEM").ok()?;
    let (session_id, age_secs) = connection.query_first_opt(query).ok()??.ok()?;
    Some(OldestTransaction { session_id, age_secs })
}

fn measure_disk_usage(data_dir: &Path, backup_dir: Option<&Path>, reserve: &Path) -> DiskUsage {
    let dir_bytes = |dir: &Path| readable_entries(dir).map(|entry| allocated_bytes(&entry)).sum::<u64>();
    let quarantined = DataDir::new(data_dir).list_quarantined_and_abandoned_dirs();
    let mut usage = DiskUsage {
        quarantined_bytes: quarantined.iter().map(|dir| dir_bytes(dir)).sum(),
        backup_bytes: backup_dir.map_or(0, dir_bytes),
        ..DiskUsage::default()
    };
    for entry in readable_entries(data_dir) {
        let kind = match entry.file_name().to_string_lossy() {
            name if name.starts_with(BINLOG_PREFIX) => &mut usage.binlog_bytes,
            name if name.starts_with(GCACHE_PAGE_PREFIX) => &mut usage.gcache_page_bytes,
            name if name == "ibtmp1" => &mut usage.temporary_table_bytes,
            name if name == "ibdata1" || (name.starts_with("undo0") && entry.path().is_file()) => &mut usage.undo_bytes,
            _ => &mut usage.data_bytes,
        };
        *kind += allocated_bytes(&entry);
    }
    let used = statvfs(data_dir).map_or(0, |s| s.blocks().saturating_sub(s.blocks_free()) * s.fragment_size());
    let reserve_bytes = reserve.metadata().map_or(0, |file| file.blocks() * BLOCK_BYTES);
    let innodb_bytes = usage.data_bytes + usage.temporary_table_bytes + usage.undo_bytes;
    let counted = innodb_bytes + usage.binlog_bytes + usage.gcache_page_bytes + reserve_bytes;
    DiskUsage { other_bytes: used.saturating_sub(counted + usage.quarantined_bytes + usage.backup_bytes), ..usage }
}

/// Returns the space allocated for a file or a directory tree. Does not follow symlinks.
fn allocated_bytes(entry: &DirEntry) -> u64 {
    match entry.metadata() {
        Ok(metadata) if metadata.is_dir() => readable_entries(&entry.path()).map(|e| allocated_bytes(&e)).sum(),
        Ok(metadata) => metadata.blocks() * BLOCK_BYTES,
        // A running server deletes files during the scan.
        Err(_) => 0,
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn write_files(root: &Path, files: &[(&str, usize)]) {
        for (name, kib) in files {
            fs::create_dir_all(root.join(name).parent().unwrap()).unwrap();
            fs::write(root.join(name), vec![1; kib << 10]).unwrap();
        }
    }

    #[test]
    fn files_are_counted_by_kind() {
        let disk = tempfile::tempdir().unwrap();
        let files = [
            ("data/shop/orders.ibd", 64),
            ("data/ibtmp1", 32),
            ("data/ibdata1", 8),
            ("data/undo001", 8),
            ("data/mysql-bin.000001", 128),
            ("data/gcache.page.000000", 192),
            ("data.quarantined-1/mysql-bin.000001", 256),
            ("backups/galera/full", 320),
        ];
        write_files(disk.path(), &files);
        let usage = measure_disk_usage(
            &disk.path().join("data"),
            Some(&disk.path().join("backups")),
            &disk.path().join(RESERVE_FILE),
        );
        assert_eq!(
            DiskUsage { other_bytes: 0, ..usage }.to_string(),
            "local backups 320 KiB, quarantined data 256 KiB, gcache pages 192 KiB, binary logs 128 KiB, data 64 KiB, \
             temporary tables 32 KiB, undo logs 16 KiB"
        );
    }
}
