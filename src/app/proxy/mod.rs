//! `galera-proxy`: supervises HAProxy, which sends all clients to one member (the writer) and fails over if that member
//! is unhealthy.
//!
//! HAProxy makes the routing decisions itself, from the agents' health checks and a stick table that holds the writer.
//! `galera-proxy` starts HAProxy, persists the writer so that a restart does not move it, and disconnects clients that
//! remain on a former writer. If `galera-proxy` dies, HAProxy keeps serving and the next `galera-proxy` adopts it.
//!
//! - [`supervisor`]: the main loop. [`haproxy_state_and_writer_choice`] holds its pure decisions.
//! - [`lifecycle`]: drain, reload and startup checks, run as separate invocations.
//! - [`haproxy`]: the HAProxy process and its admin socket.
//! - [`peer_acl`]: the list of other proxies that may connect to HAProxy's peers port.

pub mod config;
pub mod haproxy;
pub mod haproxy_state_and_writer_choice;
pub mod lifecycle;
pub mod peer_acl;
pub mod supervisor;
