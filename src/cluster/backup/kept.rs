//! What is known of a backup, and which may be removed.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::line::Point;
use crate::galera::moment::Moment;
use crate::galera::position::Position;
use crate::galera::uuid::Uuid;

/// What was known of a backup when it was taken: `backup.json`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backup {
    /// Its name, which is that of its folder.
    pub name: String,
    /// One more than any before it had. Clocks do not say which is the newest.
    pub number: u64,
    /// The cluster's name.
    pub cluster: String,
    /// The member that it was taken from.
    pub taken_from: String,
    /// When that ended.
    pub at: Moment,
    /// The last transaction that it has.
    pub position: Position,
    /// The lowest seqno that InnoDB may tell of its data: at most that of a commit which it has.
    /// 0 where none is stated.
    #[serde(default)]
    pub noted: u64,
    /// The incarnation of the cluster that this was committed in, where the member remembers one.
    pub incarnation: Option<Uuid>,
    /// Where it stands in the binary log, if one was written.
    pub point: Option<Point>,
    /// The version of the server, and of its `mariadb-backup`.
    pub server: String,
    /// The version of this program.
    pub tool: String,
    /// The server's setting, without which tables are not found by their names.
    pub lower_case_table_names: u8,
    /// Its databases, without MariaDB's own.
    pub databases: Vec<String>,
    /// Tables that nobody changed while it was taken.
    pub sample: Vec<TableSum>,
    /// The public keys that it is encrypted to.
    pub recipients: Vec<String>,
    /// The size of the data, in bytes.
    pub data_bytes: u64,
    /// The size of what is stored, in bytes.
    pub stored_bytes: u64,
    /// Its SHA-256.
    pub sha256: String,
}

impl Backup {
    /// Whether a server of this version can restore it: the redo log differs between series.
    pub fn is_of_series(&self, version: &str) -> bool {
        self.server.split('.').take(2).eq(version.split('.').take(2))
    }

    /// Whether its data is whole by the position that InnoDB tells of it. That may be an earlier one than Galera's:
    /// what draws from a sequence takes a seqno, and InnoDB notes only those of transactions with an undo log.
    pub fn may_stand_at(&self, found: Position) -> bool {
        found.history() == self.position.history() && (self.noted..=self.position.seqno()).contains(&found.seqno())
    }
}

/// What a table has.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableSum {
    /// Its database.
    pub database: String,
    /// Its name.
    pub table: String,
    /// How many rows.
    pub rows: u64,
    /// By `CHECKSUM TABLE`.
    pub checksum: u64,
}

/// That a backup was restored for a test.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Verified {
    /// When.
    pub at: Moment,
    /// On which instance.
    pub on: String,
    /// What was found.
    pub found: Found,
}

/// What came of restoring a backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "snake_case")]
pub enum Found {
    /// All is whole.
    Proven {
        /// How many tables were checked.
        tables: usize,
        /// How many seconds it took until a server ran on it.
        seconds: u64,
    },
    /// The backup itself is at fault.
    Damaged {
        /// How.
        why: String,
    },
}

/// A backup that is kept.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Kept {
    /// What is known of it.
    pub backup: Backup,
    /// What its last test found.
    pub verified: Option<Verified>,
}

impl Kept {
    /// How many seconds its restore took, if it is proven.
    pub fn proven(&self) -> Option<u64> {
        match self.verified.as_ref()?.found {
            Found::Proven { seconds, .. } => Some(seconds),
            Found::Damaged { .. } => None,
        }
    }

    /// Whether it is known to be of no use.
    pub fn is_damaged(&self) -> bool {
        self.verified.is_some() && self.proven().is_none()
    }
}

/// Those of `all`, oldest first, that may go: older than `keep_for`, with `keep` newer ones that are not damaged.
///
/// Each history keeps its newest backup and its newest proven one. Where all disks are lost, the members begin an
/// empty cluster, and its backups must not push out the last ones of the real data.
pub fn surplus(all: &[Kept], keep: usize, keep_for: Duration, now: Moment) -> Vec<&Kept> {
    let may_go = |(place, it): &(usize, &Kept)| {
        let newer = || all.iter().skip(place + 1).filter(|newer| !newer.is_damaged());
        let replaces = |newer: &Kept| {
            newer.backup.position.history() == it.backup.position.history()
                && (it.proven().is_none() || newer.proven().is_some())
        };
        newer().count() >= keep && it.backup.at <= now.before(keep_for) && newer().any(replaces)
    };
    all.iter().enumerate().filter(may_go).map(|(_, it)| it).collect()
}
