//! VOICE: the agent's HTTP API. What it says is [`crate::cluster::observation`]; what it is told goes to
//! `galera-start` over its socket. It never touches data by its own will.

mod cf_compat;
mod cluster_poller;
mod draining;
mod fallback_health;
mod maintenance;
mod metrics;
pub mod prometheus_text;
mod relay;
mod report;
pub mod server;
mod status_page;
