//! The options that `galera-ctl dump` and `galera-ctl backup dump` share.

use clap::Args;
use host::config::ConfigError;
use host::sql::table_argument::parse_database_name;

use crate::DumpSelection;

/// Options that select what to dump.
#[derive(Debug, Clone, Args)]
pub struct SelectionArgs {
    /// Database to dump
    #[arg(long, value_name = "NAME")]
    database: String,
    /// Dump only this table, given as TABLE or DATABASE.TABLE; may be repeated
    #[arg(long, value_name = "NAME")]
    table: Vec<String>,
    /// Include the old row versions of system-versioned tables (default); if the cluster archives its binlogs, the
    /// user who loads them needs the BINLOG REPLAY privilege
    #[arg(long, conflicts_with = "skip_history")]
    dump_history: bool,
    /// Leave out the old row versions of system-versioned tables
    #[arg(long)]
    skip_history: bool,
    /// Leave out triggers, for example to load the dump next to the original tables
    #[arg(long)]
    skip_triggers: bool,
}

impl SelectionArgs {
    pub fn parse(&self) -> Result<DumpSelection, ConfigError> {
        Ok(DumpSelection {
            database: parse_database_name(&self.database),
            tables: self
                .table
                .iter()
                .map(|name| name.parse())
                .collect::<Result<_, String>>()
                .map_err(ConfigError::new)?,
            with_history: self.dump_history || !self.skip_history,
            with_triggers: !self.skip_triggers,
        })
    }
}
