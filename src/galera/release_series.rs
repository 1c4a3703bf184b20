//! The series of a MariaDB server, such as 10.11. Within one, data may go back to an earlier version; between two it
//! may not.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Where `mariadb-upgrade` notes in a data directory which version it was last brought to: since 11.0, and before.
pub const UPGRADE_INFO_FILES: [&str; 2] = ["mariadb_upgrade_info", "mysql_upgrade_info"];

/// Where we note in a data directory which series has opened it, before it does. An SST by mariabackup removes the
/// notes above, and spares names that end with `.log` (`cpat` in its script).
pub const SERIES_MARKER_FILE: &str = "opened-by-series.log";

/// The first two numbers of a version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct ReleaseSeries(u16, u16);

impl ReleaseSeries {
    /// The earliest one of this release.
    pub const V10_11: ReleaseSeries = ReleaseSeries(10, 11);
    /// The latest one of this release.
    pub const V11_8: ReleaseSeries = ReleaseSeries(11, 8);

    /// The one in such a note, or in what `mariadbd --version` says.
    pub fn find_in_version_text(text: &str) -> Option<ReleaseSeries> {
        ReleaseSeries::parse_version(text.split_whitespace().find(|word| word.contains("-MariaDB"))?)
    }

    fn parse_version(version: &str) -> Option<ReleaseSeries> {
        let mut numbers = version.split('.');
        Some(ReleaseSeries(numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
    }
}

impl TryFrom<String> for ReleaseSeries {
    type Error = &'static str;

    fn try_from(text: String) -> Result<ReleaseSeries, Self::Error> {
        ReleaseSeries::parse_version(text.trim()).ok_or("expected a series such as 10.11")
    }
}

impl From<ReleaseSeries> for String {
    fn from(series: ReleaseSeries) -> String {
        series.to_string()
    }
}

impl fmt::Display for ReleaseSeries {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.0, self.1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::table_test::check_all_rows;

    #[test]
    fn series_is_parsed_from_version_text_and_ordered_numerically() {
        let rows = [
            ("11.8.3-MariaDB\0", Some(ReleaseSeries(11, 8))),
            ("/opt/1.2/mariadbd  Ver 10.11.19-MariaDB-0+deb12u1 for debian-linux-gnu", Some(ReleaseSeries(10, 11))),
            ("11-MariaDB", None),
            ("", None),
        ];
        check_all_rows(rows, |(text, series)| assert_eq!(ReleaseSeries::find_in_version_text(text), series, "{text}"));
        assert!(ReleaseSeries(10, 6) < ReleaseSeries(10, 11) && ReleaseSeries(10, 11) < ReleaseSeries(11, 4));
        assert_eq!(serde_json::json!(ReleaseSeries::V10_11), "10.11", "as other members are told");
    }
}
