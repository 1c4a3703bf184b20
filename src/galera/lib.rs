//! Parsers for the files, status variables and logs of Galera and MariaDB. This crate does no I/O.
//!
//! - Basic types: [`uuid`], [`position`], [`timestamp`], [`transaction_id`], [`release_series`], [`node_name`].
//! - Files: [`grastate`], [`gvwstate`], [`lost_vote`].
//! - SQL status: [`wsrep`], [`processlist`], [`statement_text`].
//! - The error log: [`log_markers`], [`server_errors`], [`untrusted_log_text`].
//! - Output of other programs: [`wsrep_recover`], [`gcache`], [`garbd_log`], [`prepare_log`], [`mbstream_repair`].
#![cfg_attr(test, allow(clippy::disallowed_methods, clippy::disallowed_macros))]

#[cfg(any(test, feature = "testing"))]
pub mod fixtures;
pub mod garbd_log;
pub mod gcache;
pub mod grastate;
pub mod gvwstate;
pub mod log_markers;
pub mod lost_vote;
pub mod mbstream_repair;
pub mod node_name;
pub mod position;
pub mod prepare_log;
pub mod processlist;
pub mod release_series;
pub mod server_errors;
pub mod sst_log;
pub mod statement_text;
#[cfg(any(test, feature = "testing"))]
pub mod table_test;
pub mod timestamp;
pub mod transaction_id;
pub mod untrusted_log_text;
pub mod uuid;
pub mod wsrep;
pub mod wsrep_recover;

/// The reason why `grastate.dat` or `gvwstate.dat` could not be parsed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StateFileParseError(pub String);
