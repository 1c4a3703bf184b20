//! The agent's HTTP(S) API: its wire format and its client. The server is in the `agent` crate.
//!
//! - Wire format: [`routes`].
//! - Client side: [`client`], [`coordinator_commands`], [`switchover`].
//! - Certificates: [`tls`].

pub mod client;
mod connection_pool;
pub mod coordinator_commands;
pub mod routes;
pub mod switchover;
pub mod tls;
