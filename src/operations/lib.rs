//! Pure rules and parsers for work around a running cluster: deploy checks, planned changes, monitoring and backups.
//!
//! This crate is outside the trusted core: the supervisor, the coordinator and drain cannot call it. Rules about a
//! member's data directory or about quorum belong in `protocol`.
//!
//! - Deploy checks: [`cluster_name_check`], [`rejected_options`], [`post_start`].
//! - Planned changes: [`rolling_work_precheck`], [`upgrade_check`], [`removed_options`].
//! - Stalled writes: [`stall_damping`], [`lock_holder_kill`].
//! - Monitoring: [`global_status`], [`journal_stats`], [`sst_and_oom_events`], [`write_rate`].
//! - Backups and the binlog archive: [`backup`].
#![cfg_attr(test, allow(clippy::disallowed_methods, clippy::disallowed_macros))]

pub mod backup;
pub mod cluster_name_check;
pub mod global_status;
pub mod journal_stats;
pub mod lock_holder_kill;
pub mod post_start;
pub mod rejected_options;
pub mod removed_options;
pub mod rolling_work_precheck;
pub mod sst_and_oom_events;
pub mod stall_damping;
pub mod upgrade_check;
pub mod write_rate;
