//! The series of a MariaDB server, such as 10.11. Within one, data may go back to an earlier version; between two it
//! may not.

use std::fmt;

/// Where `mariadb-upgrade` notes in a data directory which version it was last brought to: since 11.0, and before.
pub const NOTED_IN: [&str; 2] = ["mariadb_upgrade_info", "mysql_upgrade_info"];

/// The first two numbers of a version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Series(u16, u16);

impl Series {
    /// The one in such a note, or in what `mariadbd --version` says.
    pub fn named_in(text: &str) -> Option<Series> {
        let mut numbers = text.split_whitespace().find(|word| word.contains("-MariaDB"))?.split('.');
        Some(Series(numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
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
    }
}
