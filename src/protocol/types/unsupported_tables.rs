//! The tables of a member that Galera replicates badly or not at all.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::format::format_names;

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
    /// Up to three names, as `schema.table`, or as `schema/table` in the encoding of file names.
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
        // The encoding of file names has no dots.
        let with_dot = |name: &String| if name.contains('.') { name.clone() } else { name.replace('/', ".") };
        f.write_str(&format_names(&self.first_names.iter().map(with_dot).collect::<Vec<_>>()))?;
        match self.count.saturating_sub(self.first_names.len()) {
            0 => Ok(()),
            more => write!(f, " and {more} more"),
        }
    }
}
