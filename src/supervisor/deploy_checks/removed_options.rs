//! Detects MariaDB 10.11 options that 11.8 has removed. `spec/jobs/series_spec.rb` checks the lists against both
//! servers.

/// The effect of a removed `my.cnf` option on a MariaDB 11.8 server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RemovedOptionEffect {
    FailsStartup,
    Ignored,
}

const FATAL_OPTIONS: [&str; 4] =
    ["debug_no_thread_alarm", "innodb_change_buffer_max_size", "max_tmp_tables", "old_alter_table"];
const IGNORED_OPTIONS: [&str; 12] = [
    "date_format",
    "datetime_format",
    "innodb_change_buffering",
    "innodb_defragment",
    "innodb_defragment_fill_factor",
    "innodb_defragment_fill_factor_n_recs",
    "innodb_defragment_frequency",
    "innodb_defragment_n_pages",
    "innodb_defragment_stats_accuracy",
    "time_format",
    "wsrep_causal_reads",
    "wsrep_load_data_splitting",
];

/// The `my.cnf` sections that a MariaDB 11.8 server reads.
const SERVER_SECTIONS: [&str; 9] = [
    "mysqld",
    "server",
    "mysqld-11.8",
    "mariadb",
    "mariadb-11.8",
    "mariadbd",
    "mariadbd-11.8",
    "client-server",
    "galera",
];

/// Returns the removed options that MariaDB 11.8 would read from `my_cnf`. Does not detect abbreviated option names.
pub fn find_removed_options(my_cnf: &str) -> Vec<(&'static str, RemovedOptionEffect)> {
    let (mut found, mut in_server_section) = (Vec::new(), false);
    for line in my_cnf.to_ascii_lowercase().lines().map(str::trim) {
        match line.strip_prefix('[') {
            Some(section) => in_server_section = SERVER_SECTIONS.contains(&section.trim_end_matches(']')),
            None if in_server_section => found.extend(line.split(['=', ' ']).next().and_then(classify_option)),
            None => {}
        }
    }
    found
}

/// Returns the name of the server variable that a `my.cnf` option sets: in lowercase, with underscores, and without
/// prefixes such as `loose_`.
pub(crate) fn normalize_option_name(raw_name: &str) -> String {
    let name = raw_name.to_ascii_lowercase().replace('-', "_");
    let prefixes = ["loose_", "skip_", "disable_", "enable_", "maximum_", "autoset_"];
    prefixes.iter().fold(name.as_str(), |name, prefix| name.trim_start_matches(prefix)).to_owned()
}

fn classify_option(raw_name: &str) -> Option<(&'static str, RemovedOptionEffect)> {
    let name = normalize_option_name(raw_name);
    let option = FATAL_OPTIONS.into_iter().chain(IGNORED_OPTIONS).find(|option| *option == name)?;
    let is_fatal = FATAL_OPTIONS.contains(&option) && !raw_name.starts_with("loose");
    Some((option, if is_fatal { RemovedOptionEffect::FailsStartup } else { RemovedOptionEffect::Ignored }))
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;

    #[test]
    fn removed_options_are_found_using_server_syntax_rules() {
        let rows = [
            ("[mysqld]\nmax_connections = 5\n# max_tmp_tables = 5", None),
            ("[mysqld]\nmax_tmp_tables = 5", Some(("max_tmp_tables", RemovedOptionEffect::FailsStartup))),
            ("[galera]\nSkip-Old-Alter-Table", Some(("old_alter_table", RemovedOptionEffect::FailsStartup))),
            ("[mysqld]\nloose-max-tmp-tables=5", Some(("max_tmp_tables", RemovedOptionEffect::Ignored))),
            ("[mariadb-11.8]\nwsrep_causal_reads = ON", Some(("wsrep_causal_reads", RemovedOptionEffect::Ignored))),
            ("[mysqld]\n[mariadb-10.11]\nmax_tmp_tables = 5", None),
        ];
        check_all_rows(rows, |(text, expected)| assert_eq!(find_removed_options(text), expected.as_slice(), "{text}"));
    }
}
