//! The `galera-backup` program: full backups, binlog archiving, verification and point-in-time restore.
//! The decisions are in [`rules`] and [`protocol::backup`].
//!
//! | Area | Modules |
//! |---|---|
//! | Entry points | [`cli`], [`daemon`] (monit), [`bbr`] (BOSH Backup and Restore) |
//! | Commands | [`create`], [`list`], [`verify`], [`extract`], [`restore`] |
//! | Storage | [`repository`], [`codec`], `storage` |
//! | Binlog archiving | `binlog_archive`, `local_binlog`, `binlog_reader` |
//! | Rebuilding a data directory | [`restore_point`], `prepare`, `replay`, `scratch_server` |
//! | Support | [`config`], [`context`], [`output`], `checksums`, `stall_watchdog` |

pub mod bbr;
mod binlog_archive;
mod binlog_reader;
mod checksums;
pub mod cli;
pub mod codec;
pub mod config;
pub mod context;
pub mod create;
pub mod daemon;
pub mod extract;
pub mod list;
mod local_binlog;
pub mod output;
mod prepare;
mod replay;
pub mod repository;
pub mod restore;
pub mod restore_point;
pub mod rules;
mod scratch_server;
mod stall_watchdog;
mod storage;
pub mod verify;
