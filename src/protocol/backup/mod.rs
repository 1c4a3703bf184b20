//! Types and pure rules for backups and archived binlogs.
//!
//! | Module | Contents |
//! |---|---|
//! | [`manifest`] | Backup metadata, verification records, retention |
//! | [`binlog_chain`] | Gapless sequences of archived binlog segments |
//! | [`restore_rules`] | Preconditions of a cluster restore, and the data that it discards |
//! | [`status`] | Status that the `backup` job reports on each member |
//! | [`protection`] | Backup status of the whole cluster |
//!
//! Task assignment and recovery targets are in the `rules` module of the `galera-backup` crate.

pub mod binlog_chain;
pub mod manifest;
pub mod protection;
pub mod restore_rules;
pub mod status;
