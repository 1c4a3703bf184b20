//! Types and pure rules for backups and archived binlogs.
//!
//! | Module | Contents |
//! |---|---|
//! | [`manifest`] | Backup metadata and verification records |
//! | [`recovery_window`] | The period to which the cluster can be restored |
//! | [`restore_rules`] | Preconditions of a cluster restore, and the data that it discards |
//! | [`member_status`] | Status that the `backup` job reports on each member |
//! | [`cluster_status`] | Backup status of the whole cluster |
//!
//! Binlog chains and retention are in `operations::backup`. Task assignment and recovery targets are in the
//! `rules` module of the `galera-backup` crate.

pub mod abandoned_branch;
pub mod cluster_status;
pub mod manifest;
pub mod member_status;
pub mod recovery_window;
pub mod restore_rules;
