//! The part of the member state that describes the local data directory.

use galera::position::Position;
use galera::uuid::Uuid;
use serde::{Deserialize, Serialize};

/// The facts about the local data that its position does not show. Reset when the data is abandoned, quarantined or
/// replaced by a backup.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct DataState {
    /// ID of the epoch that the data belongs to, normally the one in which the member was last Synced. The join rule
    /// checks the member's position against all later epochs.
    pub epoch_id: Option<Uuid>,
    /// The latest position that this member's disk is expected to hold. If position recovery finds less, the disk has
    /// lost commits.
    ///
    /// While Synced, a position that InnoDB has flushed is saved about every 10 s. A clean shutdown raises it to the
    /// position in `grastate.dat` even if `mariadbd` did not exit successfully, so that value may not have been
    /// flushed. A start can raise it to a position that the disk has already lost.
    pub durable_position: Option<Position>,
    /// An SST whose files may not be on disk yet. Set when it begins writing the data directory, and cleared once the
    /// supervisor has synced the files.
    pub unsynced_sst: Option<UnsyncedSst>,
    /// Identity of the data files when the member was last Synced, used to detect a manually replaced data directory.
    /// Cleared when a join starts or a local bootstrap is committed.
    pub identity: Option<DatadirIdentity>,
    /// The record that Galera's inconsistency voting evicted this member, whose data then enters the cluster
    /// automatically only after [failed DDL](crate::rules::failed_ddl). Cleared at the start of a join, at Synced, and
    /// when a local bootstrap is committed.
    pub inconsistency: Option<Inconsistency>,
    /// The record that this member refused to join a primary component that lacks some of its data. Cleared at Synced,
    /// and when a local bootstrap is committed.
    pub divergence: Option<Divergence>,
}

impl DataState {
    pub fn is_inconsistent(&self) -> bool {
        self.inconsistency.is_some()
    }

    pub fn failed_ddl(&self) -> Option<FailedDdl> {
        match self.inconsistency? {
            Inconsistency::FailedDdl(ddl) => Some(ddl),
            Inconsistency::Other => None,
        }
    }
}

/// Why Galera evicted a member as inconsistent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(tag = "type", content = "detail", rename_all = "snake_case")]
pub enum Inconsistency {
    FailedDdl(FailedDdl),
    /// A write set succeeded only here, a row change failed, or the cause is not proven.
    Other,
}

/// A DDL statement that failed on this member, and over which Galera removed it. See [`galera::lost_vote`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct FailedDdl {
    pub seqno: u64,
    /// MariaDB's error number, if the error log shows it. Only for messages.
    pub error: Option<u16>,
}

/// A record that this member refused to join a primary component that lacks some of its data. The cluster has continued
/// without the member, so it is no bootstrap candidate even if its seqno is the highest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Divergence {
    /// The last position that both share; `None` if their state UUIDs differ. Keeps the join refused after the
    /// cluster's seqno has passed this member's, even if no epoch shows the fork.
    pub at: Option<Position>,
}

/// An SST whose files are not known to be on disk. SST scripts do not fsync, and InnoDB syncs only its own files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UnsyncedSst {
    /// The files were written in the boot with this ID. They are intact in that boot, and may be torn in any other.
    InBoot(Uuid),
    /// The fsync failed, or the boot ID was unknown.
    PossiblyTorn,
}

impl UnsyncedSst {
    pub fn written_in(boot_id: Option<Uuid>) -> UnsyncedSst {
        boot_id.map_or(UnsyncedSst::PossiblyTorn, UnsyncedSst::InBoot)
    }
}

/// File system identities of the InnoDB data file and of the member state directory on the same disk.
///
/// If only the data file's identity changes, the data was replaced. If both change, the whole disk was copied, as in a
/// BOSH disk migration.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct DatadirIdentity {
    pub data_file_id: u64,
    pub state_dir_id: u64,
}

impl DatadirIdentity {
    /// Returns whether `current` shows different data files next to the same member state directory.
    pub fn is_replaced_by(self, current: DatadirIdentity) -> bool {
        self.state_dir_id == current.state_dir_id && self.data_file_id != current.data_file_id
    }
}
