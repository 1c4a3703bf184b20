//! Finds the global settings under which a new application session cannot write.
//!
//! The release's own sessions override these settings or are exempt from them, so a probe that succeeds shows nothing.
//! A limit counts only if no application could work within it.

use serde::{Deserialize, Serialize};

/// A global variable, and the value with which it breaks application sessions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, displaydoc::Display)]
#[displaydoc("{variable} is {value}")]
pub struct BrokenDefault {
    pub variable: String,
    pub value: String,
}

impl BrokenDefault {
    /// Returns the assignment for `SET` that undoes the setting.
    pub fn reset_assignment(&self) -> String {
        // MariaDB's own default for this variable is not the one that it starts with.
        let value = if self.variable == "default_storage_engine" { "InnoDB" } else { "DEFAULT" };
        format!("GLOBAL {} = {value}", self.variable)
    }
}

/// The variables that [`breaks_sessions`] judges.
pub const SESSION_DEFAULTS: [&str; 15] = [
    "tx_read_only",
    "max_user_connections",
    "max_prepared_stmt_count",
    "max_statement_time",
    "max_join_size",
    "sql_select_limit",
    "max_session_mem_used",
    "max_allowed_packet",
    "max_binlog_cache_size",
    "wsrep_max_ws_size",
    "wsrep_max_ws_rows",
    "wsrep_OSU_method",
    "default_storage_engine",
    "enforce_storage_engine",
    "init_connect",
];

/// Returns whether `value`, as `SELECT @@global.NAME` returns it, breaks application sessions.
pub fn breaks_sessions(variable: &str, value: &str) -> bool {
    let is_below = |limit: f64| value.parse().is_ok_and(|number: f64| number < limit);
    let is_set_below = |limit: f64| value.parse().is_ok_and(|number: f64| number > 0.0 && number < limit);
    match variable {
        "tx_read_only" => value == "1",
        // -1 admits only administrators.
        "max_user_connections" => is_below(0.0),
        "max_prepared_stmt_count" | "sql_select_limit" => is_below(1.0),
        "max_statement_time" => is_set_below(0.01),
        "max_join_size" => is_below(10.0),
        "wsrep_max_ws_rows" => is_set_below(10.0),
        "max_session_mem_used" => is_below(1_048_576.0),
        "max_allowed_packet" | "max_binlog_cache_size" | "wsrep_max_ws_size" => is_below(65_536.0),
        "wsrep_OSU_method" => value != "TOI",
        "default_storage_engine" | "enforce_storage_engine" => !value.is_empty() && value != "InnoDB",
        "init_connect" => makes_session_read_only(value),
        _ => false,
    }
}

fn makes_session_read_only(statements: &str) -> bool {
    let text: String = statements.to_ascii_lowercase().split_whitespace().collect();
    let assignments = ["tx_read_only", "transaction_read_only"]
        .into_iter()
        .flat_map(|name| ["1", "on", "true"].map(|value| format!("{name}={value}")));
    assignments.chain(["transactionreadonly".to_owned(), ",readonly".to_owned()]).any(|phrase| text.contains(&phrase))
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;

    #[test]
    fn each_variable_has_values_that_break_sessions_and_strict_values_that_do_not() {
        let rows = [
            ("tx_read_only", "1", "0"),
            ("max_user_connections", "-1", "0"),
            ("max_prepared_stmt_count", "0", "1"),
            ("max_statement_time", "0.000001", "0.000000"),
            ("max_statement_time", "0.001000", "0.500000"),
            ("max_join_size", "1", "18446744073709551615"),
            ("sql_select_limit", "0", "1000"),
            ("max_session_mem_used", "8192", "67108864"),
            ("max_allowed_packet", "1024", "1048576"),
            ("max_binlog_cache_size", "4096", "18446744073709547520"),
            ("wsrep_max_ws_size", "1024", "1048576"),
            ("wsrep_max_ws_rows", "1", "0"),
            ("wsrep_OSU_method", "RSU", "TOI"),
            ("default_storage_engine", "MyISAM", "InnoDB"),
            ("enforce_storage_engine", "Aria", ""),
            ("init_connect", "SET NAMES utf8mb4; set session transaction\nread only", "SET NAMES utf8mb4"),
            ("init_connect", "SET tx_read_only = ON", "SET tx_read_only = 0"),
        ];
        assert!(SESSION_DEFAULTS.iter().all(|variable| rows.iter().any(|row| row.0 == *variable)));
        check_all_rows(rows, |(variable, broken, working)| {
            assert_eq!([broken, working].map(|value| breaks_sessions(variable, value)), [true, false], "{variable}");
        });
    }
}
