//! The `galera-backup` program: full backups, binlog archiving, verification and point-in-time restore.
//! The decisions are in [`rules`] and [`protocol::backup`].
//!
//! | Area | Modules |
//! |---|---|
//! | Entry points | [`cli`], [`daemon`] (monit), `errand`, [`bbr`] (BOSH Backup and Restore) |
//! | Commands | [`create`], [`list_and_remove`], [`verify`], [`extract`], [`restore`] |
//! | Storage | [`repository`], [`compress_and_encrypt`], `storage` |
//! | Binlog archiving | `binlog_archive`, `local_binlog`, `binlog_reader` |
//! | Rebuilding a data directory | [`restore_point`], `unpack_and_prepare`, `binlog_replay`, `scratch_server` |
//! | Support | [`config`], [`context_and_task_lock`], [`output`], `table_checksums`, `io_guards_and_hashing` |

pub mod bbr;
mod binlog_archive;
mod binlog_reader;
mod binlog_replay;
pub mod cli;
pub mod compress_and_encrypt;
pub mod config;
pub mod context_and_task_lock;
pub mod create;
pub mod daemon;
mod errand;
pub mod extract;
mod io_guards_and_hashing;
pub mod list_and_remove;
mod local_binlog;
pub mod output;
pub mod repository;
pub mod restore;
pub mod restore_point;
pub mod rules;
mod scratch_server;
mod storage;
mod table_checksums;
mod unpack_and_prepare;
pub mod verify;
