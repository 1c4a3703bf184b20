//! The names of variables, and which of them the release owns.

/// The option that the manifest uses, its variable, and further names for the same value.
const SPELLINGS: [&[&str]; 8] = [
    &["default_time_zone", "time_zone"],
    &["transaction_isolation", "tx_isolation"],
    &["default_storage_engine", "default_storage_engine", "storage_engine"],
    &["slow_query_log", "slow_query_log", "log_slow_query"],
    &["slow_query_log_file", "slow_query_log_file", "log_slow_query_file"],
    &["long_query_time", "long_query_time", "log_slow_query_time"],
    &["min_examined_row_limit", "min_examined_row_limit", "log_slow_min_examined_row_limit"],
    &["tmp_table_size", "tmp_table_size", "tmp_memory_table_size"],
];

/// Options that the server declares apart from their variables.
const SEPARATE_OPTIONS: [&str; 8] = [
    "autocommit",
    "default_storage_engine",
    "default_time_zone",
    "default_tmp_storage_engine",
    "lc_messages",
    "lc_time_names",
    "slave_parallel_mode",
    "transaction_isolation",
];

/// The variables whose names start with `wsrep_` and that only tune a member.
const TUNABLE_WSREP: [&str; 5] =
    ["wsrep_log_conflicts", "wsrep_max_ws_rows", "wsrep_max_ws_size", "wsrep_retry_autocommit", "wsrep_slave_threads"];

/// The dynamic variables that the job's validation refuses in `additional_my_cnf`, that have a property, or that the
/// release's programs set. A final `*` stands for any text.
const OWNED: [(&str, &str); 8] = [
    (
        "innodb_buffer_pool_size innodb_log_file_size character_set_server collation_server",
        "Set the property of that name",
    ),
    ("read_only", "Use `galera-ctl read-only`"),
    ("event_scheduler", "Set the property event_scheduler"),
    ("server_audit_*", "Set the properties audit_log"),
    ("require_secure_transport", "Set the property tls.required"),
    (
        "expire_logs_days binlog_expire_logs_seconds max_binlog_total_size binlog_space_limit binlog_checksum \
         binlog_format gtid_* server_id",
        "The binary logs and their archive depend on it",
    ),
    (
        "wsrep_* replicate_* slave_exec_mode slave_type_conversions slave_run_triggers_for_rbr sql_slave_skip_counter \
         auto_increment_* alter_algorithm sync_frm debug_* innodb_fast_shutdown innodb_disallow_writes",
        "Replication depends on it",
    ),
    (
        "log_warnings innodb_print_all_deadlocks innodb_status_output strict_password_validation",
        "The release's programs depend on it",
    ),
];

/// Returns the name of the option for a name in any of its spellings.
pub fn option_name(typed: &str) -> String {
    let name = typed.trim().to_ascii_lowercase().replace('-', "_");
    let name = ["__", "@@", "global.", "loose_"].iter().fold(name.as_str(), |it, prefix| it.trim_start_matches(prefix));
    let group = SPELLINGS.iter().find(|names| names.contains(&name));
    (*group.and_then(|names| names.first()).unwrap_or(&name)).to_owned()
}

pub(crate) fn variable_name(option: &str) -> &str {
    SPELLINGS.iter().find(|names| names.first() == Some(&option)).and_then(|names| names.get(1)).unwrap_or(&option)
}

pub(crate) fn is_separate_option(option: &str) -> bool {
    SEPARATE_OPTIONS.contains(&option)
}

/// Returns why no override may change the option, or what to do instead. `None` if the release does not own it.
pub(crate) fn ownership(option: &str) -> Option<&'static str> {
    let matches =
        |pattern: &str| pattern.strip_suffix('*').map_or(pattern == option, |start| option.starts_with(start));
    let (_, reason) = OWNED.iter().find(|(patterns, _)| patterns.split_whitespace().any(matches))?;
    (!TUNABLE_WSREP.contains(&option)).then_some(reason)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_spelling_gives_the_option_and_its_variable() {
        for (typed, option, variable) in [
            (" Max-Connections\r\n", "max_connections", "max_connections"),
            ("@@GLOBAL.time_zone", "default_time_zone", "time_zone"),
            ("--loose-log-slow-query-time", "long_query_time", "long_query_time"),
        ] {
            assert_eq!((option_name(typed).as_str(), variable_name(option)), (option, variable));
        }
    }

    #[test]
    fn replication_is_owned_but_its_tuning_is_not() {
        let names = ["wsrep_on", "wsrep_slave_threads", "server_audit_logging", "max_connections"];
        assert_eq!(names.map(|name| ownership(name).is_some()), [true, false, true, false]);
    }
}
