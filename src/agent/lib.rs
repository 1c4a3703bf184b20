//! `galera-agent`: a member's HTTP(S) API. It reports the member's observation and forwards commands to the supervisor
//! (`galera-start`) over a Unix socket. The agent never modifies the data directory. `docs/src/reference/openapi.yaml`
//! describes the routes.
//!
//! - [`config`]: the configuration file.
//! - [`server`]: routing, the observer thread, health checks and command forwarding.
//! - `cluster_poller`, `serving_peer_monitors`: background threads that poll the other members.
//! - `client_drain`, `idle_sessions`, `maintenance`: client draining for switchovers, and maintenance mode records.
//! - `causal_read`, `eviction`: the proxies' catch-up check, and the eviction of a peer's crashed server.
//! - `metrics`, `dashboard`, `incident_report`, `relay`: read-only endpoints.
//! - `data_check`: checksums and results for `galera-ctl check-data`.
//! - `cf_status`: the status routes of Cloud Foundry's galera-agent.

mod causal_read;
mod cf_status;
mod client_drain;
mod cluster_poller;
pub mod config;
mod dashboard;
mod data_check;
mod definition_digests;
mod eviction;
pub mod http;
mod idle_sessions;
mod incident_report;
pub mod lock_holder_kill;
mod maintenance;
pub mod metrics;
pub mod observer;
mod relay;
pub mod routes;
pub mod scheduled_events;
pub mod server;
mod serving_peer_monitors;
