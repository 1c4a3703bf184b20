//! What an agent reports about data that the backups have and the cluster lacks. The rules are in
//! [`crate::rules::lost_data`].

use galera::timestamp::Timestamp;
use galera::uuid::Uuid;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LostDataStatus {
    /// The state UUID to which the other fields apply; `None` until the agent has checked.
    pub state_uuid: Option<Uuid>,
    /// Why the member takes no clients.
    pub restore_wait: Option<RestoreWait>,
    pub record: LostDataRecord,
}

/// The row of `mariadb_galera.lost_data` for the cluster's state UUID. A restore changes that UUID.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LostDataRecord {
    /// Names the backup or archive that was found to be ahead of the cluster since the last acceptance.
    pub ahead: Option<String>,
    /// When an operator last accepted the cluster's data. Nothing that was stored earlier is evidence of a loss.
    pub accepted_at: Option<Timestamp>,
}

/// Why an empty cluster takes no clients. Earlier variants say more.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, displaydoc::Display)]
#[serde(rename_all = "snake_case")]
pub enum RestoreWait {
    /// the cluster is empty, and backup {0} has other data
    OtherData(String),
    /// the cluster is empty, and the backup storage has backups that are unreadable or fail authentication
    UnidentifiedBackups,
    /// the cluster is empty, and it is unknown whether it has backups: {0}
    StorageFails(String),
    /// the cluster is empty, and the backup job has not listed the storage yet
    NotListed,
}
