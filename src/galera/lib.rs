//! FACTS: what Galera writes and says. Pure: text and bytes in, values out.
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
pub mod mbstream;
pub mod position;
pub mod release_series;
pub mod removed_options;
#[cfg(any(test, feature = "testing"))]
pub mod table_test;
pub mod timestamp;
pub mod untrusted_log_text;
pub mod uuid;
pub mod wsrep;
pub mod wsrep_recover;

/// Why a file of Galera's says nothing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StateFileParseError(pub String);
