//! The data that each member loses in a restore, for the operator to confirm.

use std::fmt::{self, Display};

use galera::position::Position;
use galera::transaction_id::BinlogCommitId;
use protocol::types::epoch::ExtraCommits;
use protocol::types::observation::PeerStatus;

use super::abandoned_branch::AbandonedBranch;
use crate::repository::manifest::BackupManifest;

/// The part of a member's data that the restored cluster will not contain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiscardedData {
    Nothing,
    /// The member loses the transactions in this inclusive range of seqnos.
    SeqnoRange(u64, u64),
    /// The member loses all data, because its state UUID differs from the backup's. Holds the member's position.
    All(Position),
    /// The loss is unknown, because the member is unreachable or reports no position.
    Unknown,
}

impl Display for DiscardedData {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Nothing => f.write_str("nothing"),
            Self::SeqnoRange(first, last) if first == last => write!(f, "seqno {first}: at most 1 transaction"),
            Self::SeqnoRange(first, last) => {
                write!(f, "seqno {first} to {last}: at most {} transactions", last - first + 1)
            }
            Self::All(position) => write!(f, "ALL its data, which has a different state UUID: {position}"),
            Self::Unknown => {
                f.write_str("unknown data: the member reports no position and cannot join until an operator decides")
            }
        }
    }
}

/// Returns the data that `peer` loses if `backup` is restored and binlogs are replayed up to the commit `replayed`.
pub fn data_discarded_by_restore(
    peer: &PeerStatus,
    backup: &BackupManifest,
    replayed: Option<BinlogCommitId>,
) -> DiscardedData {
    let Some(observation) = peer.observation() else { return DiscardedData::Unknown };
    let Some(position) = observation.position_status.upper_bound() else {
        return if observation.disk.has_data() { DiscardedData::Unknown } else { DiscardedData::Nothing };
    };
    if position.state_uuid() != backup.position.state_uuid() {
        return DiscardedData::All(position);
    }
    // The backup, or only its binlogs, may belong to a diverged branch that a forced bootstrap excluded.
    let epochs = &observation.member_state.epoch_history;
    let common = match epochs.commits_missing_from_cluster(backup.position, backup.epoch_id, epochs) {
        ExtraCommits::Present { diverged_at, .. } => diverged_at,
        ExtraCommits::None => match AbandonedBranch::find(epochs, backup, replayed) {
            Some(branch) => branch.diverged_at,
            None => replayed.map_or(backup.position.seqno(), |commit| commit.seqno),
        },
    };
    if position.seqno() > common {
        DiscardedData::SeqnoRange(common + 1, position.seqno())
    } else {
        DiscardedData::Nothing
    }
}
