//! Decision rules: pure functions from member observations to a decision and its reason.
//!
//! No rule reads a clock, a file or the network. The supervisor, the agent, the errands, `galera-ctl` and the model
//! checker all call the same functions. Throughout, `own` is the local member's observation, `others` holds a poll
//! result for every other configured member (reachable or not), and `peers` is any list of poll results.
//!
//! Rules that protect committed data, in reading order:
//!
//! - [`position`]: position recovery, which determines a member's state UUID and seqno.
//! - [`primary_component`]: groups observations into primary components.
//! - [`join`]: whether a member can join without losing commits.
//! - [`leave`]: whether a member can stop without endangering quorum or the only copy of some data.
//! - [`stall`]: whether a member that blocks the others leaves without stopping.
//! - [`writer`]: whether a member can accept application writes.
//! - [`leave_with_unreadable_config`]: the same question for a member whose configuration cannot be loaded.
//! - [`missing_commits`]: whether a primary component lacks acknowledged commits.
//! - [`pc_recovery`]: whether stopped members can restart from their saved view (`gvwstate.dat`).
//! - [`bootstrap`]: which member can be bootstrapped, and on what proof.
//! - [`start_decision`]: the start decision, which combines the join, PC recovery and bootstrap rules.
//! - [`failed_ddl`]: when members that Galera has all removed can still be bootstrapped and joined.
//! - [`force_advice`], [`primary_origin`]: forced and manual bootstraps.
//! - [`restore`]: whether the cluster may be restored from a backup, and the epoch that this starts.
//! - [`lost_data`], [`last_backup`]: whether the backups have data that the cluster lacks, and whether a disk with
//!   backups may be deleted.
//! - [`donor_selection`]: which members can donate a state transfer.
//! - [`eviction`]: whether a crashed server can be removed from the view without waiting for Galera's timeout.
//! - [`arbitrator`]: when `garbd` starts and stops.
//!
//! Rules for client traffic: [`health`], [`session_defaults`], [`switchover`].
//!
//! Members whose data differs: [`commit_proof`], [`data_rank`], [`repair`].
//!
//! Disk space: [`disk_reserve`], [`full_disks`], [`binlog_limit`].
//!
//! Planned restarts: [`rolling_work`].

pub mod arbitrator;
pub mod binlog_limit;
pub mod bootstrap;
pub mod commit_proof;
pub mod data_rank;
pub mod disk_reserve;
pub mod donor_selection;
pub mod eviction;
pub mod failed_ddl;
pub mod force_advice;
pub mod full_disks;
pub mod health;
pub mod join;
pub mod last_backup;
pub mod leave;
pub mod leave_with_unreadable_config;
pub mod lost_data;
pub mod missing_commits;
pub mod pc_recovery;
pub mod position;
pub mod primary_component;
pub mod primary_origin;
pub mod repair;
pub mod restore;
pub mod rolling_work;
pub mod session_defaults;
pub mod stall;
pub mod start_decision;
pub mod switchover;
pub mod writer;
