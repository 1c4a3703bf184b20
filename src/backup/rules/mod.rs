//! Pure decisions that only `galera-backup` needs. Rules shared with other programs are in [`protocol::backup`].
//!
//! - [`assignment`]: which member takes, verifies and archives, and when.
//! - [`recovery_target`]: which archived transactions a restore applies.

pub mod assignment;
pub mod recovery_target;
#[cfg(test)]
pub mod tests;
