//! Data types shared by the rules, the supervisor, the coordinator and the agent API.
//!
//! - Protocol concepts: [`epoch`], [`fence`], [`maintenance`], [`writer`].
//! - Requests to the supervisor: [`control`].
//! - Configuration: [`cluster_topology`], [`auto_recovery_property`].
//! - The agent's report: [`observation`], with its parts [`position_status`], [`datadir`], [`server_process`],
//!   [`disk_usage`], [`crash_stats`], [`unsupported_tables`], [`consistency`], [`capacity`], [`journal_stats`],
//!   [`lost_data`], [`workload`] and [`arbitrator`].

pub mod arbitrator;
pub mod auto_recovery_property;
pub mod capacity;
pub mod cluster_topology;
pub mod consistency;
pub mod control;
pub mod crash_stats;
pub mod datadir;
pub mod disk_usage;
pub mod epoch;
pub mod fence;
pub mod journal_stats;
pub mod last_known_good;
pub mod lost_data;
pub mod maintenance;
pub mod observation;
pub mod position_status;
pub mod server_process;
pub mod stall;
pub mod unsupported_tables;
pub mod workload;
pub mod writer;
