//! The agent's HTTP(S) API: its wire format and its client. The server is in the `agent` crate.
//!
//! - Wire format: [`routes`].
//! - Client side: [`client`], [`coordinator_commands`], [`proxy_drain`] (moving clients off a member).
//! - Certificates: [`tls`].

pub mod client;
mod connection_pool;
pub mod coordinator_commands;
pub mod proxy_drain;
pub mod routes;
pub mod tls;
