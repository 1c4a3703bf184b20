//! VOICE: the agent's HTTP API. What it says is [`crate::cluster::observation`]; what it is told goes to
//! `galera-start` over its socket. It never touches data by its own will.

mod aside;
mod compatible;
pub mod exposition;
mod maintenance;
mod metrics;
mod page;
mod relay;
mod reporting;
mod reserve;
pub mod server;
mod watching;
