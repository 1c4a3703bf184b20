//! Pure decisions that only `galera-backup` needs. Rules shared with other programs are in [`protocol::backup`].
//! Binlog chains, coverage and retention are in [`operations::backup`].
//!
//! - [`task_assignment_and_schedule`]: which member takes, verifies and archives, and when.
//! - [`recovery_target`]: which archived transactions a restore applies.

pub mod binlog_chain;
pub mod coverage;
pub mod recovery_target;
pub mod restored_gtids;
pub mod retention;
pub mod task_assignment_and_schedule;
#[cfg(test)]
pub mod tests;
