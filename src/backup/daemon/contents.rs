//! Summarizes a listing of the repository for [`protocol::rules::lost_data`].

use std::collections::BTreeMap;

use galera::position::Position;
use galera::transaction_id::BinlogCommitId;
use protocol::backup_status::repository_contents::{RepositoryContents, StoredPosition};

use crate::repository::BackupInventory;
use crate::rules::binlog_chain::BinlogSegment;

pub(super) fn summarize_repository(inventory: &BackupInventory, segments: &[BinlogSegment]) -> RepositoryContents {
    let mut chain_ends: BTreeMap<&str, BinlogCommitId> = BTreeMap::new();
    for segment in segments {
        chain_ends.entry(&segment.chain).and_modify(|end| *end = segment.last.max(*end)).or_insert(segment.last);
    }
    let mut positions = Vec::new();
    for manifest in
        inventory.backups_ignoring_unusable().iter().chain(&inventory.foreign).map(|stored| &stored.manifest)
    {
        let (backup, position) = (manifest.name.clone(), manifest.position);
        let archived = manifest.chain_position.as_ref().and_then(|start| {
            let end = chain_ends.get(&*start.chain)?;
            let position = Position::new(position.state_uuid(), end.seqno)?;
            Some(StoredPosition { backup: backup.clone(), is_archive: true, position, time: end.time })
        });
        positions.push(StoredPosition { backup, is_archive: false, position, time: manifest.finished_at });
        positions.extend(archived);
    }
    RepositoryContents::new(positions, inventory.unreadable.len() + inventory.unauthenticated_backups().count())
}
