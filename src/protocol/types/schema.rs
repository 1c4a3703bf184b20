//! Have the members the same tables? Galera ignores a DDL that fails on one member (`wsrep_ignore_apply_errors`), and
//! only that one's log tells of it, for a while.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::format::format_names;

/// The columns and indexes of all InnoDB tables that clients made on a member.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SchemaSummary {
    /// All of them as one word.
    pub fingerprint: String,
    /// The server's version: another one may tell the same column in other words.
    pub server_version: String,
    /// The first seqno at which they are known to have been so.
    pub first_seqno: u64,
    /// The last one; before `from` while there is none.
    pub last_seqno: u64,
    /// Tables that do not suit Galera.
    #[serde(default)]
    pub unsupported_tables: UnsupportedTables,
}

/// Tables of clients that Galera replicates badly, or not at all.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnsupportedTables {
    /// Those of InnoDB without a primary key. A report would mask a field with "key" in its name.
    pub without_pk: TableSample,
    /// Those of other engines.
    pub not_innodb: TableSample,
}

/// Some tables. There may be thousands, and an observation is sent each second.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableSample {
    /// How many.
    pub count: usize,
    /// The first few, as `schema/table`.
    pub first_names: Vec<String>,
}

impl TableSample {
    /// Of all their names.
    pub fn from_names(mut names: Vec<String>) -> TableSample {
        names.sort();
        TableSample { count: names.len(), first_names: names.into_iter().take(3).collect() }
    }
}

impl fmt::Display for TableSample {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format_names(&self.first_names).replace('/', "."))?;
        match self.count.saturating_sub(self.first_names.len()) {
            0 => Ok(()),
            more => write!(f, " and {more} more"),
        }
    }
}

impl SchemaSummary {
    /// Members apply a DDL at different times, and at the same seqno: only there are they compared.
    pub(crate) fn conflicts_with(&self, other: &SchemaSummary) -> bool {
        self.server_version == other.server_version
            && self.first_seqno.max(other.first_seqno) <= self.last_seqno.min(other.last_seqno)
            && self.fingerprint != other.fingerprint
    }
}
