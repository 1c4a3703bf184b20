//! FACTS: what Galera writes and says. Pure: text and bytes in, values out.

pub mod backup_words;
pub mod binlog;
pub mod client_words;
pub mod figures;
pub mod garbd_log;
pub mod grastate;
pub mod gvwstate;
pub mod log_events;
pub mod log_identities;
pub mod log_lines;
pub mod mbstream;
pub mod moment;
pub mod options;
pub mod position;
pub mod recovery;
pub mod series;
pub mod uuid;
pub mod wsrep;

/// Why a file of Galera's says nothing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Garbled(pub String);
