//! What data a backup repository holds, as evidence that the cluster may have lost some.

use std::fmt;

use galera::position::Position;
use galera::timestamp::Timestamp;
use serde::{Deserialize, Serialize};

/// The result of a listing of the repository. Unlike the list of recent backups, it covers those that are unusable.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RepositoryContents {
    /// The ends of the backups and of their archived binlogs, oldest first. Omits those that a later one covers.
    pub positions: Vec<StoredPosition>,
    /// Number of backups whose position is unknown, because they are unreadable or fail authentication.
    pub unidentified_count: usize,
}

/// The last transaction of a backup, or of the binlogs that were archived after it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredPosition {
    pub backup: String,
    pub is_archive: bool,
    pub position: Position,
    /// When the backup finished, or the transaction was committed.
    pub time: Timestamp,
}

impl RepositoryContents {
    pub fn new(mut all: Vec<StoredPosition>, unidentified_count: usize) -> RepositoryContents {
        all.sort_by_key(|stored| (stored.time, stored.position.seqno()));
        let mut positions: Vec<StoredPosition> = Vec::new();
        for later in all {
            positions.retain(|earlier| {
                earlier.is_archive != later.is_archive
                    || !earlier.position.try_cmp(later.position).is_ok_and(|order| order.is_le())
            });
            positions.push(later);
        }
        RepositoryContents { positions, unidentified_count }
    }
}

impl fmt::Display for StoredPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}backup {}", if self.is_archive { "the binlog archive of " } else { "" }, self.backup)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rules::lost_data::tests::stored;

    #[test]
    fn position_is_omitted_only_if_a_later_one_of_its_data_is_not_behind_it() {
        let archive = StoredPosition { is_archive: true, ..stored(1, 60, 15) };
        let all = vec![stored(1, 40, 30), stored(1, 10, 10), stored(1, 50, 20), archive.clone(), stored(2, 99, 40)];
        let kept = [archive, stored(1, 50, 20), stored(1, 40, 30), stored(2, 99, 40)];
        assert_eq!(RepositoryContents::new(all, 0).positions, kept);
    }
}
