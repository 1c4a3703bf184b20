//! What members publish about their backups, as part of their observations. Backups themselves are in the `backup`
//! crate.
//!
//! - [`member_status`]: the status of the `backup` job on one member, with its [`recovery_window`] and
//!   [`repository_contents`].
//! - [`cluster_status`]: the status of all members combined.

pub mod cluster_status;
pub mod member_status;
pub mod recovery_window;
pub mod repository_contents;
