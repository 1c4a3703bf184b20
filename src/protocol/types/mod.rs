//! Data types shared by the rules, the supervisor, the coordinator and the agent API.
//!
//! - Protocol concepts: [`epoch`], [`fence`], [`joint_view`], [`maintenance`].
//! - Configuration: [`member`], [`auto_recovery`].
//! - The agent's report: [`observation`], with its parts [`position_status`], [`datadir`], [`process`], [`schema`],
//!   [`capacity`], [`journal_stats`] and [`arbitrator`].

pub mod arbitrator;
pub mod auto_recovery;
pub mod capacity;
pub mod datadir;
pub mod epoch;
pub mod fence;
pub mod joint_view;
pub mod journal_stats;
pub mod maintenance;
pub mod member;
pub mod observation;
pub mod position_status;
pub mod process;
pub mod schema;
