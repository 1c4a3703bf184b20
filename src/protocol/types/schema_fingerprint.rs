//! Schema summaries, which list unsupported tables and show `galera-ctl schema change` which members have a change.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::format::format_names;

/// A fingerprint of the columns and indexes of a member's user InnoDB tables, and the seqno range for which it is
/// valid.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SchemaSummary {
    pub fingerprint: String,
    /// Version of the server that the fingerprint was taken on. Fingerprints are comparable only within one version,
    /// because versions may describe the same column differently.
    pub server_version: String,
    /// The first seqno at which the schema is known to have had this fingerprint.
    pub first_seqno: u64,
    /// The last seqno at which the schema is known to have had this fingerprint. Below `first_seqno` while the range is
    /// empty.
    pub last_seqno: u64,
    pub unsupported_tables: UnsupportedTables,
}

/// User tables that Galera replicates badly or not at all.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnsupportedTables {
    /// InnoDB tables without a primary key. The field name avoids "key", which incident reports would redact as a
    /// secret.
    pub without_pk: TableCountWithExamples,
    pub not_innodb: TableCountWithExamples,
}

/// A count of tables and the first few names. The full list can have thousands of entries, too many for an observation
/// that is sent every second.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableCountWithExamples {
    pub count: usize,
    /// Up to three names, as `schema/table`.
    pub first_names: Vec<String>,
}

impl TableCountWithExamples {
    pub fn from_names(mut names: Vec<String>) -> TableCountWithExamples {
        names.sort();
        TableCountWithExamples { count: names.len(), first_names: names.into_iter().take(3).collect() }
    }
}

impl fmt::Display for TableCountWithExamples {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format_names(&self.first_names).replace('/', "."))?;
        match self.count.saturating_sub(self.first_names.len()) {
            0 => Ok(()),
            more => write!(f, " and {more} more"),
        }
    }
}
