//! `galera-agent`: a member's HTTP(S) API. It reports the member's observation and forwards commands to the supervisor
//! (`galera-start`) over a Unix socket. The agent never modifies the data directory. `src/guide/reference/openapi.yaml`
//! describes the routes.
//!
//! | Modules | Purpose |
//! |---|---|
//! | [`server`], `routes`, [`http`] | The table of routes, their handlers, and the HTTP(S) server below them |
//! | `startup`, `state`, [`config`] | Starting the threads, what they share with the handlers, and the configuration file |
//! | [`observer`], `observation_loop`, `snapshot` | Observing the local member |
//! | `cluster_poller`, `serving_peer_monitors` | Threads that poll the other members |
//! | `writer`, `causal_read` | Claiming and handing over the writer role, and the check that a member has caught up |
//! | `commit_proof` | Stopping a server that commits without replicating |
//! | `lost_data` | Keeping clients from an empty cluster that has backups, and noticing reverted disks |
//! | `maintenance` | Maintenance mode records |
//! | `stall` | Taking the member out of the cluster while it blocks the others |
//! | `scheduled_events` | Enabling the scheduled events on the writer |
//! | `retired_sessions` | Ending the sessions of accounts that the manifest no longer has |
//! | `workload_monitor`, `settings_monitor`, `access_expiry` | Sampling the workload, applying overrides, and dropping temporary accounts |
//! | [`sql_relay`] | An operator's SQL sessions, and their audit records |
//! | [`metrics`] | The definitions and the text format of the Prometheus metrics |

mod access_expiry;
mod causal_read;
mod cluster_poller;
mod commit_proof;
pub mod config;
mod failure_log;
pub mod http;
pub mod last_known_good;
mod lost_data;
mod maintenance;
pub mod metrics;
mod observation_loop;
pub mod observer;
mod retired_sessions;
mod routes;
mod scheduled_events;
pub mod server;
mod serving_peer_monitors;
mod settings_monitor;
mod snapshot;
pub mod sql_relay;
mod stall;
mod startup;
mod state;
mod workload_monitor;
mod writer;

pub use lost_data::accept_data;
pub use routes::daily_work::record_command;
pub use writer::server_gate::store_read_only_mode;
