//! MariaDB release series, such as 10.11. A data directory can be downgraded within a series, but not across series.

use serde::{Deserialize, Serialize};

/// Files in which `mariadb-upgrade` records the version of a data directory: the name since 11.0, then the older one.
pub const UPGRADE_INFO_FILES: [&str; 2] = ["mariadb_upgrade_info", "mysql_upgrade_info"];

/// File in the data directory that records the release series, written before a server of that series opens the data.
/// A mariabackup SST deletes the upgrade info files, but keeps names that end in `.log` (`cpat` in the SST script).
pub const SERIES_MARKER_FILE: &str = "opened-by-series.log";

/// The major and minor number of a MariaDB version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, displaydoc::Display)]
#[serde(try_from = "String", into = "String")]
#[displaydoc("{0}.{1}")]
pub struct ReleaseSeries(u16, u16);

impl ReleaseSeries {
    /// MariaDB 10.11, the oldest series that this BOSH release supports.
    pub const V10_11: ReleaseSeries = ReleaseSeries(10, 11);
    /// MariaDB 11.8, the newest series that this BOSH release supports.
    pub const V11_8: ReleaseSeries = ReleaseSeries(11, 8);

    /// Extracts the series from an upgrade info file or from the output of `mariadbd --version`.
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
        assert_eq!(serde_json::json!(ReleaseSeries::V10_11), "10.11", "wire format");
    }
}
