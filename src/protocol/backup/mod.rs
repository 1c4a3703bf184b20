//! Types and pure rules for backups and archived binlogs.
//!
//! | Module | Contents |
//! |---|---|
//! | [`manifest_and_retention`] | Backup metadata, verification records, retention |
//! | [`binlog_chain`] | Gapless sequences of archived binlog segments |
//! | [`recovery_window`] | The period to which the cluster can be restored, and the reach of each backup |
//! | [`restore_rules`] | Preconditions of a cluster restore, and the data that it discards |
//! | [`member_status`] | Status that the `backup` job reports on each member |
//! | [`cluster_status`] | Backup status of the whole cluster |
//!
//! Task assignment and recovery targets are in the `rules` module of the `galera-backup` crate.

pub mod abandoned_branch;
pub mod binlog_chain;
pub mod cluster_status;
pub mod manifest_and_retention;
pub mod member_status;
pub mod recovery_window;
pub mod restore_rules;
