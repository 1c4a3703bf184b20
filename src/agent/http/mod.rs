//! The HTTP(S) server that the agent and the arbitrator share. The routes and the client are in [`host::agent_api`].
//!
//! - [`connections`]: the accept loop and its limits, with [`tls`] and `write_timeout`.
//! - [`responses`]: JSON and error responses.

pub mod auth;
pub(crate) mod blocking;
#[cfg(test)]
mod connection_reuse_tests;
pub mod connections;
pub mod credentials;
#[cfg(test)]
mod other_release_tests;
pub mod responses;
pub mod tls;
#[cfg(test)]
mod tls_migration_tests;
pub(crate) mod write_timeout;
