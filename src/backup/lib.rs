//! What `galera-backup` is: backups of the cluster, the proof that they can be restored, and the way back to a moment.
//! The rules are in [`crate::cluster::backup`].
//!
//! | | |
//! |---|---|
//! | where it is all kept | `place`, [`sealing`], [`shelf`] |
//! | there | [`taking`] with `sample`; `shipping` with `own_log` and `events` |
//! | and back | [`source`], `unpacking`, `scratch`, `replaying`; for [`verifying`], [`salvaging`], [`going_back`] |
//! | who has it done | [`keeper`] under monit, [`bbr`], errands; one at a time by [`job`] |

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
