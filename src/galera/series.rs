//! The series of a MariaDB server, such as 10.11. Within one, data may go back to an earlier version; between two it
//! may not.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Where `mariadb-upgrade` notes in a data directory which version it was last brought to: since 11.0, and before.
pub const NOTED_IN: [&str; 2] = ["mariadb_upgrade_info", "mysql_upgrade_info"];

/// Where we note in a data directory which series has opened it, before it does. An SST by mariabackup removes the
/// notes above, and spares names that end with `.log` (`cpat` in its script).
pub const OPENED_BY: &str = "opened-by-series.log";

/// The first two numbers of a version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Series(u16, u16);

impl Series {
    /// The earliest one of this release.
    pub const V10_11: Series = Series(10, 11);
    /// The latest one of this release.
    pub const V11_8: Series = Series(11, 8);

    /// The one in such a note, or in what `mariadbd --version` says.
    pub fn named_in(text: &str) -> Option<Series> {
        Series::of(text.split_whitespace().find(|word| word.contains("-MariaDB"))?)
    }

    fn of(version: &str) -> Option<Series> {
        let mut numbers = version.split('.');
        Some(Series(numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
    }
}

impl TryFrom<String> for Series {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Series, Self::Error> {
        Series::of(text.trim()).ok_or("expected a series such as 10.11")
    }
}

impl From<Series> for String {
    fn from(series: Series) -> String {
        series.to_string()
    }
}

impl fmt::Display for Series {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.0, self.1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rows::every;

    #[test]
    fn a_series_is_found_among_other_words_and_compared_by_its_numbers() {
        let rows = [
            ("11.8.3-MariaDB\0", Some(Series(11, 8))),
            ("/opt/1.2/mariadbd  Ver 10.11.19-MariaDB-0+deb12u1 for debian-linux-gnu", Some(Series(10, 11))),
            ("11-MariaDB", None),
            ("", None),
        ];
        every(rows, |(text, series)| assert_eq!(Series::named_in(text), series, "{text}"));
        assert!(Series(10, 6) < Series(10, 11) && Series(10, 11) < Series(11, 4));
        assert_eq!(serde_json::json!(Series::V10_11), "10.11", "as other members are told");
    }
}
