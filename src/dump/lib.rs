//! Writes a database or some tables as SQL that restores every value exactly, and that the database's owner can load.
//!
//! The caller provides the server: a connection for [`tables`], and then `mariadb-dump` for [`stored_objects`].
//! On a live server, that connection holds a [`snapshot`].

pub mod args;
mod columns;
mod definitions;
pub mod event_status;
mod literal;
pub mod output;
mod rows;
pub mod snapshot;
pub mod stored_objects;
mod strip_definers;
pub mod tables;

use host::sql::table_argument::TableArgument;

/// The part of a server's data to dump.
#[derive(Debug, Clone)]
pub struct DumpSelection {
    pub database: String,
    /// The tables to dump; empty for the whole database, including its routines and events.
    pub tables: Vec<TableArgument>,
    /// Whether to include the old row versions of system-versioned tables.
    pub with_history: bool,
    pub with_triggers: bool,
}
