//! The `galera-backup` program: full backups, binlog archiving, verification and point-in-time restore.
//! The decisions are in [`rules`].
//!
//! | Area | Modules |
//! |---|---|
//! | Entry points | [`cli`], [`daemon`] (monit), `run_or_follow_task`, [`bbr`] (BOSH Backup and Restore) |
//! | Commands | [`create`], [`list_and_remove`], [`verify`] and `verify_replay`, [`sql_dump`], [`unpack_command`], [`restore`] |
//! | Storage | [`repository`], [`authentication`], `authenticated_frames`, [`encryption`], `storage` |
//! | Binlog archiving | `binlog_archive`, `local_binlog`, `binlog_reader` |
//! | Reading the archive | [`list_transactions`], [`archived_transaction`], [`row_changes`] |
//! | Rebuilding a data directory | [`restore_point`], `unpack_and_prepare`, `scratch_server`, `sandbox` |
//! | Binlog replay | `segment_fetcher`, `relay_log`, `binlog_replay`, `server_settings` |
//! | Support | [`config`], [`context_and_task_lock`], [`output`], `table_checks`, `table_checksums`, `io_guards_and_hashing` |
//! | Explaining waits and failures | `server_wait_reporter`, `tool_errors` |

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
pub mod context_and_task_lock;
pub mod create;
pub mod daemon;
pub mod encryption;
mod io_guards_and_hashing;
pub mod list_and_remove;
pub mod list_transactions;
mod local_binlog;
pub mod manifest;
pub mod mariabackup_log;
pub mod output;
mod relay_log;
pub mod repository;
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
mod tool_errors;
mod unpack_and_prepare;
pub mod unpack_command;
pub mod verify;
mod verify_replay;
