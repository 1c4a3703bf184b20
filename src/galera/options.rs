//! The options of MariaDB 10.11 that 11.8 no longer has. `spec/jobs/series_spec.rb` asks both servers.

/// What 11.8 does with such an option.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fate {
    /// It ends.
    Refused,
    /// It starts, and the option has no effect.
    Ignored,
}

const REFUSED: [&str; 4] =
    ["debug_no_thread_alarm", "innodb_change_buffer_max_size", "max_tmp_tables", "old_alter_table"];
const IGNORED: [&str; 12] = [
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

/// The sections that a server of 11.8 reads.
const SECTIONS: [&str; 9] = [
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

/// Those that 11.8 would meet in this `my.cnf`. A name that is abbreviated is not found.
pub fn removed(my_cnf: &str) -> Vec<(&'static str, Fate)> {
    let (mut found, mut is_read) = (Vec::new(), false);
    for line in my_cnf.to_ascii_lowercase().lines().map(str::trim) {
        match line.strip_prefix('[') {
            Some(section) => is_read = SECTIONS.contains(&section.trim_end_matches(']')),
            None if is_read => found.extend(line.split(['=', ' ']).next().and_then(fate)),
            None => {}
        }
    }
    found
}

fn fate(written: &str) -> Option<(&'static str, Fate)> {
    let written = written.replace('-', "_");
    let prefixes = ["loose_", "skip_", "disable_", "enable_", "maximum_", "autoset_"];
    let name = prefixes.iter().fold(written.as_str(), |name, prefix| name.trim_start_matches(prefix));
    let option = REFUSED.into_iter().chain(IGNORED).find(|option| *option == name)?;
    let refused = REFUSED.contains(&option) && !written.starts_with("loose_");
    Some((option, if refused { Fate::Refused } else { Fate::Ignored }))
}

/// The option of which a server complains in this output. Not its value: that may be a secret. Of an option of InnoDB
/// with a wrong value, `--help` complains and ends well.
pub fn complained_of(output: &str) -> Option<&str> {
    output.lines().filter(|line| line.contains("[ERROR]")).find_map(|line| {
        let unknown = ["unknown variable '", "unknown option '--"].iter().find_map(|mark| line.split_once(mark));
        let wrong = || line.rsplit_once("' to '").filter(|_| line.contains("Error while setting value"));
        unknown.or_else(wrong)?.1.split(['=', '\'']).next()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rows::every;

    #[test]
    fn the_option_is_named_of_which_a_server_complains() {
        let rows = [
            ("0 [ERROR] /usr/sbin/mariadbd: unknown variable 'nonsense=secret'", Some("nonsense")),
            ("0 [ERROR] mariadbd: unknown option '--nonsense'", Some("nonsense")),
            ("0 [ERROR] mariadbd: Error while setting value 'x' to 'innodb-flush-method'", Some("innodb-flush-method")),
            ("0 [Warning] mariadbd: unknown variable 'loose_nonsense=1'", None),
            ("0 [ERROR] Failed to rename 'a' to 'b'", None),
        ];
        every(rows, |(output, expected)| assert_eq!(complained_of(output), expected, "{output}"));
    }

    #[test]
    fn removed_options_are_found_as_the_server_reads_them() {
        let rows = [
            ("[mysqld]\nmax_connections = 5\n# max_tmp_tables = 5", None),
            ("[mysqld]\nmax_tmp_tables = 5", Some(("max_tmp_tables", Fate::Refused))),
            ("[galera]\nSkip-Old-Alter-Table", Some(("old_alter_table", Fate::Refused))),
            ("[mysqld]\nloose-max-tmp-tables=5", Some(("max_tmp_tables", Fate::Ignored))),
            ("[mariadb-11.8]\nwsrep_causal_reads = ON", Some(("wsrep_causal_reads", Fate::Ignored))),
            ("[mysqld]\n[mariadb-10.11]\nmax_tmp_tables = 5", None),
        ];
        every(rows, |(text, expected)| assert_eq!(removed(text), expected.as_slice(), "{text}"));
    }
}
