//! The agent's HTTP(S) API: code shared by its clients and servers.
//!
//! - Wire format: [`routes`], [`auth_and_responses`].
//! - Client side: [`client`], [`coordinator_commands`], [`proxy_drain`] (moving clients off a member).
//! - Server side: [`accept_loop_and_limits`], [`credentials`], [`tls`], [`observer`] (collects the member's status).

pub mod accept_loop_and_limits;
pub mod auth_and_responses;
pub mod client;
pub mod coordinator_commands;
pub mod credentials;
pub mod observer;
mod port_probe;
pub mod proxy_drain;
pub mod routes;
pub mod tls;
#[cfg(test)]
mod tls_migration_tests;
mod write_timeout;
