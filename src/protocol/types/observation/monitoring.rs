//! The part of an observation that another release may change without notice.

use std::collections::BTreeMap;

use galera::log_markers::LogMarker;
use galera::sst_log::SstFailure;
use serde::{Deserialize, Serialize};

use super::{HostStatus, ListeningPorts, PeerPortProbes};
use crate::compatibility::or_default;
use crate::rules::session_defaults::BrokenDefault;
use crate::types::capacity::Capacity;
use crate::types::crash_stats::CrashStats;
use crate::types::journal_stats::JournalStats;
use crate::types::last_known_good::LastKnownGood;
use crate::types::lost_data::LostDataStatus;
use crate::types::unsupported_tables::{TableCountWithExamples, UnsupportedTables};
use crate::types::workload::WorkloadSummary;

/// The facts for screens, metrics and preferences, such as which of several safe donors is best.
///
/// Unknown fields are ignored, and a field that is missing or not understood has its default. Nothing here may
/// therefore decide whether commits are safe.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Monitoring {
    /// Time of the snapshot, in UTC.
    #[serde(deserialize_with = "or_default")]
    pub observed_at: String,
    #[serde(deserialize_with = "or_default")]
    pub crashes: CrashStats,
    /// Known failure patterns found near the end of the MariaDB error log.
    #[serde(deserialize_with = "or_default")]
    pub log_findings: Vec<LogMarker>,
    #[serde(deserialize_with = "or_default")]
    pub listening_ports: ListeningPorts,
    /// The member's last state transfer, if it failed.
    #[serde(deserialize_with = "or_default")]
    pub sst_failure: Option<SstFailure>,
    /// Number of client sessions, without the local administrator's. Only counted in a primary component.
    #[serde(deserialize_with = "or_default")]
    pub client_connections: Option<u64>,
    /// Only collected while the member is Synced.
    #[serde(deserialize_with = "or_default")]
    pub unsupported_tables: Option<UnsupportedTables>,
    /// The observation's `missing_tables` as users write them; `None` if there are none, or the server did not answer.
    #[serde(deserialize_with = "or_default")]
    pub missing_table_names: Option<TableCountWithExamples>,
    /// The global settings that keep new application sessions from writing.
    #[serde(deserialize_with = "or_default")]
    pub broken_defaults: Vec<BrokenDefault>,
    #[serde(deserialize_with = "or_default")]
    pub lost_data: LostDataStatus,
    /// `None` if the server has not answered lately.
    #[serde(deserialize_with = "or_default")]
    pub workload: Option<WorkloadSummary>,
    /// The variables that `additional_my_cnf`, an override or `SET GLOBAL` has changed, with their values or a digest of
    /// them. `None` unless the server has applied the overrides.
    #[serde(deserialize_with = "or_default")]
    pub settings: Option<BTreeMap<String, String>>,
    /// Names of the quarantined data directories next to the current one.
    #[serde(deserialize_with = "or_default")]
    pub quarantined_dirs: Vec<String>,
    #[serde(deserialize_with = "or_default")]
    pub host: HostStatus,
    #[serde(deserialize_with = "or_default")]
    pub capacity: Capacity,
    #[serde(deserialize_with = "or_default")]
    pub journal_stats: JournalStats,
    #[serde(deserialize_with = "or_default")]
    pub last_known_good: LastKnownGood,
    /// Results of TCP connects from this VM to each peer's agent port and Galera port.
    #[serde(deserialize_with = "or_default")]
    pub peer_ports: Vec<PeerPortProbes>,
}
