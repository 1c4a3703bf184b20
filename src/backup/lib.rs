//! The `galera-backup` program: full backups, binlog archiving, verification and point-in-time restore.
//! The decisions are in [`rules`].
//!
//! | Area | Modules |
//! |---|---|
//! | Entry points | [`cli`] with [`args`], [`daemon`] (monit), `run_or_follow_task`, [`bbr`] (BOSH Backup and Restore) |
//! | Commands | [`create`], [`repository_commands`], [`verify`] and `verify_replay`, [`sql_dump`], [`unpack_command`], [`restore`] |
//! | Storage | [`repository`], [`manifest`], [`authentication`], `authenticated_frames`, [`encryption`], `storage` |
//! | Binlog archiving | `binlog_archive`, `local_binlog`, `binlog_reader`, [`binlog`] |
//! | Reading the archive | [`list_transactions`], [`archived_transaction`], [`row_changes`] |
//! | Rebuilding a data directory | [`restore_point`], `prepared_datadir`, `scratch_server`, `sandbox` |
//! | Binlog replay | `segment_fetcher`, `relay_log`, `binlog_replay`, `server_settings` |
//! | Support | [`config`], [`context`], `task_lock`, [`output`], `table_checks`, `table_checksums`, `io_guards`, `hashing_stream` |
//! | Explaining waits and failures | `server_wait_reporter`, `tool_errors`, [`mariabackup_log`] |

pub mod archived_transaction;
pub mod args;
mod authenticated_frames;
pub mod authentication;
pub mod bbr;
pub mod binlog;
mod binlog_archive;
mod binlog_reader;
mod binlog_replay;
pub mod cli;
pub mod config;
pub mod context;
pub mod create;
pub mod daemon;
pub mod encryption;
mod hashing_stream;
mod io_guards;
pub mod list_transactions;
mod local_binlog;
pub mod manifest;
pub mod mariabackup_log;
pub mod output;
mod prepared_datadir;
mod relay_log;
pub mod repository;
pub mod repository_commands;
pub mod restore;
pub mod restore_point;
pub mod row_changes;
pub mod rules;
mod run_or_follow_task;
mod sandbox;
mod scratch_server;
mod segment_fetcher;
mod server_settings;
mod server_wait_reporter;
pub mod sql_dump;
mod storage;
mod table_checks;
mod table_checksums;
mod task_lock;
mod tool_errors;
pub mod unpack_command;
pub mod verify;
mod verify_replay;
