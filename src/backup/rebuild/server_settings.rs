//! The server variables that change the meaning of a statement or an index, and that binlog events do not carry.
//!
//! A backup's manifest records their values, and every scratch server runs with them. Otherwise a replayed statement
//! could silently create another table, or other full-text index entries, than it did in the cluster.

use std::collections::BTreeMap;

use anyhow::{Context, Result};
use host::sql::LossyUtf8Column;
use mysql::Conn;
use mysql::prelude::Queryable;

/// The server variables that a backup's manifest records. Each is also a `mariadbd` option. None may name a file or a
/// plugin, because the values are read back from the repository.
const RECORDED_VARIABLES: [&str; 26] = [
    "automatic_sp_privileges",
    "block_encryption_mode",
    "character_set_collations",
    "character_set_server",
    "collation_server",
    "default_regex_flags",
    "default_week_format",
    "div_precision_increment",
    "explicit_defaults_for_timestamp",
    "ft_max_word_len",
    "ft_min_word_len",
    "innodb_compression_default",
    "innodb_default_row_format",
    "innodb_file_per_table",
    "innodb_ft_enable_stopword",
    "innodb_ft_max_token_size",
    "innodb_ft_min_token_size",
    "innodb_ft_server_stopword_table",
    "innodb_ft_user_stopword_table",
    "lower_case_table_names",
    "mhnsw_default_distance",
    "mhnsw_default_m",
    "mysql56_temporal_format",
    "old_mode",
    "old_passwords",
    "system_versioning_alter_history",
];

/// Returns the global values of the recorded variables. Omits those that this MariaDB version lacks.
pub(crate) fn query_server_settings(server: &mut Conn) -> Result<BTreeMap<String, String>> {
    let names = RECORDED_VARIABLES.join("', '");
    let rows = server.query_map(
        format!(
            "SELECT LOWER(VARIABLE_NAME), IFNULL(GLOBAL_VALUE, '') FROM information_schema.SYSTEM_VARIABLES \
             WHERE VARIABLE_NAME IN ('{names}')"
        ),
        |(name, LossyUtf8Column(value))| (name, value),
    );
    Ok(rows.context("could not read the server's settings")?.into_iter().collect())
}

/// Converts the settings in a manifest to `mariadbd` options. Drops every name that is not a recorded variable.
pub(crate) fn to_server_options(settings: &BTreeMap<String, String>) -> Vec<String> {
    settings
        .iter()
        .filter(|(name, _)| RECORDED_VARIABLES.contains(&name.as_str()))
        // An unset table is reported as empty, but an empty user stopword table would hide the server's table.
        .filter(|(name, value)| !(name.ends_with("_stopword_table") && value.is_empty()))
        .map(|(name, value)| format!("--{name}={value}"))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_recorded_variables_become_options() {
        let settings = [("init_file", "/tmp/x"), ("innodb_ft_min_token_size", "2"), ("old_mode", ""), ("old", "1")];
        let settings = settings.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        assert_eq!(to_server_options(&settings), ["--innodb_ft_min_token_size=2", "--old_mode="]);
    }

    #[test]
    fn unset_stopword_table_stays_unset() {
        let settings = [("innodb_ft_server_stopword_table", "shop/words"), ("innodb_ft_user_stopword_table", "")];
        let settings = settings.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        assert_eq!(to_server_options(&settings), ["--innodb_ft_server_stopword_table=shop/words"]);
    }
}
