//! The pure decisions of `galera-backup`. Whether the cluster may be restored is decided by [`protocol::rules::restore`].
//!
//! - [`task_assignment`], [`schedule`]: which member takes, verifies and archives, and when.
//! - [`task_failures`]: whether a failed task has succeeded since.
//! - [`binlog_chain`], [`coverage`], [`retention`]: gapless sequences of segments, the recovery window, and expiry.
//! - [`recovery_target`], [`restored_gtids`]: which archived transactions a restore applies.
//! - [`abandoned_branch`], [`discarded_data`], [`removal`]: what a restore or a deletion would bring back or lose.

pub mod abandoned_branch;
pub mod binlog_chain;
pub mod coverage;
pub mod discarded_data;
pub mod recovery_target;
pub mod removal;
pub mod restore_duration;
pub mod restored_gtids;
pub mod retention;
pub mod schedule;
pub mod task_assignment;
pub mod task_failures;
#[cfg(test)]
pub mod tests;
