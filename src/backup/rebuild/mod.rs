//! Rebuilds a data directory from a backup and its binlogs, for a restore, a dump or a verification.

pub(crate) mod binlog_replay;
pub mod mariabackup_log;
pub(crate) mod prepared_datadir;
pub(crate) mod relay_log;
pub mod restore_point;
pub(crate) mod scratch_server;
pub(crate) mod segment_fetcher;
pub(crate) mod server_settings;
pub(crate) mod tool_errors;
