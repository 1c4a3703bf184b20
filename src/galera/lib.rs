//! Parsers for the files, status variables and logs of Galera and MariaDB. This crate does no I/O.
//!
//! - Basic types: [`uuid`], [`position`], [`timestamp`], [`release_series`].
//! - Files: [`grastate`], [`gvwstate`], [`binlog`], and [`removed_options`] and [`rejected_options`] for `my.cnf`.
//! - SQL status: [`wsrep`], [`global_status`].
//! - The error log: [`log_markers`], [`log_events`], [`log_node_ids`], [`server_errors`], [`untrusted_log_text`].
//! - Output of other programs: [`wsrep_recover_and_gcache`], [`garbd_log`], [`mariabackup_log`],
//!   [`mbstream_repair`].
#![cfg_attr(test, allow(clippy::disallowed_methods, clippy::disallowed_macros))]

pub mod binlog;
#[cfg(any(test, feature = "testing"))]
pub mod fixtures;
pub mod garbd_log;
pub mod global_status;
pub mod grastate;
pub mod gvwstate;
pub mod log_events;
pub mod log_markers;
pub mod log_node_ids;
pub mod mariabackup_log;
pub mod mbstream_repair;
pub mod position;
pub mod rejected_options;
pub mod release_series;
pub mod removed_options;
pub mod server_errors;
#[cfg(any(test, feature = "testing"))]
pub mod table_test;
pub mod timestamp;
pub mod untrusted_log_text;
pub mod uuid;
pub mod wsrep;
pub mod wsrep_recover_and_gcache;

/// The reason why `grastate.dat` or `gvwstate.dat` could not be parsed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StateFileParseError(pub String);
