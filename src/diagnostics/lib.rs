//! Explains the state of a cluster to an operator. All functions are pure: callers supply the observations and logs.
//!
//! - [`diagnosis`]: classifies the cluster and each member, with evidence, warnings and advice.
//! - [`status_page`]: renders a diagnosis for a terminal, a browser or as JSON.
//! - [`timeline`]: merges the members' error logs and journals into an incident timeline.
//! - [`maintenance_exit`]: predicts what members would do if maintenance mode ended.
//! - [`unfinished_operations`]: lists the operations that maintenance mode interrupts.
//! - [`backup_summary`]: summarizes the available backups for status output.
//! - [`consistency_summary`]: summarizes the differences between members, and the last data check.

#![cfg_attr(test, allow(clippy::disallowed_methods, clippy::disallowed_macros))]
pub mod backup_summary;
pub mod consistency_summary;
pub mod diagnosis;
pub mod maintenance_exit;
pub mod status_page;
pub mod timeline;
pub mod unfinished_operations;
