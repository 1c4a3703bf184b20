//! Reads the server's options from a `my.cnf` that the job has rendered.

use galera::release_series::ReleaseSeries;

/// The `my.cnf` sections that a server reads, without the optional version suffix.
const SERVER_SECTIONS: [&str; 6] = ["mysqld", "server", "mariadb", "mariadbd", "client-server", "galera"];

/// One line of a `my.cnf` section that the server reads.
pub struct ServerOption<'a> {
    pub section: &'a str,
    /// Whether the option comes from `additional_my_cnf`. The job writes all its own server options in one section,
    /// which comes before the additional ones.
    pub is_additional: bool,
    pub name: &'a str,
    /// The value without its enclosing quotes. Escape sequences are kept.
    pub value: &'a str,
}

impl ServerOption<'_> {
    /// Returns whether a server of `series` reads the option's section.
    pub fn is_read_by(&self, series: Option<ReleaseSeries>) -> bool {
        !self.section.ends_with(|c: char| c.is_ascii_digit())
            || series.is_some_and(|it| self.section.ends_with(&format!("-{it}")))
    }

    /// Returns the name in the spelling of a system variable.
    pub fn variable_name(&self) -> String {
        self.name.to_ascii_lowercase().replace('-', "_").trim_start_matches("loose_").to_owned()
    }
}

pub fn parse_server_options(my_cnf: &str) -> Vec<ServerOption<'_>> {
    let (mut options, mut current_section, mut section_count) = (Vec::new(), None, 0);
    for line in my_cnf.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#')) {
        if let Some(header) = line.strip_prefix('[').map(|header| header.trim_end_matches(']')) {
            let unversioned = header.trim_end_matches(|c: char| c.is_ascii_digit() || c == '.' || c == '-');
            current_section = SERVER_SECTIONS.iter().any(|it| it.eq_ignore_ascii_case(unversioned)).then_some(header);
            section_count += usize::from(current_section.is_some());
        } else if let Some(section) = current_section {
            let (name, value) = line.split_once('=').map_or((line, ""), |(name, value)| (name.trim(), value.trim()));
            let value = value.strip_circumfix('"', '"').unwrap_or(value);
            options.push(ServerOption { section, is_additional: section_count > 1, name, value });
        }
    }
    options
}
