//! The agent's HTTP(S) API: code shared by its clients and servers.
//!
//! - Wire format: [`routes`], [`responses`].
//! - Client side: [`client`], [`commands`] (coordinator commands), [`proxy_drain`] (moving clients off a member).
//! - Server side: [`connection_limits`], [`credentials`], [`tls`], [`observer`] (collects the member's status).

pub mod client;
pub mod commands;
pub mod connection_limits;
pub mod credentials;
pub mod observer;
mod port_probe;
pub mod proxy_drain;
pub mod responses;
pub mod routes;
pub mod tls;
#[cfg(test)]
mod tls_migration_tests;
mod write_timeout;
