//! Explains the state of a cluster to an operator. All functions are pure: callers supply the observations.
//!
//! - [`diagnosis`]: classifies the cluster and each member, with evidence, warnings and advice.
//! - [`status_page`]: renders a diagnosis for a terminal, a browser or as JSON.
//! - [`journal_event`]: describes the events in the members' journals.
//! - [`member_table`]: the short table of states and positions that commands print.
//! - [`maintenance_exit`]: predicts what members would do if maintenance mode ended.
//! - [`unfinished_operations`]: lists the operations that maintenance mode interrupts.
//! - [`backup_summary`]: summarizes the available backups for status output.
//! - [`consistency_summary`]: summarizes the differences between members, and the last data check.

#![cfg_attr(test, allow(clippy::disallowed_methods, clippy::disallowed_macros))]
pub mod backup_summary;
pub mod consistency_summary;
pub mod diagnosis;
pub mod journal_event;
pub mod maintenance_exit;
pub mod member_table;
pub mod status_page;
pub mod unfinished_operations;
