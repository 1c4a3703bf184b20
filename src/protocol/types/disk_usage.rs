//! The use of a member's persistent disk, by kind of file.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::format::format_bytes;

/// Bytes allocated on the persistent disk for each kind of file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DiskUsage {
    /// The data directory without the kinds below: tables, redo log and the gcache ring buffer.
    pub data_bytes: u64,
    pub binlog_bytes: u64,
    /// Overflow files for write sets that do not fit into the gcache ring buffer.
    pub gcache_page_bytes: u64,
    /// `ibtmp1`, which keeps the space of dropped temporary tables until the server restarts.
    pub temporary_table_bytes: u64,
    /// `ibdata1` and the undo tablespaces. They grow while an old transaction is open, and never shrink.
    pub undo_bytes: u64,
    pub oldest_transaction: Option<OldestTransaction>,
    /// Quarantined and abandoned data directories.
    pub quarantined_bytes: u64,
    /// Backups in the directory that `backup-local.yml` sets.
    pub backup_bytes: u64,
    /// Whatever else is on the disk, apart from the reserve.
    pub other_bytes: u64,
}

/// The transaction that has been open for the longest, and so keeps InnoDB from purging its undo logs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct OldestTransaction {
    pub session_id: u64,
    pub age_secs: u64,
}

impl DiskUsage {
    /// Returns the space that a restart of the server frees.
    pub fn bytes_freed_by_restart(&self) -> u64 {
        const INITIAL_IBTMP1_BYTES: u64 = 12 << 20;
        self.temporary_table_bytes.saturating_sub(INITIAL_IBTMP1_BYTES)
    }
}

impl fmt::Display for DiskUsage {
    /// Lists the kinds that use any space, largest first.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut kinds = [
            ("data", self.data_bytes),
            ("binary logs", self.binlog_bytes),
            ("gcache pages", self.gcache_page_bytes),
            ("temporary tables", self.temporary_table_bytes),
            ("undo logs", self.undo_bytes),
            ("quarantined data", self.quarantined_bytes),
            ("local backups", self.backup_bytes),
            ("other files", self.other_bytes),
        ];
        kinds.sort_by_key(|(_, bytes)| std::cmp::Reverse(*bytes));
        let in_use = kinds.iter().filter(|(_, bytes)| *bytes > 0);
        let parts: Vec<String> = in_use.map(|(kind, bytes)| format!("{kind} {}", format_bytes(*bytes))).collect();
        f.write_str(&parts.join(", "))
    }
}

/// The free space on a persistent disk, and what uses the rest if that has been measured.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DiskSpace {
    pub free_bytes: u64,
    pub usage: Option<DiskUsage>,
}

impl fmt::Display for DiskSpace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} free", format_bytes(self.free_bytes))?;
        self.usage.map_or(Ok(()), |usage| write!(f, "; {usage}"))
    }
}
