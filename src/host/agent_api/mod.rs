//! What VMs say to each other: the words of the agents' API, who asks, and what answers have in common.

pub mod client;
pub mod commands;
pub mod connection_limits;
pub mod credentials;
pub mod error_messages;
pub mod observer;
mod port_probe;
pub mod proxy_drain;
pub mod responses;
pub mod routes;
pub mod switchover_message;
pub mod tls;
#[cfg(test)]
mod tls_migration_tests;
mod write_timeout;
