//! I/O that `app`, `report` and `backup` share, and that the `node` crate does not need.
//!
//! - Command lines: [`cli`], [`backup_args`], [`progress_meter`].
//! - Monitoring: [`observer`], [`backup_status_file`], [`unsupported_tables`].

pub mod backup_args;
pub mod backup_status_file;
pub mod cli;
pub mod observer;
pub mod progress_meter;
pub mod unsupported_tables;
